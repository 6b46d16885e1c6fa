//! Trains the compression dictionary of a segment on samples of its texts, with zstd's fastCover algorithm.
#![allow(unsafe_code, reason = "calls zstd")]

use std::ffi::c_uint;

use zstd::zstd_safe::zstd_sys::{
    ZDICT_fastCover_params_t, ZDICT_isError, ZDICT_params_t, ZDICT_trainFromBuffer_fastCover,
};

/// Size limit of a dictionary. Together with a unit, it fits into LZ4's window of 64 KiB.
pub(super) const DICTIONARY_BYTES: usize = 48 << 10;
/// Number of texts that are sampled. Segments with fewer have no dictionary, so that small updates are fast.
pub(super) const SAMPLED_TEXTS: usize = 2048;
/// Size limit for these texts. Reading larger ones takes too long for a small sample.
pub(super) const LARGEST_SAMPLED: u64 = 1 << 20;
/// Size of the sample from each text.
const SAMPLE_BYTES: usize = 4 << 10;

/// Training parameters: segments of 50 bytes, whose parts of 8 bytes are counted at a quarter of the positions.
///
/// By default, zstd tries five segment lengths and compresses all samples with each. That takes eight times as long and
/// compresses no better.
const TRAINING: ZDICT_fastCover_params_t = ZDICT_fastCover_params_t {
    k: 50,
    d: 8,
    f: 20,
    accel: 4,
    steps: 0,
    nbThreads: 1,
    splitPoint: 0.0,
    shrinkDict: 0,
    shrinkDictMaxRegression: 0,
    zParams: ZDICT_params_t { compressionLevel: 0, notificationLevel: 0, dictID: 0 },
};

/// Returns the indexes of the texts to sample among `count`.
pub(super) fn sampled(count: usize) -> impl Iterator<Item = usize> {
    let end = if count < SAMPLED_TEXTS { 0 } else { count };
    (0..end).step_by(count.div_ceil(SAMPLED_TEXTS).max(1))
}

#[derive(Default)]
pub(super) struct Samples {
    bytes: Vec<u8>,
    lengths: Vec<usize>,
}

impl Samples {
    pub(super) fn add(&mut self, text: &[u8]) {
        // Files often begin alike, so every other sample is from the middle.
        let rest = text.len().saturating_sub(SAMPLE_BYTES);
        let start = if self.lengths.len().is_multiple_of(2) { 0 } else { rest / 2 };
        let sample = &text[start..text.len().min(start + SAMPLE_BYTES)];
        self.bytes.extend_from_slice(sample);
        self.lengths.push(sample.len());
    }

    /// Returns a dictionary, which is empty if there are too few samples or they have nothing in common.
    pub(super) fn train(&self) -> Vec<u8> {
        let count = c_uint::try_from(self.lengths.len()).unwrap_or_default();
        if count == 0 {
            return Vec::new();
        }
        let mut dictionary = vec![0; DICTIONARY_BYTES];
        // SAFETY: the target is a slice of that length, and the lengths add up to the length of the samples.
        let (length, is_error) = unsafe {
            let length = ZDICT_trainFromBuffer_fastCover(
                dictionary.as_mut_ptr().cast(),
                dictionary.len(),
                self.bytes.as_ptr().cast(),
                self.lengths.as_ptr(),
                count,
                TRAINING,
            );
            (length, ZDICT_isError(length) != 0)
        };
        if is_error {
            tracing::debug!(samples = count, "contents have no dictionary");
            return Vec::new();
        }
        dictionary.truncate(length);
        dictionary
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_few_samples_have_no_dictionary() {
        let mut samples = Samples::default();
        assert!(samples.train().is_empty());
        samples.add(b"abc");
        assert!(samples.train().is_empty());
        assert_eq!(sampled(SAMPLED_TEXTS - 1).count(), 0);
        assert_eq!(sampled(10 * SAMPLED_TEXTS).count(), SAMPLED_TEXTS);
    }
}
