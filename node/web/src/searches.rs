//! Runs the searches of a page within the limits of its visitor.

use std::sync::Arc;

use aeterna_access::Actor;
use aeterna_node_api::search::SearchParameters;
use aeterna_node_request::problem::Problem;
use aeterna_node_search::execute::{request_for, spawn};
use aeterna_node_search::parsed::ParsedRequest;
use aeterna_node_search::state::ServerState;
use aeterna_query::Query;

use super::visitor::Visitor;

/// Returns the visitor's request for a query. `parameters` supplies all else.
pub fn request(
    visitor: &Visitor,
    query: &Query,
    parameters: SearchParameters,
) -> Result<ParsedRequest, Problem> {
    request_for(&visitor.state, &visitor.caller, query.clone(), parameters)
}

/// Runs several searches on a blocking thread. They count as one search against the caller's limits.
pub async fn within_limits<T: Send + 'static>(
    visitor: &Visitor,
    request: ParsedRequest,
    work: impl FnOnce(&Arc<ServerState>, &Actor, &ParsedRequest) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let _counted = visitor.state.access.begin(&visitor.caller)?;
    spawn(&visitor.state, Arc::clone(&visitor.caller), request, work)?.finish().await
}
