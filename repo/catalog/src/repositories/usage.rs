//! Daily counts of searches and reads, and the repositories that are idle.

use std::collections::BTreeMap;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::StoredUrl;
use sqlx::AssertSqlSafe;
use time::OffsetDateTime;
use uuid::Uuid;

use crate::database::sql::{Sql, Values, each, signed};
use crate::database::text::{MAX_IDS_PER_STATEMENT, placeholders};
use crate::{Catalog, CatalogError, now, time_of};

pub(crate) const DAY_MILLIS: i64 = 24 * 60 * 60 * 1000;
/// The tenant of the rows of usage that record the days on which a node ran.
pub(crate) const USAGE_OF_NODES: &str = "";

/// Returns the `repository_id` of a row of usage. `None` stands for all repositories of a tenant.
fn usage_key(repository: Option<RepositoryId>) -> Uuid {
    repository.map_or(Uuid::nil(), |id| id.0)
}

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

pub(crate) fn day_of(millis: i64) -> i64 {
    millis.div_euclid(DAY_MILLIS)
}

#[boxed]
impl Catalog {
    /// Adds to the counts of `day`, given in days since 1970. Each count belongs to a tenant or to a single repository.
    pub async fn add_usage(
        &self,
        day: i64,
        counts: &[((String, Option<RepositoryId>), UsageCounts)],
    ) -> Result<(), CatalogError> {
        let action = "recording usage";
        let mut tx = self.begin(action).await?;
        for ((tenant, repository), used) in counts {
            let sql = "INSERT INTO codesearch_usage (tenant, day, repository_id, searches, reads) \
                 VALUES ($1, $2, $3, $4, $5) \
                 ON CONFLICT (tenant, day, repository_id) DO UPDATE SET \
                 searches = codesearch_usage.searches + excluded.searches, \
                 reads = codesearch_usage.reads + excluded.reads";
            let values: Values = &[
                &tenant,
                &day,
                &usage_key(*repository),
                &signed(used.searches),
                &signed(used.reads),
            ];
            tx.execute(action, sql, values).await?;
        }
        tx.commit().await
    }

    /// Records that a node runs today, and deletes the counts of days before `first`.
    pub async fn expire_usage(&self, first: i64) -> Result<(), CatalogError> {
        let today = day_of(self.database_now().await?);
        self.add_usage(today, &[((USAGE_OF_NODES.to_owned(), None), UsageCounts::default())])
            .await?;
        let statement = if self.may_change_partitions().await? {
            // Monthly partitions are dropped whole by `maintain_partitions`.
            "DELETE FROM codesearch_usage_default WHERE day < $1"
        } else {
            "DELETE FROM codesearch_usage WHERE day < $1"
        };
        self.execute("expiring usage", statement, &[&first]).await.map(drop)
    }

    pub async fn days_with_running_nodes(&self) -> Result<Vec<i64>, CatalogError> {
        let sql = "SELECT day FROM codesearch_usage WHERE tenant = $1 ORDER BY day DESC";
        self.all("reading usage", sql, &[&USAGE_OF_NODES]).await
    }

    /// Returns a page of searchable, unpinned repositories that were neither added nor used since the given day,
    /// ordered by id. A fenced catalog returns only repositories of its shard.
    pub async fn idle(
        &self,
        since: i64,
        after: RepositoryId,
        limit: u32,
    ) -> Result<Vec<IdleRepository>, CatalogError> {
        type Row = (RepositoryId, String, i64, Option<i64>);
        let sql = "SELECT r.id, r.tenant, r.created_at, \
             (SELECT MAX(u.day) FROM codesearch_usage u WHERE u.repository_id = r.id) \
             FROM codesearch_repositories r \
             WHERE r.removed_at IS NULL AND r.part = 0 AND r.state = 'ready' \
             AND r.url NOT LIKE $6 AND r.created_at < $1 AND ($2 < 0 OR r.shard = $2) \
             AND NOT EXISTS (SELECT 1 FROM codesearch_pins p WHERE p.repository_id = r.id) \
             AND NOT EXISTS (SELECT 1 FROM codesearch_archives a \
               WHERE a.repository_id = r.id AND a.phase = 'archiving') \
             AND NOT EXISTS (SELECT 1 FROM codesearch_usage u \
               WHERE u.repository_id = r.id AND u.day >= $3) \
             AND r.id > $5 ORDER BY r.id LIMIT $4";
        let values: Values = &[
            &since.saturating_mul(DAY_MILLIS),
            &self.fence.map_or(-1, |fence| i64::from(fence.shard)),
            &since,
            &i64::from(limit),
            &after.0,
            &format!("{}%", StoredUrl::DOCUMENTS_SCHEME),
        ];
        let rows: Vec<Row> = self.all("listing unused repositories", sql, values).await?;
        let idle = rows.into_iter().map(|(id, tenant, created_at, last)| IdleRepository {
            id,
            tenant,
            last: last.unwrap_or(i64::MIN).max(day_of(created_at)),
        });
        Ok(idle.collect())
    }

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
        type Row = (RepositoryId, Option<String>, u64, u64, i64);
        let sql = "SELECT u.repository_id, r.name, CAST(SUM(u.searches) AS BIGINT), \
             CAST(SUM(u.reads) AS BIGINT), MAX(u.day) \
             FROM codesearch_usage u LEFT JOIN codesearch_repositories r \
               ON r.id = u.repository_id AND r.removed_at IS NULL \
             WHERE u.tenant = $1 AND u.day > $2 AND u.repository_id <> $3 AND u.searches + u.reads > 0 \
             GROUP BY u.repository_id, r.name ORDER BY 3 DESC, 4 DESC, u.repository_id LIMIT $4";
        let values: Values =
            &[&tenant, &(today() - i64::from(days)), &usage_key(None), &i64::from(limit)];
        let rows: Vec<Row> = self.replica().all("reading usage", sql, values).await?;
        let usage = rows.into_iter().map(|(id, name, searches, reads, day)| RepositoryUsage {
            id,
            name,
            used: UsageCounts { searches, reads },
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
        let sql = "SELECT day, searches, reads FROM codesearch_usage \
             WHERE tenant = $1 AND day > $2 AND repository_id = $3 AND searches + reads > 0 \
             ORDER BY day DESC";
        let values: Values = &[&tenant, &(today() - i64::from(days)), &usage_key(repository)];
        let rows: Vec<(i64, u64, u64)> = self.replica().all("reading usage", sql, values).await?;
        let day = |(day, searches, reads): (i64, u64, u64)| {
            (time_of(day.saturating_mul(DAY_MILLIS)), UsageCounts { searches, reads })
        };
        Ok(rows.into_iter().map(day).collect())
    }

    pub async fn daily_reads(
        &self,
        tenant: &str,
        repositories: &[RepositoryId],
        days: u32,
    ) -> Result<BTreeMap<OffsetDateTime, u64>, CatalogError> {
        let mut reads = BTreeMap::new();
        for some in repositories.chunks(MAX_IDS_PER_STATEMENT) {
            let ids = placeholders(some.len());
            let tenants = some.len() + 1;
            let after = some.len() + 2;
            let sql = format!(
                "SELECT day, CAST(SUM(reads) AS BIGINT) FROM codesearch_usage \
                 WHERE repository_id IN ({ids}) AND tenant = ${tenants} AND day > ${after} GROUP BY day"
            );
            let values: Values =
                &[&each(some.iter().map(|id| id.0)), &tenant, &(today() - i64::from(days))];
            let rows: Vec<(i64, u64)> =
                self.replica().all("reading usage", AssertSqlSafe(sql), values).await?;
            for (day, count) in rows {
                *reads.entry(time_of(day.saturating_mul(DAY_MILLIS))).or_default() += count;
            }
        }
        Ok(reads)
    }
}
