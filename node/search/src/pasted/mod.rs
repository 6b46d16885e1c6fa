//! Text from a log: finds the places of its frames, or the lines that print its message, as related results.
//!
//! [`message`] splits the text, and [`lines`] searches for runs of its words. [`template`] reads the string literals
//! around their matches, and [`fit`] measures how much of the message each covers.

mod fit;
mod lines;
mod message;
mod template;

use std::time::Instant;

use aeterna_index::search::GapReason;
use aeterna_node_api::frames::FRAMES_LEFT_OUT;
use aeterna_node_api::pasted::{Certainty, PASTED_TEXT, PastedKind, PastedText};
use aeterna_node_api::search::{
    Count, LISTED_ITEMS, Relation, SearchAnswer, SearchNotice, SearchResult, Shards, Skipped, Stats,
};
use aeterna_query::{AlertCode, GLOBAL_SET, Qualifier, Query, all_of};

use crate::answer::Collected;
use crate::entry::Search;
use crate::execute::find_one_kind;
use crate::missing::name_repositories;
use crate::parsed::ParsedRequest;
use crate::related::{MAX_RELATED, TIME_LIMIT, alert, failure, incomplete};
use crate::{frames, saved};

/// Hints about the syntax of queries, which pasted text was never meant to have.
const SYNTAX_HINTS: [AlertCode; 7] = [
    AlertCode::LiteralQuery,
    AlertCode::LowercaseOperator,
    AlertCode::ForeignOperator,
    AlertCode::ForeignQuotes,
    AlertCode::LooksLikeRegex,
    AlertCode::LooksLikeQualifier,
    AlertCode::LooksLikeOption,
];

#[derive(Default)]
pub(crate) struct Found {
    pub related: Vec<SearchResult>,
    pub gaps: Vec<Skipped>,
    pub alerts: Vec<SearchNotice>,
}

/// The search for pasted text as one phrase, which replaces a query that would be refused.
pub(crate) struct Literal {
    pub query: Query,
    pub notice: SearchNotice,
}

impl Literal {
    fn new(query: Query, refusal: &str) -> Self {
        let reason = refusal.split(';').next().unwrap_or_default();
        let message = format!("searched as one text, since it is not a valid query: {reason}");
        Self { query, notice: alert(PASTED_TEXT, message) }
    }
}

impl Search<'_> {
    /// Returns the text if the query may have been pasted, and its replacement if it needs one. Blocks.
    pub(crate) fn pasted_text(&self) -> Option<(PastedText, Option<Literal>)> {
        let query = self.request.query();
        if let Some(pasted) = PastedText::with_inner_sets(&query)
            && let Some(unknown) = saved::unknown_set(self.state, self.caller, &query)
        {
            let literal = Literal::new(pasted.literal(), unknown.detail());
            return Some((pasted, Some(literal)));
        }
        let pasted = PastedText::recognise(&query)?;
        let literal = pasted
            .literal_for(&query)
            .and_then(|literal| Some(Literal::new(literal, &query.tree().err()?.message)));
        Some((pasted, literal))
    }

    /// Returns an answer that has only the lines for pasted text, if there are any. It counts as one search.
    pub(crate) fn pasted_alone(&self, pasted: &PastedText) -> Option<SearchAnswer> {
        let Found { related, gaps: mut skipped, mut alerts } = self.lines_for(pasted).ok()?;
        if related.is_empty() {
            return None;
        }
        let Self { state, caller, started, .. } = *self;
        let filtered = self.request.with_query(pasted.narrowed(""));
        name_repositories(state, caller, &filtered, &mut skipped);
        let total = self.shards();
        let failed = skipped.iter().filter(|gap| is_of_failed_shards(gap));
        let failed = failed.map(|gap| gap.shards().count().max(1) as u64).sum::<u64>().min(total);
        skipped.iter_mut().for_each(|gap| gap.items.truncate(LISTED_ITEMS));
        if let Some(mut notice) = saved::default_alert(state, caller, &filtered) {
            let everywhere = Qualifier::Set.with(GLOBAL_SET);
            notice.rewrite = Some(all_of([&everywhere, &self.request.query]));
            alerts.push(notice.into());
        }
        let complete = skipped.is_empty();
        state.manager.count_search(&caller.tenant);
        self.count_usage(&related, &[]);
        state.metrics.search(started.elapsed(), &[]);
        state.metrics.search_ended(if complete { "complete" } else { "incomplete" });
        let not_counted = Count { value: 0, relation: Relation::Gte };
        Some(SearchAnswer {
            results: Vec::new(),
            related,
            stats: Stats {
                match_count: not_counted,
                line_count: not_counted,
                document_count: not_counted,
                duration_ms: started.elapsed().as_micros() as f64 / 1e3,
                shards: Shards { total, answered: total - failed, failed },
            },
            complete,
            skipped,
            alerts,
            facets: None,
            explain: None,
            next_cursor: None,
            corrected: None,
        })
    }

    /// Adds the lines for pasted text to the answer of the exact search. Returns whether that settles its related
    /// results: there are lines, or the search for them has failed.
    pub(crate) fn add_lines(&self, pasted: &PastedText, answer: &mut SearchAnswer) -> bool {
        let started = Instant::now();
        let found = self.lines_for(pasted);
        answer.stats.duration_ms += started.elapsed().as_micros() as f64 / 1e3;
        let Found { related, gaps, alerts } = match found {
            Ok(found) => found,
            Err(reason) => {
                answer.alerts.push(failure(&reason));
                return true;
            }
        };
        if related.is_empty() {
            answer.alerts.extend(alerts);
            return false;
        }
        if answer.corrected.is_none() {
            answer.alerts.retain(|one| SYNTAX_HINTS.iter().all(|hint| hint.as_str() != one.code));
        }
        // Repositories with matches were counted by the nodes that searched them.
        if answer.stats.document_count.value == 0 {
            self.count_usage(&related, &[]);
        }
        answer.related = related;
        answer.alerts.extend(alerts);
        answer.alerts.extend(incomplete(gaps, &answer.skipped));
        true
    }

    /// The alerts name the kind of the results, if there are any. The error is the reason for a failure.
    fn lines_for(&self, pasted: &PastedText) -> Result<Found, String> {
        // The exact search may have been slow, and has its own limit.
        let search = Search { related_until: Instant::now() + TIME_LIMIT, ..*self };
        let mut found = frames::find(&search, pasted)?.unwrap_or_default();
        let kind = if found.related.is_empty() { PastedKind::Message } else { PastedKind::Frames };
        let page = self.request.with_query(pasted.with_filters("")).results_per_page();
        let page = page.unwrap_or(self.request.page_size);
        match (lines::find(&search, pasted), kind) {
            (Ok(printing), PastedKind::Message) => {
                found.gaps.extend(printing.gaps);
                found.related = printing.related;
                found.related.truncate(MAX_RELATED);
                if !found.related.is_empty() && search.is_typed_phrase(pasted) {
                    found.related.clear();
                }
            }
            (Ok(printing), _) => {
                found.gaps.extend(printing.gaps);
                if let Some(line) = printing.related.into_iter().next() {
                    add_to_frames(&mut found.related, line, pasted);
                }
            }
            (Err(reason), PastedKind::Message) => return Err(reason),
            (Err(reason), _) => found.alerts.push(failure(&reason)),
        }
        if kind == PastedKind::Frames && found.related.len() > page {
            let message = format!("only the first {page} lines are shown");
            found.alerts.push(alert(FRAMES_LEFT_OUT, message));
        }
        found.related.truncate(page);
        found.alerts.extend((!found.related.is_empty()).then(|| kind.notice()));
        found.gaps = distinct(found.gaps);
        Ok(found)
    }

    /// Returns whether the text is plain words that a file has in a row. The exact search answers those.
    fn is_typed_phrase(&self, pasted: &PastedText) -> bool {
        let has_results = |phrase: &str| {
            let mut request = self.side_request(self.request.query().for_text(phrase), 1).ok()?;
            request.chunks = false;
            Some(!self.side_search(&request).ok()?.0.is_empty())
        };
        pasted.certainty() == Certainty::Plain
            && self.request.query().together().and_then(|one| has_results(&one.phrase))
                == Some(true)
    }

    /// Returns the caller's request for the first `files` results of another query, in the time that is left.
    pub(crate) fn side_request(&self, query: Query, files: usize) -> Result<ParsedRequest, String> {
        let mut request = self.request.with_query(query);
        (request.facets, request.explain, request.require_complete) = (false, false, false);
        (request.page_size, request.limits.documents) = (files, files);
        request.cursor = None;
        let left = request.limits.deadline.saturating_sub(self.started.elapsed());
        if left.is_zero() {
            return Err("the search used all its time; raise `timeout:`".to_owned());
        }
        request.limits.deadline =
            left.min(self.related_until.saturating_duration_since(Instant::now()));
        match request.limits.deadline.is_zero() {
            true => Err("the search for the text took too long; narrow it with `repo:`".to_owned()),
            false => Ok(request),
        }
    }

    /// Returns the results and the gaps of a search. Metrics and usage statistics do not count it.
    pub(crate) fn side_search(
        &self,
        request: &ParsedRequest,
    ) -> Result<(Vec<SearchResult>, Vec<Skipped>), String> {
        let mut found = Collected::default();
        let outcome = find_one_kind(self.state, self.caller, request, &mut found)
            .map_err(|problem| problem.detail().to_owned())?;
        Ok((found.take(), outcome.skipped.into_iter().map(Skipped::from_gap).collect()))
    }
}

/// Adds the line that prints the message of a trace. If the only frame is the place that a logger put before the message,
/// that line comes first: line numbers change between versions more often than messages.
fn add_to_frames(frames: &mut Vec<SearchResult>, line: SearchResult, pasted: &PastedText) {
    fn name(result: &SearchResult) -> Option<&str> {
        result.path.rsplit('/').next()
    }
    fn place(result: &SearchResult) -> (&str, &str, Option<u32>) {
        let first = result.chunks.first().and_then(|chunk| chunk.ranges.first());
        (&result.repository_id, &result.path, first.map(|range| range.start.line))
    }
    if !pasted.text().contains('\n') && frames.iter().all(|frame| name(frame) == name(&line)) {
        frames.retain(|frame| place(frame) != place(&line));
        frames.insert(0, line);
    } else if frames.iter().all(|frame| place(frame) != place(&line)) {
        frames.push(line);
    }
}

fn distinct(gaps: Vec<Skipped>) -> Vec<Skipped> {
    let mut distinct: Vec<Skipped> = Vec::new();
    for gap in gaps {
        if !distinct.iter().any(|other| other.reason == gap.reason && other.items == gap.items) {
            distinct.push(gap);
        }
    }
    distinct
}

fn is_of_failed_shards(gap: &Skipped) -> bool {
    matches!(gap.gap_reason(), Some(GapReason::ShardUnavailable | GapReason::ShardRestoring))
}

/// Returns the start and the end of a query that is a log, and longer than a query may be.
pub(crate) fn shortened(query: &Query, max_bytes: u64) -> Option<Query> {
    let text = query.text();
    // A quarter is left for escapes, in case the text is searched in quotes.
    let half = usize::try_from(max_bytes).ok().filter(|most| text.len() > *most)? / 8 * 3;
    let start = &text[..text.floor_char_boundary(half)];
    let end = &text[text.ceil_char_boundary(text.len() - half)..];
    let separator = if start.contains('\n') && end.contains('\n') { '\n' } else { ' ' };
    let (start, end) = (start.rsplit_once(separator)?.0, end.split_once(separator)?.1);
    let short = query.for_text(&format!("{start}\n{end}"));
    PastedText::recognise(&short)
        .filter(|pasted| pasted.certainty() == Certainty::Log)
        .map(|_| short)
}

pub(crate) fn shortened_alert() -> SearchNotice {
    let message = "the text is longer than `search.max_query_bytes`, so its middle was left out";
    alert(PASTED_TEXT, message.to_owned())
}
