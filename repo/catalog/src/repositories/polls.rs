//! The repositories whose remotes are polled, read many at a time.

use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use sqlx::AssertSqlSafe;

use super::jobs::shard_condition;
use super::rows::parse_json;
use crate::database::sql::{Decoded, Row, Sql, Statement, each};
use crate::database::text::MAX_IDS_PER_STATEMENT;
use crate::{Catalog, CatalogError, now};

/// A repository that is ready or has failed.
#[derive(Clone, Debug)]
pub struct PollTarget {
    pub id: RepositoryId,
    pub tenant: String,
    pub url: String,
    pub branches: Vec<String>,
    pub has_failed: bool,
    /// Whether a redirect of its URL is recorded.
    pub has_redirect: bool,
    /// Code of the error with which it has failed.
    pub error_code: Option<String>,
    /// Time since its last sync or other change.
    pub quiet_for: Duration,
    /// False while a job is planned, for a repository that is not followed, and for a ready one whose forge reports pushes.
    pub needs_polls: bool,
    /// Set if its forge lists its changes, so that a poll only has to check for those that the lists lack.
    pub check_interval: Option<Duration>,
}

const TARGETS: &str = "SELECT r.id, r.tenant, r.url, r.branches, r.updated_at, (r.state = 'error') AS has_failed, \
     EXISTS (SELECT 1 FROM codesearch_redirects d WHERE d.repository_id = r.id) AS has_redirect, \
     j.last_error_code, (j.next_attempt_at IS NULL AND (r.state = 'error' OR NOT EXISTS \
       (SELECT 1 FROM codesearch_connected c WHERE c.repository_id = r.id AND c.wanted AND c.pushed <> '')) \
       AND NOT EXISTS (SELECT 1 FROM codesearch_unfollowed u WHERE u.repository_id = r.id)) \
       AS needs_polls, \
     CASE WHEN r.tenant LIKE '%\u{1f}issues' THEN (SELECT MIN(f.ticket_check_seconds) FROM codesearch_issues i \
         JOIN codesearch_forge_feeds f ON f.connection_id = i.connection_id WHERE i.repository_id = r.id) \
       WHEN r.tenant LIKE '%\u{1f}pull-requests' THEN (SELECT MIN(f.ticket_check_seconds) FROM codesearch_repositories p \
         CROSS JOIN codesearch_connected c \
         JOIN codesearch_connections o ON o.id = c.connection_id AND o.pull_requests \
         JOIN codesearch_forge_feeds f ON f.connection_id = c.connection_id \
         WHERE p.tenant = REPLACE(r.tenant, '\u{1f}pull-requests', '') AND p.name = r.name AND p.removed_at IS NULL \
         AND p.part = 0 AND c.repository_id = p.id AND c.wanted) \
       ELSE (SELECT MIN(f.code_check_seconds) FROM codesearch_connected c \
         JOIN codesearch_forge_feeds f ON f.connection_id = c.connection_id WHERE c.repository_id = r.id AND c.wanted) \
       END AS check_seconds \
     FROM codesearch_repositories r LEFT JOIN codesearch_jobs j ON j.repository_id = r.id \
     WHERE r.removed_at IS NULL AND r.part = 0 AND r.state IN ('ready', 'error')";

impl Decoded for PollTarget {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        let has_failed: bool = row.get("has_failed")?;
        let updated_at: i64 = row.get("updated_at")?;
        let check_seconds: Option<u64> = row.get("check_seconds")?;
        let last_error_code: Option<String> = row.get("last_error_code")?;
        Ok(Self {
            id: row.get("id")?,
            tenant: row.get("tenant")?,
            url: row.get("url")?,
            branches: parse_json("the branches", &row.get::<String>("branches")?)?,
            has_failed,
            has_redirect: row.get("has_redirect")?,
            error_code: if has_failed { last_error_code } else { None },
            // A time in the future comes from a wrong clock.
            quiet_for: Duration::from_millis(u64::try_from(now() - updated_at).unwrap_or(0)),
            needs_polls: row.get("needs_polls")?,
            check_interval: if has_failed { None } else { check_seconds.map(Duration::from_secs) },
        })
    }
}

#[boxed]
impl Catalog {
    /// Returns the targets in the given shards, or in all shards.
    pub async fn poll_targets_in(
        &self,
        shards: Option<&[u32]>,
    ) -> Result<Vec<PollTarget>, CatalogError> {
        let Some(of_shards) = shard_condition(shards) else { return Ok(Vec::new()) };
        let sql = format!("{TARGETS} {of_shards}");
        self.all("listing the repositories to poll", AssertSqlSafe(sql), &[]).await
    }

    /// Returns the targets among these repositories.
    pub async fn poll_targets(
        &self,
        ids: &[RepositoryId],
    ) -> Result<Vec<PollTarget>, CatalogError> {
        let mut all = Vec::new();
        for part in ids.chunks(MAX_IDS_PER_STATEMENT) {
            let places: Vec<String> = (1..=part.len()).map(|place| format!("${place}")).collect();
            let sql = format!("{TARGETS} AND r.id IN ({})", places.join(", "));
            // The text differs with the number of ids, and would push other statements out of the cache.
            let sql = Statement::unprepared(sql);
            let ids = each(part.iter().map(|id| id.0));
            let targets: Vec<PollTarget> =
                self.all("listing the repositories to poll", sql, &[&ids]).await?;
            all.extend(targets);
        }
        Ok(all)
    }
}
