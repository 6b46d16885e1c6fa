//! The word vectors that are compiled into the program. `engine/index/embedding/README.md` describes their format.

use std::sync::LazyLock;

use super::words::Word;

pub(super) const DIMENSIONS: usize = 256;
/// Size of an entry: a word's key and the number of its row.
const ENTRY_BYTES: usize = 10;
/// Size of a row: the quantisation step, and a four-bit level for each dimension.
const ROW_BYTES: usize = 4 + DIMENSIONS / 2;
/// The level that stands for 0.
const MIDDLE_LEVEL: f32 = 7.5;
/// Minimum number of letters in a part of an unknown word.
const MIN_PART: usize = 3;
/// The hash table has `1 << SLOT_BITS` slots. A test checks that at least half of them stay empty.
const SLOT_BITS: u32 = 16;

pub(super) static MODEL: LazyLock<Model> =
    LazyLock::new(|| Model::new(include_bytes!("../../../../embedding/model.bin")));

pub(super) struct Model {
    /// A hash table with linear probing. Empty slots have the key 0.
    keys: Vec<u64>,
    /// The row of the word in each slot.
    row_numbers: Vec<u16>,
    rows: &'static [[u8; ROW_BYTES]],
}

impl Model {
    fn new(file: &'static [u8]) -> Self {
        let (count, rest) = file.split_first_chunk().unwrap_or((&[0; 4], &[]));
        let length = u32::from_le_bytes(*count) as usize * ENTRY_BYTES;
        let (entries, rows) = rest.split_at_checked(length).unwrap_or_default();
        let mut model = Self {
            keys: vec![0; 1 << SLOT_BITS],
            row_numbers: vec![0; 1 << SLOT_BITS],
            rows: rows.as_chunks().0,
        };
        for &[key @ .., low, high] in entries.as_chunks::<ENTRY_BYTES>().0 {
            let word = Word(u64::from_le_bytes(key));
            let slot = model.slot(word);
            (model.keys[slot], model.row_numbers[slot]) = (word.0, u16::from_le_bytes([low, high]));
        }
        model
    }

    pub(super) fn row_count(&self) -> usize {
        self.rows.len()
    }

    /// Returns the slot that has a word, or else the empty slot where it belongs.
    fn slot(&self, word: Word) -> usize {
        // Fibonacci hashing.
        let mut slot = (word.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - SLOT_BITS)) as usize;
        while self.keys[slot] != word.0 && self.keys[slot] != 0 {
            slot = (slot + 1) % (1 << SLOT_BITS);
        }
        slot
    }

    fn row(&self, word: Word) -> Option<u16> {
        let slot = self.slot(word);
        (self.keys[slot] != 0).then(|| self.row_numbers[slot])
    }

    /// Calls `found` with the row of a word. An unknown word stands for its longest known prefix and the rest.
    pub(super) fn find(&self, mut word: Word, mut found: impl FnMut(u16)) {
        loop {
            if let Some(row) = self.row(word) {
                return found(row);
            }
            let mut splits = (MIN_PART..word.letters()).rev().map(|count| word.split_at(count));
            let known = splits.find_map(|(prefix, rest)| Some((self.row(prefix)?, rest)));
            let Some((row, rest)) = known else { return };
            found(row);
            if rest.letters() < MIN_PART {
                return;
            }
            word = rest;
        }
    }

    /// Adds a multiple of a row's vector to `sum`.
    pub(super) fn add(&self, row: u16, factor: f32, sum: &mut [f32; DIMENSIONS]) {
        let [a, b, c, d, levels @ ..] = &self.rows[usize::from(row)];
        let step = factor * f32::from_le_bytes([*a, *b, *c, *d]);
        let (first, second) = sum.split_at_mut(DIMENSIONS / 2);
        for ((first, second), levels) in first.iter_mut().zip(second).zip(levels) {
            *first += step * (f32::from(levels & 15) - MIDDLE_LEVEL);
            *second += step * (f32::from(levels >> 4) - MIDDLE_LEVEL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_word_has_a_row_and_the_table_has_room() {
        let words = MODEL.keys.iter().filter(|key| **key != 0).count();
        assert!((MODEL.row_count()..=MODEL.keys.len() / 2).contains(&words), "{words}");
        let last = MODEL.row_numbers.iter().max().map(|row| usize::from(*row));
        assert_eq!(last, Some(MODEL.row_count() - 1));
    }
}
