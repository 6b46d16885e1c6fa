//! The released functions that take or return a [`ParsedRequest`]. Their former modules export them.

use std::sync::Arc;

use aeterna_access::{Actor, any_actor};
use aeterna_index::search::{Alert, CountMethod, SearchOutcome, new_query};
use aeterna_node_api::facets::FacetCounts;
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::search::{SearchAnswer, SearchParameters};
use aeterna_node_request::problem::Problem;
use aeterna_node_request::search::Purpose::{Export, Page};
use aeterna_query::Query;

use super::ParsedRequest;
use crate::execute::RunningSearch;
use crate::run::Search;
use crate::sink::Sink;
use crate::state::ServerState;

/// Like [`request_for`], for the query in the parameters.
pub fn request_of(
    state: &ServerState,
    caller: &any_actor!(),
    parameters: SearchParameters,
) -> Result<ParsedRequest, Problem> {
    request_for(state, &caller.to_actor(), new_query(&parameters.q), parameters)
}

/// Builds a request, and checks every number against its limit. `query` replaces `parameters.q`.
pub fn request_for(
    state: &ServerState,
    caller: &Actor,
    query: Query,
    parameters: SearchParameters,
) -> Result<ParsedRequest, Problem> {
    Ok(ParsedRequest::from_request(&state.request(caller, Export, query, parameters)?))
}

/// Like [`request_for`], but a log that is longer than a query may be loses its middle.
pub fn request(
    state: &ServerState,
    caller: &Actor,
    query: Query,
    parameters: SearchParameters,
) -> Result<ParsedRequest, Problem> {
    Ok(ParsedRequest::from_request(&state.request(caller, Page, query, parameters)?))
}

/// Builds the request for [`count`].
pub fn facet_request(
    state: &ServerState,
    caller: &Actor,
    query: Query,
    method: CountMethod,
) -> Result<ParsedRequest, Problem> {
    Ok(ParsedRequest::from_request(&state.facet_request(caller, query, method)?))
}

/// Runs a search on a blocking thread as soon as a slot is free.
pub fn spawn<T: Send + 'static>(
    state: &Arc<ServerState>,
    caller: Arc<Actor>,
    request: ParsedRequest,
    run: impl FnOnce(&Arc<ServerState>, &Actor, &ParsedRequest) -> Result<T, Problem> + Send + 'static,
) -> Result<RunningSearch<T>, Problem> {
    let (shared, current) = (Arc::clone(state), request.to_request());
    Search::spawn(state, caller, current, move |search| run(&shared, search.caller, &request))
}

/// Searches documents of one kind, without counting the search in metrics or usage.
pub fn find_one_kind(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
) -> Result<SearchOutcome, Problem> {
    Search::new(state, caller, &request.to_request()).run(sink)
}

/// Sends the results to the sink, and counts the search. The cursor is too long for a URL.
pub fn find(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
) -> Result<SearchOutcome, Problem> {
    Search::new(state, caller, &request.to_request().with_purpose(Export)).run(sink)
}

/// Counts the documents of a query by attribute. Blocks.
pub fn count(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
) -> Result<FacetCounts, Problem> {
    Search::new(state, caller, &request.to_request().with_purpose(Export)).facets()
}

/// Sends the matches to the sink, and returns the remaining fields of the answer, with advice and related results.
pub fn answer(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    mode: SearchMode,
    sink: &mut dyn Sink,
) -> Result<SearchAnswer, Problem> {
    let request = request.to_request().with_purpose(Page).with_mode(mode);
    Search::new(state, caller, &request).answer(sink).map(|report| report.answer)
}

/// Returns the places of the frames in a query, or the lines that print it, if there are any. Blocks.
pub fn pasted(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
) -> Option<SearchAnswer> {
    Search::new(state, caller, &request.to_request()).pasted().map(|report| report.answer)
}

/// Returns whether a query is a sentence that no file has as a phrase. Blocks.
pub fn is_typed_question(
    state: &Arc<ServerState>,
    caller: &any_actor!(),
    request: &ParsedRequest,
) -> bool {
    Search::new(state, &caller.to_actor(), &request.to_request()).is_typed_question()
}

/// Returns the alert that names the default set, if one applies to the query. Blocks.
pub fn default_alert(
    state: &ServerState,
    caller: &any_actor!(),
    request: &ParsedRequest,
) -> Option<Alert> {
    Search::new(state, &caller.to_actor(), &request.to_request()).default_alert()
}
