//! Identifies the caller of a request by the headers of a proxy that has signed them in.
//!
//! A proxy's plain headers count only from the peer of the connection, so never in a forwarded request. A token of this
//! server outranks them. Groups that a proxy omits are unknown, and never come from its own earlier sign-in.

use std::sync::Arc;

use aeterna_access::oidc::is_jwt;
use aeterna_access::{Actor, SignInMethod};
use aeterna_node_access::{Access, ProxyFailure};
use aeterna_node_telemetry::request::current;
use axum::http::{Extensions, HeaderMap};
use axum::response::{IntoResponse, Response};

use crate::access::{bearer_token, not_signed_in};
use crate::client::{Client, address};
use crate::problem::Problem;

/// Returns the person whom the proxy names, if any, and records a refusal in the audit log.
pub async fn person(
    access: &Access,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Result<Option<Arc<Actor>>, ProxyFailure> {
    let found = identify(access, headers, extensions).await;
    found.inspect_err(|failure| audit_refusal(access, extensions, failure))
}

fn audit_refusal(access: &Access, extensions: &Extensions, failure: &ProxyFailure) {
    if let ProxyFailure::Refused(reason) = failure {
        access.audit_refused_sign_in(SignInMethod::Proxy, address(extensions), reason);
    }
}

async fn identify(
    access: &Access,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Result<Option<Arc<Actor>>, ProxyFailure> {
    if !access.has_proxy() {
        return Ok(None);
    }
    // A request that another node has forwarded has no client here, so its headers name nobody.
    let Some(client) = extensions.get::<Client>() else {
        return Ok(None);
    };
    // The future is large, and without the box every request would copy it.
    Box::pin(access.authenticate_proxied(headers, client.peer, current().request)).await
}

/// Returns the tenant and name of the person whom the proxy names, whether or not they may sign in.
pub async fn person_name(
    access: &Access,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Option<(String, String)> {
    if !access.has_proxy() {
        return None;
    }
    let client = extensions.get::<Client>()?;
    Box::pin(access.proxied_name(headers, client.peer)).await
}

/// Like [`person`], but returns `None` if the request's bearer token decides. A token of this server always does, so
/// that a narrowed or revoked one never gets the permissions of the person who sends it.
pub async fn api_caller(
    access: &Access,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Result<Option<Arc<Actor>>, ProxyFailure> {
    if !access.has_proxy() {
        return Ok(None);
    }
    let token = bearer_token(headers);
    if token.as_deref().is_some_and(|token| !is_jwt(token)) {
        return Ok(None);
    }
    match identify(access, headers, extensions).await {
        Err(failure) if token.is_some() && access.provider().is_some() => {
            tracing::debug!(%failure, "the token may be from the identity provider instead");
            Ok(None)
        }
        found => found.inspect_err(|failure| audit_refusal(access, extensions, failure)),
    }
}

pub fn refused(failure: &ProxyFailure) -> Response {
    tracing::info!(%failure, "a request through the proxy is refused");
    if let ProxyFailure::Unavailable = failure {
        return Problem::unavailable("sign-in-unavailable", failure.to_string()).into_response();
    }
    not_signed_in(failure.to_string())
}
