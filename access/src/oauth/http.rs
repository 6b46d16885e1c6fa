//! Requests to a forge. They go to allowed addresses only, follow no redirects, and have limits for time and size.

use std::sync::Arc;

use reqwest::header::{ACCEPT, HeaderMap};
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use url::Url;

use super::OAuthError;
use crate::network::{AddressPolicy, RefusedUrl, SystemResolver, root_cause};
use crate::oidc::{checked_client, quoted};
use crate::token::Secret;

/// A page of 100 teams repeats their organisation 100 times, and takes about 300 KB.
const MAX_RESPONSE_BYTES: usize = 4 << 20;

pub(super) struct Http(Client);

/// A response with a status below 500 that reports no rate limit.
pub(super) struct Answer {
    url: String,
    pub status: StatusCode,
    headers: HeaderMap,
    body: Vec<u8>,
}

/// The explanation in a refusal of an API or an OAuth endpoint.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Explanation {
    message: String,
    error: String,
    error_description: String,
}

impl Http {
    pub fn new(policy: AddressPolicy) -> Result<Self, OAuthError> {
        checked_client(policy, Arc::new(SystemResolver)).map(Self).map_err(OAuthError::Client)
    }

    pub async fn get(&self, url: &Url, access_token: &Secret) -> Result<Answer, OAuthError> {
        let answer = send(url, self.0.get(url.clone()).bearer_auth(access_token.expose())).await?;
        match answer.status {
            StatusCode::UNAUTHORIZED => Err(OAuthError::Revoked),
            _ => Ok(answer),
        }
    }

    /// Posts a form to an OAuth endpoint. GitHub reports its errors with status 200.
    pub async fn post(&self, url: &Url, form: &[(&str, &str)]) -> Result<Answer, OAuthError> {
        let answer = send(url, self.0.post(url.clone()).form(form)).await?;
        let Explanation { error, error_description, .. } = answer.explanation();
        if error.is_empty() {
            return Ok(answer);
        }
        Err(OAuthError::Refused { code: quoted(&error), description: quoted(&error_description) })
    }
}

async fn send(url: &Url, request: RequestBuilder) -> Result<Answer, OAuthError> {
    let failed = |error: reqwest::Error| {
        let cause = root_cause(&error);
        match cause.downcast_ref::<RefusedUrl>() {
            Some(refused) => OAuthError::Url(refused.clone()),
            None => OAuthError::Unreachable { url: url.to_string(), reason: cause.to_string() },
        }
    };
    // Without this header, GitHub's OAuth endpoints answer with a form.
    let mut response = request.header(ACCEPT, "application/json").send().await.map_err(failed)?;
    let (url, status) = (url.to_string(), response.status());
    if status.is_server_error() {
        return Err(OAuthError::Unreachable { url, reason: status.to_string() });
    }
    let mut answer = Answer { url, status, headers: response.headers().clone(), body: Vec::new() };
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        if answer.body.len() + chunk.len() > MAX_RESPONSE_BYTES {
            return Err(answer.unexpected(format!("more than {MAX_RESPONSE_BYTES} bytes")));
        }
        answer.body.extend_from_slice(&chunk);
    }
    if answer.is_rate_limited() {
        return Err(OAuthError::RateLimited { url: answer.url });
    }
    if status == StatusCode::FORBIDDEN && answer.message().contains("account was suspended") {
        return Err(OAuthError::AccountRefused(answer.message()));
    }
    Ok(answer)
}

impl Answer {
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// Reads the body of a successful response.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, OAuthError> {
        let status = self.status;
        if status.is_redirection() {
            return Err(self.unexpected(format!("{status}; redirects are not followed")));
        }
        if !status.is_success() {
            return Err(self.unexpected(format!("{status} {}", self.message())));
        }
        serde_json::from_slice(&self.body).map_err(|error| {
            // The error's own text may quote secrets from the body.
            self.unexpected(format!("unexpected JSON at {}:{}", error.line(), error.column()))
        })
    }

    /// Returns the API's reason for a refusal, which may be empty.
    pub fn message(&self) -> String {
        quoted(&self.explanation().message)
    }

    pub fn unexpected(&self, reason: impl Into<String>) -> OAuthError {
        OAuthError::Unexpected { url: self.url.clone(), reason: reason.into() }
    }

    fn explanation(&self) -> Explanation {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    /// GitHub also uses status 403 for its rate limits, and names a secondary limit only in the message.
    fn is_rate_limited(&self) -> bool {
        self.status == StatusCode::TOO_MANY_REQUESTS
            || self.status == StatusCode::FORBIDDEN
                && (self.header("x-ratelimit-remaining") == Some("0")
                    || self.header("retry-after").is_some()
                    || self.message().contains("rate limit"))
    }
}
