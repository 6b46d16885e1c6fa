//! The OAuth 2.0 client with which people prove their account at a forge: authorization code flow with PKCE and `state`.
//!
//! [`OAuthClient::authorize`] returns the forge's page for the browser, [`OAuthClient::exchange`] turns the callback into
//! a [`Grant`], and [`OAuthClient::account`] asks whose it is. [`github`] builds a sign-in on this.

mod code;
mod device;
mod error;
pub mod github;
mod grant;
mod http;
mod memberships;

use std::path::PathBuf;
use std::sync::Arc;

use serde::Deserialize;
use time::{Duration, OffsetDateTime};
use url::Url;

pub use self::code::PendingAuthorization;
pub use self::error::OAuthError;
pub use self::grant::Grant;
use self::grant::{Exposed, Tokens};
use crate::network::{AddressPolicy, SystemResolver};
use crate::oidc::http::Http;
use crate::oidc::{Callback, read_client_secret};
use crate::token::Secret;

const MAX_LOGIN_BYTES: usize = 255;
/// A page of 100 teams repeats their organisation 100 times, and takes about 300 KB.
const MAX_RESPONSE_BYTES: usize = 4 << 20;

/// The kind of forge, which decides the paths and scopes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    GitHub,
    GitLab,
    /// Gitea and Forgejo.
    Gitea,
}

#[derive(Clone, Debug)]
pub enum ClientSecret {
    Value(Secret),
    /// A file that is read for each use, so that the secret can be replaced without a restart.
    File(PathBuf),
}

pub struct OAuthClient {
    dialect: Dialect,
    url: Url,
    api: Url,
    client_id: String,
    secret: ClientSecret,
    scope: &'static str,
    http: Http,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForgeAccount {
    /// The forge's id of the account. Unlike the login name, it never passes to someone else.
    pub id: u64,
    pub login: String,
}

#[derive(Deserialize)]
struct TokenResponse {
    access_token: Exposed,
    refresh_token: Option<Exposed>,
    /// Lifetime of the access token in seconds.
    expires_in: Option<u32>,
    scope: Option<String>,
}

#[derive(Deserialize)]
struct User {
    id: u64,
    login: Option<String>,
    /// GitLab's name for the login name. Gitea sends both.
    username: Option<String>,
}

impl OAuthClient {
    /// Checks the forge's URL without contacting it. `url` is the root of its pages, such as `https://github.com`.
    pub fn new(
        dialect: Dialect,
        url: &Url,
        client_id: &str,
        secret: ClientSecret,
        policy: AddressPolicy,
    ) -> Result<Self, OAuthError> {
        policy.check_url(url)?;
        let scope = match dialect {
            Dialect::GitHub => "",
            Dialect::GitLab => "read_user",
            Dialect::Gitea => "read:user",
        };
        let mut http = Http::new(policy, Arc::new(SystemResolver)).map_err(OAuthError::Client)?;
        http.max_response_bytes = MAX_RESPONSE_BYTES;
        Ok(Self {
            dialect,
            url: url.clone(),
            api: api_root(dialect, url),
            client_id: client_id.to_owned(),
            secret,
            scope,
            http,
        })
    }

    pub fn url(&self) -> &Url {
        &self.url
    }

    /// Returns the forge's page for the browser, and the state to keep until the callback. `redirect` is the callback's
    /// URL as registered at the forge.
    pub fn authorize(&self, redirect: &Url) -> Result<(Url, PendingAuthorization), OAuthError> {
        let page = match self.dialect {
            Dialect::GitHub | Dialect::Gitea => below(&self.url, "login/oauth/authorize"),
            Dialect::GitLab => below(&self.url, "oauth/authorize"),
        };
        Ok(PendingAuthorization::start(page, &self.client_id, self.scope, redirect)?)
    }

    /// Checks that a callback belongs to the pending authorisation, and exchanges its code.
    pub async fn exchange(
        &self,
        pending: &PendingAuthorization,
        callback: &Callback,
    ) -> Result<Grant, OAuthError> {
        let mut form = pending.grant(callback)?.to_vec();
        let secret = self.secret.read()?;
        form.push(("client_secret", secret.expose()));
        self.request_grant(&form).await
    }

    /// Replaces a grant that expires. The forge then refuses the old tokens.
    pub async fn renew(&self, grant: &Grant) -> Result<Grant, OAuthError> {
        let refresh_token = grant.0.refresh_token.as_ref().ok_or(OAuthError::Revoked)?;
        let secret = self.secret.read()?;
        let form = [
            ("grant_type", "refresh_token"),
            ("client_secret", secret.expose()),
            ("refresh_token", refresh_token.0.expose()),
        ];
        let mut renewed = self.request_grant(&form).await?;
        // RFC 6749, section 5.1: a response need not repeat unchanged scopes.
        if renewed.0.scope.is_empty() {
            renewed.0.scope.clone_from(&grant.0.scope);
        }
        Ok(renewed)
    }

    /// Asks the forge whose grant this is.
    pub async fn account(&self, grant: &Grant) -> Result<ForgeAccount, OAuthError> {
        let answer = self.get(grant, &below(&self.api, "user")).await?;
        // A refusal without the API's message comes from a firewall or proxy, and says nothing about the account.
        if answer.status == reqwest::StatusCode::FORBIDDEN && !answer.message().is_empty() {
            return Err(OAuthError::AccountRefused(answer.message()));
        }
        let User { id, login, username } = answer.document()?;
        let is_usable = |login: &String| {
            (1..=MAX_LOGIN_BYTES).contains(&login.len()) && !login.contains(char::is_control)
        };
        let login = login.or(username).filter(is_usable);
        let login = login.ok_or_else(|| answer.unexpected("it has no usable login name".into()))?;
        Ok(ForgeAccount { id, login })
    }

    async fn request_grant(&self, form: &[(&str, &str)]) -> Result<Grant, OAuthError> {
        let url = match self.dialect {
            Dialect::GitHub | Dialect::Gitea => below(&self.url, "login/oauth/access_token"),
            Dialect::GitLab => below(&self.url, "oauth/token"),
        };
        let asked_at = OffsetDateTime::now_utc();
        let response: TokenResponse = self.post(&url, form).await?.document()?;
        let end = |seconds: u32| asked_at + Duration::seconds(seconds.into());
        Ok(Grant(Tokens {
            access_token: response.access_token,
            refresh_token: response.refresh_token,
            expires_at: response.expires_in.map(end),
            scope: response.scope.unwrap_or_default(),
        }))
    }
}

impl ClientSecret {
    fn read(&self) -> Result<Secret, OAuthError> {
        match self {
            Self::Value(secret) => Ok(secret.clone()),
            Self::File(path) => Ok(read_client_secret(path)?),
        }
    }
}

fn api_root(dialect: Dialect, url: &Url) -> Url {
    let host = url.host_str().unwrap_or_default();
    // GitHub's own servers have their API on another host: github.com, and the enterprises below ghe.com.
    let is_hosted = host == "github.com" || host.ends_with(".ghe.com");
    match dialect {
        Dialect::GitHub => match Url::parse(&format!("https://api.{host}")) {
            Ok(api) if is_hosted => api,
            _ => below(url, "api/v3"),
        },
        Dialect::GitLab => below(url, "api/v4"),
        Dialect::Gitea => below(url, "api/v1"),
    }
}

/// Appends a path to a URL, whether or not that ends with a slash.
fn below(root: &Url, path: &str) -> Url {
    let mut url = root.clone();
    url.set_path(&format!("{}/{path}", root.path().trim_end_matches('/')));
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_forge_has_its_api() {
        for (dialect, url, expected) in [
            (Dialect::GitHub, "https://github.com", "https://api.github.com/user"),
            (Dialect::GitHub, "https://acme.ghe.com/", "https://api.acme.ghe.com/user"),
            (Dialect::GitHub, "https://git.test:8443", "https://git.test:8443/api/v3/user"),
            (Dialect::GitLab, "https://git.test/lab", "https://git.test/lab/api/v4/user"),
            (Dialect::Gitea, "https://git.test/tea/", "https://git.test/tea/api/v1/user"),
        ] {
            let api = api_root(dialect, &Url::parse(url).unwrap());
            assert_eq!(below(&api, "user").as_str(), expected);
        }
    }
}
