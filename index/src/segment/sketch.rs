//! A small sample of a segment's contents, from which its overlap with another segment is estimated.
//!
//! This is priority sampling (Duffield, Lund and Thorup, 2007): the rank of a content is a random number divided by its
//! length, and the sample has the lowest ranks. The number is a hash of the content's id, so two segments sample the
//! same contents from those that they share.

use xxhash_rust::xxh3::xxh3_64;

use super::View;

/// Number of contents in a sample. Estimates are within about a tenth of the larger segment.
const SAMPLED: usize = 128;

pub(crate) struct Sketch {
    /// By ascending rank.
    contents: Vec<SampledContent>,
    /// Lowest rank that is not in the sample.
    threshold: f64,
}

struct SampledContent {
    rank: f64,
    length: u32,
    blob: u32,
}

impl Sketch {
    pub(super) fn new(view: &View) -> Self {
        let sample = |blob: u32| {
            let record = view.blobs.get(blob);
            let id = view.content_id(blob).ok().filter(|_| record.pieces > 0)?;
            let random = xxh3_64(id.as_bytes()) as f64 / u64::MAX as f64;
            let length = record.length;
            Some(SampledContent { rank: random / f64::from(length), length, blob })
        };
        let mut contents: Vec<_> = (0..view.blobs.len()).filter_map(sample).collect();
        contents.sort_unstable_by(|a, b| a.rank.total_cmp(&b.rank));
        let threshold = contents.get(SAMPLED).map_or(f64::INFINITY, |content| content.rank);
        contents.truncate(SAMPLED);
        contents.shrink_to_fit();
        Self { contents, threshold }
    }

    /// Estimates the bytes that both segments have. `may_share` gets a content's blob in each, and says if it counts.
    pub(crate) fn overlap(&self, other: &Self, may_share: impl Fn(u32, u32) -> bool) -> u64 {
        let threshold = self.threshold.min(other.threshold);
        let bytes = self.contents.iter().filter_map(|content| {
            let at = other.contents.binary_search_by(|one| one.rank.total_cmp(&content.rank));
            let is_shared = may_share(content.blob, other.contents[at.ok()?].blob);
            // A short content stands for the many others that had the same chance and were not sampled.
            is_shared.then(|| f64::from(content.length).max(threshold.recip()))
        });
        bytes.sum::<f64>() as u64
    }
}
