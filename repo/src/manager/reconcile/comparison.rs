//! Compares copies of shards with the catalog, to determine which of their repositories are visible and which are
//! outdated, and whether a copy may answer in place of its owner.
//!
//! A comparison reads one number, the sum of the shards' change counters. If that has changed, it reads the counters
//! that differ, and the changed repositories of these shards. The result has no lease: an owner reports a change as soon
//! as it is committed, so only a comparison that begins after a search is sure to see it.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aeterna_index::{LogPosition, RepositoryId, Shard};
use aeterna_macros::boxed;
use tokio::time::{Instant, timeout};

use crate::ManagerError;
use crate::catalog::{CatalogError, PageFilter, Record};
use crate::manager::state::comparisons::{ComparedCopy, LastComparison};
use crate::manager::state::handle::RepoManager;
use crate::manager::state::inner::Inner;
use crate::manager::visibility::reconciler::{Occasion, Turn};
use crate::manager::visibility::tables::Visibility;
use crate::repository::State;
use crate::shards::{ShardHandle, Shards};

/// How long a search waits for a comparison if it can leave its copies to their owners.
const CATALOG_TIMEOUT: Duration = Duration::from_millis(500);
/// How long it waits otherwise, as its answer would be incomplete. Many takeovers at once slow a comparison down.
const LAST_RESORT_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum interval of comparisons while the catalog changes.
const MAX_COMPARE_INTERVAL: Duration = Duration::from_secs(1);
/// While nothing changes, the interval doubles up to this multiple.
const IDLE_FACTOR: u32 = 16;

#[boxed]
impl RepoManager {
    /// Compares copies with the catalog, so that [`Self::outdated`] is up to date, and returns whether that succeeded in
    /// time. With `fails_fast`, waits less, and returns false at once after a failure, until a comparison in the
    /// background succeeds.
    pub async fn compare_for_search(&self, fails_fast: bool) -> bool {
        let Some(cluster) = &self.inner.cluster else { return true };
        let comparisons = &self.inner.comparisons;
        if fails_fast && comparisons.is_failing.load(Ordering::Relaxed) {
            return false;
        }
        let patience = if fails_fast { CATALOG_TIMEOUT } else { LAST_RESORT_TIMEOUT };
        let compared = timeout(patience, compare_with_catalog(&self.inner, cluster)).await;
        let has_failed = !matches!(compared, Ok(Ok(())));
        if !comparisons.is_failing.swap(has_failed, Ordering::Relaxed) && has_failed {
            tracing::debug!(?compared, "a search cannot compare replicas with the catalog");
            comparisons.failed.notify_one();
        }
        !has_failed
    }
}

/// Compares in the background. Each read compares too; this keeps its comparison short and the state recent for an outage
/// of the catalog, and notices the end of an outage.
pub(crate) async fn run(inner: Arc<Inner>) {
    let Some(cluster) = inner.cluster.clone() else { return };
    let comparisons = &inner.comparisons;
    let mut is_logged = false;
    let mut factor = 1;
    let mut known = None;
    while !inner.stopping() {
        if cluster.all_held().iter().any(|held| is_unreconciled(held)) {
            let began = Instant::now();
            let compared = compare_with_catalog(&inner, &cluster).await;
            if let (Err(error), false) = (&compared, is_logged) {
                tracing::warn!(%error, "cannot compare replicas with the catalog");
            }
            is_logged = compared.is_err();
            let is_failing = is_logged || began.elapsed() > CATALOG_TIMEOUT;
            comparisons.is_failing.store(is_failing, Ordering::Relaxed);
            let total = comparisons.last.lock().await.total;
            factor = if total == known && !is_failing { IDLE_FACTOR.min(2 * factor) } else { 1 };
            known = total;
        }
        let interval = cluster.config.follow_every.min(MAX_COMPARE_INTERVAL) * factor;
        tokio::select! {
            () = inner.shutdown.sleep(interval) => {}
            () = comparisons.failed.notified() => {}
        }
    }
}

/// Applies all changes that the catalog had at the time of the call.
pub(crate) async fn compare_with_catalog(
    inner: &Inner,
    cluster: &Shards,
) -> Result<(), ManagerError> {
    // Fail at once, so that searches do not queue up for an unavailable catalog.
    if cluster.is_catalog_unavailable() {
        return Err(ManagerError::CatalogAway);
    }
    let asked = std::time::Instant::now();
    let mut last = inner.comparisons.last.lock().await;
    // Another caller started and finished a comparison while this one waited for the lock.
    if last.began.is_some_and(|began| began > asked) {
        return Ok(());
    }
    let began = std::time::Instant::now();
    cluster.ask_catalog(last.read_counters(inner)).await?.ok_or(ManagerError::CatalogAway)?;
    for shard in last.due.clone() {
        // Boxed, because every search would otherwise move this large future.
        if Box::pin(last.compare_copy(inner, cluster, shard)).await? {
            last.due.remove(&shard);
        }
    }
    last.began = Some(began);
    Ok(())
}

impl LastComparison {
    async fn read_counters(&mut self, inner: &Inner) -> Result<(), CatalogError> {
        let total = inner.catalog.total_changes().await?;
        let rewinds = inner.catalog.rewinds();
        if self.rewinds != rewinds {
            let due: BTreeSet<u32> = self.copies.keys().copied().collect();
            let copies = due.iter().map(|shard| (*shard, ComparedCopy::default())).collect();
            *self = Self { rewinds, copies, due, ..Self::default() };
        }
        if self.total == Some(total) {
            return Ok(());
        }
        self.sums.resize(inner.index.count() as usize, 0);
        let changed = inner.catalog.changes_other_than(&self.sums).await?;
        for (shard, now) in changed {
            if let Some(sum) = self.sums.get_mut(shard as usize) {
                *sum = now.changes + now.deletions;
                self.counters.insert(shard, now);
                self.due.insert(shard);
            }
        }
        self.total = Some(total);
        Ok(())
    }

    /// Returns false if the comparison must be repeated, because the shard is being copied or taken over.
    async fn compare_copy(
        &mut self,
        inner: &Inner,
        cluster: &Shards,
        shard: u32,
    ) -> Result<bool, ManagerError> {
        // Such a shard becomes a copy only through `show_new`.
        if cluster.held(shard).is_none_or(|held| held.is_searched()) {
            self.copies.remove(&shard);
        }
        let Some(copy) = self.copies.get_mut(&shard) else { return Ok(true) };
        let follows = || cluster.held(shard).is_some_and(|held| is_unreconciled(&held));
        if cluster.searched_copy(shard).is_none() || inner.index.shard(shard).is_none() {
            note_agreement(cluster, shard, false);
            return Ok(false);
        }
        let now = self.counters.get(&shard).copied().unwrap_or_default();
        if copy.seen.replace(now) != Some(now) {
            note_change(cluster, shard);
        }
        // A deleted row leaves no changed record, so only a full comparison detects it.
        let since =
            copy.agreed.filter(|at| at.deletions == now.deletions && at.changes <= now.changes);
        let Some(open) = inner.index.shard(shard) else { return Ok(false) };
        let described = open.description_changes().end();
        let is_unchanged =
            since == Some(now) && explain_attributes(&inner.visibility, &[], &open, copy.described);
        // A takeover holds the turn during its own queries, for which searches need not wait.
        if is_unchanged && !follows() {
            note_agreement(cluster, shard, true);
            return Ok(false);
        }
        let turn = inner.reconciler.turn(Some(shard)).await;
        let changed = match since {
            Some(since) if since == now => Some(Vec::new()),
            Some(since) => Some(inner.catalog.changed_since(shard, since.changes).await?),
            None => None,
        };
        let changed = changed.filter(|records| {
            explain_attributes(&inner.visibility, records, &open, copy.described)
        });
        let agrees = match &changed {
            Some(records) => compare_records(inner, &turn, records).await?,
            None => compare_all(inner, &turn, shard).await?,
        };
        note_agreement(cluster, shard, agrees);
        if !follows() {
            return Ok(false);
        }
        copy.agreed = if agrees { Some(now) } else { changed.and(since) };
        copy.described = Some(described);
        let settled = Some(open).filter(|open| agrees && !has_pending_work(open));
        let settled = settled.map(|open| open.generation());
        cluster.table.change(shard, |entry| entry.settled = settled);
        Ok(true)
    }
}

/// Returns whether `records` include each repository whose attributes have changed in a copy since `described`. They do
/// not if an upload has brought attributes that the catalog had taken back before.
fn explain_attributes(
    visibility: &Visibility,
    records: &[Record],
    copy: &Shard,
    described: Option<LogPosition>,
) -> bool {
    let log = copy.description_changes();
    let snapshot = copy.snapshot();
    let Some(mut changed) = described.and_then(|at| log.since(at)) else { return false };
    let ids: HashSet<RepositoryId> = records.iter().map(|record| record.repository.id).collect();
    changed.all(|id| {
        ids.contains(&id) || visibility.is_unindexed(id) || snapshot.description(id).is_none()
    })
}

fn note_agreement(cluster: &Shards, shard: u32, agrees: bool) {
    if let Some(held) = cluster.held(shard) {
        held.change_copy_state(|copy| copy.agrees = agrees);
    }
}

fn note_change(cluster: &Shards, shard: u32) {
    let now = Instant::now();
    cluster.table.change(shard, |entry| (entry.changed_at, entry.settled) = (Some(now), None));
}

/// Whether symbols or last changes are missing. The owner may have them by now, which the catalog does not show.
pub(crate) fn has_pending_work(shard: &Shard) -> bool {
    let snapshot = shard.snapshot();
    let mut ids = snapshot.repositories().map(|info| info.id);
    ids.any(|id| shard.symbols_pending(id) || shard.history_pending(id))
}

/// Whether a shard is a replica or is searched during its download, so that no takeover is reconciling it.
fn is_unreconciled(held: &ShardHandle) -> bool {
    held.is_replica() || held.restore().is_some()
}

/// Applies records, and lets their mirrors follow. Returns whether the copy agrees with all of them.
async fn compare_records(
    inner: &Inner,
    turn: &Turn<'_>,
    records: &[Record],
) -> Result<bool, ManagerError> {
    let mut agrees = true;
    for record in records {
        let id = record.repository.id;
        // The copy may have been released meanwhile.
        let Ok(shard) = inner.index.shard_of(id) else { return Ok(false) };
        turn.apply(record, Occasion::Change).await?;
        if !inner.ownership.owns_repository(id) {
            inner.mirrors.follow(record);
        }
        agrees &= record.removed
            || !inner.visibility.is_outdated(id) && is_indexed_as_recorded(&shard, record);
    }
    Ok(agrees)
}

fn is_indexed_as_recorded(shard: &Shard, record: &Record) -> bool {
    let repository = &record.repository;
    let id = record.repository.id;
    let snapshot = shard.snapshot();
    let Some((info, texts)) = snapshot.description(id) else { return true };
    // Exclusions change the documents, but no commit.
    let has_documents =
        repository.state != State::Ready || shard.documents(id) == repository.document_count;
    repository.state != State::Archived
        && has_documents
        && *info == record.info()
        && *texts == record.texts()
}

/// Like [`compare_records`], for all repositories of a shard. Hides those that have no record.
async fn compare_all(inner: &Inner, turn: &Turn<'_>, shard: u32) -> Result<bool, ManagerError> {
    let mut pages = inner.catalog.pages(Some(shard), PageFilter::All);
    let mut present = HashSet::new();
    let mut agrees = true;
    while let Some(records) = pages.next().await? {
        agrees &= compare_records(inner, turn, &records).await?;
        present.extend(records.iter().filter(|one| !one.is_erased()).map(|one| one.repository.id));
    }
    inner
        .mirrors
        .follow_deletions(|id| !present.contains(id) && inner.ownership.in_shard(shard)(id));
    inner.visibility.ids(Some(shard)).difference(&present).for_each(|id| _ = turn.hide(*id));
    Ok(agrees)
}

/// Compares a copy that has received an upload. After a failure, the next comparison does that.
pub(crate) async fn show_newer(inner: &Inner, shard: u32) {
    let Some(cluster) = &inner.cluster else { return };
    inner.comparisons.last.lock().await.due.insert(shard);
    if let Err(error) = compare_with_catalog(inner, cluster).await {
        tracing::debug!(shard, %error, "cannot compare an updated replica with the catalog");
    }
}

/// Makes the repositories of a new copy visible to searches. They are listed from the catalog, or from the copy's index
/// if the catalog is unavailable. Searches of other copies do not wait for this.
///
/// Returns whether the copy agrees with the catalog, if that answers.
pub(crate) async fn show_new(
    inner: &Inner,
    held: &ShardHandle,
) -> Result<Option<bool>, ManagerError> {
    let Some(cluster) = &inner.cluster else { return Ok(None) };
    let shard = held.shard;
    let rewinds = inner.catalog.rewinds();
    let counters = async {
        match inner.catalog.changes().await? {
            none if none.is_empty() && !inner.catalog.has_cluster().await? => {
                Err(CatalogError::Emptied)
            }
            all => Ok(all.get(&shard).copied().unwrap_or_default()),
        }
    };
    let seen = cluster.ask_catalog(counters).await?;
    let described = inner.index.shard(shard).map(|open| open.description_changes().end());
    let agrees = if seen.is_some() {
        compare_all(inner, &inner.reconciler.turn(Some(shard)).await, shard).await?
    } else {
        if let Some(open) = inner.index.shard(shard) {
            inner.reconciler.trust_index(&open);
        }
        false
    };
    let mut last = inner.comparisons.last.lock().await;
    let agreed = if agrees && rewinds == inner.catalog.rewinds() { seen } else { None };
    last.copies.insert(shard, ComparedCopy { seen, agreed, described });
    last.due.insert(shard);
    note_change(cluster, shard);
    Ok(seen.map(|_| agrees))
}
