//! Compares copies of shards with the catalog, to determine which of their repositories are visible and which are
//! outdated, and updates a copy that is behind before it is read.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::search::Visible;
use aeterna_index::{IndexError, RepositoryId};
use aeterna_repo_boxed::boxed;
use tokio::task::JoinSet;

use super::inner::Inner;
use super::{RepoManager, reconcile};
use crate::ManagerError;
use crate::catalog::{CatalogError, Changes, PageFilter, Record};
use crate::shards::{ShardHandle, Shards, catch_up};

/// Maximum interval of comparisons while the catalog changes.
const MAX_COMPARE_INTERVAL: Duration = Duration::from_secs(1);
/// While nothing changes, the interval doubles up to this multiple.
const IDLE_FACTOR: u32 = 16;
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

/// Compares in the background. Reads do not depend on this, as each compares first; it keeps their comparisons short,
/// and the state recent for an outage of the catalog.
pub(crate) async fn run(inner: Arc<Inner>) {
    let Some(cluster) = inner.cluster.clone() else { return };
    let (mut is_logged, mut factor, mut known) = (false, 1, BTreeMap::new());
    while !inner.stopping() {
        if cluster.all_held().iter().any(|held| is_unreconciled(held)) {
            let looked = compare_with_catalog(&inner, &cluster).await;
            if let (Err(error), false) = (&looked, is_logged) {
                tracing::warn!(%error, "cannot compare replicas with the catalog");
            }
            is_logged = looked.is_err();
            let before = std::mem::replace(&mut known, inner.compared.lock().await.shards.clone());
            factor = if before == known { IDLE_FACTOR.min(2 * factor) } else { 1 };
        }
        inner.shutdown.sleep(cluster.config.follow_every.min(MAX_COMPARE_INTERVAL) * factor).await;
    }
}

/// Updates which repositories of copies are visible, and which are outdated, after changes in the catalog.
pub(crate) async fn compare_with_catalog(
    inner: &Inner,
    cluster: &Shards,
) -> Result<(), ManagerError> {
    // Fail at once, so that searches do not queue up for an unavailable catalog.
    if cluster.is_catalog_unavailable() {
        return Err(ManagerError::CatalogAway);
    }
    let asked = Instant::now();
    let mut compared = inner.compared.lock().await;
    // Another caller started and finished a comparison while this one waited for the lock.
    if compared.began.is_some_and(|began| began >= asked) {
        return Ok(());
    }
    let began = Instant::now();
    let changes = changes(inner, cluster).await?;
    for held in cluster.all_held() {
        let now = changes.get(&held.shard).copied().unwrap_or_default();
        let before = compared.shards.get(&held.shard).copied();
        if is_searched_copy(inner, cluster, held.shard) && before != Some(now) {
            let since = before.filter(|before| before.deletions == now.deletions);
            compare_shard(inner, cluster, held.shard, since).await?;
            // If the takeover of the shard began meanwhile, the comparison is incomplete. It must
            // be repeated if the shard stays a copy.
            if follows_catalog(cluster, held.shard) {
                compared.shards.insert(held.shard, now);
            }
        }
    }
    compared.began = Some(began);
    Ok(())
}

async fn changes(inner: &Inner, cluster: &Shards) -> Result<BTreeMap<u32, Changes>, ManagerError> {
    let changes = async || match inner.catalog.changes().await? {
        none if none.is_empty() && !inner.catalog.has_cluster().await? => {
            Err(CatalogError::Emptied)
        }
        changes => Ok(changes),
    };
    cluster.ask_catalog(changes()).await?.ok_or(ManagerError::CatalogAway)
}

/// Whether a shard is a replica or is searched during its download, so that no takeover is reconciling it.
fn is_unreconciled(held: &ShardHandle) -> bool {
    held.is_replica() || held.restore().is_some()
}

fn follows_catalog(cluster: &Shards, shard: u32) -> bool {
    cluster.held(shard).is_some_and(|held| is_unreconciled(&held))
}

/// Whether a shard is searched as a copy. This includes the time in which this node takes it over.
fn is_searched_copy(inner: &Inner, cluster: &Shards, shard: u32) -> bool {
    let is_copy = |held: Arc<ShardHandle>| held.with_copy_state(|_| ()).is_some();
    cluster.held(shard).is_some_and(is_copy) && inner.index.shard(shard).is_some()
}

/// Compares a copy with the catalog entries that changed after `since`, or with all entries if `since` is `None`. A
/// deleted row leaves no changed entry, so only a full comparison detects it.
async fn compare_shard(
    inner: &Inner,
    cluster: &Shards,
    shard: u32,
    since: Option<Changes>,
) -> Result<(), ManagerError> {
    let compare = |records: &[Record]| {
        for record in records {
            // After a takeover, the owner's state is newer than these records and must not be overwritten.
            if is_searched_copy(inner, cluster, shard) {
                reconcile::note_outdated(inner, record)?;
                inner.mirrors.follow(record);
            }
            // Apply removals even during a takeover: they are final, and searches still use the copy.
            if record.removed {
                inner.visibility.hide(&record.repository.tenant, record.repository.id);
            }
        }
        Ok::<_, ManagerError>(())
    };
    let still = || follows_catalog(cluster, shard);
    if let Some(since) = since {
        let records = inner.catalog.changed_since(shard, since.changes).await?;
        compare(&records)?;
        inner.visibility.show_as_recorded(still, &records);
        return Ok(());
    }
    let present = scan_catalog(inner, shard, compare).await?;
    inner.visibility.show_only(shard, still, present.iter().map(|(tenant, id)| (&**tenant, *id)));
    Ok(())
}

/// Passes a shard's catalog entries to `compare`, page by page, and lets their mirrors follow. Returns the tenant and
/// id of each repository that was not removed.
async fn scan_catalog(
    inner: &Inner,
    shard: u32,
    compare: impl Fn(&[Record]) -> Result<(), ManagerError>,
) -> Result<Vec<(String, RepositoryId)>, ManagerError> {
    let (mut present, mut pages) = (Vec::new(), inner.catalog.pages(Some(shard), PageFilter::All));
    while let Some(records) = pages.next().await? {
        compare(&records)?;
        records.iter().for_each(|record| inner.mirrors.follow(record));
        let left = records.into_iter().filter(|record| !record.removed);
        present.extend(left.map(|Record { repository, .. }| (repository.tenant, repository.id)));
    }
    let ids: HashSet<RepositoryId> = present.iter().map(|(_, id)| *id).collect();
    inner.mirrors.follow_deletions(|id| !ids.contains(id) && inner.in_shard(shard)(id));
    Ok(present)
}

type Compare = fn(&Inner, &Record) -> Result<(), ManagerError>;

async fn show_shard(
    inner: &Inner,
    cluster: &Shards,
    held: &ShardHandle,
    compare: Compare,
) -> Result<(), ManagerError> {
    let is_it = || cluster.held(held.shard).is_some_and(|now| std::ptr::eq(&*now, held));
    let compare = |records: &[Record]| {
        records.iter().filter(|_| is_it()).try_for_each(|record| compare(inner, record))
    };
    let present = scan_catalog(inner, held.shard, compare).await?;
    inner.visibility.show_only(
        held.shard,
        is_it,
        present.iter().map(|(tenant, id)| (&**tenant, *id)),
    );
    Ok(())
}

pub(super) async fn show_newer(inner: &Inner, held: &ShardHandle) -> Result<(), ManagerError> {
    let Some(cluster) = &inner.cluster else { return Ok(()) };
    // The copy may include uploads that the owner has not recorded in the catalog yet. Such uploads do not make the
    // copy outdated.
    show_shard(inner, cluster, held, reconcile::check_outdated).await
}

/// Makes the repositories of a new copy visible to searches. They are listed from the catalog, or from the copy's index
/// if the catalog is unavailable. Resets the counters that an earlier copy of the shard left in `compared`.
pub(super) async fn show_new(inner: &Inner, held: &ShardHandle) -> Result<(), ManagerError> {
    let Some(cluster) = &inner.cluster else { return Ok(()) };
    let known = match changes(inner, cluster).await {
        Ok(changes) => {
            show_shard(inner, cluster, held, reconcile::note_outdated).await?;
            Some(changes.get(&held.shard).copied().unwrap_or_default())
        }
        Err(ManagerError::CatalogAway) => {
            let infos = inner.index.shard(held.shard).map(|shard| shard.repositories());
            let infos = infos.unwrap_or_default();
            let all = infos.iter().map(|info| (&*info.tenant, info.id));
            inner.visibility.show_only(held.shard, || true, all);
            None
        }
        Err(error) => return Err(error),
    };
    let mut compared = inner.compared.lock().await;
    match known {
        Some(known) => drop(compared.shards.insert(held.shard, known)),
        // The next comparison must include all entries.
        None => drop(compared.shards.remove(&held.shard)),
    }
    Ok(())
}
