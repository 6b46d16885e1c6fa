//! Adds, finds, lists and removes repositories, and records the results of their fetches and indexing runs.

use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::repository::State;
use aeterna_repo_model::stage::{ArchivePhase, Stage};
use sqlx::AssertSqlSafe;

use super::parts::PartLayout;
use super::rows::Record;
use super::stages::archive_condition;
use crate::database::sql::{Sql, Statement, Values, each, signed};
use crate::database::text::{MAX_IDS_PER_STATEMENT, escape_like, json, placeholders};
use crate::searches::pushes::UnindexedPullRequests;
use crate::{Catalog, CatalogError, JobKind, REQUEST_WITHOUT_FETCH, StageColumns, now};

const SET_STATE: &str =
    "UPDATE codesearch_repositories SET state = $2, updated_at = $3 WHERE id = $1";

#[derive(Clone, Debug)]
pub struct NewRepository {
    pub id: RepositoryId,
    pub tenant: String,
    pub name: String,
    pub url: String,
    /// Equal for all URLs of the same repository.
    pub url_key: String,
    pub branches: Vec<String>,
    pub state: State,
}

#[derive(Clone, Debug)]
pub enum InsertOutcome {
    New(Record),
    SameUrl(Record),
    NameTaken(Record),
}

#[derive(Clone, Debug)]
pub struct ListFilter {
    pub tenant: String,
    /// Text that the name contains; ASCII case is ignored.
    pub name: Option<String>,
    pub state: Option<State>,
    /// If set, it replaces `state`.
    pub stage: Option<Stage>,
    /// Name of the last repository on the previous page.
    pub after: Option<String>,
    pub limit: u32,
}

impl ListFilter {
    pub fn wanted_state(&self) -> Option<State> {
        self.stage.map_or(self.state, Stage::matching_state)
    }
}

#[derive(Clone, Debug)]
pub struct FetchedFacts {
    pub default_branch: Option<String>,
    pub size_bytes: u64,
    pub license: Option<String>,
}

#[derive(Clone, Debug)]
pub struct IndexedFacts {
    pub revisions: BTreeMap<String, String>,
    pub document_count: u64,
}

#[boxed]
impl Catalog {
    /// Appends `/` to the URL keys of local paths, because earlier versions gave `/x/two` the same key as `/x/two.git`.
    /// This is not a migration: those versions refuse to start with an unknown migration, and they keep adding such
    /// keys until the last node is upgraded.
    pub(crate) async fn separate_local_urls(&self) -> Result<(), CatalogError> {
        let sql = "UPDATE codesearch_repositories SET url_key = url_key || '/' \
             WHERE url_key = 'file://' || url AND NOT EXISTS ( \
               SELECT 1 FROM codesearch_repositories o \
               WHERE o.tenant = codesearch_repositories.tenant \
               AND o.url_key = codesearch_repositories.url_key || '/' \
               AND o.removed_at IS NULL AND o.part = 0)";
        self.execute("separating the URLs of local repositories", sql, &[]).await.map(drop)
    }

    /// Adds a repository and its indexing job, unless the tenant already has a repository with the same URL or name.
    pub async fn insert(&self, new: &NewRepository) -> Result<InsertOutcome, CatalogError> {
        // Policies read these attributes, so a copy must not start without those of its original.
        let listing = self.listing_for_new(new.id, &new.tenant, &new.url).await?;
        let listing = listing.as_ref();
        let at = now();
        let action = "adding a repository";
        let mut tx = self.begin(action).await?;
        // For a repository of a connected forge, the description is already in the catalog.
        let sql = "INSERT INTO codesearch_repositories \
             (id, tenant, name, url, url_key, branches, state, created_at, updated_at, shard, \
              public, fork, archived, topics, description) \
             VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $8, $9, \
              EXISTS (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = $1 AND c.public), \
              $10 OR EXISTS (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = $1 AND c.fork), \
              $11 OR EXISTS (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = $1 AND c.archived), \
              COALESCE($12, (SELECT MAX(c.topics) FROM codesearch_connected c WHERE c.repository_id = $1), '[]'), \
              COALESCE($13, (SELECT MAX(c.description) FROM codesearch_connected c WHERE c.repository_id = $1), '')) \
             ON CONFLICT DO NOTHING";
        let values: Values = &[
            &new.id.0,
            &new.tenant,
            &new.name,
            &new.url,
            &new.url_key,
            &json(&new.branches),
            &new.state.as_str(),
            &at,
            &self.fence.map(|fence| i64::from(fence.shard)),
            &listing.is_some_and(|listing| listing.fork),
            &listing.is_some_and(|listing| listing.archived),
            &listing.map(|listing| json(&listing.topics)),
            &listing.map(|listing| listing.description.as_str()),
        ];
        let inserted = tx.execute(action, sql, values).await? == 1;
        if inserted {
            tx.follow_earlier(new).await?;
            tx.inherit_former_names(new, listing).await?;
            tx.count_change(new.id.0).await?;
            tx.count_repositories().await?;
            tx.request_job(new.id.0, JobKind::Sync).await?;
        }
        tx.commit().await?;
        if inserted {
            if let Some(record) = self.record(new.id).await? {
                return Ok(InsertOutcome::New(record));
            }
        } else if let Some(record) = self.find_url(&new.tenant, &new.url_key).await? {
            return Ok(InsertOutcome::SameUrl(record));
        } else if let Some(record) = self.find_name(&new.tenant, &new.name).await? {
            return Ok(InsertOutcome::NameTaken(record));
        }
        // The repository was removed between two statements; the caller may try again.
        Err(CatalogError::Database {
            action: "adding a repository",
            source: sqlx::Error::RowNotFound,
        })
    }

    /// Returns a repository, even if it was removed.
    pub async fn record(&self, id: RepositoryId) -> Result<Option<Record>, CatalogError> {
        let read = self.read_record(id).await;
        self.or_from_memory(read, |memory| Some(memory.record(id))).await
    }

    pub(crate) async fn read_record(
        &self,
        id: RepositoryId,
    ) -> Result<Option<Record>, CatalogError> {
        let began = Instant::now();
        let record = self.find_record("WHERE r.id = $1", &[&id.0]).await?;
        match &record {
            Some(record) => self.memory.keep(began, record),
            // Callers choose the id, so only known ones get an entry.
            None if self.memory.record(id).is_some() => self.memory.forget(began, id),
            None => {}
        }
        Ok(record)
    }

    pub async fn find_url(&self, tenant: &str, key: &str) -> Result<Option<Record>, CatalogError> {
        let clauses =
            "WHERE r.tenant = $1 AND r.url_key = $2 AND r.removed_at IS NULL AND r.part = 0";
        self.find_record(clauses, &[&tenant, &key]).await
    }

    pub async fn find_name(
        &self,
        tenant: &str,
        name: &str,
    ) -> Result<Option<Record>, CatalogError> {
        // PostgreSQL rejects texts with a NUL.
        if name.contains('\0') {
            return Ok(None);
        }
        let began = Instant::now();
        let clauses = "WHERE r.tenant = $1 AND r.name = $2 AND r.removed_at IS NULL AND r.part = 0";
        let read = self.find_record(clauses, &[&tenant, &name]).await;
        if let Ok(Some(record)) = &read {
            self.memory.keep(began, record);
        }
        self.or_from_memory(read, |memory| memory.named(tenant, name).map(Some)).await
    }

    async fn find_record(
        &self,
        clauses: &str,
        values: Values<'_>,
    ) -> Result<Option<Record>, CatalogError> {
        let rows = self.all("reading a repository", self.select_records(clauses), values).await?;
        Ok(self.with_parts(rows).await?.pop())
    }

    /// Lists repositories, sorted by name.
    pub async fn list(&self, filter: &ListFilter) -> Result<Vec<Record>, CatalogError> {
        let read = self.read_list(filter).await;
        self.or_from_memory(read, |memory| memory.list(filter)).await
    }

    async fn read_list(&self, filter: &ListFilter) -> Result<Vec<Record>, CatalogError> {
        if [&filter.name, &filter.after].into_iter().flatten().any(|text| text.contains('\0')) {
            return Ok(Vec::new());
        }
        let AssertSqlSafe(mut sql) = self.select_records(
            "WHERE r.tenant = $1 AND r.removed_at IS NULL AND r.part = 0 AND r.name > $2",
        );
        let pattern = filter.name.as_deref().filter(|name| !name.is_empty());
        let pattern = pattern.map(|name| format!("%{}%", escape_like(name)));
        let state = filter.wanted_state().map(State::as_str);
        if let Some(stage) = filter.stage {
            sql.push_str(" AND ");
            sql.push_str(&archive_condition(stage));
        }
        // Placeholders are numbered consecutively, skipping unused conditions.
        let mut places = 3..;
        for (is_there, condition) in [
            (pattern.is_some(), " AND LOWER(r.name) LIKE LOWER($) ESCAPE '\\'"),
            (state.is_some(), " AND (r.state = $ OR r.parts > 1)"),
            (true, " ORDER BY r.name LIMIT $"),
        ] {
            if let (true, Some(place)) = (is_there, is_there.then(|| places.next()).flatten()) {
                sql.push_str(&condition.replace('$', &format!("${place}")));
            }
        }
        // With a pattern or state, PostgreSQL's cached generic plan would scan all repositories even if few match.
        let sql = if pattern.is_none() && state.is_none() {
            AssertSqlSafe(sql).into()
        } else {
            Statement::unprepared(sql)
        };
        let after = filter.after.as_deref().unwrap_or_default();
        let limit = i64::from(filter.limit);
        let values: Values = &[&filter.tenant, &after, &each(pattern), &each(state), &limit];
        let rows = self.replica().all("listing repositories", sql, values).await?;
        self.with_parts(rows).await
    }

    /// Counts the repositories of all tenants by state. A split repository counts once, with the state of its first
    /// part.
    pub async fn count_by_state(&self) -> Result<Vec<(State, u64)>, CatalogError> {
        let sql = "SELECT state, COUNT(*) FROM codesearch_repositories \
             WHERE removed_at IS NULL AND part = 0 GROUP BY state";
        self.replica().all("counting repositories", sql, &[]).await
    }

    /// Returns every repository of every tenant, including removed ones.
    pub async fn all_records(&self) -> Result<Vec<Record>, CatalogError> {
        let sql = self.select_records("ORDER BY r.tenant, r.name");
        self.all("listing repositories", sql, &[]).await
    }

    /// Returns the states of the repositories that are in the catalog, including removed ones.
    pub async fn known(
        &self,
        ids: &[RepositoryId],
    ) -> Result<HashMap<RepositoryId, State>, CatalogError> {
        let mut known = HashMap::new();
        for some in ids.chunks(MAX_IDS_PER_STATEMENT) {
            let places = placeholders(some.len());
            let sql =
                format!("SELECT id, state FROM codesearch_repositories WHERE id IN ({places})");
            let action = "looking for repositories";
            let sql = AssertSqlSafe(sql);
            let rows: Vec<(RepositoryId, State)> =
                self.all(action, sql, &[&each(some.iter().map(|id| id.0))]).await?;
            known.extend(rows);
        }
        Ok(known)
    }

    /// Changes the state of a repository.
    ///
    /// # Errors
    /// [`CatalogError::Transition`] if the new state may not follow the current one.
    pub async fn set_state(&self, id: RepositoryId, to: State) -> Result<(), CatalogError> {
        self.move_to(id, to, "").await
    }

    pub async fn move_to(
        &self,
        id: RepositoryId,
        to: State,
        why: &str,
    ) -> Result<(), CatalogError> {
        let action = "changing a state";
        // Only the fence tells a single statement that the stage has changed while it waited.
        if self.fence.is_some()
            && matches!(to, State::Cloning | State::Indexing)
            && self.try_move(action, id, to, why).await?
        {
            return Ok(());
        }
        let mut tx = self.begin(action).await?;
        if let Some(before) = tx.staged(id.0).await? {
            if !before.state.may_become(to) {
                return Err(CatalogError::Transition { from: before.state, to });
            }
            let after = StageColumns { state: to, ..before };
            tx.record_transition(id.0, before.stage(), after.stage(), None, why).await?;
        }
        tx.execute(action, SET_STATE, &[&id.0, &to.as_str(), &now()]).await?;
        // Answers from copies name the repositories that have failed.
        if to == State::Error {
            tx.count_change(id.0).await?;
        }
        tx.commit().await
    }

    /// Changes the state of a repository without an archive, whose stages equal its states. See [`Self::try_change`].
    async fn try_move(
        &self,
        action: &'static str,
        id: RepositoryId,
        to: State,
        why: &str,
    ) -> Result<bool, CatalogError> {
        let former = State::ALL.into_iter().filter(|from| from.next().contains(&to));
        let former = Vec::from_iter(former.map(State::as_str)).join("', '");
        let condition = format!(
            "r.removed_at IS NULL AND r.state IN ('{former}') \
             AND NOT EXISTS (SELECT 1 FROM codesearch_archives WHERE repository_id = $1)"
        );
        let record = "INSERT INTO codesearch_transitions (repository_id, at, from_stage, to_stage, principal, reason) \
             SELECT id, $3, state, $2, '', $4 FROM codesearch_repositories WHERE id = $1";
        let trim = self.due_trim("codesearch_transitions");
        let mut parts = vec![record, SET_STATE];
        parts.extend(trim.as_deref());
        self.try_change(action, &condition, &parts, &[&id.0, &to.as_str(), &now(), &why]).await
    }

    pub async fn set_fetched(
        &self,
        id: RepositoryId,
        facts: &FetchedFacts,
    ) -> Result<(), CatalogError> {
        let action = "recording a fetch";
        let update = "UPDATE codesearch_repositories \
             SET default_branch = $2, size_bytes = $3, license = $4, updated_at = $5 WHERE id = $1";
        let values: Values =
            &[&id.0, &facts.default_branch, &signed(facts.size_bytes), &facts.license, &now()];
        let keeps_readers = "r.default_branch IS NOT DISTINCT FROM $2 \
             OR NOT EXISTS (SELECT 1 FROM codesearch_connected WHERE repository_id = $1)";
        if self.try_change(action, keeps_readers, &[update], values).await? {
            return Ok(());
        }
        let mut tx = self.begin(action).await?;
        // Policies for issues and pull requests depend on the default branch, so a change makes all nodes reload the
        // connection's readers.
        let sql = "UPDATE codesearch_connections SET readers_version = readers_version + 1 WHERE id IN \
             (SELECT o.id FROM codesearch_repositories r JOIN codesearch_connected c ON c.repository_id = r.id \
              JOIN codesearch_connections o ON o.id = c.connection_id \
              LEFT JOIN codesearch_issues i ON i.connection_id = c.connection_id AND i.forge_id = c.forge_id \
              WHERE r.id = $1 AND r.default_branch IS DISTINCT FROM $2 \
              AND (o.pull_requests OR i.repository_id IS NOT NULL))";
        tx.execute(action, sql, &[&id.0, &facts.default_branch]).await?;
        tx.execute(action, update, values).await?;
        tx.commit().await
    }

    /// Records the indexed revisions, marks the repository as ready, and requests the jobs of its other parts. Deletes
    /// the job unless it was requested again since `request`, and returns whether it was deleted.
    ///
    /// Alerts are told that the revisions lack the `unindexed` pull requests.
    pub async fn set_indexed(
        &self,
        id: RepositoryId,
        facts: &IndexedFacts,
        unindexed: &UnindexedPullRequests,
        parts: Option<&PartLayout>,
        request: i64,
    ) -> Result<bool, CatalogError> {
        let action = "recording an indexing";
        let mut tx = self.begin(action).await?;
        tx.set_revisions(id.0, &facts.revisions).await?;
        if let Some(before) = tx.staged(id.0).await?.filter(|one| one.state == State::Indexing) {
            let after = StageColumns { state: State::Ready, ..before };
            let why = "indexing finished";
            tx.record_transition(id.0, before.stage(), after.stage(), None, why).await?;
            if before.phase == Some(ArchivePhase::Restoring) {
                let sql = "UPDATE codesearch_archives SET phase = 'restored', changed_at = $2 \
                     WHERE repository_id = $1 AND phase = 'restoring'";
                tx.execute(action, sql, &[&id.0, &now()]).await?;
            }
        }
        let sql = "UPDATE codesearch_repositories SET state = 'ready', document_count = $2, \
             indexed_at = $3, updated_at = $3 WHERE id = $1 AND state = 'indexing'";
        let values: Values = &[&id.0, &signed(facts.document_count), &now()];
        tx.execute(action, sql, values).await?;
        if request <= REQUEST_WITHOUT_FETCH {
            tx.execute(action, super::failures::KEEP_FAILURE, &[&id.0]).await?;
        }
        let is_fetched = request > REQUEST_WITHOUT_FETCH;
        tx.queue_pushes(id.0, facts.revisions.clone(), is_fetched, unindexed).await?;
        if let Some(parts) = parts {
            tx.set_parts(id.0, parts).await?;
        }
        tx.count_change(id.0).await?;
        let sql = "DELETE FROM codesearch_jobs WHERE repository_id = $1 AND request = $2";
        let done = tx.execute(action, sql, &[&id.0, &request]).await? == 1;
        tx.commit().await?;
        Ok(done)
    }

    pub async fn delete(&self, id: RepositoryId) -> Result<(), CatalogError> {
        let action = "deleting a repository";
        let mut tx = self.begin(action).await?;
        for statement in [
            "DELETE FROM codesearch_repositories WHERE id = $1",
            "DELETE FROM codesearch_exclusions WHERE owner_id = $1",
        ] {
            tx.execute(action, statement, &[&id.0]).await?;
        }
        if let Some(fence) = self.fence {
            let sql =
                "UPDATE codesearch_shard_epochs SET deletions = deletions + 1 WHERE shard = $1";
            tx.execute(action, sql, &[&i64::from(fence.shard)]).await?;
        }
        tx.commit().await
    }
}
