//! Access tokens of OAuth 2.0.
//!
//! A provider may replace the refresh token at each use, and treat the reuse of an old refresh token as theft. So only
//! one node at a time performs the exchange, and all nodes share the access token.

use std::time::Duration;

use serde::Deserialize;
use time::OffsetDateTime;
use uuid::Uuid;

use super::error::CredentialError;
use super::exchange::MARGIN;
use super::kind::{Credential, Kind, SecretLocation, SharedToken};
use super::store::{IdentityStore, find_by_id};
use crate::token::Secret;

/// Time after which other nodes stop waiting for the node that exchanges the token.
const CLAIM_TIMEOUT: time::Duration = time::Duration::seconds(30);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Number of polls while waiting. Together they take longer than [`CLAIM_TIMEOUT`].
const MAX_POLLS: usize = 160;
/// Lifetime of an access token in seconds if the provider does not state it.
const DEFAULT_LIFETIME_SECONDS: i64 = 3600;

#[derive(Default, Deserialize)]
#[serde(default)]
struct TokenResponse {
    access_token: Option<Secret>,
    refresh_token: Option<Secret>,
    expires_in: Option<i64>,
    error: Option<String>,
}

/// State of the access token when a node needs it.
enum TokenState {
    Token(Secret),
    /// Another node is requesting the token.
    Pending,
    /// This node must request the token, with this credential.
    Claimed(Box<Credential>),
}

impl IdentityStore {
    /// Exchanges the refresh token first, unless a node has stored a valid access token.
    pub(super) async fn access_token(&self, id: Uuid) -> Result<Secret, String> {
        for _ in 0..MAX_POLLS {
            match self.claim(id).await.map_err(|error| error.to_string())? {
                TokenState::Token(token) => return Ok(token),
                TokenState::Pending => tokio::time::sleep(POLL_INTERVAL).await,
                TokenState::Claimed(credential) => return self.refresh(&credential).await,
            }
        }
        Err("another node has not finished refreshing the access token".to_owned())
    }

    async fn claim(&self, id: Uuid) -> Result<TokenState, CredentialError> {
        let look = |one: &Credential| match &one.exchanged {
            Some(SharedToken { until, .. }) if *until <= OffsetDateTime::now_utc() => None,
            Some(SharedToken { token: Some(token), .. }) => Some(TokenState::Token(token.clone())),
            Some(SharedToken { token: None, .. }) => Some(TokenState::Pending),
            None => None,
        };
        let newest = self.usable(Duration::ZERO).await?;
        let one = newest.credentials.iter().find(|one| one.id == id);
        let one = one.ok_or_else(|| CredentialError::NotFound(id.to_string()))?;
        if let Some(found) = look(one) {
            return Ok(found);
        }
        self.change(|credentials| {
            let one = find_by_id(credentials, &one.tenant, id)?;
            Ok(look(one).unwrap_or_else(|| {
                let until = OffsetDateTime::now_utc() + CLAIM_TIMEOUT;
                one.exchanged = Some(SharedToken { token: None, until });
                TokenState::Claimed(Box::new(one.clone()))
            }))
        })
        .await
    }

    async fn refresh(&self, credential: &Credential) -> Result<Secret, String> {
        let answer = self.request_token(credential).await;
        let now = OffsetDateTime::now_utc();
        let kept = self.change(|credentials| {
            let one = find_by_id(credentials, &credential.tenant, credential.id)?;
            // The credential was replaced in the meantime, so this token does not belong to it.
            if one.changed_at != credential.changed_at {
                return Ok(());
            }
            one.exchanged = None;
            if let Ok((token, seconds, refresh)) = &answer {
                // Subtracting the margin would leave no time for a token that lasts only a few minutes, so such a token
                // is used for half of its lifetime.
                let lasts = time::Duration::seconds(*seconds);
                let until = now + (lasts - MARGIN).max(lasts / 2);
                one.exchanged = Some(SharedToken { token: Some(token.clone()), until });
                if let Some(refresh) = refresh {
                    one.given.secret = SecretLocation::Stored(refresh.clone());
                }
            }
            Ok(())
        });
        kept.await.map_err(|error| error.to_string())?;
        answer.map(|(token, ..)| token)
    }

    /// Exchanges the refresh token. Returns the access token, its lifetime in seconds, and a new refresh token if the
    /// provider replaced it.
    async fn request_token(
        &self,
        credential: &Credential,
    ) -> Result<(Secret, i64, Option<Secret>), String> {
        let (Kind::OAuth { token_url, client_id, client_secret }, SecretLocation::Stored(refresh)) =
            (&credential.given.kind, &credential.given.secret)
        else {
            return Err("it is not an OAuth credential".to_owned());
        };
        let mut form = vec![
            ("grant_type", "refresh_token"),
            ("refresh_token", refresh.expose()),
            ("client_id", client_id),
        ];
        form.extend(client_secret.as_ref().map(|secret| ("client_secret", secret.expose())));
        let request = self.exchange.client()?.post(token_url.clone()).form(&form);
        let (status, answer): (_, TokenResponse) = self.exchange.send(request).await?;
        let lasts =
            answer.expires_in.filter(|seconds| *seconds > 0).unwrap_or(DEFAULT_LIFETIME_SECONDS);
        match answer.access_token {
            Some(token) if status.is_success() => Ok((token, lasts, answer.refresh_token)),
            _ => {
                let error: String = answer.error.unwrap_or_default().chars().take(100).collect();
                Err(format!("the provider refuses the refresh token: {status} {error}")
                    .trim_end()
                    .to_owned())
            }
        }
    }
}
