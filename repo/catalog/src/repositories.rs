//! Adds, finds, lists and removes repositories, and records the results of their fetches and indexing runs.

use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::repository::State;
use aeterna_repo_model::stage::Stage;
use sqlx::AssertSqlSafe;
use uuid::Uuid;

use super::parts::{PartLayout, set_parts};
use super::pushes::{UnindexedPullRequests, queue_pushes};
use super::revisions::{by_repository, listed, set_revisions};
use super::rows::{Record, RepositoryRow, known_state, repository_columns};
use super::stages::{archive_condition, record_transition, staged};
use super::text::{MAX_IDS_PER_STATEMENT, escape_like, placeholders};
use super::{
    Catalog, CatalogError, JobKind, StageColumns, count_change, count_repositories, in_transaction,
    now, on, read, request_job,
};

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
    /// Name of the last repository on the previous page.
    pub after: Option<String>,
    pub limit: u32,
}

impl ListFilter {
    #[doc(hidden)]
    pub fn state_in(&self, stage: Option<Stage>) -> Option<State> {
        stage.map_or(self.state, Stage::matching_state)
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
    pub(super) async fn separate_local_urls(&self) -> Result<(), CatalogError> {
        let updated = on!(self, pool => sqlx::query(
            "UPDATE codesearch_repositories SET url_key = url_key || '/' \
             WHERE url_key = 'file://' || url AND NOT EXISTS ( \
               SELECT 1 FROM codesearch_repositories o \
               WHERE o.tenant = codesearch_repositories.tenant \
               AND o.url_key = codesearch_repositories.url_key || '/' \
               AND o.removed_at IS NULL AND o.part = 0)",
        )
        .execute(pool)
        .await
        .map(drop));
        updated.map_err(CatalogError::database("separating the URLs of local repositories"))
    }

    /// Adds a repository and its indexing job, unless the tenant already has a repository with the same URL or name.
    pub async fn insert(&self, new: &NewRepository) -> Result<InsertOutcome, CatalogError> {
        let branches = serde_json::to_string(&new.branches).unwrap_or_else(|_| "[]".to_owned());
        // Policies read these attributes, so a copy must not start without those of its original.
        let listing = self.listing_for_new(new.id, &new.tenant, &new.url).await?;
        let listing = listing.as_ref();
        let at = now();
        let inserted = in_transaction!(self, "adding a repository", tx => {
            // For a repository of a connected forge, the description is already in the catalog.
            let inserted = sqlx::query(
                "INSERT INTO codesearch_repositories \
                 (id, tenant, name, url, url_key, branches, state, created_at, updated_at, shard, \
                  public, fork, archived, topics, description) \
                 VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $8, $9, \
                  EXISTS (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = $1 AND c.public), \
                  $10 OR EXISTS (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = $1 AND c.fork), \
                  $11 OR EXISTS (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = $1 AND c.archived), \
                  COALESCE($12, (SELECT MAX(c.topics) FROM codesearch_connected c WHERE c.repository_id = $1), '[]'), \
                  COALESCE($13, (SELECT MAX(c.description) FROM codesearch_connected c WHERE c.repository_id = $1), '')) \
                 ON CONFLICT DO NOTHING",
            )
            .bind(new.id.0)
            .bind(&new.tenant)
            .bind(&new.name)
            .bind(&new.url)
            .bind(&new.url_key)
            .bind(&branches)
            .bind(new.state.as_str())
            .bind(at)
            .bind(self.fence.map(|fence| i64::from(fence.shard)))
            .bind(listing.is_some_and(|listing| listing.fork))
            .bind(listing.is_some_and(|listing| listing.archived))
            .bind(listing.map(|listing| super::descriptions::list(&listing.topics)))
            .bind(listing.map(|listing| listing.description.as_str()))
            .execute(&mut *tx)
            .await
            .map_err(CatalogError::database("adding a repository"))?
            .rows_affected()
                == 1;
            if inserted {
                count_change!(self, tx, new.id.0);
                count_repositories!(tx);
                request_job!(tx, new.id.0, JobKind::Sync);
            }
            inserted
        });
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
        let row: Result<Option<RepositoryRow>, _> = on!(self, pool => sqlx::query_as(
            concat!(repository_columns!(), "WHERE r.id = $1"),
        )
        .bind(id.0)
        .fetch_optional(pool)
        .await);
        let record = self.with_revisions(row).await?;
        match &record {
            Some(record) => self.memory.keep(began, record),
            // Callers choose the id, so only known ones get an entry.
            None if self.memory.record(id).is_some() => self.memory.forget(began, id),
            None => {}
        }
        Ok(record)
    }

    pub async fn find_url(&self, tenant: &str, key: &str) -> Result<Option<Record>, CatalogError> {
        let row: Result<Option<RepositoryRow>, _> = on!(self, pool => sqlx::query_as(
            concat!(
                repository_columns!(),
                "WHERE r.tenant = $1 AND r.url_key = $2 AND r.removed_at IS NULL AND r.part = 0"
            ),
        )
        .bind(tenant)
        .bind(key)
        .fetch_optional(pool)
        .await);
        self.with_revisions(row).await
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
        let row: Result<Option<RepositoryRow>, _> = on!(self, pool => sqlx::query_as(
            concat!(
                repository_columns!(),
                "WHERE r.tenant = $1 AND r.name = $2 AND r.removed_at IS NULL AND r.part = 0"
            ),
        )
        .bind(tenant)
        .bind(name)
        .fetch_optional(pool)
        .await);
        let read = self.with_revisions(row).await;
        if let Ok(Some(record)) = &read {
            self.memory.keep(began, record);
        }
        self.or_from_memory(read, |memory| memory.named(tenant, name).map(Some)).await
    }

    async fn with_revisions(
        &self,
        row: Result<Option<RepositoryRow>, sqlx::Error>,
    ) -> Result<Option<Record>, CatalogError> {
        let row = row.map_err(CatalogError::database("reading a repository"))?;
        let Some(row) = row else { return Ok(None) };
        let rows = on!(self, pool => {
            sqlx::query_as(self.revisions_query(1)).bind(row.id()).fetch_all(pool).await
        });
        let revisions = listed(by_repository(rows)?.remove(&row.id()));
        let records = vec![row.into_record(revisions)?];
        Ok(self.with_parts(records).await?.pop())
    }

    pub async fn list(&self, filter: &ListFilter) -> Result<Vec<Record>, CatalogError> {
        self.list_in(filter, None).await
    }

    /// Lists repositories, sorted by name. If `stage` is set, it replaces the filter's state.
    pub async fn list_in(
        &self,
        filter: &ListFilter,
        stage: Option<Stage>,
    ) -> Result<Vec<Record>, CatalogError> {
        let read = self.read_list(filter, stage).await;
        self.or_from_memory(read, |memory| memory.list(filter, stage)).await
    }

    async fn read_list(
        &self,
        filter: &ListFilter,
        stage: Option<Stage>,
    ) -> Result<Vec<Record>, CatalogError> {
        if [&filter.name, &filter.after].into_iter().flatten().any(|text| text.contains('\0')) {
            return Ok(Vec::new());
        }
        let mut sql = concat!(
            repository_columns!(),
            "WHERE r.tenant = $1 AND r.removed_at IS NULL AND r.part = 0 AND r.name > $2"
        )
        .to_owned();
        let pattern = filter.name.as_deref().filter(|name| !name.is_empty());
        let pattern = pattern.map(|name| format!("%{}%", escape_like(name)));
        let state = filter.state_in(stage).map(State::as_str);
        if let Some(stage) = stage {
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
        let is_planned_once = pattern.is_none() && state.is_none();
        let rows: Result<Vec<RepositoryRow>, _> = read!(self, pool => {
            // Safe: the statement contains numbered placeholders and no text from users.
            let query = sqlx::query_as(AssertSqlSafe(sql.clone())).persistent(is_planned_once);
            let mut query =
                query.bind(&filter.tenant).bind(filter.after.as_deref().unwrap_or_default());
            if let Some(pattern) = &pattern {
                query = query.bind(pattern);
            }
            if let Some(state) = state {
                query = query.bind(state);
            }
            query.bind(i64::from(filter.limit)).fetch_all(pool).await
        });
        let rows = rows.map_err(CatalogError::database("listing repositories"))?;
        self.with_parts(self.all_with_revisions(rows).await?).await
    }

    /// Counts the repositories of all tenants by state. A split repository counts once, with the state of its first
    /// part.
    pub async fn count_by_state(&self) -> Result<Vec<(State, u64)>, CatalogError> {
        let rows: Result<Vec<(String, i64)>, _> = read!(self, pool => sqlx::query_as(
            "SELECT state, COUNT(*) FROM codesearch_repositories \
             WHERE removed_at IS NULL AND part = 0 GROUP BY state",
        )
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("counting repositories"))?;
        let known = |(state, count): (String, i64)| {
            Ok((known_state(&state)?, u64::try_from(count).unwrap_or(0)))
        };
        rows.into_iter().map(known).collect()
    }

    /// Returns every repository of every tenant, including removed ones.
    pub async fn all_records(&self) -> Result<Vec<Record>, CatalogError> {
        let rows: Result<Vec<RepositoryRow>, _> = on!(self, pool => sqlx::query_as(
            concat!(repository_columns!(), "ORDER BY r.tenant, r.name"),
        )
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("listing repositories"))?;
        self.all_with_revisions(rows).await
    }

    /// Returns the states of the repositories that are in the catalog, including removed ones.
    #[doc(hidden)]
    pub async fn known(
        &self,
        ids: &[RepositoryId],
    ) -> Result<HashMap<RepositoryId, State>, CatalogError> {
        let mut known = HashMap::new();
        for some in ids.chunks(MAX_IDS_PER_STATEMENT) {
            let places = placeholders(some.len());
            let sql =
                format!("SELECT id, state FROM codesearch_repositories WHERE id IN ({places})");
            let rows: Result<Vec<(Uuid, String)>, _> = on!(self, pool => {
                // Safe: the statement contains numbered placeholders and no text from users.
                let query = sqlx::query_as(AssertSqlSafe(sql));
                some.iter().fold(query, |query, id| query.bind(id.0)).fetch_all(pool).await
            });
            for (id, state) in rows.map_err(CatalogError::database("looking for repositories"))? {
                known.insert(RepositoryId(id), known_state(&state)?);
            }
        }
        Ok(known)
    }

    pub(crate) async fn all_with_revisions(
        &self,
        rows: Vec<RepositoryRow>,
    ) -> Result<Vec<Record>, CatalogError> {
        let mut revisions = HashMap::new();
        for part in rows.chunks(MAX_IDS_PER_STATEMENT) {
            let found: Result<Vec<(Uuid, String)>, _> = read!(self, pool => {
                let mut query = sqlx::query_as(self.revisions_query(part.len()));
                for row in part {
                    query = query.bind(row.id());
                }
                query.fetch_all(pool).await
            });
            revisions.extend(by_repository(found)?);
        }
        rows.into_iter()
            .map(|row| {
                let own = listed(revisions.remove(&row.id()));
                row.into_record(own)
            })
            .collect()
    }

    /// Changes the state of a repository.
    ///
    /// # Errors
    /// [`CatalogError::Transition`] if the new state may not follow the current one.
    pub async fn set_state(&self, id: RepositoryId, to: State) -> Result<(), CatalogError> {
        self.move_to(id, to, "").await
    }

    #[doc(hidden)]
    pub async fn move_to(
        &self,
        id: RepositoryId,
        to: State,
        why: &str,
    ) -> Result<(), CatalogError> {
        in_transaction!(self, "changing a state", tx => {
            if let Some(before) = staged!(tx, id.0) {
                if !before.state.may_become(to) {
                    return Err(CatalogError::Transition { from: before.state, to });
                }
                let after = StageColumns { state: to, ..before };
                record_transition!(self, tx, id.0, (before.stage(), after.stage()), (None, why));
            }
            sqlx::query(
                "UPDATE codesearch_repositories SET state = $2, updated_at = $3 WHERE id = $1",
            )
            .bind(id.0)
            .bind(to.as_str())
            .bind(now())
            .execute(&mut *tx)
            .await
            .map_err(CatalogError::database("changing a state"))?;
            // Answers from copies name the repositories that have failed.
            if to == State::Error {
                count_change!(self, tx, id.0);
            }
        });
        Ok(())
    }

    pub async fn set_fetched(
        &self,
        id: RepositoryId,
        facts: &FetchedFacts,
    ) -> Result<(), CatalogError> {
        let failed = || CatalogError::database("recording a fetch");
        in_transaction!(self, "recording a fetch", tx => {
            // Policies for issues and pull requests depend on the default branch, so a change makes all nodes reload the
            // connection's readers.
            sqlx::query(
                "UPDATE codesearch_connections SET readers_version = readers_version + 1 WHERE id IN \
                 (SELECT o.id FROM codesearch_repositories r JOIN codesearch_connected c ON c.repository_id = r.id \
                  JOIN codesearch_connections o ON o.id = c.connection_id \
                  LEFT JOIN codesearch_issues i ON i.connection_id = c.connection_id AND i.forge_id = c.forge_id \
                  WHERE r.id = $1 AND r.default_branch IS DISTINCT FROM $2 \
                  AND (o.pull_requests OR i.repository_id IS NOT NULL))",
            )
            .bind(id.0)
            .bind(&facts.default_branch)
            .execute(&mut *tx)
            .await
            .map_err(failed())?;
            sqlx::query(
                "UPDATE codesearch_repositories \
                 SET default_branch = $2, size_bytes = $3, license = $4, updated_at = $5 WHERE id = $1",
            )
            .bind(id.0)
            .bind(&facts.default_branch)
            .bind(i64::try_from(facts.size_bytes).unwrap_or(i64::MAX))
            .bind(&facts.license)
            .bind(now())
            .execute(&mut *tx)
            .await
            .map_err(failed())?;
        });
        Ok(())
    }

    /// Records the indexed revisions, marks the repository as ready, and requests the jobs of its other parts. Deletes
    /// the job unless it was requested again since `request`, and returns whether it was deleted.
    pub async fn set_indexed(
        &self,
        id: RepositoryId,
        facts: &IndexedFacts,
        parts: Option<&PartLayout>,
        request: i64,
    ) -> Result<bool, CatalogError> {
        self.set_indexed_except(id, (facts, &Default::default()), parts, request).await
    }

    /// Like [`Self::set_indexed`], and tells alerts which pull requests the revisions lack.
    #[doc(hidden)]
    pub async fn set_indexed_except(
        &self,
        id: RepositoryId,
        (facts, unindexed): (&IndexedFacts, &UnindexedPullRequests),
        parts: Option<&PartLayout>,
        request: i64,
    ) -> Result<bool, CatalogError> {
        let failed = || CatalogError::database("recording an indexing");
        let done = in_transaction!(self, "recording an indexing", tx => {
            set_revisions!(self, tx, id.0, facts.revisions);
            if let Some(before) = staged!(tx, id.0).filter(|one| one.state == State::Indexing) {
                let after = StageColumns { state: State::Ready, ..before };
                let stages = (before.stage(), after.stage());
                record_transition!(self, tx, id.0, stages, (None, "indexing finished"));
                sqlx::query(
                    "UPDATE codesearch_archives SET phase = 'restored', changed_at = $2 \
                     WHERE repository_id = $1 AND phase = 'restoring'",
                )
                .bind(id.0)
                .bind(now())
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
            }
            sqlx::query(
                "UPDATE codesearch_repositories SET state = 'ready', document_count = $2, \
                 indexed_at = $3, updated_at = $3 WHERE id = $1 AND state = 'indexing'",
            )
            .bind(id.0)
            .bind(i64::try_from(facts.document_count).unwrap_or(i64::MAX))
            .bind(now())
            .execute(&mut *tx)
            .await
            .map_err(failed())?;
            if request <= super::compat::REQUEST_WITHOUT_FETCH {
                sqlx::query(super::failures::KEEP_FAILURE).bind(id.0).execute(&mut *tx).await.map_err(failed())?;
            }
            queue_pushes!(self, tx, id.0, request > super::compat::REQUEST_WITHOUT_FETCH, unindexed);
            if let Some(parts) = parts {
                set_parts!(tx, id.0, parts);
            }
            count_change!(self, tx, id.0);
            sqlx::query("DELETE FROM codesearch_jobs WHERE repository_id = $1 AND request = $2")
                .bind(id.0)
                .bind(request)
                .execute(&mut *tx)
                .await
                .map_err(failed())?
                .rows_affected()
                == 1
        });
        Ok(done)
    }

    /// Marks a repository as removed, which hides it at once, and requests its removal job.
    ///
    /// # Errors
    /// [`CatalogError::OtherParts`] if the repository still has other parts.
    pub async fn mark_removed(&self, id: RepositoryId) -> Result<(), CatalogError> {
        match self.read_record(id).await?.map_or(0, |record| record.others.len()) {
            0 => self.remove_family(id).await.map(drop),
            parts => Err(CatalogError::OtherParts { parts: parts as i64 }),
        }
    }

    pub async fn delete(&self, id: RepositoryId) -> Result<(), CatalogError> {
        let failed = || CatalogError::database("deleting a repository");
        in_transaction!(self, "deleting a repository", tx => {
            for statement in [
                "DELETE FROM codesearch_repositories WHERE id = $1",
                "DELETE FROM codesearch_exclusions WHERE owner_id = $1",
            ] {
                sqlx::query(statement).bind(id.0).execute(&mut *tx).await.map_err(failed())?;
            }
            if let Some(fence) = self.fence {
                sqlx::query(
                    "UPDATE codesearch_shard_epochs SET deletions = deletions + 1 WHERE shard = $1",
                )
                .bind(i64::from(fence.shard))
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
            }
        });
        Ok(())
    }
}
