//! Identifies callers by the bearer tokens of their requests.

use std::sync::Arc;
use std::time::Instant;

use aeterna_access::caller::{ADMINISTRATOR, DEFAULT_TENANT, DEVELOPER, LEAD, OPERATOR};
use aeterna_access::oidc::{self, Provider};
use aeterna_access::token::{PresentedToken, TOKEN_PREFIX, TokenRecord};
use aeterna_access::{Caller, SignIn};
use aeterna_repo::catalog::{Catalog, CatalogError};
use time::OffsetDateTime;
use tokio::time::sleep;
use tonic::Status;
use uuid::Uuid;

use super::Access;
use super::administrator::AdministratorFile;
use super::credential_cache::{CONFIRMED_FOR, CredentialCache};
use super::sessions::SESSION_PREFIX;

pub struct SignInMethods {
    pub administrator: Option<AdministratorFile>,
    pub provider: Option<Provider>,
    remembered: CredentialCache<Uuid, TokenRecord>,
}

/// Reasons why a request has no caller. Clients do not learn why a token is invalid; the log has
/// the reason.
#[derive(Debug, thiserror::Error)]
pub enum SignInFailure {
    #[error("sign in first: `aeterna login`, or set AETERNA_TOKEN to an API token")]
    Missing,
    #[error("the token is not valid, has expired or was revoked; sign in again")]
    Invalid,
    /// The identity provider or the catalog does not respond.
    #[error("the sign-in cannot be verified now; try again in a moment")]
    Unavailable,
}

impl SignInMethods {
    pub fn new(administrator: Option<AdministratorFile>, provider: Option<Provider>) -> Self {
        Self { administrator, provider, remembered: CredentialCache::default() }
    }

    async fn sign_in(&self, catalog: &Catalog, token: &str) -> Result<Caller, SignInFailure> {
        let configured = self.administrator.as_ref().and_then(AdministratorFile::token);
        if configured.is_some_and(|administrator| administrator.matches(token)) {
            return Ok(administrator());
        }
        if token.starts_with(TOKEN_PREFIX) {
            return self.by_token(catalog, token).await;
        }
        let Some(provider) = &self.provider else { return Err(SignInFailure::Invalid) };
        provider.sign_in(token).await.map_err(|error| {
            tracing::info!(%error, "a token of the identity provider is refused");
            match error {
                oidc::SignInError::Provider(_) => SignInFailure::Unavailable,
                _ => SignInFailure::Invalid,
            }
        })
    }

    async fn by_token(&self, catalog: &Catalog, token: &str) -> Result<Caller, SignInFailure> {
        let refused = |error: aeterna_access::token::TokenError| {
            tracing::info!(%error, "an API token is refused");
            SignInFailure::Invalid
        };
        let presented = PresentedToken::parse(token).map_err(refused)?;
        let now = OffsetDateTime::now_utc();
        if let Some(record) = self.remembered.confirmed(&presented.id()) {
            return record.sign_in(&presented, now).map_err(refused);
        }
        let asked = Instant::now();
        let record = match catalog.token(presented.id()).await {
            Ok(Some(record)) => {
                self.remembered.keep(record.id, record.clone(), asked);
                record
            }
            Ok(None) => {
                tracing::info!("an unknown API token is refused");
                return Err(SignInFailure::Invalid);
            }
            Err(error) => self.remembered.get_during_outage(&presented.id()).ok_or_else(|| {
                tracing::warn!(%error, "cannot verify an API token");
                SignInFailure::Unavailable
            })?,
        };
        let caller = record.sign_in(&presented, now).map_err(refused)?;
        if record.last_use_to_store(now).is_some() {
            let (catalog, record) = (catalog.clone(), record.clone());
            // The request does not wait for this write.
            tokio::spawn(async move {
                if let Err(error) = catalog.note_token_use(&record, now).await {
                    tracing::debug!(%error, "cannot record the use of a token");
                }
            });
        }
        Ok(caller)
    }
}

/// Returns the caller for the administrator token, which has every role.
fn administrator() -> Caller {
    Caller {
        principal: "administrator".to_owned(),
        tenant: DEFAULT_TENANT.to_owned(),
        roles: [DEVELOPER, LEAD, ADMINISTRATOR, OPERATOR].map(str::to_owned).into(),
        groups: Default::default(),
        sign_in: SignIn::AdministratorToken,
        scopes: None,
        request_id: String::new(),
    }
}

impl Access {
    /// Revokes an API token of a tenant. When this returns, no node accepts the token any more.
    pub async fn revoke_token(&self, tenant: &str, id: Uuid) -> Result<(), CatalogError> {
        self.manager.catalog().revoke_token(tenant, id).await?;
        sleep(CONFIRMED_FOR).await;
        Ok(())
    }

    pub fn provider(&self) -> Option<&Provider> {
        self.control.as_ref()?.methods.provider.as_ref()
    }

    pub async fn sign_in(
        &self,
        token: Option<&str>,
        request_id: String,
    ) -> Result<Arc<Caller>, SignInFailure> {
        let caller = match &self.control {
            None => Caller::local(),
            Some(control) => {
                let token = token.ok_or(SignInFailure::Missing)?;
                if let Some(key) = token.strip_prefix(SESSION_PREFIX) {
                    return self.session(Some(key), request_id).await;
                }
                let caller = control.methods.sign_in(self.manager.catalog(), token).await?;
                self.note_sign_in(control, &caller);
                caller
            }
        };
        Ok(Arc::new(caller.in_request(request_id)))
    }

    /// Decodes the caller that another node has sent. Releases without access control send no
    /// caller, which is accepted only if this node has no access control either.
    pub fn decode_caller(&self, caller: &[u8], request_id: &str) -> Result<Arc<Caller>, Status> {
        let caller = match caller {
            [] if self.is_on() => {
                return Err(Status::unauthenticated(
                    "this node has access control, but the calling node sent no caller: upgrade the calling node",
                ));
            }
            [] => Caller::local().in_request(request_id),
            caller => serde_json::from_slice(caller)
                .map_err(|_| Status::invalid_argument("the caller cannot be read"))?,
        };
        Ok(Arc::new(caller))
    }
}
