//! Webhook notifications about issues, which make the next sync read those issues again.

use std::collections::BTreeMap;

use aeterna_repo_boxed::boxed;
use uuid::Uuid;

use super::{Catalog, CatalogError, on};

const MAX_READ: i64 = 1_000;

#[boxed]
impl Catalog {
    pub async fn record_issue_notification(
        &self,
        connection: Uuid,
        forge_id: &str,
        number: u64,
    ) -> Result<(), CatalogError> {
        let Ok(number) = i64::try_from(number) else { return Ok(()) };
        let inserted = on!(self, pool => sqlx::query(
            "INSERT INTO codesearch_told_issues (connection_id, forge_id, number, told) VALUES ($1, $2, $3, $4) \
             ON CONFLICT (connection_id, forge_id, number) DO UPDATE SET told = excluded.told",
        )
        .bind(connection)
        .bind(forge_id)
        .bind(number)
        .bind(Uuid::new_v4())
        .execute(pool)
        .await
        .map(drop));
        inserted.map_err(CatalogError::database("recording what a forge tells of an issue"))
    }

    /// Returns the issues to read again: each issue number with the id of its last notification.
    pub async fn issue_notifications(
        &self,
        connection: Uuid,
        forge_id: &str,
    ) -> Result<BTreeMap<u64, Uuid>, CatalogError> {
        let rows: Result<Vec<(i64, Uuid)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT number, told FROM codesearch_told_issues WHERE connection_id = $1 AND forge_id = $2 \
             ORDER BY number LIMIT $3",
        )
        .bind(connection)
        .bind(forge_id)
        .bind(MAX_READ)
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("reading what a forge tells of issues"))?;
        Ok(rows.into_iter().map(|(number, message)| (number.unsigned_abs(), message)).collect())
    }

    /// Deletes the notifications in `read`. Newer ones for the same issues stay.
    pub async fn delete_issue_notifications(
        &self,
        connection: Uuid,
        forge_id: &str,
        read: &BTreeMap<u64, Uuid>,
    ) -> Result<(), CatalogError> {
        for message in read.values() {
            let forgotten = on!(self, pool => sqlx::query(
                "DELETE FROM codesearch_told_issues WHERE connection_id = $1 AND forge_id = $2 AND told = $3",
            )
            .bind(connection)
            .bind(forge_id)
            .bind(*message)
            .execute(pool)
            .await
            .map(drop));
            forgotten
                .map_err(CatalogError::database("forgetting what a forge tells of an issue"))?;
        }
        Ok(())
    }
}
