//! Limits the memory of results that wait to be sent, across all searches of the process.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Bytes held by all searches of the process.
static ALL: AtomicUsize = AtomicUsize::new(0);
/// One search may use at most `1 / SHARES` of the limit.
const SHARES: usize = 4;

/// Bytes of results that one search holds. They count until this is dropped.
///
/// ```
/// use aeterna_index::search::Held;
///
/// let limit = 1 << 20;
/// let held = Held::default();
/// assert!(held.has_room(limit));
/// held.add(limit / 4);
/// assert!(!held.has_room(limit));
/// ```
#[derive(Debug, Default)]
pub struct Held(AtomicUsize);

impl Held {
    /// Returns whether the search may hold more memory; `limit` applies to all searches of the process together.
    pub fn has_room(&self, limit: usize) -> bool {
        self.0.load(Relaxed) < limit.div_ceil(SHARES) && ALL.load(Relaxed) < limit
    }

    /// Adds to the bytes held by this search.
    pub fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes, Relaxed);
        ALL.fetch_add(bytes, Relaxed);
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        ALL.fetch_sub(*self.0.get_mut(), Relaxed);
    }
}
