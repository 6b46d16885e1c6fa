//! The entry of every search that gets an answer: chooses between an exact search, pasted text and a question, and builds
//! the answer.

use std::sync::Arc;
use std::time::Instant;

use aeterna_access::Actor;
use aeterna_index::search::{Intent, SearchOutcome};
use aeterna_node_api::account_links::NOT_LINKED;
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::search::{
    Count, LISTED_ITEMS, Relation, SearchAnswer, SearchNotice, SearchParameters, Skipped,
};
use aeterna_node_request::problem::Problem;
use aeterna_query::Query;

use crate::advice::{advise, explain_question};
use crate::answer::Collected;
use crate::execute::{request_for, search_page};
use crate::missing::name_repositories;
use crate::parsed::ParsedRequest;
use crate::pasted::{Literal, shortened, shortened_alert};
use crate::related::{TIME_LIMIT, explain_older_node, is_sentence_with_colon};
use crate::resolved::to_typed;
use crate::sink::Sink;
use crate::state::ServerState;

/// Builds the request for [`answer`] and [`pasted()`], in which `query` replaces `parameters.q`. A log that is longer than
/// a query may be loses its middle, and the answer says so.
pub fn request(
    state: &ServerState,
    caller: &Actor,
    query: Query,
    parameters: SearchParameters,
) -> Result<ParsedRequest, Problem> {
    let short = shortened(&query, state.config.max_query_bytes);
    let (is_shortened, has_default_ranges) =
        (short.is_some(), parameters.ranges_per_file.is_none());
    let mut request = request_for(state, caller, short.unwrap_or(query), parameters)?;
    (request.is_shortened, request.has_default_ranges) = (is_shortened, has_default_ranges);
    Ok(request)
}

/// Runs a search, and sends its matches to the sink. Returns the remaining fields of the answer, with advice and
/// related results. Metrics and usage statistics count all of this as one search.
pub fn answer(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    mode: SearchMode,
    sink: &mut dyn Sink,
) -> Result<SearchAnswer, Problem> {
    let (search, query) = (Search::new(state, caller, request), request.query());
    let intent = mode.intent_for(&query);
    let (pasted, literal) =
        (intent != Intent::Question).then(|| search.pasted_text()).flatten().unzip();
    let wants_related = mode == SearchMode::Auto && request.cursor.is_none();
    let pasted = pasted.filter(|_| wants_related);
    let add_lines = |answer: &mut SearchAnswer| {
        pasted.as_ref().is_some_and(|pasted| search.add_lines(pasted, answer))
    };
    let mut answer = match (intent, literal.flatten()) {
        (Intent::Question, _) => search.question(mode)?,
        (_, Some(Literal { query: literal, notice })) => {
            let mut answer =
                Search::new(state, caller, &request.with_query(literal)).exact(sink)?;
            // Positions and rewrites would refer to a query that nobody typed.
            for alert in &mut answer.alerts {
                (alert.position, alert.rewrite) = (None, None);
            }
            answer.alerts.push(notice);
            let lacks_lines = wants_related && !add_lines(&mut answer);
            // A valid query is here because of an unknown set, which a question would have too.
            if lacks_lines && answer.stats.document_count.value == 0 && query.tree().is_err() {
                search.add_related(&[], &mut answer);
            }
            answer
        }
        (Intent::Either, None) if wants_related => search.exact_then_related(sink, add_lines)?,
        (Intent::Either | Intent::Exact, None) => {
            let mut answer =
                search.exact(sink).map_err(|problem| {
                    match is_sentence_with_colon(request, mode, &problem) {
                        true => search.with_related(problem),
                        false => problem,
                    }
                })?;
            add_lines(&mut answer);
            answer
        }
    };
    answer.alerts.extend(request.is_shortened.then(shortened_alert));
    search.note_missing_links(&mut answer);
    Ok(answer)
}

/// Returns the places of the frames in a query, or the lines that print it, without an exact search. Returns `None` if
/// there are none or the search fails; [`answer`] then reports why. Blocks.
pub fn pasted(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
) -> Option<SearchAnswer> {
    let search = Search::new(state, caller, request);
    let (text, _) = search.pasted_text().filter(|_| request.cursor.is_none())?;
    let mut answer = search.pasted_alone(&text)?;
    answer.alerts.extend(request.is_shortened.then(shortened_alert));
    search.note_missing_links(&mut answer);
    Some(answer)
}

/// Returns an alert for each forge whose private repositories the caller may miss for lack of a linked account.
pub(crate) fn missing_links(
    state: &ServerState,
    caller: &Actor,
    is_empty: bool,
) -> Vec<SearchNotice> {
    let alert = |message| SearchNotice {
        code: NOT_LINKED.to_owned(),
        message,
        rewrite: None,
        position: None,
    };
    state.access.unlinked_notices(caller, is_empty).into_iter().map(alert).collect()
}

pub(crate) struct Search<'a> {
    pub state: &'a Arc<ServerState>,
    pub caller: &'a Actor,
    pub request: &'a ParsedRequest,
    pub started: Instant,
    /// The deadline of all searches for pasted text together.
    pub related_until: Instant,
}

impl<'a> Search<'a> {
    fn new(state: &'a Arc<ServerState>, caller: &'a Actor, request: &'a ParsedRequest) -> Self {
        let started = Instant::now();
        Self { state, caller, request, started, related_until: started + TIME_LIMIT }
    }

    pub fn exact(&self, sink: &mut dyn Sink) -> Result<SearchAnswer, Problem> {
        let response = search_page(self.state, self.caller, self.request, sink);
        let mut answer = self.described(self.request, response)?;
        advise(self.state, self.caller, self.request, &mut answer);
        Ok(answer)
    }

    fn question(&self, mode: SearchMode) -> Result<SearchAnswer, Problem> {
        let typed = self.request.query();
        let question = if mode == SearchMode::Question { typed.as_question() } else { typed };
        let mut request = self.request.with_query(question.clone());
        // The page is held in memory, so `count:` must not make it larger than other pages.
        let largest = usize::try_from(self.state.config.max_page_size).unwrap_or(usize::MAX);
        request.limits.documents = request.limits.documents.min(largest);
        let mut found = Collected::default();
        let response =
            search_page(self.state, self.caller, &request, &mut found).map_err(|problem| {
                let mut problem = explain_older_node(&request, problem);
                let body = problem.body_mut();
                to_typed(&question, &mut body.position, &mut body.rewrite);
                problem
            });
        let mut answer = self.described(&request, response)?;
        answer.related = found.take();
        explain_question(self.state, self.caller, &request, &mut answer);
        for alert in &mut answer.alerts {
            to_typed(&question, &mut alert.position, &mut alert.rewrite);
        }
        let not_counted = Count { value: 0, relation: Relation::Gte };
        let stats = &mut answer.stats;
        (stats.match_count, stats.line_count) = (not_counted, not_counted);
        stats.document_count = not_counted;
        self.count_usage(&answer.related, &[]);
        Ok(answer)
    }

    /// Converts a response. It names the missing repositories, also in the refusal of an incomplete answer.
    fn described(
        &self,
        request: &ParsedRequest,
        response: Result<SearchOutcome, Problem>,
    ) -> Result<SearchAnswer, Problem> {
        let response = response.map_err(|mut problem| {
            name_repositories(self.state, self.caller, request, &mut problem.body_mut().skipped);
            problem
        })?;
        let mut skipped: Vec<_> = response.skipped.iter().cloned().map(Skipped::from).collect();
        name_repositories(self.state, self.caller, request, &mut skipped);
        skipped.iter_mut().for_each(|one| one.items.truncate(LISTED_ITEMS));
        Ok(SearchAnswer { skipped, ..SearchAnswer::from_outcome(response, self.shards()) })
    }

    fn note_missing_links(&self, answer: &mut SearchAnswer) {
        if self.request.cursor.is_some() {
            return;
        }
        let is_empty = answer.stats.document_count.value == 0
            && answer.related.is_empty()
            && answer.corrected.is_none();
        answer.alerts.extend(missing_links(self.state, self.caller, is_empty));
    }

    pub fn shards(&self) -> u64 {
        u64::from(self.state.manager.index().count())
    }
}
