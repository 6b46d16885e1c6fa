//! A sieve over units: which of them may contain four consecutive characters.
//!
//! Most units contain any common trigram, but few contain a text that consists of common trigrams, so four characters
//! exclude more units. Each unit has a bit in the row of each four characters that it contains, with case folded. It
//! also has bits for three and four characters in their original case if these include an upper-case letter. Rows are
//! stored one after another, so one row covers all units of one or several blocks.
//!
//! For small units, a *narrow* sieve has half as many rows or fewer: adjacent rows are combined. A segment with few
//! units has one *packed* sieve, whose rows are not padded to whole words.

use std::ops::Range;

use super::file::SectionFile;
use super::tables::{Record, record};
use crate::IndexError;
use crate::fourgram::{ROWS, folded_row, upper_case_bits, written_row};

const WORDS: usize = ROWS / 64;
/// A sieve with fewer units is packed, since other rows take at least 64 bits.
pub(super) const LEAST_UNITS: u32 = 48;
/// How many times the number of rows may be halved.
pub(crate) const NARROWEST: usize = 3;
/// Number of units that are sifted together, and no further once none of them is left. A multiple of 64.
pub(super) const STRIP_UNITS: u32 = 40 * 64;

record! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct Sieve {
        pub(crate) first: u32,
        pub(crate) units: u32,
        /// Start of the rows in the content section.
        pub(crate) offset: u64,
    }
}

impl Sieve {
    pub(crate) fn stride(&self) -> usize {
        self.units.div_ceil(64) as usize * 8
    }

    /// Returns the size of all rows. `narrowing` is how many times their number was halved.
    pub(crate) fn bytes(&self, narrowing: usize) -> usize {
        (ROWS >> narrowing) * self.stride()
    }

    /// Divides the units into strips. `content` is the start of the content section in the file.
    pub(super) fn strips(self, narrowing: usize, content: usize) -> impl Iterator<Item = Strip> {
        (0..self.units).step_by(STRIP_UNITS as usize).map(move |skipped| Strip {
            first: self.first + skipped,
            units: STRIP_UNITS.min(self.units - skipped),
            start: content + self.offset as usize + skipped as usize / 8,
            stride_bits: self.stride() * 8,
            narrowing,
        })
    }
}

/// Returns the size of a packed sieve. It ends with a spare word, so that each row can be read as one.
pub(super) fn packed_bytes(units: u32, narrowing: usize) -> usize {
    (ROWS >> narrowing) * units as usize / 8 + 8
}

/// Adjacent units of a sieve.
pub(super) struct Strip {
    pub(super) first: u32,
    pub(super) units: u32,
    /// Place of the strip's part of the first row in the file.
    start: usize,
    stride_bits: usize,
    narrowing: usize,
}

impl Strip {
    /// Returns the packed sieve in a section, if there is one.
    pub(super) fn packed(section: Range<usize>, units: u32) -> Option<Self> {
        if units >= LEAST_UNITS {
            return None;
        }
        let fits = |narrowing: &usize| packed_bytes(units, *narrowing) == section.len();
        let narrowing = (0..=NARROWEST).find(fits)?;
        Some(Self { first: 0, units, start: section.start, stride_bits: units as usize, narrowing })
    }

    fn first_bit(&self, row: u32) -> usize {
        (row as usize >> self.narrowing) * self.stride_bits
    }

    pub(super) fn place_of_row(&self, row: u32) -> Range<usize> {
        let at = self.start + self.first_bit(row) / 8;
        at..at + self.units.div_ceil(64) as usize * 8
    }

    /// Intersects `held`, which has a bit for each unit of the strip and no others, with a row.
    pub(super) fn and_row(
        &self,
        file: &SectionFile,
        row: u32,
        held: &mut [u64],
    ) -> Result<(), IndexError> {
        let bytes = file.bytes(self.place_of_row(row))?;
        let shift = self.first_bit(row) % 8;
        for (held, word) in held.iter_mut().zip(bytes.as_chunks().0) {
            *held &= u64::from_le_bytes(*word) >> shift;
        }
        Ok(())
    }
}

pub(crate) struct SieveBuilder {
    unit: Box<[u64; WORDS]>,
    ended: Vec<u64>,
}

impl SieveBuilder {
    pub(crate) fn new() -> Self {
        Self { unit: Box::new([0; WORDS]), ended: Vec::new() }
    }

    /// Adds the first three bytes of a text, since no four-byte window ends with them.
    pub(crate) fn add_start(&mut self, [a, b, c]: [u8; 3]) {
        self.set(written_row([0, a, b, c]));
    }

    /// Adds four bytes at a time: `slots` are their [folded slots](crate::fourgram::folded_slots).
    pub(crate) fn add_fours(&mut self, fours: &[[u8; 4]], slots: &[u32]) {
        let unit = &mut *self.unit;
        let mut set = |row: usize| unit[row / 64] |= 1 << (row % 64);
        let (groups, rest) = slots.as_chunks();
        for [a, b, c, d] in groups.iter().copied() {
            let rows = [folded_row(a), folded_row(b), folded_row(c), folded_row(d)];
            rows.into_iter().for_each(&mut set);
        }
        rest.iter().for_each(|slots| set(folded_row(*slots)));
        for group in fours.chunks(u64::BITS as usize) {
            // Marking these first avoids a branch that the processor could not predict.
            let mark =
                |marks: u64, four: &[u8; 4]| marks << 1 | u64::from(upper_case_bits(*four) != 0);
            let mut marks = group.iter().rev().fold(0, mark);
            while marks != 0 {
                let four @ [_, a, b, c] = group[marks.trailing_zeros() as usize];
                self.set(written_row(four));
                self.set(written_row([0, a, b, c]));
                marks &= marks - 1;
            }
        }
    }

    #[inline]
    fn set(&mut self, row: Option<usize>) {
        if let Some(row) = row {
            self.unit[row / 64] |= 1 << (row % 64);
        }
    }

    pub(crate) fn end_unit(&mut self) {
        self.ended.extend_from_slice(&*self.unit);
        self.unit.fill(0);
    }

    /// Returns the rows of the completed units and starts a new sieve. `narrowing` is how many times the number of rows is
    /// halved.
    pub(crate) fn take(&mut self, narrowing: usize) -> Vec<u8> {
        let units = &mut self.ended;
        let count = units.len() / WORDS;
        let words = WORDS >> narrowing;
        if narrowing > 0 {
            *units = units.chunks(WORDS).flat_map(|unit| narrowed(unit, narrowing)).collect();
        }
        let stride = count.div_ceil(64);
        let mut rows = vec![0; words * 64 * stride * 8];
        let mut square = [0; 64];
        for (column, of_column) in units.chunks(64 * words).enumerate() {
            for word in 0..words {
                square.fill(0);
                for (bits, unit) in square.iter_mut().zip(of_column.chunks(words)) {
                    *bits = unit[word];
                }
                transpose(&mut square);
                for (row, bits) in square.iter().enumerate() {
                    let at = ((word * 64 + row) * stride + column) * 8;
                    rows[at..at + 8].copy_from_slice(&bits.to_le_bytes());
                }
            }
        }
        units.clear();
        rows
    }
}

fn narrowed(unit: &[u64], narrowing: usize) -> Vec<u64> {
    let mut narrow = vec![0; unit.len() >> narrowing];
    for (at, word) in unit.iter().enumerate() {
        let mut left = *word;
        while left != 0 {
            let row = (at * 64 + left.trailing_zeros() as usize) >> narrowing;
            narrow[row / 64] |= 1 << (row % 64);
            left &= left - 1;
        }
    }
    narrow
}

/// Transposes a matrix of 64 × 64 bits.
fn transpose(square: &mut [u64; 64]) {
    let mut width = 32;
    let mut mask = 0xffff_ffff_u64;
    while width != 0 {
        for pair in square.chunks_exact_mut(2 * width) {
            let (low, high) = pair.split_at_mut(width);
            for (low, high) in low.iter_mut().zip(high) {
                let swapped = (*low >> width ^ *high) & mask;
                *low ^= swapped << width;
                *high ^= swapped;
            }
        }
        width >>= 1;
        mask ^= mask << width;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fourgram::folded_slots;

    #[test]
    fn a_square_is_transposed() {
        let before: [u64; 64] =
            std::array::from_fn(|row| xxhash_rust::xxh3::xxh3_64(&row.to_le_bytes()));
        let mut after = before;
        transpose(&mut after);
        for (row, bits) in before.iter().enumerate() {
            for (column, other) in after.iter().enumerate() {
                assert_eq!(bits >> column & 1, other >> row & 1);
            }
        }
    }

    #[test]
    fn a_unit_is_in_the_rows_of_its_text() {
        let mut builder = SieveBuilder::new();
        for narrowing in 0..=NARROWEST {
            for unit in 0..100 {
                let text = format!("number {unit:04}");
                let fours = Vec::from_iter(text.as_bytes().array_windows().copied());
                builder.add_fours(&fours, &Vec::from_iter(fours.iter().copied().map(folded_slots)));
                builder.end_unit();
            }
            let rows = builder.take(narrowing);
            let stride = Sieve { first: 0, units: 100, offset: 0 }.stride();
            assert_eq!(rows.len(), (ROWS >> narrowing) * stride);
            for unit in 0..100 {
                let slots = format!("{unit:04}")
                    .bytes()
                    .fold(0, |slots, byte| slots << 7 | u32::from(byte));
                let row = &rows[(folded_row(slots) >> narrowing) * stride..][..stride];
                assert_ne!(row[unit / 8] & 1 << (unit % 8), 0);
                let others: u32 = row.iter().map(|byte| byte.count_ones()).sum();
                assert!(others < 5 << narrowing, "{others} units share the row of {unit}");
            }
        }
        assert!(builder.take(0).is_empty(), "no units are left");
    }
}
