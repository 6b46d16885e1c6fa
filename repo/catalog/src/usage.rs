//! Daily counts of searches and reads, and the repositories that are idle.

use std::collections::BTreeMap;

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::StoredUrl;
use sqlx::AssertSqlSafe;
use time::OffsetDateTime;
use uuid::Uuid;

use super::compat::{USAGE_OF_NODES, usage_key};
use super::text::{MAX_IDS_PER_STATEMENT, placeholders};
use super::{Catalog, CatalogError, in_transaction, now, on, read, time_of};

pub(super) const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UsageCounts {
    /// A repository's count includes only searches with results in that repository.
    pub searches: u64,
    pub reads: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RepositoryUsage {
    pub id: RepositoryId,
    /// `None` if the repository was removed.
    pub name: Option<String>,
    pub used: UsageCounts,
    pub last: OffsetDateTime,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdleRepository {
    pub id: RepositoryId,
    pub tenant: String,
    /// Day on which it was last used, or added, in days since 1970.
    pub last: i64,
}

/// Returns today in days since 1970.
pub fn today() -> i64 {
    day_of(now())
}

pub(super) fn day_of(millis: i64) -> i64 {
    millis.div_euclid(DAY_MILLIS)
}

fn count(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn used(searches: i64, reads: i64) -> UsageCounts {
    let number = |number| u64::try_from(number).unwrap_or(0);
    UsageCounts { searches: number(searches), reads: number(reads) }
}

#[boxed]
impl Catalog {
    /// Adds to the counts of `day`, given in days since 1970. Each count belongs to a tenant or to a single repository.
    pub async fn add_usage(
        &self,
        day: i64,
        counts: &[((String, Option<RepositoryId>), UsageCounts)],
    ) -> Result<(), CatalogError> {
        in_transaction!(self, "recording usage", tx => {
            for ((tenant, repository), used) in counts {
                sqlx::query(
                    "INSERT INTO codesearch_usage (tenant, day, repository_id, searches, reads) \
                     VALUES ($1, $2, $3, $4, $5) \
                     ON CONFLICT (tenant, day, repository_id) DO UPDATE SET \
                     searches = codesearch_usage.searches + excluded.searches, \
                     reads = codesearch_usage.reads + excluded.reads",
                )
                .bind(tenant)
                .bind(day)
                .bind(usage_key(*repository))
                .bind(count(used.searches))
                .bind(count(used.reads))
                .execute(&mut *tx)
                .await
                .map_err(CatalogError::database("recording usage"))?;
            }
        });
        Ok(())
    }

    /// Records that a node runs today, and deletes the counts of days before `first`.
    #[doc(hidden)]
    pub async fn expire_usage(&self, first: i64) -> Result<(), CatalogError> {
        let today = day_of(self.database_now().await?);
        self.add_usage(today, &[((USAGE_OF_NODES.to_owned(), None), UsageCounts::default())])
            .await?;
        let statement = match self.may_change_partitions().await? {
            false => "DELETE FROM codesearch_usage WHERE day < $1",
            // Monthly partitions are dropped whole by `maintain_partitions`.
            true => "DELETE FROM codesearch_usage_default WHERE day < $1",
        };
        let removed = on!(self, pool => sqlx::query(statement)
            .bind(first)
            .execute(pool)
            .await
            .map(drop));
        removed.map_err(CatalogError::database("expiring usage"))
    }

    #[doc(hidden)]
    pub async fn days_with_running_nodes(&self) -> Result<Vec<i64>, CatalogError> {
        let rows: Result<Vec<(i64,)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT day FROM codesearch_usage WHERE tenant = $1 ORDER BY day DESC",
        )
        .bind(USAGE_OF_NODES)
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("reading usage"))?;
        Ok(rows.into_iter().map(|(day,)| day).collect())
    }

    /// Returns a page of searchable, unpinned repositories that were neither added nor used since the given day,
    /// ordered by id. A fenced catalog returns only repositories of its shard.
    #[doc(hidden)]
    pub async fn idle(
        &self,
        since: i64,
        (after, limit): (RepositoryId, u32),
    ) -> Result<Vec<IdleRepository>, CatalogError> {
        type Row = (Uuid, String, i64, Option<i64>);
        let rows: Result<Vec<Row>, _> = on!(self, pool => sqlx::query_as(
            "SELECT r.id, r.tenant, r.created_at, \
             (SELECT MAX(u.day) FROM codesearch_usage u WHERE u.repository_id = r.id) \
             FROM codesearch_repositories r \
             WHERE r.removed_at IS NULL AND r.part = 0 AND r.state = 'ready' \
             AND r.url NOT LIKE $6 AND r.created_at < $1 AND ($2 < 0 OR r.shard = $2) \
             AND NOT EXISTS (SELECT 1 FROM codesearch_pins p WHERE p.repository_id = r.id) \
             AND NOT EXISTS (SELECT 1 FROM codesearch_archives a \
               WHERE a.repository_id = r.id AND a.phase = 'archiving') \
             AND NOT EXISTS (SELECT 1 FROM codesearch_usage u \
               WHERE u.repository_id = r.id AND u.day >= $3) \
             AND r.id > $5 ORDER BY r.id LIMIT $4",
        )
        .bind(since.saturating_mul(DAY_MILLIS))
        .bind(self.fence.map_or(-1, |fence| i64::from(fence.shard)))
        .bind(since)
        .bind(i64::from(limit))
        .bind(after.0)
        .bind(format!("{}%", StoredUrl::DOCUMENTS_SCHEME))
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("listing unused repositories"))?;
        let idle = rows.into_iter().map(|(id, tenant, created_at, last)| IdleRepository {
            id: RepositoryId(id),
            tenant,
            last: last.unwrap_or(i64::MIN).max(day_of(created_at)),
        });
        Ok(idle.collect())
    }

    #[doc(hidden)]
    pub async fn active_alert_queries(&self, tenant: &str) -> Result<Vec<String>, CatalogError> {
        let alerts = self.active_alerts(tenant).await?;
        let mut queries = Vec::from_iter(alerts.into_iter().map(|alert| alert.query));
        queries.sort_unstable();
        queries.dedup();
        Ok(queries)
    }

    /// Returns the repositories that a tenant has used in the last `days`, most searched first.
    pub async fn repository_usage(
        &self,
        tenant: &str,
        days: u32,
        limit: u32,
    ) -> Result<Vec<RepositoryUsage>, CatalogError> {
        type Row = (Uuid, Option<String>, i64, i64, i64);
        let rows: Result<Vec<Row>, _> = read!(self, pool => sqlx::query_as(
            "SELECT u.repository_id, r.name, CAST(SUM(u.searches) AS BIGINT), \
             CAST(SUM(u.reads) AS BIGINT), MAX(u.day) \
             FROM codesearch_usage u LEFT JOIN codesearch_repositories r \
               ON r.id = u.repository_id AND r.removed_at IS NULL \
             WHERE u.tenant = $1 AND u.day > $2 AND u.repository_id <> $3 AND u.searches + u.reads > 0 \
             GROUP BY u.repository_id, r.name ORDER BY 3 DESC, 4 DESC, u.repository_id LIMIT $4",
        )
        .bind(tenant)
        .bind(today() - i64::from(days))
        .bind(usage_key(None))
        .bind(i64::from(limit))
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("reading usage"))?;
        let usage = rows.into_iter().map(|(id, name, searches, reads, day)| RepositoryUsage {
            id: RepositoryId(id),
            name,
            used: used(searches, reads),
            last: time_of(day.saturating_mul(DAY_MILLIS)),
        });
        Ok(usage.collect())
    }

    /// Returns how often a tenant, or one of its repositories, was used on each of the last `days`,
    /// latest first. Days without use are left out.
    pub async fn daily_usage(
        &self,
        tenant: &str,
        repository: Option<RepositoryId>,
        days: u32,
    ) -> Result<Vec<(OffsetDateTime, UsageCounts)>, CatalogError> {
        let rows: Result<Vec<(i64, i64, i64)>, _> = read!(self, pool => sqlx::query_as(
            "SELECT day, searches, reads FROM codesearch_usage \
             WHERE tenant = $1 AND day > $2 AND repository_id = $3 AND searches + reads > 0 \
             ORDER BY day DESC",
        )
        .bind(tenant)
        .bind(today() - i64::from(days))
        .bind(usage_key(repository))
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("reading usage"))?;
        let day = |(day, searches, reads): (i64, i64, i64)| {
            (time_of(day.saturating_mul(DAY_MILLIS)), used(searches, reads))
        };
        Ok(rows.into_iter().map(day).collect())
    }

    #[doc(hidden)]
    pub async fn daily_reads(
        &self,
        tenant: &str,
        repositories: &[RepositoryId],
        days: u32,
    ) -> Result<BTreeMap<OffsetDateTime, u64>, CatalogError> {
        let mut reads = BTreeMap::new();
        for some in repositories.chunks(MAX_IDS_PER_STATEMENT) {
            let ids = placeholders(some.len());
            let (tenants, after) = (some.len() + 1, some.len() + 2);
            let sql = format!(
                "SELECT day, CAST(SUM(reads) AS BIGINT) FROM codesearch_usage \
                 WHERE repository_id IN ({ids}) AND tenant = ${tenants} AND day > ${after} GROUP BY day"
            );
            let rows: Result<Vec<(i64, i64)>, _> = read!(self, pool => {
                // Safe: the statement contains numbered placeholders and no text from users.
                let query = sqlx::query_as(AssertSqlSafe(sql.clone()));
                let query = some.iter().fold(query, |query, id| query.bind(id.0));
                query.bind(tenant).bind(today() - i64::from(days)).fetch_all(pool).await
            });
            for (day, count) in rows.map_err(CatalogError::database("reading usage"))? {
                *reads.entry(time_of(day.saturating_mul(DAY_MILLIS))).or_default() +=
                    used(0, count).reads;
            }
        }
        Ok(reads)
    }
}
