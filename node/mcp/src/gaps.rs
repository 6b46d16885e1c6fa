//! Tells the agent what a search left out.

use aeterna_index::search::GapReason;
use aeterna_node_api::notes::{CHANGES_OMITTED, Note};
use aeterna_node_api::search::{LISTED_ITEMS, SearchAnswer, Skipped};

use super::answer::Answer;

#[derive(Debug)]
pub(crate) struct Gaps {
    /// The first page's gaps about omitted files. Later pages repeat them with different counts.
    reported: Vec<Skipped>,
}

impl Gaps {
    /// Notes the files that a search omitted, unless an alert sums them up.
    pub(crate) fn of_first_page(found: &SearchAnswer, answer: &mut Answer) -> Self {
        let gaps = Vec::from_iter(found.skipped.iter().filter(|one| is_about_files(one)).cloned());
        if found.alerts.iter().all(|alert| alert.code != CHANGES_OMITTED) {
            Note::all(&[], &gaps, LISTED_ITEMS).iter().for_each(|one| answer.gap(one.to_string()));
        }
        Self { reported: gaps }
    }

    /// Notes all other gaps of a page.
    pub(crate) fn note(&self, found: &SearchAnswer, answer: &mut Answer) {
        let new = found
            .skipped
            .iter()
            .filter(|skipped| !self.reported.iter().any(|one| one.is_like(skipped)));
        new.for_each(|skipped| answer.gap(skipped.sentence()));
        if !found.complete && found.skipped.is_empty() {
            answer.gap("some files that may match were not searched".to_owned());
        }
    }
}

/// Notes the gaps of a search whose empty result is replaced by that of another query.
pub(crate) fn note_replaced(found: &SearchAnswer, answer: &mut Answer) {
    let gaps = found.skipped.iter().filter(|skipped| !is_about_files(skipped));
    gaps.for_each(|skipped| answer.gap(skipped.sentence()));
}

fn is_about_files(skipped: &Skipped) -> bool {
    skipped.reason == GapReason::FileNotIndexed.as_str()
}
