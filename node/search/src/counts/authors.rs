//! Counts commits by the names of their authors, as `git shortlog -sn` does.

use std::collections::HashSet;

use aeterna_node_api::change_lines::name_of;
use aeterna_node_api::search::{FacetValue, SearchResult};
use aeterna_query::Qualifier;
use aeterna_query::regex::escaped;

/// Counts each commit once, however many matches and changed files it has.
#[derive(Default)]
pub(super) struct Authors {
    pub(super) commits: u64,
    /// Committer time of the last result. Results are sorted by it, so only commits of this second can recur.
    second: String,
    /// The repository and the id of each commit of that second.
    seen: HashSet<(String, String)>,
}

impl Authors {
    /// Returns the author of a result, with the number of commits that it adds.
    pub(super) fn value(&mut self, result: SearchResult) -> Option<FacetValue> {
        let change = result.change?;
        if change.committed_at != self.second {
            self.second = change.committed_at;
            self.seen.clear();
        }
        let count = u64::from(self.seen.insert((result.repository, result.commit)));
        self.commits += count;
        Some(FacetValue { value: name_of(&change.author).to_owned(), count })
    }
}

/// Returns the term that selects the commits with exactly this name, and any address.
pub(super) fn authored_by(name: &str) -> String {
    Qualifier::Author.matching(&format!("(?-i)^{} <", escaped(name)))
}
