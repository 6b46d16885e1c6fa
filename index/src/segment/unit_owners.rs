//! Maps each unit to the repositories with text in it, so that searches can skip hidden ones.

use super::View;
use crate::bits::Bits;

/// The repositories of each unit. Adjacent units with the same repositories share an entry.
pub(crate) struct UnitOwners {
    /// End of each range of units, with the indexes of its repositories.
    rows: Vec<(u32, Vec<u32>)>,
}

impl UnitOwners {
    pub(super) fn new(view: &View) -> Self {
        let documents = view.segment.unit_documents(view);
        let mut rows: Vec<(u32, Vec<u32>)> = Vec::new();
        for unit in 0..view.units.len() {
            let documents = documents.of(unit).iter();
            let mut owners: Vec<u32> =
                documents.map(|document| view.documents.get(*document).repository).collect();
            owners.sort_unstable();
            owners.dedup();
            match rows.last_mut() {
                Some((end, last)) if *last == owners => *end = unit + 1,
                _ => rows.push((unit + 1, owners)),
            }
        }
        Self { rows }
    }

    /// Returns the units with text of a kept repository. `is_kept` has a value for each repository of the segment.
    pub(super) fn units(&self, is_kept: &[bool]) -> Bits {
        let mut units = Bits::none(self.rows.last().map_or(0, |(end, _)| *end));
        let mut start = 0;
        for (end, owners) in &self.rows {
            if owners.iter().any(|owner| is_kept[*owner as usize]) {
                units.insert_range(start, *end);
            }
            start = *end;
        }
        units
    }
}
