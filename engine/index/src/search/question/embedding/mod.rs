//! A static embedding: texts about the same subject get similar vectors, even if their words differ.
//!
//! The vector of a text is a weighted sum of the vectors of its words. It depends on nothing but the text, and is computed
//! in a fixed order with exactly rounded operations, so it is the same on every node.

mod model;
mod words;

use model::{DIMENSIONS, MODEL};

/// A vector of length 1, or 0 if the model knows no word of the text.
pub(super) struct Vector([f32; DIMENSIONS]);

impl Vector {
    pub(super) fn embed(text: &[u8]) -> Self {
        let mut counts = WordCounts::new();
        counts.add(text, 1);
        counts.take_vector()
    }

    /// Returns the cosine of the angle between two vectors.
    pub(super) fn similarity(&self, other: &Self) -> f32 {
        self.0.iter().zip(&other.0).map(|(a, b)| a * b).sum()
    }
}

/// Counts the words of a text that arrives in parts.
pub(super) struct WordCounts {
    /// Occurrences by the model's row.
    counts: Vec<u16>,
    /// Rows with occurrences, in the order of the first one.
    rows: Vec<u16>,
}

impl WordCounts {
    pub(super) fn new() -> Self {
        Self { counts: vec![0; MODEL.row_count()], rows: Vec::new() }
    }

    /// Counts each word of a text `times` times.
    pub(super) fn add(&mut self, text: &[u8], times: u16) {
        let model = &*MODEL;
        for word in words::words(text) {
            model.find(word, |row| {
                let count = &mut self.counts[usize::from(row)];
                if *count == 0 {
                    self.rows.push(row);
                }
                *count = count.saturating_add(times);
            });
        }
    }

    /// Returns the vector of the words added so far, and resets the counts.
    pub(super) fn take_vector(&mut self) -> Vector {
        let mut sum = Vector([0.0; DIMENSIONS]);
        for row in self.rows.drain(..) {
            let count = std::mem::take(&mut self.counts[usize::from(row)]);
            MODEL.add(row, f32::from(count).sqrt(), &mut sum.0);
        }
        let length = sum.similarity(&sum).sqrt().max(f32::MIN_POSITIVE);
        Vector(sum.0.map(|value| value / length))
    }
}
