//! A cache of credentials that the catalog has confirmed. It saves a query per request, and keeps
//! searches working during an outage of the catalog.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long a confirmed credential is accepted without another query. Revoking a token waits for
/// this time, after which no node accepts it.
pub const CONFIRMED_FOR: Duration = Duration::from_secs(1);
/// How long a credential is accepted while the catalog is unavailable.
const GRACE: Duration = Duration::from_secs(600);
const MAX_ENTRIES: usize = 4096;

/// Records of credentials, each with the time of its last confirmation.
pub struct CredentialCache<K, V>(Mutex<HashMap<K, (V, Instant)>>);

impl<K, V> Default for CredentialCache<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash, V: Clone> CredentialCache<K, V> {
    /// Caches a credential unless the cache is full. `asked` is the time just before the catalog was queried.
    pub fn keep(&self, key: K, value: V, asked: Instant) {
        let mut all = self.0.lock();
        if all.len() >= MAX_ENTRIES {
            all.retain(|_, (_, at)| at.elapsed() < GRACE);
        }
        if all.len() < MAX_ENTRIES || all.contains_key(&key) {
            all.insert(key, (value, asked));
        }
    }

    /// Returns the record of a credential that was confirmed within [`CONFIRMED_FOR`].
    pub fn confirmed(&self, key: &K) -> Option<V> {
        self.get_within(key, CONFIRMED_FOR)
    }

    /// Returns the record of a credential that was confirmed within [`GRACE`]. For use only while
    /// the catalog is unavailable.
    pub fn get_during_outage(&self, key: &K) -> Option<V> {
        self.get_within(key, GRACE)
    }

    /// Returns a record that was cached within [`GRACE`]. Must not be used to sign a caller in.
    pub fn recent(&self, key: &K) -> Option<V> {
        self.get_within(key, GRACE)
    }

    fn get_within(&self, key: &K, longest: Duration) -> Option<V> {
        let all = self.0.lock();
        all.get(key).filter(|(_, at)| at.elapsed() < longest).map(|(value, _)| value.clone())
    }

    pub fn forget(&self, key: &K) {
        self.0.lock().remove(key);
    }
}
