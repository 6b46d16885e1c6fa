//! Keeps the walks of repositories' histories between requests.

use std::hash::RandomState;
use std::sync::Arc;

use aeterna_index::RepositoryId;
use lru::LruCache;
use parking_lot::Mutex;

use crate::git::{Ancestry, MAX_ANCESTORS, MAX_GRAPH_COMMITS, ReleaseGraph};

const MAX_CACHED_WALKS: usize = 256;

pub(crate) trait Walk: Default {
    /// Maximum number of commits that are kept for repositories other than the one in use.
    const MAX_COMMITS: usize;

    fn size(&self) -> usize;
}

impl Walk for Ancestry {
    const MAX_COMMITS: usize = MAX_ANCESTORS;

    fn size(&self) -> usize {
        self.commits()
    }
}

impl Walk for ReleaseGraph {
    const MAX_COMMITS: usize = MAX_GRAPH_COMMITS;

    fn size(&self) -> usize {
        self.commits()
    }
}

/// The walks of recently used repositories.
pub(crate) struct Walks<W>(Mutex<LruCache<RepositoryId, Arc<Mutex<W>>, RandomState>>);

impl<W> Default for Walks<W> {
    fn default() -> Self {
        Self(Mutex::new(LruCache::unbounded_with_hasher(RandomState::new())))
    }
}

impl<W: Walk> Walks<W> {
    pub(crate) fn of(&self, id: RepositoryId) -> Arc<Mutex<W>> {
        let mut all = self.0.lock();
        let walk = all.pop(&id).unwrap_or_default();
        let mut commits = 0;
        // This visits the most recently used first.
        all.retain(|_, other| {
            commits += other.try_lock().map_or(0, |other| other.size());
            commits <= W::MAX_COMMITS
        });
        all.put(id, Arc::clone(&walk));
        if all.len() > MAX_CACHED_WALKS {
            all.pop_lru();
        }
        walk
    }
}
