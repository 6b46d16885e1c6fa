//! GitHub's device flow, for a sign-in in a terminal. The person enters a code in any browser.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use url::Url;

use super::github::GitHub;
use super::grant::Exposed;
use super::{Grant, OAuthError, below};
use crate::oidc::SignInError;
use crate::oidc::device::{GRANT, MAX_INTERVAL, MAX_LIFETIME, SLOW_DOWN};

/// State of a pending sign-in. It is serialised with its secret, so that any node can poll.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PendingDevice {
    /// The person enters `user_code` on this page.
    pub verification_uri: Url,
    pub user_code: String,
    #[serde(with = "time::serde::timestamp")]
    pub ends_at: OffsetDateTime,
    /// Seconds to wait before the next poll. It grows when GitHub asks to slow down or is unavailable.
    pub interval: u64,
    device_code: Exposed,
}

#[derive(Deserialize)]
struct DeviceCodes {
    device_code: Exposed,
    user_code: String,
    verification_uri: Url,
    expires_in: u32,
    interval: u64,
}

impl GitHub {
    pub async fn start_device_sign_in(&self) -> Result<PendingDevice, OAuthError> {
        let client = self.client();
        let form = [("client_id", client.client_id.as_str()), ("scope", client.scope)];
        let url = below(&client.url, "login/device/code");
        let codes: DeviceCodes = client.http.post(&url, &form).await?.json()?;
        let lifetime = Duration::from_secs(MAX_LIFETIME.min(codes.expires_in.into()));
        Ok(PendingDevice {
            verification_uri: codes.verification_uri,
            user_code: codes.user_code,
            ends_at: OffsetDateTime::now_utc() + lifetime,
            interval: codes.interval.clamp(1, MAX_INTERVAL),
            device_code: codes.device_code,
        })
    }

    /// Asks GitHub once whether the person has entered the code. After `None`, ask again at `pending.interval`.
    pub async fn poll_device_sign_in(
        &self,
        pending: &mut PendingDevice,
    ) -> Result<Option<Grant>, OAuthError> {
        if pending.ends_at <= OffsetDateTime::now_utc() {
            return Err(SignInError::TimedOut.into());
        }
        let form = [("grant_type", GRANT), ("device_code", pending.device_code.0.expose())];
        let error = match self.client().request_grant(&form).await {
            Ok(grant) => return Ok(Some(grant)),
            Err(error) => error,
        };
        let slower = match &error {
            OAuthError::Refused { code, .. } => match code.as_str() {
                "authorization_pending" => 0,
                "slow_down" => SLOW_DOWN,
                "expired_token" => return Err(SignInError::TimedOut.into()),
                _ => return Err(error),
            },
            // A lost connection does not end the sign-in.
            OAuthError::Unreachable { .. } | OAuthError::RateLimited { .. } => SLOW_DOWN,
            _ => return Err(error),
        };
        pending.interval = pending.interval.saturating_add(slower).min(MAX_INTERVAL);
        Ok(None)
    }
}
