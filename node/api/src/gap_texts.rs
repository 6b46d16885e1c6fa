//! Reads the facts that the JSON of a gap has only in the texts of its message and items.

use aeterna_index::search::Gap;

use crate::navigation::{REPOSITORY_ARCHIVED, REPOSITORY_STALE};
use crate::report::Completeness;
use crate::search::Skipped;

impl Skipped {
    pub(crate) fn decode(&self) -> Option<Gap> {
        Gap::decode(&self.reason, &self.message, &self.items)
    }
}

impl Completeness {
    /// Derives the value for a response that lacks it: a lookup or a count.
    pub fn decode(is_complete: bool, skipped: &[Skipped]) -> Self {
        let of_gap = |gap: &Skipped| match gap.reason.as_str() {
            REPOSITORY_ARCHIVED | REPOSITORY_STALE | "notPermitted" | "noScipIndex" => {
                Self::Indexed
            }
            _ => gap.decode().as_ref().map_or(Self::Truncated, Self::from),
        };
        Self::of_gaps(is_complete, skipped.iter().map(of_gap))
    }
}

/// Reads an item that [`Gap::rest`] wrote: the number of further items, and whether it is a lower bound.
pub(crate) fn rest_of(item: &str) -> Option<(u64, bool)> {
    let number = item.strip_prefix("and ")?.strip_suffix(" more")?;
    match number.strip_prefix("at least ") {
        Some(number) => Some((number.parse().ok()?, true)),
        None if number == "perhaps" => Some((0, true)),
        None => Some((number.parse().ok()?, false)),
    }
}

pub(crate) fn shard_of(item: &str) -> Option<u32> {
    item.strip_prefix("shard ")?.parse().ok()
}
