//! Closes connections of a stopping node after their next response, so that clients switch to other
//! nodes before the remaining connections are cut.

use std::sync::Arc;

use aeterna_node_search::state::ServerState;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Version, header};
use axum::middleware::Next;
use axum::response::Response;

/// Adds `Connection: close` for HTTP/1.1. HTTP/2 has a frame for this purpose.
pub async fn end_connections(
    State(state): State<Arc<ServerState>>,
    request: Request,
    next: Next,
) -> Response {
    let is_http_1 = request.version() <= Version::HTTP_11;
    let mut response = next.run(request).await;
    if is_http_1 && state.stop.asked.is_cancelled() {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}
