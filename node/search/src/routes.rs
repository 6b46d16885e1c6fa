//! `/api/v1/search`, and the router of this crate.

use std::sync::Arc;
use std::time::Duration;

use aeterna_access::Caller;
use aeterna_node_api::search::{SearchAnswer, SearchParameters};
use axum::Extension;
use axum::extract::State;
use axum::response::Response;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::answer::Answer;
use crate::body::{self, Writer};
use crate::execute::{request_of, start};
use crate::request::access::Authorized;
use crate::request::extract::{JsonBody, Parameters};
use crate::request::in_process::WithoutDefaultSet;
use crate::request::problem::Problem;
use crate::state::ServerState;
use crate::{related, stream};

pub fn routes(state: &Arc<ServerState>) -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(get_search, post_search))
        .routes(routes!(stream::stream))
        .with_state(Arc::clone(state))
}

/// Searches the repositories that the caller may find.
#[utoipa::path(get, path = "/api/v1/search", tag = "search", params(SearchParameters), responses(
    (status = 200, body = SearchAnswer),
    (status = 400, description = "The query or a parameter is wrong"),
    (status = 410, description = "The cursor has expired"),
    (status = 429, description = "Too many searches run; try again after `Retry-After` seconds"),
    (status = 503, description = "`requireComplete` is set and the search is incomplete"),
))]
async fn get_search(
    State(state): State<Arc<ServerState>>,
    Authorized { caller, .. }: Authorized,
    Parameters(parameters): Parameters<SearchParameters>,
) -> Result<Response, Problem> {
    answer(&state, caller, parameters, None).await
}

/// Searches with the parameters in a body, which suits long queries.
#[utoipa::path(post, path = "/api/v1/search", tag = "search", request_body = SearchParameters, responses(
    (status = 200, body = SearchAnswer),
    (status = 400, description = "The query or a parameter is wrong"),
    (status = 410, description = "The cursor has expired"),
    (status = 413, description = "The body is too large"),
    (status = 415, description = "The body is not JSON"),
    (status = 429, description = "Too many searches run; try again after `Retry-After` seconds"),
    (status = 503, description = "`requireComplete` is set and the search is incomplete"),
))]
async fn post_search(
    State(state): State<Arc<ServerState>>,
    Authorized { caller, .. }: Authorized,
    everywhere: Option<Extension<WithoutDefaultSet>>,
    JsonBody(parameters): JsonBody<SearchParameters>,
) -> Result<Response, Problem> {
    answer(&state, caller, parameters, everywhere).await
}

async fn answer(
    state: &Arc<ServerState>,
    caller: Arc<Caller>,
    parameters: SearchParameters,
    everywhere: Option<Extension<WithoutDefaultSet>>,
) -> Result<Response, Problem> {
    let mode = parameters.mode.unwrap_or_default();
    let mut request = request_of(state, &caller, parameters)?;
    request.ignores_default_set = everywhere.is_some();
    let (sender, body) = body::channel(Duration::from_secs(state.config.write_timeout_seconds));
    let search = start(state, caller, request, move |state, caller, request| {
        let mut answer = Answer::new(Writer::new(sender.with_slot(&state.searches)));
        let rest = related::answer(state, caller, request, mode, &mut answer)?;
        answer.end(rest);
        Ok(())
    })?;
    body.response(search).await
}
