//! Work that waits for the manager's background threads.

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;

use super::bulk::Bulk;
use super::rates::Rate;

/// A thread looks at its queue after this time even if nothing wakes it.
pub(crate) const MAX_IDLE_WAIT: Duration = Duration::from_secs(60);

/// One queue per background thread. The queues may lose work, because `background::sweep` fills them from the index.
#[derive(Default)]
pub(crate) struct Backlog {
    /// Repositories whose symbols are not searchable yet.
    pub(crate) maintenance: WorkQueue,
    /// Repositories whose files' last changes (author and date) have not been read yet.
    pub(crate) history: WorkQueue,
    /// Repositories whose commit index may be behind the indexed revisions.
    pub(crate) commits: WorkQueue,
    /// Repositories without indexed commits, which are read in batches.
    pub(crate) first_commits: WorkQueue,
    /// Repositories with commits that a step has left unread.
    pub(crate) older_commits: WorkQueue,
    /// Repositories whose commits a thread is reading or storing.
    pub(crate) reading_commits: Mutex<BTreeSet<RepositoryId>>,
    /// Notifies all waiters after each step that reads commits, definitions or last changes.
    pub(crate) step_ended: Notify,
    /// Holds no items; only wakes the thread that merges segments of commits.
    pub(crate) commit_merges: WorkQueue,
    /// Holds no items; only wakes the thread of the upkeep.
    pub(crate) upkeep: WorkQueue,
    pub(crate) bulk: Bulk,
    /// The rates of text, definitions and history.
    pub(crate) rates: Mutex<[Rate; 3]>,
    /// Tells the scheduler that jobs in its list are no longer due.
    pub(crate) has_postponed_jobs: AtomicBool,
}

impl Backlog {
    pub(crate) fn wake_all(&self) {
        self.maintenance.wake();
        self.history.wake();
        self.wake_commits();
        self.commit_merges.wake();
        self.upkeep.wake();
    }

    pub(crate) fn wake_commits(&self) {
        self.commits.wake();
        self.first_commits.wake();
        self.older_commits.wake();
    }

    /// Whether a repository has changed since its last step began to read commits.
    pub(crate) fn has_new_commits(&self, id: RepositoryId) -> bool {
        self.commits.contains(id) || self.first_commits.contains(id)
    }

    pub(crate) fn forget_shard(&self, in_shard: impl Fn(&RepositoryId) -> bool) {
        self.maintenance.pending.lock().retain(|id| !in_shard(id));
        self.history.pending.lock().retain(|id| !in_shard(id));
        self.commits.pending.lock().retain(|id| !in_shard(id));
        self.first_commits.pending.lock().retain(|id| !in_shard(id));
        self.older_commits.pending.lock().retain(|id| !in_shard(id));
    }
}

/// Repositories with pending work, and the signal that wakes the queue's thread.
#[derive(Default)]
pub(crate) struct WorkQueue {
    pending: Mutex<BTreeSet<RepositoryId>>,
    is_woken: Mutex<bool>,
    woken: Condvar,
    /// End of the thread's last wait; `None` while it waits.
    busy_since: Mutex<Option<Instant>>,
}

impl WorkQueue {
    /// Does not wake the thread.
    pub(crate) fn insert(&self, id: RepositoryId) {
        self.pending.lock().insert(id);
    }

    pub(crate) fn remove(&self, id: RepositoryId) {
        self.pending.lock().remove(&id);
    }

    pub(crate) fn ids(&self) -> Vec<RepositoryId> {
        self.pending.lock().iter().copied().collect()
    }

    pub(crate) fn contains(&self, id: RepositoryId) -> bool {
        self.pending.lock().contains(&id)
    }

    pub(crate) fn has(&self, is_ready: impl Fn(RepositoryId) -> bool) -> bool {
        self.pending.lock().iter().any(|id| is_ready(*id))
    }

    pub(crate) fn take_first(
        &self,
        is_ready: impl Fn(RepositoryId) -> bool,
    ) -> Option<RepositoryId> {
        let mut pending = self.pending.lock();
        let id = *pending.iter().find(|id| is_ready(**id))?;
        pending.take(&id)
    }

    pub(crate) fn wake(&self) {
        *self.is_woken.lock() = true;
        self.woken.notify_all();
    }

    /// Returns whether [`Self::wake`] was called since the last wait, or within `timeout`.
    pub(crate) fn wait(&self, timeout: Duration) -> bool {
        let mut is_woken = self.is_woken.lock();
        *self.busy_since.lock() = None;
        self.woken.wait_while_for(&mut is_woken, |is_woken| !*is_woken, timeout);
        *self.busy_since.lock() = Some(Instant::now());
        std::mem::take(&mut *is_woken)
    }

    pub(crate) fn busy_time(&self) -> Duration {
        self.busy_since.lock().map_or(Duration::ZERO, |since| since.elapsed())
    }
}
