//! Facts about all repositories of a snapshot, which are kept so that a search need not visit each repository.

use std::collections::HashSet;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_64;

use super::Snapshot;
use crate::document::RepositoryId;

type Ids = HashSet<RepositoryId>;

#[derive(Default)]
pub(super) struct SearchMemo {
    has_damage: OnceLock<bool>,
    with_ignore_files: OnceLock<Vec<RepositoryId>>,
    /// The visible set of the last search, and its hash. The weak reference keeps the address from being reused.
    visible: Mutex<(Weak<Ids>, u64)>,
}

/// A snapshot is cloned in order to be changed.
impl Clone for SearchMemo {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// Returns a hash that does not depend on the order. That of disjoint sets is the sum of theirs.
pub(crate) fn hash_of_ids<'a>(ids: impl Iterator<Item = &'a RepositoryId>) -> u64 {
    ids.map(|id| xxh3_64(id.0.as_bytes())).fold(0, u64::wrapping_add)
}

impl Snapshot {
    pub(crate) fn has_damaged_repository(&self) -> bool {
        let states = || self.manifest.repositories.values();
        *self.memo.has_damage.get_or_init(|| states().any(|state| state.damaged))
    }

    /// Returns the repositories whose own ignore files may keep files out of the index.
    pub(crate) fn with_ignore_files(&self) -> &[RepositoryId] {
        self.memo.with_ignore_files.get_or_init(|| {
            let states = self.manifest.repositories.iter().filter(|(_, state)| {
                state.ignored_files.is_some() || !state.exclusions.rules.ignore_file.is_empty()
            });
            states.map(|(id, _)| *id).collect()
        })
    }

    /// Returns [`hash_of_ids`] of the repositories that are in `visible`.
    pub(crate) fn hash_of_visible(&self, visible: &Arc<Ids>) -> u64 {
        if let (known, hash) = &*self.memo.visible.lock()
            && known.as_ptr() == Arc::as_ptr(visible)
        {
            return *hash;
        }
        let hash = hash_of_ids(self.infos.keys().filter(|id| visible.contains(id)));
        *self.memo.visible.lock() = (Arc::downgrade(visible), hash);
        hash
    }
}
