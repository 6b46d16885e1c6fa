//! Sign-in by a proxy in front of the server, which names a person in the headers of each request.
//!
//! A signed token is verified like one of the provider. Plain headers prove nothing, so the server must only pass them
//! here if the request comes from the proxy.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::sync::Arc;

use reqwest::dns::Resolve;
use reqwest::header::HeaderMap;
use serde::Deserialize;
use serde_json::Value;
use time::OffsetDateTime;
use url::Url;

use super::claims::find;
use super::error::{ProviderError, SignInError, TokenRefusal};
use super::http::Http;
use super::identity::MissingClaims;
use super::issued::issued_at;
use super::metadata::{KeySource, MetadataCache, check_issuer, discover};
use super::settings::{ClaimNames, Settings, SettingsError};
use super::verify::Claims;
use crate::caller::{Actor, SignInMethod};
use crate::names::{Name, NameKind, folded};
use crate::network::{AddressPolicy, SystemResolver};
use crate::policy::PolicyEvaluator;

/// Characters that proxies put between groups instead of a comma.
const OTHER_SEPARATORS: [char; 2] = ['|', ';'];

pub struct Proxy {
    settings: Settings,
    evidence: Evidence,
}

enum Evidence {
    Token { header: String, keys: Box<MetadataCache<Keys>> },
    Headers { user: String, groups: Option<String>, separator: char },
}

/// A person whom the proxy has signed in.
#[derive(Clone, Debug)]
pub struct Proxied {
    pub caller: Actor,
    /// The claims that the proxy should have sent and has not. The caller has them as empty.
    pub unknown: MissingClaims,
    /// When the token was issued; `None` for plain headers.
    pub issued_at: Option<OffsetDateTime>,
    claims: Claims,
}

impl Proxied {
    /// Returns a claim that is a string. Plain headers have only the name, as `sub`.
    pub fn claim(&self, name: &str) -> Option<String> {
        find(&self.claims, name)?.as_str().map(str::to_owned)
    }
}

#[derive(Clone, Debug, thiserror::Error)]
pub enum ProxyError {
    #[error("the header {name} is unusable: {reason}")]
    Header { name: String, reason: &'static str },
    #[error(transparent)]
    Token(#[from] SignInError),
}

/// The location of the keys that sign the proxy's tokens.
enum Keys {
    At(Url),
    OfIssuer(String),
}

/// A proxy's discovery document need not have the endpoints for signing in.
#[derive(Deserialize)]
struct Document {
    issuer: String,
    jwks_uri: Url,
}

impl KeySource for Keys {
    type Endpoints = ();

    async fn locate(&self, http: &Http) -> Result<((), Url), ProviderError> {
        match self {
            Self::At(url) => Ok(((), url.clone())),
            Self::OfIssuer(issuer) => {
                let document: Document = discover(http, issuer).await?;
                check_issuer(issuer, &document.issuer)?;
                Ok(((), document.jwks_uri))
            }
        }
    }
}

impl Proxy {
    /// Creates a proxy that sends a signed token in `header`. [`Settings::client_id`] is the token's audience. Without
    /// `keys`, the issuer's discovery document names the key set.
    pub fn signed(
        settings: Settings,
        header: &str,
        keys: Option<Url>,
    ) -> Result<Self, SettingsError> {
        Self::with_resolver(settings, header, keys, Arc::new(SystemResolver))
    }

    fn with_resolver(
        settings: Settings,
        header: &str,
        keys: Option<Url>,
        resolver: Arc<dyn Resolve>,
    ) -> Result<Self, SettingsError> {
        let (policy, source) = match keys {
            // The issuer is then only compared, so it need not be a URL.
            Some(url) => {
                settings.check_rules()?;
                (AddressPolicy::of_provider(&url, settings.allow_private_addresses), Keys::At(url))
            }
            None => (settings.check()?, Keys::OfIssuer(settings.issuer.clone())),
        };
        let http = Arc::new(Http::new(policy, resolver).map_err(SettingsError::Client)?);
        let keys = Box::new(MetadataCache::new(http, source, settings.key_refresh_interval));
        Ok(Self { settings, evidence: Evidence::Token { header: header.to_owned(), keys } })
    }

    /// Creates a proxy that sends the person's name in the header `user`, and their groups in the header `groups`. Of
    /// the settings, only the default tenant and the roles count.
    pub fn plain(settings: Settings, user: &str, groups: Option<&str>, separator: char) -> Self {
        let user = user.to_owned();
        let groups = groups.map(str::to_owned);
        Self {
            settings: Settings { claims: ClaimNames::default(), ..settings },
            evidence: Evidence::Headers { user, groups, separator },
        }
    }

    /// Returns the person that the headers name, or `None` if they name nobody.
    pub async fn identify(&self, headers: &HeaderMap) -> Result<Option<Proxied>, ProxyError> {
        match &self.evidence {
            Evidence::Token { header, keys } => {
                let Some(token) = token_in(headers, header)? else { return Ok(None) };
                Ok(Some(self.verify(keys, token).await?))
            }
            Evidence::Headers { user, groups, separator } => {
                self.read(headers, user, groups.as_deref(), *separator)
            }
        }
    }

    /// Returns the tenant and name of the person in the headers, even if the header for groups is unusable.
    pub async fn person(
        &self,
        headers: &HeaderMap,
    ) -> Result<Option<(String, String)>, ProxyError> {
        let found = match &self.evidence {
            Evidence::Token { .. } => self.identify(headers).await?,
            Evidence::Headers { user, separator, .. } => {
                self.read(headers, user, None, *separator)?
            }
        };
        Ok(found.map(|Proxied { caller, .. }| (caller.tenant, caller.principal)))
    }

    /// Returns whether a request has the proxy's header, without checking it.
    pub fn has_header(&self, headers: &HeaderMap) -> bool {
        match &self.evidence {
            Evidence::Token { header, .. } => !matches!(token_in(headers, header), Ok(None)),
            Evidence::Headers { user, .. } => headers.contains_key(user.as_str()),
        }
    }

    /// Returns whether one of a caller's groups looks like a list with another separator, and hides a group that the policies
    /// or roles name. Splitting it would be unsafe: someone may have created a group called `x|leads`.
    pub fn hides_group(&self, caller: &Actor, policies: &PolicyEvaluator) -> bool {
        let mut lists =
            caller.groups.iter().filter(|group| group.contains(OTHER_SEPARATORS)).peekable();
        if !matches!(self.evidence, Evidence::Headers { separator: ',', .. })
            || lists.peek().is_none()
        {
            return false;
        }
        let in_policies = policies.names().iter().filter(|name| name.kind == NameKind::Group);
        let named = in_policies.map(|name| &name.text).chain(self.settings.group_roles.keys());
        let named: HashSet<String> = named.map(|name| folded(name)).collect();
        let is_named = |name: &str| named.contains(&folded(name.trim()));
        lists.any(|list| !is_named(list) && list.split(OTHER_SEPARATORS).any(is_named))
    }

    /// Returns why nobody who signs in here can have a name.
    pub fn impossible_name(&self, name: &Name) -> Option<&'static str> {
        let Evidence::Headers { groups, separator, .. } = &self.evidence else { return None };
        Some(match name.kind {
            NameKind::User if name.text.contains(',') => "the proxy's names cannot have a comma",
            NameKind::Group if groups.is_none() => "`proxy.groups_header` is not set",
            NameKind::Group if name.text.contains(*separator) => {
                "it contains `proxy.groups_separator`"
            }
            NameKind::User | NameKind::Group | NameKind::Role => return None,
        })
    }

    /// Returns the name of an `unknown` claim without which the caller may be allowed more than the person is.
    pub fn needed_claim(
        &self,
        caller: &Actor,
        unknown: MissingClaims,
        policies: &PolicyEvaluator,
    ) -> Option<&str> {
        self.settings.needed_claim(caller, unknown, policies)
    }

    async fn verify(
        &self,
        keys: &MetadataCache<Keys>,
        token: &str,
    ) -> Result<Proxied, SignInError> {
        let settings = &self.settings;
        let claims = settings.verify(keys, token, None, true).await?;
        // Proxies drop claims that make a token too large, so a missing one is unknown. Few proxies know roles at all,
        // so these are only expected if the operator has named their claim.
        let mut unknown = settings.missing(&claims);
        unknown.roles &= settings.claims.roles != ClaimNames::default().roles;
        Ok(Proxied {
            caller: self.caller(&claims)?,
            unknown,
            issued_at: Some(issued_at(token)),
            claims,
        })
    }

    fn read(
        &self,
        headers: &HeaderMap,
        user_header: &str,
        groups_header: Option<&str>,
        separator: char,
    ) -> Result<Option<Proxied>, ProxyError> {
        let Some(user) = only_value(headers, user_header)?.filter(|user| !user.is_empty()) else {
            return Ok(None);
        };
        // Proxies join repeated headers with commas.
        if user.contains(',') {
            return Err(unusable(user_header, "it has a comma, so it may name several people"));
        }
        let mut groups = Vec::new();
        let mut unknown = MissingClaims::default();
        if let Some(header) = groups_header {
            match only_value(headers, header)? {
                Some(list) => groups = split_groups(header, list, separator)?,
                None => unknown.groups = true,
            }
        }
        let claims = Claims::from_iter([
            ("sub".to_owned(), Value::from(user)),
            ("groups".to_owned(), Value::from(groups)),
            ("roles".to_owned(), Value::Array(Vec::new())),
        ]);
        let caller = self.caller(&claims).map_err(|refusal| match refusal {
            TokenRefusal::Claim { claim, reason } => {
                let header = match groups_header {
                    Some(header) if claim == "groups" => header,
                    _ => user_header,
                };
                unusable(header, reason)
            }
            other => SignInError::from(other).into(),
        })?;
        Ok(Some(Proxied { caller, unknown, issued_at: None, claims }))
    }

    fn caller(&self, claims: &Claims) -> Result<Actor, TokenRefusal> {
        Ok(self.settings.caller(claims)?.with_sign_in(SignInMethod::Proxy))
    }
}

/// Returns whether a bearer token has the form of a JWT, which the server's own tokens do not have.
pub fn is_jwt(token: &str) -> bool {
    token.starts_with("ey") && token.matches('.').count() == 2
}

fn token_in<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, ProxyError> {
    let Some(value) = only_value(headers, name)? else { return Ok(None) };
    let token = match value.split_once(' ') {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => token.trim_ascii(),
        _ => value,
    };
    // Clients use this header for other credentials too.
    let is_other = name.eq_ignore_ascii_case("authorization") && !is_jwt(token);
    Ok((!token.is_empty() && !is_other).then_some(token))
}

/// Refuses a repeated header: a proxy that appends its value has also passed on one that the client wrote.
fn only_value<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>, ProxyError> {
    let mut values = headers.get_all(name).into_iter();
    let Some(value) = values.next() else { return Ok(None) };
    if values.next().is_some() {
        return Err(unusable(name, "it is repeated; the proxy must replace it, and send it once"));
    }
    let text = str::from_utf8(value.as_bytes()).map_err(|_| unusable(name, "it is not UTF-8"))?;
    Ok(Some(text.trim_ascii()))
}

fn split_groups<'a>(
    header: &str,
    list: &'a str,
    separator: char,
) -> Result<Vec<&'a str>, ProxyError> {
    let groups = list.split(separator).map(str::trim_ascii).filter(|group| !group.is_empty());
    let groups: Vec<&str> = groups.collect();
    // A policy that forbids something to `CN=guests,DC=corp` would not apply to the parts of that name.
    let is_name_part = |group: &&str| {
        let kind = group.split_once('=').map_or("", |(kind, _)| kind);
        ["ou", "dc", "o"].iter().any(|known| kind.eq_ignore_ascii_case(known))
    };
    if separator == ',' && groups.iter().skip(1).any(is_name_part) {
        let reason = "it has distinguished names, whose commas cannot be told from separators; use a signed token or another separator";
        return Err(unusable(header, reason));
    }
    Ok(groups)
}

fn unusable(name: &str, reason: &'static str) -> ProxyError {
    ProxyError::Header { name: name.to_owned(), reason }
}
