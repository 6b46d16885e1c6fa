//! Secrets and sign-ins that must not give more than the act that made them.

mod claims;
mod destinations;
pub(crate) mod forge_form;
mod lists;

use serde_json::Value;

use crate::access::{Guarded, signed};
use crate::harness::Reply;

fn get(guarded: &Guarded, token: &str, path: &str) -> Reply {
    signed("GET", &format!("/api/v1/{path}"), token).send(guarded.server.address)
}

/// Sends a request that must succeed.
#[track_caller]
fn send(guarded: &Guarded, token: &str, method: &str, path: &str, body: &Value) -> Value {
    let request = signed(method, &format!("/api/v1/{path}"), token).json(body);
    let reply = request.send(guarded.server.address);
    assert!(reply.status < 300, "{method} {path}: {}", reply.text());
    reply.json()
}

/// Creates an API token, and returns its secret.
#[track_caller]
fn create_token(guarded: &Guarded, creator: &str, mut request: Value) -> String {
    request["description"] = "for a test".into();
    send(guarded, creator, "POST", "tokens", &request)["secret"].as_str().unwrap().to_owned()
}
