//! Tests of searching a shard while it is restored, on an object store that holds back the download.

use std::fmt::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_index::search::SearchRequest;
use aeterna_repo::cold_storage::{ColdFile, ColdLimits, ColdStorage};
use aeterna_repo::{Activated, DEFAULT_TENANT, ManagerError, RepoManager, ShardSource, ShardState};
use async_trait::async_trait;
use futures_util::stream::BoxStream;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetRange, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use sqlx::{Connection, Executor, SqliteConnection};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::shared::{SharedStorage, activate_all, quiet, search, settled};
use crate::support::{Origin, TIMEOUT, add};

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

#[derive(Debug)]
struct GatedStore {
    store: LocalFileSystem,
    gate: watch::Sender<Gate>,
    failed_reads: AtomicU64,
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
            let (is_part, mut gate) = (range.end.is_multiple_of(PART_BYTES), self.gate.subscribe());
            let gate = *gate.wait_for(|gate| !is_part || *gate != Gate::HoldsParts).await.unwrap();
            if gate == Gate::Broken {
                self.failed_reads.fetch_add(1, Ordering::Relaxed);
                return Err(Error::Generic { store: "gated", source: "it is broken".into() });
            }
        }
        self.store.get_opts(location, options).await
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
    _origin: Origin,
    id: RepositoryId,
    shard: u32,
    segment: ColdFile,
    store: Arc<GatedStore>,
    cold: Arc<ColdStorage>,
}

type Activation = JoinHandle<Result<Activated, ManagerError>>;

impl Orphan {
    async fn new() -> Self {
        let (shared, origin) = (SharedStorage::new(), Origin::new());
        let mut noise = 1u64;
        for file in 0..FILES {
            let mut text = format!("{} common\n", word(file));
            for _ in 0..3000 {
                noise = noise.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                writeln!(text, "{noise:x}").unwrap();
            }
            origin.write(&format!("{file}.txt"), text.as_bytes());
        }
        origin.commit("noise");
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
        });
        // The held parts take every slot of downloads.
        let limits =
            ColdLimits { part_bytes: PART_BYTES, calls: 1, attempts: 1, ..ColdLimits::default() };
        let cold = Arc::new(ColdStorage::over(store.clone(), "", limits).unwrap());
        Self { shared, _origin: origin, id, shard, segment, store, cold }
    }

    async fn successor(&self) -> Arc<RepoManager> {
        let mut config = self.shared.config("b");
        config.cluster.as_mut().unwrap().cold = self.cold.clone();
        RepoManager::open(config).await.unwrap()
    }

    /// Starts a takeover, and returns when the shard is searched under its epoch.
    async fn searched(&self, node: &Arc<RepoManager>, epoch: u64) -> Activation {
        let (taker, shard) = (node.clone(), self.shard);
        let activation =
            tokio::spawn(async move { taker.activate_shard(shard, epoch, quiet()).await });
        until(|| node.searched_copy(shard).is_some_and(|copy| copy.epoch == epoch)).await;
        assert_eq!(node.searched_restores(), [shard]);
        activation
    }

    fn set(&self, gate: Gate) {
        self.store.gate.send_replace(gate);
    }

    fn has_folder(&self) -> bool {
        let index = self.shared.config("b").index_path;
        ["", ".origin"].iter().any(|end| index.join(format!("{:04}{end}", self.shard)).exists())
    }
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
    let (b, shard) = (orphan.successor().await, orphan.shard);
    let activation = orphan.searched(&b, 2).await;
    assert_eq!(count(&b, &word(7)), Some(1));
    let fetched = orphan.cold.fetched_for_searches();
    assert!((1..orphan.segment.bytes).contains(&fetched), "{fetched} of {:?}", orphan.segment);
    assert_eq!(b.searched_copy(shard).unwrap().behind, Duration::ZERO);
    assert_eq!((b.holds(shard), b.disk_report().copies), (None, Vec::new()));
    assert_eq!(b.sync(orphan.id).await.unwrap_err().code(), "shard-not-held");

    let is_done = Arc::new(AtomicBool::new(false));
    let (node, stop) = (b.clone(), is_done.clone());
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
    let (b, shard) = (orphan.successor().await, orphan.shard);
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
    let (b, shard) = (orphan.successor().await, orphan.shard);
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
    let (b, shard) = (orphan.successor().await, orphan.shard);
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
