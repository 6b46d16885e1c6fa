//! Joins the sieves of adjacent blocks, so that a row of all of them is in one page and not in a page for each.

use super::file::SectionWriter;
use super::sieve::{NARROWEST, Sieve};
use crate::IndexError;
use crate::fourgram::ROWS;

/// A joined sieve is written once it has this many units. Until then, each takes 3 KiB of memory.
const JOINED_UNITS: u32 = 1 << 14;

/// The sieve of one block.
pub(super) struct BlockSieve {
    pub(super) first: u32,
    pub(super) units: u32,
    /// How many times the number of rows was halved.
    pub(super) narrowing: usize,
    pub(super) rows: Vec<u8>,
}

/// Appends sieves to the content section, which must be open.
#[derive(Default)]
pub(super) struct SieveWriter {
    /// Adjacent sieves with the same number of rows.
    pending: Vec<BlockSieve>,
    /// Indexed by how many times their rows were halved.
    written: [Vec<Sieve>; NARROWEST + 1],
}

impl SieveWriter {
    pub(super) fn push(
        &mut self,
        sieve: BlockSieve,
        writer: &mut SectionWriter,
    ) -> Result<(), IndexError> {
        let continues = |last: &BlockSieve| {
            last.first + last.units == sieve.first && last.narrowing == sieve.narrowing
        };
        if !self.pending.last().is_some_and(continues) {
            self.flush(writer)?;
        }
        self.pending.push(sieve);
        match units_of(&self.pending) >= JOINED_UNITS {
            true => self.flush(writer),
            false => Ok(()),
        }
    }

    /// Writes the remaining sieves, and returns the records of all.
    pub(super) fn finish(
        &mut self,
        writer: &mut SectionWriter,
    ) -> Result<[Vec<Sieve>; NARROWEST + 1], IndexError> {
        self.flush(writer)?;
        Ok(std::mem::take(&mut self.written))
    }

    fn flush(&mut self, writer: &mut SectionWriter) -> Result<(), IndexError> {
        let blocks = std::mem::take(&mut self.pending);
        let Some(&BlockSieve { first, narrowing, .. }) = blocks.first() else { return Ok(()) };
        let offset = writer.section_length();
        self.written[narrowing].push(Sieve { first, units: units_of(&blocks), offset });
        let mut joined = Vec::new();
        for row in 0..ROWS >> narrowing {
            join_row(&blocks, row, &mut joined);
            writer.append(&joined)?;
        }
        Ok(())
    }
}

fn units_of(blocks: &[BlockSieve]) -> u32 {
    blocks.iter().map(|block| block.units).sum()
}

/// Puts the bits of one row of all blocks behind each other. Rows are padded to whole words with zeros.
fn join_row(blocks: &[BlockSieve], row: usize, joined: &mut Vec<u8>) {
    joined.clear();
    // The bits that do not fill a word yet, and their number.
    let (mut rest, mut bits) = (0_u128, 0);
    for block in blocks {
        let stride = block.units.div_ceil(64) as usize * 8;
        let mut left = block.units;
        for word in block.rows[row * stride..][..stride].as_chunks().0 {
            rest |= u128::from(u64::from_le_bytes(*word)) << bits;
            bits += left.min(64);
            left = left.saturating_sub(64);
            if bits >= 64 {
                joined.extend_from_slice(&(rest as u64).to_le_bytes());
                (rest, bits) = (rest >> 64, bits - 64);
            }
        }
    }
    if bits > 0 {
        joined.extend_from_slice(&(rest as u64).to_le_bytes());
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn row_of(bits: &[bool]) -> Vec<u8> {
        let mut row = vec![0; bits.len().div_ceil(64) * 8];
        for (at, bit) in bits.iter().enumerate() {
            row[at / 8] |= u8::from(*bit) << (at % 8);
        }
        row
    }

    proptest! {
        #[test]
        fn a_joined_row_has_the_bits_of_all_blocks(
            bits in prop::collection::vec(prop::collection::vec(any::<bool>(), 1..200), 1..6)
        ) {
            let blocks = Vec::from_iter(bits.iter().map(|bits| BlockSieve {
                first: 0,
                units: bits.len() as u32,
                narrowing: 0,
                rows: [row_of(&vec![true; bits.len()]), row_of(bits)].concat(),
            }));
            let mut joined = Vec::new();
            join_row(&blocks, 1, &mut joined);
            prop_assert_eq!(joined, row_of(&bits.concat()));
        }
    }
}
