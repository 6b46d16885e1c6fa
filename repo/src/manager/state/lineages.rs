//! Remembers the lineages that were read to choose shards.

use std::hash::RandomState;
use std::time::{Duration, Instant};

use lru::LruCache;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::git::Lineage;

const MAX_AT_ONCE: usize = 4;
const MAX_REMEMBERED: usize = 4_096;
const REMEMBERED_FOR: Duration = Duration::from_secs(600);
/// Nodes that disagree about a shard may each leave the addition to the other, until they try again.
const UNKNOWN_FOR: Duration = Duration::from_secs(60);

type TenantAndUrl = (String, String);

/// Recently read lineages. Each node asks again for a forge's repository until one has added it.
pub(crate) struct Lineages {
    known: Mutex<LruCache<TenantAndUrl, (Instant, Lineage), RandomState>>,
    pub(crate) turns: Semaphore,
}

impl Default for Lineages {
    fn default() -> Self {
        let known = Mutex::new(LruCache::unbounded_with_hasher(RandomState::new()));
        Self { known, turns: Semaphore::new(MAX_AT_ONCE) }
    }
}

impl Lineages {
    pub(crate) fn get(&self, key: &TenantAndUrl) -> Option<Lineage> {
        let (at, lineage) = *self.known.lock().get(key)?;
        let lasts = if lineage == Lineage::Unknown { UNKNOWN_FOR } else { REMEMBERED_FOR };
        (at.elapsed() < lasts).then_some(lineage)
    }

    pub(crate) fn insert(&self, key: TenantAndUrl, lineage: Lineage) {
        let mut known = self.known.lock();
        known.put(key, (Instant::now(), lineage));
        if known.len() > MAX_REMEMBERED {
            known.pop_lru();
        }
    }
}
