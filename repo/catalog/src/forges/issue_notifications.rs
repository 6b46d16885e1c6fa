//! Webhook notifications about issues, which make the next sync read those issues again.

use std::collections::BTreeMap;

use aeterna_repo_boxed::boxed;
use uuid::Uuid;

use crate::database::sql::Sql;
use crate::{Catalog, CatalogError};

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
        let action = "recording what a forge tells of an issue";
        let sql = "INSERT INTO codesearch_told_issues (connection_id, forge_id, number, told) VALUES ($1, $2, $3, $4) \
             ON CONFLICT (connection_id, forge_id, number) DO UPDATE SET told = excluded.told";
        self.execute(action, sql, &[&connection, &forge_id, &number, &Uuid::new_v4()]).await?;
        Ok(())
    }

    /// Returns the issues to read again: each issue number with the id of its last notification.
    pub async fn issue_notifications(
        &self,
        connection: Uuid,
        forge_id: &str,
    ) -> Result<BTreeMap<u64, Uuid>, CatalogError> {
        let action = "reading what a forge tells of issues";
        let sql = "SELECT number, told FROM codesearch_told_issues WHERE connection_id = $1 AND forge_id = $2 \
             ORDER BY number LIMIT $3";
        let rows: Vec<(u64, Uuid)> =
            self.all(action, sql, &[&connection, &forge_id, &MAX_READ]).await?;
        Ok(BTreeMap::from_iter(rows))
    }

    /// Deletes the notifications in `read`. Newer ones for the same issues stay.
    pub async fn delete_issue_notifications(
        &self,
        connection: Uuid,
        forge_id: &str,
        read: &BTreeMap<u64, Uuid>,
    ) -> Result<(), CatalogError> {
        for message in read.values() {
            let action = "forgetting what a forge tells of an issue";
            let sql = "DELETE FROM codesearch_told_issues WHERE connection_id = $1 AND forge_id = $2 AND told = $3";
            self.execute(action, sql, &[&connection, &forge_id, message]).await?;
        }
        Ok(())
    }
}
