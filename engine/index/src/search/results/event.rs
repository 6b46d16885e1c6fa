//! The events that a running search yields: its snapshots, results and progress.

use super::response::Progress;
use crate::search::rank::key::RankKey;

/// An item of a [`SearchRun`](crate::search::SearchRun).
#[derive(Debug)]
pub enum SearchEvent {
    /// The search has chosen its snapshots. This comes first, and again if an unreadable file makes the search start over.
    Pinned {
        /// Cursor at the beginning of the results.
        cursor: String,
        /// Requested shards that are not open.
        closed: Vec<u32>,
    },
    /// The repositories found that are indexed in parts, in rank order. This precedes all results of a search for
    /// repositories. They are among the results too, unless the search is [merged](crate::search::SearchRequest::is_merged).
    InParts(Vec<Ranked>),
    /// The next results in rank order; never empty.
    Results(Vec<Ranked>),
    /// Number of candidates verified so far.
    Progress(Progress),
}

/// A document or repository that was found, with its results.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ranked {
    /// Sort key of the result.
    pub key: RankKey,
    /// The document or repository, or the document's definitions, as serialized by a [`ResultWriter`](crate::search::ResultWriter).
    /// Empty if no definition is of the requested kind, or if time ran out.
    pub results: Vec<Vec<u8>>,
    /// Number of candidates before the window of the next result, for [`cursor_at`](crate::search::cursor_at).
    pub window: u64,
    /// Number of results of that window that precede the next result.
    pub within: u64,
}
