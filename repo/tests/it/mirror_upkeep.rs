//! Tests of mirrors that move with their shard, follow its owner, are repaired, and drop unreachable objects.

use std::fs;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo::cold_storage::{ColdAction, ColdLimits, ColdStorage, ColdStorageConfig};
use aeterna_repo::git::Mirror;
use aeterna_repo::{DEFAULT_TENANT, EventKind, RepoManager, State};
use aeterna_testkit::Random;

use crate::remote::served;
use crate::shared::{SHARDS, SharedStorage, activate_all, quiet, search, settled};
use crate::support::{Node, Origin, TIMEOUT, add, adding, compare_copies, git, sync, wait};

async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds().await {
        assert!(Instant::now() < deadline, "not in time: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Reads a file as soon as the mirror can serve it.
async fn read(
    manager: &RepoManager,
    id: RepositoryId,
    revision: Option<&str>,
    path: &str,
) -> Vec<u8> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        // Unlike a file, a folder is never read from the index.
        let read = async {
            manager.for_tenant(DEFAULT_TENANT).tree(id, revision, b"").await?;
            manager.for_tenant(DEFAULT_TENANT).file(id, revision, path.as_bytes()).await
        };
        match read.await {
            Ok(file) => return file.content,
            Err(error) => assert!(Instant::now() < deadline, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Returns bytes that cannot be compressed.
fn noise(seed: u64, bytes: usize) -> Vec<u8> {
    let mut random = Random::new(seed);
    (0..bytes / 8).flat_map(|_| random.next_u64().to_le_bytes()).collect()
}

fn push(origin: &Origin, path: &str, content: &[u8]) -> String {
    origin.write(path, content);
    origin.commit(path)
}

fn home(shared: &SharedStorage, node: &str, id: RepositoryId) -> PathBuf {
    shared.config(node).base_path.join(id.to_string())
}

fn has_commit(home: &Path, commit: &str) -> bool {
    let commit = gix::hash::ObjectId::from_hex(commit.as_bytes()).unwrap();
    Mirror::open(home).unwrap().is_some_and(|mirror| mirror.objects(1).unwrap().has(&commit))
}

fn files_in(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect()
}

async fn stored_refs(shared: &SharedStorage, id: RepositoryId) -> String {
    let files = shared.cold.newest_mirror(id.0).await.unwrap().unwrap().files.unwrap();
    fs::read_to_string(shared.cold_folder().join(&files["packed-refs"].key)).unwrap()
}

/// Opens a node that uploads 200 KB a second.
async fn slow(shared: &SharedStorage, node: &str) -> Arc<RepoManager> {
    let limits = ColdLimits { upload_rate: NonZeroU64::new(200_000), ..ColdLimits::default() };
    let folder = shared.cold_folder();
    let cold = ColdStorage::open(ColdStorageConfig::Local { folder }, limits).unwrap();
    let mut config = shared.config(node);
    config.cluster.as_mut().unwrap().cold = Arc::new(cold);
    RepoManager::open(config).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn indexing_and_a_handover_wait_for_the_upload_of_the_mirror() {
    let shared = SharedStorage::new();
    let a = slow(&shared, "a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "one");
    let first = push(&origin, "picture", &noise(1, 300_000));
    let id = add(&a, &origin.url(), &[]).await.id;
    let shard = a.index().number_of(id);
    assert!(stored_refs(&shared, id).await.contains(&first));
    assert!(shared.cold.newest(shard).await.unwrap().is_some());

    let second = push(&origin, "picture", &noise(2, 500_000));
    a.for_tenant(DEFAULT_TENANT).sync(id).await.unwrap();
    let revisions = || a.index().shard_of(id).unwrap().revisions(id).unwrap();
    until("indexed", async || revisions()["main"] == second).await;
    a.hand_over_shard(shard).await.unwrap();
    assert!(stored_refs(&shared, id).await.contains(&second));
    a.shutdown().await;

    drop(origin);
    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    assert_eq!(read(&b, id, None, "a").await, b"one");
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_owner_gets_what_its_mirror_lacks_from_the_remote_or_from_cold_storage() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "one");
    let id = add(&a, &origin.url(), &[]).await.id;
    let manifests = shared.cold_folder().join(format!("mirrors/{id}/manifests"));
    until("uploaded", async || shared.cold.newest_mirror(id.0).await.unwrap().is_some()).await;
    let before = files_in(&manifests);
    let second = push(&origin, "b", b"two");
    sync(&a, id).await;
    settled(&a).await;
    a.shutdown().await;
    drop(a);
    // Cold storage has the push in the index, but not in the mirror.
    for path in files_in(&manifests).iter().filter(|path| !before.contains(path)) {
        fs::remove_file(path).unwrap();
    }
    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    until("fetched without a request", async || has_commit(&home(&shared, "b", id), &second)).await;
    assert_eq!(read(&b, id, None, "b").await, b"two");

    let third = push(&origin, "c", b"three");
    b.for_tenant(DEFAULT_TENANT).sync(id).await.unwrap();
    wait(&b, id, |now| now.next_attempt_at.is_none() && now.revisions[0].commit == third).await;
    b.release_shard(b.index().number_of(id), true).await.unwrap();
    b.shutdown().await;
    drop(origin);
    // The first owner returns with its old mirror.
    let a = shared.open("a").await;
    activate_all(&a, 3).await;
    assert_eq!(read(&a, id, None, "c").await, b"three");
    assert_eq!(a.for_tenant(DEFAULT_TENANT).get(id).await.unwrap().state, State::Ready);
    assert!(stored_refs(&shared, id).await.contains(&third));
    a.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_that_lacks_the_last_pushes_serves_the_commits_that_they_build_on() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    a.index_history(100);
    activate_all(&a, 1).await;
    let origins = ["oldword", "oldword too"].map(|text| Origin::with_file("a", text));
    let firsts = origins.each_ref().map(Origin::head);
    let mut pushed = Vec::new();
    for (origin, is_forced) in origins.iter().zip([false, true]) {
        let second = push(origin, "b", b"secondword");
        let id = add(&a, &origin.url(), &[]).await.id;
        until("uploaded", async || shared.cold.newest_mirror(id.0).await.unwrap().is_some()).await;
        let manifests = shared.cold_folder().join(format!("mirrors/{id}/manifests"));
        let before = files_in(&manifests);
        if is_forced {
            origin.git(&["reset", "--hard", "HEAD~1"]);
        }
        for path in ["c", "d"] {
            push(origin, path, b"newword");
            sync(&a, id).await;
        }
        pushed.push((id, second, manifests, before));
    }
    settled(&a).await;
    a.shutdown().await;
    for (_, _, manifests, before) in &pushed {
        for path in files_in(manifests).iter().filter(|path| !before.contains(path)) {
            fs::remove_file(path).unwrap();
        }
    }
    drop(origins);

    let b = shared.open("b").await;
    b.index_history(100);
    activate_all(&b, 2).await;
    for (((id, second, ..), first), is_forced) in pushed.iter().zip(&firsts).zip([false, true]) {
        wait(&b, *id, |now| now.state == State::Error).await;
        assert!(read(&b, *id, Some(first), "a").await.starts_with(b"oldword"));
        assert!(!search(&b, &format!("oldword rev:{first}")).is_empty());
        let commit = b.for_tenant(DEFAULT_TENANT).commit(*id, Some(second)).await;
        assert_eq!(commit.is_err(), is_forced, "a forced push has removed the commit");
        assert!(has_commit(&home(&shared, "b", *id), second));
        assert_eq!(
            b.for_tenant(DEFAULT_TENANT).tree(*id, None, b"").await.unwrap_err().code(),
            "mirror-pending"
        );
        assert_eq!(
            b.for_tenant(DEFAULT_TENANT).file(*id, None, b"d").await.unwrap().content,
            b"newword",
            "from the index"
        );
    }
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_mirror_of_a_replica_follows_pushes_tags_and_the_removal() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "one");
    let first = origin.head();
    let id = add(&a, &origin.url(), &[]).await.id;
    let b = shared.open("b").await;
    for shard in 0..SHARDS {
        b.replicate_shard(shard, 1, quiet()).await.unwrap();
    }
    let mirror = home(&shared, "b", id);
    until("downloaded without a read", async || has_commit(&mirror, &first)).await;
    let second = push(&origin, "a", b"two");
    sync(&a, id).await;
    compare_copies(&b).await;
    until("followed without a read", async || has_commit(&mirror, &second)).await;
    origin.git(&["tag", "v1", &first]);
    sync(&a, id).await;
    assert_eq!(read(&b, id, Some("v1"), "a").await, b"one");
    assert_eq!(b.restored_mirrors().from_bundles, 1, "later bundles are added in place");

    // Without a common commit, the bundle of this push outweighs the others, and the next one replaces them all.
    origin.git(&["checkout", "-q", "--orphan", "other"]);
    push(&origin, "picture", &noise(1, 1_100_000));
    origin.git(&["branch", "-M", "main"]);
    origin.git(&["tag", "-d", "v1"]);
    sync(&a, id).await;
    push(&origin, "a", b"three");
    sync(&a, id).await;
    assert_eq!(read(&b, id, None, "a").await, b"three");
    until("rebuilt", async || !has_commit(&mirror, &first)).await;

    a.for_tenant(DEFAULT_TENANT).remove(id).await.unwrap();
    compare_copies(&b).await;
    until("removed", async || !mirror.exists()).await;
    a.shutdown().await;
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_gets_tags_that_are_uploaded_after_their_sync_was_recorded() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "one");
    let first = origin.head();
    origin.git(&["tag", "moved"]);
    push(&origin, "a", b"two");
    let id = add(&a, &origin.url(), &[]).await.id;
    let b = shared.open("b").await;
    for shard in 0..SHARDS {
        b.replicate_shard(shard, 1, quiet()).await.unwrap();
    }
    assert_eq!(read(&b, id, Some("moved"), "a").await, b"one");

    // A file in place of the owner's temporary folder fails its uploads, while the replica can read cold storage.
    let obstacle = shared.config("a").base_path.join(format!("tmp-{id}.bundle"));
    until("blocked", async || fs::File::create_new(&obstacle).is_ok()).await;
    origin.git(&["tag", "-f", "moved"]);
    origin.git(&["tag", "added", &first]);
    let recorded = sync(&a, id).await.indexed_at.unwrap().unix_timestamp_nanos() / 1_000_000;
    let mark = home(&shared, "b", id).join("stored");
    until("the replica counts as current", async || {
        compare_copies(&b).await;
        fs::read_to_string(&mark).unwrap().contains(&format!("\"indexed_at\":{recorded}"))
    })
    .await;
    assert_eq!(read(&b, id, Some("moved"), "a").await, b"one");

    fs::remove_file(&obstacle).unwrap();
    until("followed", async || {
        compare_copies(&b).await;
        read(&b, id, Some("moved"), "a").await == b"two"
    })
    .await;
    assert_eq!(read(&b, id, Some("added"), "a").await, b"one");
    a.shutdown().await;
    b.shutdown().await;
}

/// Returns a packed repository, and a commit with the large file `old`, which its last commit lacks.
fn with_old_file() -> (Origin, String) {
    let origin = Origin::with_file("new", "fresh");
    let old = push(&origin, "old", &noise(1, 100_000));
    origin.git(&["rm", "-q", "old"]);
    origin.commit("without the old file");
    origin.pack();
    (origin, old)
}

/// Overwrites a block in the middle of each pack.
fn damage(mirror: &Path) {
    let packs = files_in(&mirror.join("objects/pack"));
    for path in packs.iter().filter(|path| path.extension().unwrap() == "pack") {
        let mut bytes = fs::read(path).unwrap();
        bytes[50_000..54_096].fill(0);
        let damaged = mirror.join("replacement");
        fs::write(&damaged, bytes).unwrap();
        fs::rename(damaged, path).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_mirror_is_fetched_again_after_a_failed_read_or_by_a_reindex() {
    let node = Node::new();
    let manager = node.open().await;
    let (origin, old) = with_old_file();
    let id = add(&manager, &origin.url(), &[]).await.id;
    let mirror = node.config().base_path.join(id.to_string());
    damage(&mirror);
    let failed = manager.for_tenant(DEFAULT_TENANT).file(id, Some(&old), b"old").await.unwrap_err();
    assert_eq!(failed.code(), "mirror-failed");
    assert_eq!(read(&manager, id, Some(&old), "old").await, noise(1, 100_000));
    let before = wait(&manager, id, |now| now.next_attempt_at.is_none()).await.indexed_at;

    damage(&mirror);
    manager.for_tenant(DEFAULT_TENANT).reindex(id).await.unwrap();
    wait(&manager, id, |now| now.indexed_at > before).await;
    assert_eq!(
        manager.for_tenant(DEFAULT_TENANT).file(id, Some(&old), b"old").await.unwrap().content,
        noise(1, 100_000)
    );
    let events = manager.for_tenant(DEFAULT_TENANT).events(id, 100).await.unwrap();
    assert_eq!(events.iter().filter(|event| event.kind == EventKind::Damaged).count(), 2);
    manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_mirror_is_restored_from_cold_storage_while_the_remote_is_gone() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let (origin, old) = with_old_file();
    let id = add(&a, &origin.url(), &[]).await.id;
    until("uploaded", async || shared.cold.newest_mirror(id.0).await.unwrap().is_some()).await;
    drop(origin);
    damage(&home(&shared, "a", id));
    assert!(a.for_tenant(DEFAULT_TENANT).file(id, Some(&old), b"old").await.is_err());
    assert_eq!(read(&a, id, Some(&old), "old").await, noise(1, 100_000));
    a.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forced_pushes_leave_no_objects_in_the_mirror_or_in_cold_storage() {
    const BYTES: usize = 600_000;
    let shared = SharedStorage::new();
    let mut config = shared.config("a");
    let cluster = config.cluster.as_mut().unwrap();
    (cluster.garbage_every, cluster.garbage_grace) = (Duration::ZERO, Duration::from_millis(200));
    let a = RepoManager::open(config).await.unwrap();
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "one");
    let first = origin.head();
    push(&origin, "picture", &noise(0, BYTES));
    let (_server, url) = served(&origin);
    let request = aeterna_repo::NewUrl { name: Some("a/b".to_owned()), ..adding(&url) };
    let id = a.for_tenant(DEFAULT_TENANT).add(request).await.unwrap().repository.id;
    wait(&a, id, |now| now.state == State::Ready).await;
    for seed in 1..=6 {
        origin.git(&["reset", "-q", "--hard", &first]);
        push(&origin, "picture", &noise(seed, BYTES));
        sync(&a, id).await;
    }
    // Less than 1 MiB of unreachable objects may stay.
    let limit = 5 * BYTES as u64 / 2;
    let mirror = Mirror::open(&home(&shared, "a", id)).unwrap().unwrap();
    until("compacted", async || mirror.size() < limit).await;
    let stored = shared.cold_folder().join(format!("mirrors/{id}/files/{:016x}", 1));
    let size = |path: &PathBuf| fs::metadata(path).map_or(0, |file| file.len());
    until("collected", async || files_in(&stored).iter().map(size).sum::<u64>() < limit).await;
    assert_eq!(read(&a, id, None, "picture").await, noise(6, BYTES));
    assert_eq!(read(&a, id, Some(&first), "a").await, b"one");
    a.shutdown().await;
    git(mirror.path(), &["fsck", "--full", "--no-dangling"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reads_of_a_push_do_not_grow_with_earlier_pushes() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "0");
    let id = add(&a, &origin.url(), &[]).await.id;
    let reads = || {
        let calls = shared.cold.counts().calls.into_iter();
        calls
            .filter(|(action, ..)| *action == ColdAction::Read)
            .map(|(.., count)| count)
            .sum::<u64>()
    };
    let mut costs = Vec::new();
    for number in 1..=16 {
        let before = reads();
        push(&origin, "a", number.to_string().as_bytes());
        sync(&a, id).await;
        costs.push(reads() - before);
    }
    let sum = |costs: &[u64]| costs.iter().sum::<u64>();
    assert!(sum(&costs[12..]) <= sum(&costs[..4]) + 12, "{costs:?}");
    a.shutdown().await;
}
