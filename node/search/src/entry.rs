//! Builds the answer of a client's search. It chooses between an exact search, pasted text and a question, and adds advice
//! and related results to what `Search::run` finds.

use aeterna_access::Actor;
use aeterna_index::search::Intent;
use aeterna_node_api::access::NOT_PERMITTED;
use aeterna_node_api::account_links::NOT_LINKED;
use aeterna_node_api::facets::FacetCounts;
use aeterna_node_api::pasted::Certainty;
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::report::Completeness;
use aeterna_node_api::search::{
    GapSubject, LISTED_ITEMS, SearchAnswer, SearchNotice, SearchParameters, Skipped,
};
use aeterna_node_http::problem::Problem;
use aeterna_query::{AlertCode, Query};

use crate::advice::{advise, explain_question, omitted, packages, wants_advice};
use crate::answer::Collected;
use crate::pasted::{Pasted, recognise, shortened, shortened_alert};
use crate::pull_requests::{SEARCHED_AS_TEXT, as_text};
use crate::related::{alert, mark_uncounted};
use crate::request::{Flag, Purpose, Request};
use crate::resolved::to_typed;
use crate::run::Search;
use crate::sink::Sink;
use crate::state::SearchState;

impl SearchState {
    /// Builds a caller's request, in which `query` replaces `parameters.q`. On a page or in a pipe, a log that is longer than
    /// a query may be loses its middle, and the answer says so.
    pub fn request(
        &self,
        caller: &Actor,
        purpose: Purpose,
        query: Query,
        parameters: SearchParameters,
    ) -> Result<Request, Problem> {
        let short =
            if purpose.is_paged() { shortened(&query, self.config.max_query_bytes) } else { None };
        let is_shortened = short.is_some();
        let query = short.unwrap_or(query);
        let request = Request::new(self, caller, purpose, query, parameters)?;
        Ok(request.with(Flag::Shortened, is_shortened))
    }
}

/// Gives an alert about a word that looks like a qualifier its subject: the word up to its colon.
fn name_word(alert: &mut SearchNotice, query: &Query) {
    if alert.code == AlertCode::LooksLikeQualifier.as_str()
        && let Some(position) = alert.position
        && let Some(term) = query.text().get(position.start as usize..position.end as usize)
        && let Some(word) = term.trim_start_matches('-').split_inclusive(':').next()
    {
        alert.subject = Some(Box::new(GapSubject::named(word)));
    }
}

impl Search<'_> {
    /// Sends the matches to the sink, and returns the remaining fields of the answer. Metrics and usage statistics count
    /// all of this as one search.
    pub fn answer(&self, sink: &mut dyn Sink) -> Result<SearchAnswer, Problem> {
        let query = self.request.query();
        let intent = self.request.mode().intent(&query);
        let mut answer = if intent == Intent::Question {
            self.question()?
        } else {
            let pasted = recognise(self.state, self.caller, &query);
            self.exact_and_related(intent, pasted.as_ref(), sink)?
        };
        if intent != Intent::Question && self.wants_related() {
            self.add_definitions(&mut answer);
        }
        self.add_notices(&mut answer);
        answer.query.take_if(|run| run == query.text() && !self.request.has(Flag::Shortened));
        Ok(answer)
    }

    /// Returns the places of the frames in a query, or the lines that print it, without an exact search. Returns `None` if
    /// there are none or the search fails; [`Self::answer`] then reports why.
    pub fn pasted(&self) -> Option<SearchAnswer> {
        let query = self.request.is_first_page().then(|| self.request.query())?;
        let pasted = recognise(self.state, self.caller, &query)?;
        let mut answer = self.pasted_alone(&pasted.text)?;
        self.add_notices(&mut answer);
        answer.completeness = Completeness::decode(answer.complete, &answer.skipped);
        answer.query = pasted.literal.map(|literal| literal.query.to_string());
        Some(answer)
    }

    pub(crate) fn wants_related(&self) -> bool {
        self.request.mode() == SearchMode::Auto && wants_advice(self.request)
    }

    /// Returns the answer of the exact search, and whether the lines for pasted text settle its related results.
    pub(crate) fn exact(
        &self,
        pasted: Option<&Pasted>,
        sink: &mut dyn Sink,
    ) -> Result<(SearchAnswer, bool), Problem> {
        let literal = pasted.and_then(|pasted| pasted.literal.as_ref());
        let request = literal.map(|literal| self.request.with_query(literal.query.clone()));
        let search = self.with(request.as_ref().unwrap_or(self.request));
        let checks_packages =
            wants_advice(search.request) && search.request.query().searches_dependencies();
        let mut answer = if checks_packages {
            packages::checked(search, sink)?
        } else {
            search.described(sink)?
        };
        answer.alerts.extend(literal.map(|literal| literal.notice.clone()));
        let text = match pasted {
            Some(pasted) if self.wants_related() => Some(&pasted.text),
            _ => None,
        };
        // Plain words may have been typed, so they get advice even if a line prints them.
        let is_plain = text.is_none_or(|text| text.certainty() == Certainty::Plain);
        if is_plain {
            advise(search, &mut answer);
        }
        let has_lines = text.is_some_and(|text| self.add_lines(text, &mut answer));
        if !is_plain && !has_lines {
            advise(search, &mut answer);
        }
        if let Some(pasted) = pasted {
            pasted.remove_hints(&self.request.query(), has_lines, &mut answer);
        }
        // Positions and rewrites would refer to a query that nobody typed.
        if literal.is_some() {
            for alert in &mut answer.alerts {
                alert.position = None;
                alert.rewrite = None;
            }
        }
        Ok((answer, has_lines))
    }

    fn question(&self) -> Result<SearchAnswer, Problem> {
        let typed = self.request.query();
        let mode = self.request.mode();
        let question = if mode == SearchMode::Question { typed.as_question() } else { typed };
        // The page is held in memory, so `count:` must not make it larger than other pages.
        let largest = usize::try_from(self.state.config.max_page_size).unwrap_or(usize::MAX);
        let request = self.request.with_query(question.clone()).at_most(largest);
        let search = self.with(&request);
        let mut found = Collected::default();
        let mut answer = search.described(&mut found).map_err(|mut problem| {
            let body = problem.body_mut();
            to_typed(&question, &mut body.position, &mut body.rewrite);
            problem
        })?;
        answer.related = found.take();
        explain_question(search, &mut answer);
        for alert in &mut answer.alerts {
            to_typed(&question, &mut alert.position, &mut alert.rewrite);
        }
        mark_uncounted(&mut answer.stats);
        self.count_usage(&answer.related, &[]);
        Ok(answer)
    }

    /// Runs the search. It names the missing repositories, also in the refusal of an incomplete answer.
    pub(crate) fn described(&self, sink: &mut dyn Sink) -> Result<SearchAnswer, Problem> {
        let response = self.run(sink).map_err(|mut problem| {
            self.name_repositories(&mut problem.body_mut().skipped);
            problem
        })?;
        let mut skipped: Vec<_> = response.skipped.iter().cloned().map(Skipped::from).collect();
        self.name_repositories(&mut skipped);
        skipped.iter_mut().for_each(|one| one.items.truncate(LISTED_ITEMS));
        let offer = omitted::offer(&self.request.query(), &response.skipped);
        let counts = if self.request.facets_if_few { FacetCounts::of_few(&response) } else { None };
        let mut answer = SearchAnswer::from_outcome(response, self.shards());
        answer.counts = counts.map(Box::new);
        answer.alerts.iter_mut().for_each(|alert| name_word(alert, &self.request.query()));
        if self.request.is_first_page() {
            answer.alerts.extend(offer);
        }
        let is_text = answer.alerts.iter().any(|alert| alert.code == SEARCHED_AS_TEXT);
        let text = if is_text { as_text(&self.request.query()) } else { None };
        let query = Some(text.unwrap_or_else(|| self.request.query()).to_string());
        Ok(SearchAnswer { skipped, query, ..answer })
    }

    /// Adds an alert for a shortened query, and one for each forge whose private repositories the caller may miss for lack of a
    /// linked account.
    pub(crate) fn add_notices(&self, answer: &mut SearchAnswer) {
        answer.alerts.extend(self.request.has(Flag::Shortened).then(shortened_alert));
        if self.request.is_first_page() {
            let is_empty = answer.stats.document_count.value == 0
                && answer.related.is_empty()
                && answer.corrected.is_none();
            if is_empty && let Some(reason) = self.state.access.search_refusal(self.caller) {
                // Advice about the query would name the wrong cause.
                answer.alerts = vec![alert(NOT_PERMITTED, reason)];
                return;
            }
            let notices = self.state.access.unlinked_notices(self.caller, is_empty);
            answer.alerts.extend(notices.into_iter().map(|message| alert(NOT_LINKED, message)));
        }
    }
}
