//! Caches the decompressed units in which a search has found matches, for building its results.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// Index of a segment in the search, and number of a unit in that segment.
pub(crate) type Key = (u32, u32);

/// Maximum number of units kept. The documents of a first page usually lie in fewer.
const MOST: usize = 128;

/// Decompressed units, shared by the threads of a search.
#[derive(Default)]
pub(crate) struct UnitCache(Mutex<HashMap<Key, Arc<Vec<u8>>>>);

impl UnitCache {
    pub(crate) fn keep(&self, unit: Key, text: &Arc<Vec<u8>>) {
        let mut kept = self.0.lock();
        if kept.len() < MOST {
            kept.entry(unit).or_insert_with(|| Arc::clone(text));
        }
    }

    pub(crate) fn get(&self, unit: Key) -> Option<Arc<Vec<u8>>> {
        self.0.lock().get(&unit).cloned()
    }

    /// Returns `None` if the cache is empty.
    pub(crate) fn filled(&self) -> Option<&Self> {
        let is_empty = self.0.lock().is_empty();
        (!is_empty).then_some(self)
    }
}
