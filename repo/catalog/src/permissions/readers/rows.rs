//! Reads the rows that readers depend on: all of them, or those that have changed.
//!
//! The triggers in `migrations/*_changes_of_*.sql` must watch every column that is read here, except those of connections
//! and of links, sets and doubts, which have stamps. The further columns of `codesearch_issue_readers` only change with their
//! whole row.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use uuid::Uuid;

use super::links::LinkRow;
use super::lists::{List, ListPool};
use super::sets::{SetRow, Sets};
use super::tables::ReaderTables;
use crate::database::sql::{Sql, Transaction, row};
use crate::permissions::readings::expiry::valid_from;
use crate::{Catalog, CatalogError, now};

const ACTION: &str = "reading who may find repositories";

/// Number and stamp of a row of `codesearch_reader_changes`.
pub(super) type Position = (i64, i64);

row! {
    pub(super) struct ConnectionRow {
        pub(super) id: Uuid,
        pub(super) tenant: String,
        pub(super) kind: String,
        pub(super) url: String,
        pub(super) server_path: String,
        pub(super) by_forge: bool,
        pub(super) restricts: bool,
        pub(super) valid_from: i64,
        pub(super) expired_at: Option<i64>,
        /// The forge's last list cannot have the repositories that were added from this time on.
        pub(super) unlisted_since: i64,
        pub(super) attempts: i64,
    }
}

row! {
    pub(super) struct RepositoryRow {
        pub(super) id: Uuid,
        pub(super) tenant: String,
        pub(super) url: String,
        pub(super) name: String,
        pub(super) former_names: Vec<String>,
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
        /// The target of its URL's redirect.
        pub(super) moved_to: Option<String>,
        /// Until its URL is checked, this holds if it has contents that may have been fetched with a credential.
        pub(super) needs_credential: bool,
    }
}

row! {
    pub(crate) struct ConnectedRow {
        pub(super) connection_id: Uuid,
        pub(crate) forge_id: String,
        pub(super) name: String,
        pub(super) url: String,
        pub(super) other_urls: Option<String>,
        pub(super) public: bool,
        pub(super) wanted: bool,
        pub(super) readers: Option<String>,
        pub(super) issue_readers: Option<String>,
        pub(super) pull_request_readers: Option<String>,
        pub(super) account_ids: Option<String>,
        pub(super) list_id: Option<Uuid>,
        pub(super) former_readers: Option<String>,
        pub(crate) sets: Option<String>,
        pub(crate) read_at: Option<i64>,
        pub(crate) source: Option<String>,
        pub(crate) requests: Option<i64>,
        pub(super) repository_id: Option<Uuid>,
        pub(super) issues_id: Option<Uuid>,
    }
}

row! {
    /// The key of a changed row: of a repository, of a forge's repository, or of a restriction.
    pub(super) struct ChangeRow {
        pub(super) repository_id: Option<Uuid>,
        pub(super) connection_id: Option<Uuid>,
        pub(super) forge_id: Option<String>,
        pub(super) tenant: Option<String>,
        pub(super) place: Option<String>,
    }
}

/// Rows of one snapshot of the database.
#[derive(Default)]
pub(crate) struct Rows {
    pub(super) position: Option<Position>,
    /// `None` if all rows were read. Otherwise, a changed row that is missing below was deleted.
    pub(super) changes: Option<Vec<ChangeRow>>,
    /// Always all of them.
    pub(super) connections: Vec<ConnectionRow>,
    pub(super) repositories: Vec<RepositoryRow>,
    pub(crate) connected: Vec<ConnectedRow>,
    /// Connection, id on the forge and login name.
    pub(super) participants: Vec<(Uuid, String, String)>,
    /// Tenant, place, identity and forge.
    pub(super) restrictions: Vec<(String, String, String, String)>,
    pub(super) link_stamp: Option<Uuid>,
    /// The whole table of links; `None` if it has not changed.
    pub(super) links: Option<Vec<LinkRow>>,
    /// By connection; always all of them.
    pub(super) set_stamps: HashMap<Uuid, Uuid>,
    /// Those of the connections whose stamps have changed.
    pub(crate) sets: HashMap<Uuid, Sets>,
    /// If the rows are those of one connection, the time from which its readings count.
    pub(crate) valid_from: i64,
    pub(super) pool: Arc<ListPool>,
    /// Keeps the lists that the rows name in the pool.
    lists: Vec<List>,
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
    ($tx:ident, $after:expr, $select:expr, $key:literal in $logged:literal) => {
        match $after {
            None => $tx.all(ACTION, $select, &[]).await?,
            Some(number) => {
                let sql = concat!(
                    $select,
                    " WHERE (",
                    $key,
                    ") IN (SELECT ",
                    $logged,
                    " FROM codesearch_reader_changes WHERE number > $1)"
                );
                $tx.all(ACTION, sql, &[&number]).await?
            }
        }
    };
}

macro_rules! connected_columns {
    () => {
        "SELECT c.connection_id, c.forge_id, c.name, c.url, c.other_urls, c.public, c.wanted, c.readers, \
         r.readers AS issue_readers, r.account_ids, c.repository_id, i.repository_id AS issues_id, \
         r.pull_request_readers, r.list_id, r.sets, r.read_at, r.source, r.requests, r.former_readers \
         FROM codesearch_connected c \
         LEFT JOIN codesearch_issues i ON i.connection_id = c.connection_id AND i.forge_id = c.forge_id \
         LEFT JOIN codesearch_issue_readers r ON r.connection_id = c.connection_id AND r.forge_id = c.forge_id"
    };
}

impl Transaction<'_> {
    /// Adds the sets and doubts of some connections to `rows`, and the lists that these and the rows name. Lists are read
    /// one by one, because their text is several times larger than their parsed form.
    async fn read_sets(
        &mut self,
        rows: &mut Rows,
        connections: Vec<Uuid>,
    ) -> Result<(), CatalogError> {
        let mut named = BTreeSet::<(Uuid, Uuid)>::new();
        let mut found = Vec::new();
        named.extend(
            rows.connected.iter().filter_map(|row| Some((row.connection_id, row.list_id?))),
        );
        for connection in connections {
            let sql = "SELECT name, list_id, repositories, read_at, requests, is_unconfirmed FROM codesearch_reader_sets \
                 WHERE connection_id = $1 ORDER BY name";
            let sets: Vec<SetRow> = self.all(ACTION, sql, &[&connection]).await?;
            let sql = "SELECT at, doubt FROM codesearch_reader_doubts WHERE connection_id = $1 ORDER BY at";
            let doubts: Vec<(i64, String)> = self.all(ACTION, sql, &[&connection]).await?;
            named.extend(sets.iter().map(|set| (connection, set.list_id)));
            found.push((connection, sets, doubts));
        }
        for (connection, id) in named {
            let mut list = rows.pool.get(id);
            if list.is_none() {
                let sql = "SELECT members FROM codesearch_reader_lists WHERE id = $1";
                let members: Option<String> = self.optional(ACTION, sql, &[&id]).await?;
                list = members.map(|members| rows.pool.of_members(connection, id, &members));
            }
            rows.lists.extend(list);
        }
        for (connection, sets, doubts) in found {
            rows.sets.insert(connection, Sets::new(sets, &doubts, &rows.pool));
        }
        Ok(())
    }

    async fn read_rows(&mut self, known: &ReaderTables) -> Result<Rows, CatalogError> {
        // A row that is gone was too old, or the database was restored.
        let mut after: Option<i64> = None;
        if let Some((number, stamp)) = known.position() {
            let sql =
                "SELECT number FROM codesearch_reader_changes WHERE number = $1 AND stamp = $2";
            after = self.optional(ACTION, sql, &[&number, &stamp]).await?;
        }
        let sql =
            "SELECT number, stamp FROM codesearch_reader_changes ORDER BY number DESC LIMIT 1";
        let position: Option<Position> = self.optional(ACTION, sql, &[]).await?;
        let sql = concat!(
            "SELECT o.id, o.tenant, o.kind, o.url, o.server_path, o.by_forge, o.restricts, o.attempts, \
             COALESCE(o.listed_at, o.created_at + 1) AS unlisted_since, o.expired_at, ",
            valid_from!(),
            " AS valid_from FROM codesearch_connections o"
        );
        let connections: Vec<ConnectionRow> = self.all(ACTION, sql, &[&now()]).await?;
        if after.is_some() && known.has_other_expiry(&connections) {
            after = None;
        }
        let mut rows = Rows { position, connections, ..Rows::default() };
        let sql = "SELECT stamp FROM codesearch_link_changes";
        rows.link_stamp = self.optional(ACTION, sql, &[]).await?;
        if after.is_none() || rows.link_stamp != known.link_stamp {
            let sql = "SELECT tenant, forge, principal, account_id FROM codesearch_account_links";
            rows.links = Some(self.all(ACTION, sql, &[]).await?);
        }
        if let Some(number) = after {
            let sql = "SELECT DISTINCT repository_id, connection_id, forge_id, tenant, place \
                 FROM codesearch_reader_changes WHERE number > $1";
            rows.changes = Some(self.all(ACTION, sql, &[&number]).await?);
        }
        if rows.changes.as_ref().is_none_or(|changes| !changes.is_empty()) {
            rows.repositories = read_table!(self, after,
                "SELECT id, r.tenant, r.url, name, former_names, public, fork, archived, topics, description, default_branch, \
                 created_at, (removed_at IS NOT NULL) AS is_removed, part_of, part, moved_to, \
                 COALESCE(needs_credential, NOT is_anonymous AND (default_branch IS NOT NULL OR indexed_at IS NOT NULL)) \
                 AS needs_credential FROM codesearch_repositories r LEFT JOIN codesearch_url_checks u \
                 ON u.tenant = r.tenant AND u.url_key = r.url_key AND r.part = 0",
                "id" in "repository_id");
            rows.connected = read_table!(self, after, connected_columns!(),
                "c.connection_id, c.forge_id" in "connection_id, forge_id");
            rows.participants = read_table!(self, after,
                "SELECT connection_id, forge_id, login FROM codesearch_accounts",
                "connection_id, forge_id" in "connection_id, forge_id");
            rows.restrictions = read_table!(self, after,
                "SELECT tenant, place, identity, COALESCE(forge, '') FROM codesearch_restrictions",
                "tenant, place" in "tenant, place");
        }
        Ok(rows)
    }
}

impl Catalog {
    /// Reads the rows that have changed after a position, or all rows if the log no longer has it.
    ///
    /// They come from one snapshot: a repository's new URL without the restriction that was stored before would show it
    /// to everyone.
    pub(super) async fn reader_rows(&self, known: &ReaderTables) -> Result<Rows, CatalogError> {
        let mut tx = self.begin_snapshot(ACTION).await?;
        let mut rows = tx.read_rows(known).await?;
        rows.pool = Arc::clone(&self.reader_lists);
        let sql = "SELECT connection_id, stamp FROM codesearch_reader_clocks";
        let stamps: Vec<(Uuid, Uuid)> = tx.all(ACTION, sql, &[]).await?;
        let mut changed = Vec::new();
        for (connection, stamp) in stamps {
            if rows.changes.is_none() || known.set_stamps.get(&connection) != Some(&stamp) {
                changed.push(connection);
            }
            rows.set_stamps.insert(connection, stamp);
        }
        tx.read_sets(&mut rows, changed).await?;
        tx.commit().await?;
        Ok(rows)
    }

    /// Reads only a connection's restricted repositories, sets and doubts.
    pub(crate) async fn reader_rows_of(&self, connection: Uuid) -> Result<Rows, CatalogError> {
        let mut tx = self.begin_snapshot(ACTION).await?;
        let sql =
            concat!(connected_columns!(), " WHERE c.connection_id = $1 AND c.readers IS NOT NULL");
        let connected = tx.all(ACTION, sql, &[&connection]).await?;
        let sql =
            concat!("SELECT ", valid_from!(), " FROM codesearch_connections o WHERE o.id = $2");
        let valid_from: Option<i64> = tx.optional(ACTION, sql, &[&now(), &connection]).await?;
        let valid_from = valid_from.unwrap_or(i64::MAX);
        let pool = Arc::clone(&self.reader_lists);
        let mut rows = Rows { connected, valid_from, pool, ..Rows::default() };
        tx.read_sets(&mut rows, vec![connection]).await?;
        tx.commit().await?;
        Ok(rows)
    }
}
