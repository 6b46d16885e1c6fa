//! Counts that the manager keeps in memory: usage of repositories, and restored mirrors.

use std::collections::HashMap;

use aeterna_index::RepositoryId;
use aeterna_query::NameMatch;
use parking_lot::Mutex;

use crate::catalog::UsageCounts;
use crate::collection::is_of_documents;

/// Maximum number of counts in memory while the catalog is unavailable.
const MAX_BUFFERED_COUNTS: usize = 100_000;
/// Maximum number of different names in queries that are noted within an hour.
const MAX_NAMES: usize = 10_000;

/// Counts that are not in the catalog yet, by tenant and by repository.
#[derive(Debug, Default)]
pub(crate) struct UsageCounters {
    counts: Mutex<HashMap<(String, Option<RepositoryId>), UsageCounts>>,
    /// The values of `repo:` in the searches of each tenant, and whether they are still to be looked up.
    names: Mutex<HashMap<(String, NameMatch), bool>>,
}

impl UsageCounters {
    pub(crate) fn take(&self) -> Vec<((String, Option<RepositoryId>), UsageCounts)> {
        std::mem::take(&mut *self.counts.lock()).into_iter().collect()
    }

    #[inline]
    pub(crate) fn add(&self, tenant: &str, repository: Option<RepositoryId>, used: UsageCounts) {
        let mut counts = self.counts.lock();
        let key = (tenant.to_owned(), repository);
        // Above the limit, new keys are not counted until the catalog answers.
        if counts.len() < MAX_BUFFERED_COUNTS || counts.contains_key(&key) {
            let count = counts.entry(key).or_default();
            count.searches += used.searches;
            count.reads += used.reads;
        }
    }

    /// Records a use that is neither a search with results nor a read.
    pub(crate) fn touch(&self, tenant: &str, repository: RepositoryId) {
        if !is_of_documents(tenant) {
            self.add(tenant, Some(repository), UsageCounts::default());
        }
    }

    pub(crate) fn named(&self, tenant: &str, name: &NameMatch) {
        let mut names = self.names.lock();
        if names.len() < MAX_NAMES {
            names.entry((tenant.to_owned(), name.clone())).or_insert(true);
        }
    }

    pub(crate) fn due_names(&self, limit: usize) -> Vec<(String, NameMatch)> {
        let names = self.names.lock();
        names
            .iter()
            .filter(|(_, is_due)| **is_due)
            .take(limit)
            .map(|(key, _)| key.clone())
            .collect()
    }

    pub(crate) fn looked_up(&self, name: (String, NameMatch)) {
        self.names.lock().insert(name, false);
    }

    /// Lets the names that were looked up count again.
    pub(crate) fn expire_names(&self) {
        self.names.lock().retain(|_, is_due| *is_due);
    }

    pub(crate) fn read(&self, tenant: &str, repository: RepositoryId) {
        let used = UsageCounts { searches: 0, reads: 1 };
        self.add(tenant, None, used);
        self.add(tenant, Some(repository), used);
    }

    /// Counts a search with results in a repository. Results in collections, such as issues, do not count.
    #[inline]
    pub(crate) fn found(&self, tenant: &str, repository: RepositoryId) {
        if !is_of_documents(tenant) {
            self.add(tenant, Some(repository), UsageCounts { searches: 1, reads: 0 });
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestoredMirrors {
    pub from_bundles: u64,
    pub bundle_bytes: u64,
    /// Mirrors fetched from the remote although the repository was already indexed.
    pub cloned_again: u64,
}
