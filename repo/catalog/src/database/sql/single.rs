//! Changes of one repository that PostgreSQL makes in one statement. A transaction would add four: it begins, sets its
//! limits, checks the fence and commits.
//!
//! The parts of such a change have fewer than ten values, and `$1` is the repository. They must do nothing if it is null,
//! and must not depend on each other, because they share one snapshot.

use sqlx::AssertSqlSafe;

use super::{Sql, Values, signed};
use crate::{Catalog, CatalogError, Pool, now};

/// A statement that arrives later has no effect: its node may have given up on it, and made further changes. A node whose
/// clock is off by more uses transactions.
const MAX_DELAY_MILLIS: i64 = 5_000;
/// Outlasts the locks of a paused node. A statement cannot set its own `statement_timeout`.
const LOCK_TIMEOUT: &str = "15s";
const UNCONDITIONAL: &str = "TRUE";

impl Catalog {
    /// Makes a change under the fence, and records the catalog's event.
    pub(crate) async fn change(
        &self,
        action: &'static str,
        parts: &[&'static str],
        values: Values<'_>,
    ) -> Result<(), CatalogError> {
        if self.try_change(action, UNCONDITIONAL, parts, values).await? {
            return Ok(());
        }
        let mut tx = self.begin(action).await?;
        for sql in parts {
            tx.execute(action, *sql, values).await?;
        }
        tx.commit().await
    }

    /// Like [`Self::change`], if the repository `r` meets a condition and one statement can do it. Otherwise nothing is
    /// written, and the caller needs a transaction, which also reports a later owner.
    pub(crate) async fn try_change(
        &self,
        action: &'static str,
        condition: &str,
        parts: &[&str],
        values: Values<'_>,
    ) -> Result<bool, CatalogError> {
        if matches!(self.pool, Pool::Sqlite(_)) {
            return Ok(false);
        }
        self.wait_for_former_owners().await;
        let sql = AssertSqlSafe(self.combine(condition, parts, values.len()));
        let further: Values = &[
            &now(),
            &self.fence.map(|fence| i64::from(fence.shard)),
            &self.fence.map(|fence| signed(fence.epoch)),
            &self.event.as_ref().map(|(_, kind, _)| kind.as_str()),
            &self.event.as_ref().map(|(_, _, message)| &**message),
        ];
        let values = [values, further].concat();
        self.one(action, sql, &values).await
    }

    /// Like a transaction, the statement locks the shard's row first, and holds it until the commit. `CASE` sets
    /// the timeout before that.
    fn combine(&self, condition: &str, parts: &[&str], values: usize) -> String {
        let [at, shard, epoch, kind, message] = [1, 2, 3, 4, 5].map(|place| values + place);
        // The condition sees the state from before the wait for the lock. Each transaction writes the shard's row, so a
        // new version of that shows that the condition may no longer hold.
        let is_current = match condition {
            UNCONDITIONAL => "TRUE".to_owned(),
            _ => format!(
                "xmin = (SELECT s.xmin FROM codesearch_shard_epochs s WHERE s.shard = ${shard})"
            ),
        };
        let mut sql = format!(
            "WITH target AS (SELECT r.id FROM codesearch_repositories r WHERE r.id = $1 AND ({condition}) \
             AND ABS(EXTRACT(EPOCH FROM statement_timestamp()) * 1000 - ${at}) < {MAX_DELAY_MILLIS} \
             AND CASE WHEN set_config('lock_timeout', '{LOCK_TIMEOUT}', TRUE) <> '' THEN ${shard} IS NULL \
               OR EXISTS (SELECT 1 FROM codesearch_shard_epochs \
                 WHERE shard = ${shard} AND epoch = ${epoch} AND {is_current} FOR NO KEY UPDATE) END FOR KEY SHARE)"
        );
        let trim = self.event.as_ref().and_then(|_| self.due_trim("codesearch_events"));
        for (number, part) in parts.iter().copied().chain(trim.as_deref()).enumerate() {
            let part = part.replace("$1", "(SELECT id FROM target)");
            sql.push_str(&format!(", part_{number} AS ({part})"));
        }
        if self.event.is_some() {
            sql.push_str(&format!(
                ", event AS (INSERT INTO codesearch_events (repository_id, at, kind, message) \
                 SELECT id, ${at}, ${kind}, ${message} FROM target)"
            ));
        }
        sql + " SELECT EXISTS (SELECT 1 FROM target)"
    }
}
