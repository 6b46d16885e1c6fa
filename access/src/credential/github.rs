//! Tokens of a GitHub App. The app signs a JWT with its private key, and GitHub returns a token for one installation.

use jsonwebtoken::{Algorithm, EncodingKey, Header};
use reqwest::{RequestBuilder, StatusCode};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use url::Url;

use super::exchange::{Exchange, MARGIN, Token};
use super::kind::Credential;
use crate::token::Secret;

/// GitHub accepts a lifetime of ten minutes at most; the rest is a margin for clock skew.
const JWT_LIFETIME_SECONDS: i64 = 8 * 60;
const SKEW: i64 = 60;

#[derive(Serialize)]
struct JwtClaims {
    iat: i64,
    exp: i64,
    iss: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Installation {
    id: Option<u64>,
    /// New URL of a repository that was renamed or transferred.
    url: Option<Url>,
    message: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct InstallationToken {
    token: Option<Secret>,
    #[serde(with = "time::serde::rfc3339::option")]
    expires_at: Option<OffsetDateTime>,
    message: Option<String>,
}

impl Exchange {
    /// Returns a token for the repositories of the owner in `path`.
    pub(super) async fn app_token(
        &self,
        credential: &Credential,
        app: u64,
        api: &Url,
        key: &Secret,
        path: &str,
    ) -> Result<Secret, String> {
        let mut parts = path.trim_matches('/').split('/');
        let Some(owner) = parts.next().filter(|owner| !owner.is_empty()) else {
            return Err(
                "an app has a token for each owner: name one, as in github.com/owner".to_owned()
            );
        };
        let repository = parts.next().map(|name| name.strip_suffix(".git").unwrap_or(name));
        // The cache key includes the time of the last change, so that a replaced secret gets new tokens.
        let changed = credential.changed_at.unix_timestamp_nanos();
        let known = (credential.id, format!("{changed}/{}", owner.to_lowercase()));
        if let Some(token) = self.cached_token(&known) {
            return Ok(token);
        }
        let statement = sign_jwt(app, key)?;
        let ask = |request: RequestBuilder| {
            request.bearer_auth(&statement).header("x-github-api-version", "2022-11-28")
        };
        let installation = match repository {
            Some(repository) => url(api, &["repos", owner, repository, "installation"])?,
            // This path also works for organisations.
            None => url(api, &["users", owner, "installation"])?,
        };
        let (mut status, mut found): (_, Installation) =
            self.send(ask(self.client()?.get(installation))).await?;
        if status.is_redirection()
            && let Some(moved) = found.url.take().filter(|moved| moved.origin() == api.origin())
        {
            (status, found) = self.send(ask(self.client()?.get(moved))).await?;
        }
        let id =
            found.id.ok_or_else(|| refused("the app's installation", status, found.message))?;
        let tokens = url(api, &["app", "installations", &id.to_string(), "access_tokens"])?;
        let (status, given): (_, InstallationToken) =
            self.send(ask(self.client()?.post(tokens))).await?;
        let secret = given.token.ok_or_else(|| refused("a token", status, given.message))?;
        let until = given.expires_at.unwrap_or_else(OffsetDateTime::now_utc) - MARGIN;
        self.cache_token(known, Token { secret: secret.clone(), until });
        Ok(secret)
    }
}

fn sign_jwt(app: u64, key: &Secret) -> Result<String, String> {
    let key = EncodingKey::from_rsa_pem(key.expose().as_bytes());
    let key =
        key.map_err(|_| "the secret is not an RSA private key as GitHub gives it".to_owned())?;
    let now = OffsetDateTime::now_utc().unix_timestamp();
    let claims =
        JwtClaims { iat: now - SKEW, exp: now + JWT_LIFETIME_SECONDS, iss: app.to_string() };
    jsonwebtoken::encode(&Header::new(Algorithm::RS256), &claims, &key)
        .map_err(|_| "the app's key cannot sign".to_owned())
}

fn url(api: &Url, path: &[&str]) -> Result<Url, String> {
    let mut url = api.clone();
    let mut parts = url.path_segments_mut().map_err(|()| "the API's URL has no path".to_owned())?;
    parts.pop_if_empty().extend(path);
    drop(parts);
    Ok(url)
}

fn refused(what: &str, status: StatusCode, message: Option<String>) -> String {
    let message: String = message.unwrap_or_default().chars().take(200).collect();
    format!("GitHub gives no {what}: {status} {message}").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use aeterna_testkit::server::{Response, serve};
    use uuid::Uuid;

    use super::super::kind::{Kind, NewCredential, SecretLocation};
    use super::*;

    /// Starts a fake GitHub on which the repository `old/app` was renamed to `new/app`.
    fn github() -> Url {
        let address = serve(|request| {
            let host = request.header("host");
            let moved = format!(r#"{{"url":"http://{host}/repositories/7/installation"}}"#);
            Some(match request.target.as_str() {
                "/repos/old/app/installation" => Response::new(301, moved),
                "/repositories/7/installation" => Response::new(200, r#"{"id":5}"#),
                "/app/installations/5/access_tokens" => {
                    Response::new(201, r#"{"token":"ghs_16C7e42F292c6912E7"}"#)
                }
                _ => Response::new(404, "{}"),
            })
        });
        format!("http://{}/", address.unwrap()).parse().unwrap()
    }

    #[tokio::test]
    async fn a_renamed_repository_is_followed() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        let mut command = Command::new("ssh-keygen");
        command.args(["-q", "-t", "rsa", "-b", "2048", "-m", "PEM", "-N", "", "-f"]).arg(&file);
        assert!(command.status().unwrap().success());
        let key = Secret::new(std::fs::read_to_string(file).unwrap());
        let api = github();
        let now = OffsetDateTime::now_utc();
        let given = NewCredential {
            prefix: "github.com/old".parse().unwrap(),
            kind: Kind::GithubApp { app_id: 1, api_url: api.clone() },
            secret: SecretLocation::Stored(key.clone()),
            allow_http: false,
            expires_at: None,
        };
        let credential = Credential {
            id: Uuid::now_v7(),
            tenant: "default".to_owned(),
            given,
            created_at: now,
            created_by: String::new(),
            changed_at: now,
            exchanged: None,
        };
        let exchange = Exchange::default();
        let token = exchange.app_token(&credential, 1, &api, &key, "/old/app.git").await;
        assert_eq!(token.unwrap().expose(), "ghs_16C7e42F292c6912E7");
    }
}
