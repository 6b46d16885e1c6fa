//! The end of each shard's last upkeep, so that its schedule survives restarts and moves, and the recent removals.

use std::collections::HashSet;
use std::ops::Range;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use time::OffsetDateTime;

use crate::database::sql::{Sql, Timestamp};
use crate::{Catalog, CatalogError, now};

/// Time for which the upkeep looks for late uploads of a removed repository, after it has deleted its git data.
const REMOVAL_MILLIS: i64 = 7 * 24 * 3600 * 1000;

#[boxed]
impl Catalog {
    pub async fn record_removal(&self, shard: u32, id: RepositoryId) -> Result<(), CatalogError> {
        let sql = self.timed(
            "INSERT INTO codesearch_removals (shard, repository_id, removed_at) VALUES ($1, $2, $now) \
             ON CONFLICT DO NOTHING",
        );
        self.execute("recording a removal", sql, &[&i64::from(shard), &id.0]).await.map(drop)
    }

    /// Lists the recently removed repositories of a shard, unless their ids are in use again.
    pub async fn removals(&self, shard: u32) -> Result<Vec<RepositoryId>, CatalogError> {
        let sql = "SELECT m.repository_id FROM codesearch_removals m WHERE m.shard = $1 \
             AND NOT EXISTS (SELECT 1 FROM codesearch_repositories r WHERE r.id = m.repository_id)";
        self.all("listing removals", sql, &[&i64::from(shard)]).await
    }

    pub async fn repositories_with_archives(&self) -> Result<HashSet<RepositoryId>, CatalogError> {
        let sql = "SELECT repository_id FROM codesearch_archives";
        let ids: Vec<RepositoryId> = self.all("listing archives", sql, &[]).await?;
        Ok(HashSet::from_iter(ids))
    }

    pub async fn expire_removals(&self, shard: u32) -> Result<(), CatalogError> {
        let sql = self
            .timed("DELETE FROM codesearch_removals WHERE shard = $1 AND removed_at < $now - $2");
        self.execute("expiring removals", sql, &[&i64::from(shard), &REMOVAL_MILLIS]).await?;
        Ok(())
    }

    pub async fn record_upkeep(&self, shard: u32) -> Result<(), CatalogError> {
        let sql = "INSERT INTO codesearch_upkeep (shard, ended_at) VALUES ($1, $2) \
             ON CONFLICT (shard) DO UPDATE SET ended_at = excluded.ended_at";
        self.execute("recording the upkeep of a shard", sql, &[&i64::from(shard), &now()]).await?;
        Ok(())
    }

    /// Returns the time from which a shard without an upkeep has waited: that of the migration that introduced it.
    pub async fn upkeep_introduced_at(&self) -> Result<OffsetDateTime, CatalogError> {
        let sql = "SELECT installed_on FROM codesearch_migrations WHERE version = 20270101000070";
        let at: Timestamp = self.one("reading the start of the upkeep", sql, &[]).await?;
        Ok(at.0)
    }

    /// Returns the earliest of the shards' last upkeeps, or `None` if one of them has had none.
    pub async fn last_upkeep(
        &self,
        shards: Range<u32>,
    ) -> Result<Option<OffsetDateTime>, CatalogError> {
        let start = i64::from(shards.start);
        let end = i64::from(shards.end);
        let sql = "SELECT COUNT(*), MIN(ended_at) FROM codesearch_upkeep WHERE shard >= $1 AND shard < $2";
        let (count, ended): (i64, Option<OffsetDateTime>) =
            self.one("reading the last upkeep", sql, &[&start, &end]).await?;
        if count == end - start { Ok(ended) } else { Ok(None) }
    }
}
