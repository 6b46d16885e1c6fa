//! Shards that a node of a cluster holds, and their states.
//!
//! Each change of a state is published in the table of shards, which searches read.

use std::collections::{BTreeMap, HashMap};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::{Mutex as AsyncMutex, Notify, OwnedMutexGuard, OwnedSemaphorePermit, watch};
// Tokio's clock, which the simulation controls.
use tokio::time::Instant;

use super::copy_state::{CopyState, CopyStatus, NewestUpload};
use super::table::ShardTable;
use super::turns::Turns;
use crate::ManagerError;
use crate::catalog::CatalogError;
use crate::cold_storage::{ColdError, ColdManifest, Position, ShardFence, SparseRestore};
use crate::config::ClusterShards;

const NEVER_UPLOADED: u64 = u64::MAX;
/// Timeout for catalog queries, after which a shard is searched without the catalog.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(4);
/// Equals [`CATALOG_TIMEOUT`], so that only one caller at a time waits for an unavailable catalog.
const CATALOG_RETRY_DELAY: Duration = CATALOG_TIMEOUT;
/// A caller that waits for a shard's lock repeats its interruption, since a takeover may begin after the first.
const INTERRUPT_INTERVAL: Duration = Duration::from_millis(250);
/// A copy that has been behind for this long no longer counts as a copy of its shard.
pub(crate) const MAX_BEHIND: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "lowercase")]
pub enum ShardState {
    /// The shard is being taken over: fenced, fetched from cold storage if necessary, and opened. It may be searched
    /// meanwhile: see [`Shards::searched_restores`].
    Restoring {
        done: u64,
        /// Bytes to fetch; 0 until the number is known.
        total: u64,
    },
    /// The shard is searched, indexed and uploaded.
    Serving,
    /// The shard is searched but not indexed. It is fully uploaded and waits for another node to take it over.
    HandedOver,
    /// The shard is a copy, which is searched and follows uploads. Either another node owns it, or this node waits for
    /// the catalog to claim it.
    Replica,
    /// The shard is being released: writers are stopped, and remaining changes are uploaded.
    Releasing,
    /// The shard is not served. It may be activated again, or released.
    Failed { error: String },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShardStatus {
    pub shard: u32,
    pub epoch: u64,
    #[serde(flatten)]
    pub state: ShardState,
    /// Size of the shard's index on this node's disk.
    pub bytes: u64,
    pub generation: u64,
    /// Index generation of the last upload; `None` if the shard is not in cold storage.
    pub uploaded_generation: Option<u64>,
    /// Milliseconds for which a commit has been waiting for its upload; `None` if everything is uploaded.
    pub upload_waits_ms: Option<u64>,
    pub upload_error: Option<String>,
    /// State of a copy, also while this node becomes its owner.
    pub following: Option<CopyStatus>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchedCopy {
    /// Epoch of the owner that the copy follows.
    pub epoch: u64,
    /// Time since the copy was last known to have everything that its owner has uploaded.
    pub behind: Duration,
    /// Whether `behind` exceeds [`ClusterShards::stale_after`].
    pub is_stale: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShardSource {
    Local,
    ColdStorage,
    /// The shard starts empty: it is new, or its repositories are indexed again.
    Empty,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Activated {
    pub source: ShardSource,
    pub bytes: u64,
    pub seconds: f64,
    /// Files that cold storage has lost. The repositories in them are indexed again.
    pub lost: Vec<String>,
    /// Whether the catalog did not answer, so that ownership could not be claimed. The shard is
    /// then a copy ([`ShardState::Replica`]) until it is activated again and the catalog answers.
    pub awaits_catalog: bool,
}

impl Activated {
    pub(crate) fn unchanged() -> Self {
        let (source, lost, awaits_catalog) = (ShardSource::Local, Vec::new(), false);
        Self { source, bytes: 0, seconds: 0.0, lost, awaits_catalog }
    }
}

/// A shard that this node holds or is taking over.
pub struct ShardHandle {
    pub shard: u32,
    /// Epoch under which the shard is held; for a copy, the owner's epoch.
    pub epoch: u64,
    state: Mutex<ShardState>,
    uploaded: AtomicU64,
    stored: Mutex<Option<StoredUpload>>,
    /// Time at which the index was first seen to be ahead of the last upload.
    ahead_since: Mutex<Option<Instant>>,
    unsynced: Mutex<Option<ColdManifest>>,
    failing: Mutex<Option<UploadFailure>>,
    /// Fence for uploads, which is locked during each upload.
    pub(crate) fence: AsyncMutex<Option<ShardFence>>,
    /// Held by the task of [`upload_now`](super::upload_now), so that a shard has at most one.
    pub(crate) urgent: Arc<AsyncMutex<()>>,
    ended: watch::Sender<bool>,
    /// Time of the last garbage collection.
    collected: Mutex<Instant>,
    has_garbage: AtomicBool,
    /// State of a copy, kept while this node becomes the owner.
    copied: Mutex<Option<CopyState>>,
    /// Held from the start of a takeover until its download or its end.
    opening: Mutex<Option<OwnedSemaphorePermit>>,
    /// Cancels a running poll, or the download of a takeover.
    pub(crate) stop: Notify,
    /// Set while this is the shard's current handle. Locked before `state` and `copied`.
    table: Mutex<Option<Arc<ShardTable>>>,
}

/// The upload that an owned shard's folder is based on.
#[derive(Clone, Copy)]
struct StoredUpload {
    position: Position,
    /// Generation of its index of commits.
    commits: u64,
    /// Time of the upload, or of the takeover.
    at: Instant,
}

struct UploadFailure {
    error: String,
    wait: Duration,
    again: Instant,
}

impl ShardHandle {
    pub(crate) fn new(shard: u32, epoch: u64) -> Self {
        Self {
            shard,
            epoch,
            state: Mutex::new(ShardState::Restoring { done: 0, total: 0 }),
            uploaded: AtomicU64::new(NEVER_UPLOADED),
            stored: Mutex::default(),
            ahead_since: Mutex::default(),
            unsynced: Mutex::default(),
            failing: Mutex::default(),
            fence: AsyncMutex::default(),
            urgent: Arc::default(),
            ended: watch::Sender::new(false),
            has_garbage: AtomicBool::new(false),
            collected: Mutex::new(Instant::now()),
            copied: Mutex::default(),
            opening: Mutex::default(),
            stop: Notify::new(),
            table: Mutex::default(),
        }
    }

    fn publish(&self) {
        let table = self.table.lock();
        let Some(table) = table.as_ref() else { return };
        let follows = self.is_replica().then_some(self.epoch);
        // In this order, a copy that becomes an owned shard is listed as at least one of them.
        let copy = self.with_copy_state(|copy| copy.entry(follows, table.stale_after));
        let copy = copy.filter(|_| self.behind().is_some());
        let owned = self.is_searched().then_some(self.epoch);
        table.change(self.shard, |entry| (entry.owned, entry.copy) = (owned, copy));
    }

    /// Returns a handle with the same copy state, under another epoch.
    pub(crate) fn under(&self, epoch: u64, state: ShardState) -> Self {
        let held = Self::new(self.shard, epoch);
        held.set_copy_state(self.copy_state());
        held.set_state(state);
        held
    }

    pub fn is_replica(&self) -> bool {
        matches!(*self.state.lock(), ShardState::Replica)
    }

    pub(crate) fn copy_state(&self) -> Option<CopyState> {
        self.copied.lock().clone()
    }

    pub(crate) fn with_copy_state<T>(&self, look: impl FnOnce(&CopyState) -> T) -> Option<T> {
        self.copied.lock().as_ref().map(look)
    }

    pub(crate) fn change_copy_state<T>(
        &self,
        change: impl FnOnce(&mut CopyState) -> T,
    ) -> Option<T> {
        let changed = self.copied.lock().as_mut().map(change);
        self.publish();
        changed
    }

    pub(crate) fn set_copy_state(&self, copied: Option<CopyState>) {
        *self.copied.lock() = copied;
        self.publish();
    }

    /// Returns the lag of a copy, or `None` if it cannot be searched.
    #[inline]
    pub(crate) fn behind(&self) -> Option<Duration> {
        let (is_open, has_failed) = match *self.state.lock() {
            ShardState::Replica | ShardState::Restoring { .. } => (true, false),
            ShardState::Failed { .. } => (false, true),
            ShardState::Serving | ShardState::HandedOver | ShardState::Releasing => return None,
        };
        let is_searched = |copy: &&CopyState| is_open || has_failed && !copy.is_whole();
        self.copied.lock().as_ref().filter(is_searched).map(CopyState::behind)
    }

    pub(super) fn has_whole_copy(&self) -> bool {
        self.with_copy_state(CopyState::is_whole) == Some(true)
    }

    /// Returns the unfinished restore of a shard that is searched already.
    pub(crate) fn restore(&self) -> Option<Arc<SparseRestore>> {
        self.with_copy_state(|copy| Some(Arc::clone(&copy.restore.as_ref()?.files)))?
    }

    /// Stops searching the shard as a copy, and ends the fetches of its restore.
    pub(super) fn drop_copy(&self) {
        let copy = self.copied.lock().take();
        self.publish();
        if let Some(restore) = copy.and_then(|copy| copy.restore) {
            restore.files.end();
        }
    }

    pub(super) fn set_opening(&self, turn: Option<OwnedSemaphorePermit>) {
        *self.opening.lock() = turn;
    }

    pub fn is_serving(&self) -> bool {
        matches!(*self.state.lock(), ShardState::Serving)
    }

    /// Returns whether this node owns the shard and may search it. For copies, see [`Shards::searched_copy`].
    #[inline]
    pub fn is_searched(&self) -> bool {
        matches!(*self.state.lock(), ShardState::Serving | ShardState::HandedOver)
    }

    pub fn state(&self) -> ShardState {
        self.state.lock().clone()
    }

    pub(crate) fn set_state(&self, to: ShardState) {
        *self.state.lock() = to;
        self.publish();
    }

    pub(crate) fn uploaded(&self) -> Option<u64> {
        Some(self.uploaded.load(Ordering::Acquire))
            .filter(|generation| *generation != NEVER_UPLOADED)
    }

    /// Records the position of the newest upload, and the generation of its index of commits.
    pub(crate) fn set_stored(&self, position: Position, commits: u64) {
        *self.stored.lock() = Some(StoredUpload { position, commits, at: Instant::now() });
    }

    pub(crate) fn uploaded_commits(&self) -> u64 {
        self.stored.lock().map_or(0, |stored| stored.commits)
    }

    pub(crate) fn has_uploaded_within(&self, time: Duration) -> bool {
        self.stored.lock().is_some_and(|stored| stored.at.elapsed() < time)
    }

    pub(crate) fn set_ahead(&self, is_ahead: bool) {
        let mut since = self.ahead_since.lock();
        *since = is_ahead.then(|| since.unwrap_or_else(Instant::now));
    }

    pub(crate) fn upload_lag(&self) -> Option<Duration> {
        self.ahead_since.lock().map(|since| since.elapsed())
    }

    pub(crate) fn set_uploaded(&self, generation: Option<u64>) {
        self.uploaded.store(generation.unwrap_or(NEVER_UPLOADED), Ordering::Release);
        *self.failing.lock() = None;
    }

    /// Returns restored content that has not been synced to disk yet. It must be synced before the next upload, because
    /// the folder is then recorded as matching that upload.
    pub(crate) fn unsynced(&self) -> Option<ColdManifest> {
        self.unsynced.lock().clone()
    }

    pub(crate) fn is_unsynced(&self) -> bool {
        self.unsynced.lock().is_some()
    }

    pub(crate) fn set_unsynced(&self, content: Option<ColdManifest>) {
        *self.unsynced.lock() = content;
    }

    /// Records why an upload failed, and doubles the wait before the next one.
    pub(crate) fn upload_failed(&self, error: String, config: &ClusterShards) {
        let mut failing = self.failing.lock();
        let wait = failing
            .as_ref()
            .map_or(config.upload_retry, |failing| failing.wait * 2)
            .min(config.upload_retry_longest);
        *failing = Some(UploadFailure { error, wait, again: Instant::now() + wait });
    }

    pub(crate) fn is_upload_delayed(&self) -> bool {
        self.failing.lock().as_ref().is_some_and(|failing| failing.again > Instant::now())
    }

    /// Cancels running uploads.
    pub(crate) fn end(&self) {
        self.ended.send_replace(true);
    }

    pub(crate) async fn ended(&self) {
        // This cannot fail, as the sender lives as long as `self`.
        let _ = self.ended.subscribe().wait_for(|ended| *ended).await;
    }

    pub(crate) fn note_garbage(&self) {
        self.has_garbage.store(true, Ordering::Release);
    }

    /// Returns whether the last garbage collection is `every` ago, and was followed by an upload.
    pub(crate) fn is_collection_due(&self, every: Duration) -> bool {
        self.has_garbage.load(Ordering::Acquire) && self.collected.lock().elapsed() >= every
    }

    pub(crate) fn begin_collection(&self) {
        self.has_garbage.store(false, Ordering::Release);
        *self.collected.lock() = Instant::now();
    }

    pub(crate) fn upload_error(&self) -> Option<String> {
        self.failing.lock().as_ref().map(|failing| failing.error.clone())
    }
}

pub struct Shards {
    pub config: ClusterShards,
    held: Mutex<BTreeMap<u32, Arc<ShardHandle>>>,
    pub(crate) table: Arc<ShardTable>,
    /// Number of handles that each shard has had.
    times_held: Mutex<HashMap<u32, u64>>,
    is_claim_checked: AtomicBool,
    /// Held while a shard is activated, copied, handed over, released or deleted.
    shard_locks: Mutex<HashMap<u32, Arc<AsyncMutex<()>>>>,
    pub(crate) turns: Turns,
    pub upload: Notify,
    are_uploads_stopped: watch::Sender<bool>,
    pub(crate) follow: Notify,
    /// Notifies all waiters when a copy was polled, or became an owned shard.
    pub(crate) followed: Notify,
    /// Earliest time of the next catalog query after an outage.
    catalog_retry_at: Mutex<Option<Instant>>,
}

impl Shards {
    pub fn new(config: ClusterShards) -> Self {
        let (held, shard_locks, is_claim_checked) = Default::default();
        let (upload, follow, followed, catalog_retry_at) = Default::default();
        Self {
            table: Arc::new(ShardTable::new(&config)),
            config,
            held,
            times_held: Mutex::default(),
            is_claim_checked,
            shard_locks,
            turns: Turns::new(),
            upload,
            are_uploads_stopped: watch::Sender::new(false),
            follow,
            followed,
            catalog_retry_at,
        }
    }

    pub(crate) fn stop_uploads(&self) {
        self.are_uploads_stopped.send_replace(true);
    }

    pub(crate) async fn uploads_stopped(&self) {
        // This cannot fail, as the sender lives as long as `self`.
        let _ = self.are_uploads_stopped.subscribe().wait_for(|stopped| *stopped).await;
    }

    /// Returns the epoch under which searches may read a shard here, or `None` if they may not.
    #[inline]
    pub fn searches(&self, shard: u32) -> Option<u64> {
        let held = self.held(shard)?;
        held.is_searched().then_some(held.epoch)
    }

    /// Returns the epoch under which a shard is served here, or `None` if it is not.
    pub fn serves(&self, shard: u32) -> Option<u64> {
        let held = self.held(shard)?;
        held.is_serving().then_some(held.epoch)
    }

    /// Returns the copy of a shard that may be searched here, also while this node becomes its
    /// owner.
    #[inline]
    pub fn searched_copy(&self, shard: u32) -> Option<SearchedCopy> {
        let held = self.held(shard)?;
        let behind = held.behind()?;
        Some(SearchedCopy { epoch: held.epoch, behind, is_stale: behind > self.config.stale_after })
    }

    /// Lists the shards that are searched although they are not downloaded yet, sorted. After a failed download, such
    /// a shard is [`ShardState::Failed`], and its next activation continues the download.
    pub fn searched_restores(&self) -> Vec<u32> {
        let shards = self.all_held().into_iter().map(|held| held.shard);
        shards.filter(|shard| self.is_searched_while_restoring(*shard)).collect()
    }

    pub(crate) fn is_searched_while_restoring(&self, shard: u32) -> bool {
        self.held(shard).is_some_and(|held| held.restore().is_some() && held.behind().is_some())
    }

    /// Ends the downloads of takeovers and the fetches of their searches, because the node stops.
    pub(super) fn stop_restores(&self) {
        self.turns.stop();
        self.all_held().iter().filter_map(|held| held.restore()).for_each(|restore| restore.end());
    }

    /// Takes a shard's lock. Interrupts a takeover that holds it for a download under an epoch before `epoch`.
    pub(super) async fn lock_before(&self, shard: u32, epoch: u64) -> OwnedMutexGuard<()> {
        let mut locking = pin!(self.shard_lock(shard).lock_owned());
        loop {
            if let Some(held) = self.held(shard)
                && held.epoch < epoch
                && matches!(held.state(), ShardState::Restoring { .. })
            {
                held.stop.notify_one();
            }
            if let Ok(guard) = tokio::time::timeout(INTERRUPT_INTERVAL, &mut locking).await {
                return guard;
            }
        }
    }

    /// Lists the shards, owned or not, whose index is complete and has not been behind for long.
    pub fn current_copies(&self) -> Vec<u32> {
        let limit = MAX_BEHIND.max(self.config.stale_after);
        // In this order, a copy that becomes an owned shard passes one of the checks.
        let is_current = |held: &Arc<ShardHandle>| {
            held.has_whole_copy() && held.behind().is_some_and(|behind| behind <= limit)
                || held.is_searched()
        };
        self.all_held().into_iter().filter(is_current).map(|held| held.shard).collect()
    }

    /// Returns the newest upload of a shard that this node owns.
    pub(crate) fn newest_upload(&self, shard: u32) -> Option<NewestUpload> {
        let held = self.held(shard).filter(|held| held.is_searched())?;
        let position = held.stored.lock().map(|stored| stored.position);
        Some(NewestUpload { shard, epoch: held.epoch, position })
    }

    /// Records an owner's answer to a request that was sent at `asked_at`. An answer of a former owner is ignored.
    pub(crate) fn note_upload(&self, upload: NewestUpload, asked_at: Instant) {
        let held = self.held(upload.shard).filter(|held| held.epoch <= upload.epoch);
        let Some(held) = held else { return };
        if held.change_copy_state(|copy| copy.note_upload(upload, asked_at)) == Some(true) {
            self.follow.notify_one();
        }
    }

    /// Has a copy polled at once. A failed poll is only repeated at its usual time, however many searches ask.
    pub(crate) fn request_poll(&self, shard: u32) {
        let Some(held) = self.held(shard) else { return };
        if held.with_copy_state(|copy| copy.is_wanted || copy.failing) == Some(false) {
            held.change_copy_state(|copy| copy.is_wanted = true);
            self.follow.notify_one();
        }
    }

    /// Returns whether any shard is being uploaded, taken over or released.
    pub fn is_uploading(&self) -> bool {
        self.all_held().iter().any(|held| held.fence.try_lock().is_err())
    }

    /// Stops serving a shard that another node owns now. Returns whether the shard was held.
    pub fn fail(&self, shard: u32, error: &ManagerError) -> bool {
        let Some(held) = self.held(shard) else { return false };
        tracing::warn!(shard, epoch = held.epoch, %error, "the shard is no longer served here");
        held.set_state(ShardState::Failed { error: error.to_string() });
        true
    }

    /// Runs a catalog query with a timeout. Returns `None` if the catalog is unavailable; later calls then return
    /// `None` at once until the retry delay has passed.
    pub(crate) async fn ask_catalog<T>(
        &self,
        question: impl Future<Output = Result<T, CatalogError>>,
    ) -> Result<Option<T>, CatalogError> {
        if !self.may_ask_catalog() {
            return Ok(None);
        }
        let answer = tokio::time::timeout(CATALOG_TIMEOUT, question).await.ok();
        // An error that the database itself returns shows that it is available.
        let is_away = |error: &CatalogError| error.is_unavailable();
        let answer = answer.filter(|answer| !answer.as_ref().is_err_and(is_away));
        *self.catalog_retry_at.lock() =
            answer.is_none().then(|| Instant::now() + CATALOG_RETRY_DELAY);
        answer.transpose()
    }

    /// Whether a catalog query timed out recently, or the first retry is still running.
    pub(crate) fn is_catalog_unavailable(&self) -> bool {
        self.catalog_retry_at.lock().is_some_and(|until| Instant::now() < until)
    }

    /// Once the retry delay has passed, returns true for the first caller only.
    fn may_ask_catalog(&self) -> bool {
        let mut rests = self.catalog_retry_at.lock();
        let now = Instant::now();
        match *rests {
            Some(until) if now < until => return false,
            Some(_) => *rests = Some(now + CATALOG_RETRY_DELAY),
            None => {}
        }
        true
    }

    /// Fails if cold storage belongs to another cluster, whose shards have the same numbers. This
    /// is checked once, as the claim never changes.
    pub(crate) async fn check_claim(&self) -> Result<(), ColdError> {
        if !self.is_claim_checked.load(Ordering::Acquire) {
            self.config.cold.check_claim(self.config.cluster).await?;
            self.is_claim_checked.store(true, Ordering::Release);
        }
        Ok(())
    }

    pub(crate) fn shard_lock(&self, shard: u32) -> Arc<AsyncMutex<()>> {
        self.shard_locks.lock().entry(shard).or_default().clone()
    }

    #[inline]
    pub fn held(&self, shard: u32) -> Option<Arc<ShardHandle>> {
        self.held.lock().get(&shard).cloned()
    }

    pub fn all_held(&self) -> Vec<Arc<ShardHandle>> {
        self.held.lock().values().cloned().collect()
    }

    pub(crate) fn hold(&self, held: Arc<ShardHandle>) {
        let shard = held.shard;
        let mut all = self.held.lock();
        if let Some(before) = all.insert(shard, Arc::clone(&held)) {
            *before.table.lock() = None;
        }
        *held.table.lock() = Some(Arc::clone(&self.table));
        held.publish();
        drop(all);
        *self.times_held.lock().entry(shard).or_default() += 1;
    }

    pub(super) fn times_held(&self, shard: u32) -> u64 {
        self.times_held.lock().get(&shard).copied().unwrap_or(0)
    }

    pub(crate) fn forget(&self, shard: u32) {
        let mut all = self.held.lock();
        if let Some(before) = all.remove(&shard) {
            *before.table.lock() = None;
        }
        self.table.change(shard, |entry| (entry.owned, entry.copy) = (None, None));
    }
}
