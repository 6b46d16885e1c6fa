//! Sign-in in a terminal with the device flow of RFC 8628. The person confirms a code in any browser.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use url::Url;

use super::Provider;
use super::error::{ProviderError, SignInError};
use super::http::{Http, HttpResponse};
use super::tokens::Login;
use crate::token::Secret;

pub(crate) const GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// Default polling interval in seconds: RFC 8628, section 3.2.
const INTERVAL: u64 = 5;
/// Seconds added to the interval after `slow_down` or a failed connection.
const SLOW_DOWN: u64 = 5;
/// Upper limits in seconds for the provider's polling interval and the lifetime of a code.
const MAX_INTERVAL: u64 = 60;
const MAX_LIFETIME: u64 = 3600;
/// Maximum length of a user code, in bytes.
const MAX_USER_CODE: usize = 64;

/// State of a pending sign-in. It is serialised with its secret, so that any node can poll.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DeviceSignIn {
    /// The person enters `user_code` on this page.
    pub verification_uri: Url,
    /// `verification_uri` with the code filled in.
    pub verification_uri_complete: Option<Url>,
    /// Code that the person compares or types.
    pub user_code: String,
    #[serde(with = "time::serde::timestamp")]
    pub ends_at: OffsetDateTime,
    #[serde(serialize_with = "Secret::serialize_exposed")]
    pub(crate) device_code: Secret,
    /// Seconds between two polls.
    pub(crate) interval: u64,
}

#[derive(Clone, Debug)]
pub enum DeviceLogin {
    /// The person has not confirmed yet; poll again after this time.
    Pending(Duration),
    Complete(Box<Login>),
}

impl DeviceLogin {
    /// Returns the completed sign-in, or else the time until the next poll.
    pub fn into_result(self) -> Result<Login, Duration> {
        match self {
            Self::Pending(interval) => Err(interval),
            Self::Complete(login) => Ok(*login),
        }
    }
}

#[derive(Deserialize)]
struct DeviceCodes {
    device_code: Secret,
    user_code: String,
    // Google's name for the field.
    #[serde(alias = "verification_url")]
    verification_uri: Url,
    #[serde(alias = "verification_url_complete")]
    verification_uri_complete: Option<Url>,
    expires_in: u64,
    interval: Option<u64>,
}

impl Provider {
    pub async fn start_device_sign_in(&self) -> Result<DeviceSignIn, SignInError> {
        let metadata = self.metadata.get().await?;
        let endpoint = metadata.endpoints.device_authorization_endpoint.as_ref();
        let endpoint = endpoint.ok_or(ProviderError::NoDeviceFlow)?;
        let scope = self.settings.scope(metadata.endpoints.scopes_supported.as_deref());
        let answer = self.post_as_client(endpoint, &[("scope", &scope)]).await?;
        Ok(DeviceSignIn::read(&answer, &self.http)?)
    }

    /// Asks the provider once whether the person has confirmed the sign-in.
    ///
    /// # Errors
    /// [`SignInError::Refused`] if the person refuses, and [`SignInError::TimedOut`] once the code has expired.
    pub async fn poll_device_login(
        &self,
        sign_in: &mut DeviceSignIn,
    ) -> Result<DeviceLogin, SignInError> {
        let grant = [("grant_type", GRANT), ("device_code", sign_in.device_code.expose())];
        let request = self.request_tokens(&grant, None);
        let polled = poll(request, sign_in.ends_at, &mut sign_in.interval, |error| match error {
            SignInError::Refused { code, .. } => code.as_str(),
            SignInError::Provider(ProviderError::Unreachable { .. }) => "slow_down",
            _ => "",
        });
        Ok(match polled.await? {
            Some(login) => DeviceLogin::Complete(Box::new(login)),
            None => DeviceLogin::Pending(Duration::from_secs(sign_in.interval)),
        })
    }
}

impl DeviceSignIn {
    pub(crate) fn read(answer: &HttpResponse, http: &Http) -> Result<Self, ProviderError> {
        let codes: DeviceCodes = answer.document()?;
        // The code is printed to a terminal, which interprets control characters.
        let is_printable = codes.user_code.chars().all(|character| !character.is_control());
        if codes.user_code.len() > MAX_USER_CODE || !is_printable {
            return Err(answer.unexpected("an unprintable user code".to_owned()));
        }
        let links = [Some(&codes.verification_uri), codes.verification_uri_complete.as_ref()];
        for link in links.into_iter().flatten() {
            http.check(link)?;
        }
        let lifetime = Duration::from_secs(codes.expires_in.min(MAX_LIFETIME));
        Ok(Self {
            verification_uri: codes.verification_uri,
            verification_uri_complete: codes.verification_uri_complete,
            user_code: codes.user_code,
            ends_at: OffsetDateTime::now_utc() + lifetime,
            device_code: codes.device_code,
            interval: codes.interval.unwrap_or(INTERVAL).clamp(1, MAX_INTERVAL),
        })
    }
}

/// Requests the tokens once, and returns `None` while the sign-in is pending. `code_of` returns an error's OAuth 2.0
/// code, and `slow_down` for an outage, which must not end the sign-in.
pub(crate) async fn poll<T, E: From<SignInError>>(
    request: impl Future<Output = Result<T, E>>,
    ends_at: OffsetDateTime,
    interval: &mut u64,
    code_of: fn(&E) -> &str,
) -> Result<Option<T>, E> {
    if ends_at <= OffsetDateTime::now_utc() {
        return Err(SignInError::TimedOut.into());
    }
    let answer = request.await;
    let slower = match answer.as_ref().err().map(code_of) {
        Some("authorization_pending") => 0,
        Some("slow_down") => SLOW_DOWN,
        Some("expired_token") => return Err(SignInError::TimedOut.into()),
        _ => return answer.map(Some),
    };
    *interval = interval.saturating_add(slower).min(MAX_INTERVAL);
    Ok(None)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::testing::{DEVICE, FakeProvider, TOKENS};
    use super::*;

    fn codes(changes: &Value) -> String {
        let mut codes = json!({
            "device_code": "d1", "user_code": "BCDF-GHJK", "verification_uri": "https://example.com/device",
            "expires_in": 600, "interval": 1,
        });
        for (name, value) in changes.as_object().unwrap() {
            codes[name] = value.clone();
        }
        codes.to_string()
    }

    async fn begin(fake: &FakeProvider) -> (Provider, DeviceSignIn) {
        fake.answer(DEVICE, 200, &codes(&json!({})));
        let provider = fake.provider(|_| {});
        let sign_in = provider.start_device_sign_in().await.unwrap();
        (provider, sign_in)
    }

    async fn pause(provider: &Provider, sign_in: &mut DeviceSignIn) -> u64 {
        match provider.poll_device_login(sign_in).await.unwrap() {
            DeviceLogin::Pending(pause) => pause.as_secs(),
            DeviceLogin::Complete(_) => panic!("signed in without a confirmation"),
        }
    }

    #[tokio::test]
    async fn polling_ends_with_the_confirmation() {
        let fake = FakeProvider::start();
        let (provider, mut sign_in) = begin(&fake).await;
        assert_eq!(sign_in.user_code, "BCDF-GHJK");
        fake.answer(TOKENS, 400, r#"{"error":"authorization_pending"}"#);
        assert_eq!(pause(&provider, &mut sign_in).await, 1);
        fake.answer(TOKENS, 200, &json!({"id_token": fake.token("ann")}).to_string());
        let polled = provider.poll_device_login(&mut sign_in).await.unwrap();
        let DeviceLogin::Complete(done) = polled else { panic!("the sign-in is still pending") };
        assert_eq!(done.caller.principal, "ann");
        let request = fake.requests(TOKENS).remove(0);
        assert_eq!(request.form("grant_type"), GRANT);
        assert_eq!(request.form("device_code"), "d1");
    }

    #[tokio::test]
    async fn slow_down_increases_the_interval_for_good() {
        let fake = FakeProvider::start();
        let (provider, mut sign_in) = begin(&fake).await;
        fake.answer(TOKENS, 400, r#"{"error":"slow_down"}"#);
        assert_eq!(pause(&provider, &mut sign_in).await, 6);
        assert_eq!(pause(&provider, &mut sign_in).await, 11);
        fake.answer(TOKENS, 400, r#"{"error":"authorization_pending"}"#);
        assert_eq!(pause(&provider, &mut sign_in).await, 11);
    }

    #[tokio::test]
    async fn polling_ends_with_a_refusal_or_the_expiry_of_the_code() {
        let fake = FakeProvider::start();
        let (provider, mut sign_in) = begin(&fake).await;
        fake.answer(TOKENS, 400, r#"{"error":"access_denied"}"#);
        let error = provider.poll_device_login(&mut sign_in).await.unwrap_err();
        assert!(matches!(error, SignInError::Refused { .. }), "{error}");
        fake.answer(TOKENS, 400, r#"{"error":"expired_token"}"#);
        let error = provider.poll_device_login(&mut sign_in).await.unwrap_err();
        assert!(matches!(error, SignInError::TimedOut), "{error}");
        sign_in.ends_at = OffsetDateTime::now_utc();
        let asked = fake.requests(TOKENS).len();
        provider.poll_device_login(&mut sign_in).await.unwrap_err();
        assert_eq!(fake.requests(TOKENS).len(), asked);
    }

    #[tokio::test]
    async fn unprintable_codes_and_refused_links_are_not_shown() {
        let fake = FakeProvider::start();
        let provider = fake.provider(|_| {});
        let refused = [
            json!({"user_code": "\u{1b}[2J"}),
            json!({"user_code": "B".repeat(65)}),
            json!({"verification_uri": "file:///etc/passwd"}),
            json!({"verification_uri_complete": "http://example.com/device"}),
        ];
        for changes in refused {
            fake.answer(DEVICE, 200, &codes(&changes));
            provider.start_device_sign_in().await.unwrap_err();
        }
    }

    #[tokio::test]
    async fn the_default_interval_is_five_seconds() {
        let fake = FakeProvider::start();
        fake.answer(DEVICE, 200, &codes(&json!({"interval": null})));
        let sign_in = fake.provider(|_| {}).start_device_sign_in().await.unwrap();
        assert_eq!(sign_in.interval, 5);
    }
}
