//! The repositories whose older commits are not indexed, for the status of indexing.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::indexing::grouped;

const MAX_NAMES: usize = 10;

/// Repositories whose history is cut for the same reason.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct CutHistories {
    pub count: u64,
    /// The first ten of their names.
    pub repositories: Vec<String>,
}

impl From<Vec<String>> for CutHistories {
    fn from(repositories: Vec<String>) -> Self {
        let mut histories = Self { count: repositories.len() as u64, repositories };
        histories.keep_first_names();
        histories
    }
}

impl CutHistories {
    pub(crate) fn merge(&mut self, other: &Self) {
        self.count += other.count;
        self.repositories.extend_from_slice(&other.repositories);
        self.keep_first_names();
    }

    fn keep_first_names(&mut self) {
        self.repositories.sort();
        self.repositories.truncate(MAX_NAMES);
    }

    /// Returns a sentence that names the repositories, and ends with `advice`.
    pub(crate) fn note(&self, advice: &str) -> Option<String> {
        if self.count == 0 {
            return None;
        }
        let mut names = self.repositories.join(", ");
        let more = self.count.saturating_sub(self.repositories.len() as u64);
        if more > 0 {
            names = format!("{names} and {} more", grouped(more));
        }
        Some(format!("older commits of {names} are not indexed; {advice}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_names_ten_repositories_of_all_nodes_and_counts_the_others() {
        let names = |letters: &str| Vec::from_iter(letters.chars().map(String::from));
        let mut all = CutHistories::from(names("lkjihgfedcb"));
        all.merge(&CutHistories::from(names("a")));
        assert_eq!(
            all.note("wait").unwrap(),
            "older commits of a, b, c, d, e, f, g, h, i, j and 2 more are not indexed; wait"
        );
        assert_eq!(CutHistories::default().note("wait"), None);
    }
}
