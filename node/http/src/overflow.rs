//! Connections beyond the limit. They serve only probes, metrics and the shutdown request; all
//! other requests get a 503. Otherwise a node would seem dead while clients occupy all connections.

use aeterna_node_request::problem::Problem;
use axum::extract::Request;
use axum::http::{HeaderValue, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

#[derive(Clone, Copy, Debug)]
pub struct OverLimit;

const EXEMPT_PATHS: [&str; 4] = ["/livez", "/readyz", "/metrics", "/internal/shutdown"];

/// Answers 503 on an over-limit connection unless the path is exempt, and closes the connection after one response.
pub async fn shed(request: Request, next: Next) -> Response {
    if request.extensions().get::<OverLimit>().is_none() {
        return next.run(request).await;
    }
    let mut response = match EXEMPT_PATHS.contains(&request.uri().path()) {
        true => next.run(request).await,
        false => Problem::unavailable(
            "too-many-connections",
            "the node has reached its connection limit (`http.max_connections`); try again in a moment",
        )
        .into_response(),
    };
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}
