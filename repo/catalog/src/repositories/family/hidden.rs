//! Repositories that their connection no longer has. They are hidden, and deleted after a grace period.
//!
//! A hidden row is marked as removed, so every reader skips it, and its name and URL are free. Its entry in
//! `codesearch_hidden` keeps it from being deleted, together with its mirror, its archive and the rows that refer to it.

use std::collections::HashMap;
use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::kind::Kind;
use aeterna_repo_model::repository::Repository;
use sqlx::AssertSqlSafe;
use time::OffsetDateTime;
use uuid::Uuid;

use super::{Change, Family, Member, Rows};
use crate::database::sql::{Sql, Transaction, Values, row};
use crate::database::text::json;
use crate::forges::excluded::ForgeEntry;
use crate::{Catalog, CatalogError, Job, Record, millis, now, time_of};

/// Whether the hidden row `h` has an archive, or an archived history.
const HAS_ARCHIVE: &str = "EXISTS (SELECT 1 FROM codesearch_archives a WHERE a.repository_id = h.repository_id \
     AND (a.phase <> 'restored' OR a.history_archived_at = a.changed_at))";
/// Nodes of 0.6.0 request the deletion of every removed row that they take over.
const IS_KEPT_HEAD: &str = "h.repository_id = h.head_id \
     AND NOT EXISTS (SELECT 1 FROM codesearch_jobs k WHERE k.repository_id = h.repository_id AND k.kind = 'remove')";

#[derive(Clone, Debug)]
pub struct HiddenRepository {
    pub repository: Repository,
    /// The entry that it had; its connection may be gone.
    pub entry: ForgeEntry,
    pub hidden_at: OffsetDateTime,
    /// Whether its connection was allowed to delete it.
    pub expires: bool,
    pub has_archive: bool,
    /// `None` if only a person deletes it.
    pub delete_at: Option<OffsetDateTime>,
}

/// The forge's entry under which a hidden repository returns.
#[derive(Clone, Debug)]
pub struct Reappearance {
    pub entry: ForgeEntry,
    /// The repository's topics, with those that it has got meanwhile.
    pub topics: Vec<String>,
    /// The URL of the row with the entry's issues.
    pub issues_url: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unhidden {
    /// The rows that have changed; none if the repository was not hidden.
    Rows(Vec<RepositoryId>),
    /// Another repository has its name or its URL.
    Taken,
}

row! {
    struct HiddenRow {
        repository_id: RepositoryId,
        tenant: String,
        connection_id: Uuid,
        forge: String,
        forge_id: String,
        hidden_at: i64,
        expires_at: Option<i64>,
        has_archive: bool,
    }
}

impl Transaction<'_> {
    /// Returns false if another transaction has ended the hiding first.
    async fn end_hiding(&mut self, family: &Family) -> Result<bool, CatalogError> {
        let Some(head) = family.head else { return Ok(false) };
        let sql = "DELETE FROM codesearch_hidden WHERE head_id = $1";
        Ok(self.execute("ending the hiding of a repository", sql, &[&head.id]).await? > 0)
    }

    /// Links a returning repository to its entry. Returns the row of the entry's issues, if that was kept.
    async fn link_entry(
        &mut self,
        id: RepositoryId,
        to: &Reappearance,
    ) -> Result<Option<Uuid>, CatalogError> {
        let action = "recording the return of a repository";
        let ForgeEntry { connection, forge_id, .. } = &to.entry;
        let sql = "UPDATE codesearch_connected SET repository_id = $3, is_added = TRUE, is_own = TRUE, \
             failure = NULL, refused_id = NULL, pending = TRUE, request = request + 1 \
             WHERE connection_id = $1 AND forge_id = $2";
        self.execute(action, sql, &[connection, forge_id, &id.0]).await?;
        let sql = "SELECT r.id FROM codesearch_hidden h JOIN codesearch_repositories r ON r.id = h.repository_id \
             WHERE h.head_id = $1 AND r.url = $2 AND r.part = 0";
        let issues: Option<Uuid> = self.optional(action, sql, &[&id.0, &to.issues_url]).await?;
        if let Some(issues) = issues {
            let sql = "INSERT INTO codesearch_issues (connection_id, forge_id, repository_id) VALUES ($1, $2, $3) \
                 ON CONFLICT (connection_id, forge_id) DO UPDATE SET repository_id = excluded.repository_id";
            self.execute(action, sql, &[connection, forge_id, &issues]).await?;
        }
        Ok(issues)
    }

    /// Gives a repository that a connection adds the branches, the excluded paths and the former names of the last hidden
    /// one at its URL.
    pub(crate) async fn inherit_settings(
        &mut self,
        id: Uuid,
        tenant: &str,
        url_key: &str,
    ) -> Result<(), CatalogError> {
        let action = "copying the settings of an earlier repository";
        let sql = "SELECT head_id FROM codesearch_hidden WHERE tenant = $1 AND url_key = $2 \
             ORDER BY hidden_at DESC LIMIT 1";
        let earlier: Option<Uuid> = self.optional(action, sql, &[&tenant, &url_key]).await?;
        let Some(earlier) = earlier else { return Ok(()) };
        for sql in [
            "INSERT INTO codesearch_exclusions (owner_id, patterns) \
             SELECT $1, patterns FROM codesearch_exclusions WHERE owner_id = $2 ON CONFLICT (owner_id) DO NOTHING",
            "UPDATE codesearch_repositories AS n SET branches = r.branches, given_branches = r.given_branches \
             FROM codesearch_repositories r WHERE n.id = $1 AND r.id = $2 AND r.branches <> r.given_branches",
            "UPDATE codesearch_repositories AS n SET former_names = r.former_names \
             FROM codesearch_repositories r WHERE n.id = $1 AND r.id = $2",
        ] {
            self.execute(action, sql, &[&id, &earlier]).await?;
        }
        Ok(())
    }
}

#[boxed]
impl Catalog {
    /// Hides a repository with its dependent rows, and returns them. Without `grace`, only a person deletes it.
    pub async fn hide_family(
        &self,
        id: RepositoryId,
        entry: &ForgeEntry,
        grace: Option<Duration>,
    ) -> Result<Vec<RepositoryId>, CatalogError> {
        let action = "hiding a repository";
        let clock = self.clock().await?;
        let grace = grace.map(|grace| i64::try_from(grace.as_millis()).unwrap_or(i64::MAX));
        let expires_at = grace.map(|grace| clock.steady.saturating_add(grace));
        let _change = self.memory.narrow(id);
        let (mut tx, family) = self.begin_in_family(action, id).await?;
        if family.head.is_none() {
            return Ok(Vec::new());
        }
        tx.count_repositories().await?;
        for member in family.members() {
            let sql = "INSERT INTO codesearch_hidden \
                 (repository_id, head_id, tenant, url_key, connection_id, forge, forge_id, hidden_at, expires_at) \
                 SELECT $1, r.id, r.tenant, r.url_key, $3, $4, $5, $6, $7 FROM codesearch_repositories r WHERE r.id = $2";
            let values: Values = &[
                &member.id,
                &id.0,
                &entry.connection,
                &entry.forge,
                &entry.forge_id,
                &millis(clock.now()),
                &expires_at,
            ];
            tx.execute(action, sql, values).await?;
            tx.change_member(*member, Change::Hidden).await?;
        }
        tx.commit().await?;
        Ok(family.ids())
    }

    /// Ends the job that has taken a hidden repository out of the index, unless another one was requested meanwhile.
    pub async fn set_unindexed(&self, job: &Job) -> Result<(), CatalogError> {
        let sql = "DELETE FROM codesearch_jobs WHERE repository_id = $1 AND request = $2";
        self.change("ending a job", &[sql], &[&job.repository.0, &job.request]).await
    }

    /// Shows a hidden repository again, and requests its indexing. Issues and pull requests need a connection, so
    /// without `to` they are deleted.
    pub async fn unhide_family(
        &self,
        id: RepositoryId,
        to: Option<&Reappearance>,
    ) -> Result<Unhidden, CatalogError> {
        let action = "showing a hidden repository";
        let (mut tx, family) = self.begin_in_rows(action, id, Rows::Hidden).await?;
        let mut issues = None;
        if let Some(to) = to {
            issues = tx.link_entry(id, to).await?;
        }
        if !tx.end_hiding(&family).await? {
            return Ok(Unhidden::Rows(Vec::new()));
        }
        tx.count_repositories().await?;
        let is_pull_requests = |member: &&Member| member.kind == Kind::PullRequests;
        let pull_requests =
            if to.is_some() { family.members().find(is_pull_requests) } else { None };
        let wholes = [Some(id.0), issues, pull_requests.map(|member| member.id)];
        let topics = to.map(|to| json(&to.topics));
        for member in family.members() {
            if !wholes.contains(&Some(member.part_of.unwrap_or(member.id))) {
                tx.change_member(*member, Change::Removed).await?;
                continue;
            }
            let sql = "UPDATE codesearch_repositories SET removed_at = NULL, topics = COALESCE($2, topics), \
                 state = CASE WHEN state IN ('ready', 'error') THEN 'approved' ELSE state END, \
                 updated_at = $3 WHERE id = $1";
            match tx.execute(action, sql, &[&member.id, &topics, &now()]).await {
                Err(error) if error.is_unique_violation() => return Ok(Unhidden::Taken),
                shown => shown?,
            };
            tx.change_member(*member, Change::Moved).await?;
        }
        tx.commit().await?;
        Ok(Unhidden::Rows(family.ids()))
    }

    /// Requests the deletion of a hidden repository and of its dependent rows, and returns them.
    pub async fn erase_family(&self, id: RepositoryId) -> Result<Vec<RepositoryId>, CatalogError> {
        let action = "deleting a hidden repository";
        let (mut tx, family) = self.begin_in_rows(action, id, Rows::Hidden).await?;
        if !tx.end_hiding(&family).await? {
            return Ok(Vec::new());
        }
        tx.change_family(&family, Change::Removed).await?;
        tx.commit().await?;
        Ok(family.ids())
    }

    /// Returns hidden repositories of all tenants whose grace period has ended, and that have no archive.
    pub async fn expired_hidden(&self, limit: u32) -> Result<Vec<RepositoryId>, CatalogError> {
        let action = "looking for hidden repositories to delete";
        let sql = "SELECT head_id FROM codesearch_hidden WHERE expires_at IS NOT NULL LIMIT 1";
        let any: Option<Uuid> = self.optional(action, sql, &[]).await?;
        if any.is_none() {
            return Ok(Vec::new());
        }
        let steady = self.clock().await?.steady;
        let sql = format!(
            "SELECT h.head_id FROM codesearch_hidden h \
             WHERE h.expires_at <= $1 AND {IS_KEPT_HEAD} AND NOT {HAS_ARCHIVE} LIMIT $2"
        );
        self.all(action, AssertSqlSafe(sql), &[&steady, &i64::from(limit)]).await
    }

    /// Lists a tenant's hidden repositories by id.
    pub async fn hidden_page(
        &self,
        tenant: &str,
        after: Option<RepositoryId>,
        limit: u32,
    ) -> Result<Vec<HiddenRepository>, CatalogError> {
        let clauses = "h.tenant = $1 AND h.repository_id > $2 ORDER BY h.repository_id LIMIT $3";
        let after = after.map_or(Uuid::nil(), |id| id.0);
        self.read_hidden(clauses, &[&tenant, &after, &i64::from(limit)]).await
    }

    /// Lists the first repositories that a connection has hidden.
    pub async fn hidden_by(
        &self,
        connection: Uuid,
        limit: u32,
    ) -> Result<Vec<HiddenRepository>, CatalogError> {
        let clauses = "h.connection_id = $1 ORDER BY h.repository_id LIMIT $2";
        self.read_hidden(clauses, &[&connection, &i64::from(limit)]).await
    }

    /// Finds a hidden repository by its id, its name or the key of its URL. Of several, it returns the last hidden one.
    pub async fn find_hidden(
        &self,
        tenant: &str,
        what: &str,
        url_key: Option<&str>,
    ) -> Result<Option<HiddenRepository>, CatalogError> {
        // PostgreSQL rejects texts with a NUL.
        if what.contains('\0') {
            return Ok(None);
        }
        let clauses = "h.tenant = $1 AND (r.id = $2 OR r.name = $3 OR r.url_key = $4) \
             ORDER BY h.hidden_at DESC, r.id DESC LIMIT 1";
        let id = Uuid::parse_str(what).ok();
        Ok(self.read_hidden(clauses, &[&tenant, &id, &what, &url_key]).await?.pop())
    }

    /// Returns whether a list of URLs has hidden a repository. False for its dependent rows.
    pub async fn is_dropped_from_list(&self, id: RepositoryId) -> Result<bool, CatalogError> {
        let sql = "SELECT 1 FROM codesearch_hidden WHERE repository_id = $1 AND head_id = $1 AND forge = ''";
        let row: Option<i32> = self.optional("reading a hidden repository", sql, &[&id.0]).await?;
        Ok(row.is_some())
    }

    /// Returns the URLs that the lists with a repository have dropped, and that are not checked for a redirect yet. It
    /// leaves out those that were hidden before `since`.
    ///
    /// A scan stores additions before removals, and may fail or be killed between them. So the repository's own URL stands
    /// for the dropped ones until a scan has succeeded since it was listed; `readers_at` is the end of the last such scan.
    ///
    /// A single statement reads all stages of a removal, so that none is missed between two of them.
    pub async fn unchecked_drops(
        &self,
        id: RepositoryId,
        since: i64,
    ) -> Result<Vec<String>, CatalogError> {
        let sql = "WITH lists AS (SELECT o.id, o.tenant, o.readers_at, c.wanted_since \
               FROM codesearch_connected c JOIN codesearch_connections o ON o.id = c.connection_id \
               WHERE c.repository_id = $1 AND o.kind = 'list') \
             SELECT r.url FROM lists l CROSS JOIN codesearch_repositories r \
               WHERE r.id = $1 AND l.readers_at < l.wanted_since \
             UNION ALL SELECT d.url FROM lists l CROSS JOIN codesearch_connected d \
               WHERE d.connection_id = l.id AND d.pending AND d.is_added AND NOT d.wanted \
             UNION ALL SELECT r.url FROM lists l CROSS JOIN codesearch_hidden h \
               CROSS JOIN codesearch_jobs j CROSS JOIN codesearch_repositories r \
               WHERE h.tenant = l.tenant AND h.forge = '' AND h.connection_id = l.id AND h.hidden_at >= $2 \
               AND h.repository_id = h.head_id AND j.repository_id = h.repository_id AND r.id = h.repository_id";
        self.all("listing the URLs that a list has dropped", sql, &[&id.0, &since]).await
    }

    /// Returns the repository that was last hidden for an entry, also by another connection to the same forge.
    pub async fn hidden_for(
        &self,
        entry: &ForgeEntry,
    ) -> Result<Option<HiddenRepository>, CatalogError> {
        let clauses = "h.tenant = $1 AND h.forge = $2 AND h.forge_id = $3 \
             ORDER BY h.hidden_at DESC, r.id DESC LIMIT 1";
        Ok(self.read_hidden(clauses, &[&entry.tenant, &entry.forge, &entry.forge_id]).await?.pop())
    }
}

impl Catalog {
    /// `clauses` continue a condition on the hidden row `h` and its repository `r`.
    async fn read_hidden(
        &self,
        clauses: &str,
        values: Values<'_>,
    ) -> Result<Vec<HiddenRepository>, CatalogError> {
        let action = "listing hidden repositories";
        let clauses = format!(
            "JOIN codesearch_hidden h ON h.repository_id = r.id WHERE {IS_KEPT_HEAD} AND {clauses}"
        );
        let sql = format!(
            "SELECT h.repository_id, h.tenant, h.connection_id, h.forge, h.forge_id, h.hidden_at, h.expires_at, \
             {HAS_ARCHIVE} AS has_archive FROM codesearch_repositories r {clauses}"
        );
        let rows: Vec<HiddenRow> = self.all(action, AssertSqlSafe(sql), values).await?;
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let records: Vec<Record> = self.all(action, self.select_records(&clauses), values).await?;
        let mut repositories: HashMap<RepositoryId, Repository> =
            records.into_iter().map(|one| (one.repository.id, one.repository)).collect();
        let clock = self.clock().await?;
        let hidden = rows.into_iter().filter_map(|row| {
            let HiddenRow { tenant, connection_id: connection, forge, forge_id, .. } = row;
            let expires_at = if row.has_archive { None } else { row.expires_at };
            let left = expires_at.map(|at| at.saturating_sub(clock.steady).max(0));
            Some(HiddenRepository {
                repository: repositories.remove(&row.repository_id)?,
                entry: ForgeEntry { tenant, connection, forge, forge_id },
                hidden_at: time_of(row.hidden_at),
                expires: row.expires_at.is_some(),
                has_archive: row.has_archive,
                delete_at: left.map(|left| time_of(millis(clock.now()).saturating_add(left))),
            })
        });
        Ok(hidden.collect())
    }
}
