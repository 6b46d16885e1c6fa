//! A cache of credentials that the catalog has confirmed. It saves a query per request, and keeps
//! searches working during an outage of the catalog.
//!
//! A node trusts the catalog's answer about a credential for one second, or for ten minutes while the catalog is
//! unavailable.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, Instant};

use aeterna_repo::catalog::CatalogError;
use parking_lot::Mutex;

/// How long a confirmed credential is accepted without another query. Revoking a token waits for
/// this time, after which no node accepts it.
pub(crate) const CONFIRMED_FOR: Duration = Duration::from_secs(1);
/// How long a credential is accepted while the catalog is unavailable.
const GRACE: Duration = Duration::from_secs(600);
const MAX_ENTRIES: usize = 4096;

/// How recent the catalog's answer must be.
pub(super) enum Freshness {
    /// The catalog is queried, and its failure is an error.
    Current,
    /// An answer within [`CONFIRMED_FOR`], or within [`GRACE`] if the catalog fails.
    Recent,
    /// An answer within [`GRACE`], without a query: the catalog has just failed with this error.
    Outage(CatalogError),
}

/// Records of credentials, each with the time of its last confirmation.
pub(crate) struct CredentialCache<K, V>(Mutex<HashMap<K, (V, Instant)>>);

impl<K, V> Default for CredentialCache<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash, V: Clone> CredentialCache<K, V> {
    /// Returns a cached record that is fresh enough, or else the result of `load`.
    pub(crate) async fn read(
        &self,
        key: K,
        freshness: Freshness,
        load: impl Future<Output = Result<Option<V>, CatalogError>>,
    ) -> Result<Option<V>, CatalogError> {
        let may_be_cached = match freshness {
            Freshness::Outage(error) => return self.get_during_outage(&key).map(Some).ok_or(error),
            Freshness::Recent => true,
            Freshness::Current => false,
        };
        if may_be_cached && let Some(value) = self.get_within(&key, CONFIRMED_FOR) {
            return Ok(Some(value));
        }
        let asked = Instant::now();
        match load.await {
            Ok(Some(value)) => {
                self.keep(key, value.clone(), asked);
                Ok(Some(value))
            }
            Ok(None) => {
                self.forget(&key);
                Ok(None)
            }
            Err(error) if may_be_cached => self.get_during_outage(&key).map(Some).ok_or(error),
            Err(error) => Err(error),
        }
    }

    /// Caches a credential unless the cache is full. `asked` is the time just before the catalog was queried.
    fn keep(&self, key: K, value: V, asked: Instant) {
        let mut all = self.0.lock();
        if all.len() >= MAX_ENTRIES {
            all.retain(|_, (_, at)| at.elapsed() < GRACE);
        }
        // A slow query must not replace the answer of a later one.
        let is_kept = all.get(&key).map_or(all.len() < MAX_ENTRIES, |(_, at)| *at <= asked);
        if is_kept {
            all.insert(key, (value, asked));
        }
    }

    /// Returns the record of a credential that was confirmed within [`GRACE`]. For use only while
    /// the catalog is unavailable.
    pub(crate) fn get_during_outage(&self, key: &K) -> Option<V> {
        self.get_within(key, GRACE)
    }

    fn get_within(&self, key: &K, longest: Duration) -> Option<V> {
        let all = self.0.lock();
        all.get(key).filter(|(_, at)| at.elapsed() < longest).map(|(value, _)| value.clone())
    }

    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }

    pub(crate) fn forget(&self, key: &K) {
        self.0.lock().remove(key);
    }
}
