//! Counts the documents of a query by attribute, exactly or from a sample.
//!
//! In a cluster, each node draws its own sample, and the estimates are added up. A node of an earlier release counts
//! exactly instead.

use std::sync::Arc;

use aeterna_access::Actor;
use aeterna_index::search::{CountMethod, Ranked, new_query};
use aeterna_node_api::facets::{FacetCounts, FacetParameters};
use aeterna_node_api::search::{LISTED_ITEMS, SearchParameters};
use aeterna_node_request::access::Authorized;
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use aeterna_query::Query;
use axum::Json;
use axum::extract::State;

use crate::execute::{find, request_for, spawn};
use crate::missing::name_repositories;
use crate::parsed::ParsedRequest;
use crate::restricted::finds_everything;
use crate::state::ServerState;

/// Builds the request for [`count`]. If the caller may not find everything, an estimate depends only on the visible matches.
pub fn request(
    state: &ServerState,
    caller: &Actor,
    query: Query,
    method: CountMethod,
) -> Result<ParsedRequest, Problem> {
    // Nodes of an earlier release return results regardless.
    let parameters = SearchParameters {
        page_size: Some(1),
        chunks: Some(false),
        facets: Some(true),
        ..SearchParameters::default()
    };
    let mut request = request_for(state, caller, query, parameters)?;
    request.limits.documents = 1;
    request.count_method = Some(match method {
        CountMethod::Estimate if !finds_everything(state, caller) => {
            CountMethod::RestrictedEstimate
        }
        method => method,
    });
    Ok(request)
}

/// Runs the search of a [`request`]. Blocks.
pub fn count(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
) -> Result<FacetCounts, Problem> {
    find(state, caller, request, &mut Vec::<Ranked>::new()).map(FacetCounts::from)
}

/// Counts the documents that match a query by language, repository, folder, author and month, without ranking them.
#[utoipa::path(get, path = "/api/v1/search/facets", tag = "search", params(FacetParameters), responses(
    (status = 200, body = FacetCounts),
    (status = 400, description = "The query or a parameter is wrong"),
    (status = 429, description = "Too many searches run; try again after `Retry-After` seconds"),
))]
pub(crate) async fn count_facets(
    State(state): State<Arc<ServerState>>,
    Authorized { caller, .. }: Authorized,
    Parameters(parameters): Parameters<FacetParameters>,
) -> Result<Json<FacetCounts>, Problem> {
    let method = match parameters.estimate {
        Some(true) => CountMethod::Estimate,
        Some(false) | None => CountMethod::Exact,
    };
    let request = request(&state, &caller, new_query(parameters.q), method)?;
    let counting = spawn(&state, caller, request, |state, caller, request| {
        let mut counts = count(state, caller, request)?;
        name_repositories(state, caller, request, &mut counts.skipped);
        counts.skipped.iter_mut().for_each(|gap| gap.items.truncate(LISTED_ITEMS));
        Ok(counts)
    })?;
    counting.finish().await.map(Json)
}
