//! The principals of people who sign in with GitHub. A login name can pass to someone else, so a principal belongs to
//! the numeric id of the account that got it first.

use aeterna_access::audit::Digest;
use aeterna_repo_boxed::boxed;

use super::sessions::session_start;
use super::{Catalog, CatalogError, in_transaction, now, on};

#[boxed]
impl Catalog {
    /// Returns the principal of an account on a GitHub server, if the account has ever signed in.
    pub async fn github_principal(
        &self,
        server: &str,
        account: u64,
    ) -> Result<Option<String>, CatalogError> {
        let found: Result<Option<String>, _> = on!(self, pool => sqlx::query_scalar(
            "SELECT principal FROM codesearch_github_people WHERE server = $1 AND account = $2",
        )
        .bind(server)
        .bind(account.to_string())
        .fetch_optional(pool)
        .await);
        found.map_err(CatalogError::database("reading the principal of a GitHub account"))
    }

    /// Returns the principal of an account. One that has none gets the first of `candidates` that is free.
    pub async fn assign_github_principal(
        &self,
        server: &str,
        account: u64,
        candidates: &[String],
    ) -> Result<String, CatalogError> {
        let mut candidates = candidates.iter();
        loop {
            if let Some(principal) = self.github_principal(server, account).await? {
                return Ok(principal);
            }
            let candidate = candidates.next().ok_or(CatalogError::InvalidText {
                what: "each principal for the GitHub account",
                reason: "belongs to another account",
            })?;
            let inserted = on!(self, pool => sqlx::query(
                "INSERT INTO codesearch_github_people (server, account, principal) \
                 VALUES ($1, $2, $3) ON CONFLICT DO NOTHING",
            )
            .bind(server)
            .bind(account.to_string())
            .bind(candidate)
            .execute(pool)
            .await
            .map(drop));
            inserted.map_err(CatalogError::database("naming a GitHub account"))?;
        }
    }

    /// Deletes a session that GitHub has refused. The person's last sign-in goes with it if GitHub refuses the whole
    /// account, or if no other session is left with which GitHub could be asked.
    #[doc(hidden)]
    pub async fn end_refused_session(
        &self,
        hash: Digest,
        is_account_refused: bool,
    ) -> Result<(), CatalogError> {
        let Some(session) = self.stored_session(hash).await? else { return Ok(()) };
        let (tenant, principal) = (&session.caller.tenant, &session.caller.principal);
        let failed = || CatalogError::database("ending a refused session");
        in_transaction!(self, "ending a refused session", tx => {
            // Locks the row. Two sessions that end at once would otherwise each count on the other.
            sqlx::query("UPDATE codesearch_people SET caller = caller WHERE tenant = $1 AND principal = $2")
                .bind(tenant)
                .bind(principal)
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
            sqlx::query("DELETE FROM codesearch_sessions WHERE hash = $1")
                .bind(hash.to_string())
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
            sqlx::query(
                "DELETE FROM codesearch_people WHERE tenant = $1 AND principal = $2 AND ($3 OR NOT EXISTS \
                 (SELECT 1 FROM codesearch_sessions WHERE SUBSTR(session, 1, LENGTH($4)) = $4 \
                 AND session LIKE '%\"recheck\":{%' AND expires_at > $5))",
            )
            .bind(tenant)
            .bind(principal)
            .bind(is_account_refused)
            .bind(session_start(tenant, principal))
            .bind(now())
            .execute(&mut *tx)
            .await
            .map_err(failed())?;
        });
        Ok(())
    }

    /// Deletes a person's last sign-in, on which their tokens and alerts depend.
    pub async fn forget_sign_in(&self, tenant: &str, principal: &str) -> Result<(), CatalogError> {
        let deleted = on!(self, pool => sqlx::query(
            "DELETE FROM codesearch_people WHERE tenant = $1 AND principal = $2",
        )
        .bind(tenant)
        .bind(principal)
        .execute(pool)
        .await
        .map(drop));
        deleted.map_err(CatalogError::database("ending a sign-in"))
    }
}
