//! Identifies callers by the bearer tokens of their requests.

use std::sync::Arc;

use aeterna_access::caller::{ADMINISTRATOR, DEFAULT_TENANT, DEVELOPER, LEAD, OPERATOR};
use aeterna_access::oauth::github::GitHub;
use aeterna_access::oidc::{self, Provider};
use aeterna_access::token::{PresentedToken, TOKEN_PREFIX, TokenRecord};
use aeterna_access::{Actor, SignInMethod};
use aeterna_node_api::json;
use aeterna_repo::catalog::{Catalog, CatalogError, SignedOut};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use tokio::time::sleep;
use tonic::Status;
use uuid::Uuid;

use super::administrator::AdministratorFile;
use super::callers::{Credential, Ended, is_signed_out};
use super::credentials::Freshness;
use super::outage::CONFIRMED_FOR;
use super::proxy::TrustedProxy;
use super::sessions::SESSION_PREFIX;
use super::{Access, Control};

pub(crate) struct SignInMethods {
    pub administrator: Option<AdministratorFile>,
    pub provider: Option<Arc<Provider>>,
    pub github: Option<Arc<GitHub>>,
    pub proxy: Option<TrustedProxy>,
}

impl SignInMethods {
    /// Returns whether people can sign in with a method.
    pub(crate) fn accepts(&self, method: SignInMethod) -> bool {
        match method {
            SignInMethod::OpenId => self.provider.is_some(),
            SignInMethod::GitHub => self.github.is_some(),
            SignInMethod::Proxy => self.proxy.is_some(),
            _ => false,
        }
    }
}

/// Reasons why a request has no caller. Clients do not learn why a token is invalid; the log has
/// the reason.
#[derive(Debug, thiserror::Error)]
pub enum SignInFailure {
    #[error("sign in first: `aeterna login`, or set AETERNA_TOKEN to an API token")]
    Missing,
    #[error("the token is not valid, has expired or was revoked; sign in again")]
    Invalid,
    /// The secret is right, but nothing recent says that its owner still has an account.
    #[error("the token is paused until its owner signs in to this server again")]
    Paused,
    /// The identity provider or the catalog does not respond.
    #[error("the sign-in cannot be verified now; try again in a moment")]
    Unavailable,
}

/// A caller in a message between nodes.
#[derive(Serialize, Deserialize)]
struct SentCaller {
    /// For a narrowed token, its owner. Earlier releases read only this, and with the token's own
    /// groups they would miss a `forbid` that applies to the owner.
    #[serde(flatten)]
    caller: Actor,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    narrowed: Option<Actor>,
}

/// Encodes a caller for [`Access::decode_actor`] on another node.
pub fn encode_caller(caller: &Actor) -> Vec<u8> {
    let Some(required) = caller.required_memberships() else { return json(caller) };
    let owner = caller.with_memberships(required.first().cloned().unwrap_or_default());
    json(&SentCaller { caller: owner, narrowed: Some(caller.clone()) })
}

impl Control {
    async fn sign_in(&self, catalog: &Catalog, token: &str) -> Result<Actor, SignInFailure> {
        let configured = self.methods.administrator.as_ref().and_then(AdministratorFile::token);
        if configured.is_some_and(|administrator| administrator.matches(token)) {
            return Ok(administrator());
        }
        if token.starts_with(TOKEN_PREFIX) {
            let presented = PresentedToken::parse(token).map_err(|error| {
                tracing::info!(%error, "an API token is refused");
                SignInFailure::Invalid
            })?;
            return self.accept(catalog, Credential::ApiToken(&presented)).await;
        }
        let Some(provider) = &self.methods.provider else { return Err(SignInFailure::Invalid) };
        let identity = provider.identify(token).await.map_err(refused_by_provider)?;
        let issued_at = oidc::issued_at(token);
        self.accept(catalog, Credential::ProviderToken { identity: &identity, issued_at }).await
    }

    async fn accept(
        &self,
        catalog: &Catalog,
        credential: Credential<'_>,
    ) -> Result<Actor, SignInFailure> {
        match self.current_caller(catalog, credential, Freshness::Recent).await {
            Ok(Ok(caller)) => Ok(caller),
            Ok(Err(reason)) => {
                tracing::info!(%reason, "a token is refused");
                Err(match reason {
                    Ended::Inactive | Ended::Unchecked => SignInFailure::Paused,
                    Ended::NoAnswer => SignInFailure::Unavailable,
                    _ => SignInFailure::Invalid,
                })
            }
            Err(error) => {
                tracing::warn!(%error, "cannot verify an API token");
                Err(SignInFailure::Unavailable)
            }
        }
    }
}

fn refused_by_provider(error: oidc::SignInError) -> SignInFailure {
    tracing::info!(%error, "a token of the identity provider is refused");
    match error {
        oidc::SignInError::Provider(_) => SignInFailure::Unavailable,
        _ => SignInFailure::Invalid,
    }
}

/// Returns the caller for the administrator token, which has every role.
fn administrator() -> Actor {
    let roles = [DEVELOPER, LEAD, ADMINISTRATOR, OPERATOR].map(str::to_owned);
    Actor::new(DEFAULT_TENANT, "administrator", SignInMethod::AdministratorToken)
        .with_roles(roles.into())
}

impl Access {
    /// Revokes an API token of a tenant, and those made with it. When this returns, no node accepts
    /// them any more.
    pub async fn revoke_token(&self, tenant: &str, id: Uuid) -> Result<(), CatalogError> {
        self.manager.catalog().revoke_token(tenant, id).await?;
        sleep(CONFIRMED_FOR).await;
        Ok(())
    }

    /// Ends a principal's sessions, tokens and alerts, and the provider's tokens issued until now.
    /// When this returns, no node accepts them any more.
    pub async fn sign_out(
        &self,
        tenant: &str,
        principal: &str,
        by: &Actor,
    ) -> Result<SignedOut, CatalogError> {
        let catalog = self.manager.catalog();
        let at = OffsetDateTime::now_utc();
        let reason = format!("{} signed the alert's owner out", by.principal);
        let mut ended = catalog.sign_out(tenant, principal, at, &reason).await?;
        sleep(CONFIRMED_FOR).await;
        // Until now, nodes have accepted cached credentials, which may have created further ones.
        let late = catalog.sign_out(tenant, principal, at, &reason).await?;
        if late != SignedOut::default() {
            sleep(CONFIRMED_FOR).await;
        }
        ended.sessions += late.sessions;
        ended.tokens += late.tokens;
        ended.alerts += late.alerts;
        Ok(ended)
    }

    /// Returns whether an administrator has signed a person out since the provider issued a token.
    pub async fn is_signed_out(&self, person: &Actor, id_token: &str) -> bool {
        let Some(control) = &self.control else { return false };
        match control.callers.person(self.manager.catalog(), person, Freshness::Recent).await {
            Ok(known) => {
                known.is_some_and(|known| is_signed_out(&known, oidc::issued_at(id_token)))
            }
            Err(error) => {
                tracing::warn!(%error, "cannot look up a sign-out; the provider's answer decides");
                false
            }
        }
    }

    /// Returns the name of a claim that a person's last sign-in had, and a renewed ID token lacks. Some providers leave
    /// roles and groups out of renewed tokens.
    pub async fn lost_claim(
        &self,
        id_token: &str,
        previous: &str,
    ) -> Result<Option<&str>, SignInFailure> {
        let (Some(control), Some(provider)) = (&self.control, self.provider()) else {
            return Ok(None);
        };
        let renewed = provider.identify_renewed(id_token, previous).await;
        let renewed = renewed.map_err(refused_by_provider)?;
        let catalog = self.manager.catalog();
        match control.callers.person(catalog, &renewed.caller, Freshness::Recent).await {
            Ok(person) => {
                let last = person.as_ref().and_then(|person| person.last_sign_in.as_ref());
                Ok(last.and_then(|(last, _)| provider.lost_claim(&renewed, last)))
            }
            // People can renew their sign-in during an outage of the catalog, unless that may widen it.
            Err(error) => {
                tracing::warn!(%error, "cannot compare a renewed sign-in with the last one");
                let policies = control.policies.now();
                let needed = provider.needed_claim(&renewed.caller, renewed.missing, &policies);
                needed.map_or(Ok(None), |_| Err(SignInFailure::Unavailable))
            }
        }
    }

    /// Returns a token as it is in effect, and whether it is refused although it has not ended.
    pub async fn effective_token(
        &self,
        stored: TokenRecord,
    ) -> Result<(TokenRecord, bool), CatalogError> {
        match &self.control {
            Some(control) => control.effective_token(self.manager.catalog(), stored).await,
            None => Ok((stored, false)),
        }
    }

    /// Returns how a program signs in at this server. The text completes "sign in first: …".
    pub fn sign_in_advice(&self) -> String {
        let (Some(proxy), None) = (self.proxy(), self.provider()) else {
            return "`aeterna login`, or set AETERNA_TOKEN to an API token".to_owned();
        };
        let base = proxy.public_url.as_ref().map(|url| url.as_str().trim_end_matches('/'));
        let base = base.unwrap_or("this server's page ");
        format!("open {base}/tokens in a browser, create an API token, and set AETERNA_TOKEN to it")
    }

    pub fn provider(&self) -> Option<&Provider> {
        self.control.as_ref()?.methods.provider.as_deref()
    }

    pub async fn authenticate(
        &self,
        token: Option<&str>,
        request_id: String,
    ) -> Result<Arc<Actor>, SignInFailure> {
        let caller = match &self.control {
            None => Actor::local(),
            Some(control) => {
                let token = token.ok_or(SignInFailure::Missing)?;
                if let Some(key) = token.strip_prefix(SESSION_PREFIX) {
                    return Box::pin(self.authenticate_session(Some(key), None, request_id)).await;
                }
                // These futures are large, and without the boxes every request would copy them several times.
                Box::pin(control.sign_in(self.manager.catalog(), token)).await?
            }
        };
        Ok(Arc::new(caller.in_request(request_id)))
    }

    /// Decodes the caller that another node has sent. Releases without access control send no
    /// caller, which is accepted only if this node has no access control either.
    #[inline]
    pub fn decode_actor(&self, caller: &[u8], request_id: &str) -> Result<Arc<Actor>, Status> {
        let caller = match caller {
            [] if self.is_on() => {
                return Err(Status::unauthenticated(
                    "this node has access control, but the calling node sent no caller: upgrade the calling node",
                ));
            }
            [] => Actor::local().in_request(request_id),
            caller => serde_json::from_slice::<SentCaller>(caller)
                .map(|sent| sent.narrowed.unwrap_or(sent.caller))
                .map_err(|_| Status::invalid_argument("the caller cannot be read"))?,
        };
        if caller.is_visitor() && !self.has_visitors() {
            return Err(Status::unauthenticated(
                "this node admits no visitors: set `access.visitors` alike on all nodes",
            ));
        }
        Ok(Arc::new(caller))
    }
}

#[cfg(test)]
mod tests {
    use aeterna_access::Memberships;
    use aeterna_access::token::{self, Lineage, NewToken, Origin, Ownership};

    use super::*;

    #[test]
    fn earlier_releases_read_a_narrowed_token_as_its_owner() {
        let groups = ["contractors", "web"].map(str::to_owned).into();
        let owner = Actor::local().with_groups(groups).with_sign_in(SignInMethod::OpenId);
        let new = NewToken {
            tenant: owner.tenant.clone(),
            principal: owner.principal.clone(),
            description: String::new(),
            roles: owner.roles.clone(),
            groups: ["web".to_owned()].into(),
            scopes: None,
            created_by: owner.principal.clone(),
            expires_at: None,
        };
        let (_, record) = token::create(new, OffsetDateTime::now_utc()).unwrap();
        let granted = Memberships::default();
        let ownership = Ownership::Own { narrows_roles: false, narrows_groups: true, granted };
        let lineage = Lineage::new(vec![(record, Origin { made_with: None, ownership })]).unwrap();
        let caller = lineage.actor(Some(&owner)).unwrap();

        let sent = encode_caller(&caller);
        let earlier: Actor = serde_json::from_slice(&sent).unwrap();
        assert_eq!(earlier, owner.clone().with_sign_in(caller.sign_in));
        assert_eq!(serde_json::from_slice::<SentCaller>(&sent).unwrap().narrowed, Some(caller));
        // Releases that know `narrowed` find the restrictions among its roles.
        let sent: serde_json::Value = serde_json::from_slice(&sent).unwrap();
        let entry = sent["narrowed"]["roles"][0].as_str().unwrap().strip_prefix('\0').unwrap();
        let required: Vec<Memberships> = serde_json::from_str(entry).unwrap();
        assert_eq!(required[0], owner.memberships());
        assert!(required[1].groups.iter().eq(["web"]));
        let received: SentCaller = serde_json::from_slice(&json(&owner)).unwrap();
        assert_eq!((received.caller, received.narrowed), (owner, None));
    }
}
