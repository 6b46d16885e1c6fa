//! Requests to services that exchange a long-lived secret for a token.

use std::collections::HashMap;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::{Client, RequestBuilder, StatusCode};
use serde::de::DeserializeOwned;
use time::OffsetDateTime;
use uuid::Uuid;

use crate::http_client::{self, Route, Trust};
use crate::network::root_cause;
use crate::token::Secret;

const CONNECT_DEADLINE: Duration = Duration::from_secs(5);
const DEADLINE: Duration = Duration::from_secs(10);
const MAX_RESPONSE_BYTES: usize = 256 << 10;
/// A token is replaced this long before it expires, because a fetch takes some time.
pub(super) const MARGIN: time::Duration = time::Duration::minutes(10);
const MAX_TOKENS: usize = 10_000;

/// HTTP client for token exchanges, with this node's cache of tokens.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    client: OnceLock<Client>,
    tokens: Mutex<HashMap<(Uuid, String), Token>>,
}

#[derive(Clone, Debug)]
pub(super) struct Token {
    pub(super) secret: Secret,
    pub(super) until: OffsetDateTime,
}

impl Exchange {
    /// Returns the HTTP client. It follows no redirects, so that a secret reaches only the intended host.
    pub(super) fn client(&self) -> Result<&Client, String> {
        if let Some(client) = self.client.get() {
            return Ok(client);
        }
        let builder = http_client::builder(Route::Environment, Trust::Default, None)?;
        let builder = builder.connect_timeout(CONNECT_DEADLINE).timeout(DEADLINE);
        let client = builder.build().map_err(|error| error.to_string())?;
        Ok(self.client.get_or_init(|| client))
    }

    /// Sends a request and reads the response. Errors never quote the response, which may contain a secret.
    pub(super) async fn send<T: DeserializeOwned>(
        &self,
        request: RequestBuilder,
    ) -> Result<(StatusCode, T), String> {
        let failed = |error: reqwest::Error| root_cause(&error.without_url()).to_string();
        let request = request.header("accept", "application/json");
        let answer = request.send().await.map_err(failed)?;
        let status = answer.status();
        let body = http_client::read_body(answer, MAX_RESPONSE_BYTES).await.map_err(failed)?;
        let body = body.ok_or_else(|| format!("{status}, with over {MAX_RESPONSE_BYTES} bytes"))?;
        let parsed = serde_json::from_slice(&body);
        parsed
            .map(|parsed| (status, parsed))
            .map_err(|_| format!("{status}, without the expected JSON"))
    }

    /// Returns a cached token unless it is about to expire.
    pub(super) fn cached_token(&self, key: &(Uuid, String)) -> Option<Secret> {
        let tokens = self.tokens.lock();
        let token = tokens.get(key)?;
        (token.until > OffsetDateTime::now_utc()).then(|| token.secret.clone())
    }

    pub(super) fn cache_token(&self, key: (Uuid, String), token: Token) {
        let mut tokens = self.tokens.lock();
        if tokens.len() >= MAX_TOKENS {
            let now = OffsetDateTime::now_utc();
            tokens.retain(|_, token| token.until > now);
        }
        if tokens.len() < MAX_TOKENS {
            tokens.insert(key, token);
        }
    }
}
