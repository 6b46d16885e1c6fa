//! Advice for searches without results: the results of the query as other search tools would interpret it, and alerts
//! about qualifiers that match nothing. [`offers`] adds commits and other spellings.

mod branches;
mod offers;
mod owners;
mod unindexed;

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::Actor;
use aeterna_index::search::{GapReason, SearchOutcome};
use aeterna_node_api::search::{Corrected, SearchAnswer, SearchNotice, SearchResult, Span};
use aeterna_node_api::similar::{nearest, nearest_repository};
use aeterna_query::{About, Condition, ConditionOn, Interpretations, Qualifier, Query};

use super::answer::Collected;
use crate::execute::uncounted_page;
use crate::parsed::ParsedRequest;
use crate::state::ServerState;

/// Total time limit for the extra searches.
const TIME_LIMIT: Duration = Duration::from_secs(3);
const MAX_CONDITIONS: usize = 8;
/// Any file shows that a filter matches something. A search with this `share` ranks a hundred files instead of thousands.
const SMALL_WINDOWS: u32 = 16;
/// Maximum number of repository names that are compared with a mistyped name.
const MAX_NAMES: usize = 10_000;

pub fn advise(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    answer: &mut SearchAnswer,
) {
    let stats = &answer.stats;
    let is_empty = stats.document_count.value == 0 && stats.match_count.value == 0;
    if request.cursor.is_some() || request.query().about() == About::Any {
        return;
    }
    answer.alerts.extend(unindexed::alert(state, request));
    let advisor = Advisor::after(state, caller, request, answer);
    advisor.name_unknown_branches(answer);
    let typed = request.query();
    let word = (is_empty || typed.may_have_commit_id()).then(|| typed.only_word()).flatten();
    if let Some(word) = &word {
        advisor.offer_commit(word, is_empty, answer);
    }
    if is_empty && answer.corrected.is_none() {
        advisor.correct(answer);
    }
    if is_empty && answer.corrected.is_none() {
        advisor.explain(answer);
        if let Some(word) = &word {
            advisor.offer_spellings(word, answer);
        }
    }
}

/// Adds an alert for each qualifier of a question without results that matches nothing on its own.
pub(crate) fn explain_question(
    state: &Arc<ServerState>,
    caller: &Actor,
    request: &ParsedRequest,
    answer: &mut SearchAnswer,
) {
    if answer.related.is_empty() && request.cursor.is_none() {
        Advisor::after(state, caller, request, answer).explain(answer);
    }
}

struct Advisor<'a> {
    state: &'a Arc<ServerState>,
    caller: &'a Actor,
    request: &'a ParsedRequest,
    until: Instant,
}

impl<'a> Advisor<'a> {
    /// Returns an advisor that has the time which the answer has left of the request's deadline.
    fn after(
        state: &'a Arc<ServerState>,
        caller: &'a Actor,
        request: &'a ParsedRequest,
        answer: &SearchAnswer,
    ) -> Self {
        let spent = Duration::from_secs_f64(answer.stats.duration_ms.max(0.0) / 1e3);
        let left = request.limits.deadline.saturating_sub(spent).min(TIME_LIMIT);
        Self { state, caller, request, until: Instant::now() + left }
    }

    /// Returns the request for a query that ignores the caller's default set.
    fn everywhere(&self, query: Query) -> ParsedRequest {
        let mut request = self.request.with_query(query);
        request.ignores_default_set = true;
        request
    }

    /// Runs another query. Returns `None` if it fails or no time is left.
    fn search(
        &self,
        mut request: ParsedRequest,
        page_size: usize,
        chunks: bool,
    ) -> Option<(Vec<SearchResult>, SearchOutcome)> {
        let left = self.until.saturating_duration_since(Instant::now());
        if left.is_zero() || self.request.cancel.is_cancelled() {
            return None;
        }
        request.page_size = page_size;
        request.chunks = chunks;
        request.facets = false;
        request.explain = false;
        request.require_complete = false;
        request.limits.deadline = left;
        // Ignore `count:`, as all of these results are held in memory.
        request.limits.documents = page_size;
        let mut found = Collected::default();
        let response = uncounted_page(self.state, self.caller, &request, &mut found).ok()?;
        Some((found.take(), response))
    }

    /// Adds the results of the first corrected query that has any.
    fn correct(&self, answer: &mut SearchAnswer) {
        let Interpretations { alerts, queries } = self.request.query().interpretations();
        let alerts = alerts.into_iter().map(aeterna_index::search::Alert::from);
        answer.alerts.extend(alerts.map(SearchNotice::from));
        for query in queries {
            let request = self.request.with_text(&query);
            let found = self.search(request, self.request.page_size, self.request.chunks);
            let Some((results, response)) = found else { return };
            if results.is_empty() {
                // The suggested query has no results either, so remove the suggestion.
                let suggests_this_query =
                    |alert: &&mut SearchNotice| alert.rewrite.as_ref() == Some(&query);
                let alerts = answer.alerts.iter_mut().filter(suggests_this_query);
                alerts.for_each(|alert| alert.rewrite = None);
                continue;
            }
            let shards = answer.stats.shards.total;
            let SearchAnswer { stats, next_cursor, .. } =
                SearchAnswer::from_outcome(response, shards);
            answer.corrected = Some(Box::new(Corrected { query, results, stats, next_cursor }));
            return;
        }
    }

    /// Adds an alert for each qualifier that matches nothing on its own.
    fn explain(&self, answer: &mut SearchAnswer) {
        let typed = self.request.query();
        let is_path_explained = answer.alerts.iter().any(|alert| alert.code == unindexed::CODE);
        for condition in typed.conditions_and_predicates().into_iter().take(MAX_CONDITIONS) {
            if is_path_explained && matches!(condition.on, ConditionOn::Path) {
                continue;
            }
            let alone = typed.only(&condition);
            let query = match condition.on {
                ConditionOn::Repository | ConditionOn::Organisation => alone.with_type("repo"),
                // The history also has the files that were deleted.
                ConditionOn::Language | ConditionOn::Path if typed.history_kind().is_some() => {
                    alone.with_type("diff")
                }
                ConditionOn::Revision | ConditionOn::Language | ConditionOn::Path => alone,
            };
            let mut request = self.everywhere(query);
            if matches!(condition.on, ConditionOn::Language | ConditionOn::Path) {
                request.share = SMALL_WINDOWS;
            }
            let Some((results, response)) = self.search(request, 1, false) else { return };
            if !results.is_empty() || !is_certain(&response) {
                continue;
            }
            answer.alerts.extend(self.alert(&condition));
        }
    }

    fn alert(&self, condition: &Condition) -> Option<SearchNotice> {
        let value = condition.value.as_str();
        let name = condition.name();
        let (message, instead) = match condition.on {
            ConditionOn::Repository if self.request.query().is_predicate(condition) => {
                (format!("no repository has a file that satisfies `{value}`"), None)
            }
            ConditionOn::Repository => {
                let names = self.repositories(|one| vec![one.repository]);
                let near = nearest_repository(name, &names);
                let hint = near.map_or_else(
                    || "`type:repo` lists all repositories".to_owned(),
                    |near| format!("did you mean `{near}`?"),
                );
                (
                    format!("no repository `{name}`; {hint}"),
                    near.map(|near| Qualifier::Repository.with(near)),
                )
            }
            ConditionOn::Organisation => {
                let owner = |one: SearchResult| {
                    one.repository.split('/').next().map(str::to_owned).into_iter().collect()
                };
                let near = nearest(name, &self.repositories(owner)).map(str::to_owned);
                let hint = near.as_ref().map(|near| format!("; did you mean `{near}`?"));
                let message = format!("no organisation `{name}`{}", hint.unwrap_or_default());
                (message, near.map(|near| Qualifier::Organisation.with(&near)))
            }
            // A revision that is not indexed is already reported as skipped.
            ConditionOn::Revision => {
                let names = self.repositories(|one| one.branches);
                let near = nearest(value, &names)?;
                let message = format!("no branch or tag `{value}`; did you mean `{near}`?");
                (message, Some(Qualifier::Revision.with(near)))
            }
            ConditionOn::Language => (format!("no file is in the language `{value}`"), None),
            ConditionOn::Path => self
                .unknown_owner(value)
                .unwrap_or_else(|| (format!("no path matches `{value}`"), None)),
        };
        let typed = self.request.query();
        let rewrite =
            instead.map(|term| typed.with_term(condition.position.clone(), &term).to_string());
        let finds = |rewrite: &String| {
            let found = self.search(self.request.with_text(rewrite), 1, false);
            found.is_some_and(|(results, _)| !results.is_empty())
        };
        Some(SearchNotice {
            code: "matches-nothing".to_owned(),
            message,
            rewrite: rewrite.filter(finds),
            position: Some(Span::from((condition.position.start, condition.position.end))),
        })
    }

    /// Lists the repositories that the caller may find, and returns the names that `names` extracts from them.
    fn repositories(&self, names: impl Fn(SearchResult) -> Vec<String>) -> Vec<String> {
        let all = self.request.query().for_text(&Qualifier::Type.with("repo"));
        let found = self.search(self.everywhere(all), MAX_NAMES, false);
        let results = found.map(|(results, _)| results).unwrap_or_default();
        let mut names: Vec<String> = results.into_iter().flat_map(names).collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

/// Returns whether the search covered everything that could match.
fn is_certain(response: &SearchOutcome) -> bool {
    let is_no_loss =
        |reason| matches!(reason, GapReason::FileNotIndexed | GapReason::RevisionNotIndexed);
    response.archived.is_empty()
        && response.skipped.iter().all(|one| is_no_loss(one.reason.broad()))
}
