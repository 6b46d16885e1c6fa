//! The choice between an exact search and a question.

use aeterna_index::search::Intent;
use aeterna_query::Query;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::search::SearchResult;

/// Alert code: the search for related results failed.
pub const RELATED_FAILED: &str = "related-failed";
/// Alert code: the related results have gaps that `skipped` does not list.
pub const RELATED_INCOMPLETE: &str = "related-incomplete";

/// Whether a search returns matches, related results, or both.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SearchMode {
    /// Matches, followed by related results if plain words match few files.
    #[default]
    Auto,
    /// Only matches, unless the query has `patterntype:question`.
    Exact,
    /// Only related results: the best files for a question.
    Question,
}

impl SearchMode {
    /// Returns how a query is answered in this mode.
    pub fn intent(self, query: &Query) -> Intent {
        if self == Self::Question {
            return Intent::Question;
        }
        match Intent::from(query) {
            Intent::Either if self == Self::Exact => Intent::Exact,
            intent => intent,
        }
    }
}

/// Removes the related results whose files are among the results of a corrected query.
pub fn remove_repeated(related: &mut Vec<SearchResult>, corrected: &[SearchResult]) {
    related.retain(|one| {
        !corrected.iter().any(|other| other.repository == one.repository && other.path == one.path)
    });
}
