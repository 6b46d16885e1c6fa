//! Counts the matches of a query by a value, or over time.
//!
//! Both are ordinary searches without content. Each result lists the values of its file (`select:value.…`), and the
//! node that was asked adds them up, so permissions, limits and gaps are those of any search.

mod by_value;
mod tally;
mod trend;

use std::sync::Arc;

use aeterna_node_api::counts::{CountAnswer, CountParameters, TrendAnswer, TrendParameters};
use aeterna_node_request::access::Authorized;
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use axum::Json;
use axum::extract::State;

use crate::execute::spawn;
use crate::state::ServerState;

/// Counts the matches of a query by repository, folder, language, owner, group or variable.
#[utoipa::path(get, path = "/api/v1/search/counts", tag = "search", params(CountParameters), responses(
    (status = 200, body = CountAnswer),
    (status = 400, description = "The query or a parameter is wrong"),
    (status = 429, description = "Too many searches run; try again after `Retry-After` seconds"),
))]
pub(crate) async fn count_matches(
    State(state): State<Arc<ServerState>>,
    Authorized { caller, .. }: Authorized,
    Parameters(parameters): Parameters<CountParameters>,
) -> Result<Json<CountAnswer>, Problem> {
    let request = tally::request(&state, &caller, &parameters.q)?;
    let counting = spawn(&state, caller, request, move |state, caller, request| {
        by_value::count(tally::Tally::new(state, caller, request)?, &parameters)
    })?;
    counting.finish().await.map(Json)
}

/// Counts the matches of a query at the end of each week or month, in the history of a branch.
#[utoipa::path(get, path = "/api/v1/search/trend", tag = "search", params(TrendParameters), responses(
    (status = 200, body = TrendAnswer),
    (status = 400, description = "The query or a parameter is wrong"),
    (status = 429, description = "Too many searches run; try again after `Retry-After` seconds"),
))]
pub(crate) async fn count_over_time(
    State(state): State<Arc<ServerState>>,
    Authorized { caller, .. }: Authorized,
    Parameters(parameters): Parameters<TrendParameters>,
) -> Result<Json<TrendAnswer>, Problem> {
    let request = tally::request(&state, &caller, &parameters.q)?;
    let counting = spawn(&state, caller, request, move |state, caller, request| {
        trend::count(tally::Tally::new(state, caller, request)?, &parameters)
    })?;
    counting.finish().await.map(Json)
}
