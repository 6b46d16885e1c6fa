//! Digests of repository sets for cache keys. Each set is digested only once.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Weak};

use aeterna_index::search::{NotInIndex, UnindexedRepository};
use aeterna_index::{ForgeTexts, RepositoryId, RepositoryInfo};
use parking_lot::Mutex;

use super::key::{Digest, Digester};

const MAX_SETS: usize = 256;
/// Size limit of a set. Digesting a larger one would take longer than the cache saves.
const MAX_REPOSITORIES: usize = 100_000;

#[derive(Default)]
pub struct RepositorySets {
    ids: SetDigests<HashSet<RepositoryId>>,
    unindexed: SetDigests<BTreeMap<RepositoryId, UnindexedRepository>>,
}

impl RepositorySets {
    /// Returns the digest of a set of ids; `None` if the set is too large.
    pub fn of_ids(&self, ids: &Arc<HashSet<RepositoryId>>) -> Option<Digest> {
        (ids.len() <= MAX_REPOSITORIES).then(|| self.ids.of(ids, of_ids))
    }

    /// Returns the digest of repositories outside of the index, with their attributes; `None` if
    /// there are too many.
    pub fn of_unindexed(
        &self,
        all: &Arc<BTreeMap<RepositoryId, UnindexedRepository>>,
    ) -> Option<Digest> {
        (all.len() <= MAX_REPOSITORIES).then(|| self.unindexed.of(all, of_unindexed))
    }
}

fn of_ids(ids: &HashSet<RepositoryId>) -> Digest {
    let mut ids: Vec<_> = ids.iter().map(|id| id.0.into_bytes()).collect();
    ids.sort_unstable();
    Digester::default().with(ids.as_flattened()).finish()
}

fn of_unindexed(all: &BTreeMap<RepositoryId, UnindexedRepository>) -> Digest {
    let mut digester = Digester::default();
    for (id, UnindexedRepository { info, texts, why }) in all {
        let RepositoryInfo { id: _, tenant, name, default_branch, fork, archived, public, .. } =
            info;
        let RepositoryInfo { license, part, .. } = info;
        let ForgeTexts { topics, description } = texts;
        let why = match why {
            NotInIndex::Waiting => 0,
            NotInIndex::Failed => 1,
            NotInIndex::Archived => 2,
        };
        digester.add(id.0.as_bytes());
        digester.add([why, (*fork).into(), (*archived).into(), (*public).into()]);
        digester.add(tenant);
        digester.add(name);
        for text in [default_branch, license] {
            digester.add([u8::from(text.is_some())]);
            digester.add(text.as_deref().unwrap_or_default());
        }
        digester.add(description);
        digester.add(format!("{topics:?}"));
        digester.add(part.map_or_else(String::new, |part| format!("{part:?}")));
    }
    digester.finish()
}

/// Cached digests, keyed by the memory address of each set. Holding a `Weak` guarantees that a changed set gets a
/// new address.
struct SetDigests<T>(Mutex<Vec<(Weak<T>, Digest)>>);

impl<T> Default for SetDigests<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> SetDigests<T> {
    /// Returns the digest of a set, computing it at the first use.
    fn of(&self, set: &Arc<T>, digest: impl FnOnce(&T) -> Digest) -> Digest {
        let is_same_set = |(known, _): &&(Weak<T>, Digest)| known.as_ptr() == Arc::as_ptr(set);
        // While a `Weak` exists, its address is not reused.
        if let Some((_, digest)) = self.0.lock().iter().find(is_same_set) {
            return *digest;
        }
        let digest = digest(set);
        let mut all = self.0.lock();
        all.retain(|(known, _)| known.strong_count() > 0);
        if all.len() >= MAX_SETS {
            all.remove(0);
        }
        all.push((Arc::downgrade(set), digest));
        digest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_that_is_changed_has_another_digest() {
        let (digests, mut computed) = (SetDigests::default(), 0);
        let mut of = |set: &Arc<Vec<u8>>| {
            digests.of(set, |set| {
                computed += 1;
                [set[0]; 32]
            })
        };
        let mut set = Arc::new(vec![1]);
        assert_eq!((of(&set), of(&Arc::clone(&set))), ([1; 32], [1; 32]));
        // `make_mut` moves the value because of the `Weak`, even without other owners.
        Arc::make_mut(&mut set)[0] = 2;
        assert_eq!(of(&set), [2; 32]);
        assert_eq!(computed, 2);
    }
}
