//! Runs the searches of a page within the limits of its visitor.

use std::sync::Arc;

use aeterna_access::Caller;
use aeterna_index::search::SearchRequest;

use super::visitor::Visitor;
use crate::http::AppState;
use crate::http::problem::Problem;
use crate::http::search::start;

/// Runs several searches on a blocking thread. They count as one search against the caller's limits.
pub async fn within_limits<T: Send + 'static>(
    visitor: &Visitor,
    request: SearchRequest,
    work: impl FnOnce(&Arc<AppState>, &Caller, &SearchRequest) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let _counted = visitor.state.access.begin(&visitor.caller)?;
    start(&visitor.state, Arc::clone(&visitor.caller), request, work)?.finish().await
}
