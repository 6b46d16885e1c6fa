//! The released forms of results, responses and errors.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use super::convert_all;
use super::wire::{SearchedPart, Skipped, content_elsewhere};
use crate::document::{ContentId, RepositoryInfo};
use crate::search::{
    Alert, Chunk, Counts, Explain, FacetValue, Facets, Finding, FoundChange, MatchKind,
    SearchFailure, SearchOutcome, StepTime, SymbolHit,
};

/// One result.
#[derive(Clone, Debug)]
#[deprecated(note = "use `Finding`")]
pub struct Match {
    /// Kind of the result.
    pub kind: MatchKind,
    /// Repository that contains the result.
    pub repository: Arc<RepositoryInfo>,
    /// Description of the repository on its forge, for [`MatchKind::Repository`]. Otherwise the JSON that
    /// [`FoundChange::of`] or [`values_of`] reads, or nothing.
    pub description: String,
    /// Commit, in hexadecimal, of the first of `branches`; empty for a repository without branches.
    pub commit: String,
    /// Indexed branches and tags that hold the document, sorted, the default branch first. A commit that is not
    /// indexed precedes them, as its abbreviated id.
    pub branches: Vec<String>,
    /// File path; empty for [`MatchKind::Repository`].
    pub path: Vec<u8>,
    /// Matched byte ranges of the path.
    pub path_ranges: Vec<(u32, u32)>,
    /// Content id; `None` for [`MatchKind::Repository`].
    pub content: Option<ContentId>,
    /// Language, by linguist's name.
    pub language: Option<&'static str>,
    /// Time at which the revision was indexed.
    pub indexed_at: SystemTime,
    /// Lines around the matches, ascending.
    pub chunks: Vec<Chunk>,
    /// Whether the content has more matches than `chunks` have ranges.
    pub ranges_cut: bool,
    /// Number of match ranges in the whole content, returned or not. For [`MatchKind::Path`], it counts those in the
    /// path.
    pub match_count: u64,
    /// The definition, for [`MatchKind::Symbol`].
    pub symbol: Option<SymbolHit>,
    /// Score by which results are sorted, highest first.
    pub score: f32,
}

impl FoundChange {
    /// Returns the change of a result of the history, and `None` for other results.
    #[deprecated(note = "use `Finding::change`")]
    pub fn of(found: &Match) -> Option<Self> {
        let is_one = found.kind != MatchKind::Repository && !found.description.is_empty();
        is_one.then(|| serde_json::from_str(&found.description).ok()).flatten()
    }
}

/// Returns the values of a result of a query with `select:value.…`, each with its number of matches.
#[deprecated(note = "use `Finding::values`")]
pub fn values_of(found: &Match) -> Option<Vec<FacetValue>> {
    let has_values = found.kind != MatchKind::Repository && found.description.starts_with('[');
    has_values.then(|| serde_json::from_str(&found.description).ok()).flatten()
}

impl From<Finding> for Match {
    fn from(found: Finding) -> Self {
        // Serialising strings and numbers cannot fail.
        let description = match (&found.values, &found.change) {
            (Some(values), _) => serde_json::to_string(values).unwrap_or_default(),
            (None, Some(change)) => serde_json::to_string(change).unwrap_or_default(),
            (None, None) => found.description,
        };
        let (path, path_ranges) = match found.stored_path {
            Some(stored) => (stored.path, stored.ranges),
            None => (found.path, found.path_ranges),
        };
        Self {
            description,
            path,
            path_ranges,
            kind: found.kind,
            repository: found.repository,
            commit: found.commit,
            branches: found.branches,
            content: found.content,
            language: found.language,
            indexed_at: found.indexed_at,
            chunks: found.chunks,
            ranges_cut: found.ranges_cut,
            match_count: found.match_count,
            symbol: found.symbol,
            score: found.score,
        }
    }
}

/// A [`Match`] does not say whether it is a ticket. A caller who knows that it is calls [`Finding::decode_ticket`].
impl From<Match> for Finding {
    fn from(found: Match) -> Self {
        let (change, values) = (FoundChange::of(&found).map(Box::new), values_of(&found));
        let is_json = change.is_some() || values.is_some();
        Self {
            description: if is_json { String::new() } else { found.description },
            change,
            values,
            path: found.path,
            path_ranges: found.path_ranges,
            commit: found.commit,
            branches: found.branches,
            content: found.content,
            language: found.language,
            indexed_at: found.indexed_at,
            chunks: found.chunks,
            ranges_cut: found.ranges_cut,
            match_count: found.match_count,
            symbol: found.symbol,
            score: found.score,
            ..Self::new(found.kind, found.repository)
        }
    }
}

/// The answer to a search.
#[derive(Clone, Debug)]
#[deprecated(note = "use `SearchOutcome`")]
pub struct SearchResponse {
    /// Results in rank order; none when they were sent to an output.
    pub results: Vec<Match>,
    /// Counts.
    pub counts: Counts,
    /// Whether every document that may match was verified or is on a later page.
    pub complete: bool,
    /// Reasons why results may be missing.
    pub skipped: Vec<Skipped>,
    /// Hints about the query.
    pub alerts: Vec<Alert>,
    /// Archived repositories that may have matches, the first few by id. An alert names them.
    pub archived: Vec<String>,
    /// Facets, if requested.
    pub facets: Option<Facets>,
    /// Cursor of the next page, if there is one.
    pub next: Option<String>,
    /// Cursor of the searched state of the index, from which [`cursor_at`] makes the cursor after any [`Ranked`]
    /// result. It is empty when a limit was reached, since the order of later results is not known then.
    ///
    /// [`cursor_at`]: crate::search::cursor_at
    /// [`Ranked`]: crate::search::Ranked
    pub pinned: String,
    /// Explanation, if requested.
    pub explain: Option<Explain>,
    /// Duration of each step, for metrics.
    pub steps: Vec<StepTime>,
    /// Searched parts of the repositories that are indexed in parts.
    pub parts: Vec<SearchedPart>,
    /// Wall-clock time.
    pub elapsed: Duration,
}

impl From<SearchOutcome> for SearchResponse {
    fn from(from: SearchOutcome) -> Self {
        Self {
            results: convert_all(from.results),
            counts: from.counts,
            complete: from.complete,
            skipped: convert_all(from.skipped),
            alerts: from.alerts,
            archived: from.archived,
            facets: from.facets,
            next: from.next,
            pinned: from.pinned,
            explain: from.explain,
            steps: from.steps,
            parts: convert_all(from.parts),
            elapsed: from.elapsed,
        }
    }
}

impl From<SearchResponse> for SearchOutcome {
    fn from(from: SearchResponse) -> Self {
        Self {
            content_elsewhere: content_elsewhere(&from.alerts),
            caveats: super::wire::caveats_of(&from.archived),
            has_exact_repositories: from.facets.as_ref().is_some_and(|facets| facets.exact),
            results: convert_all(from.results),
            counts: from.counts,
            complete: from.complete,
            skipped: convert_all(from.skipped),
            alerts: from.alerts,
            archived: from.archived,
            facets: from.facets,
            next: from.next,
            pinned: from.pinned,
            explain: from.explain,
            steps: from.steps,
            parts: convert_all(from.parts),
            elapsed: from.elapsed,
            ..Self::default()
        }
    }
}

/// Reason why a search has no answer.
#[derive(Debug, thiserror::Error)]
#[deprecated(note = "use `SearchFailure`")]
pub enum SearchError {
    /// The query is invalid.
    #[error("{message}")]
    Query {
        /// Stable code for programs.
        code: String,
        /// Explanation of the fault and its remedy.
        message: String,
        /// Byte range of the fault in the query.
        position: Option<(usize, usize)>,
        /// A corrected query.
        rewrite: Option<String>,
    },
    /// This server did not make the cursor, or made it for another query.
    #[error("the cursor does not belong to this query; start again without it")]
    BadCursor,
    /// The cursor's state of the index no longer exists, or the caller may see other repositories now.
    #[error(
        "the cursor has expired, as the index or your permissions changed; start again without it"
    )]
    ExpiredCursor,
    /// The answer would be incomplete, which the request forbids.
    #[error("the answer would be incomplete")]
    Incomplete(Vec<Skipped>),
    /// The caller cancelled the search.
    #[error("the search was cancelled")]
    Cancelled,
    /// The index could not be read.
    #[error(transparent)]
    Index(#[from] crate::IndexError),
}

impl From<SearchFailure> for SearchError {
    fn from(error: SearchFailure) -> Self {
        match error {
            SearchFailure::Query { code, message, position, rewrite } => {
                Self::Query { code, message, position, rewrite }
            }
            SearchFailure::BadCursor => Self::BadCursor,
            SearchFailure::ExpiredCursor => Self::ExpiredCursor,
            SearchFailure::Incomplete(skipped) => Self::Incomplete(convert_all(skipped)),
            SearchFailure::Cancelled => Self::Cancelled,
            SearchFailure::Index(error) => Self::Index(error),
        }
    }
}

impl From<SearchError> for SearchFailure {
    fn from(error: SearchError) -> Self {
        match error {
            SearchError::Query { code, message, position, rewrite } => {
                Self::Query { code, message, position, rewrite }
            }
            SearchError::BadCursor => Self::BadCursor,
            SearchError::ExpiredCursor => Self::ExpiredCursor,
            SearchError::Incomplete(skipped) => Self::Incomplete(convert_all(skipped)),
            SearchError::Cancelled => Self::Cancelled,
            SearchError::Index(error) => Self::Index(error),
        }
    }
}
