//! One attempt at some work: its turn, and the counts that a kill during it would leave in the catalog.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aeterna_index::{Maintenance, RepositoryId};
use parking_lot::Mutex;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard};
use tokio::time::Instant;

use super::memory::{self, Watch, used_kib};
use super::{Count, Evidence, Key, Watched, Work, record_end, store};
use crate::blocking;
use crate::catalog::Catalog;
use crate::manager::state::inner::Inner;

/// Maximum time that a suspect waits for other work, or other work for a suspect.
const MAX_WAIT: Duration = Duration::from_secs(300);
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Growth of the process from which a kill during a suspect's attempt may be for lack of memory.
const SUSPICIOUS_GROWTH_KIB: u64 = 16 << 10;
/// The same for other attempts, beside which more work runs.
const SHARED_GROWTH_KIB: u64 = 32 << 10;
/// After this time, a suspect's download lets other work run until the process grows.
const MAX_DOWNLOAD_ALONE: Duration = Duration::from_secs(5);

/// A turn at some work, on one repository or a batch. It must be ended with [`Self::end`].
pub(crate) struct Attempt<'a> {
    inner: &'a Inner,
    work: Work,
    /// The work that is counted in the catalog, with its counts before this attempt.
    counted: Arc<Mutex<Vec<(Key, Count)>>>,
    is_cancelled: &'a (dyn Fn() -> bool + Sync),
    alone: Mutex<Option<OwnedRwLockWriteGuard<()>>>,
    _shared: Option<OwnedRwLockReadGuard<()>>,
    memory_watch: Mutex<Option<Watch>>,
}

impl<'a> Attempt<'a> {
    /// Waits for the work's turn, or until `is_cancelled` returns true. Then counts the attempt if it is watched.
    pub(crate) async fn begin(
        inner: &'a Inner,
        work: Work,
        id: Option<RepositoryId>,
        is_cancelled: &'a (dyn Fn() -> bool + Sync),
    ) -> Self {
        let attempts = &inner.running.attempts;
        let is_suspect = id.is_some_and(|id| attempts.is_suspect(id, work));
        let turns = Arc::clone(&attempts.turns);
        let (alone, _shared) = if is_suspect {
            (wait_for(turns.write_owned(), is_cancelled).await, None)
        } else {
            (None, wait_for(turns.read_owned(), is_cancelled).await)
        };
        let alone = Mutex::new(alone);
        let memory_watch = Mutex::default();
        let mut attempt = Self {
            inner,
            work,
            counted: Arc::default(),
            is_cancelled,
            alone,
            _shared,
            memory_watch,
        };
        if let Some(id) = id
            && !is_cancelled()
        {
            if attempt.is_alone() {
                let work = work.names().0;
                tracing::info!(repository = %id, work, "running alone, after kills during earlier attempts");
            }
            attempt.add(id).await;
        }
        attempt
    }

    fn is_alone(&self) -> bool {
        self.alone.lock().is_some()
    }

    /// Whether a further repository may join the batch.
    pub(crate) fn admits(&self, id: RepositoryId) -> bool {
        let attempts = &self.inner.running.attempts;
        !self.is_alone() && !attempts.is_suspect(id, self.work) && !attempts.is_set_aside(id)
    }

    pub(crate) async fn add(&mut self, id: RepositoryId) {
        self.stop_watching().await;
        let key = (id, self.work);
        let before =
            self.inner.running.attempts.known.lock().watched.get_mut(&key).map(|watched| {
                watched.is_running = true;
                watched.count
            });
        match before {
            Some(before) => {
                self.counted.lock().push((key, before));
                self.count_and_watch(id, before).await;
            }
            None => self.watch_repository(id),
        }
    }

    async fn count_and_watch(&self, id: RepositoryId, before: Count) {
        let evidence = if !self.is_alone() {
            Evidence::None
        } else if used_kib().is_none() {
            // Without a measurement, growth must be assumed.
            Evidence::Growth
        } else {
            Evidence::Alone
        };
        self.count(id, before, evidence).await;
        self.watch_repository(id);
    }

    fn watch_repository(&self, id: RepositoryId) {
        if let Ok(catalog) = self.inner.ownership.catalog_of(id) {
            self.watch_memory(catalog, std::future::ready(Some((id, self.work))));
        }
    }

    /// For a step of a shard's maintenance that began without a repository. Finding the repository reads the step's
    /// segments, so that is done only if the process grows.
    pub(crate) fn watch_shard(&self, number: u32) {
        let Some(shard) = self.inner.index.shard(number) else { return };
        let sharing = self.inner.config.sharing;
        let except = self.inner.running.attempts.set_aside();
        let subject = async move {
            let due = blocking::run("due-maintenance", move || {
                Ok(shard.due_maintenance(sharing, &except)?)
            });
            // The step meets the same error, and reports it.
            let (step, id) = due.await.ok()??;
            Some((
                id,
                if matches!(step, Maintenance::Symbols) { Work::Symbols } else { Work::Merge },
            ))
        };
        let _entered = self.inner.runtime.enter();
        self.watch_memory(self.inner.catalog.clone(), subject);
    }

    /// Counts the attempt at `subject` when the process has grown. A single server does so only for suspects.
    fn watch_memory(
        &self,
        catalog: Catalog,
        subject: impl Future<Output = Option<Key>> + Send + 'static,
    ) {
        let attempts = &self.inner.running.attempts;
        let is_alone = self.is_alone();
        if !is_alone && self.inner.cluster.is_none() {
            return;
        }
        let known = Arc::clone(&attempts.known);
        let counted = Arc::clone(&self.counted);
        let turns = Arc::downgrade(&attempts.turns);
        let limit = self.inner.config.retry.attempts;
        let count = async move {
            let Some(key) = subject.await else { return };
            let before = {
                let mut known = known.lock();
                if known.is_stopping {
                    return;
                }
                let watched = known.watched.entry(key).or_default();
                watched.is_running = true;
                let mut counted = counted.lock();
                if counted.iter().all(|(other, _)| *other != key) {
                    counted.push((key, watched.count));
                }
                watched.count
            };
            let grown = if is_alone {
                before.next(Evidence::Growth, limit)
            } else {
                // The manager holds one reference, and each attempt's guard another.
                before.next_grown(turns.strong_count() <= 2, limit)
            };
            if let Err(error) = store(&catalog, key, grown).await {
                tracing::warn!(repository = %key.0, %error, "cannot count an attempt");
            }
        };
        let growth = if is_alone { SUSPICIOUS_GROWTH_KIB } else { SHARED_GROWTH_KIB };
        *self.memory_watch.lock() = Some(attempts.memory.watch(growth, Box::pin(count)));
    }

    async fn stop_watching(&self) {
        let Some(watch) = self.memory_watch.lock().take() else { return };
        watch.stop().await;
    }

    /// Work goes on if it cannot be counted: no node takes it over without the catalog either.
    async fn count(&self, id: RepositoryId, before: Count, evidence: Evidence) {
        let count = before.next(evidence, self.inner.config.retry.attempts);
        if let Ok(catalog) = self.inner.ownership.catalog_of(id)
            && !self.inner.stopping()
            && let Err(error) = store(&catalog, (id, self.work), count).await
        {
            tracing::warn!(repository = %id, %error, "cannot count an attempt");
        }
    }

    /// Runs a step that waits for the network, and so may last until any kill. The attempt is not blamed for a kill
    /// meanwhile, unless the process grows.
    pub(crate) async fn download<T>(&self, step: impl Future<Output = T>) -> T {
        let suspect = self.counted.lock().first().copied();
        let Some(((id, _), before)) = suspect else { return step.await };
        if !self.is_alone() {
            return step.await;
        }
        let Some(used) = used_kib() else { return step.await };
        self.stop_watching().await;
        self.count(id, before, Evidence::None).await;
        let has_ended = AtomicBool::new(false);
        let step = async {
            let result = step.await;
            has_ended.store(true, Ordering::Relaxed);
            result
        };
        let blame = async {
            let began = Instant::now();
            while !has_ended.load(Ordering::Relaxed) && !has_grown(used) {
                if began.elapsed() >= MAX_DOWNLOAD_ALONE {
                    *self.alone.lock() = None;
                }
                tokio::time::sleep(memory::CHECK_INTERVAL).await;
            }
            if !self.is_alone() {
                let turns = Arc::clone(&self.inner.running.attempts.turns);
                let alone = wait_for(turns.write_owned(), self.is_cancelled).await;
                *self.alone.lock() = alone;
            }
            if self.is_alone() && !has_ended.load(Ordering::Relaxed) {
                self.count(id, before, Evidence::Growth).await
            } else {
                self.count_and_watch(id, before).await
            }
        };
        tokio::join!(step, blame).0
    }

    /// Clears the suspicion of the repositories that `is_cleared` accepts. The others get their earlier counts back, as
    /// work that was cancelled or put off proves nothing.
    pub(crate) async fn end(self, is_cleared: impl Fn(RepositoryId) -> bool) {
        self.stop_watching().await;
        let counted = std::mem::take(&mut *self.counted.lock());
        for (key, before) in counted {
            let is_cleared = is_cleared(key.0);
            let count = if is_cleared { Count::default() } else { before };
            let is_stored = record_end(&self.inner.catalog, key, count).await;
            let mut known = self.inner.running.attempts.known.lock();
            if is_cleared && is_stored {
                known.watched.remove(&key);
            } else {
                known.watched.insert(key, Watched { count, is_running: false });
            };
        }
    }
}

/// Returns `None` if the work is cancelled first, or after [`MAX_WAIT`].
async fn wait_for<T>(
    turn: impl Future<Output = T>,
    is_cancelled: &(dyn Fn() -> bool + Sync),
) -> Option<T> {
    let until = Instant::now() + MAX_WAIT;
    let given_up = async {
        while !is_cancelled() && Instant::now() < until {
            tokio::time::sleep(CANCEL_CHECK_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        turn = turn => Some(turn),
        () = given_up => None,
    }
}

fn has_grown(since_kib: u64) -> bool {
    used_kib().is_some_and(|now| now >= since_kib + SUSPICIOUS_GROWTH_KIB)
}
