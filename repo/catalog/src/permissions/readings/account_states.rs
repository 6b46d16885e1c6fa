//! Whether the accounts of a forge are suspended, where its lists of members do not say so.

use aeterna_macros::boxed;
use time::{Duration, OffsetDateTime};

use crate::database::sql::{Sql, Statement, Values, each};
use crate::{Catalog, CatalogError, millis};

const LOGINS_PER_STATEMENT: usize = 1_000;
/// A state is deleted if no list has had it read again for this long.
const MAX_AGE: Duration = Duration::days(7);

#[boxed]
impl Catalog {
    /// Returns the known ones of these logins, each with whether it is suspended and when that was read.
    pub async fn account_states(
        &self,
        tenant: &str,
        server: &str,
        logins: &[String],
    ) -> Result<Vec<(String, bool, OffsetDateTime)>, CatalogError> {
        let action = "reading the states of a forge's accounts";
        let mut states = Vec::new();
        for some in logins.chunks(LOGINS_PER_STATEMENT) {
            let places: Vec<String> =
                (3..some.len() + 3).map(|number| format!("${number}")).collect();
            let sql = format!(
                "SELECT login, is_suspended, read_at FROM codesearch_account_states \
                 WHERE tenant = $1 AND server = $2 AND login IN ({})",
                places.join(", ")
            );
            let values: Values = &[&tenant, &server, &each(some)];
            let found: Vec<(String, bool, OffsetDateTime)> =
                self.all(action, Statement::unprepared(sql), values).await?;
            states.extend(found);
        }
        Ok(states)
    }

    /// Returns the number of a server's states, and the number of those that were read after `since`.
    pub async fn count_account_states(
        &self,
        tenant: &str,
        server: &str,
        since: OffsetDateTime,
    ) -> Result<(u32, u32), CatalogError> {
        let action = "counting the states of a forge's accounts";
        let sql = "SELECT COUNT(*), COUNT(CASE WHEN read_at > $3 THEN 1 END) FROM codesearch_account_states \
             WHERE tenant = $1 AND server = $2";
        self.one(action, sql, &[&tenant, &server, &millis(since)]).await
    }

    /// Only a later reading ends a suspension. `None` keeps the stored state, and makes a new account active.
    pub async fn store_account_state(
        &self,
        tenant: &str,
        server: &str,
        login: &str,
        is_suspended: Option<bool>,
        read_at: OffsetDateTime,
    ) -> Result<(), CatalogError> {
        let action = "storing the state of a forge's account";
        let sql = "INSERT INTO codesearch_account_states AS s (tenant, server, login, is_suspended, read_at) \
             VALUES ($1, $2, $3, COALESCE($4, FALSE), $5) ON CONFLICT (tenant, server, login) DO UPDATE SET \
             is_suspended = COALESCE($4, s.is_suspended), \
             read_at = CASE WHEN s.read_at < excluded.read_at THEN excluded.read_at ELSE s.read_at END \
             WHERE s.read_at < excluded.read_at OR excluded.is_suspended";
        let values: Values = &[&tenant, &server, &login, &is_suspended, &millis(read_at)];
        self.execute(action, sql, values).await.map(drop)
    }

    pub async fn expire_account_states(&self) -> Result<(), CatalogError> {
        let action = "deleting old states of forges' accounts";
        let oldest = millis(OffsetDateTime::now_utc() - MAX_AGE);
        let sql = "DELETE FROM codesearch_account_states WHERE read_at < $1";
        self.execute(action, sql, &[&oldest]).await.map(drop)
    }
}
