//! Browser sessions. They are stored in the catalog, so they are valid on every node.

use std::sync::Arc;

use aeterna_access::oidc::{Login, MissingClaims, issued_at};
use aeterna_access::session::{StoredGrant, StoredSession};
use aeterna_access::token::Secret;
use aeterna_access::{Actor, SignInMethod};
use aeterna_repo::catalog::{CatalogError, CredentialKey};
use time::OffsetDateTime;

use super::callers::{Credential, Ended};
use super::credentials::Freshness;
use super::grants::GrantedTokens;
use super::rechecks::{Trigger, Verdict};
use super::{Access, Control, SignInFailure};

/// Prefix that distinguishes session tokens of the command line from other tokens.
pub(super) const SESSION_PREFIX: &str = "aes_";

impl Access {
    /// Creates a session for a caller who has just signed in with a token, and returns the cookie's value.
    /// A session with a `person` from [`Self::proxied_name`] is valid only for that person.
    pub async fn begin_session(
        &self,
        caller: &Actor,
        person: Option<(String, String)>,
    ) -> Result<Secret, SignInFailure> {
        let control = self.control.as_ref().ok_or(SignInFailure::Invalid)?;
        let administrator = match caller.sign_in {
            SignInMethod::AdministratorToken => control.administrator(),
            _ => None,
        };
        let caller = caller.with_memberships(caller.memberships());
        let mut session = StoredSession::new(caller, administrator, OffsetDateTime::now_utc());
        session.proxied = person;
        let cookie = self.store_session(&session).await?;
        self.audit_sign_in(&session.caller, "in a browser").await;
        Ok(cookie)
    }

    /// Creates a session for a person who has just signed in at the identity provider, and returns
    /// the cookie's value.
    pub async fn begin_login_session(
        &self,
        Login { caller, tokens }: &Login,
    ) -> Result<Secret, SignInFailure> {
        self.record_sign_in(caller, issued_at(tokens.id_token.expose())).await?;
        self.link_by_id_token(caller, tokens.id_token.expose()).await?;
        let session = StoredSession::new(caller.clone(), None, OffsetDateTime::now_utc());
        let cookie = self.store_session(&session).await?;
        self.audit_sign_in(caller, "in a browser").await;
        if let Some(control) = &self.control
            && tokens.refresh_token.is_some()
        {
            let id = StoredSession::hash(cookie.expose());
            let tokens = GrantedTokens::OpenId(tokens.clone());
            if let Err(error) = control.grants.keep(id, caller, &tokens, session.expires_at).await {
                tracing::warn!(%error, "a sign-in has no grant, so `access.unchecked_hours` applies");
            }
        }
        Ok(cookie)
    }

    /// Creates a session for the command line, and returns its token. This is needed for providers
    /// that renew a sign-in without an ID token.
    pub async fn begin_command_session(
        &self,
        caller: &Actor,
        expires_at: OffsetDateTime,
    ) -> Result<Secret, SignInFailure> {
        let now = OffsetDateTime::now_utc();
        self.record_sign_in(caller, now.truncate_to_second()).await?;
        let mut session = StoredSession::new(caller.clone(), None, now);
        session.expires_at = expires_at.min(session.expires_at);
        let key = self.store_session(&session).await?;
        Ok(Secret::new(format!("{SESSION_PREFIX}{}", key.expose())))
    }

    async fn record_sign_in(
        &self,
        caller: &Actor,
        issued_at: OffsetDateTime,
    ) -> Result<(), SignInFailure> {
        let control = self.control.as_ref().ok_or(SignInFailure::Invalid)?;
        let unknown = MissingClaims::default();
        let recorded =
            control.callers.record(self.manager.catalog(), caller, unknown, issued_at).await;
        recorded.map_err(|error| unavailable(&error))
    }

    async fn store_session(&self, session: &StoredSession) -> Result<Secret, SignInFailure> {
        let (cookie, hash) = StoredSession::key().map_err(|error| {
            tracing::error!(%error, "cannot begin a session");
            SignInFailure::Unavailable
        })?;
        let stored = self.manager.catalog().store_session(hash, session).await;
        stored.map_err(|error| unavailable(&error))?;
        Ok(cookie)
    }

    /// `person` is from [`Self::proxied_name`]. A sign-out at the proxy leaves this server's cookie in the browser, so a
    /// session belongs to the first person whom the proxy names with it.
    pub async fn authenticate_session(
        &self,
        cookie: Option<&str>,
        person: Option<(String, String)>,
        request_id: String,
    ) -> Result<Arc<Actor>, SignInFailure> {
        let Some(control) = &self.control else {
            return Ok(Arc::new(Actor::local().in_request(request_id)));
        };
        let cookie = cookie.ok_or(SignInFailure::Missing)?;
        let hash = StoredSession::hash(cookie);
        let catalog = self.manager.catalog();
        let credentials = &control.callers.credentials;
        let (session, freshness) = match catalog.stored_session(hash).await {
            Ok(session) => (session, Freshness::Recent),
            Err(error) => {
                let known =
                    credentials.read_in_outage(catalog, &CredentialKey::Session(hash)).await;
                (known.ok_or_else(|| unavailable(&error))?.session, Freshness::Outage(error))
            }
        };
        let session = session.filter(|(session, _)| session.expires_at > OffsetDateTime::now_utc());
        let (session, grant) = session.ok_or(SignInFailure::Invalid)?;
        match (&session.proxied, person) {
            (Some(owner), person) if person.as_ref() != Some(owner) => {
                return Err(SignInFailure::Invalid);
            }
            (None, Some(person)) if !matches!(freshness, Freshness::Outage(_)) => {
                catalog.bind_session(hash, person).await.map_err(|error| unavailable(&error))?;
            }
            _ => {}
        }
        let freshness = Box::pin(control.check_session(cookie, &session, grant, freshness)).await?;
        let caller = &session.caller;
        let administrator = session.administrator;
        let stored = Credential::Stored { caller, administrator, since: None };
        let current = control.current_caller(catalog, stored, freshness).await;
        match current.map_err(|error| unavailable(&error))? {
            Ok(caller) => Ok(Arc::new(caller.in_request(request_id))),
            Err(Ended::NoAnswer) => Err(SignInFailure::Unavailable),
            Err(_) => Err(SignInFailure::Invalid),
        }
    }

    /// Ends the session with this cookie. If the catalog is unavailable, the session remains valid.
    pub async fn end_session(&self, cookie: &str) -> Result<(), SignInFailure> {
        let hash = StoredSession::hash(cookie);
        let deleted = self.manager.catalog().delete_session(hash).await;
        deleted.map_err(|error| unavailable(&error))
    }
}

impl Control {
    /// Checks a session with the grant of its sign-in, if it has one. Returns how fresh the person's last sign-in must then
    /// be read.
    async fn check_session(
        &self,
        cookie: &str,
        session: &StoredSession,
        grant: Option<StoredGrant>,
        freshness: Freshness,
    ) -> Result<Freshness, SignInFailure> {
        let is_outage = matches!(freshness, Freshness::Outage(_));
        let grant = match (grant, &session.recheck) {
            (Some(grant), _) => grant,
            (None, Some(_)) if is_outage => return Err(SignInFailure::Unavailable),
            (None, Some(copy)) => self.grants.adopt(cookie, session, copy).await?,
            (None, None) => return Ok(freshness),
        };
        let verdict = if is_outage {
            Verdict::without_asking(&grant)
        } else {
            self.grants.recheck(grant, Trigger::Person).await
        };
        match verdict {
            Verdict::Unchanged => Ok(freshness),
            Verdict::Renewed => Ok(Freshness::Current),
            Verdict::Refused => Err(SignInFailure::Invalid),
            Verdict::Unknown => Err(SignInFailure::Unavailable),
        }
    }
}

pub(super) fn unavailable(error: &CatalogError) -> SignInFailure {
    tracing::warn!(%error, "cannot verify or store a session");
    SignInFailure::Unavailable
}
