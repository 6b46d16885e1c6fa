//! Decides the exit status of every command that prints results of searches.

use std::collections::HashSet;

use aeterna_node_api::report::Completeness;
use aeterna_node_api::search::Skipped;
use aeterna_node_cli_print::spool::SpooledAnswer;

use super::Exit;
use super::search::skipped_line;

/// Maximum number of different gaps that are reported for the later pages of a search.
const MAX_REPORTED: usize = 100;

/// Files and revisions that are not indexed are no error, as they would fail every search.
pub(crate) fn exit_status(has_results: bool, completeness: Completeness) -> Exit {
    match (completeness, has_results) {
        (Completeness::Complete | Completeness::Indexed, _) | (Completeness::Uncertain, true) => {
            Exit::found(has_results)
        }
        (Completeness::Truncated, true) => Exit::Error,
        (Completeness::Uncertain | Completeness::Truncated, false) => {
            eprintln!("aeterna: nothing was found in the part that was searched");
            Exit::Error
        }
    }
}

/// The gaps in the pages of one search.
#[derive(Default)]
pub(crate) struct Gaps {
    pub completeness: Completeness,
    reported: HashSet<String>,
}

impl Gaps {
    /// Adds a page. If it is truncated or worse than the pages before, returns the gaps that they did not have.
    pub(crate) fn add(&mut self, page: &SpooledAnswer) -> Vec<Skipped> {
        let matters = page.rest.completeness > self.completeness
            || page.rest.completeness == Completeness::Truncated;
        self.completeness = self.completeness.max(page.rest.completeness);
        let mut is_new = |one: &Skipped| {
            self.reported.len() < MAX_REPORTED && self.reported.insert(skipped_line(one))
        };
        page.rest.skipped.iter().filter(|one| matters && is_new(one)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reliable_answer_says_that_nothing_exists() {
        for (completeness, expected) in [
            (Completeness::Complete, [Exit::Nothing, Exit::Success]),
            (Completeness::Indexed, [Exit::Nothing, Exit::Success]),
            (Completeness::Uncertain, [Exit::Error, Exit::Success]),
            (Completeness::Truncated, [Exit::Error, Exit::Error]),
        ] {
            assert_eq!([false, true].map(|found| exit_status(found, completeness)), expected);
        }
    }
}
