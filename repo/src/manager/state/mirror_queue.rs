//! Requested and running passes, at most one of each per repository, and the locks of mirrors.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use aeterna_common::backoff::Backoff;
use aeterna_index::RepositoryId;
use parking_lot::{Condvar, Mutex};
use time::OffsetDateTime;

use crate::ManagerError;
use crate::catalog::Record;
use crate::cold_storage::Position;
use crate::git::GitError;
use crate::repository::State;
use crate::shards::MAX_BEHIND;

/// Passes that nobody waits for leave the other threads free.
const MAX_BACKGROUND_PASSES: usize = 2;
const RETRIES: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(60));
/// After this many passes, a mirror that is behind waits for the next read or push.
const MAX_PASSES_BEHIND: u32 = 10;
/// Passes that the upkeep requests for a mirror whose jobs are in the way.
const MAX_UPKEEP_PASSES: u32 = 16;
/// After an unsuccessful pass, reads request no other for this long.
const READ_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Interval at which waiting threads check conditions that send no signal.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Steps of a pass. Every pass also checks that the mirror has the indexed commits.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Needs {
    /// Compare the mirror with cold storage, and download or upload the difference. A pass that nobody waits for leaves
    /// this out if the mirror's marks show that there is none.
    pub(crate) exchange: bool,
    pub(crate) verify: bool,
    pub(crate) compact: bool,
    /// Like `exchange`, but always ask cold storage, and look for lost files.
    pub(crate) repair: bool,
    /// Drop all unreachable objects, and delete superseded bundles.
    pub(crate) erase: bool,
}

impl Needs {
    const NONE: Self =
        Self { exchange: false, verify: false, compact: false, repair: false, erase: false };
    pub(crate) const EXCHANGE: Self = Self { exchange: true, ..Self::NONE };
    pub(super) const VERIFY: Self = Self { verify: true, ..Self::NONE };
    /// A handover waits for it, as for every exchange.
    pub(crate) const REPAIR: Self = Self { repair: true, ..Self::EXCHANGE };
    const UPKEEP: Self = Self { repair: true, erase: true, ..Self::NONE };

    fn add(&mut self, other: Self) {
        self.exchange |= other.exchange;
        self.verify |= other.verify;
        self.compact |= other.compact;
        self.repair |= other.repair;
        self.erase |= other.erase;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Done,
    /// The mirror still lacks indexed commits.
    Behind,
    /// Other work, or a change of the node's role, was in the way.
    Deferred,
    Failed,
    /// Cold storage or the catalog has failed, so other passes would fail too.
    Unavailable,
}

/// What this node has learned about a mirror since it got the shard.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Notes {
    /// Time of the last indexing for which the mirror is known to be complete.
    pub(crate) complete_at: Option<OffsetDateTime>,
    /// Newest known manifest. Listings begin there.
    pub(crate) position: Option<Position>,
    /// A manifest whose files cannot be restored.
    pub(crate) lost: Option<Position>,
    /// Uploads that are left until the next listing of the stored files.
    pub(crate) unchecked_uploads: usize,
    pub(crate) has_requested_fetch: bool,
    pub(crate) verify_after: Option<Instant>,
    /// Size of an owner's mirror, as in the catalog.
    pub(crate) bytes: u64,
    /// Disk space that a stand-in has reserved for the mirror's download.
    pub(crate) reserved_bytes: u64,
}

/// Position in the queue. Urgent passes come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Slot {
    is_background: bool,
    due: Instant,
}

#[derive(Clone, Copy)]
struct Ended {
    began: Instant,
    at: Instant,
    outcome: Outcome,
}

#[derive(Default)]
struct Entry {
    needs: Needs,
    slot: Option<Slot>,
    running: Option<(Needs, Arc<AtomicBool>)>,
    last: Option<Ended>,
    last_erasure: Option<Ended>,
    failures: u32,
    /// Time of the last indexing that a replica has seen in the catalog.
    followed: Option<OffsetDateTime>,
    notes: Notes,
}

impl Entry {
    fn is_exchanging(&self) -> bool {
        self.needs.exchange || self.running.as_ref().is_some_and(|(needs, _)| needs.exchange)
    }
}

#[derive(Default)]
struct Entries {
    all: HashMap<RepositoryId, Entry>,
    queue: BTreeSet<(Slot, RepositoryId)>,
    locked: HashSet<RepositoryId>,
    /// Mirrors whose lock was released since [`MirrorQueue::take_written`]; `None` if nothing calls that.
    written: Option<HashSet<RepositoryId>>,
    background_passes: usize,
    is_closed: bool,
}

impl Entries {
    fn schedule(&mut self, id: RepositoryId, needs: Needs, slot: Slot) {
        let entry = self.all.entry(id).or_default();
        entry.needs.add(needs);
        if entry.slot.is_none_or(|before| slot < before) {
            if let Some(before) = entry.slot.replace(slot) {
                self.queue.remove(&(before, id));
            }
            self.queue.insert((slot, id));
        }
    }

    /// Cancels a running pass, which then removes the entry.
    fn forget(&mut self, id: RepositoryId) {
        let Some(entry) = self.all.remove(&id) else { return };
        if let Some(slot) = entry.slot {
            self.queue.remove(&(slot, id));
        }
        if let Some((_, cancel)) = entry.running {
            cancel.store(true, Ordering::Release);
            let running = Some((Needs::default(), cancel));
            self.all.insert(id, Entry { running, ..Entry::default() });
        }
    }
}

#[derive(Default)]
pub(crate) struct MirrorQueue {
    entries: Mutex<Entries>,
    changed: Condvar,
    /// The start of each running download of large bundles.
    pub(crate) large_downloads: Mutex<HashMap<RepositoryId, Instant>>,
    pub(crate) has_git: OnceLock<bool>,
    pub(crate) survey: Mutex<Survey>,
}

impl MirrorQueue {
    fn change<T>(&self, change: impl FnOnce(&mut Entries) -> T) -> T {
        let result = change(&mut self.entries.lock());
        self.changed.notify_all();
        result
    }

    pub(crate) fn request(&self, id: RepositoryId, needs: Needs) {
        let slot = Slot { is_background: true, due: Instant::now() };
        self.change(|entries| entries.schedule(id, needs, slot));
    }

    /// Requests an exchange that the caller waits for. Returns the argument for [`Self::wait`].
    pub(crate) fn request_now(&self, id: RepositoryId) -> Instant {
        let slot = Slot { is_background: false, due: Instant::now() };
        self.change(|entries| entries.schedule(id, Needs::EXCHANGE, slot));
        slot.due
    }

    /// Runs the upkeep of a mirror, and blocks until its end. Returns `None` if it was cancelled or `stop` came first.
    pub(crate) fn tend(&self, id: RepositoryId, stop: impl Fn() -> bool) -> Option<Outcome> {
        for attempt in 1..=MAX_UPKEEP_PASSES {
            let asked = self.change(|entries| {
                let slot = Slot { is_background: true, due: Instant::now() };
                entries.schedule(id, Needs::UPKEEP, slot);
                slot.due
            });
            match self.wait_for(id, asked, |entry| entry.last_erasure, &stop) {
                Some(Outcome::Deferred) => self.sleep(RETRIES.delay(0) * attempt),
                outcome => return outcome,
            }
        }
        Some(Outcome::Deferred)
    }

    /// Like [`Self::request_now`], unless a pass has just ended without success.
    pub(crate) fn request_for_read(&self, id: RepositoryId) -> Option<Instant> {
        let last = self.entries.lock().all.get(&id).and_then(|entry| entry.last);
        let has_failed = |last: Ended| {
            !matches!(last.outcome, Outcome::Done | Outcome::Deferred)
                && last.at.elapsed() < READ_RETRY_DELAY
        };
        (!last.is_some_and(has_failed)).then(|| self.request_now(id))
    }

    /// Requests the work that follows a successful sync on a single server.
    pub(crate) fn synced(&self, id: RepositoryId, compact: bool) {
        if compact || self.notes(id).has_requested_fetch {
            self.request(id, Needs { compact, ..Needs::default() });
        }
    }

    /// Starts a repair if a read has failed because of the mirror.
    pub(crate) fn report(&self, id: RepositoryId, error: &ManagerError) {
        match error {
            ManagerError::MirrorPending { .. } => drop(self.request_for_read(id)),
            ManagerError::Git(GitError::Object { .. } | GitError::Mirror { .. }) => {
                self.suspect(id);
            }
            _ => {}
        }
    }

    pub(crate) fn suspect(&self, id: RepositoryId) {
        if self.notes(id).verify_after.is_none_or(|after| after <= Instant::now()) {
            self.request(id, Needs::VERIFY);
        }
    }

    /// Requests a pass if a replica's repository was indexed, archived or removed since the last call.
    pub(crate) fn follow(&self, record: &Record) {
        let repository = &record.repository;
        let is_kept = !record.is_erased() && repository.state != State::Archived;
        let id = repository.id;
        let indexed_at = if is_kept { repository.indexed_at } else { None };
        let mut entries = self.entries.lock();
        if entries.all.get(&id).and_then(|entry| entry.followed) != indexed_at {
            let entry = entries.all.entry(id).or_default();
            (entry.followed, entry.failures) = (indexed_at, 0);
            drop(entries);
            self.request(id, Needs::EXCHANGE);
        }
    }

    /// Requests a pass for each followed repository that `is_deleted` accepts.
    pub(crate) fn follow_deletions(&self, is_deleted: impl Fn(&RepositoryId) -> bool) {
        let mut entries = self.entries.lock();
        let followed = entries.all.iter_mut().filter(|(id, _)| is_deleted(id));
        let ids: Vec<_> =
            followed.filter_map(|(id, entry)| entry.followed.take().map(|_| *id)).collect();
        drop(entries);
        ids.into_iter().for_each(|id| self.request(id, Needs::EXCHANGE));
    }

    pub(crate) fn notes(&self, id: RepositoryId) -> Notes {
        self.entries.lock().all.get(&id).map(|entry| entry.notes).unwrap_or_default()
    }

    pub(crate) fn note(&self, id: RepositoryId, change: impl FnOnce(&mut Notes)) {
        change(&mut self.entries.lock().all.entry(id).or_default().notes);
    }

    pub(crate) fn reserved_bytes(&self) -> u64 {
        self.entries.lock().all.values().map(|entry| entry.notes.reserved_bytes).sum()
    }

    /// Returns whether an exchange is requested or running, and whether the last pass has failed.
    pub(crate) fn status(&self, id: RepositoryId) -> (bool, bool) {
        let entries = self.entries.lock();
        let Some(entry) = entries.all.get(&id) else { return (false, false) };
        let outcome = entry.last.map(|last| last.outcome);
        (entry.is_exchanging(), matches!(outcome, Some(Outcome::Failed | Outcome::Unavailable)))
    }

    /// Returns whether passes keep a mirror complete, or have found that cold storage cannot supply what it lacks. A
    /// replica waits longer than the owner, whose upload may still come.
    pub(crate) fn is_settled(&self, id: RepositoryId, is_owner: bool) -> bool {
        let entries = self.entries.lock();
        let Some(entry) = entries.all.get(&id) else { return false };
        entry.last.is_some_and(|last| match last.outcome {
            Outcome::Done => !entry.is_exchanging() || last.at.elapsed() < MAX_BEHIND,
            Outcome::Behind => is_owner || entry.failures >= MAX_PASSES_BEHIND,
            Outcome::Deferred | Outcome::Failed | Outcome::Unavailable => false,
        })
    }

    pub(crate) fn request_unless_pending(&self, id: RepositoryId) {
        let is_pending = |entry: &Entry| entry.slot.is_some() || entry.running.is_some();
        if !self.entries.lock().all.get(&id).is_some_and(is_pending) {
            self.request(id, Needs::EXCHANGE);
        }
    }

    /// Returns the mirrors that may have been written since the last call.
    pub(crate) fn take_written(&self) -> HashSet<RepositoryId> {
        self.entries.lock().written.replace(HashSet::new()).unwrap_or_default()
    }

    pub(crate) fn exchanging(&self, wanted: impl Fn(&RepositoryId) -> bool) -> Vec<RepositoryId> {
        let entries = self.entries.lock();
        let found = entries.all.iter().filter(|(id, entry)| entry.is_exchanging() && wanted(id));
        found.map(|(id, _)| *id).collect()
    }

    /// Waits for the end of a pass that began at `asked` or later. Returns `None` if `stop` came first.
    pub(crate) fn wait(
        &self,
        id: RepositoryId,
        asked: Instant,
        stop: impl Fn() -> bool,
    ) -> Option<Outcome> {
        self.wait_for(id, asked, |entry| entry.last, stop)
    }

    fn wait_for(
        &self,
        id: RepositoryId,
        asked: Instant,
        last: fn(&Entry) -> Option<Ended>,
        stop: impl Fn() -> bool,
    ) -> Option<Outcome> {
        let mut entries = self.entries.lock();
        loop {
            let entry = entries.all.get(&id)?;
            if let Some(last) = last(entry).filter(|last| last.began >= asked) {
                return Some(last.outcome);
            }
            let is_forgotten = entry.slot.is_none() && entry.running.is_none();
            if is_forgotten || entries.is_closed || stop() {
                return None;
            }
            self.changed.wait_for(&mut entries, CHECK_INTERVAL);
        }
    }

    /// Takes the first pass that is due and that `ready` accepts, given its urgency. If there is none, waits for a
    /// change, at most for `timeout`.
    pub(crate) fn take<T>(
        &self,
        ready: impl Fn(RepositoryId, bool) -> Option<T>,
        mut timeout: Duration,
    ) -> Option<(Turn<'_>, T)> {
        let mut guard = self.entries.lock();
        let entries = &mut *guard;
        let now = Instant::now();
        let mut found = None;
        for &(slot, id) in &entries.queue {
            if slot.is_background && entries.background_passes >= MAX_BACKGROUND_PASSES {
                break;
            }
            if slot.due > now {
                timeout = timeout.min(slot.due - now);
                break;
            }
            if entries.all.get(&id).is_some_and(|entry| entry.running.is_none()) {
                found = ready(id, !slot.is_background).map(|value| (slot, id, value));
                if found.is_some() {
                    break;
                }
                timeout = timeout.min(CHECK_INTERVAL);
            }
        }
        let Some((slot, id, value)) = found else {
            if !entries.is_closed {
                self.changed.wait_for(&mut guard, timeout);
            }
            return None;
        };
        entries.queue.remove(&(slot, id));
        entries.background_passes += usize::from(slot.is_background);
        let entry = entries.all.entry(id).or_default();
        let needs = std::mem::take(&mut entry.needs);
        let cancel = Arc::<AtomicBool>::default();
        (entry.slot, entry.running) = (None, Some((needs, cancel.clone())));
        let failures = entry.failures;
        let outcome = Outcome::Failed;
        Some((Turn { queue: self, id, needs, failures, outcome, cancel, slot, began: now }, value))
    }

    /// Cancels the passes of a shard.
    pub(crate) fn forget_shard(&self, in_shard: impl Fn(&RepositoryId) -> bool) {
        self.change(|entries| {
            let ids: Vec<_> = entries.all.keys().copied().filter(|id| in_shard(id)).collect();
            ids.into_iter().for_each(|id| entries.forget(id));
        });
    }

    /// Cancels a repository's pass and waits for its end, so that its mirror can be removed. Blocks.
    pub(crate) fn forget(&self, id: RepositoryId) {
        let mut entries = self.entries.lock();
        entries.forget(id);
        while entries.all.contains_key(&id) {
            self.changed.wait_for(&mut entries, CHECK_INTERVAL);
            entries.forget(id);
        }
    }

    /// Blocks for `time`, or until the queue is closed.
    pub(crate) fn sleep(&self, time: Duration) {
        self.changed.wait_while_for(&mut self.entries.lock(), |entries| !entries.is_closed, time);
    }

    pub(crate) fn close(&self) {
        self.change(|entries| entries.is_closed = true);
    }

    /// Takes the lock that every writer of a mirror holds, unless it is taken. Readers and uploads need none.
    pub(crate) fn try_lock(self: &Arc<Self>, id: RepositoryId) -> Option<MirrorLock> {
        let is_free = self.entries.lock().locked.insert(id);
        is_free.then(|| MirrorLock { queue: self.clone(), id })
    }
}

pub(crate) struct MirrorLock {
    queue: Arc<MirrorQueue>,
    id: RepositoryId,
}

impl Drop for MirrorLock {
    fn drop(&mut self) {
        let mut entries = self.queue.entries.lock();
        entries.locked.remove(&self.id);
        if let Some(written) = &mut entries.written {
            written.insert(self.id);
        }
    }
}

/// A running pass. Dropping it records its outcome, and schedules a retry if one is needed.
pub(crate) struct Turn<'q> {
    queue: &'q MirrorQueue,
    pub(crate) id: RepositoryId,
    pub(crate) needs: Needs,
    /// Number of unsuccessful passes directly before this one.
    pub(crate) failures: u32,
    pub(crate) outcome: Outcome,
    cancel: Arc<AtomicBool>,
    slot: Slot,
    began: Instant,
}

impl Turn<'_> {
    pub(crate) fn is_cancelled(&self) -> bool {
        self.cancel.load(Ordering::Acquire)
    }

    pub(crate) fn is_awaited(&self) -> bool {
        !self.slot.is_background
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let Self { queue, id, needs, outcome, began, .. } = *self;
        queue.change(|entries| {
            entries.background_passes -= usize::from(self.slot.is_background);
            let entry = entries.all.entry(id).or_default();
            let now = Instant::now();
            entry.running = None;
            if self.is_cancelled() {
                if entry.slot.is_none() {
                    entries.all.remove(&id);
                }
                return;
            }
            entry.last = Some(Ended { began, at: now, outcome });
            if needs.erase {
                entry.last_erasure = entry.last;
            }
            let delay = RETRIES.delay(entry.failures);
            entry.failures = entry.failures.saturating_add(1);
            let next = match outcome {
                Outcome::Done => {
                    entry.failures = 0;
                    None
                }
                Outcome::Behind if entry.failures >= MAX_PASSES_BEHIND => None,
                // An erasure reads the whole history, so only the upkeep repeats it.
                _ => Some((Needs { erase: false, ..needs }, now + delay)),
            };
            if let Some((needs, due)) = next {
                entries.schedule(id, needs, Slot { is_background: true, due });
            }
        });
    }
}

#[derive(Default)]
pub(crate) struct Survey {
    pub(crate) complete: BTreeSet<u32>,
    pub(crate) bytes: BTreeMap<u32, u64>,
}
