//! Keeps the files of pull requests and the code apart in searches that are made from another search.

use aeterna_node_request::search::Flag;

use crate::run::{Next, Outcome, Search};
use crate::sink::Sink;

/// A request inherits its visible repositories. They are read again if its query has gained or lost `pr:`, as the query
/// of a `repo:has…` or a correction may.
pub(crate) fn select_collection(
    search: Search<'_>,
    sink: &mut dyn Sink,
    next: Next<'_>,
) -> Outcome {
    let Search { state, caller, request, .. } = search;
    let query = request.query();
    if query.searches_pull_requests() == request.has(Flag::SeesPullRequests) {
        return next.run(request, sink);
    }
    let visible = state.access.visible_for(caller, &query);
    next.run(&request.clone().with_visible(visible, &state.manager), sink)
}
