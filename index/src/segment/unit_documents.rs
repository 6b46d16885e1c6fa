//! Maps each unit to the documents with text in it.
//!
//! A search for a common word needs the documents of most units, and following units to pieces, blobs and documents
//! would read another page at every step. So the section has a block of numbers for each [`BLOCK`] units: the start of
//! each unit's documents in the block, the end of the last, and the documents.

use std::ops::Range;

use super::View;
use super::derived::{Tables, UNIT_DOCUMENTS};
use super::tables::{Record, Table};
use crate::bits::Bits;

const BLOCK: u32 = 64;

fn blocks(units: u32) -> impl Iterator<Item = Range<u32>> {
    (0..units).step_by(BLOCK as usize).map(move |first| first..units.min(first + BLOCK))
}

pub(super) fn encode(tables: &Tables) -> Vec<u8> {
    let (mut bytes, mut documents) = (Vec::new(), Vec::new());
    for units in blocks(tables.meta.units) {
        let first = units.len() as u32 + 1;
        first.write(&mut bytes);
        for unit in units {
            documents.extend(tables.documents_of_unit(unit));
            (first + documents.len() as u32).write(&mut bytes);
        }
        documents.drain(..).for_each(|document: u32| document.write(&mut bytes));
    }
    bytes
}

/// Returns the index of each block's first number in the section, and the end of the last.
pub(super) fn block_starts(tables: &Tables) -> Vec<u32> {
    let (mut starts, mut end) = (vec![0], 0);
    for units in blocks(tables.meta.units) {
        end += 1 + units.map(|unit| 1 + tables.documents_of_unit(unit).count() as u32).sum::<u32>();
        starts.push(end);
    }
    starts
}

/// A block that could not be read is empty, and its units have no documents.
#[inline]
fn documents_in(block: Table<'_, u32>, unit: u32) -> Table<'_, u32> {
    let starts = block.slice(unit % BLOCK..unit % BLOCK + 2);
    match starts.len() {
        0 => starts,
        _ => block.slice(starts.get(0)..starts.get(1)),
    }
}

impl<'a> View<'a> {
    fn numbers_of_block(&self, block: u32) -> Range<u32> {
        match self.summary.block_starts.get(block as usize..block as usize + 2) {
            Some(&[start, end]) => start..end,
            _ => 0..0,
        }
    }

    fn block_of(&self, unit: u32) -> Table<'a, u32> {
        self.unit_documents.slice(self.numbers_of_block(unit / BLOCK))
    }

    pub(crate) fn documents_of_unit(
        &self,
        unit: u32,
    ) -> impl ExactSizeIterator<Item = u32> + use<'a> {
        documents_in(self.block_of(unit), unit).iter()
    }

    pub(crate) fn documents_of_units(&self, units: &Bits) -> Bits {
        let mut set = Bits::none(self.documents.len());
        let (mut block, mut end) = (Table::new(&[]), 0);
        for unit in units.iter() {
            if unit >= end {
                (block, end) = (self.block_of(unit), (unit / BLOCK + 1) * BLOCK);
            }
            documents_in(block, unit).iter().for_each(|document| set.insert(document));
        }
        set
    }

    /// Returns the ranges of the file that [`View::documents_of_units`] reads.
    pub(crate) fn places_of_unit_documents(
        &self,
        units: &Bits,
    ) -> impl Iterator<Item = Range<usize>> + Clone {
        let stored = if self.segment.stores(UNIT_DOCUMENTS) { units.len() } else { 0 };
        (0..stored.div_ceil(BLOCK))
            .filter(move |block| units.any_in(block * BLOCK, (block + 1) * BLOCK))
            .map(move |block| self.unit_documents.place(self.numbers_of_block(block)))
    }
}
