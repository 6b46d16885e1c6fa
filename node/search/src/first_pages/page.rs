//! The encoding of a cached first page.

use aeterna_index::search::{RankKey, Ranked};
use wincode::{SchemaRead, SchemaWrite};

/// The messages of a search up to its end or its first pause.
#[derive(Clone, Debug, Default, SchemaRead, SchemaWrite)]
pub(super) struct Page {
    /// Cursor of the first result, which names the searched snapshots.
    pub begin: String,
    /// Results for repositories that are indexed in parts.
    pub in_parts: Vec<StoredResult>,
    pub ranked: Vec<StoredResult>,
    /// The repositories among the results, with their tenants, for usage statistics.
    pub found: Vec<(String, u128)>,
    /// [`SourceEnd`](aeterna_index::search::SourceEnd) in JSON.
    pub ending: Vec<u8>,
    /// Whether the search paused here, so that more results may follow.
    pub has_paused: bool,
}

/// An encodable copy of [`Ranked`].
#[derive(Clone, Debug, SchemaRead, SchemaWrite)]
pub(super) struct StoredResult {
    key: Vec<u8>,
    results: Vec<Vec<u8>>,
    window: u64,
    within: u64,
}

impl StoredResult {
    /// Returns the approximate size in bytes.
    pub(super) fn size(&self) -> usize {
        let results = self.results.iter().map(|result| result.len() + size_of::<u64>());
        size_of::<Self>() + self.key.len() + results.sum::<usize>()
    }

    pub(super) fn read(self) -> Option<Ranked> {
        let Self { key, results, window, within } = self;
        Some(Ranked { key: RankKey::decode(&key)?, results, window, within })
    }
}

impl From<&Ranked> for StoredResult {
    fn from(ranked: &Ranked) -> Self {
        let Ranked { key, results, window, within } = ranked;
        Self { key: key.encode(), results: results.clone(), window: *window, within: *within }
    }
}
