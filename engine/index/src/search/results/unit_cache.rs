//! Caches the decompressed units in which a search has found matches, for building its results.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::segment::block::UNIT_BYTES;

/// Index of a segment in the search, and number of a unit in that segment.
pub(crate) type Key = (u32, u32);

/// Maximum number of units kept. The documents of a first page usually lie in fewer.
const MOST: usize = 128;

/// The buffers of ended searches, at most [`MOST`]. Freeing them would shrink the heap, and the next search would fault
/// their pages in again.
static SPARE: Mutex<Vec<Arc<Vec<u8>>>> = Mutex::new(Vec::new());

/// Returns a buffer for a unit that nothing else refers to. It may hold the text of another unit.
pub(crate) fn spare_buffer() -> Arc<Vec<u8>> {
    let spare = SPARE.lock().pop();
    spare.unwrap_or_else(|| Arc::new(Vec::with_capacity(UNIT_BYTES)))
}

/// Decompressed units, shared by the threads of a search.
#[derive(Default)]
pub(crate) struct UnitCache(Mutex<HashMap<Key, Arc<Vec<u8>>, foldhash::fast::RandomState>>);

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

impl Drop for UnitCache {
    fn drop(&mut self) {
        let texts = self.0.get_mut().drain().map(|(_, text)| text);
        let unused = texts.filter(|text| Arc::strong_count(text) == 1);
        let mut spare = SPARE.lock();
        let room = MOST.saturating_sub(spare.len());
        spare.extend(unused.take(room));
    }
}
