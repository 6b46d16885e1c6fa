//! Keeps the list of stale repositories current, so that no search has to ask the catalog for it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use tokio::time::{sleep, timeout};

use crate::manager::state::handle::RepoManager;

/// What another node has recorded reaches this node's searches within this time.
const READ_INTERVAL: Duration = Duration::from_secs(15);
const START_TIMEOUT: Duration = Duration::from_secs(5);

#[boxed]
impl RepoManager {
    /// Returns the repositories whose updates have failed for too long, each with a remark that says how long.
    pub fn stale(&self) -> Arc<BTreeMap<RepositoryId, String>> {
        self.inner.failures.stale()
    }

    /// Returns the remark for a repository, or else for its issues, pull requests or parts.
    pub fn staleness_of(&self, id: RepositoryId) -> Option<String> {
        self.inner.failures.staleness_of(id)
    }

    pub fn is_unfollowed(&self, id: RepositoryId) -> bool {
        self.inner.failures.is_unfollowed(id)
    }

    /// Sets the time after which a failing repository is stale, where zero means never, and reads the list for the first searches.
    pub async fn find_stale(&self, after: Duration) {
        self.inner
            .failures
            .stale_after
            .get_or_init(|| if after.is_zero() { Duration::MAX } else { after });
        let first = async {
            if let Err(error) = self.inner.catalog.adopt_failures().await {
                tracing::warn!(%error, "cannot record the failures that an earlier release has met");
            }
            read(self).await;
        };
        if timeout(START_TIMEOUT, first).await.is_err() {
            tracing::warn!("the catalog is slow; the first searches name no stale repositories");
        }
    }
}

impl RepoManager {
    /// Reads the list again and again. While the catalog is away, the last one stays.
    pub async fn watch_stale(self: Arc<Self>) {
        loop {
            let after = self.inner.failures.stale_after.get();
            sleep(after.map_or(READ_INTERVAL, |after| READ_INTERVAL.min(*after))).await;
            read(&self).await;
        }
    }
}

async fn read(manager: &RepoManager) {
    if let Err(error) = manager.inner.failures.read(&manager.inner.catalog).await {
        tracing::warn!(%error, "cannot list the stale repositories; will retry");
    }
}
