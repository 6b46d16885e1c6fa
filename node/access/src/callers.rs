//! Decides who a caller is now: whether a sign-in still holds, and with which roles and groups.
//! Requests with tokens, sessions and alerts all ask [`Control::current_caller`].
//!
//! A token that acts as its creator loses the roles and groups that its creator loses, except those that an administrator
//! granted to the token itself.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aeterna_access::audit::Digest;
use aeterna_access::caller::VISITOR;
use aeterna_access::oidc::{Identity, MissingClaims, Proxied};
use aeterna_access::token::{PresentedToken, TokenRecord};
use aeterna_access::{Actor, SignInMethod};
use aeterna_node_config::Config;
use aeterna_repo::catalog::{Catalog, CatalogError, CredentialKey, PersonRecord, TokenFilter};
use time::{Duration, OffsetDateTime};
use uuid::Uuid;

use super::credentials::{Credentials, Freshness, KnownCredential};
use super::outage::Outage;
use super::rechecks::{Trigger, Verdict};
use super::{Access, Control};

/// An unchanged sign-in is recorded again after this time.
pub(crate) const RECORD_EVERY: Duration = Duration::minutes(10);
/// Maximum number of tokens, valid or not, that are read for a list of callers.
const MAX_LISTED_TOKENS: u32 = 10_000;
/// Maximum number of a person's grants that one request tries. The next request goes on with the older ones.
const MAX_TRIED_GRANTS: usize = 8;

#[derive(Clone, Copy)]
pub(super) enum Credential<'a> {
    /// An API token whose secret is not checked yet.
    ApiToken(&'a PresentedToken),
    /// A verified token of the identity provider.
    ProviderToken { identity: &'a Identity, issued_at: OffsetDateTime },
    /// A person whom the proxy in front of the server names.
    Proxied(&'a Proxied),
    /// A sign-in that a session or an alert has stored.
    Stored {
        caller: &'a Actor,
        /// Fingerprint of the administrator token, if the caller signed in with that token.
        administrator: Option<Digest>,
        /// When it was stored; `None` for a session, which a sign-out deletes.
        since: Option<OffsetDateTime>,
    },
}

/// The reason why a sign-in does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Ended {
    #[error("the API token is unknown, was revoked or has expired")]
    Token,
    #[error("the administrator token was replaced")]
    AdministratorReplaced,
    #[error(
        "the person has not signed in within `access.sign_in_days`, or since their provider refused them"
    )]
    Inactive,
    #[error(
        "the server has no grant with which to check the person, who has not signed in within `access.unchecked_hours`"
    )]
    Unchecked,
    /// Unlike the others, this ends by itself.
    #[error("the person's provider cannot be asked now, and its last answer is too old")]
    NoAnswer,
    #[error("an administrator has signed the person out")]
    SignedOut,
    #[error("the server no longer accepts this sign-in method")]
    Method,
    #[error(
        "the person's access token lacks a claim on which their permissions depend: tenant, roles or groups; they must \
         sign in with a browser or `aeterna login`, or the provider must add the claim"
    )]
    UnknownClaim,
    #[error(
        "the groups seem to be separated by `|` or `;`; the server's operator must set `proxy.groups_separator`"
    )]
    JoinedGroups,
    #[error("the name `{VISITOR}` is reserved for callers who have not signed in")]
    ReservedName,
}

pub(super) struct Callers {
    pub(super) credentials: Credentials,
    /// How long a person's tokens and alerts work after their last sign-in; `None` is unlimited.
    pub(super) sign_in_lifetime: Option<Duration>,
    /// The same for a person without a grant, whose removal nothing would reveal.
    unchecked_lifetime: Duration,
}

/// A caller as the catalog records them.
pub(super) struct RecordedCaller {
    pub(super) caller: Actor,
    /// The person for whom a token or an alert acts.
    owner: Option<Arc<PersonRecord>>,
}

impl From<Actor> for RecordedCaller {
    fn from(caller: Actor) -> Self {
        Self { caller, owner: None }
    }
}

impl Callers {
    pub(super) fn new(config: &Config, outage: Outage) -> Self {
        let days = u32::try_from(config.sign_in_days).ok().filter(|days| *days > 0);
        let hours = u32::try_from(config.unchecked_hours).unwrap_or(u32::MAX);
        Self {
            credentials: Credentials::new(outage),
            sign_in_lifetime: days.map(|days| Duration::days(days.into())),
            unchecked_lifetime: Duration::hours(hours.into()),
        }
    }

    fn is_unchecked(&self, person: &PersonRecord) -> bool {
        let is_old = |at: OffsetDateTime| OffsetDateTime::now_utc() - at >= self.unchecked_lifetime;
        person.grant.is_none() && person.last_sign_in.as_ref().is_none_or(|(_, at)| is_old(*at))
    }

    pub(super) async fn token(
        &self,
        catalog: &Catalog,
        id: Uuid,
        freshness: Freshness,
    ) -> Result<Arc<KnownCredential>, CatalogError> {
        self.credentials.read(catalog, CredentialKey::Token(id), freshness).await
    }

    pub(super) async fn person(
        &self,
        catalog: &Catalog,
        Actor { tenant, principal, .. }: &Actor,
        freshness: Freshness,
    ) -> Result<Option<Arc<PersonRecord>>, CatalogError> {
        let key = CredentialKey::Person { tenant: tenant.clone(), principal: principal.clone() };
        Ok(self.credentials.read(catalog, key, freshness).await?.person.clone())
    }

    /// Records a sign-in at the identity provider, unless one with newer claims is recorded.
    pub(super) async fn record(
        &self,
        catalog: &Catalog,
        caller: &Actor,
        unknown: MissingClaims,
        issued_at: OffsetDateTime,
    ) -> Result<(), CatalogError> {
        catalog.record_partial_sign_in(caller, unknown, issued_at).await?;
        self.person(catalog, caller, Freshness::Current).await.map(drop)
    }
}

pub(super) fn is_signed_out(person: &PersonRecord, signed_in_at: OffsetDateTime) -> bool {
    person.signed_out_at.is_some_and(|at| signed_in_at <= at)
}

/// Records a token's use in the background, at most once for each answer of the catalog.
fn note_use(known: &KnownCredential, token: &TokenRecord, catalog: &Catalog, now: OffsetDateTime) {
    if token.last_use_to_store(now).is_none()
        || !catalog.is_available()
        || known.is_use_noted.swap(true, Ordering::Relaxed)
    {
        return;
    }
    let catalog = catalog.clone();
    let token = token.clone();
    tokio::spawn(async move {
        if let Err(error) = catalog.note_token_use(&token, now).await {
            tracing::debug!(%error, "cannot record the use of a token");
        }
    });
}

impl Access {
    /// Keeps this node's copy of the tokens and sign-ins, which identifies callers during an outage of the database.
    pub async fn prepare_for_outages(self: Arc<Self>) {
        let Some(control) = &self.control else { return };
        let catalog = self.manager.catalog();
        tokio::select! {
            () = catalog.keep_credentials() => {}
            () = control.callers.credentials.outage.watch(catalog) => {}
        }
    }

    /// Returns the people whose last sign-in still counts, the newest first, and whether the limit left some out.
    pub async fn signed_in_callers(
        &self,
        tenant: &str,
        limit: u32,
    ) -> Result<(Vec<Actor>, bool), CatalogError> {
        let Some(control) = &self.control else { return Ok((Vec::new(), false)) };
        let all = self.manager.catalog().last_sign_ins(tenant, limit.saturating_add(1)).await?;
        let has_more = all.len() > limit as usize;
        let all = all.into_iter().take(limit as usize);
        let current = all.filter(|(caller, at)| control.check_sign_in(caller, *at).is_ok());
        Ok((current.map(|(caller, _)| caller).collect(), has_more))
    }

    /// Returns the callers of the valid tokens, the newest first, and whether a limit left some out.
    pub async fn token_callers(
        &self,
        tenant: &str,
        principal: Option<&str>,
        limit: u32,
    ) -> Result<(Vec<Actor>, bool), CatalogError> {
        let Some(control) = &self.control else { return Ok((Vec::new(), false)) };
        let catalog = self.manager.catalog();
        let now = OffsetDateTime::now_utc();
        let tenant = tenant.to_owned();
        let principal = principal.map(str::to_owned);
        let filter = TokenFilter { tenant, principal, after: None, limit: MAX_LISTED_TOKENS };
        let mut tokens = catalog.tokens(&filter).await?;
        let is_cut = tokens.len() == MAX_LISTED_TOKENS as usize;
        tokens.retain(|token| token.is_valid(now));
        let has_more = is_cut || tokens.len() > limit as usize;
        tokens.truncate(limit as usize);
        let mut callers = Vec::new();
        for token in tokens {
            let known = catalog.credential(&CredentialKey::Token(token.id)).await?;
            callers.extend(control.caller_of_token(&known.into()).ok());
        }
        Ok((callers, has_more))
    }
}

impl Control {
    /// Returns a credential's caller with their current roles and groups, or the reason why the sign-in does not hold.
    /// The owner of a token or an alert is checked at their provider when that is due.
    pub(super) async fn current_caller(
        &self,
        catalog: &Catalog,
        credential: Credential<'_>,
        mut freshness: Freshness,
    ) -> Result<Result<Actor, Ended>, CatalogError> {
        for _ in 0..MAX_TRIED_GRANTS {
            let is_outage = matches!(freshness, Freshness::Outage(_));
            let (caller, owner) = match self.recorded_caller(catalog, credential, freshness).await?
            {
                Ok(RecordedCaller { caller, owner: Some(owner) }) => (caller, owner),
                other => return Ok(other.map(|recorded| recorded.caller)),
            };
            let verdict = match &owner.grant {
                None if self.callers.is_unchecked(&owner) => return Ok(Err(Ended::Unchecked)),
                None => Verdict::Unchanged,
                Some(grant) if is_outage || grant.recheck.is_current(OffsetDateTime::now_utc()) => {
                    Verdict::without_asking(grant)
                }
                Some(grant) => {
                    Box::pin(self.grants.recheck(grant.clone(), Trigger::TokenOrAlert)).await
                }
            };
            match verdict {
                Verdict::Unchanged => return Ok(Ok(caller)),
                Verdict::Renewed => {
                    let renewed = self.recorded_caller(catalog, credential, Freshness::Current);
                    return Ok(renewed.await?.map(|recorded| recorded.caller));
                }
                Verdict::Refused => freshness = Freshness::Current,
                Verdict::Unknown => break,
            }
        }
        Ok(Err(Ended::NoAnswer))
    }

    /// The part of [`Self::current_caller`] that asks no provider. It is enough only for work that discloses nothing.
    pub(super) async fn recorded_caller(
        &self,
        catalog: &Catalog,
        credential: Credential<'_>,
        freshness: Freshness,
    ) -> Result<Result<RecordedCaller, Ended>, CatalogError> {
        let callers = &self.callers;
        let of_token = |known: &KnownCredential| -> Result<RecordedCaller, Ended> {
            Ok(RecordedCaller { caller: self.caller_of_token(known)?, owner: known.person.clone() })
        };
        let recorded = match credential {
            Credential::ApiToken(presented) => {
                let known = callers.token(catalog, presented.id(), freshness).await?;
                known.token.as_ref().ok_or(Ended::Token).and_then(|lineage| {
                    let now = OffsetDateTime::now_utc();
                    lineage.token().authenticate(presented, now).map_err(|error| {
                        tracing::info!(%error, "an API token is not valid");
                        Ended::Token
                    })?;
                    let recorded = of_token(&known)?;
                    note_use(&known, lineage.token(), catalog, now);
                    Ok(recorded)
                })
            }
            Credential::ProviderToken { identity, issued_at } => {
                let accepted = self.accept_provider_token(catalog, identity, issued_at, freshness);
                accepted.await?.map(RecordedCaller::from)
            }
            Credential::Proxied(proxied) => {
                self.accept_proxied(catalog, proxied, freshness).await?.map(RecordedCaller::from)
            }
            Credential::Stored { caller, administrator, since } => match caller.sign_in {
                SignInMethod::Token(id) => {
                    let known = callers.token(catalog, id, freshness).await?;
                    of_token(&known)
                }
                SignInMethod::AdministratorToken => {
                    let is_same = administrator.is_some() && administrator == self.administrator();
                    is_same
                        .then(|| RecordedCaller::from(caller.clone()))
                        .ok_or(Ended::AdministratorReplaced)
                }
                method if method.is_person() => {
                    let person = callers.person(catalog, caller, freshness).await?;
                    person.ok_or(Ended::Method).and_then(|person| {
                        let caller = self.caller_of_person(&person, caller, since)?;
                        // A session is checked with the grant of its own sign-in.
                        Ok(RecordedCaller { caller, owner: since.is_some().then_some(person) })
                    })
                }
                _ => Err(Ended::Method),
            },
        };
        if recorded.as_ref().is_ok_and(|recorded| recorded.caller.principal == VISITOR) {
            return Ok(Err(Ended::ReservedName));
        }
        Ok(recorded)
    }

    /// A provider's token has its own claims until it expires. Those that it leaves unknown come from the person's last
    /// sign-in.
    async fn accept_provider_token(
        &self,
        catalog: &Catalog,
        identity: &Identity,
        issued_at: OffsetDateTime,
        freshness: Freshness,
    ) -> Result<Result<Actor, Ended>, CatalogError> {
        let own = &identity.caller;
        let own_unknown = identity.unknown();
        let person = self.callers.person(catalog, own, freshness).await?;
        let (Some(person), Some(provider)) = (person, &self.methods.provider) else {
            return Ok(self.check_known(own, own_unknown).map(|()| own.clone()));
        };
        if is_signed_out(&person, issued_at) {
            return Ok(Err(Ended::SignedOut));
        }
        let last =
            person.last_sign_in.as_ref().filter(|(last, at)| self.check_sign_in(last, *at).is_ok());
        let (caller, unknown) = match last {
            Some((last, _)) => provider.complete(own, own_unknown, last, person.unknown),
            None => (own.clone(), own_unknown),
        };
        if let Err(ended) = self.check_known(&caller, unknown) {
            return Ok(Err(ended));
        }
        // Recording what was taken from the last sign-in would keep it valid forever.
        let has_borrowed = caller != *own || unknown.groups != own_unknown.groups;
        // A token without groups must not outrank an earlier one that has them.
        let issued_at = if unknown.groups {
            issued_at.min(person.issued_at.unwrap_or(OffsetDateTime::UNIX_EPOCH))
        } else {
            issued_at
        };
        let is_recorded = last.is_some_and(|(last, at)| {
            (last, person.unknown) == (&caller, unknown)
                && OffsetDateTime::now_utc() - *at < RECORD_EVERY
        });
        let is_news = person
            .issued_at
            .is_none_or(|last| issued_at > last || issued_at == last && !is_recorded);
        if is_news
            && !has_borrowed
            && catalog.is_available()
            && let Err(error) = self.callers.record(catalog, &caller, unknown, issued_at).await
        {
            tracing::warn!(%error, "cannot record a sign-in; the next request tries again");
        }
        Ok(Ok(caller))
    }

    /// Checks that a caller gains nothing by the claims that are unknown or misread.
    pub(super) fn check_known(&self, caller: &Actor, unknown: MissingClaims) -> Result<(), Ended> {
        if caller.sign_in == SignInMethod::Proxy
            && let Some(trusted) = &self.methods.proxy
            && trusted.proxy.hides_group(caller, &self.policies.now())
        {
            return Err(Ended::JoinedGroups);
        }
        if unknown.is_empty() {
            return Ok(());
        }
        let policies = self.policies.now();
        let needed = match (&self.methods.provider, &self.methods.proxy) {
            (Some(provider), _) => provider.needed_claim(caller, unknown, &policies),
            (None, Some(trusted)) => trusted.proxy.needed_claim(caller, unknown, &policies),
            (None, None) => return Err(Ended::Method),
        };
        match needed {
            Some(claim) => {
                tracing::debug!(principal = caller.principal, claim, "a claim is unknown");
                Err(Ended::UnknownClaim)
            }
            None => Ok(()),
        }
    }

    /// Returns a token as it is in effect: with the expiry and revocation of its ancestors, and its
    /// current roles and groups. The flag says that it is refused although it has not ended.
    pub(super) async fn effective_token(
        &self,
        catalog: &Catalog,
        stored: TokenRecord,
    ) -> Result<(TokenRecord, bool), CatalogError> {
        if stored.revoked_at.is_some() {
            return Ok((stored, false));
        }
        let records = catalog.credential(&CredentialKey::Token(stored.id)).await?;
        let known = KnownCredential::from(records);
        let Some(lineage) = &known.token else { return Ok((stored, true)) };
        let token = lineage.token().clone();
        Ok(match self.caller_of_token(&known) {
            Ok(caller) => {
                let current = caller.memberships();
                let is_paused =
                    known.person.as_ref().is_some_and(|one| self.callers.is_unchecked(one));
                (TokenRecord { roles: current.roles, groups: current.groups, ..token }, is_paused)
            }
            Err(ended) => (token, ended != Ended::Token),
        })
    }

    fn caller_of_token(&self, known: &KnownCredential) -> Result<Actor, Ended> {
        let lineage = known.token.as_ref().ok_or(Ended::Token)?;
        if !lineage.token().is_valid(OffsetDateTime::now_utc()) {
            return Err(Ended::Token);
        }
        let mut owner = None;
        if let Some(PersonRecord { last_sign_in: Some((last, at)), unknown, .. }) =
            known.person.as_deref()
        {
            self.check_sign_in(last, *at)?;
            self.check_known(last, *unknown)?;
            owner = Some(last);
        }
        lineage.actor(owner).ok_or(Ended::Inactive)
    }

    fn caller_of_person(
        &self,
        person: &PersonRecord,
        stored: &Actor,
        since: Option<OffsetDateTime>,
    ) -> Result<Actor, Ended> {
        if since.is_some_and(|since| is_signed_out(person, since)) {
            return Err(Ended::SignedOut);
        }
        let (caller, at) = match &person.last_sign_in {
            Some((last, at)) => (last, *at),
            // The last sign-in is deleted when GitHub refuses the person.
            None if stored.sign_in == SignInMethod::GitHub => return Err(Ended::Inactive),
            None => (stored, since.unwrap_or_else(OffsetDateTime::now_utc)),
        };
        self.check_sign_in(caller, at)?;
        self.check_known(caller, person.unknown)?;
        Ok(caller.clone())
    }

    /// Checks that a person's last sign-in still counts.
    pub(super) fn check_sign_in(&self, last: &Actor, at: OffsetDateTime) -> Result<(), Ended> {
        let age = OffsetDateTime::now_utc() - at;
        if !self.methods.accepts(last.sign_in) {
            Err(Ended::Method)
        } else if at == OffsetDateTime::UNIX_EPOCH
            || self.callers.sign_in_lifetime.is_some_and(|lifetime| age >= lifetime)
        {
            Err(Ended::Inactive)
        } else {
            Ok(())
        }
    }

    pub(super) fn administrator(&self) -> Option<Digest> {
        self.methods.administrator.as_ref()?.token().map(|token| token.fingerprint())
    }
}
