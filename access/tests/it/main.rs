//! Tests of sign-in with a real OpenID Connect provider, which `cargo xtask test` starts.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod browser;
mod caller_json;
mod matrix;

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use aeterna_access::SignInMethod;
use aeterna_access::http_client::{self, Route, Trust};
use aeterna_access::oidc::{
    BrowserSignIn, Callback, DeviceLogin, Login, Provider, Settings, SignInError,
};
use aeterna_access::token::Secret;
use aeterna_testkit::services;
use browser::Browser;
use url::Url;

/// The provider accepts any loopback port in redirects.
const REDIRECT: &str = "http://127.0.0.1:8080/auth/callback";
const SECRET: &str = "for-tests-only";
const AUDIENCE: &str = "https://search.example.com";

fn issuer() -> String {
    services::require(services::OPENID)
}

fn provider() -> Provider {
    let mut settings = Settings::new(issuer(), "aeterna");
    settings.client_secret = Some(Secret::new(SECRET));
    settings.scopes = vec!["email".to_owned(), "groups".to_owned()];
    settings.audience = Some(AUDIENCE.to_owned());
    settings.claims.principal = vec!["email".to_owned(), "sub".to_owned()];
    settings.group_roles = [("leads".to_owned(), names(&["lead"]))].into();
    settings.key_refresh_interval = Duration::ZERO;
    Provider::new(settings).unwrap()
}

fn names(names: &[&str]) -> BTreeSet<String> {
    names.iter().copied().map(str::to_owned).collect()
}

/// Signs in through a browser, and returns the provider's answer.
async fn authorize(provider: &Provider, name: &str) -> (BrowserSignIn, Callback) {
    let redirect = Url::parse(REDIRECT).unwrap();
    let (start, sign_in) = provider.start_browser_sign_in(&redirect).await.unwrap();
    let end = Browser::new(&redirect).sign_in(start, name).await;
    assert!(end.as_str().starts_with(REDIRECT), "{end}");
    let query: HashMap<_, _> = end.query_pairs().into_owned().collect();
    (sign_in, serde_json::from_value(serde_json::json!(query)).unwrap())
}

fn client() -> reqwest::Client {
    http_client::builder(Route::Direct, Trust::Default, None).unwrap().build().unwrap()
}

async fn sign_in(provider: &Provider, name: &str) -> Login {
    let (sign_in, callback) = authorize(provider, name).await;
    provider.finish_browser_login(&sign_in, &callback).await.unwrap()
}

#[tokio::test]
async fn a_person_signs_in_through_a_browser() {
    let provider = provider();
    let ann = sign_in(&provider, "ann").await;
    assert_eq!(ann.caller.principal, "ann@example.com");
    assert_eq!(ann.caller.groups, names(&["backend", "leads"]));
    assert_eq!(ann.caller.roles, names(&["lead"]));
    assert_eq!(ann.caller.sign_in, SignInMethod::OpenId);
    let presented = provider.identify(ann.tokens.id_token.expose()).await.unwrap();
    assert_eq!(presented.caller, ann.caller);
    let refreshed = provider.refresh_login(&ann.tokens).await.unwrap();
    assert_eq!(refreshed.caller, ann.caller);
}

#[tokio::test]
async fn a_code_is_good_for_one_sign_in() {
    let provider = provider();
    let (sign_in, callback) = authorize(&provider, "bob").await;
    provider.finish_browser_login(&sign_in, &callback).await.unwrap();
    let error = provider.finish_browser_login(&sign_in, &callback).await.unwrap_err();
    assert!(matches!(error, SignInError::Refused { code, .. } if code == "invalid_grant"));
}

#[tokio::test]
async fn a_device_sign_in_is_confirmed_in_a_browser() {
    let provider = provider();
    let mut device = provider.start_device_sign_in().await.unwrap();
    let answer = provider.poll_device_login(&mut device).await.unwrap();
    assert!(matches!(answer, DeviceLogin::Pending(_)));
    let page = device.verification_uri_complete.clone().unwrap();
    Browser::new(&Url::parse(REDIRECT).unwrap()).sign_in(page, "bob").await;
    match provider.poll_device_login(&mut device).await.unwrap() {
        DeviceLogin::Complete(bob) => {
            assert_eq!(bob.caller.principal, "bob@example.com");
            assert_eq!(bob.caller.groups, names(&["backend"]));
            provider.refresh_login(&bob.tokens).await.unwrap();
        }
        DeviceLogin::Pending(_) => panic!("the provider does not know of the confirmation"),
    }
}

#[tokio::test]
async fn a_service_signs_in_with_a_token_for_this_server() {
    let provider = provider();
    let token = async |audience: &str| {
        let form = [("grant_type", "client_credentials"), ("resource", audience)];
        let request = client().post(format!("{}/token", issuer())).form(&form);
        let response = request.basic_auth("exporter", Some(SECRET)).send().await.unwrap();
        let answer: serde_json::Value =
            serde_json::from_str(&response.text().await.unwrap()).unwrap();
        answer["access_token"].as_str().unwrap().to_owned()
    };
    let exporter = provider.identify(&token(AUDIENCE).await).await.unwrap().caller;
    assert_eq!(exporter.principal, "exporter");
    assert_eq!(exporter.groups, names(&["services"]));
    provider.identify(&token("https://wiki.example.com").await).await.unwrap_err();
}

#[tokio::test]
async fn a_new_key_of_the_provider_is_found_without_a_restart() {
    let provider = provider();
    let before = sign_in(&provider, "ann").await.tokens;
    let rotate = client().post(format!("{}/test/rotate", issuer()));
    assert!(rotate.send().await.unwrap().status().is_success());
    let after = provider.refresh_login(&before).await.unwrap().tokens;
    let key = |token: &Secret| jsonwebtoken::decode_header(token.expose()).unwrap().kid;
    assert_ne!(key(&before.id_token), key(&after.id_token));
    provider.identify(before.id_token.expose()).await.unwrap();
    provider.identify(after.id_token.expose()).await.unwrap();
}
