//! Settings for the OpenID Connect provider: client, claims and roles, with their validation.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use jsonwebtoken::{Algorithm, AlgorithmFamily};
use url::Url;

use crate::network::AddressPolicy;
use crate::token::Secret;

pub(crate) const KEY_REFRESH_INTERVAL: Duration = Duration::from_secs(10);
pub const CLOCK_SKEW: Duration = Duration::from_secs(60);
/// Upper limit of the clock skew. A larger skew would keep expired tokens valid for too long.
pub const MAX_CLOCK_SKEW: Duration = Duration::from_secs(300);

/// Scope that many providers require for refresh tokens.
pub(super) const OFFLINE: &str = "offline_access";

#[derive(Clone, Debug)]
pub struct Settings {
    /// Issuer URL, identical to `issuer` in the provider's discovery document.
    pub issuer: String,
    pub client_id: String,
    /// Client secret; `None` for a public client.
    pub client_secret: Option<Secret>,
    /// File with the client secret, read for each use. It takes precedence over [`Settings::client_secret`].
    pub client_secret_file: Option<PathBuf>,
    pub client_authentication: ClientAuthentication,
    /// Scopes besides `openid`. Many providers require `offline_access` for refresh tokens and `groups` for groups.
    pub scopes: Vec<String>,
    /// Audience of access tokens for this server; `None` accepts only ID tokens.
    pub audience: Option<String>,
    pub claims: ClaimNames,
    /// Tenant of tokens without a tenant claim. If this is `None` and [`ClaimNames::tenant`] is set, such tokens are
    /// refused.
    pub default_tenant: Option<String>,
    /// Roles of all callers from this provider.
    pub default_roles: BTreeSet<String>,
    /// Additional roles for the members of each group.
    pub group_roles: BTreeMap<String, BTreeSet<String>>,
    /// Tolerated difference between the provider's clock and this server's.
    pub clock_skew: Duration,
    pub algorithms: Vec<Algorithm>,
    /// Allows a provider with a private address. This also enables the proxy of `HTTPS_PROXY`, which resolves names
    /// itself.
    pub allow_private_addresses: bool,
    /// Shortest time between two fetches of the provider's keys.
    pub key_refresh_interval: Duration,
}

/// Names of claims. Dots lead into nested claims, as in `realm_access.roles`, and can be part of a name at any level.
#[derive(Clone, Debug)]
pub struct ClaimNames {
    /// Claims that may hold the principal's name; the first claim that the token has is used. `sub` is unique and never
    /// reassigned. `email` and `preferred_username` are readable in policies, but only safe if people cannot change
    /// them at the provider.
    pub principal: Vec<String>,
    /// Claim with the tenant; `None` puts everyone into the default tenant.
    pub tenant: Option<String>,
    /// Claim with roles: a string or a list.
    pub roles: String,
    /// Claim with groups: a string or a list.
    pub groups: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientAuthentication {
    /// `client_secret_basic`: in the header `Authorization`.
    #[default]
    Basic,
    /// `client_secret_post`: in the request body.
    Post,
}

#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    #[error("invalid issuer {issuer:?}: {reason}")]
    Issuer { issuer: String, reason: String },
    #[error("the client id is empty; register this server at the provider to get one")]
    ClientId,
    #[error("the list of principal claims is empty; every provider has `sub`")]
    Principal,
    #[error(
        "allow at least one algorithm, and only asymmetric ones such as RS256, PS256, ES256 or EdDSA"
    )]
    Algorithms,
    #[error("the clock skew is over {MAX_CLOCK_SKEW:?}; synchronise the clocks")]
    ClockSkew,
    /// The HTTP client cannot start, for instance without the system's CA certificates.
    #[error("cannot create an HTTP client for the provider: {0}")]
    Client(String),
}

impl Default for ClaimNames {
    fn default() -> Self {
        Self {
            principal: vec!["sub".to_owned()],
            tenant: None,
            roles: "roles".to_owned(),
            groups: "groups".to_owned(),
        }
    }
}

impl Settings {
    /// Returns the defaults, which have no client secret.
    pub fn new(issuer: impl Into<String>, client_id: impl Into<String>) -> Self {
        Self {
            issuer: issuer.into(),
            client_id: client_id.into(),
            client_secret: None,
            client_secret_file: None,
            client_authentication: ClientAuthentication::default(),
            scopes: vec!["profile".to_owned(), "email".to_owned()],
            audience: None,
            claims: ClaimNames::default(),
            default_tenant: None,
            default_roles: BTreeSet::new(),
            group_roles: BTreeMap::new(),
            clock_skew: CLOCK_SKEW,
            algorithms: [
                AlgorithmFamily::Rsa.algorithms(),
                AlgorithmFamily::Ec.algorithms(),
                AlgorithmFamily::Ed.algorithms(),
            ]
            .concat(),
            allow_private_addresses: false,
            key_refresh_interval: KEY_REFRESH_INTERVAL,
        }
    }

    /// Validates the settings and returns their address policy.
    pub(super) fn check(&self) -> Result<AddressPolicy, SettingsError> {
        let refused =
            |reason: String| SettingsError::Issuer { issuer: self.issuer.clone(), reason };
        let issuer = Url::parse(&self.issuer).map_err(|error| refused(error.to_string()))?;
        if issuer.query().is_some() || issuer.fragment().is_some() {
            return Err(refused("an issuer URL must not have a query or a fragment".to_owned()));
        }
        let policy = AddressPolicy::of_provider(&issuer, self.allow_private_addresses);
        policy.check_url(&issuer).map_err(|error| refused(error.to_string()))?;
        self.check_rules().map(|()| policy)
    }

    /// Validates the settings by which tokens are verified, except for the issuer.
    pub(super) fn check_rules(&self) -> Result<(), SettingsError> {
        if self.client_id.is_empty() {
            return Err(SettingsError::ClientId);
        }
        if self.claims.principal.is_empty() {
            return Err(SettingsError::Principal);
        }
        let is_symmetric = |algorithm: &Algorithm| algorithm.family() == AlgorithmFamily::Hmac;
        if self.algorithms.is_empty() || self.algorithms.iter().any(is_symmetric) {
            return Err(SettingsError::Algorithms);
        }
        if self.clock_skew > MAX_CLOCK_SKEW {
            return Err(SettingsError::ClockSkew);
        }
        Ok(())
    }

    /// Returns the value of the `scope` parameter. `supported` lists the scopes that the provider publishes.
    pub(super) fn scope(&self, supported: Option<&[String]>) -> String {
        // GitLab and Google refuse `offline_access`, and publish which scopes they support. Other scopes are always
        // sent, because a provider's list may be incomplete.
        let is_refused = |scope: &str| {
            scope == OFFLINE
                && supported.is_some_and(|supported| !supported.iter().any(|one| one == OFFLINE))
        };
        let others = self.scopes.iter().filter(|scope| *scope != "openid" && !is_refused(scope));
        std::iter::once("openid").chain(others.map(String::as_str)).collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(change: impl FnOnce(&mut Settings)) -> String {
        let mut settings = Settings::new("https://login.example.com", "aeterna");
        settings.check().unwrap();
        change(&mut settings);
        settings.check().unwrap_err().to_string()
    }

    #[test]
    fn an_issuer_is_an_https_url_or_a_loopback_address() {
        for issuer in ["http://127.0.0.1:4444", "http://[::1]:4444/realm", "http://localhost:4444"]
        {
            Settings::new(issuer, "aeterna").check().unwrap();
        }
        let issuers = [
            "",
            "login.example.com",
            "http://login.example.com",
            "ftp://login.example.com",
            "https://ann:secret@login.example.com",
            "https://login.example.com/?realm=acme",
            "https://10.0.0.1",
        ];
        for issuer in issuers {
            let problem = problem(|settings| settings.issuer = issuer.to_owned());
            assert!(problem.contains("invalid issuer"), "{problem}");
        }
    }

    #[test]
    fn symmetric_algorithms_are_refused() {
        problem(|settings| settings.algorithms.clear());
        problem(|settings| settings.algorithms.push(Algorithm::HS256));
    }

    #[test]
    fn a_missing_client_id_or_principal_claim_and_a_large_clock_skew_are_refused() {
        problem(|settings| settings.client_id.clear());
        problem(|settings| settings.claims.principal.clear());
        problem(|settings| settings.clock_skew = Duration::from_secs(3600));
    }

    #[test]
    fn the_scope_openid_is_requested_once() {
        let mut settings = Settings::new("https://login.example.com", "aeterna");
        settings.scopes = vec!["groups".to_owned(), "openid".to_owned()];
        assert_eq!(settings.scope(None), "openid groups");
    }

    #[test]
    fn offline_access_is_requested_unless_the_provider_does_not_publish_it() {
        let mut settings = Settings::new("https://login.example.com", "aeterna");
        settings.scopes = vec!["groups".to_owned(), OFFLINE.to_owned()];
        let supported = ["openid", "email", OFFLINE].map(str::to_owned);
        assert_eq!(settings.scope(None), "openid groups offline_access");
        assert_eq!(settings.scope(Some(&supported)), "openid groups offline_access");
        assert_eq!(settings.scope(Some(&supported[..2])), "openid groups");
    }
}
