//! Browser sessions. They are stored in the catalog, so they are valid on every node.

use std::sync::Arc;
use std::time::Instant;

use aeterna_access::audit::Digest;
use aeterna_access::session::Session;
use aeterna_access::token::Secret;
use aeterna_access::{Caller, SignIn};
use aeterna_repo::catalog::{Catalog, CatalogError};
use time::OffsetDateTime;

use super::{Access, Control, SignInFailure};

/// Prefix that distinguishes session tokens of the command line from other tokens.
pub(super) const SESSION_PREFIX: &str = "aes_";

impl Access {
    /// Creates a session for a caller who has just signed in, and returns the cookie's value.
    pub async fn begin_session(&self, caller: &Caller) -> Result<Secret, SignInFailure> {
        let control = self.control.as_ref().ok_or(SignInFailure::Invalid)?;
        let administrator = match caller.sign_in {
            SignIn::AdministratorToken => control.administrator(),
            _ => None,
        };
        let session = Session::new(caller.clone(), administrator, OffsetDateTime::now_utc());
        self.store_session(&session).await
    }

    /// Creates a session for the command line, and returns its token. This is needed for providers
    /// that renew a sign-in without an ID token.
    pub async fn begin_command_session(
        &self,
        caller: &Caller,
        expires_at: OffsetDateTime,
    ) -> Result<Secret, SignInFailure> {
        let session = Session::new(caller.clone(), None, OffsetDateTime::now_utc());
        let expires_at = expires_at.min(session.expires_at);
        let key = self.store_session(&Session { expires_at, ..session }).await?;
        Ok(Secret::new(format!("{SESSION_PREFIX}{}", key.expose())))
    }

    async fn store_session(&self, session: &Session) -> Result<Secret, SignInFailure> {
        let (cookie, hash) = Session::key().map_err(|error| {
            tracing::error!(%error, "cannot begin a session");
            SignInFailure::Unavailable
        })?;
        if session.caller.sign_in == SignIn::OpenId {
            let recorded = self.manager.catalog().record_sign_in(&session.caller).await;
            recorded.map_err(|error| unavailable(&error))?;
        }
        let stored = self.manager.catalog().insert_session(hash, session).await;
        stored.map_err(|error| unavailable(&error))?;
        Ok(cookie)
    }

    pub async fn session(
        &self,
        cookie: Option<&str>,
        request_id: String,
    ) -> Result<Arc<Caller>, SignInFailure> {
        let Some(control) = &self.control else {
            return Ok(Arc::new(Caller::local().in_request(request_id)));
        };
        let hash = Session::hash(cookie.ok_or(SignInFailure::Missing)?);
        let asked = Instant::now();
        let caller = match control.confirm(self.manager.catalog(), hash).await {
            Ok(Some(caller)) => {
                control.sessions.keep(hash, caller.clone(), asked);
                caller
            }
            Ok(None) => {
                control.sessions.forget(&hash);
                return Err(SignInFailure::Invalid);
            }
            Err(error) => {
                control.sessions.get_during_outage(&hash).ok_or_else(|| unavailable(&error))?
            }
        };
        Ok(Arc::new(caller.in_request(request_id)))
    }

    /// Ends the session with this cookie. If the catalog is unavailable, the session remains valid.
    pub async fn end_session(&self, cookie: &str) -> Result<(), SignInFailure> {
        let hash = Session::hash(cookie);
        let deleted = self.manager.catalog().delete_session(hash).await;
        deleted.map_err(|error| unavailable(&error))?;
        if let Some(control) = &self.control {
            control.sessions.forget(&hash);
        }
        Ok(())
    }
}

impl Control {
    pub(super) fn administrator(&self) -> Option<Digest> {
        self.methods.administrator.as_ref()?.token().map(|token| token.fingerprint())
    }

    /// Returns the session's caller if the credential that created the session is still valid.
    async fn confirm(
        &self,
        catalog: &Catalog,
        hash: Digest,
    ) -> Result<Option<Caller>, CatalogError> {
        let Some(session) = catalog.session(hash).await? else { return Ok(None) };
        let is_valid = match session.caller.sign_in {
            SignIn::Token(id) => {
                let token = catalog.token(id).await?;
                token.is_some_and(|token| token.is_valid(OffsetDateTime::now_utc()))
            }
            SignIn::AdministratorToken => {
                session.administrator.is_some() && session.administrator == self.administrator()
            }
            SignIn::OpenId => self.methods.provider.is_some(),
            SignIn::Local | SignIn::Node => false,
        };
        Ok(is_valid.then_some(session.caller))
    }
}

fn unavailable(error: &CatalogError) -> SignInFailure {
    tracing::warn!(%error, "cannot verify or store a session");
    SignInFailure::Unavailable
}
