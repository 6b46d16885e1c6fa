//! Updates a copy of a shard that is behind the catalog before it is read.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use aeterna_index::search::Visible;
use aeterna_index::{IndexError, RepositoryId};
use aeterna_repo_boxed::boxed;
use tokio::task::JoinSet;

use super::RepoManager;
use super::comparison::compare_with_catalog;
use super::inner::Inner;
use crate::ManagerError;
use crate::shards::{Shards, catch_up};

/// How long a read waits for copies to catch up.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// A read updates a copy again if another push was recorded meanwhile.
const MAX_CATCH_UPS: usize = 3;

#[boxed]
impl RepoManager {
    /// Updates the copies among these shards that are stale, or in which a visible repository is outdated. Returns the
    /// names and ids of the visible repositories that are still outdated after at most two seconds, sorted by name.
    #[inline]
    pub async fn update_copies(
        &self,
        shards: &[u32],
        visible: &Visible,
    ) -> Vec<(String, RepositoryId)> {
        update(&self.inner, shards, visible).await
    }
}

impl Inner {
    /// Fails unless the repository's shard is searched on this node, as its owner or as a copy.
    pub(crate) fn check_readable(&self, id: RepositoryId) -> Result<(), ManagerError> {
        let shard = self.index.number_of(id);
        // In this order, a copy that becomes an owned shard passes one of the checks.
        let is_searched = |cluster: &Arc<Shards>| {
            cluster.searched_copy(shard).is_some() || cluster.searches(shard).is_some()
        };
        match self.cluster.as_ref().is_none_or(is_searched) {
            true => Ok(()),
            false => Err(IndexError::NotHeld { shard }.into()),
        }
    }
}

/// Fails if this node has the repository in a copy that is behind the catalog, and cannot update it.
pub(super) async fn check_current(
    inner: &Arc<Inner>,
    id: RepositoryId,
) -> Result<(), ManagerError> {
    let shard = inner.index.number_of(id);
    let cluster = inner.cluster.as_ref().filter(|cluster| cluster.searched_copy(shard).is_some());
    let Some(cluster) = cluster else { return Ok(()) };
    compare_with_catalog(inner, cluster).await?;
    let repository = Visible::Only(Arc::new(HashSet::from([id])));
    match update(inner, &[shard], &repository).await.is_empty() {
        true => Ok(()),
        false => Err(IndexError::NotHeld { shard }.into()),
    }
}

async fn update(
    inner: &Arc<Inner>,
    shards: &[u32],
    visible: &Visible,
) -> Vec<(String, RepositoryId)> {
    let until = tokio::time::Instant::now() + CATCH_UP_TIMEOUT;
    let mut outdated = inner.visibility.outdated(shards, visible);
    let Some(cluster) = &inner.cluster else { return outdated };
    for _ in 0..MAX_CATCH_UPS {
        let has_outdated: BTreeSet<u32> =
            outdated.iter().map(|(_, id)| inner.index.number_of(*id)).collect();
        let is_behind = |shard: &u32| {
            let copy = cluster.searched_copy(*shard);
            copy.is_some_and(|copy| copy.is_stale || has_outdated.contains(shard))
        };
        let mut updates = JoinSet::new();
        for shard in shards.iter().copied().filter(is_behind) {
            let cluster = Arc::clone(cluster);
            updates.spawn(async move { catch_up(&cluster, shard).await });
        }
        if updates.is_empty() {
            break;
        }
        let mut has_updated = false;
        while let Ok(Some(updated)) = tokio::time::timeout_at(until, updates.join_next()).await {
            has_updated |= matches!(updated, Ok(true));
        }
        outdated = inner.visibility.outdated(shards, visible);
        if !has_updated || !updates.is_empty() {
            break;
        }
    }
    outdated
}
