//! Running jobs, at most one per repository, with their progress and cancellation flags.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::attempts::Attempts;
use super::shutdown::Shutdown;
use crate::repository::Progress;

const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

struct RunningJob {
    cancel: Arc<AtomicBool>,
    fills_disk: bool,
    is_cancelled_for_space: bool,
    progress: Option<Progress>,
    reported_at: Instant,
}

impl RunningJob {
    fn cancel(&self) {
        self.cancel.store(true, Ordering::Release);
    }
}

#[derive(Default)]
pub(crate) struct RunningJobs {
    jobs: Mutex<HashMap<RepositoryId, RunningJob>>,
    ended: Notify,
    pub(crate) attempts: Attempts,
}

impl RunningJobs {
    /// Registers a job and returns its cancellation flag, or `None` if the repository already has a running job. Jobs
    /// with `fills_disk` are cancelled when disk space runs low.
    pub(crate) fn begin(
        &self,
        id: RepositoryId,
        fills_disk: bool,
        shutdown: &Shutdown,
    ) -> Option<Arc<AtomicBool>> {
        let mut jobs = self.jobs.lock();
        if jobs.contains_key(&id) {
            return None;
        }
        // Read under the lock, so that a concurrent `cancel_shard` cannot miss this job.
        let cancel = Arc::new(AtomicBool::new(shutdown.is_requested()));
        let job = RunningJob {
            cancel: cancel.clone(),
            fills_disk,
            is_cancelled_for_space: false,
            progress: None,
            reported_at: Instant::now(),
        };
        jobs.insert(id, job);
        Some(cancel)
    }

    pub(crate) fn end(&self, id: RepositoryId) {
        self.jobs.lock().remove(&id);
        self.ended.notify_waiters();
    }

    pub(crate) fn count(&self) -> usize {
        self.jobs.lock().len()
    }

    pub(crate) fn ids(&self) -> HashSet<RepositoryId> {
        self.jobs.lock().keys().copied().collect()
    }

    /// Returns whether the repository's job runs, and its progress.
    pub(crate) fn status(&self, id: RepositoryId) -> (bool, Option<Progress>) {
        self.jobs.lock().get(&id).map_or((false, None), |job| (true, job.progress))
    }

    /// Stores a job's progress. Returns whether watchers are due for an update.
    pub(crate) fn set_progress(&self, id: RepositoryId, progress: Progress) -> bool {
        let mut jobs = self.jobs.lock();
        let Some(job) = jobs.get_mut(&id) else { return false };
        let is_new_phase = job.progress.is_none_or(|before| before.phase != progress.phase);
        job.progress = Some(progress);
        let is_due = is_new_phase || job.reported_at.elapsed() >= PROGRESS_INTERVAL;
        if is_due {
            job.reported_at = Instant::now();
        }
        is_due
    }

    pub(crate) fn cancel(&self, id: RepositoryId) {
        if let Some(job) = self.jobs.lock().get(&id) {
            job.cancel();
        }
    }

    pub(crate) fn cancel_for_space(&self) {
        for job in self.jobs.lock().values_mut().filter(|job| job.fills_disk) {
            job.is_cancelled_for_space = true;
            job.cancel();
        }
    }

    pub(crate) fn is_cancelled_for_space(&self, id: RepositoryId) -> bool {
        self.jobs.lock().get(&id).is_some_and(|job| job.is_cancelled_for_space)
    }

    /// Returns the number of cancelled jobs.
    pub(crate) fn cancel_shard(&self, in_shard: impl Fn(&RepositoryId) -> bool) -> usize {
        let jobs = self.jobs.lock();
        let mut cancelled = 0;
        for (_, job) in jobs.iter().filter(|(id, _)| in_shard(id)) {
            job.cancel();
            cancelled += 1;
        }
        cancelled
    }

    /// Cancels the jobs of a shard and waits for their end. The caller must prevent new ones.
    pub(crate) async fn stop_shard(&self, in_shard: impl Fn(&RepositoryId) -> bool) {
        loop {
            let ended = self.ended.notified();
            if self.cancel_shard(&in_shard) == 0 {
                return;
            }
            ended.await;
        }
    }
}
