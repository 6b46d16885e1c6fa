//! Mirrors and archives in cold storage that are no longer needed, and wait for the upkeep to delete them.

use std::collections::HashSet;
use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use uuid::Uuid;

use super::{Catalog, CatalogError, in_transaction, on};

/// The shard of the rows that a single server has written.
const ANY_SHARD: i64 = -1;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Retired {
    pub repository: RepositoryId,
    pub folder: String,
    since: i64,
}

#[boxed]
impl Catalog {
    /// Begins the grace period of folders. One that has already begun goes on, unless `restarts` is set.
    #[doc(hidden)]
    pub async fn retire(
        &self,
        id: RepositoryId,
        folders: &[String],
        restarts: bool,
    ) -> Result<(), CatalogError> {
        if folders.is_empty() {
            return Ok(());
        }
        let since = self.clock().await?.steady;
        let shard = self.fence.map_or(ANY_SHARD, |fence| i64::from(fence.shard));
        in_transaction!(self, "retiring git data", tx => {
            for folder in folders {
                sqlx::query(
                    "INSERT INTO codesearch_retired (folder, repository_id, shard, since) VALUES ($1, $2, $3, $4) \
                     ON CONFLICT (folder) DO UPDATE SET since = excluded.since WHERE $5",
                )
                .bind(folder)
                .bind(id.0)
                .bind(shard)
                .bind(since)
                .bind(restarts)
                .execute(&mut *tx)
                .await
                .map_err(CatalogError::database("retiring git data"))?;
            }
        });
        Ok(())
    }

    /// Lists the folders whose grace period is over: those of a shard, and all that a single server has retired.
    #[doc(hidden)]
    pub async fn due_retired(
        &self,
        shard: u32,
        grace: Duration,
    ) -> Result<Vec<Retired>, CatalogError> {
        let grace = i64::try_from(grace.as_millis()).unwrap_or(i64::MAX);
        let latest = self.clock().await?.steady.saturating_sub(grace);
        let rows = on!(self, pool => sqlx::query_as::<_, (Uuid, String, i64)>(
            "SELECT repository_id, folder, since FROM codesearch_retired \
             WHERE shard IN ($1, $2) AND since <= $3 ORDER BY since",
        )
        .bind(i64::from(shard))
        .bind(ANY_SHARD)
        .bind(latest)
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("listing retired git data"))?.into_iter();
        Ok(rows
            .map(|(id, folder, since)| Retired { repository: RepositoryId(id), folder, since })
            .collect())
    }

    /// Returns false if the folder was retired again since it was listed, or the database has lost the row. Checks the fence.
    #[doc(hidden)]
    pub async fn is_still_retired(&self, retired: &Retired) -> Result<bool, CatalogError> {
        let since = in_transaction!(self, "reading retired git data", tx => {
            sqlx::query_scalar::<_, i64>("SELECT since FROM codesearch_retired WHERE folder = $1")
                .bind(&retired.folder)
                .fetch_optional(&mut *tx)
                .await
                .map_err(CatalogError::database("reading retired git data"))?
        });
        Ok(since == Some(retired.since))
    }

    #[doc(hidden)]
    pub async fn forget_retired(&self, retired: &Retired) -> Result<(), CatalogError> {
        let deleted = on!(self, pool => sqlx::query(
            "DELETE FROM codesearch_retired WHERE folder = $1 AND since = $2",
        )
        .bind(&retired.folder)
        .bind(retired.since)
        .execute(pool)
        .await
        .map(drop));
        deleted.map_err(CatalogError::database("forgetting retired git data"))
    }

    #[doc(hidden)]
    pub async fn repositories_with_retired(&self) -> Result<HashSet<RepositoryId>, CatalogError> {
        let ids = on!(self, pool => sqlx::query_scalar::<_, Uuid>(
            "SELECT repository_id FROM codesearch_retired",
        )
        .fetch_all(pool)
        .await);
        let ids = ids.map_err(CatalogError::database("listing retired git data"))?;
        Ok(ids.into_iter().map(RepositoryId).collect())
    }
}
