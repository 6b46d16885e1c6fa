//! The public handle of the manager. Each folder adds its own methods to it.

use std::collections::HashSet;
use std::sync::Arc;
use std::thread;

use aeterna_index::{ChangeLog, RepositoryId};
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use super::inner::Inner;
use super::query_cache::QueryCache;
use super::supervisor::Supervisor;
use crate::ManagerError;
use crate::manager::visibility::tables::Recorded;
use crate::repository::State;

#[derive(derive_more::Debug)]
#[debug("RepoManager {{ base_path: {:?} }}", inner.config.base_path)]
pub struct RepoManager {
    pub(crate) inner: Arc<Inner>,
    pub(crate) state_counts: QueryCache<Vec<(State, u64)>>,
    pub(crate) supervisor: Supervisor,
    pub(crate) tasks: Mutex<Vec<JoinHandle<()>>>,
    pub(crate) threads: Mutex<Vec<thread::JoinHandle<()>>>,
}

impl Drop for RepoManager {
    fn drop(&mut self) {
        self.inner.stop();
    }
}

impl RepoManager {
    pub(crate) fn check_running(&self) -> Result<(), ManagerError> {
        if self.inner.stopping() { Err(ManagerError::ShuttingDown) } else { Ok(()) }
    }

    /// Like [`Self::visible`], with the log of the changes that have led to exactly this set. The log also has the changes
    /// of [`Self::unindexed`].
    pub fn visible_with_changes(&self, tenant: &str) -> (Arc<HashSet<RepositoryId>>, ChangeLog) {
        self.inner.visibility.with_changes(tenant)
    }

    /// Returns the catalog's attributes of the indexed repositories that this node's index lacks, or has other attributes
    /// of. Permissions must follow these. Read them after [`Self::visible_with_changes`], which logs their changes, and
    /// before the open shards.
    pub fn recorded_attributes(&self) -> Recorded {
        self.inner.visibility.recorded()
    }

    /// Runs [`Catalog::monitor`](crate::catalog::Catalog::monitor), without which reads wait for a database that is down.
    pub async fn monitor_catalog(self: Arc<Self>) {
        let index = Arc::clone(&self.inner.index);
        self.inner.catalog.monitor(Box::new(move |id| index.number_of(id))).await;
    }
}
