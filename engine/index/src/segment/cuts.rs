//! The places at which long lines were cut into units.

use super::tables::{Record, Table, record};
use crate::bits::Bits;

record! {
    /// A unit that starts within a line. It also has the grams of the [`OVERLAP`](crate::trigram::OVERLAP) before it.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct Cut {
        pub(crate) unit: u32,
        /// Number of the line's characters in earlier units.
        pub(crate) column: u32,
    }
}

/// The long lines of a segment.
pub(crate) struct LongLines {
    cuts: Vec<Cut>,
    /// The ascending range of units of each line.
    pub(crate) ranges: Vec<(u32, u32)>,
    /// The units of all ranges.
    pub(crate) units: Bits,
}

impl LongLines {
    /// Returns `None` if there are no cuts. The segment has `count` units.
    pub(super) fn new(cuts: Table<Cut>, count: u32) -> Option<Self> {
        let cuts = Vec::from_iter(cuts.iter().filter(|cut| (1..count).contains(&cut.unit)));
        cuts.first()?;
        let range = |line: &[Cut]| (line[0].unit - 1, line[0].unit + line.len() as u32);
        let ranges = Vec::from_iter(cuts.chunk_by(|a, b| a.unit + 1 == b.unit).map(range));
        let mut units = Bits::none(count);
        ranges.iter().for_each(|(first, end)| units.insert_range(*first, *end));
        Some(Self { cuts, ranges, units })
    }

    /// Returns the number of characters between the start of a unit and that of its first line.
    pub(crate) fn column(&self, unit: u32) -> u32 {
        self.cuts.binary_search_by_key(&unit, |cut| cut.unit).map_or(0, |at| self.cuts[at].column)
    }
}

/// Each invalid byte counts as one character.
pub(crate) fn code_points(text: &[u8]) -> u32 {
    if text.is_ascii() {
        return text.len() as u32;
    }
    text.utf8_chunks()
        .map(|chunk| chunk.valid().chars().count() + chunk.invalid().len())
        .sum::<usize>() as u32
}
