//! Adds up the values of all results of a search.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::Actor;
use aeterna_index::search::{GapReason, Ranked};
use aeterna_node_api::search::{
    FacetValue, ResultType, SearchAnswer, SearchNotice, SearchParameters, SearchResult, Skipped,
    Span,
};
use aeterna_node_request::problem::Problem;
use aeterna_query::Query;
use aeterna_query::tree::Count;
use axum::http::StatusCode;

use crate::answer::read_results;
use crate::execute::{find, request_of};
use crate::parsed::ParsedRequest;
use crate::resolved::typed_span;
use crate::sink::Sink;
use crate::state::ServerState;

/// Number of different values that are counted.
pub(super) const MAX_VALUES: usize = 100_000;

/// Builds the request for a count, which reads every match and so gets the longest time.
pub(super) fn request(
    state: &ServerState,
    caller: &Actor,
    query: &str,
) -> Result<ParsedRequest, Problem> {
    let parameters = SearchParameters {
        q: query.to_owned(),
        chunks: Some(false),
        ..SearchParameters::default()
    };
    let mut request = request_of(state, caller, parameters)?;
    request.page_size = request.limits.documents;
    request.limits.deadline = Duration::from_secs(state.config.max_search_timeout_seconds);
    Ok(request)
}

pub(super) fn refused(detail: &str) -> Problem {
    Problem::new(StatusCode::BAD_REQUEST, "not-supported-here", detail)
}

#[derive(Clone, Copy, Default)]
pub(super) struct Sum {
    pub(super) matches: u64,
    pub(super) files: u64,
}

/// Returns the values of a result, each with its number of matches.
pub(super) type ValuesOf = fn(SearchResult) -> Vec<FacetValue>;

pub(super) struct Tally<'a> {
    state: &'a Arc<ServerState>,
    caller: &'a Actor,
    pub(super) request: &'a ParsedRequest,
    until: Instant,
    pub(super) sums: HashMap<String, Sum>,
    pub(super) total: u64,
    pub(super) skipped: Vec<Skipped>,
    pub(super) alerts: Vec<SearchNotice>,
}

impl<'a> Tally<'a> {
    pub(super) fn new(
        state: &'a Arc<ServerState>,
        caller: &'a Actor,
        request: &'a ParsedRequest,
    ) -> Result<Self, Problem> {
        let parsed = request.query();
        // The search reports an invalid query.
        let options = parsed.options().cloned().unwrap_or_default();
        if parsed.is_question() {
            return Err(refused(
                "a question has no matches to count; search for words or a pattern",
            ));
        }
        if matches!(options.count, Some(Count::Limit(_))) {
            return Err(refused("all matches are counted; leave out `count:`"));
        }
        let time = options.timeout.unwrap_or(Duration::MAX).min(request.limits.deadline);
        let (until, sums) = (Instant::now() + time, HashMap::new());
        let (skipped, alerts) = (Vec::new(), Vec::new());
        Ok(Self { state, caller, request, until, sums, total: 0, skipped, alerts })
    }

    /// Returns the query with further terms, which apply to all of its alternatives.
    pub(super) fn query_with(&self, terms: &str) -> Query {
        self.request.query().restricted_to(terms)
    }

    /// Returns that query as the answer shows it.
    pub(super) fn text_with(&self, terms: &str) -> String {
        self.query_with(terms).text().trim().to_owned()
    }

    /// Adds all pages of results of the query with further terms.
    pub(super) fn add(&mut self, terms: &str, values_of: ValuesOf) -> Result<(), Problem> {
        let query = if terms.is_empty() { self.request.query() } else { self.query_with(terms) };
        let mut request = self.request.with_query(query.clone());
        // A position in a changed part has no place in the typed query.
        let length = |span: &Span| span.end.saturating_sub(span.start);
        let shifted =
            |span| Some(typed_span(&query, span)).filter(|typed| length(typed) == length(&span));
        loop {
            request.limits.deadline = self.until.saturating_duration_since(Instant::now());
            let mut page = Page { tally: self, values_of, is_full: false };
            let response = find(page.tally.state, page.tally.caller, &request, &mut page);
            let is_full = page.is_full;
            let response = response.map_err(|mut problem| {
                let body = problem.body_mut();
                (body.position, body.rewrite) = (body.position.and_then(shifted), None);
                problem
            })?;
            let answer =
                SearchAnswer::from_outcome(response, u64::from(self.state.manager.index().count()));
            for alert in answer.alerts {
                if self.alerts.iter().all(|known| known.message != alert.message) {
                    let position = alert.position.and_then(shifted);
                    self.alerts.push(SearchNotice { position, rewrite: None, ..alert });
                }
            }
            if is_full {
                self.cut(format!(
                    "only the first {MAX_VALUES} values are counted; narrow the query"
                ));
            }
            if !answer.complete && answer.skipped.is_empty() {
                self.cut("the search stopped early; narrow the query".to_owned());
            }
            answer.skipped.into_iter().for_each(|skipped| self.skip(skipped));
            request.cursor = answer.next_cursor;
            if request.cursor.is_none() {
                return Ok(());
            }
        }
    }

    fn cut(&mut self, message: String) {
        let reason = GapReason::MatchLimit.as_str().to_owned();
        self.skip(Skipped { reason, message, items: Vec::new(), repositories: None });
    }

    fn skip(&mut self, skipped: Skipped) {
        if self.skipped.iter().all(|known| known.message != skipped.message) {
            self.skipped.push(skipped);
        }
    }
}

struct Page<'t, 'a> {
    tally: &'t mut Tally<'a>,
    values_of: ValuesOf,
    is_full: bool,
}

impl Sink for Page<'_, '_> {
    fn send(&mut self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        let Tally { sums, total, .. } = self.tally;
        for result in read_results(&ranked) {
            *total += matches_of(&result);
            for FacetValue { value, count } in (self.values_of)(result) {
                if sums.len() >= MAX_VALUES && !sums.contains_key(&value) {
                    self.is_full = true;
                    continue;
                }
                let sum = sums.entry(value).or_default();
                (sum.matches, sum.files) = (sum.matches + count, sum.files + 1);
            }
        }
        ControlFlow::Continue(())
    }
}

/// A file that its path or the qualifiers select counts once.
pub(super) fn matches_of(result: &SearchResult) -> u64 {
    if result.kind == ResultType::Path { 1 } else { result.match_count.max(1) }
}

/// Returns the values that `select:value.…` has added to a result.
pub(super) fn selected_values(result: SearchResult) -> Vec<FacetValue> {
    result.values.unwrap_or_default()
}
