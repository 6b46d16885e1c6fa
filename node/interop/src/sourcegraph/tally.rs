//! Counts matches as Sourcegraph does: a repository or a path is one match, however often the query matches in it.

use aeterna_index::search::{Relation, SearchOutcome};
use aeterna_node_api::search::{ResultType, SearchResult};

#[derive(Default)]
pub(crate) struct Tally {
    repositories: u64,
    /// Matches in paths, without the first of each path.
    repeated: u64,
}

impl Tally {
    pub(crate) fn add(&mut self, result: &SearchResult) {
        match result.kind {
            ResultType::Repository => self.repositories += 1,
            ResultType::Path => self.repeated += result.match_count.saturating_sub(1),
            _ => {}
        }
    }

    pub(crate) fn matches(&self, response: &SearchOutcome) -> u64 {
        let counts = &response.counts;
        if self.repositories > 0 {
            return self.repositories;
        }
        // A file that only qualifiers select has no matches.
        counts.matches.value.saturating_sub(self.repeated).max(counts.documents.value)
    }

    /// Returns whether there may be more matches than [`Self::matches`] counts.
    pub(crate) fn is_lower_bound(&self, response: &SearchOutcome) -> bool {
        let counts = [response.counts.matches, response.counts.documents];
        self.repositories > 0 && response.next.is_some()
            || counts.iter().any(|count| count.relation == Relation::GreaterOrEqual)
    }
}
