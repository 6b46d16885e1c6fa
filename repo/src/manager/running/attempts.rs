//! Finds the repository whose work kills its node, and sets it aside.
//!
//! Most kills have other causes, so suspicion grows in steps:
//!
//! 1. New work runs uncounted, and costs no write.
//! 2. Work that is pending at a start or takeover may have killed the previous process. It is *watched*: each attempt
//!    is counted in the catalog before it begins, and the count is removed when it ends or is cancelled.
//! 3. Work with an unfinished attempt is a *suspect*, and runs alone on its node. Only these attempts are blamed on it,
//!    and hardly at all unless the process grows.
//! 4. After enough of them, no work on the repository starts until a person requests a sync.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use parking_lot::Mutex;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock, oneshot};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::ManagerError;
use crate::catalog::{Catalog, JobKind, Record};
use crate::manager::Operations;
use crate::manager::commit_index::has_history;
use crate::manager::inner::Inner;

/// The error code of a repository that is set aside.
pub(crate) const SET_ASIDE: &str = "set-aside";
/// The attempts of steps 1 and 2, which count towards the limit of attempts.
const SHARED_ATTEMPTS: u32 = 2;
/// Number of unfinished attempts beyond the limit after which a repository is set aside, whether they were blamed on it
/// or not. Memory can run out faster than the blame is recorded.
const MAX_UNEXPLAINED: u32 = 16;
/// Maximum time that a suspect waits for other work, or other work for a suspect.
const MAX_WAIT: Duration = Duration::from_secs(300);
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Growth of the process from which a kill may be for lack of memory.
const SUSPICIOUS_GROWTH_KIB: u64 = 16 << 10;
/// After this time, a suspect's download lets other work run until the process grows.
const MAX_DOWNLOAD_ALONE: Duration = Duration::from_secs(5);
const MEMORY_CHECK_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Work {
    Job,
    Symbols,
    Merge,
    LastChanges,
    Commits,
    Alerts,
}

impl Work {
    const ALL: [Self; 6] =
        [Self::Job, Self::Symbols, Self::Merge, Self::LastChanges, Self::Commits, Self::Alerts];

    /// Returns the name in the catalog, and the words for users.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Job => ("job", "fetching or indexing it"),
            Self::Symbols => ("symbols", "extracting its symbols"),
            Self::Merge => ("merge", "merging its segments"),
            Self::LastChanges => ("last-changes", "reading the last changes of its files"),
            Self::Commits => ("commits", "indexing its commits"),
            Self::Alerts => ("alerts", "evaluating alerts for its pushes"),
        }
    }
}

/// How strongly a kill during an attempt would point to its work.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    /// Other work runs too, or the work waits for the network.
    None,
    Alone,
    /// The work runs alone, and the process has grown.
    Growth,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Count {
    unfinished: u32,
    /// Kills with [`Evidence::Alone`] count once, and those with [`Evidence::Growth`] [`growth_weight`] times.
    blamed: u32,
}

fn growth_weight(attempts: u32) -> u32 {
    attempts.max(2)
}

fn blame_limit(attempts: u32) -> u32 {
    attempts.saturating_sub(SHARED_ATTEMPTS).max(1).saturating_mul(growth_weight(attempts))
}

impl Count {
    fn next(self, evidence: Evidence, attempts: u32) -> Self {
        let blamed = self.blamed.saturating_add(match evidence {
            Evidence::None => 0,
            Evidence::Alone => 1,
            Evidence::Growth => growth_weight(attempts),
        });
        Self { unfinished: self.unfinished.saturating_add(1), blamed }
    }

    /// Returns the count of a suspect that is set aside if it exhausts the memory once more.
    fn last_chance(attempts: u32) -> Self {
        Self { unfinished: 1, blamed: blame_limit(attempts) - growth_weight(attempts) }
    }

    fn is_exhausted(self, attempts: u32) -> bool {
        let limit = blame_limit(attempts);
        self.blamed >= limit || self.unfinished >= limit.saturating_add(MAX_UNEXPLAINED)
    }
}

#[derive(Default)]
struct Watched {
    /// Excludes the running attempt.
    count: Count,
    is_running: bool,
}

#[derive(Default)]
struct Suspicions {
    watched: HashMap<(RepositoryId, Work), Watched>,
    /// Shards whose maintenance is watched until none is due.
    shards: BTreeSet<u32>,
    set_aside: BTreeMap<RepositoryId, Work>,
}

#[derive(Default)]
pub(crate) struct Attempts {
    known: Mutex<Suspicions>,
    /// A suspect holds it for writing, and all other work for reading.
    turns: Arc<RwLock<()>>,
}

impl Attempts {
    pub(crate) fn watch(&self, id: RepositoryId, work: Work) {
        self.known.lock().watched.entry((id, work)).or_default();
    }

    pub(crate) fn is_watched(&self, id: RepositoryId, work: Work) -> bool {
        self.known.lock().watched.contains_key(&(id, work))
    }

    pub(crate) fn is_suspect(&self, id: RepositoryId, work: Work) -> bool {
        self.known.lock().watched.get(&(id, work)).is_some_and(|one| one.count.unfinished > 0)
    }

    pub(crate) fn watch_maintenance(&self, shard: u32) {
        self.known.lock().shards.insert(shard);
    }

    pub(crate) fn watches_maintenance(&self, shard: u32) -> bool {
        self.known.lock().shards.contains(&shard)
    }

    pub(crate) fn maintenance_done(&self, shard: u32) {
        self.known.lock().shards.remove(&shard);
    }

    pub(crate) fn is_set_aside(&self, id: RepositoryId) -> bool {
        self.known.lock().set_aside.contains_key(&id)
    }

    pub(crate) fn set_aside(&self) -> BTreeSet<RepositoryId> {
        self.known.lock().set_aside.keys().copied().collect()
    }

    pub(crate) fn forget(&self, is_forgotten: impl Fn(RepositoryId) -> bool) {
        let mut known = self.known.lock();
        known.watched.retain(|(id, _), _| !is_forgotten(*id));
        known.set_aside.retain(|id, _| !is_forgotten(*id));
    }
}

async fn stored(catalog: &Catalog) -> Result<Vec<(RepositoryId, Work, Count)>, ManagerError> {
    let rows = catalog.unfinished_attempts().await?.into_iter();
    let known = rows.filter_map(|(id, name, unfinished, blamed)| {
        let work = Work::ALL.into_iter().find(|work| work.names().0 == name)?;
        Some((id, work, Count { unfinished, blamed }))
    });
    Ok(known.collect())
}

async fn store(
    catalog: &Catalog,
    (id, work): (RepositoryId, Work),
    count: Count,
) -> Result<(), ManagerError> {
    Ok(catalog.set_attempts(id, work.names().0, count.unfinished, count.blamed).await?)
}

/// Replaces the counts of some repositories with those of the catalog.
async fn load(inner: &Inner, is_wanted: impl Fn(RepositoryId) -> bool) -> Result<(), ManagerError> {
    let stored = stored(&inner.catalog).await?;
    let mut known = inner.running.attempts.known.lock();
    known.watched.retain(|(id, _), _| !is_wanted(*id));
    known.set_aside.retain(|id, _| !is_wanted(*id));
    for (id, work, count) in stored.into_iter().filter(|(id, ..)| is_wanted(*id)) {
        known.watched.insert((id, work), Watched { count, is_running: false });
        if count.is_exhausted(inner.config.retry.attempts) {
            known.set_aside.insert(id, work);
        }
    }
    Ok(())
}

/// Reads the counts of a shard that is taken over, or of all shards, and watches their pending work.
pub(crate) async fn take_over(inner: &Inner, shard: Option<u32>) -> Result<(), ManagerError> {
    let attempts = &inner.running.attempts;
    let is_taken = |number: u32| shard.is_none_or(|shard| shard == number);
    let is_wanted = |id| is_taken(inner.index.number_of(id));
    load(inner, is_wanted).await?;
    let pushed = inner.catalog.repositories_with_pushes().await?;
    for id in pushed.into_iter().filter(|id| is_wanted(*id)) {
        attempts.watch(id, Work::Alerts);
    }
    for shard in inner.index.shards().iter().filter(|shard| is_taken(shard.number())) {
        attempts.known.lock().shards.insert(shard.number());
        for info in shard.commits_pending().iter().filter(|info| has_history(info)) {
            attempts.watch(info.id, Work::Commits);
        }
    }
    Ok(())
}

/// Watches the pending work of a repository that is taken over. If it is set aside, requests the job that reports this.
pub(crate) async fn take_over_repository(
    inner: &Inner,
    catalog: &Catalog,
    Record { repository, .. }: &Record,
) -> Result<(), ManagerError> {
    let (attempts, id) = (&inner.running.attempts, repository.id);
    if repository.next_attempt_at.is_some() {
        attempts.watch(id, Work::Job);
    }
    if inner.index.shard_of(id)?.history_pending(id) {
        attempts.watch(id, Work::LastChanges);
    }
    if attempts.is_set_aside(id) && repository.last_error_code.as_deref() != Some(SET_ASIDE) {
        catalog.request_job(id, JobKind::Sync).await?;
    }
    Ok(())
}

/// Returns the message for a repository that is still set aside. Any node may have resumed it in the catalog.
pub(crate) async fn refusal(
    inner: &Inner,
    id: RepositoryId,
) -> Result<Option<String>, ManagerError> {
    let attempts = &inner.running.attempts;
    if !attempts.is_set_aside(id) {
        return Ok(None);
    }
    load(inner, |other| other == id).await?;
    let mut known = attempts.known.lock();
    let Some(work) = known.set_aside.get(&id).copied() else {
        known.shards.insert(inner.index.number_of(id));
        return Ok(None);
    };
    Ok(Some(format!(
        "set aside, because the server was killed again and again while {}, probably for lack of \
         memory; give the server more memory, or leave out large files with `aeterna repo set \
         --exclude-path`, and then run `aeterna repo sync`",
        work.names().1
    )))
}

/// Removes the running attempts from the counts when the node stops. Their work may outlast the time for that.
pub(crate) async fn withdraw_all(inner: &Inner) {
    let mut running = Vec::new();
    for (key, watched) in &mut inner.running.attempts.known.lock().watched {
        if std::mem::take(&mut watched.is_running) {
            running.push((*key, watched.count));
        }
    }
    for (key, count) in running {
        record_end(inner, key, count).await;
    }
}

/// Returns whether the count was stored. It is not fenced, because a move must leave no attempt behind.
async fn record_end(inner: &Inner, key: (RepositoryId, Work), count: Count) -> bool {
    let stored = store(&inner.catalog, key, count).await;
    if let Err(error) = &stored {
        tracing::warn!(repository = %key.0, %error, "cannot record the end of an attempt");
    }
    stored.is_ok()
}

/// A turn at some work, on one repository or a batch. It must be ended with [`Self::end`].
pub(crate) struct Attempt<'a> {
    inner: &'a Inner,
    work: Work,
    /// The watched repositories, with their counts before this attempt.
    counted: Vec<(RepositoryId, Count)>,
    is_cancelled: &'a (dyn Fn() -> bool + Sync),
    alone: Mutex<Option<OwnedRwLockWriteGuard<()>>>,
    _shared: Option<OwnedRwLockReadGuard<()>>,
    /// The task that records [`Evidence::Growth`]. It ends when the sender is dropped.
    memory_watch: Mutex<Option<(oneshot::Sender<()>, JoinHandle<()>)>>,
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
        let (alone, _shared) = match is_suspect {
            true => (wait_for(turns.write_owned(), is_cancelled).await, None),
            false => (None, wait_for(turns.read_owned(), is_cancelled).await),
        };
        let (alone, memory_watch) = (Mutex::new(alone), Mutex::default());
        let mut attempt =
            Self { inner, work, counted: Vec::new(), is_cancelled, alone, _shared, memory_watch };
        if let Some(id) = id.filter(|_| !is_cancelled()) {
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
        let before = {
            let mut known = self.inner.running.attempts.known.lock();
            let Some(watched) = known.watched.get_mut(&(id, self.work)) else { return };
            watched.is_running = true;
            watched.count
        };
        self.counted.push((id, before));
        self.count_and_watch(id, before).await;
    }

    async fn count_and_watch(&self, id: RepositoryId, before: Count) {
        if !self.is_alone() {
            return self.count(id, before, Evidence::None).await;
        }
        let (Some(used), Ok(catalog)) = (used_kib(), self.inner.catalog_of(id)) else {
            // Without a measurement, growth must be assumed.
            return self.count(id, before, Evidence::Growth).await;
        };
        self.count(id, before, Evidence::Alone).await;
        let (key, (sender, mut ended)) = ((id, self.work), oneshot::channel());
        let grown = before.next(Evidence::Growth, self.inner.config.retry.attempts);
        let task = tokio::spawn(async move {
            while !has_grown(used) {
                if tokio::time::timeout(MEMORY_CHECK_INTERVAL, &mut ended).await.is_ok() {
                    return;
                }
            }
            if let Err(error) = store(&catalog, key, grown).await {
                tracing::warn!(repository = %id, %error, "cannot count an attempt");
            }
        });
        *self.memory_watch.lock() = Some((sender, task));
    }

    async fn stop_watching(&self) {
        let Some((sender, task)) = self.memory_watch.lock().take() else { return };
        drop(sender);
        if let Err(error) = task.await {
            tracing::warn!(%error, "the watch of the memory has failed");
        }
    }

    /// Work goes on if it cannot be counted: no node takes it over without the catalog either.
    async fn count(&self, id: RepositoryId, before: Count, evidence: Evidence) {
        let count = before.next(evidence, self.inner.config.retry.attempts);
        let catalog = self.inner.catalog_of(id).ok().filter(|_| !self.inner.stopping());
        if let Some(catalog) = catalog
            && let Err(error) = store(&catalog, (id, self.work), count).await
        {
            tracing::warn!(repository = %id, %error, "cannot count an attempt");
        }
    }

    /// Runs a step that waits for the network, and so may last until any kill. The attempt is not blamed for a kill
    /// meanwhile, unless the process grows.
    pub(crate) async fn download<T>(&self, step: impl Future<Output = T>) -> T {
        let suspect = self.counted.first().copied().filter(|_| self.is_alone());
        let Some(((id, before), used)) = suspect.and_then(|one| Some((one, used_kib()?))) else {
            return step.await;
        };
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
                tokio::time::sleep(MEMORY_CHECK_INTERVAL).await;
            }
            if !self.is_alone() {
                let turns = Arc::clone(&self.inner.running.attempts.turns);
                let alone = wait_for(turns.write_owned(), self.is_cancelled).await;
                *self.alone.lock() = alone;
            }
            match self.is_alone() && !has_ended.load(Ordering::Relaxed) {
                true => self.count(id, before, Evidence::Growth).await,
                false => self.count_and_watch(id, before).await,
            }
        };
        tokio::join!(step, blame).0
    }

    /// Clears the suspicion of the repositories that `is_cleared` accepts. The others get their earlier counts back, as
    /// work that was cancelled or put off proves nothing.
    pub(crate) async fn end(self, is_cleared: impl Fn(RepositoryId) -> bool) {
        self.stop_watching().await;
        for &(id, before) in &self.counted {
            let (key, is_cleared) = ((id, self.work), is_cleared(id));
            let count = if is_cleared { Count::default() } else { before };
            let is_stored = record_end(self.inner, key, count).await;
            let mut known = self.inner.running.attempts.known.lock();
            match is_cleared && is_stored {
                true => known.watched.remove(&key),
                false => known.watched.insert(key, Watched { count, is_running: false }),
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

/// Returns the memory of the process that no file backs; `None` except on Linux.
fn used_kib() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
    line.split_whitespace().next()?.parse().ok()
}

#[boxed]
impl Operations<'_> {
    /// Gives a repository that is set aside, or its parts, one more attempt. Call it only when a person asks for a
    /// sync: otherwise each push would kill a node.
    pub async fn resume(&self, id: RepositoryId) -> Result<(), ManagerError> {
        let inner = &self.manager.inner;
        self.existing(id).await?;
        let limit = inner.config.retry.attempts;
        for (other, work, count) in stored(&inner.catalog).await? {
            if !count.is_exhausted(limit) {
                continue;
            }
            let Some(record) = inner.catalog.record(other).await? else { continue };
            if record.info().whole() == id {
                // The owner of a part finds the job in the catalog.
                store(&inner.catalog, (other, work), Count::last_chance(limit)).await?;
                inner.catalog.request_job(other, JobKind::Sync).await?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of kills until work is set aside. The first kill is not counted.
    fn kills(attempts: u32, evidence: Evidence) -> u32 {
        let mut count = Count::default();
        while !count.is_exhausted(attempts) {
            count =
                count.next(if count.unfinished > 0 { evidence } else { Evidence::None }, attempts);
        }
        count.unfinished + 1
    }

    #[test]
    fn work_is_set_aside_after_its_attempts_of_which_one_at_least_ran_alone() {
        assert_eq!(
            [1, 2, 3, 4, 8].map(|attempts| kills(attempts, Evidence::Growth)),
            [3, 3, 3, 4, 8]
        );
        assert_eq!([2, 8].map(|attempts| kills(attempts, Evidence::Alone)), [4, 50]);
        assert_eq!(kills(2, Evidence::None), 2 + MAX_UNEXPLAINED + 1);
    }

    #[test]
    fn resumed_work_gets_one_attempt() {
        for attempts in [1, 3, 8, 1000] {
            let count = Count::last_chance(attempts);
            assert!(
                !count.is_exhausted(attempts)
                    && count.next(Evidence::Growth, attempts).is_exhausted(attempts)
            );
        }
    }
}
