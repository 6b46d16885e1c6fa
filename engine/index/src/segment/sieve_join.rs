//! Joins the sieves of adjacent blocks, so that a row of all of them is in one page and not in a page for each.

use super::file::SectionWriter;
use super::sieve::{LEAST_UNITS, NARROWEST, Sieve, packed_bytes};
use super::tables::section;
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

impl BlockSieve {
    /// Changes the number of rows. A new row has the bits of all rows that it overlaps.
    fn set_narrowing(&mut self, narrowing: usize) {
        if narrowing == self.narrowing {
            return;
        }
        let stride = self.units.div_ceil(64) as usize * 8;
        let mut rows = vec![0; (ROWS >> narrowing) * stride];
        for row in 0..ROWS {
            let old = &self.rows[(row >> self.narrowing) * stride..][..stride];
            let new = &mut rows[(row >> narrowing) * stride..][..stride];
            new.iter_mut().zip(old).for_each(|(new, old)| *new |= old);
        }
        (self.rows, self.narrowing) = (rows, narrowing);
    }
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
        mut sieve: BlockSieve,
        writer: &mut SectionWriter,
    ) -> Result<(), IndexError> {
        // Few units join their neighbours, as a sieve of their own would be mostly padding.
        let before = units_of(&self.pending);
        if before < LEAST_UNITS.min(sieve.units) {
            self.pending.iter_mut().for_each(|block| block.set_narrowing(sieve.narrowing));
        } else if sieve.units < LEAST_UNITS
            && let Some(last) = self.pending.last()
        {
            sieve.set_narrowing(last.narrowing);
        }
        let continues = |last: &BlockSieve| {
            last.first + last.units == sieve.first && last.narrowing == sieve.narrowing
        };
        if !self.pending.last().is_some_and(continues) {
            self.flush(writer)?;
        }
        self.pending.push(sieve);
        if units_of(&self.pending) >= JOINED_UNITS { self.flush(writer) } else { Ok(()) }
    }

    /// Writes the remaining sieves, and returns the records of all. This may end the content section.
    pub(super) fn finish(
        &mut self,
        writer: &mut SectionWriter,
    ) -> Result<[Vec<Sieve>; NARROWEST + 1], IndexError> {
        match self.pending.first() {
            Some(&BlockSieve { first: 0, narrowing, .. })
                if units_of(&self.pending) < LEAST_UNITS =>
            {
                writer.section(section::PACKED_SIEVE, &packed(&self.pending, narrowing))?;
            }
            _ => self.flush(writer)?,
        }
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

/// Puts all rows of blocks with few units behind each other, without padding.
fn packed(blocks: &[BlockSieve], narrowing: usize) -> Vec<u8> {
    let size = packed_bytes(units_of(blocks), narrowing);
    let (mut bytes, mut rest, mut bits) = (Vec::with_capacity(size), 0_u64, 0);
    for row in 0..ROWS >> narrowing {
        for block in blocks {
            rest |= u64::from_le_bytes(block.rows.as_chunks().0[row]) << bits;
            bits += block.units;
            bytes.extend_from_slice(&rest.to_le_bytes()[..bits as usize / 8]);
            (rest, bits) = (rest >> (bits / 8 * 8), bits % 8);
        }
    }
    bytes.resize(size, 0);
    bytes
}

/// Puts the bits of one row of all blocks behind each other. Rows are padded to whole words with zeros.
fn join_row(blocks: &[BlockSieve], row: usize, joined: &mut Vec<u8>) {
    joined.clear();
    // The bits that do not fill a word yet, and their number.
    let mut rest = 0_u128;
    let mut bits = 0;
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
    use crate::segment::file::SectionFile;
    use crate::segment::sieve::Strip;

    fn row_of(bits: &[bool]) -> Vec<u8> {
        let mut row = vec![0; bits.len().div_ceil(64) * 8];
        for (at, bit) in bits.iter().enumerate() {
            row[at / 8] |= u8::from(*bit) << (at % 8);
        }
        row
    }

    /// Returns a sieve in which each unit is in one row.
    fn sieve_of(first: u32, units: u32, narrowing: usize) -> BlockSieve {
        let stride = units.div_ceil(64) as usize * 8;
        let mut rows = vec![0; (ROWS >> narrowing) * stride];
        for unit in 0..units {
            let row = row_of_unit(first + unit) as usize >> narrowing;
            rows[row * stride + unit as usize / 8] |= 1 << (unit % 8);
        }
        BlockSieve { first, units, narrowing, rows }
    }

    fn row_of_unit(unit: u32) -> u32 {
        ROWS as u32 - 1 - unit * 101
    }

    #[test]
    fn blocks_of_few_units_share_one_sieve() {
        let cases: [&[(u32, usize)]; 6] = [
            &[(1, 3)],
            &[(47, 0)],
            &[(3, 2), (20, 0), (2, 3)],
            &[(30, 1), (1, 0)],
            &[(2, 0), (60, 2)],
            &[(50, 0), (5, 3)],
        ];
        for blocks in cases {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("sieve");
            let mut writer = SectionWriter::create(&path).unwrap();
            writer.begin(section::CONTENT);
            let mut sieves = SieveWriter::default();
            let mut count = 0;
            for (units, narrowing) in blocks {
                sieves.push(sieve_of(count, *units, *narrowing), &mut writer).unwrap();
                count += units;
            }
            let written = sieves.finish(&mut writer).unwrap();
            writer.finish_unsynced().unwrap();
            let file = SectionFile::open(&path).unwrap();
            let mut strips =
                Vec::from_iter(Strip::packed(file.range(section::PACKED_SIEVE), count));
            assert_eq!(strips.is_empty(), count >= LEAST_UNITS);
            for (narrowing, sieves) in written.iter().enumerate() {
                strips.extend(sieves.iter().flat_map(|sieve| sieve.strips(narrowing, 0)));
            }
            assert_eq!(strips.len(), 1, "{blocks:?}");
            for unit in 0..count {
                let mut held = [(1 << count) - 1];
                strips[0].and_row(&file, row_of_unit(unit), &mut held).unwrap();
                assert_eq!(held, [1 << unit], "{blocks:?}");
            }
        }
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
