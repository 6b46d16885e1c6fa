//! The end of each shard's last upkeep, so that its schedule survives restarts and moves.

use std::ops::Range;

use aeterna_repo_boxed::boxed;
use time::OffsetDateTime;

use super::{Catalog, CatalogError, now, on, time_of};

#[boxed]
impl Catalog {
    #[doc(hidden)]
    pub async fn record_upkeep(&self, shard: u32) -> Result<(), CatalogError> {
        let set = on!(self, pool => sqlx::query(
            "INSERT INTO codesearch_upkeep (shard, ended_at) VALUES ($1, $2) \
             ON CONFLICT (shard) DO UPDATE SET ended_at = excluded.ended_at",
        )
        .bind(i64::from(shard))
        .bind(now())
        .execute(pool)
        .await
        .map(drop));
        set.map_err(CatalogError::database("recording the upkeep of a shard"))
    }

    /// Returns the earliest of the shards' last upkeeps, or `None` if one of them has had none.
    #[doc(hidden)]
    pub async fn last_upkeep(
        &self,
        shards: Range<u32>,
    ) -> Result<Option<OffsetDateTime>, CatalogError> {
        let (start, end) = (i64::from(shards.start), i64::from(shards.end));
        let found = on!(self, pool => sqlx::query_as::<_, (i64, Option<i64>)>(
            "SELECT COUNT(*), MIN(ended_at) FROM codesearch_upkeep WHERE shard >= $1 AND shard < $2",
        )
        .bind(start)
        .bind(end)
        .fetch_one(pool)
        .await);
        let (count, ended) = found.map_err(CatalogError::database("reading the last upkeep"))?;
        Ok(ended.filter(|_| count == end - start).map(time_of))
    }
}
