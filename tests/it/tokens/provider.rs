//! An identity provider whose claims the tests choose.

use std::sync::Mutex;
use std::time::{SystemTime, UNIX_EPOCH};

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use crate::access::Guarded;
use crate::harness::ApiHost;

pub(crate) struct Provider {
    host: ApiHost,
    key: EcdsaKeyPair,
    refresh_token: Mutex<Option<String>>,
}

impl Provider {
    /// Starts a provider, and a server at which its people sign in.
    pub(crate) fn with_server(settings: &[&str]) -> (Self, Guarded) {
        let host = ApiHost::start();
        let key = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
        let metadata = json!({
            "issuer": host.url("idp"),
            "authorization_endpoint": host.url("authorize"),
            "token_endpoint": host.url("token"),
            "jwks_uri": host.url("keys"),
            "device_authorization_endpoint": host.url("device"),
        });
        let code = json!({
            "device_code": "d", "user_code": "ABCD", "verification_uri": host.url("confirm"), "expires_in": 600,
        });
        host.set_answer("/device", 200, "", code);
        host.set_answer("/idp/.well-known/openid-configuration", 200, "", metadata);
        // The first byte says that the point is not compressed.
        let (x, y) = key.public_key().as_ref()[1..].split_at(32);
        let published = json!({
            "kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig", "kid": "only",
            "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y),
        });
        host.set_answer("/keys", 200, "", json!({"keys": [published]}));
        let issuer = format!("openid.issuer={}", host.url("idp"));
        let own = [
            issuer.as_str(),
            "openid.client_id=aeterna",
            "openid.allow_private_addresses=true",
            "git.allow_local_paths=true",
        ];
        let guarded = Guarded::start_with(&[&own[..], settings].concat());
        (Self { host, key, refresh_token: Mutex::default() }, guarded)
    }

    /// Returns an ID token that was issued `age` seconds ago.
    pub(crate) fn token(&self, name: &str, groups: &[&str], age: u64) -> String {
        self.sign(&self.claims(name, groups, age))
    }

    /// Returns a token with these claims, which has no groups unless they are given.
    pub(crate) fn token_with(&self, name: &str, more: &Value) -> String {
        let mut claims = self.claims(name, &[], 0);
        let all = claims.as_object_mut().unwrap();
        all.remove("groups");
        all.extend(more.as_object().unwrap().clone());
        self.sign(&claims)
    }

    /// Makes the token endpoint answer with this ID token.
    pub(crate) fn renew_with(&self, id_token: &str) {
        let refresh_token = self.refresh_token.lock().unwrap().clone();
        let answer = json!({"id_token": id_token, "refresh_token": refresh_token});
        self.host.set_answer("/token", 200, "", answer);
    }

    /// Adds this refresh token to the answers that are set from now on.
    pub(crate) fn give_refresh_token(&self, token: &str) {
        *self.refresh_token.lock().unwrap() = Some(token.to_owned());
    }

    /// Makes the token endpoint answer with an OAuth 2.0 error.
    pub(crate) fn refuse(&self, status: u16, error: &str) {
        self.host.set_answer("/token", status, "", json!({"error": error}));
    }

    pub(crate) fn last_token_request(&self) -> String {
        self.host.last_body("/token")
    }

    /// Signs in as a browser does, and returns the session's cookie.
    pub(crate) fn session(
        &self,
        guarded: &Guarded,
        name: &str,
        groups: &[&str],
        age: u64,
    ) -> String {
        self.session_for(guarded, self.claims(name, groups, age))
    }

    /// Like [`Self::session`], with one more claim.
    pub(crate) fn session_with(
        &self,
        guarded: &Guarded,
        name: &str,
        claim: &str,
        value: Value,
    ) -> String {
        let mut claims = self.claims(name, &[], 0);
        claims[claim] = value;
        self.session_for(guarded, claims)
    }

    fn session_for(&self, guarded: &Guarded, mut claims: Value) -> String {
        let started = guarded.send("GET", "/auth/start?to=%2F", "", "");
        let location = started.header("location").unwrap();
        let parameter =
            |name: &str| location.split('&').find_map(|pair| pair.strip_prefix(name)).unwrap();
        let cookie = |header: Option<&str>| header.unwrap().split(';').next().unwrap().to_owned();
        claims["nonce"] = parameter("nonce=").into();
        self.renew_with(&self.sign(&claims));
        let callback = format!("/auth/callback?code=c&state={}", parameter("state="));
        let finished = guarded.send("GET", &callback, &cookie(started.header("set-cookie")), "");
        assert_eq!(finished.status, 303, "{}", finished.text());
        cookie(finished.header("set-cookie"))
    }

    fn claims(&self, name: &str, groups: &[&str], age: u64) -> Value {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        json!({
            "iss": self.host.url("idp"), "aud": "aeterna", "sub": name, "groups": groups,
            "iat": now - age, "exp": now + 3600,
        })
    }

    fn sign(&self, claims: &Value) -> String {
        let header = json!({"alg": "ES256", "kid": "only", "typ": "JWT"});
        let text = [&header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = self.key.sign(&SystemRandom::new(), text.as_bytes()).unwrap();
        format!("{text}.{}", URL_SAFE_NO_PAD.encode(signature))
    }
}
