//! Tests of searching a shard while it is restored, on an object store that holds back the download.

use std::fmt::{self, Write};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_index::search::SearchRequest;
use aeterna_repo::cold_storage::{ColdFile, ColdLimits, ColdStorage};
use aeterna_repo::{
    Activated, DEFAULT_TENANT, DiskProbe, DiskSpace, ManagerError, RepoManager, ShardSource,
    ShardState,
};
use async_trait::async_trait;
use futures_util::stream::{self, BoxStream};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetRange, GetResult, GetResultPayload, ListResult,
    MultipartUpload, ObjectMeta, ObjectStore, PutMultipartOptions, PutOptions, PutPayload,
    PutResult, Result,
};
use sqlx::{Connection, Executor, SqliteConnection};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::shared::{SHARDS, SharedStorage, activate_all, quiet, search, settled};
use crate::support::{Origin, TIMEOUT, add, sync};

/// An odd size, by which the store tells the parts of a download from the ranges of searches.
const PART_BYTES: u64 = 100_001;
const FILES: u64 = 40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Gate {
    HoldsParts,
    Open,
    /// All reads of ranges fail.
    Broken,
}

type SentRange = (Path, Range<u64>);

#[derive(Debug)]
struct GatedStore {
    store: LocalFileSystem,
    gate: watch::Sender<Gate>,
    failed_reads: AtomicU64,
    /// Whether the next range of a search is never answered.
    loses_request: AtomicBool,
    /// While this is set, an answer is damaged unless it overlaps one of these earlier ones.
    garbled: Mutex<Option<Vec<SentRange>>>,
}

impl GatedStore {
    fn garbles(&self, location: &Path, range: &Range<u64>) -> bool {
        let mut garbled = self.garbled.lock().unwrap();
        let Some(sent) = garbled.as_mut() else { return false };
        if !location.as_ref().starts_with("shards/") {
            return false;
        }
        let is_first = !sent
            .iter()
            .any(|(at, sent)| at == location && sent.start < range.end && range.start < sent.end);
        sent.push((location.clone(), range.clone()));
        is_first
    }
}

impl fmt::Display for GatedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("gated")
    }
}

#[async_trait]
impl ObjectStore for GatedStore {
    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        if let Some(GetRange::Bounded(range)) = &options.range {
            let is_part = range.end.is_multiple_of(PART_BYTES);
            let mut gate = self.gate.subscribe();
            let gate = *gate.wait_for(|gate| !is_part || *gate != Gate::HoldsParts).await.unwrap();
            if gate == Gate::Broken {
                self.failed_reads.fetch_add(1, Ordering::Relaxed);
                return Err(Error::Generic { store: "gated", source: "it is broken".into() });
            }
            if !is_part && self.loses_request.swap(false, Ordering::Relaxed) {
                return std::future::pending().await;
            }
        }
        let mut found = self.store.get_opts(location, options.clone()).await?;
        if !options.head && self.garbles(location, &found.range) {
            let mut bytes = self.store.get_opts(location, options).await?.bytes().await?.to_vec();
            bytes.iter_mut().for_each(|byte| *byte ^= 1);
            found.payload = GetResultPayload::Stream(Box::pin(stream::iter([Ok(bytes.into())])));
        }
        Ok(found)
    }

    async fn put_opts(&self, at: &Path, body: PutPayload, how: PutOptions) -> Result<PutResult> {
        self.store.put_opts(at, body, how).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.store.put_multipart_opts(location, options).await
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        self.store.delete_stream(locations)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.store.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.store.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.store.copy_opts(from, to, options).await
    }
}

/// A shard whose owner is gone, with one segment of many parts in cold storage.
struct Orphan {
    shared: SharedStorage,
    origin: Origin,
    id: RepositoryId,
    shard: u32,
    segment: ColdFile,
    store: Arc<GatedStore>,
    cold: Arc<ColdStorage>,
}

type Activation = JoinHandle<Result<Activated, ManagerError>>;

impl Orphan {
    async fn new() -> Self {
        let shared = SharedStorage::new();
        let origin = Origin::new();
        commit_noise(&origin, 0..FILES);
        let owner = shared.open("a").await;
        activate_all(&owner, 1).await;
        let id = add(&owner, &origin.url(), &[]).await.id;
        settled(&owner).await;
        let shard = owner.index().number_of(id);
        owner.release_shard(shard, true).await.unwrap();
        owner.shutdown().await;
        let manifest = shared.cold.newest(shard).await.unwrap().unwrap();
        let code = manifest.files().filter(|(name, _)| !name.contains('/'));
        let segment = code.map(|(_, file)| file).max_by_key(|file| file.bytes).unwrap().clone();
        let store = Arc::new(GatedStore {
            store: LocalFileSystem::new_with_prefix(shared.cold_folder()).unwrap(),
            gate: watch::Sender::new(Gate::HoldsParts),
            failed_reads: AtomicU64::new(0),
            loses_request: AtomicBool::new(false),
            garbled: Mutex::default(),
        });
        // The held parts take every slot of downloads.
        let limits =
            ColdLimits { part_bytes: PART_BYTES, calls: 1, attempts: 1, ..ColdLimits::default() };
        let cold = Arc::new(ColdStorage::over(store.clone(), "", limits).unwrap());
        Self { shared, origin, id, shard, segment, store, cold }
    }

    async fn successor(&self) -> Arc<RepoManager> {
        let mut config = self.shared.config("b");
        config.cluster.as_mut().unwrap().cold = self.cold.clone();
        RepoManager::open(config).await.unwrap()
    }

    /// Opens a node whose disk is `room` bytes below its limit, whatever it writes.
    async fn survivor(&self, room: &Arc<AtomicU64>) -> Arc<RepoManager> {
        let mut config = self.shared.config("b");
        let room = room.clone();
        let cluster = config.cluster.as_mut().unwrap();
        (cluster.cold, cluster.follow_every) = (self.cold.clone(), Duration::from_millis(10));
        cluster.list_every = Duration::from_secs(3600);
        config.disk_critical_percent = 50;
        config.disk = DiskProbe::new(move |_| {
            let total = 2 * room.load(Ordering::Acquire);
            Ok((DiskSpace { total, free: total }, 0))
        });
        RepoManager::open(config).await.unwrap()
    }

    /// Starts a takeover, and returns when the shard is searched under its epoch.
    async fn searched(&self, node: &Arc<RepoManager>, epoch: u64) -> Activation {
        let taker = node.clone();
        let shard = self.shard;
        let activation =
            tokio::spawn(async move { taker.activate_shard(shard, epoch, quiet()).await });
        until(|| node.searched_copy(shard).is_some_and(|copy| copy.epoch == epoch)).await;
        assert_eq!(node.searched_restores(), [shard]);
        activation
    }

    /// Starts to make a replica, and returns when it is searched.
    async fn copied(&self, node: &Arc<RepoManager>) -> JoinHandle<Result<(), ManagerError>> {
        let taker = node.clone();
        let shard = self.shard;
        let copying = tokio::spawn(async move { taker.replicate_shard(shard, 1, quiet()).await });
        until(|| node.searched_restores() == [shard]).await;
        copying
    }

    /// Has the first owner return under `epoch`, upload more files, and go again.
    async fn push(&self, epoch: u64, files: u64) {
        let owner = self.shared.open("a").await;
        owner.activate_shard(self.shard, epoch, quiet()).await.unwrap();
        commit_noise(&self.origin, FILES..FILES + files);
        sync(&owner, self.id).await;
        owner.release_shard(self.shard, true).await.unwrap();
        owner.shutdown().await;
    }

    fn set(&self, gate: Gate) {
        self.store.gate.send_replace(gate);
    }

    fn has_folder(&self) -> bool {
        let index = self.shared.config("b").index_path;
        ["", ".origin"].iter().any(|end| index.join(format!("{:04}{end}", self.shard)).exists())
    }
}

fn commit_noise(origin: &Origin, files: Range<u64>) {
    let mut noise = files.start + 1;
    for file in files {
        let mut text = format!("{} common\n", word(file));
        for _ in 0..3000 {
            noise = noise.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            writeln!(text, "{noise:x}").unwrap();
        }
        origin.write(&format!("{file}.txt"), text.as_bytes());
    }
    origin.commit("noise");
}

fn word(file: u64) -> String {
    format!(
        "needle_{}{}_word",
        char::from(b'g' + (file % 8) as u8),
        char::from(b'p' + (file / 8) as u8)
    )
}

async fn until(condition: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !condition() {
        assert!(Instant::now() < deadline, "the condition is not met");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Returns the number of results, or `None` if the answer is incomplete.
fn count(node: &RepoManager, query: &str) -> Option<usize> {
    let request = SearchRequest::new(query, node.visible(DEFAULT_TENANT));
    let response = node.index().find(&request).unwrap();
    response.skipped.is_empty().then_some(response.results.len())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_is_searched_ahead_of_its_download_and_without_a_gap_at_its_end() {
    let orphan = Orphan::new().await;
    let b = orphan.successor().await;
    let shard = orphan.shard;
    let activation = orphan.searched(&b, 2).await;
    assert_eq!(count(&b, &word(7)), Some(1));
    let fetched = orphan.cold.fetched_for_searches();
    assert!((1..orphan.segment.bytes).contains(&fetched), "{fetched} of {:?}", orphan.segment);
    assert_eq!(b.searched_copy(shard).unwrap().behind, Duration::ZERO);
    assert_eq!((b.holds(shard), b.disk_report().copies), (None, Vec::new()));
    assert_eq!(
        b.for_tenant(DEFAULT_TENANT).sync(orphan.id).await.unwrap_err().code(),
        "shard-not-held"
    );

    let is_done = Arc::new(AtomicBool::new(false));
    let node = b.clone();
    let stop = is_done.clone();
    let searching = std::thread::spawn(move || {
        while !stop.load(Ordering::Acquire) {
            assert!(node.searched_copy(shard).is_some() || node.searches(shard).is_some());
            assert_eq!(count(&node, &word(7)), Some(1));
        }
    });
    orphan.set(Gate::Open);
    let activated = activation.await.unwrap().unwrap();
    is_done.store(true, Ordering::Release);
    searching.join().unwrap();
    assert_eq!((activated.source, activated.lost), (ShardSource::ColdStorage, Vec::new()));
    assert_eq!((b.holds(shard), b.searched_restores()), (Some(2), Vec::new()));
    assert_eq!(count(&b, "common count:all"), Some(FILES as usize));
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_its_bytes_and_stays_searched_through_an_outage() {
    let orphan = Orphan::new().await;
    let b = orphan.successor().await;
    let shard = orphan.shard;
    let activation = orphan.searched(&b, 2).await;
    assert_eq!(count(&b, &word(7)), Some(1));
    orphan.set(Gate::Broken);
    assert_eq!(activation.await.unwrap().unwrap_err().code(), "cold-storage-unavailable");
    assert!(matches!(b.shard_states()[0].state, ShardState::Failed { .. }));
    assert_eq!(b.searched_restores(), [shard]);
    assert_eq!(count(&b, &word(7)), Some(1));
    assert_eq!(count(&b, "common count:all"), None);
    let failed_reads = || orphan.store.failed_reads.load(Ordering::Relaxed);
    let before = failed_reads();
    (0..100).for_each(|_| assert_eq!(count(&b, "common count:all"), None));
    assert!(failed_reads() - before < 100, "{} reads", failed_reads() - before);

    // Searches recover without the download.
    orphan.set(Gate::HoldsParts);
    until(|| count(&b, "common count:all") == Some(FILES as usize)).await;
    orphan.set(Gate::Open);
    let before = orphan.cold.counts().fetched;
    assert_eq!(b.activate_shard(shard, 2, quiet()).await.unwrap().lost, [""; 0]);
    let fetched = orphan.cold.counts().fetched - before;
    assert!(fetched < orphan.segment.bytes, "{fetched} of {:?}", orphan.segment);
    assert_eq!(count(&b, "common count:all"), Some(FILES as usize));
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_object_is_not_installed() {
    let orphan = Orphan::new().await;
    let path = orphan.shared.cold_folder().join(&orphan.segment.key);
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[3 * PART_BYTES as usize] ^= 1;
    std::fs::write(&path, bytes).unwrap();
    let b = orphan.successor().await;
    let activation = orphan.searched(&b, 2).await;
    // The checksum of the file must also cover the bytes that this scan fetches.
    assert_eq!(count(&b, r"/^[0-9a-f]{17}$/ count:all"), None);
    orphan.set(Gate::Open);
    assert_eq!(activation.await.unwrap().unwrap().lost, [orphan.segment.key.as_str()]);
    until(|| search(&b, "common count:all").len() == FILES as usize).await;
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_restore_leaves_nothing_that_counts_as_whole() {
    let orphan = Orphan::new().await;
    let b = orphan.successor().await;
    let shard = orphan.shard;
    let first = orphan.searched(&b, 2).await;
    let second = orphan.searched(&b, 3).await;
    assert_eq!(first.await.unwrap().unwrap_err().code(), "shard-not-held");
    assert_eq!(count(&b, &word(7)), Some(1));
    b.release_shard(shard, true).await.unwrap();
    assert_eq!(second.await.unwrap().unwrap_err().code(), "shard-not-held");
    assert!(b.shard_states().is_empty() && b.index().shard(shard).is_none());

    let third = orphan.searched(&b, 4).await;
    assert_eq!(count(&b, &word(7)), Some(1));
    b.shutdown().await;
    assert!(third.await.unwrap().is_err());
    assert!(!orphan.has_folder());
    drop(b);
    orphan.set(Gate::Open);
    let b = orphan.successor().await;
    assert_eq!(b.activate_shard(shard, 5, quiet()).await.unwrap().source, ShardSource::ColdStorage);
    assert_eq!(count(&b, "common count:all"), Some(FILES as usize));
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_without_the_catalog_is_searched_and_fences_when_it_is_back() {
    let orphan = Orphan::new().await;
    let b = orphan.successor().await;
    let shard = orphan.shard;
    let mut lock = SqliteConnection::connect(orphan.shared.database().expose()).await.unwrap();
    lock.execute("BEGIN IMMEDIATE").await.unwrap();
    let activation = orphan.searched(&b, 2).await;
    assert_eq!(count(&b, &word(7)), Some(1));
    assert_eq!(orphan.shared.cold.newest(shard).await.unwrap().unwrap().position.epoch, 1);
    drop(lock);
    until(|| b.searched_copy(shard).unwrap().behind.is_zero()).await;
    assert_eq!(orphan.shared.cold.newest(shard).await.unwrap().unwrap().position.epoch, 2);
    orphan.set(Gate::Open);
    assert!(!activation.await.unwrap().unwrap().awaits_catalog);
    assert_eq!(count(&b, "common count:all"), Some(FILES as usize));
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_replica_is_searched_and_a_takeover_continues_its_download() {
    let orphan = Orphan::new().await;
    let b = orphan.successor().await;
    let shard = orphan.shard;
    let copying = orphan.copied(&b).await;
    b.release_shard(shard, false).await.unwrap();
    assert_eq!(copying.await.unwrap().unwrap_err().code(), "shard-not-held");
    assert!(b.shard_states().is_empty() && b.index().shard(shard).is_none());

    let copying = orphan.copied(&b).await;
    assert_eq!(count(&b, &word(7)), Some(1));
    assert_eq!((b.copied_shards(), b.disk_report().copies), (Vec::new(), Vec::new()));
    let open = b.index().shard(shard).unwrap();
    let activation = orphan.searched(&b, 2).await;
    assert_eq!(copying.await.unwrap().unwrap_err().code(), "shard-not-held");
    until(|| b.searched_copy(shard).unwrap().behind.is_zero()).await;
    assert!(Arc::ptr_eq(&open, &b.index().shard(shard).unwrap()), "the restore began again");
    orphan.set(Gate::Open);
    assert_eq!(activation.await.unwrap().unwrap().lost, [""; 0]);
    assert_eq!(count(&b, "common count:all"), Some(FILES as usize));
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_download_of_a_stand_in_is_searched_reserves_its_space_and_is_continued() {
    let orphan = Orphan::new().await;
    let room = Arc::new(AtomicU64::new(1 << 40));
    let b = orphan.survivor(&room).await;
    let shard = orphan.shard;
    let follows = || b.shard_table()[shard as usize].copy.map(|copy| copy.follows);
    let node = b.clone();
    let standing_in = tokio::spawn(async move { node.stand_in(shard, 1).await });
    until(|| follows() == Some(None)).await;
    assert_eq!(count(&b, &word(7)), Some(1));
    let open = b.index().shard(shard).unwrap();

    let other = (shard + 1) % SHARDS;
    let files = tempfile::TempDir::new().unwrap();
    std::fs::write(files.path().join("manifest"), "tiny").unwrap();
    let mut fence = orphan.shared.cold.fence(other, 2).await.unwrap();
    orphan.shared.cold.upload(&mut fence, files.path(), 1, quiet()).await.unwrap();
    room.store(orphan.segment.bytes / 2, Ordering::Release);
    assert_eq!(b.stand_in(other, 1).await.unwrap_err().code(), "disk-full");

    let node = b.clone();
    let copying = tokio::spawn(async move { node.replicate_shard(shard, 1, quiet()).await });
    until(|| follows() == Some(Some(1))).await;
    assert_eq!(standing_in.await.unwrap().unwrap_err().code(), "shard-not-held");
    assert!(Arc::ptr_eq(&open, &b.index().shard(shard).unwrap()), "the restore began again");
    orphan.set(Gate::Open);
    copying.await.unwrap().unwrap();
    assert_eq!(count(&b, "common count:all"), Some(FILES as usize));
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stand_in_needs_room_for_its_mirrors_writes_nothing_and_follows_later_owners() {
    let orphan = Orphan::new().await;
    orphan.set(Gate::Open);
    let index = orphan.shared.cold.newest(orphan.shard).await.unwrap().unwrap().bytes();
    let room = Arc::new(AtomicU64::new(index + 1));
    let b = orphan.survivor(&room).await;
    let shard = orphan.shard;
    let recorded =
        async || (b.catalog().epochs().await.unwrap(), b.catalog().total_changes().await.unwrap());
    let before = recorded().await;
    assert_eq!(b.stand_in(shard, 0).await.unwrap_err().code(), "disk-full");
    assert!(b.shard_states().is_empty() && !orphan.has_folder());

    room.store(1 << 40, Ordering::Release);
    b.stand_in(shard, 0).await.unwrap();
    until(|| b.disk_report().copies == [shard]).await;
    assert_eq!(
        b.for_tenant(DEFAULT_TENANT).tree(orphan.id, None, b"").await.unwrap().len(),
        FILES as usize
    );
    assert_eq!(recorded().await, before);

    orphan.push(2, 1).await;
    until(|| count(&b, &word(FILES)) == Some(1)).await;
    assert_eq!(orphan.cold.counts().sent, 0);
    b.activate_shard(shard, 3, quiet()).await.unwrap();
    assert_eq!(b.holds(shard), Some(3));
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_owner_searches_the_newest_upload_whatever_its_copy_lacks() {
    for is_whole in [false, true] {
        let orphan = Orphan::new().await;
        let b = orphan.successor().await;
        let shard = orphan.shard;
        let copying = orphan.copied(&b).await;
        if is_whole {
            orphan.set(Gate::Open);
            copying.await.unwrap().unwrap();
            orphan.set(Gate::HoldsParts);
        }
        orphan.push(2, 20).await;
        let taker = b.clone();
        let activation = tokio::spawn(async move { taker.activate_shard(shard, 3, quiet()).await });
        until(|| b.searched_copy(shard).is_some_and(|copy| copy.behind.is_zero())).await;
        until(|| count(&b, &word(FILES)) == Some(1)).await;
        assert!(!activation.is_finished());
        orphan.set(Gate::Open);
        assert_eq!(activation.await.unwrap().unwrap().lost, [""; 0]);
        assert_eq!(count(&b, "common count:all"), Some(FILES as usize + 20));
        b.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_restore_of_a_later_upload_keeps_the_bytes_of_unchanged_files() {
    let shared = SharedStorage::new();
    let [files, into] = [(); 2].map(|()| tempfile::TempDir::new().unwrap());
    let mut fence = shared.cold.fence(0, 1).await.unwrap();
    let mut earlier = None;
    std::fs::write(files.path().join("1.segment"), "unchanged").unwrap();
    for (generation, text, missing) in [(1, "one", 12), (2, "two", 3)] {
        std::fs::write(files.path().join("manifest"), text).unwrap();
        let upload =
            shared.cold.upload(&mut fence, files.path(), generation, quiet()).await.unwrap();
        let restore = shared.cold.begin_restore(&upload, into.path(), earlier).await.unwrap();
        assert_eq!(restore.missing_bytes(), missing);
        restore.download(quiet()).await.unwrap();
        assert!(upload.files().all(|(name, file)| file.is_at(&into.path().join(name))));
        earlier = Some(Arc::new(restore));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_range_without_an_answer_is_requested_again() {
    let orphan = Orphan::new().await;
    let b = orphan.successor().await;
    let _activation = orphan.searched(&b, 2).await;
    orphan.store.loses_request.store(true, Ordering::Relaxed);
    assert_eq!(count(&b, "common count:all"), Some(FILES as usize));
    assert!(!orphan.store.loses_request.load(Ordering::Relaxed));
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bytes_that_were_damaged_in_transit_are_fetched_again() {
    let orphan = Orphan::new().await;
    let b = orphan.successor().await;
    *orphan.store.garbled.lock().unwrap() = Some(Vec::new());
    let activation = orphan.searched(&b, 2).await;
    assert_eq!(count(&b, &word(7)), Some(1));
    orphan.set(Gate::Open);
    let activated = activation.await.unwrap().unwrap();
    assert_eq!((activated.source, activated.lost), (ShardSource::ColdStorage, Vec::new()));
    assert_eq!(count(&b, "common count:all"), Some(FILES as usize));
    b.shutdown().await;
}
