//! The router that is served while the node starts.

use std::sync::Arc;

use aeterna_node_request::problem::{self, Problem};
use aeterna_node_service::starting::Starting;
use axum::extract::{Extension, Request, State};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::{Next, from_fn, from_fn_with_state, map_response};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};

use super::context;
use super::guard::{Guard, guard};
use super::health::{Alive, stop_by};
use super::listener::Peer;

/// Serves the liveness probe, and refuses everything else with 503.
pub fn router(starting: Arc<Starting>, guarded: Guard) -> Router {
    Router::new()
        .route("/livez", get(live))
        .route("/internal/shutdown", post(shutdown))
        .fallback(refused)
        .layer(from_fn_with_state(guarded, guard))
        .layer(from_fn(finished))
        .layer(map_response(context::with_safe_headers))
        .with_state(starting)
}

pub(super) async fn live(State(starting): State<Arc<Starting>>) -> Json<Alive> {
    Json(Alive::since(starting.started, &starting.node))
}

pub(super) async fn refused(State(starting): State<Arc<Starting>>) -> Response {
    Problem::unavailable("not-ready", starting.reason()).into_response()
}

async fn shutdown(
    State(starting): State<Arc<Starting>>,
    peer: Option<Extension<Peer>>,
    headers: HeaderMap,
) -> Result<StatusCode, Problem> {
    stop_by(peer, &headers, &starting.stop).await
}

/// Adds problem documents and request ids to responses.
pub(super) async fn finished(request: Request, next: Next) -> Response {
    let id = context::request_id(request.headers());
    context::with_id(problem::finish(next.run(request).await, &id), &id)
}
