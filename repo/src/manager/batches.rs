//! Indexes small new repositories in batches, while a long queue of jobs is indexed.
//!
//! A job that has listed its files gives up its worker, and waits for others of its shard. One of them then writes one
//! segment and one manifest for all.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use aeterna_index::{
    Applied, BranchKind, ForgeTexts, ProgressSink, RepositoryId, RepositoryUpdate, Updates,
};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::Instant;

use super::inner::Inner;
use crate::git::{Fetched, MirrorSource};
use crate::{ManagerError, blocking};

/// A repository with a larger mirror, or with more files, is indexed alone.
pub(crate) const MAX_MIRROR_BYTES: u64 = 4 << 20;
pub(crate) const MAX_FILES: usize = 1_000;
/// A batch with this many repositories is written at once.
const MAX_MEMBERS: usize = 32;
/// With this many repositories in all batches, the largest batch is written.
const MAX_WAITING: usize = 128;
/// Maximum time that a repository waits for others.
const MAX_WAIT: Duration = Duration::from_secs(5);
/// Interval at which a waiting job looks for its cancellation and for the end of the queue.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The first update of a repository, with everything that is needed to apply it.
pub(crate) struct FirstUpdate {
    pub(crate) update: RepositoryUpdate,
    pub(crate) texts: ForgeTexts,
    pub(crate) fetched: Arc<Fetched>,
    pub(crate) cancel: Arc<AtomicBool>,
}

impl FirstUpdate {
    fn id(&self) -> RepositoryId {
        self.update.repository.id
    }

    fn is_cancelled(&self) -> bool {
        self.cancel.load(Ordering::Acquire)
    }
}

type Member = (FirstUpdate, oneshot::Sender<Applied>);

pub(crate) struct Batches {
    queues: Mutex<Queues<Member>>,
    idle_jobs: AtomicUsize,
    /// When the queue of jobs ends, all batches are due at once.
    writers: Semaphore,
}

impl Batches {
    pub(crate) fn new(workers: usize) -> Self {
        let queues = Mutex::new(Queues(BTreeMap::new()));
        Self { queues, idle_jobs: AtomicUsize::new(0), writers: Semaphore::new(workers.max(1)) }
    }

    /// Number of running jobs that need no worker.
    pub(crate) fn idle_jobs(&self) -> usize {
        self.idle_jobs.load(Ordering::Acquire)
    }
}

/// Counts a job as idle until it is dropped.
struct Idle<'a>(&'a AtomicUsize);

impl<'a> Idle<'a> {
    fn begin(inner: &'a Inner) -> Self {
        inner.batches.idle_jobs.fetch_add(1, Ordering::AcqRel);
        inner.scheduler.notify_one();
        Self(&inner.batches.idle_jobs)
    }
}

impl Drop for Idle<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

/// The members of the next batch of each shard.
struct Queues<M>(BTreeMap<u32, Vec<M>>);

impl<M> Queues<M> {
    /// Adds a member. Returns a batch that must be written now, because a limit is reached.
    fn add(&mut self, shard: u32, member: M) -> Option<Vec<M>> {
        self.0.entry(shard).or_default().push(member);
        let (&largest, members) = self.0.iter().max_by_key(|(_, members)| members.len())?;
        let waiting: usize = self.0.values().map(Vec::len).sum();
        let is_due = members.len() >= MAX_MEMBERS || waiting >= MAX_WAITING;
        is_due.then(|| self.0.remove(&largest))?
    }

    /// Takes a shard's batch, if it still has a certain member.
    fn take(&mut self, shard: u32, is_member: impl Fn(&M) -> bool) -> Option<Vec<M>> {
        self.0.get(&shard)?.iter().any(is_member).then(|| self.0.remove(&shard))?
    }
}

/// Applies an update in a batch. Returns `None` if the job was cancelled or the batch failed. The job must then go on
/// alone, so that a failure is that of its own repository.
pub(super) async fn apply(inner: &Arc<Inner>, first: FirstUpdate) -> Option<Applied> {
    let (id, cancel) = (first.id(), Arc::clone(&first.cancel));
    let (shard, deadline) = (inner.index.number_of(id), Instant::now() + MAX_WAIT);
    let (sender, mut applied) = oneshot::channel();
    let full = inner.batches.queues.lock().add(shard, (first, sender));
    if let Some(batch) = full {
        write(inner, batch).await;
    }
    let idle = Idle::begin(inner);
    let own = loop {
        let is_due = cancel.load(Ordering::Acquire)
            || !inner.backlog.bulk.is_running()
            || Instant::now() >= deadline;
        if is_due {
            break inner.batches.queues.lock().take(shard, |(first, _)| first.id() == id);
        }
        if let Ok(applied) = tokio::time::timeout(CHECK_INTERVAL, &mut applied).await {
            return applied.ok();
        }
    };
    if let Some(batch) = own {
        drop(idle);
        write(inner, batch).await;
    }
    applied.await.ok()
}

async fn write(inner: &Arc<Inner>, mut batch: Vec<Member>) {
    let _writer = inner.batches.writers.acquire().await;
    batch.retain(|(first, _)| !first.is_cancelled());
    let (updates, senders): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
    let ids: Vec<_> = updates.iter().map(FirstUpdate::id).collect();
    let shared = Arc::clone(inner);
    match blocking::run("index", move || apply_all(&shared, &updates)).await {
        Ok(applied) => {
            for (id, sender) in ids.into_iter().zip(senders) {
                // The receiver is gone if the job's task was dropped.
                let _ = sender.send(applied.get(&id).copied().unwrap_or_default());
            }
        }
        Err(error) => tracing::info!(%error, "a batch failed; its repositories are indexed singly"),
    }
}

fn apply_all(
    inner: &Inner,
    batch: &[FirstUpdate],
) -> Result<BTreeMap<RepositoryId, Applied>, ManagerError> {
    let Some(first) = batch.first() else { return Ok(BTreeMap::new()) };
    aeterna_index::yield_to_searches(inner.config.background_nice);
    crate::failpoint!("index-batch");
    crate::failpoint!("index-apply");
    let open = |one: &FirstUpdate| one.fetched.mirror.objects(inner.config.git.delta_cache_bytes);
    let objects = batch.iter().map(open).collect::<Result<Vec<_>, _>>()?;
    let sources: Vec<_> = objects.iter().map(MirrorSource::new).collect();
    let mut updates = Updates::default();
    updates.set_sharing(inner.sharing);
    for (one, source) in batch.iter().zip(&sources) {
        updates.insert(&one.update, Some(&one.texts), source);
        // Folders are never batched.
        updates.set_branch_kind(one.id(), BranchKind::Revisions);
    }
    Ok(inner.index.shard_of(first.id())?.apply_all(&updates, &CancelledByAny(batch))?)
}

struct CancelledByAny<'a>(&'a [FirstUpdate]);

impl ProgressSink for CancelledByAny<'_> {
    fn progress(&self, _: u64, _: u64, _: u64) {}

    fn cancelled(&self) -> bool {
        self.0.iter().any(FirstUpdate::is_cancelled)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_due_when_it_is_full_or_the_largest_of_too_many() {
        let mut queues = Queues(BTreeMap::new());
        let due: Vec<_> = (0..MAX_MEMBERS).filter_map(|member| queues.add(7, member)).collect();
        assert_eq!(due, [Vec::from_iter(0..MAX_MEMBERS)]);

        assert_eq!([queues.add(0, 1), queues.add(0, 2)], [None, None]);
        let shards = 1..MAX_WAITING as u32 - 1;
        let due: Vec<_> = shards.filter_map(|shard| queues.add(shard, 3)).collect();
        assert_eq!(due, [[1, 2]]);
    }

    #[test]
    fn only_a_member_takes_a_batch() {
        let mut queues = Queues(BTreeMap::new());
        assert_eq!([queues.add(0, 1), queues.add(0, 2), queues.add(1, 3)], [None, None, None]);
        assert_eq!(queues.take(0, |member| *member == 3), None);
        assert_eq!(queues.take(0, |member| *member == 2), Some(vec![1, 2]));
        assert_eq!(queues.take(0, |member| *member == 1), None);
    }
}
