//! The last sign-in of each person at the identity provider.

use aeterna_access::Caller;
use time::OffsetDateTime;

use super::rows::unreadable;
use super::{Catalog, CatalogError, now, on, time_of};

impl Catalog {
    pub async fn record_sign_in(&self, caller: &Caller) -> Result<(), CatalogError> {
        // All map keys are strings, so JSON serialisation cannot fail.
        let text = serde_json::to_string(caller).unwrap_or_default();
        let stored = on!(self, pool => sqlx::query(
            "INSERT INTO codesearch_people (tenant, principal, caller, signed_in_at) \
             VALUES ($1, $2, $3, $4) ON CONFLICT (tenant, principal) \
             DO UPDATE SET caller = excluded.caller, signed_in_at = excluded.signed_in_at",
        )
        .bind(&caller.tenant)
        .bind(&caller.principal)
        .bind(&text)
        .bind(now())
        .execute(pool)
        .await
        .map(drop));
        stored.map_err(CatalogError::database("recording a sign-in"))
    }

    pub async fn last_sign_in(
        &self,
        tenant: &str,
        principal: &str,
    ) -> Result<Option<(Caller, OffsetDateTime)>, CatalogError> {
        let row: Result<Option<(String, i64)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT caller, signed_in_at FROM codesearch_people WHERE tenant = $1 AND principal = $2",
        )
        .bind(tenant)
        .bind(principal)
        .fetch_optional(pool)
        .await);
        let row = row.map_err(CatalogError::database("reading a sign-in"))?;
        let Some((caller, at)) = row else { return Ok(None) };
        let caller = serde_json::from_str(&caller).map_err(|_| unreadable("a sign-in", "its JSON"));
        Ok(Some((caller?, time_of(at))))
    }
}
