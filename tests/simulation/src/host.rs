//! Simulates the shards on a node's disk. The real code in `aeterna_repo::shards` activates, copies, uploads and
//! releases them. Their indexes ([`crate::index`]) and the catalog are simulated.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use aeterna_host::LocalShards;
use aeterna_repo::catalog::Fence;
use aeterna_repo::cold_storage::ColdStorage;
use aeterna_repo::shards::{
    self, Exchange, ShardBackend, ShardEvent, ShardHandle, ShardPaths, ShardStatus, Shards,
};
use aeterna_repo::{Activated, ClusterShards, ManagerError, catalog};
use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use crate::catalog::{Catalog, CatalogError, Document, Rows};
use crate::checker::{Checker, Moment};
use crate::index::Index;
use crate::membership::{DiskReport, Heartbeats};
use crate::network::host_name;

const CATALOG_TIMEOUT: Duration = Duration::from_millis(500);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Number of unanswered probes in a row after which the database counts as lost.
const PROBES: usize = 2;

pub(crate) struct HostSetup {
    pub node: usize,
    pub disk: PathBuf,
    pub cluster: Uuid,
    pub shards: u32,
    pub cold: ColdStorage,
    pub catalog: Catalog,
    pub checker: Arc<Checker>,
    pub is_full: Arc<AtomicBool>,
    pub heartbeats: Arc<Heartbeats>,
}

/// Returns settings with short intervals, because a simulation lasts only minutes.
fn config(cluster: Uuid, shards: u32, cold: ColdStorage) -> ClusterShards {
    ClusterShards {
        upload_retry: Duration::from_millis(300),
        upload_retry_longest: Duration::from_millis(600),
        follow_every: Duration::from_millis(400),
        list_every: Duration::from_secs(6),
        stale_after: Duration::from_secs(3),
        follows: usize::MAX,
        uploads: usize::MAX,
        ..ClusterShards::new(cluster, shards, Arc::new(cold))
    }
}

pub(crate) struct Host {
    shards: Arc<Shards>,
    indexes: Arc<Indexes>,
    count: u32,
    heartbeats: Arc<Heartbeats>,
    failed_probes: AtomicUsize,
}

pub(crate) struct ReadResult {
    pub documents: BTreeSet<Document>,
    pub is_complete: bool,
    /// The epoch under which the shard is served; `None` if a copy answered.
    pub epoch: Option<u64>,
}

struct Indexes {
    node: usize,
    disk: PathBuf,
    catalog: Catalog,
    checker: Arc<Checker>,
    open: Mutex<BTreeMap<u32, OpenShard>>,
    writing: Mutex<BTreeMap<u32, Arc<tokio::sync::Mutex<()>>>>,
    in_flight: AtomicUsize,
    is_full: Arc<AtomicBool>,
}

#[derive(Default)]
struct OpenShard {
    index: Index,
    /// Documents that the catalog lists as indexed but the index has lost.
    missing: BTreeSet<Document>,
    /// Whether the index is exactly what an owner has uploaded.
    is_upload: bool,
    /// Documents that had been uploaded before the last request to cold storage.
    due: BTreeSet<Document>,
    /// The upload in progress: its start and its documents.
    exported: Option<(Moment, BTreeSet<Document>)>,
}

impl Indexes {
    fn log(&self, what: impl FnOnce() -> String) {
        self.checker.log(|| format!("node {}: {}", self.node, what()));
    }

    fn with<T>(&self, shard: u32, work: impl FnOnce(&mut OpenShard) -> T) -> T {
        work(self.open.lock().entry(shard).or_default())
    }

    fn documents(&self, shard: u32) -> BTreeSet<Document> {
        self.with(shard, |open| open.index.documents().clone())
    }

    fn writing(&self, shard: u32) -> Arc<tokio::sync::Mutex<()>> {
        Arc::clone(self.writing.lock().entry(shard).or_default())
    }

    /// Reports an error of the real disk. The simulation does not include such errors.
    fn disk<T>(&self, done: io::Result<T>) -> Result<T, ManagerError> {
        done.map_err(|source| {
            self.checker.fail(format!("a folder cannot be used: {source}"));
            ManagerError::Io { action: "cannot use", path: self.disk.clone(), source }
        })
    }

    fn can_write(&self) -> bool {
        !self.is_full.load(Ordering::Relaxed)
    }

    fn read(&self, shard: u32) -> Result<Index, ManagerError> {
        self.disk(Index::open(&self.places(shard).folder))
    }
}

fn places(disk: &Path, shard: u32) -> ShardPaths {
    ShardPaths::new(disk.to_owned(), disk.join(format!("{shard:04}")), shard)
}

fn manager_error(fence: Fence, error: CatalogError) -> ManagerError {
    let Fence { shard, epoch } = fence;
    match error {
        CatalogError::Fenced => catalog::CatalogError::Fenced { shard, epoch }.into(),
        CatalogError::Unavailable => ManagerError::CatalogAway,
    }
}

impl ShardBackend for Indexes {
    fn places(&self, shard: u32) -> ShardPaths {
        places(&self.disk, shard)
    }

    fn is_stopping(&self) -> bool {
        false
    }

    async fn raise_epoch(&self, fence: Fence) -> Result<(), catalog::CatalogError> {
        let Fence { shard, epoch } = fence;
        match self.catalog.raise_epoch(fence).await {
            Ok(()) => Ok(()),
            Err(CatalogError::Fenced) => Err(catalog::CatalogError::Fenced { shard, epoch }),
            // An unreachable database never answers; the caller's time limit ends the wait.
            Err(CatalogError::Unavailable) => std::future::pending().await,
        }
    }

    fn generation(&self, shard: u32) -> Option<u64> {
        Some(self.open.lock().get(&shard)?.index.generation())
    }

    async fn open(&self, shard: u32) -> Result<(), ManagerError> {
        if !self.open.lock().get(&shard).is_some_and(|open| open.index.is_open()) {
            let index = self.read(shard)?;
            self.with(shard, |open| open.index = index);
        }
        // The owner may write from here on, so the index can differ from every upload.
        self.with(shard, |open| open.is_upload = false);
        Ok(())
    }

    async fn replace(&self, shard: u32, exchange: Exchange) -> Result<(), ManagerError> {
        if !self.can_write() {
            let path = self.disk.clone();
            let source = io::ErrorKind::StorageFull.into();
            return Err(ManagerError::Io { action: "cannot write to", path, source });
        }
        let was_upload = self.with(shard, |open| open.is_upload);
        // An index that did not come from an upload may have documents that were never uploaded, and may lose them.
        let before = if was_upload { self.documents(shard) } else { BTreeSet::new() };
        exchange()?;
        let index = self.read(shard)?;
        self.checker.check_copy(self.node, shard, &before, index.documents());
        self.log(|| format!("a copy of shard {shard}: {} documents", index.documents().len()));
        self.with(shard, |open| (open.index, open.is_upload) = (index, true));
        Ok(())
    }

    async fn export(&self, shard: u32, into: PathBuf) -> Result<u64, ManagerError> {
        let (exported, generation) =
            self.with(shard, |open| (open.index.export(&into), open.index.generation()));
        self.disk(exported)?;
        let documents = self.documents(shard);
        let begun = self.checker.begin_upload(shard, &documents);
        self.with(shard, |open| open.exported = Some((begun, documents)));
        Ok(generation)
    }

    async fn close(&self, shard: u32) -> Result<(), ManagerError> {
        self.open.lock().remove(&shard);
        self.log(|| format!("closed shard {shard}"));
        Ok(())
    }

    async fn stop_writing(&self, shard: u32) {
        drop(self.writing(shard).lock().await);
    }

    /// Queues for reindexing the documents that the catalog lists but the index has lost.
    async fn reconcile(&self, fence: Fence, _: Vec<String>) -> Result<(), ManagerError> {
        let documents = self.documents(fence.shard);
        let due = self.with(fence.shard, |open| open.due.clone());
        self.checker.check_restored(fence, &due, &documents);
        let failed = |error| manager_error(fence, error);
        let rows = self.catalog.rows_of(fence.shard).await.map_err(failed)?;
        let missing: BTreeSet<Document> = rows.indexed.difference(&documents).copied().collect();
        for document in &missing {
            self.catalog.plan(fence, *document).await.map_err(failed)?;
        }
        self.with(fence.shard, |open| open.missing = missing);
        Ok(())
    }

    async fn show_copy(&self, _: &ShardHandle) -> Result<(), ManagerError> {
        // Nothing to do: each simulated search reads the catalog itself.
        Ok(())
    }

    async fn confirm_copy(&self, held: &ShardHandle) -> Result<bool, ManagerError> {
        let rows = timeout(CATALOG_TIMEOUT, self.catalog.rows_of(held.shard)).await;
        let rows = rows.ok().and_then(Result::ok).ok_or(ManagerError::CatalogAway)?;
        Ok(rows.indexed.is_subset(&self.documents(held.shard)))
    }

    async fn show_newer(&self, _: &ShardHandle) -> Result<(), ManagerError> {
        Ok(())
    }

    fn serves(&self, held: &ShardHandle) {
        self.checker.serves(self.node, Fence { shard: held.shard, epoch: held.epoch });
    }

    fn fenced(&self, shard: u32, _: &ManagerError) {
        self.log(|| format!("fenced off from shard {shard}"));
    }

    fn notice(&self, held: &ShardHandle, what: ShardEvent<'_>) {
        let shard = held.shard;
        let fence = Fence { shard: held.shard, epoch: held.epoch };
        match what {
            ShardEvent::Asks { due } => {
                let due = self.checker.uploads_of(shard, due);
                self.with(shard, |open| open.due = due);
            }
            ShardEvent::FencedOff => self.checker.fenced(fence),
            ShardEvent::Uploaded(manifest) => {
                if let Some((begun, documents)) = self.with(shard, |open| open.exported.take()) {
                    self.checker.uploaded(fence, begun, &documents);
                    let at = manifest.position;
                    let count = documents.len();
                    self.log(|| format!("uploaded shard {shard}, {at}: {count} documents"));
                }
            }
            ShardEvent::IsCurrent => {
                let due = self.with(shard, |open| open.due.clone());
                self.checker.check_current_copy(self.node, shard, &due, &self.documents(shard));
            }
        }
    }
}

impl Host {
    pub(crate) fn new(parts: HostSetup) -> Arc<Self> {
        let HostSetup { node, disk, cluster, shards, cold, catalog, checker, is_full, heartbeats } =
            parts;
        let (open, writing, in_flight) = Default::default();
        let indexes = Indexes { node, disk, catalog, checker, open, writing, in_flight, is_full };
        Arc::new(Self {
            shards: Arc::new(Shards::new(config(cluster, shards, cold))),
            indexes: Arc::new(indexes),
            count: shards,
            heartbeats,
            failed_probes: AtomicUsize::new(0),
        })
    }

    pub(crate) fn start(self: &Arc<Self>) {
        tokio::spawn(Arc::clone(self).probe_database());
        let indexes = &self.indexes;
        let shards = &self.shards;
        tokio::spawn(shards::upload(Arc::clone(indexes), Arc::clone(shards)));
        tokio::spawn(shards::follow(Arc::clone(indexes), Arc::clone(shards)));
    }

    async fn probe_database(self: Arc<Self>) {
        loop {
            match timeout(PROBE_INTERVAL, self.indexes.catalog.answers()).await {
                Ok(true) => self.failed_probes.store(0, Ordering::Relaxed),
                Ok(false) | Err(_) => _ = self.failed_probes.fetch_add(1, Ordering::Relaxed),
            }
            sleep(PROBE_INTERVAL).await;
        }
    }

    pub(crate) fn on_disk(&self) -> Vec<u32> {
        let is_there = |shard: &u32| {
            self.shards.held(*shard).is_some() || self.indexes.places(*shard).has_files()
        };
        (0..self.count).filter(is_there).collect()
    }

    pub(crate) fn report(&self) -> DiskReport {
        let is_real = |shard: &u32| {
            let held = self.shards.held(*shard);
            let open = self.indexes.open.lock();
            held.zip(open.get(shard)).is_some_and(|(held, OpenShard { index, .. })| {
                let fence = Fence { shard: *shard, epoch: held.epoch };
                index.is_on_disk() && self.indexes.checker.is_recent(fence, index.documents())
            })
        };
        let copies = self.shards.current_copies();
        let is_incomplete =
            |shard: &u32| !copies.contains(shard) && self.shards.searched_copy(*shard).is_some();
        let incomplete_copies = (0..self.count).filter(is_incomplete).collect();
        DiskReport {
            copies,
            incomplete_copies,
            on_disk: self.on_disk(),
            can_write: self.indexes.can_write(),
            reaches_database: self.failed_probes.load(Ordering::Relaxed) < PROBES,
            real: (0..self.count).filter(is_real).collect(),
        }
    }

    /// Returns the documents of a shard on the disks of the other nodes, which are beside this one's.
    fn documents_elsewhere(&self, shard: u32) -> io::Result<BTreeSet<Document>> {
        let own = &self.indexes.disk;
        let mut documents = BTreeSet::new();
        for disk in std::fs::read_dir(own.parent().unwrap_or(own))? {
            let disk = disk?.path();
            if disk != *own {
                documents.extend(Index::open(&places(&disk, shard).folder)?.documents());
            }
        }
        Ok(documents)
    }

    pub(crate) fn is_at_work(&self) -> bool {
        self.indexes.in_flight.load(Ordering::Relaxed) > 0 || self.shards.is_uploading()
    }

    pub(crate) fn writes(&self, shard: u32) -> Option<u64> {
        self.shards.serves(shard)
    }

    pub(crate) fn serving(&self) -> BTreeMap<u32, u64> {
        let all = self.shards.all_held();
        let serving = all.iter().filter(|held| held.is_serving());
        serving.map(|held| (held.shard, held.epoch)).collect()
    }

    /// Adds a document to a shard that is held under an epoch. Once this returns, the document must not be lost.
    pub(crate) async fn add(&self, fence: Fence, document: Document) -> Result<(), String> {
        if self.writes(fence.shard) != Some(fence.epoch) {
            return Err("stale epoch".to_owned());
        }
        let added = self.indexes.catalog.add(fence, document).await;
        added.map_err(|error| format!("{error:?}"))
    }

    /// Searches a shard for a caller that knows at least epoch `newest`, like `node::gather`. The database is
    /// asked after the search has begun, so the result shows whether a copy is complete.
    pub(crate) async fn read(&self, shard: u32, newest: u64) -> Result<ReadResult, String> {
        let rows = match self.shards.searched_copy(shard) {
            Some(_) => timeout(CATALOG_TIMEOUT, self.indexes.catalog.rows_of(shard)).await,
            None => Ok(Ok(Rows::default())),
        };
        let rows = rows.ok().and_then(Result::ok);
        let documents = self.indexes.documents(shard);
        match self.shards.searches(shard) {
            Some(epoch) if epoch >= newest => {
                let is_complete = self.indexes.with(shard, |open| open.missing.is_empty());
                return Ok(ReadResult { documents, is_complete, epoch: Some(epoch) });
            }
            Some(_) => return Err("stale epoch".to_owned()),
            None => {}
        }
        let copy = self.shards.searched_copy(shard).ok_or("not served yet")?;
        let has_all = rows.is_some_and(|rows| rows.indexed.is_subset(&documents));
        Ok(ReadResult { documents, is_complete: has_all && !copy.is_stale, epoch: None })
    }

    pub(crate) fn documents(&self, shard: u32) -> Option<BTreeSet<Document>> {
        self.shards.held(shard).map(|_| self.indexes.documents(shard))
    }

    /// Returns the documents of a copy, with the epoch of the owner that it follows.
    pub(crate) fn copy_of(&self, shard: u32) -> Option<(u64, BTreeSet<Document>)> {
        let held = self.shards.held(shard).filter(|held| held.is_replica())?;
        Some((held.epoch, self.indexes.documents(shard)))
    }

    pub(crate) async fn work(&self) {
        self.check_served_shards();
        for (shard, epoch) in self.serving() {
            self.index(Fence { shard, epoch }).await;
        }
    }

    /// Checks the answers that this node would give now. Clients ask too seldom to meet a short gap.
    fn check_served_shards(&self) {
        let checker = &self.indexes.checker;
        for (shard, epoch) in self.serving() {
            if self.indexes.with(shard, |open| open.missing.is_empty()) {
                let documents = self.indexes.documents(shard);
                checker.check_complete_answer(Fence { shard, epoch }, checker.moment(), &documents);
            }
        }
    }

    async fn index(&self, fence: Fence) {
        let Fence { shard, .. } = fence;
        let is_served = || self.writes(shard) == Some(fence.epoch);
        let writing = self.indexes.writing(shard);
        let _writing = writing.lock().await;
        let Ok(rows) = self.indexes.catalog.rows_of(shard).await else { return };
        let planned: Vec<Document> = rows.planned.into_iter().collect();
        // A closed shard must not be written.
        if !is_served() || planned.is_empty() || !self.indexes.can_write() {
            return;
        }
        self.indexes.with(shard, |open| {
            let has = |document: &&Document| !open.index.documents().contains(document);
            let new: Vec<Document> = planned.iter().filter(has).copied().collect();
            if !new.is_empty() {
                open.is_upload = false;
                if let Err(error) = open.index.commit(&new) {
                    self.indexes.checker.fail(format!("an index cannot be written: {error}"));
                }
            }
            let OpenShard { index, missing, .. } = open;
            missing.retain(|document| !index.documents().contains(document));
        });
        self.shards.upload.notify_one();
        let _in_flight = InFlight::begin(&self.indexes.in_flight);
        for document in planned {
            if !is_served() {
                return;
            }
            match self.indexes.catalog.indexed(fence, document).await {
                Ok(()) => {}
                Err(CatalogError::Fenced) => {
                    self.shards.fail(shard, &manager_error(fence, CatalogError::Fenced));
                    return;
                }
                // The document stays queued, and is retried later.
                Err(CatalogError::Unavailable) => return,
            }
        }
    }
}

struct InFlight<'a>(&'a AtomicUsize);

impl<'a> InFlight<'a> {
    fn begin(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[async_trait]
impl LocalShards for Host {
    async fn activate(&self, shard: u32, epoch: u64) -> Result<Activated, ManagerError> {
        self.indexes.checker.takes_over(self.indexes.node, shard);
        let quiet = Arc::new(|_, _| {});
        let activated = shards::activate(&*self.indexes, &self.shards, shard, epoch, quiet).await;
        activated.inspect_err(|error| {
            self.indexes.log(|| format!("shard {shard} cannot be taken over: {error}"));
        })
    }

    async fn replicate(&self, shard: u32, epoch: u64) -> Result<(), ManagerError> {
        let quiet = Arc::new(|_, _| {});
        shards::replicate(&*self.indexes, &self.shards, shard, epoch, quiet).await
    }

    async fn stand_in(&self, shard: u32, epoch: u64) -> Result<(), ManagerError> {
        self.indexes.checker.stands_in(self.indexes.node, shard);
        let quiet = Arc::new(|_, _| {});
        shards::stand_in(&*self.indexes, &self.shards, shard, epoch, quiet).await
    }

    fn interrupt_hand_over(&self, shard: u32) {
        self.shards.interrupt_hand_over(shard);
    }

    async fn hand_over(&self, shard: u32) -> Result<(), ManagerError> {
        shards::hand_over(&*self.indexes, &self.shards, shard).await
    }

    async fn release(&self, shard: u32, upload: bool) -> Result<(), ManagerError> {
        shards::release(&*self.indexes, &self.shards, shard, upload).await
    }

    fn left_behind(&self) -> Vec<u32> {
        let is_left = |shard: &u32| {
            self.shards.held(*shard).is_none() && self.indexes.places(*shard).has_files()
        };
        (0..self.count).filter(is_left).collect()
    }

    async fn discard(&self, shard: u32) -> Result<bool, ManagerError> {
        let Indexes { node, checker, catalog, .. } = &*self.indexes;
        let mut holders = self.heartbeats.real_holders(shard);
        let peers = self.heartbeats.last_peers();
        holders.retain(|name| {
            name.as_str() != host_name(*node) && peers.get(name).is_some_and(|peer| peer.alive())
        });
        let deleted = self.indexes.read(shard)?;
        let is_done = shards::discard(&*self.indexes, &self.shards, shard).await?;
        if !self.indexes.places(shard).has_files() {
            self.indexes.log(|| format!("deleted shard {shard}"));
            let mut kept = self.indexes.disk(self.documents_elsewhere(shard))?;
            kept.extend(catalog.planned(shard));
            checker.check_deletion(*node, shard, &holders, deleted.documents(), &kept);
        }
        Ok(is_done)
    }

    fn changes(&self) -> Option<u64> {
        Some(self.shards.changes())
    }

    fn states(&self) -> Vec<ShardStatus> {
        let states = self.shards.all_held().into_iter().map(|held| ShardStatus {
            shard: held.shard,
            epoch: held.epoch,
            state: held.state(),
            bytes: 100 * self.indexes.documents(held.shard).len() as u64,
            generation: 0,
            uploaded_generation: None,
            upload_waits_ms: None,
            upload_error: None,
            following: None,
        });
        states.collect()
    }
}
