//! Names, URLs and attributes that repositories have on their forges.

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use uuid::Uuid;

use super::memory::HoldsChanges;
use super::naming::record_former_name;
use super::{Catalog, CatalogError, JobKind, count_change, in_transaction, now, request_job};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForgeDescription {
    /// `owner/name`; ignored while another repository of the tenant has this name.
    pub name: String,
    pub url: String,
    /// Equal for all URLs of the same repository.
    pub url_key: String,
    pub public: bool,
    pub fork: bool,
    pub archived: bool,
    /// In lower case.
    pub topics: Vec<String>,
    pub description: String,
}

#[boxed]
impl Catalog {
    /// Applies a forge's description to a repository and its other parts. Returns whether anything changed. A new name
    /// or URL triggers a fetch. Other changes only rerun an existing job, which may have started with the old
    /// description.
    pub async fn describe(
        &self,
        id: RepositoryId,
        to: &ForgeDescription,
    ) -> Result<bool, CatalogError> {
        let failed = || CatalogError::database("describing a repository");
        let topics = list(&to.topics);
        let is_new = in_transaction!(self, "describing a repository", tx => {
            record_former_name!(tx, id.0, &to.name);
            let moved = sqlx::query(
                "UPDATE codesearch_repositories SET updated_at = $5, \
                 name = CASE WHEN EXISTS (SELECT 1 FROM codesearch_repositories o \
                   WHERE o.tenant = codesearch_repositories.tenant AND o.name = $2 AND o.id <> $1 \
                   AND o.removed_at IS NULL AND o.part = 0) THEN name ELSE $2 END, \
                 url = CASE WHEN EXISTS (SELECT 1 FROM codesearch_repositories o \
                   WHERE o.tenant = codesearch_repositories.tenant AND o.url_key = $4 AND o.id <> $1 \
                   AND o.removed_at IS NULL AND o.part = 0) THEN url ELSE $3 END, \
                 url_key = CASE WHEN EXISTS (SELECT 1 FROM codesearch_repositories o \
                   WHERE o.tenant = codesearch_repositories.tenant AND o.url_key = $4 AND o.id <> $1 \
                   AND o.removed_at IS NULL AND o.part = 0) THEN url_key ELSE $4 END \
                 WHERE id = $1 AND NOT (name = $2 AND url_key = $4)",
            )
            .bind(id.0)
            .bind(&to.name)
            .bind(&to.url)
            .bind(&to.url_key)
            .bind(now())
            .execute(&mut *tx)
            .await
            .map_err(failed())?
            .rows_affected();
            let changed = sqlx::query(
                "UPDATE codesearch_repositories SET public = $2, fork = $3, archived = $4, topics = $5, \
                 description = $6, updated_at = $7 WHERE id = $1 AND NOT \
                 (public = $2 AND fork = $3 AND archived = $4 AND topics = $5 AND description = $6)",
            )
            .bind(id.0)
            .bind(to.public)
            .bind(to.fork)
            .bind(to.archived)
            .bind(&topics)
            .bind(&to.description)
            .bind(now())
            .execute(&mut *tx)
            .await
            .map_err(failed())?
            .rows_affected();
            if moved + changed > 0 {
                HoldsChanges::hold(&mut *tx, self.memory.narrow(id));
                count_change!(self, tx, id.0);
                // The parts are in other shards, whose owners update the index.
                let parts: Vec<(Uuid,)> = sqlx::query_as(
                    "UPDATE codesearch_repositories SET name = r.name, url = r.url, url_key = r.url_key, \
                     public = r.public, fork = r.fork, archived = r.archived, topics = r.topics, \
                     description = r.description, updated_at = r.updated_at \
                     FROM codesearch_repositories r WHERE r.id = $1 \
                     AND codesearch_repositories.part_of = r.id AND codesearch_repositories.removed_at IS NULL \
                     RETURNING codesearch_repositories.id",
                )
                .bind(id.0)
                .fetch_all(&mut *tx)
                .await
                .map_err(failed())?;
                for (part,) in parts {
                    request_job!(tx, part, JobKind::Sync);
                }
                let jobs: (i64,) =
                    sqlx::query_as("SELECT COUNT(*) FROM codesearch_jobs WHERE repository_id = $1")
                        .bind(id.0)
                        .fetch_one(&mut *tx)
                        .await
                        .map_err(failed())?;
                if moved > 0 || jobs.0 > 0 {
                    request_job!(tx, id.0, JobKind::Sync);
                }
            }
            moved + changed > 0
        });
        // The change is committed, so the caller must go on to request its job.
        if is_new
            && self.fence.is_none()
            && let Err(error) = self.count_unfenced_change(id).await
        {
            tracing::warn!(%error, repository = %id, "other nodes may notice a new description late");
        }
        Ok(is_new)
    }

    /// Tells other nodes of a change by a node that does not own the shard. This has its own transaction, because
    /// owners lock the shard's row before the repository's.
    async fn count_unfenced_change(&self, id: RepositoryId) -> Result<(), CatalogError> {
        in_transaction!(self, "counting a change", tx => {
            for statement in [
                "UPDATE codesearch_shard_epochs SET changes = changes + 1 \
                 WHERE shard = (SELECT shard FROM codesearch_repositories WHERE id = $1)",
                "UPDATE codesearch_repositories SET changed = COALESCE((SELECT e.changes \
                 FROM codesearch_shard_epochs e WHERE e.shard = codesearch_repositories.shard), changed) WHERE id = $1",
            ] {
                let counted = sqlx::query(statement).bind(id.0).execute(&mut *tx).await;
                counted.map_err(CatalogError::database("counting a change"))?;
            }
        });
        Ok(())
    }
}

pub(super) fn list(texts: &[String]) -> String {
    serde_json::to_string(texts).unwrap_or_else(|_| "[]".to_owned())
}

pub(super) fn topics(list: &str) -> Vec<String> {
    serde_json::from_str(list).unwrap_or_default()
}
