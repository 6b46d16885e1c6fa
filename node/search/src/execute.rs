//! Validates a search, queues it for a concurrency slot, and runs it on this node or the cluster.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::{Actor, any_actor};
use aeterna_index::search::{
    Alert, CONTENT_ELSEWHERE, Cancel, Limits, SearchOutcome, SearchRequest, new_query,
};
use aeterna_node_api::search::{MAX_LINE_BYTES, MAX_RANGES_PER_FILE, SearchParameters};
use aeterna_node_api::visitors::{NOT_SIGNED_IN, SIGN_IN_HINT};
use aeterna_node_request::problem::Problem;
use aeterna_node_service::config::Config;
use aeterna_node_service::telemetry::request::{current, for_request};
use aeterna_node_service::telemetry::{Metrics, traces};
use aeterna_query::{About, AnyLanguage, Qualifier, Query};
use axum::http::StatusCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{JoinError, JoinHandle, spawn_blocking};
use tokio::time::timeout;

pub use crate::compat::execute::*;
use crate::parsed::ParsedRequest;
use crate::restricted::{Restricted, finds_everything, hide_statistics};
use crate::sink::Sink;
use crate::state::ServerState;
use crate::{file_order, gather, mixed, paging, predicates, saved};

/// Maximum number of waiting searches, from clients and from other nodes.
pub const MAX_WAITING: usize = 4096;

/// Like [`request_for`], for the query in the parameters.
pub fn request_of(
    state: &ServerState,
    caller: &any_actor!(),
    mut parameters: SearchParameters,
) -> Result<ParsedRequest, Problem> {
    let query = new_query(std::mem::take(&mut parameters.q));
    request_for(state, &caller.to_actor(), query, parameters)
}

/// Builds the engine's request, and checks every number against its limit. `query` replaces `parameters.q`.
pub fn request_for(
    state: &ServerState,
    caller: &Actor,
    query: Query,
    parameters: SearchParameters,
) -> Result<ParsedRequest, Problem> {
    let config = &state.config;
    check_query(query.text(), config.max_query_bytes)?;
    let page_size = match parameters.page_size {
        None => config.page_size,
        Some(size) => within("pageSize", size, 1, config.max_page_size)?,
    };
    let context_lines = match parameters.context {
        None => 0,
        Some(lines) => within("context", lines, 0, config.max_context_lines)?,
    };
    let ranges_per_document = match parameters.ranges_per_file {
        None => Limits::default().ranges_per_document,
        Some(ranges) => within("rangesPerFile", ranges, 1, MAX_RANGES_PER_FILE.into())? as usize,
    };
    let line_bytes = match parameters.line_bytes {
        None => Limits::default().line_bytes,
        Some(bytes) => within("lineBytes", bytes, 1, MAX_LINE_BYTES.into())? as usize,
    };
    let visible = state.access.visible(caller, query.about());
    let deadline = longest_time(&query, config);
    let request = SearchRequest {
        page_size: usize::try_from(page_size).unwrap_or(usize::MAX),
        context_lines: usize::try_from(context_lines).unwrap_or(usize::MAX),
        chunks: parameters.chunks != Some(false),
        facets: parameters.facets == Some(true),
        require_complete: parameters.require_complete == Some(true),
        explain: parameters.explain == Some(true),
        cursor: parameters.cursor,
        unindexed: state.manager.unindexed(),
        caller: number_of(caller),
        limits: Limits {
            deadline,
            documents: usize::try_from(config.max_results).unwrap_or(usize::MAX),
            held_bytes: usize::try_from(config.held_bytes).unwrap_or(usize::MAX),
            ranges_per_document,
            line_bytes,
            ..Limits::default()
        },
        ..SearchRequest::new(query.text(), visible)
    };
    Ok(ParsedRequest::with_parse(request, query))
}

/// Hashes the tenant and principal into the id by which the engine tells callers apart.
pub fn number_of(caller: &any_actor!()) -> u64 {
    let caller = caller.to_actor();
    let mut hasher = DefaultHasher::new();
    (&caller.tenant, &caller.principal).hash(&mut hasher);
    hasher.finish()
}

/// Enforces `search.max_query_bytes`. The parser has a separate length limit.
pub fn check_query(query: &str, max_bytes: u64) -> Result<(), Problem> {
    if query.len() as u64 > max_bytes {
        return Err(Problem::new(
            StatusCode::BAD_REQUEST,
            "query-too-long",
            format!(
                "the query has {} bytes; at most {max_bytes} are allowed (`search.max_query_bytes`)",
                query.len()
            ),
        ));
    }
    Ok(())
}

fn requested_timeout(query: &Query) -> Option<Duration> {
    // This leaves the parse of most queries to the thread that searches.
    if !query.has(Qualifier::Timeout) {
        return None;
    }
    match query.options() {
        Some(options) => options.timeout,
        // The text may still be searched as a question, in which `lang:go?` is valid.
        None => Query::new(query.text(), &AnyLanguage).options()?.timeout,
    }
}

/// Returns the default deadline, or the maximum one if the query has `timeout:`; the engine then applies that value.
fn longest_time(query: &Query, config: &Config) -> Duration {
    Duration::from_secs(match requested_timeout(query) {
        Some(_) => config.max_search_timeout_seconds,
        None => config.search_timeout_seconds,
    })
}

/// Returns an alert if `timeout:` exceeds the maximum.
fn timeout_alert(request: &ParsedRequest) -> Option<Alert> {
    let longest = request.limits.deadline;
    requested_timeout(&request.query()).filter(|asked| *asked > longest).map(|_| Alert {
        code: "timeout-shortened".to_owned(),
        message: format!(
            "a search may take {} s at most (`search.max_timeout_seconds`); `timeout:` asked for more",
            longest.as_secs()
        ),
        rewrite: None,
        position: None,
    })
}

pub fn within(name: &str, value: i64, low: u64, high: u64) -> Result<u64, Problem> {
    u64::try_from(value).ok().filter(|value| (low..=high).contains(value)).ok_or_else(|| {
        Problem::parameter(name, format!("`{name}` must be from {low} to {high}, not {value}"))
    })
}

/// A search on a blocking thread. Dropping it, as a closed connection does, cancels the search.
pub struct RunningSearch<T> {
    task: JoinHandle<Result<T, Problem>>,
    cancel: Cancel,
    metrics: Arc<Metrics>,
}

impl<T> RunningSearch<T> {
    pub async fn finish(mut self) -> Result<T, Problem> {
        (&mut self.task).await.unwrap_or_else(|error| Err(panicked(&self.metrics, &error)))
    }
}

fn panicked(metrics: &Metrics, error: &JoinError) -> Problem {
    tracing::error!(%error, "a search task failed");
    metrics.search_ended("failed");
    Problem::internal()
}

impl<T> Drop for RunningSearch<T> {
    fn drop(&mut self) {
        self.cancel.cancel();
        // This has no effect on a search that has started; `cancel` ends it.
        self.task.abort();
    }
}

/// Runs a search on a blocking thread as soon as a slot is free.
pub fn spawn<T: Send + 'static>(
    state: &Arc<ServerState>,
    caller: Arc<Actor>,
    request: ParsedRequest,
    run: impl FnOnce(&Arc<ServerState>, &Actor, &ParsedRequest) -> Result<T, Problem> + Send + 'static,
) -> Result<RunningSearch<T>, Problem> {
    let permit = Arc::clone(&state.searches).try_acquire_owned().ok();
    if permit.is_none() && state.waiting.available_permits() == 0 {
        return Err(busy(state));
    }
    let shared = Arc::clone(state);
    let cancel = request.cancel.clone();
    let (span, ids) = (tracing::Span::current(), current());
    let work = move |permit: OwnedSemaphorePermit| {
        let _permit = permit;
        shared.metrics.usage(&caller.tenant, "search");
        let _running = shared.metrics.search_running();
        let _entered = span.enter();
        for_request(ids, || run(&shared, &caller, &request))
    };
    let task = match permit {
        Some(permit) => spawn_blocking(move || work(permit)),
        None => {
            let state = Arc::clone(state);
            let longest = Duration::from_secs(state.config.search_queue_seconds);
            tokio::spawn(async move {
                let Some(permit) = permit_of(&state, &state.searches, longest).await else {
                    return Err(busy(&state));
                };
                let searched = spawn_blocking(move || work(permit)).await;
                searched.unwrap_or_else(|error| Err(panicked(&state.metrics, &error)))
            })
        }
    };
    Ok(RunningSearch { task, cancel, metrics: Arc::clone(&state.metrics) })
}

pub async fn permit_of(
    state: &ServerState,
    of: &Arc<Semaphore>,
    longest: Duration,
) -> Option<OwnedSemaphorePermit> {
    let _place = state.waiting.try_acquire().ok()?;
    timeout(longest, Arc::clone(of).acquire_owned()).await.ok()?.ok()
}

fn busy(state: &ServerState) -> Problem {
    state.metrics.search_ended("busy");
    Problem::too_many(format!(
        "{} searches run already (`search.concurrent_searches`), and none ended in time for this one \
         (`search.queue_seconds`); try again in a moment",
        state.config.concurrent_searches
    ))
}

/// Searches documents of one kind, without counting the search in metrics or usage.
pub fn find_one_kind(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
) -> Result<SearchOutcome, Problem> {
    if state.config.history_max_commits == 0 && request.query().history_kind().is_some() {
        let detail = "the history is not indexed on this server; `history.max_commits` turns it on";
        return Err(Problem::new(StatusCode::BAD_REQUEST, "not-supported-here", detail));
    }
    let search = |request: &ParsedRequest, sink: &mut dyn Sink| match &state.cluster {
        Some(cluster) => {
            let narrowed = gather::shards_of(state, caller, request).map(|shards| {
                let mut request = request.clone();
                request.shards = Some(shards);
                request
            });
            let request = narrowed.as_ref().unwrap_or(request);
            gather::find(cluster, &state.routes, &state.access, &state.pages, caller, request, sink)
                .map_err(Problem::from)
        }
        None => state.pages.find(request, sink).map_err(Problem::from),
    };
    let search = |resolved: &ParsedRequest| file_order::search(request, resolved, sink, search);
    saved::search_in_sets(state, caller, request, |request| {
        predicates::search_selected(state, caller, request, search)
    })
}

fn find_any_kind(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
) -> Result<SearchOutcome, Problem> {
    match request.query().about() {
        About::Any => mixed::search(state, caller, request, sink),
        About::Code | About::Tickets(_) => find_one_kind(state, caller, request, sink),
    }
}

/// Searches this node or its cluster, sends the results to the sink, and counts the search. The cursor names the
/// snapshot of each shard, and is too long for a URL.
pub fn find(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
) -> Result<SearchOutcome, Problem> {
    counted(state, caller, request, sink, |sink| find_any_kind(state, caller, request, sink))
}

/// Like [`find`], with the cursors that clients get.
pub(crate) fn search_page(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
) -> Result<SearchOutcome, Problem> {
    counted(state, caller, request, sink, |sink| uncounted_page(state, caller, request, sink))
}

pub(crate) fn uncounted_page(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
) -> Result<SearchOutcome, Problem> {
    let search =
        |request: &ParsedRequest, sink: &mut dyn Sink| find_any_kind(state, caller, request, sink);
    paging::page(state, caller, request, sink, &search)
}

fn counted(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
    search: impl FnOnce(&mut dyn Sink) -> Result<SearchOutcome, Problem>,
) -> Result<SearchOutcome, Problem> {
    let is_restricted = !finds_everything(state, caller);
    let sink: &mut dyn Sink = if is_restricted { &mut Restricted::new(sink) } else { sink };
    match crate::named::after_search(state, caller, request, search(sink)) {
        Ok(mut response) => {
            if is_restricted {
                hide_statistics(&mut response.explain, response.counts.documents.value);
            }
            state.manager.count_search(&caller.tenant);
            // Most installations have some submodule, so the hint would come with nearly every answer.
            if response.counts.documents.value > 0 || request.cursor.is_some() {
                response.alerts.retain(|alert| alert.code != CONTENT_ELSEWHERE);
            } else if caller.is_visitor() {
                let code = NOT_SIGNED_IN.to_owned();
                let message = format!("{SIGN_IN_HINT}: {}", state.access.sign_in_advice());
                response.alerts.push(Alert { code, message, rewrite: None, position: None });
            }
            response.alerts.extend(timeout_alert(request));
            response.alerts.extend(saved::default_alert(state, caller, request));
            let steps: Vec<_> =
                response.steps.iter().map(|step| (step.step, step.elapsed)).collect();
            state.metrics.search(response.elapsed, &steps);
            traces::searched(steps.into_iter());
            state.metrics.search_ended(if response.complete { "complete" } else { "incomplete" });
            let reasons: HashSet<_> =
                response.skipped.iter().map(|gap| gap.reason.broad()).collect();
            for reason in reasons {
                state.metrics.search_lacks(reason.as_str());
            }
            Ok(response)
        }
        Err(problem) => {
            let outcome = match problem.status() {
                _ if request.cancel.is_cancelled() => "cancelled",
                status if status.is_server_error() => "failed",
                _ => "refused",
            };
            state.metrics.search_ended(outcome);
            Err(problem)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timeout_of_a_question_is_found() {
        let seconds = |text: &str| requested_timeout(&new_query(text)).map(|it| it.as_secs());
        assert_eq!(seconds("needle"), None);
        assert_eq!(seconds("needle timeout:30s"), Some(30));
        assert_eq!(seconds("timeout:30s how are retries delayed in lang:go?"), Some(30));
    }
}
