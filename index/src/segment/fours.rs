//! Removes repeated four-byte windows from the text of a unit.
//!
//! Source code repeats most of its windows within a unit. Looking a window up in a small table is cheaper than setting
//! its bits in the trigram set and the sieve again.

use crate::fourgram::{folded_ascii_slots, folded_slots};

const HASH_BITS: u32 = 13;
const HASHES: usize = 1 << HASH_BITS;

pub(super) struct NewFours {
    /// The latest four bytes with each hash. After a collision, the earlier ones count as new again, which is harmless.
    latest: Box<[u32; HASHES]>,
    new: Vec<[u8; 4]>,
    slots: Vec<u32>,
}

impl NewFours {
    pub(super) fn new() -> Self {
        let mut fours = Self { latest: Box::new([0; HASHES]), new: Vec::new(), slots: Vec::new() };
        fours.end_unit();
        fours
    }

    /// Returns the four-byte windows of a text and their [`folded_slots`]. Most windows that already occurred in the
    /// unit are omitted.
    pub(super) fn of(&mut self, text: &[u8]) -> (&[[u8; 4]], &[u32]) {
        if self.new.len() < text.len() {
            self.new.resize(text.len(), [0; 4]);
        }
        let (latest, new) = (&mut *self.latest, self.new.as_mut_slice());
        let mut count = 0;
        // The loop has no branch on the text, since the processor could not predict one.
        for four in text.array_windows() {
            let number = u32::from_le_bytes(*four);
            let before = std::mem::replace(&mut latest[hash(number)], number);
            new[count] = *four;
            count += usize::from(before != number);
        }
        let new = &new[..count];
        self.slots.clear();
        match new.as_flattened().is_ascii() {
            true => self.slots.extend(new.iter().copied().map(folded_ascii_slots)),
            false => self.slots.extend(new.iter().copied().map(folded_slots)),
        }
        (new, &self.slots)
    }

    pub(super) fn end_unit(&mut self) {
        // An entry is empty if it holds a value that does not hash to it. That is 0, except in the entry for 0 itself.
        self.latest.fill(0);
        self.latest[hash(0)] = 1;
    }
}

/// Fibonacci hashing.
fn hash(number: u32) -> usize {
    (number.wrapping_mul(0x9e37_79b1) >> (u32::BITS - HASH_BITS)) as usize
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_unit_gets_all_of_its_fours(
            units in prop::collection::vec(prop::collection::vec(prop::collection::vec(0u8..3, 0..60), 1..4), 1..4)
        ) {
            let mut fours = NewFours::new();
            for texts in units {
                let mut found = BTreeSet::new();
                texts.iter().for_each(|text| found.extend(fours.of(text).0.iter().copied()));
                let wanted = texts.iter().flat_map(|text| text.array_windows().copied());
                prop_assert_eq!(found, wanted.collect::<BTreeSet<[u8; 4]>>());
                fours.end_unit();
            }
        }
    }

    #[test]
    fn repetitions_are_dropped() {
        let mut fours = NewFours::new();
        assert_eq!(fours.of(&b"ab".repeat(50)).0, [*b"abab", *b"baba"]);
        assert_eq!(fours.of(b"babac").0, [*b"abac"]);
    }
}
