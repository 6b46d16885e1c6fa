//! The entry of every search that gets an answer: chooses between an exact search and a question, and builds the answer.

use std::sync::Arc;
use std::time::Instant;

use aeterna_access::Actor;
use aeterna_index::search::{Intent, SearchOutcome};
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::search::{Count, LISTED_ITEMS, Relation, SearchAnswer, Skipped};
use aeterna_node_request::problem::Problem;

use crate::advice::advise;
use crate::answer::Collected;
use crate::execute::search_page;
use crate::missing::name_repositories;
use crate::parsed::ParsedRequest;
use crate::related::{explain_older_node, is_sentence_with_colon};
use crate::resolved::to_typed;
use crate::sink::Sink;
use crate::state::ServerState;

/// Runs a search, and sends its matches to the sink. Returns the remaining fields of the answer, with advice and
/// related results. Metrics and usage statistics count all of this as one search.
pub fn answer(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    mode: SearchMode,
    sink: &mut dyn Sink,
) -> Result<SearchAnswer, Problem> {
    let search = Search { state, caller, request, started: Instant::now() };
    match mode.intent_for(&request.query()) {
        Intent::Question => search.question(mode),
        Intent::Either if request.cursor.is_none() => search.exact_then_related(sink),
        Intent::Either | Intent::Exact => search.exact(sink).map_err(|problem| {
            match is_sentence_with_colon(request, mode, &problem) {
                true => search.with_related(problem),
                false => problem,
            }
        }),
    }
}

pub(crate) struct Search<'a> {
    pub state: &'a Arc<ServerState>,
    pub caller: &'a Actor,
    pub request: &'a ParsedRequest,
    pub started: Instant,
}

impl Search<'_> {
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
        for alert in &mut answer.alerts {
            to_typed(&question, &mut alert.position, &mut alert.rewrite);
        }
        let not_counted = Count { value: 0, relation: Relation::Gte };
        let stats = &mut answer.stats;
        (stats.match_count, stats.line_count) = (not_counted, not_counted);
        stats.document_count = not_counted;
        answer.related = found.take();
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

    fn shards(&self) -> u64 {
        u64::from(self.state.manager.index().count())
    }
}
