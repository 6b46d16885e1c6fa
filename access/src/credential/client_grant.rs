//! Access tokens from OAuth 2's client credentials grant (RFC 6749, section 4.4).

use serde::Deserialize;
use time::{Duration, OffsetDateTime};
use url::Url;
use uuid::Uuid;

use super::exchange::{Exchange, MARGIN, Token};
use crate::token::Secret;

/// Upper bound on the lifetime that an issuer states for a token.
const MAX_LIFETIME_SECONDS: i64 = 24 * 3600;

/// Requests and caches the access token of one client.
#[derive(Debug, Default)]
pub struct ClientGrant(Exchange);

#[derive(Deserialize)]
struct Answer {
    access_token: Option<Secret>,
    /// Some issuers send the number as a string.
    #[serde(default)]
    expires_in: serde_json::Value,
    error: Option<String>,
}

impl ClientGrant {
    /// Returns a cached token, or requests one.
    ///
    /// # Errors
    /// A sentence without secrets, if the endpoint cannot be reached or refuses the client.
    pub async fn token(
        &self,
        endpoint: &Url,
        id: &str,
        secret: &Secret,
        scope: &str,
    ) -> Result<Secret, String> {
        if let Some(token) = self.0.cached_token(&Self::key()) {
            return Ok(token);
        }
        let form = [
            ("grant_type", "client_credentials"),
            ("client_id", id),
            ("client_secret", secret.expose()),
            ("scope", scope),
        ];
        let request = self.0.client()?.post(endpoint.clone()).form(&form);
        let (status, answer) = self.0.send::<Answer>(request).await?;
        let secret = match answer.access_token {
            Some(secret) if status.is_success() => secret,
            _ => {
                let code = answer.error.unwrap_or_default();
                let code = code.chars().filter(|c| c.is_ascii_lowercase() || *c == '_').take(40);
                return Err(format!("{status} {}", String::from_iter(code)).trim_end().to_owned());
            }
        };
        let seconds =
            answer.expires_in.as_i64().or_else(|| answer.expires_in.as_str()?.parse().ok());
        let lifetime = Duration::seconds(seconds.unwrap_or(0).clamp(0, MAX_LIFETIME_SECONDS));
        let until = OffsetDateTime::now_utc() + lifetime - MARGIN;
        self.0.cache_token(Self::key(), Token { secret: secret.clone(), until });
        Ok(secret)
    }

    /// Drops the cached token, because a server has refused it.
    pub fn forget(&self) {
        let expired = Token { secret: Secret::new(""), until: OffsetDateTime::UNIX_EPOCH };
        self.0.cache_token(Self::key(), expired);
    }

    fn key() -> (Uuid, String) {
        (Uuid::nil(), String::new())
    }
}
