//! Decides the exit status of every command that prints results of searches.

use std::collections::HashSet;

use aeterna_index::search::GapReason;
use aeterna_node_api::search::{SearchAnswer, Skipped};

use super::Exit;
use super::search::skipped_line;

/// Maximum number of different gaps that are reported for the later pages of a search.
const MAX_REPORTED: usize = 100;

/// Output that lacks results is an error, also if something was found.
pub fn exit_status(has_results: bool, is_cut_short: bool) -> Exit {
    if is_cut_short && !has_results {
        eprintln!("aeterna: nothing was found in the part that was searched");
    }
    if is_cut_short { Exit::Error } else { Exit::found(has_results) }
}

/// Returns whether an answer lacks results that the index has: a shard did not answer, or the search ended early. Files
/// and revisions that are not indexed do not count, as they would fail every search.
pub fn lacks_results(is_complete: bool, skipped: &[Skipped]) -> bool {
    !is_complete && (skipped.is_empty() || skipped.iter().any(hides_results))
}

pub fn is_cut_short(answer: &SearchAnswer) -> bool {
    lacks_results(answer.complete, &answer.skipped) || is_undecided(answer)
}

/// Returns whether nothing was found, but the query asks about a past that the index knows only in part. "Nothing"
/// would then be a guess.
fn is_undecided(answer: &SearchAnswer) -> bool {
    let is_of_the_past = |skipped: &Skipped| {
        matches!(skipped.gap_reason(), Some(GapReason::LastChangeUnknown | GapReason::HistoryCut))
    };
    answer.stats.document_count.value == 0
        && answer.related.is_empty()
        && answer.skipped.iter().any(is_of_the_past)
}

fn hides_results(skipped: &Skipped) -> bool {
    let reasons = [
        GapReason::ShardRestoring.as_str(),
        GapReason::ShardUnavailable.as_str(),
        GapReason::ShardTimeout.as_str(),
        GapReason::MatchLimit.as_str(),
        // A lookup of references has this reason if one of its searches has failed.
        "requestFailed",
    ];
    // Repositories that wait for their indexing are named; one that disappears during a pipe cannot be.
    let is_gone =
        skipped.reason == GapReason::RepositoryNotIndexed.as_str() && skipped.items.is_empty();
    is_gone || reasons.contains(&skipped.reason.as_str())
}

/// The gaps in the pages of one search.
pub struct Gaps {
    pub is_cut_short: bool,
    reported: HashSet<String>,
}

impl Gaps {
    /// The caller reports the gaps of the first page.
    pub fn new(first: &SearchAnswer) -> Self {
        let reported = first.skipped.iter().map(skipped_line).collect();
        Self { is_cut_short: is_cut_short(first), reported }
    }

    /// Adds a later page, and returns the reasons for missing results that no earlier page had.
    pub fn add(&mut self, page: &SearchAnswer) -> Vec<Skipped> {
        self.is_cut_short |= lacks_results(page.complete, &page.skipped);
        let mut is_new = |one: &Skipped| {
            self.reported.len() < MAX_REPORTED && self.reported.insert(skipped_line(one))
        };
        page.skipped.iter().filter(|one| hides_results(one) && is_new(one)).cloned().collect()
    }
}
