//! Sign-in through a browser: authorization code flow with PKCE, `state` and `nonce`.

use serde::{Deserialize, Serialize};
use time::Duration;
use url::Url;

use super::Provider;
use super::error::SignInError;
use super::settings::OFFLINE;
use super::tokens::Login;
use crate::oauth::PendingAuthorization;
use crate::token::Secret;

/// Time that a person has for a sign-in.
pub const BROWSER_DEADLINE: Duration = Duration::minutes(15);

/// Google has no scope `offline_access`. It gives a refresh token only for these parameters.
const GOOGLE: &str = "https://accounts.google.com";
const OFFLINE_AT_GOOGLE: [(&str, &str); 2] = [("access_type", "offline"), ("prompt", "consent")];

/// State of a pending sign-in. Store its JSON in a cookie of the same browser (`HttpOnly`, `Secure`, `SameSite=Lax`):
/// any node can then handle the callback, and a forged callback link fails.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BrowserSignIn {
    #[serde(serialize_with = "Secret::serialize_exposed")]
    nonce: Secret,
    #[serde(flatten)]
    pending: PendingAuthorization,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Callback {
    pub state: Option<Secret>,
    pub code: Option<Secret>,
    pub error: Option<String>,
    pub error_description: Option<String>,
}

impl Provider {
    /// Starts a sign-in. Returns the provider's URL for the browser, and the state to keep until the callback.
    /// `redirect` is the callback's URL as registered at the provider.
    pub async fn start_browser_sign_in(
        &self,
        redirect: &Url,
    ) -> Result<(Url, BrowserSignIn), SignInError> {
        let metadata = self.metadata.get().await?;
        let scope = self.settings.scope(metadata.endpoints.scopes_supported.as_deref());
        let page = metadata.endpoints.authorization_endpoint.clone();
        let (mut url, pending) =
            PendingAuthorization::start(page, &self.settings.client_id, &scope, redirect)?;
        let nonce = Secret::random()?;
        url.query_pairs_mut().append_pair("nonce", nonce.expose());
        if self.settings.issuer == GOOGLE
            && self.settings.scopes.iter().any(|scope| scope == OFFLINE)
        {
            url.query_pairs_mut().extend_pairs(OFFLINE_AT_GOOGLE);
        }
        Ok((url, BrowserSignIn { nonce, pending }))
    }

    pub async fn finish_browser_login(
        &self,
        sign_in: &BrowserSignIn,
        callback: &Callback,
    ) -> Result<Login, SignInError> {
        let grant = sign_in.pending.grant(callback)?;
        self.request_tokens(&grant, Some(sign_in.nonce.expose())).await
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use aws_lc_rs::digest::{SHA256, digest};
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use serde_json::json;
    use time::OffsetDateTime;

    use super::super::error::TokenRefusal;
    use super::super::testing::{FakeProvider, TOKENS};
    use super::*;

    const REDIRECT: &str = "https://search.example.com/auth/callback";

    async fn begin(provider: &Provider) -> (HashMap<String, String>, BrowserSignIn) {
        let redirect = Url::parse(REDIRECT).unwrap();
        let (url, sign_in) = provider.start_browser_sign_in(&redirect).await.unwrap();
        (url.query_pairs().into_owned().collect(), sign_in)
    }

    fn callback(query: &HashMap<String, String>) -> Callback {
        serde_json::from_value(json!({"state": query["state"], "code": "c1"})).unwrap()
    }

    fn answer_with_nonce(fake: &FakeProvider, nonce: &str) {
        let mut claims = fake.claims("ann");
        claims.insert("nonce".to_owned(), json!(nonce));
        fake.answer(TOKENS, 200, &json!({"id_token": fake.sign(&claims)}).to_string());
    }

    #[test]
    fn the_cookie_has_the_format_of_earlier_releases() {
        let cookie = json!({"state": "s", "nonce": "n", "verifier": "v", "redirect": REDIRECT, "ends_at": 7});
        let sign_in: BrowserSignIn = serde_json::from_str(&cookie.to_string()).unwrap();
        assert_eq!(serde_json::to_value(sign_in).unwrap(), cookie);
    }

    #[tokio::test]
    async fn a_code_is_exchanged_with_the_verifier_of_its_challenge() {
        let fake = FakeProvider::start();
        let provider = fake.provider(|_| {});
        let (query, sign_in) = begin(&provider).await;
        assert_eq!(query["scope"], "openid profile email");
        assert_eq!(query["code_challenge_method"], "S256");
        answer_with_nonce(&fake, &query["nonce"]);
        let stored = serde_json::to_string(&sign_in).unwrap();
        let sign_in = serde_json::from_str(&stored).unwrap();
        let done = provider.finish_browser_login(&sign_in, &callback(&query)).await.unwrap();
        assert_eq!(done.caller.principal, "ann");
        let request = fake.requests(TOKENS).remove(0);
        assert_eq!(request.form("code"), "c1");
        assert_eq!(request.form("redirect_uri"), REDIRECT);
        let verifier = digest(&SHA256, request.form("code_verifier").as_bytes());
        assert_eq!(URL_SAFE_NO_PAD.encode(verifier), query["code_challenge"]);
    }

    #[tokio::test]
    async fn a_callback_of_another_sign_in_is_refused() {
        let fake = FakeProvider::start();
        let provider = fake.provider(|_| {});
        let ((query, _), (_, other)) = (begin(&provider).await, begin(&provider).await);
        let error = provider.finish_browser_login(&other, &callback(&query)).await.unwrap_err();
        assert!(matches!(error, SignInError::StateMismatch), "{error}");
        let empty = Callback { state: None, ..callback(&query) };
        provider.finish_browser_login(&other, &empty).await.unwrap_err();
        assert!(fake.requests(TOKENS).is_empty());
    }

    #[tokio::test]
    async fn a_token_of_another_sign_in_is_refused() {
        let fake = FakeProvider::start();
        let provider = fake.provider(|_| {});
        let (query, sign_in) = begin(&provider).await;
        for nonce in ["another", ""] {
            answer_with_nonce(&fake, nonce);
            let error =
                provider.finish_browser_login(&sign_in, &callback(&query)).await.unwrap_err();
            assert!(matches!(error, SignInError::Token(TokenRefusal::Nonce)), "{error}");
        }
    }

    #[tokio::test]
    async fn an_error_in_the_callback_is_reported() {
        let fake = FakeProvider::start();
        let provider = fake.provider(|_| {});
        let (query, sign_in) = begin(&provider).await;
        let error = Some("access_denied".to_owned());
        let callback = Callback { error, code: None, ..callback(&query) };
        let error = provider.finish_browser_login(&sign_in, &callback).await.unwrap_err();
        assert!(matches!(error, SignInError::Refused { code, .. } if code == "access_denied"));
    }

    #[tokio::test]
    async fn a_callback_after_the_deadline_is_refused() {
        let fake = FakeProvider::start();
        let provider = fake.provider(|_| {});
        let (query, mut sign_in) = begin(&provider).await;
        sign_in.pending.ends_at = OffsetDateTime::UNIX_EPOCH;
        let error = provider.finish_browser_login(&sign_in, &callback(&query)).await.unwrap_err();
        assert!(matches!(error, SignInError::TimedOut), "{error}");
    }
}
