//! The principals of people who sign in with GitHub. A login name can pass to someone else, so a principal belongs to
//! the numeric id of the account that got it first.

use aeterna_repo_boxed::boxed;

use super::{Catalog, CatalogError, on};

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
