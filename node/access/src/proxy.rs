//! Accepts the people whom a proxy in front of the server has signed in.
//!
//! They have no session here, so each request counts as a sign-in. The catalog records it if the claims have changed or
//! the record is old, because the person's tokens, alerts and connections get their roles and groups from that record.
//!
//! A session that was used with a person at the proxy counts only while the proxy names that person.

use std::net::IpAddr;
use std::sync::{Arc, Once};

use aeterna_access::networks::Networks;
use aeterna_access::oidc::{MissingClaims, Proxied, Proxy, ProxyError, Settings, SignInError};
use aeterna_access::{Actor, SignInMethod};
use aeterna_node_config::Config;
use aeterna_repo::catalog::{Catalog, CatalogError, PersonRecord};
use axum::http::HeaderMap;
use time::OffsetDateTime;
use url::{Url, form_urlencoded};

use super::callers::{Credential, Ended, RECORD_EVERY, is_signed_out};
use super::credentials::Freshness;
use super::settings::claim_settings;
use super::{Access, AccessError, Control};

/// The audit log gets a sign-in when a person returns after this time, or with other roles or groups.
const ABSENCE: time::Duration = time::Duration::HOUR;

pub(crate) struct TrustedProxy {
    pub proxy: Proxy,
    /// The addresses from which the headers are accepted; `None` accepts a signed token from any address.
    addresses: Option<Networks>,
    has_warned_of_peer: Once,
    pub public_url: Option<Url>,
    sign_in_url: Option<String>,
    sign_out_url: Option<String>,
}

/// Reasons why the person whom a proxy names is not signed in.
#[derive(Debug, thiserror::Error)]
pub enum ProxyFailure {
    #[error("the proxy's sign-in is refused: {0}")]
    Refused(String),
    /// The proxy's keys cannot be fetched, or the catalog is unavailable.
    #[error("the sign-in cannot be verified now; try again in a moment")]
    Unavailable,
}

impl TrustedProxy {
    pub(crate) fn open(config: &Config) -> Result<Option<Self>, AccessError> {
        let addresses = config.proxy_addresses.clone();
        if let Some(user) = &config.proxy_user_header.0 {
            let settings = claim_settings(config, Settings::new("", ""))?;
            let separator = config.proxy_groups_separator.chars().next().unwrap_or(',');
            let groups = config.proxy_groups_header.0.as_deref();
            let proxy = Proxy::plain(settings, user, groups, separator);
            return Ok(Some(Self::new(proxy, Some(addresses), config)));
        }
        let (Some(header), Some(issuer), Some(audience)) =
            (&config.proxy_token_header.0, &config.proxy_issuer.0, &config.proxy_audience.0)
        else {
            return Ok(None);
        };
        let settings = claim_settings(config, Settings::new(issuer, audience))?;
        let proxy = Proxy::signed(settings, header, config.proxy_keys_url.0.clone())?;
        let addresses = (!addresses.is_empty()).then_some(addresses);
        Ok(Some(Self::new(proxy, addresses, config)))
    }

    fn new(proxy: Proxy, addresses: Option<Networks>, config: &Config) -> Self {
        Self {
            proxy,
            addresses,
            has_warned_of_peer: Once::new(),
            public_url: config.public_url.0.as_deref().and_then(|url| Url::parse(url).ok()),
            sign_in_url: config.proxy_sign_in_url.0.clone(),
            sign_out_url: config.proxy_sign_out_url.0.clone(),
        }
    }

    /// Resolves a link against the public URL. A path that starts with `/` ignores the server's base path.
    fn resolve(&self, link: &str) -> String {
        let url = self.public_url.as_ref().and_then(|url| url.join(link).ok());
        url.map_or_else(|| link.to_owned(), String::from)
    }

    fn trusts(&self, peer: IpAddr, headers: &HeaderMap) -> bool {
        let is_trusted = self.addresses.as_ref().is_none_or(|addresses| addresses.contains(peer));
        if !is_trusted && self.proxy.has_header(headers) {
            const IGNORED: &str = "not in `proxy.addresses`, so the proxy's headers are ignored";
            // Anyone can send the header, and must not fill the log with it.
            self.has_warned_of_peer.call_once(|| tracing::warn!(%peer, "{IGNORED}"));
            tracing::debug!(%peer, "{IGNORED}");
        }
        is_trusted
    }
}

impl Access {
    /// Returns the person whom the proxy names in a request's headers, if any. `peer` is the other end of the
    /// connection, never an address from a header.
    pub async fn authenticate_proxied(
        &self,
        headers: &HeaderMap,
        peer: IpAddr,
        request_id: String,
    ) -> Result<Option<Arc<Actor>>, ProxyFailure> {
        let Some(control) = &self.control else { return Ok(None) };
        let Some(TrustedProxy { proxy, .. }) = self.proxy().filter(|one| one.trusts(peer, headers))
        else {
            return Ok(None);
        };
        let Some(proxied) = proxy.identify(headers).await.map_err(unverified)? else {
            return Ok(None);
        };
        let catalog = self.manager.catalog();
        let credential = Credential::Proxied(&proxied);
        let current = control.current_caller(catalog, credential, Freshness::Recent).await;
        let current = current.map_err(|error| {
            tracing::warn!(%error, "cannot look up the last sign-in of a person");
            ProxyFailure::Unavailable
        })?;
        // A sign-in that is refused for missing groups is recorded too, so that the person's tokens lose those groups.
        let counts = matches!(current, Ok(_) | Err(Ended::UnknownClaim | Ended::JoinedGroups))
            && !proxied.unknown.tenant
            && catalog.is_available();
        if counts && let Err(error) = self.record_proxied(control, &proxied, current.is_ok()).await
        {
            tracing::warn!(%error, "cannot record a sign-in or its links; a later request tries again");
        }
        Ok(Some(Arc::new(current.map_err(refused)?.in_request(request_id))))
    }

    /// Returns the tenant and name of the person whom the proxy names, whether or not they may sign in.
    pub async fn proxied_name(
        &self,
        headers: &HeaderMap,
        peer: IpAddr,
    ) -> Option<(String, String)> {
        let trusted = self.proxy().filter(|one| one.trusts(peer, headers))?;
        // `authenticate_proxied` reports the error if no session decides.
        trusted.proxy.person(headers).await.ok()?
    }

    pub(super) fn proxy(&self) -> Option<&TrustedProxy> {
        self.control.as_ref()?.methods.proxy.as_ref()
    }

    pub fn has_proxy(&self) -> bool {
        self.proxy().is_some()
    }

    /// Returns the proxy's page for signing in, which then leads to the page `to` of this server.
    pub fn proxy_sign_in_url(&self, to: &str) -> Option<String> {
        let trusted = self.proxy()?;
        let base = trusted.public_url.as_ref().map_or("", |url| url.path().trim_end_matches('/'));
        let to: String =
            form_urlencoded::byte_serialize(format!("{base}{to}").as_bytes()).collect();
        Some(trusted.resolve(&trusted.sign_in_url.as_ref()?.replace("{to}", &to)))
    }

    pub fn proxy_sign_out_url(&self) -> Option<String> {
        let trusted = self.proxy()?;
        trusted.sign_out_url.as_deref().map(|link| trusted.resolve(link))
    }

    async fn record_proxied(
        &self,
        control: &Control,
        proxied: &Proxied,
        is_accepted: bool,
    ) -> Result<(), CatalogError> {
        let catalog = self.manager.catalog();
        let caller = &proxied.caller;
        let Some(person) = control.callers.person(catalog, caller, Freshness::Recent).await? else {
            return Ok(());
        };
        let now = OffsetDateTime::now_utc();
        let issued_at = proxied.issued_at.unwrap_or_else(|| now.truncate_to_second());
        // Claims borrowed from a sign-in at the provider are not recorded again, or they would never expire.
        if control.completed(proxied, &person).is_some()
            || !is_news(&person, caller, proxied.unknown, issued_at, now)
        {
            return Ok(());
        }
        let linked = self.link_by_claims(caller, &|name: &str| proxied.claim(name)).await;
        control.callers.record(catalog, caller, proxied.unknown, issued_at).await?;
        let last = person.last_sign_in.as_ref();
        let is_same_visit = last.is_some_and(|(last, at)| last == caller && now - *at < ABSENCE);
        if is_accepted && !is_same_visit {
            self.audit_sign_in(caller, "at the proxy").await;
        }
        linked
    }
}

impl Control {
    pub(super) async fn accept_proxied(
        &self,
        catalog: &Catalog,
        proxied: &Proxied,
        freshness: Freshness,
    ) -> Result<Result<Actor, Ended>, CatalogError> {
        let own = (&proxied.caller, proxied.unknown);
        let person = self.callers.person(catalog, &proxied.caller, freshness).await?;
        // Plain headers do not say when the person signed in, so only the proxy can sign them out.
        if let (Some(person), Some(issued_at)) = (&person, proxied.issued_at)
            && is_signed_out(person, issued_at)
        {
            return Ok(Err(Ended::SignedOut));
        }
        let completed = person.and_then(|person| self.completed(proxied, &person));
        let (caller, unknown) = completed.unwrap_or_else(|| (own.0.clone(), own.1));
        Ok(self.check_known(&caller, unknown).map(|()| caller))
    }

    /// Fills in unknown claims if the person's last sign-in was at the identity provider. An earlier sign-in through
    /// the proxy is not used: oauth2-proxy omits the claim when a person has left their last group.
    fn completed(
        &self,
        proxied: &Proxied,
        person: &PersonRecord,
    ) -> Option<(Actor, MissingClaims)> {
        let provider = self.methods.provider.as_ref()?;
        let (last, at) = person.last_sign_in.as_ref()?;
        let serves = !proxied.unknown.is_empty()
            && last.sign_in == SignInMethod::OpenId
            && self.check_sign_in(last, *at).is_ok();
        serves.then(|| provider.complete(&proxied.caller, proxied.unknown, last, person.unknown))
    }
}

/// Returns whether a sign-in must be recorded. A newer token is not enough: some proxies issue one for each request.
fn is_news(
    person: &PersonRecord,
    caller: &Actor,
    unknown: MissingClaims,
    issued_at: OffsetDateTime,
    now: OffsetDateTime,
) -> bool {
    let is_recorded = person.last_sign_in.as_ref().is_some_and(|(last, at)| {
        last == caller && person.unknown == unknown && now - *at < RECORD_EVERY
    });
    !is_recorded && person.issued_at.is_none_or(|last| issued_at >= last)
}

fn unverified(error: ProxyError) -> ProxyFailure {
    if let ProxyError::Token(SignInError::Provider(error)) = &error {
        tracing::warn!(%error, "cannot get the keys of the proxy");
        return ProxyFailure::Unavailable;
    }
    ProxyFailure::Refused(error.to_string())
}

fn refused(reason: Ended) -> ProxyFailure {
    ProxyFailure::Refused(match reason {
        Ended::UnknownClaim => "it lacks groups, roles or a tenant on which permissions depend; \
             the proxy must send them, also if the list is empty"
            .to_owned(),
        Ended::SignedOut => format!("{reason}; sign in at the proxy again"),
        _ => reason.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use aeterna_repo::DatabaseUrl;
    use time::Duration;

    use super::*;

    #[tokio::test]
    async fn only_changed_and_old_sign_ins_are_recorded() {
        let folder = tempfile::tempdir().unwrap();
        let url = DatabaseUrl::sqlite(&folder.path().join("catalog.db"));
        let catalog = Catalog::open(&url, 1, 100).await.unwrap();
        let ann = Actor::new("acme", "ann", SignInMethod::Proxy);
        let known = MissingClaims::default();
        let start = OffsetDateTime::now_utc().truncate_to_second();
        let stranger = catalog.person_record("acme", "ann").await.unwrap();
        assert!(is_news(&stranger, &ann, known, start, start));

        catalog.record_partial_sign_in(&ann, known, start).await.unwrap();
        let person = catalog.person_record("acme", "ann").await.unwrap();
        let soon = start + Duration::MINUTE;
        let late = start + Duration::HOUR;
        assert!(!is_news(&person, &ann, known, soon, soon));
        assert!(is_news(&person, &ann, known, start, late));
        let moved = ann.clone().with_groups(["web".to_owned()].into());
        assert!(is_news(&person, &moved, known, start, soon));
        assert!(!is_news(&person, &moved, known, start - Duration::MINUTE, soon));
    }
}
