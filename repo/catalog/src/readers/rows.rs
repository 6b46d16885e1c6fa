//! Reads the rows that readers depend on: all of them, or those that have changed.
//!
//! The triggers in `migrations/*_changes_of_*.sql` must watch every column that is read here, except those of connections
//! and links. The ids of readers and the readers of pull requests only change with their whole row.

use uuid::Uuid;

use super::links::LinkRow;
use crate::restrictions::is_outdated;
use crate::rows::from_row;
use crate::{Catalog, CatalogError, Pool, now};

/// Number and stamp of a row of `codesearch_reader_changes`.
pub(super) type Position = (i64, i64);

pub(super) struct ConnectionRow {
    pub(super) id: Uuid,
    pub(super) tenant: String,
    pub(super) kind: String,
    pub(super) url: String,
    pub(super) server_path: String,
    pub(super) by_forge: bool,
    pub(super) restricts: bool,
    pub(super) is_outdated: bool,
    /// The forge's last list cannot have the repositories that were added from this time on.
    pub(super) unlisted_since: i64,
    pub(super) attempts: i64,
}

from_row!(ConnectionRow {
    id,
    tenant,
    kind,
    url,
    server_path,
    by_forge,
    restricts,
    is_outdated,
    unlisted_since,
    attempts,
});

pub(super) struct RepositoryRow {
    pub(super) id: Uuid,
    pub(super) tenant: String,
    pub(super) url: String,
    pub(super) name: String,
    pub(super) public: bool,
    pub(super) fork: bool,
    pub(super) archived: bool,
    pub(super) topics: String,
    pub(super) description: String,
    pub(super) default_branch: Option<String>,
    pub(super) created_at: i64,
    pub(super) is_removed: bool,
    pub(super) part_of: Option<Uuid>,
    pub(super) part: i64,
}

from_row!(RepositoryRow {
    id,
    tenant,
    url,
    name,
    public,
    fork,
    archived,
    topics,
    description,
    default_branch,
    created_at,
    is_removed,
    part_of,
    part,
});

pub(super) struct ConnectedRow {
    pub(super) connection_id: Uuid,
    pub(super) forge_id: String,
    pub(super) name: String,
    pub(super) url: String,
    pub(super) other_urls: Option<String>,
    pub(super) public: bool,
    pub(super) wanted: bool,
    pub(super) readers: Option<String>,
    pub(super) issue_readers: Option<String>,
    pub(super) pull_request_readers: Option<String>,
    pub(super) account_ids: Option<String>,
    pub(super) repository_id: Option<Uuid>,
    pub(super) issues_id: Option<Uuid>,
}

from_row!(ConnectedRow {
    connection_id,
    forge_id,
    name,
    url,
    other_urls,
    public,
    wanted,
    readers,
    issue_readers,
    pull_request_readers,
    account_ids,
    repository_id,
    issues_id,
});

/// The key of a changed row: of a repository, of a forge's repository, or of a restriction.
pub(super) struct ChangeRow {
    pub(super) repository_id: Option<Uuid>,
    pub(super) connection_id: Option<Uuid>,
    pub(super) forge_id: Option<String>,
    pub(super) tenant: Option<String>,
    pub(super) place: Option<String>,
}

from_row!(ChangeRow { repository_id, connection_id, forge_id, tenant, place });

/// Rows of one snapshot of the database.
#[derive(Default)]
pub(super) struct Rows {
    pub(super) position: Option<Position>,
    /// `None` if all rows were read. Otherwise, a changed row that is missing below was deleted.
    pub(super) changes: Option<Vec<ChangeRow>>,
    /// Always all of them.
    pub(super) connections: Vec<ConnectionRow>,
    pub(super) repositories: Vec<RepositoryRow>,
    pub(super) connected: Vec<ConnectedRow>,
    /// Connection, id on the forge and login name.
    pub(super) participants: Vec<(Uuid, String, String)>,
    /// Tenant, place, identity and forge.
    pub(super) restrictions: Vec<(String, String, String, String)>,
    pub(super) link_stamp: Option<Uuid>,
    /// The whole table of links; `None` if it has not changed.
    pub(super) links: Option<Vec<LinkRow>>,
}

impl Rows {
    pub(super) fn count(&self) -> usize {
        self.changes.as_ref().map_or(0, Vec::len)
            + self.repositories.len()
            + self.connected.len()
            + self.participants.len()
            + self.restrictions.len()
            + self.links.as_ref().map_or(0, Vec::len)
    }
}

/// Reads all rows of a query or, with `$after`, those whose `$key` a later change has in the columns `$logged`.
macro_rules! read_table {
    ($tx:ident, $after:expr, $select:literal, $key:literal in $logged:literal) => {
        match $after {
            None => sqlx::query_as($select).fetch_all(&mut *$tx).await?,
            Some(number) => {
                let sql = concat!(
                    $select,
                    " WHERE (",
                    $key,
                    ") IN (SELECT ",
                    $logged,
                    " FROM codesearch_reader_changes WHERE number > $1)"
                );
                sqlx::query_as(sql).bind(number).fetch_all(&mut *$tx).await?
            }
        }
    };
}

macro_rules! read_rows {
    ($tx:ident, $known:expr, $link_stamp:expr) => {{
        // A row that is gone was too old, or the database was restored.
        let mut after: Option<i64> = None;
        if let Some((number, stamp)) = $known {
            after = sqlx::query_scalar(
                "SELECT number FROM codesearch_reader_changes WHERE number = $1 AND stamp = $2",
            )
            .bind(number)
            .bind(stamp)
            .fetch_optional(&mut *$tx)
            .await?;
        }
        let position: Option<Position> = sqlx::query_as(
            "SELECT number, stamp FROM codesearch_reader_changes ORDER BY number DESC LIMIT 1",
        )
        .fetch_optional(&mut *$tx)
        .await?;
        let connections: Vec<ConnectionRow> = sqlx::query_as(concat!(
            "SELECT o.id, o.tenant, o.kind, o.url, o.server_path, o.by_forge, o.restricts, o.attempts, \
             COALESCE(o.listed_at, o.created_at + 1) AS unlisted_since, ",
            is_outdated!(),
            " AS is_outdated FROM codesearch_connections o"
        ))
        .bind(now())
        .fetch_all(&mut *$tx)
        .await?;
        let mut rows = Rows { position, connections, ..Rows::default() };
        rows.link_stamp = sqlx::query_scalar("SELECT stamp FROM codesearch_link_changes")
            .fetch_optional(&mut *$tx)
            .await?;
        if after.is_none() || rows.link_stamp != $link_stamp {
            let links = sqlx::query_as(
                "SELECT tenant, forge, principal, account_id FROM codesearch_account_links",
            );
            rows.links = Some(links.fetch_all(&mut *$tx).await?);
        }
        if let Some(number) = after {
            let changes = sqlx::query_as(
                "SELECT DISTINCT repository_id, connection_id, forge_id, tenant, place \
                 FROM codesearch_reader_changes WHERE number > $1",
            );
            rows.changes = Some(changes.bind(number).fetch_all(&mut *$tx).await?);
        }
        if rows.changes.as_ref().is_none_or(|changes| !changes.is_empty()) {
            rows.repositories = read_table!($tx, after,
                "SELECT id, tenant, url, name, public, fork, archived, topics, description, default_branch, \
                 created_at, (removed_at IS NOT NULL) AS is_removed, part_of, part FROM codesearch_repositories",
                "id" in "repository_id");
            rows.connected = read_table!($tx, after,
                "SELECT c.connection_id, c.forge_id, c.name, c.url, c.other_urls, c.public, c.wanted, c.readers, \
                 r.readers AS issue_readers, r.account_ids, c.repository_id, i.repository_id AS issues_id, \
                 r.pull_request_readers FROM codesearch_connected c \
                 LEFT JOIN codesearch_issues i ON i.connection_id = c.connection_id AND i.forge_id = c.forge_id \
                 LEFT JOIN codesearch_issue_readers r ON r.connection_id = c.connection_id AND r.forge_id = c.forge_id",
                "c.connection_id, c.forge_id" in "connection_id, forge_id");
            rows.participants = read_table!($tx, after,
                "SELECT connection_id, forge_id, login FROM codesearch_accounts",
                "connection_id, forge_id" in "connection_id, forge_id");
            rows.restrictions = read_table!($tx, after,
                "SELECT tenant, place, identity, COALESCE(forge, '') FROM codesearch_restrictions",
                "tenant, place" in "tenant, place");
        }
        rows
    }};
}

impl Catalog {
    /// Reads the rows that have changed after a position, or all rows if the log no longer has it.
    ///
    /// They come from one snapshot: a repository's new URL without the restriction that was stored before would show it
    /// to everyone.
    pub(super) async fn reader_rows(
        &self,
        known: Option<Position>,
        link_stamp: Option<Uuid>,
    ) -> Result<Rows, CatalogError> {
        let rows = self.read_in_snapshot(known, link_stamp).await;
        rows.map_err(CatalogError::database("reading who may find repositories"))
    }

    async fn read_in_snapshot(
        &self,
        known: Option<Position>,
        link_stamp: Option<Uuid>,
    ) -> Result<Rows, sqlx::Error> {
        match &self.pool {
            Pool::Sqlite(pool) => {
                let mut tx = pool.begin().await?;
                let rows = read_rows!(tx, known, link_stamp);
                tx.commit().await?;
                Ok(rows)
            }
            Pool::Postgres(connections) => {
                let mut lease = connections.lease().await?;
                let mut work = lease.begin().await?;
                let tx = &mut work;
                sqlx::query("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
                    .execute(&mut *tx)
                    .await?;
                let rows = read_rows!(tx, known, link_stamp);
                work.commit().await?;
                Ok(rows)
            }
        }
    }
}
