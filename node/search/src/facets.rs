//! Counts the documents of a query by attribute, exactly or from a sample.
//!
//! In a cluster, each node draws its own sample, and the estimates are added up. A node of an earlier release counts
//! exactly instead.

use std::sync::Arc;

use aeterna_access::Actor;
use aeterna_index::search::{CountMethod, Ranked};
use aeterna_node_api::facets::FacetCounts;
use aeterna_node_api::search::SearchParameters;
use aeterna_node_request::problem::Problem;
use aeterna_query::Query;

use crate::execute::{find, request_for};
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
