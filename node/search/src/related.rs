//! Related results: the best files for a question, which never count as matches.
//!
//! An explicit question runs as one search, whose results go to `related`. Plain words are searched exactly first, and
//! searched as a question only if they match few files. For a sentence that no file has, both searches run at once.

use std::collections::HashSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use aeterna_access::any_actor;
use aeterna_index::RepositoryId;
use aeterna_index::search::{Intent, Progress, Ranked, reads_as_sentence};
use aeterna_node_api::question::{RELATED_FAILED, RELATED_INCOMPLETE, SearchMode};
use aeterna_node_api::search::{SearchAnswer, SearchNotice, SearchResult, Skipped, Span};
use aeterna_node_request::problem::Problem;
use aeterna_node_service::telemetry::request::{current, for_request};
use aeterna_query::{ErrorCode, Qualifier, Together};
use axum::http::StatusCode;
use serde::Deserialize;
use tokio::runtime::Handle;
use uuid::Uuid;

use crate::answer::Collected;
pub use crate::compat::related::*;
use crate::entry::Search;
use crate::execute::find_one_kind;
use crate::parsed::ParsedRequest;
use crate::sink::Sink;
use crate::state::ServerState;

/// Plain words that match this many files get no related results.
const ENOUGH_FILES: usize = 5;
/// Default number of matches per file for a sentence that no file has. Its short words match thousands of times.
const SENTENCE_RANGES: usize = 16;
/// Maximum number of related results that follow matches.
pub(crate) const MAX_RELATED: usize = 10;
/// Time limit for the search that adds related results to exact matches. The request's deadline also applies.
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(3);

/// The best files for a question and what its search skipped, or the reason for a failure.
type Related = Result<(Vec<SearchResult>, Vec<Skipped>), String>;

/// Returns whether a query is a sentence that no file has as a phrase. Blocks.
pub fn is_typed_question(
    state: &Arc<ServerState>,
    caller: &any_actor!(),
    request: &ParsedRequest,
) -> bool {
    let (caller, query) = (caller.to_actor(), request.query());
    let is_absent = |Together { phrase, .. }: Together| {
        let mut request = request.with_text(&phrase);
        (request.page_size, request.limits.documents) = (1, 1);
        (request.chunks, request.facets, request.explain, request.require_complete) =
            (false, false, false, false);
        request.limits.deadline = request.limits.deadline.min(TIME_LIMIT);
        let found = find_one_kind(state, &caller, &request, &mut Collected::default());
        found.is_ok_and(|found| found.counts.documents.value == 0)
    };
    request.cursor.is_none() && reads_as_sentence(&query) && query.together().is_none_or(is_absent)
}

impl Search<'_> {
    /// The answer gets the files for the words as a question only if `add_better` returns false.
    pub(crate) fn exact_then_related(
        &self,
        sink: &mut dyn Sink,
        add_better: impl FnOnce(&mut SearchAnswer) -> bool,
    ) -> Result<SearchAnswer, Problem> {
        if is_typed_question(self.state, self.caller, self.request) {
            return self.exact_beside_related(sink, add_better);
        }
        let mut observer = FewFiles { sink, files: Some(Vec::new()) };
        let mut answer = self.exact(&mut observer).map_err(|problem| self.with_related(problem))?;
        if !add_better(&mut answer)
            && let Some(matched) = observer.files.filter(|_| answer.next_cursor.is_none())
        {
            self.add_related(&matched, &mut answer);
        }
        Ok(answer)
    }

    /// Answers a sentence that no file has. Its related results do not depend on its matches, since the best passage may be
    /// in a file that has all of the words.
    fn exact_beside_related(
        &self,
        sink: &mut dyn Sink,
        add_better: impl FnOnce(&mut SearchAnswer) -> bool,
    ) -> Result<SearchAnswer, Problem> {
        let mut request = self.request.clone();
        let wants_all = request.file_order.is_some() || request.query().has(Qualifier::Count);
        if request.has_default_ranges && !wants_all {
            request.limits.ranges_per_document = SENTENCE_RANGES;
        }
        let (runtime, span, ids) = (Handle::current(), tracing::Span::current(), current());
        let ask = move || {
            let (_runtime, _span) = (runtime.enter(), span.enter());
            for_request(ids, || self.related(&[]))
        };
        thread::scope(|scope| {
            let asked = thread::Builder::new().name("question".to_owned()).spawn_scoped(scope, ask);
            let exact = Search { request: &request, ..*self }.exact(sink);
            let mut answer = exact.map_err(|problem| self.with_related(problem))?;
            if add_better(&mut answer) {
                return Ok(answer);
            }
            self.add_found(&[], &mut answer, || match asked {
                Ok(asked) => asked.join().unwrap_or_else(|_| Err("their search failed".to_owned())),
                Err(error) => {
                    tracing::warn!(%error, "cannot start a thread; related results follow the matches");
                    self.related(&[])
                }
            });
            Ok(answer)
        })
    }

    /// Adds the best files for the query as a question, except those in `matched`.
    pub(crate) fn add_related(&self, matched: &[FileKey], answer: &mut SearchAnswer) {
        self.add_found(matched, answer, || self.related(matched));
    }

    fn add_found(
        &self,
        matched: &[FileKey],
        answer: &mut SearchAnswer,
        find: impl FnOnce() -> Related,
    ) {
        let started = Instant::now();
        match find() {
            Ok((related, gaps)) => {
                self.count_usage(&related, matched);
                answer.related = related;
                answer.alerts.extend(incomplete(gaps, &answer.skipped));
            }
            Err(reason) => answer.alerts.push(failure(&reason)),
        }
        answer.stats.duration_ms += started.elapsed().as_micros() as f64 / 1e3;
    }

    /// Adds related results to a syntax error if the invalid query can be read as a question.
    pub(crate) fn with_related(&self, mut problem: Problem) -> Problem {
        if problem.status() != StatusCode::BAD_REQUEST {
            return problem;
        }
        let body = problem.body_mut();
        let notice = match self.related(&[]) {
            Ok((related, gaps)) => {
                self.count_usage(&related, &[]);
                body.related = related;
                incomplete(gaps, &[]).map(|alert| alert.message)
            }
            Err(reason) => Some(format!("no related results: {reason}")),
        };
        body.detail.extend(notice.map(|notice| format!("; {notice}")));
        problem
    }

    /// Searches the query as a question. The files in `matched` are left out.
    fn related(&self, matched: &[FileKey]) -> Related {
        let mut request = self.request.with_query(self.request.query().as_question());
        request.facets = false;
        request.explain = false;
        request.require_complete = false;
        // The text is not a valid question either, so there are no related results.
        let Ok(page) = request.results_per_page() else { return Ok(Default::default()) };
        let wanted = page.min(MAX_RELATED);
        request.page_size = wanted + matched.len();
        request.limits.documents = request.page_size;
        let left = request.limits.deadline.saturating_sub(self.started.elapsed());
        if left.is_zero() {
            return Err("the exact search used all the time; raise `timeout:`".to_owned());
        }
        request.limits.deadline = left.min(TIME_LIMIT);
        let mut found = Collected::default();
        let response = find_one_kind(self.state, self.caller, &request, &mut found)
            .map_err(|problem| explain_older_node(&request, problem).detail().to_owned())?;
        let mut related = found.take();
        related.retain(|result| !matched.iter().any(|file| file.is(result)));
        related.truncate(wanted);
        Ok((related, response.skipped.into_iter().map(Skipped::from_gap).collect()))
    }

    /// Records usage for each repository that has related results but no matches. Repositories with matches were
    /// already counted by the nodes that searched them.
    pub(crate) fn count_usage(&self, related: &[SearchResult], matched: &[FileKey]) {
        let mut counted: HashSet<&str> = matched.iter().map(|file| &*file.repository_id).collect();
        for result in related {
            if counted.insert(&result.repository_id)
                && let Ok(id) = Uuid::parse_str(&result.repository_id)
            {
                self.state.manager.count_found(&self.caller.tenant, RepositoryId(id));
            }
        }
    }
}

/// Returns whether a query consists of plain words, one of which was refused as an unknown qualifier, as in `why is
/// status:error returned twice`.
pub(crate) fn is_sentence_with_colon(
    request: &ParsedRequest,
    mode: SearchMode,
    problem: &Problem,
) -> bool {
    let body = problem.body();
    body.code == ErrorCode::UnknownQualifier.as_str()
        && request.cursor.is_none()
        && body.position.is_some_and(|Span { start, end }| {
            let other_words = request.query().with_term(start as usize..end as usize, " ");
            mode.intent_for(&other_words) == Intent::Either
        })
}

/// Replaces the error of an older node that does not know `patterntype:question` with advice to upgrade. Such a node is
/// recognised by refusing a value that this node accepts.
pub(crate) fn explain_older_node(request: &ParsedRequest, problem: Problem) -> Problem {
    if problem.body().code != ErrorCode::InvalidValue.as_str()
        || request.results_per_page().is_err()
    {
        return problem;
    }
    Problem::unavailable(
        "questions-unavailable",
        "a node runs an earlier release, which cannot answer questions; upgrade all nodes",
    )
}

/// Returns an alert for the items that the search for related results skipped, except those already in `reported`.
pub(crate) fn incomplete(gaps: Vec<Skipped>, reported: &[Skipped]) -> Option<SearchNotice> {
    let is_new = |gap: &Skipped| {
        !reported.iter().any(|other| other.reason == gap.reason && other.items == gap.items)
    };
    let messages: Vec<String> = gaps.into_iter().filter(is_new).map(|gap| gap.message).collect();
    let message = format!("related results may be missing: {}", messages.join("; "));
    (!messages.is_empty()).then(|| alert(RELATED_INCOMPLETE, message))
}

pub(crate) fn failure(reason: &str) -> SearchNotice {
    alert(RELATED_FAILED, format!("no related results: {reason}"))
}

pub(crate) fn alert(code: &str, message: String) -> SearchNotice {
    SearchNotice { code: code.to_owned(), message, rewrite: None, position: None }
}

/// The fields of a result that identify its file on any branch.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FileKey {
    repository_id: String,
    path: String,
}

impl FileKey {
    fn is(&self, result: &SearchResult) -> bool {
        self.repository_id == result.repository_id && self.path == result.path
    }
}

/// Forwards matches, and remembers their files while there are fewer than [`ENOUGH_FILES`].
struct FewFiles<'a> {
    sink: &'a mut dyn Sink,
    /// `None` once [`ENOUGH_FILES`] files have matched.
    files: Option<Vec<FileKey>>,
}

impl Sink for FewFiles<'_> {
    fn send(&mut self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        self.files.take_if(|files| files.len() + ranked.len() >= ENOUGH_FILES);
        if let Some(files) = &mut self.files {
            for result in ranked.iter().filter_map(|one| one.results.first()) {
                match serde_json::from_slice(result) {
                    Ok(file) => files.push(file),
                    Err(error) => tracing::error!(%error, "a result cannot be read"),
                }
            }
        }
        self.sink.send(ranked)
    }

    fn is_live(&self) -> bool {
        self.sink.is_live()
    }

    fn progress(&mut self, progress: Progress) {
        self.sink.progress(progress);
    }
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::{SearchRequest, Visible, new_query};

    use super::*;

    #[test]
    fn only_the_refusal_of_a_valid_question_blames_an_older_node() {
        let code = |query: &str, code: &str| {
            let request = SearchRequest::new(new_query(query).as_question().text(), Visible::All);
            let refusal = Problem::new(StatusCode::BAD_REQUEST, code, "refused");
            explain_older_node(&ParsedRequest::new(request), refusal).body().code.clone()
        };
        assert_eq!(code("timer wheel", "invalid-value"), "questions-unavailable");
        assert_eq!(code("timer wheel count:none", "invalid-value"), "invalid-value");
        assert_eq!(code("timer wheel", "invalid-cursor"), "invalid-cursor");
    }

    #[test]
    fn gaps_are_reported_once() {
        let gap = |reason: &str, item: &str| Skipped {
            reason: reason.to_owned(),
            message: format!("{reason} of {item}"),
            items: vec![item.to_owned()],
            repositories: None,
        };
        let reported = [gap("shardUnavailable", "shard 1")];
        assert!(incomplete(reported.to_vec(), &reported).is_none());
        let gaps = vec![gap("shardUnavailable", "shard 1"), gap("shardTimeout", "shard 2")];
        let alert = incomplete(gaps, &reported).map(|alert| (alert.code, alert.message));
        let message = "related results may be missing: shardTimeout of shard 2";
        assert_eq!(alert, Some((RELATED_INCOMPLETE.to_owned(), message.to_owned())));
    }
}
