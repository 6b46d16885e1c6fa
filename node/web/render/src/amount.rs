//! A number of documents that is counted or estimated.

use aeterna_node_api::facets::FacetCounts;
use aeterna_node_api::search::{Count, Relation};

use super::text;

#[derive(Clone, Copy)]
pub struct Amount {
    pub count: Count,
    pub is_estimate: bool,
}

impl Amount {
    pub fn documents(counts: &FacetCounts) -> Self {
        Self { count: counts.documents, is_estimate: counts.estimated }
    }

    /// Returns the amount of one value of a facet.
    pub fn within(counts: &FacetCounts, value: u64) -> Self {
        let count = Count { value, relation: counts.facets.relation };
        Self { count, is_estimate: counts.estimated }
    }

    pub(crate) fn of_repository(counts: &FacetCounts, value: u64) -> Self {
        let relation =
            if counts.whole_repositories { Relation::Eq } else { counts.facets.relation };
        Self { count: Count { value, relation }, is_estimate: counts.estimated }
    }

    pub fn is_exact(self) -> bool {
        !self.is_estimate && self.count.relation == Relation::Eq
    }

    /// Formats the amount with its unit: `1 file`, `about 2,400 files`.
    pub fn with_unit(self, one: &str, several: &str) -> String {
        self.marked("about ", one, several)
    }

    /// Formats the amount for a narrow column: `1`, `~2,400`.
    pub fn short(self) -> String {
        self.marked("~", "", "").trim_end().to_owned()
    }

    fn marked(self, mark: &str, one: &str, several: &str) -> String {
        if !self.is_estimate {
            return text::counted(self.count, one, several);
        }
        let count = Count { value: rounded(self.count.value), ..self.count };
        format!("{mark}{}", text::counted(count, one, several))
    }
}

/// Rounds to two digits, as further ones of an estimate mean nothing.
fn rounded(number: u64) -> u64 {
    let step = 10_u64.pow(number.checked_ilog10().unwrap_or(0).saturating_sub(1));
    number.saturating_add(step / 2) / step * step
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn estimates_are_marked_and_rounded() {
        assert_eq!([0, 7, 99, 104, 995, 12_500].map(rounded), [0, 7, 99, 100, 1_000, 13_000]);
        let amount =
            |relation, is_estimate| Amount { count: Count { value: 2_437, relation }, is_estimate };
        assert_eq!(amount(Relation::Eq, false).with_unit("file", "files"), "2,437 files");
        assert_eq!(amount(Relation::Eq, true).with_unit("file", "files"), "about 2,400 files");
        assert_eq!(amount(Relation::Gte, true).short(), "~2,400+");
    }
}
