//! Runs the searches of a page within the limits of its visitor.

use std::sync::Arc;

use aeterna_access::Caller;
use aeterna_node_request::problem::Problem;
use aeterna_node_search::execute::start;
use aeterna_node_search::parsed::ParsedRequest;
use aeterna_node_search::state::ServerState;

use super::visitor::Visitor;

/// Runs several searches on a blocking thread. They count as one search against the caller's limits.
pub async fn within_limits<T: Send + 'static>(
    visitor: &Visitor,
    request: ParsedRequest,
    work: impl FnOnce(&Arc<ServerState>, &Caller, &ParsedRequest) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let _counted = visitor.state.access.begin(&visitor.caller)?;
    start(&visitor.state, Arc::clone(&visitor.caller), request, work)?.finish().await
}
