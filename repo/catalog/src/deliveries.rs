//! Deduplicates webhook messages. A forge resends unanswered messages, and any node may receive them.

use std::time::Duration;

use aeterna_repo_boxed::boxed;

use super::{Catalog, CatalogError, now, on};

/// Time for which handled messages are remembered. GitHub repeats messages for up to three days.
const RETENTION: Duration = Duration::from_secs(4 * 24 * 3600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// The caller has reserved the message and must handle it.
    New,
    Handled,
    /// Another caller is handling the message.
    InProgress,
}

#[boxed]
impl Catalog {
    /// Reserves a message until [`Catalog::end_delivery`]. If the node dies first, the reservation expires after
    /// `lease`, and the message is handled when the forge resends it.
    pub async fn begin_delivery(
        &self,
        digest: &str,
        lease: Duration,
    ) -> Result<Delivery, CatalogError> {
        let failed = || CatalogError::database("reserving a message of a forge");
        let expired = on!(self, pool => sqlx::query(
            self.timed("DELETE FROM codesearch_deliveries WHERE expires_at <= $now"),
        )
        .execute(pool)
        .await
        .map(drop));
        expired.map_err(failed())?;
        let inserted = on!(self, pool => sqlx::query(
            "INSERT INTO codesearch_deliveries (digest, handled, expires_at) VALUES ($1, FALSE, $2) \
             ON CONFLICT (digest) DO NOTHING",
        )
        .bind(digest)
        .bind(after(lease))
        .execute(pool)
        .await
        .map(|done| done.rows_affected()));
        if inserted.map_err(failed())? == 1 {
            return Ok(Delivery::New);
        }
        let row: Result<Option<(bool,)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT handled FROM codesearch_deliveries WHERE digest = $1",
        )
        .bind(digest)
        .fetch_optional(pool)
        .await);
        Ok(match row.map_err(failed())? {
            Some((true,)) => Delivery::Handled,
            // A missing row means that another caller has just released the message.
            Some((false,)) | None => Delivery::InProgress,
        })
    }

    /// Records that a message was handled, or releases one that could not be handled.
    pub async fn end_delivery(&self, digest: &str, is_handled: bool) -> Result<(), CatalogError> {
        let ended = match is_handled {
            true => on!(self, pool => sqlx::query(
                "INSERT INTO codesearch_deliveries (digest, handled, expires_at) VALUES ($1, TRUE, $2) \
                 ON CONFLICT (digest) DO UPDATE SET handled = TRUE, expires_at = excluded.expires_at",
            )
            .bind(digest)
            .bind(after(RETENTION))
            .execute(pool)
            .await
            .map(drop)),
            false => on!(self, pool => sqlx::query(
                "DELETE FROM codesearch_deliveries WHERE digest = $1 AND NOT handled",
            )
            .bind(digest)
            .execute(pool)
            .await
            .map(drop)),
        };
        ended.map_err(CatalogError::database("recording a message of a forge"))
    }
}

fn after(wait: Duration) -> i64 {
    now().saturating_add(i64::try_from(wait.as_millis()).unwrap_or(i64::MAX))
}
