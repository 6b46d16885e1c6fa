//! The completeness of an answer. The field `complete`, exit statuses and the signs of other APIs follow from it.

use aeterna_index::search::{Gap, GapReason, SearchOutcome};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::navigation::{REPOSITORY_ARCHIVED, REPOSITORY_STALE};
use crate::search::{Count, Relation, Skipped};

/// How far an answer can be relied on, from best to worst. Several pages have the worst value of any of them.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Completeness {
    /// Everything that may match was searched, or is on a later page.
    #[default]
    Complete,
    /// The whole index was searched, but some files or revisions are not indexed.
    Indexed,
    /// A selected repository was not searched, or the index knows only a part of what the query asks about. An empty
    /// answer proves nothing.
    Uncertain,
    /// Results are missing, because a shard did not answer or the search ended early.
    #[serde(other)]
    Truncated,
}

impl Completeness {
    /// Returns the value of an answer with these gaps.
    pub fn of(skipped: &[Skipped]) -> Self {
        Self::decode(skipped.is_empty(), skipped)
    }

    /// Returns the field `complete` of an answer.
    pub fn is_complete(self) -> bool {
        self == Self::Complete
    }

    /// Derives the value for a response that lacks it: a lookup or a count.
    pub fn decode(is_complete: bool, skipped: &[Skipped]) -> Self {
        let of_gap = |gap: &Skipped| match gap.reason.as_str() {
            REPOSITORY_ARCHIVED | REPOSITORY_STALE => Self::Uncertain,
            "notPermitted" | "noScipIndex" => Self::Indexed,
            _ => gap.to_gap().as_ref().map_or(Self::Truncated, Self::from),
        };
        Self::of_gaps(is_complete, skipped.iter().map(of_gap))
    }

    /// The worst gap decides. Without one, an answer is complete unless it has ended early.
    fn of_gaps(is_finished: bool, gaps: impl Iterator<Item = Self>) -> Self {
        let without_gaps = if is_finished { Self::Complete } else { Self::Truncated };
        gaps.max().unwrap_or(without_gaps)
    }
}

impl From<&SearchOutcome> for Completeness {
    fn from(outcome: &SearchOutcome) -> Self {
        Self::of_gaps(outcome.complete, outcome.skipped.iter().map(Self::from))
    }
}

impl From<&Gap> for Completeness {
    fn from(gap: &Gap) -> Self {
        use GapReason::{FileNotIndexed, IndexStale, RepositoryNotIndexed, RevisionNotIndexed};
        match (gap.reason, gap.reason.broad()) {
            (GapReason::LastChangeUnknown | GapReason::ManifestUnread, _) | (_, IndexStale) => {
                Self::Uncertain
            }
            (_, FileNotIndexed | RevisionNotIndexed) => Self::Indexed,
            // A repository that disappears during a pipe has no name.
            (_, RepositoryNotIndexed) if !gap.items.is_empty() => Self::Uncertain,
            _ => Self::Truncated,
        }
    }
}

/// Prints a count for a sentence.
pub fn total(count: Count) -> String {
    match count.relation {
        Relation::Eq => format!("{}", count.value),
        Relation::Gte => format!("at least {}", count.value),
    }
}

#[cfg(test)]
mod tests {
    use super::Completeness::{Complete, Indexed, Truncated, Uncertain};
    use super::*;

    #[test]
    fn the_worst_gap_decides_whatever_its_message() {
        for (reasons, expected) in [
            (&[GapReason::ShardUnavailable][..], Truncated),
            (&[GapReason::FileNotIndexed, GapReason::ShardTimeout], Truncated),
            (&[], Truncated),
            (&[GapReason::FileNotIndexed, GapReason::RevisionNotIndexed], Indexed),
            (&[GapReason::IndexStale], Uncertain),
            (&[GapReason::HistoryCut], Uncertain),
            (&[GapReason::LastChangeUnknown], Uncertain),
            (&[GapReason::ManifestUnread], Uncertain),
        ] {
            let mut outcome = SearchOutcome::default();
            outcome.complete = false;
            outcome.skipped = reasons.iter().map(|reason| Gap::new(*reason, "any")).collect();
            assert_eq!(Completeness::from(&outcome), expected, "{reasons:?}");
        }
    }

    #[test]
    fn unknown_values_and_reasons_count_as_missing_results() {
        assert_eq!(serde_json::from_str::<Completeness>("\"later\"").unwrap(), Truncated);
        assert_eq!(Completeness::decode(true, &[]), Complete);
        for (reason, expected) in [
            ("later", Truncated),
            ("limitReached", Truncated),
            ("indexStale", Uncertain),
            ("noScipIndex", Indexed),
        ] {
            let skipped = Skipped::new(reason, "");
            assert_eq!(Completeness::decode(false, &[skipped]), expected, "{reason}");
        }
    }
}
