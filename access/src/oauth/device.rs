//! GitHub's device flow, for a sign-in in a terminal. The person enters a code in any browser.

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use url::Url;

use super::github::GitHub;
use super::grant::Exposed;
use super::{Grant, OAuthError, below};
use crate::oidc::device::{DeviceSignIn, GRANT, poll};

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

impl GitHub {
    pub async fn start_device_sign_in(&self) -> Result<PendingDevice, OAuthError> {
        let client = self.client();
        let url = below(&client.url, "login/device/code");
        let answer = client.post(&url, &[("scope", client.scope)]).await?;
        let DeviceSignIn { verification_uri, user_code, ends_at, interval, device_code, .. } =
            DeviceSignIn::read(&answer, &client.http)?;
        let device_code = Exposed(device_code);
        Ok(PendingDevice { verification_uri, user_code, ends_at, interval, device_code })
    }

    /// Asks GitHub once whether the person has entered the code. After `None`, ask again at `pending.interval`.
    pub async fn poll_device_sign_in(
        &self,
        pending: &mut PendingDevice,
    ) -> Result<Option<Grant>, OAuthError> {
        let form = [("grant_type", GRANT), ("device_code", pending.device_code.0.expose())];
        let request = self.client().request_grant(&form);
        poll(request, pending.ends_at, &mut pending.interval, |error| match error {
            OAuthError::Refused { code, .. } => code.as_str(),
            OAuthError::Unreachable { .. } | OAuthError::RateLimited { .. } => "slow_down",
            _ => "",
        })
        .await
    }
}
