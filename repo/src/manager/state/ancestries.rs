//! Remembers which commits of a repository are known to be readable.

use std::hash::RandomState;
use std::sync::Arc;

use aeterna_index::RepositoryId;
use lru::LruCache;
use parking_lot::Mutex;

use crate::git::{Ancestry, MAX_ANCESTORS};

const MAX_CACHED_ANCESTRIES: usize = 256;

/// The [`Ancestry`] of recently used repositories.
pub(crate) struct Ancestries(Mutex<LruCache<RepositoryId, Arc<Mutex<Ancestry>>, RandomState>>);

impl Default for Ancestries {
    fn default() -> Self {
        Self(Mutex::new(LruCache::unbounded_with_hasher(RandomState::new())))
    }
}

impl Ancestries {
    pub(crate) fn of(&self, id: RepositoryId) -> Arc<Mutex<Ancestry>> {
        let mut all = self.0.lock();
        let ancestry = all.pop(&id).unwrap_or_default();
        let mut commits = 0;
        // This visits the most recently used first.
        all.retain(|_, other| {
            commits += other.try_lock().map_or(0, |other| other.commits());
            commits <= MAX_ANCESTORS
        });
        all.put(id, Arc::clone(&ancestry));
        if all.len() > MAX_CACHED_ANCESTRIES {
            all.pop_lru();
        }
        ancestry
    }
}
