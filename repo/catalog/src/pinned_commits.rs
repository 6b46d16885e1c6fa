//! The commits that a repository fetches because other repositories pin them as a submodule.

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;

use super::family::{Change, in_family};
use super::{Catalog, CatalogError, on};

/// A commit is dropped after this many later ones of its repository were requested.
const MAX_PINNED_COMMITS: i64 = 1_000;

const ADD: &str = "INSERT INTO codesearch_pinned_commits (repository_id, commit_id, serial_number) \
     SELECT $1, $2, COALESCE(MAX(serial_number), 0) + 1 FROM codesearch_pinned_commits WHERE repository_id = $1 \
     ON CONFLICT (repository_id, commit_id) DO UPDATE SET serial_number = excluded.serial_number";
const REMOVE: &str =
    "DELETE FROM codesearch_pinned_commits WHERE repository_id = $1 AND commit_id = $2";
const TRIM: &str = "DELETE FROM codesearch_pinned_commits WHERE repository_id = $1 AND commit_id NOT IN \
     (SELECT commit_id FROM codesearch_pinned_commits WHERE repository_id = $1 ORDER BY serial_number DESC LIMIT $2)";

#[boxed]
impl Catalog {
    #[doc(hidden)]
    pub async fn pinned_commits(&self, id: RepositoryId) -> Result<Vec<String>, CatalogError> {
        let rows: Result<Vec<String>, _> = on!(self, pool => sqlx::query_scalar(
            "SELECT commit_id FROM codesearch_pinned_commits WHERE repository_id = $1",
        )
        .bind(id.0)
        .fetch_all(pool)
        .await);
        rows.map_err(CatalogError::database("reading pinned commits"))
    }

    /// Adds or removes commits. Each further part has its own mirror, and so gets a job.
    #[doc(hidden)]
    pub async fn set_commits_pinned(
        &self,
        id: RepositoryId,
        commits: &[String],
        are_pinned: bool,
    ) -> Result<(), CatalogError> {
        let failed = || CatalogError::database("changing pinned commits");
        let statement = if are_pinned { ADD } else { REMOVE };
        in_family!(self, "changing pinned commits", id, tx, family => {
            for commit in commits {
                sqlx::query(statement).bind(id.0).bind(commit.as_str()).execute(&mut *tx).await.map_err(failed())?;
            }
            sqlx::query(TRIM).bind(id.0).bind(MAX_PINNED_COMMITS).execute(&mut *tx).await.map_err(failed())?;
            for part in family.further_parts() {
                tx.change_member(self, part, Change::Moved).await?;
            }
        });
        Ok(())
    }
}
