//! Scores issues, pull requests and wiki pages by their words, their state and their age.

use super::score::{is_term, word};
use crate::search::verify::verifier::{Verified, Verifier};
use crate::ticket::attributes;

/// Typical length of a text, in bytes. A word counts for less in longer ones.
const USUAL_LENGTH: f32 = 2_000.0;
/// Weight of a word in the title, which is the first line.
const IN_TITLE: f32 = 3.0;
/// Bonus for an open issue or pull request.
const OPEN: f32 = 0.5;
/// Bonus per year by which the last change is more recent.
const YEAR: f32 = 0.4;
const SECONDS_OF_YEAR: f32 = 31_557_600.0;

impl Verifier<'_> {
    pub(crate) fn score_of_ticket(&self, verified: &Verified) -> f32 {
        let candidates = &self.segments[verified.segment as usize];
        let length = candidates.blob_of(verified.document).length as f32;
        let mut score = self.closeness(&verified.hits);
        for (number, atom) in self.query.atoms.iter().enumerate() {
            if !is_term(atom) {
                continue;
            }
            let Some(found) = self.found(number) else { continue };
            let count = found.count as f32;
            // As in BM25, each further match counts for less.
            score += 2.2 * count / (count + 1.2 * (0.25 + 0.75 * length / USUAL_LENGTH));
            let in_title = found.hits.iter().take_while(|hit| hit.line == 0);
            let best = in_title.map(|hit| 0.5 + 0.5 * word(hit, &self.query.weights));
            score += IN_TITLE * best.fold(0.0, f32::max);
        }
        for attribute in attributes(candidates.view.path(verified.document)) {
            match attribute.split_once(':') {
                // Drafts have the state `open`, too.
                Some(("state", "open")) => score += OPEN,
                Some(("updated", time)) => {
                    score += YEAR * time.parse().unwrap_or(0.0) / SECONDS_OF_YEAR;
                }
                _ => {}
            }
        }
        score
    }
}
