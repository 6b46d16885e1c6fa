//! Tests of mirrors that are stored as git bundles, and of restoring them on a shard's new owner.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo::cold_storage::{ColdFile, Depth, ManifestScope};
use aeterna_repo::{DEFAULT_TENANT, EventKind, RepoManager, State};
use tempfile::TempDir;

use crate::shared::{SharedStorage, activate_all, search, settled};
use crate::support::{Origin, TIMEOUT, add, git, ready, sync, wait};

/// Waits until cold storage has the mirror at a commit, with this number of bundles.
async fn bundled(
    shared: &SharedStorage,
    id: RepositoryId,
    bundles: usize,
    commit: &str,
) -> BTreeMap<String, ColdFile> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let newest = shared.cold.newest_mirror(id.0).await.unwrap();
        if let Some(files) = newest.and_then(|manifest| manifest.files) {
            let refs = fs::read_to_string(shared.cold_folder().join(&files["packed-refs"].key));
            let number = files.keys().filter(|name| name.ends_with(".bundle")).count();
            if refs.unwrap().contains(commit) {
                assert_eq!(number, bundles, "{files:?}");
                return files;
            }
        }
        assert!(Instant::now() < deadline, "no bundle in time");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

fn bundle(shared: &SharedStorage, files: &BTreeMap<String, ColdFile>, name: &str) -> PathBuf {
    shared.cold_folder().join(&files[name].key)
}

/// Reads a file of a repository whose mirror the new owner may still be restoring.
async fn content(manager: &RepoManager, id: RepositoryId, path: &str) -> Vec<u8> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        // Unlike a file, a folder is never read from the index.
        match manager.for_tenant(DEFAULT_TENANT).tree(id, None, b"").await {
            Ok(_) => {
                return manager
                    .for_tenant(DEFAULT_TENANT)
                    .file(id, None, path.as_bytes())
                    .await
                    .unwrap()
                    .content;
            }
            Err(error) => assert_eq!(error.code(), "mirror-pending"),
        }
        assert!(
            Instant::now() < deadline,
            "{:?}",
            manager.for_tenant(DEFAULT_TENANT).events(id, 20).await
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn git_reads_the_bundles() {
    for format in ["sha1", "sha256"] {
        let shared = SharedStorage::new();
        let manager = shared.open("a").await;
        activate_all(&manager, 1).await;
        let origin = Origin::with_format(format);
        origin.write("a", b"one");
        let first = origin.commit("first");
        origin.git(&["branch", "side"]);
        let id = add(&manager, &origin.url(), &["*"]).await.id;
        bundled(&shared, id, 1, &first).await;
        origin.write("b", b"two");
        let second = origin.commit("second");
        sync(&manager, id).await;
        let files = bundled(&shared, id, 2, &second).await;
        // A tag on an existing commit has no new objects, so it needs no bundle.
        origin.git(&["tag", "v1", &first]);
        origin.git(&["branch", "-D", "side"]);
        sync(&manager, id).await;
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let newest = shared.cold.newest_mirror(id.0).await.unwrap().unwrap();
            let newest = newest.files.unwrap();
            if newest["packed-refs"] != files["packed-refs"] {
                assert_eq!(newest["000001.bundle"], files["000001.bundle"]);
                assert!(!newest.contains_key("000002.bundle"));
                break;
            }
            assert!(Instant::now() < deadline);
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        let clone = TempDir::new().unwrap();
        let full = bundle(&shared, &files, "000000.bundle");
        let full = full.to_str().unwrap();
        git(clone.path(), &["clone", "-q", full, "clone"]);
        let clone = clone.path().join("clone");
        assert_eq!(git(&clone, &["rev-parse", "HEAD"]), first);
        let more = bundle(&shared, &files, "000001.bundle");
        git(&clone, &["bundle", "verify", more.to_str().unwrap()]);
        git(&clone, &["pull", "-q", more.to_str().unwrap(), "main"]);
        assert_eq!(fs::read(clone.join("b")).unwrap(), b"two");
        let verified = shared
            .cold
            .verify(ManifestScope::Mirror(id.0), Depth::Contents, &|_| {})
            .await
            .unwrap();
        // Both versions of the mirror refer to the first bundle.
        assert_eq!((verified.problems, verified.files), (Vec::new(), 9));
        manager.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_owner_has_the_mirror_though_the_remote_is_gone() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "needle");
    let first = origin.head();
    let id = add(&a, &origin.url(), &[]).await.id;
    bundled(&shared, id, 1, &first).await;
    origin.write("b", b"needle two");
    let second = origin.commit("second");
    sync(&a, id).await;
    bundled(&shared, id, 2, &second).await;
    settled(&a).await;
    drop(a);
    let url = origin.url();
    drop(origin);
    assert!(!PathBuf::from(url).exists());
    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    assert_eq!(content(&b, id, "b").await, b"needle two");
    let deadline = Instant::now() + TIMEOUT;
    while b
        .for_tenant(DEFAULT_TENANT)
        .events(id, 20)
        .await
        .unwrap()
        .iter()
        .all(|event| event.kind != EventKind::Restored)
    {
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(search(&b, "needle count:all").len(), 2);
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_index_and_remote_a_repository_is_indexed_from_its_bundles() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "needle");
    let id = add(&a, &origin.url(), &[]).await.id;
    bundled(&shared, id, 1, &origin.head()).await;
    settled(&a).await;
    a.shutdown().await;
    drop((a, origin));
    fs::remove_dir_all(shared.cold_folder().join("shards")).unwrap();
    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    let failed = wait(&b, id, |now| now.state == State::Error && now.progress.is_none()).await;
    assert!(failed.next_attempt_at.is_some() || failed.last_error.is_some());
    let events = b.for_tenant(DEFAULT_TENANT).events(id, 20).await.unwrap();
    assert_eq!(search(&b, "needle count:all").len(), 1, "{events:?}");
    assert!(events.iter().any(|event| event.message.contains("indexed meanwhile")), "{events:?}");
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_bundles_are_restored_in_their_order() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("1", "1");
    let id = add(&a, &origin.url(), &[]).await.id;
    bundled(&shared, id, 1, &origin.head()).await;
    for number in 2..=11 {
        let name = number.to_string();
        origin.write(&name, name.as_bytes());
        let commit = origin.commit(&name);
        sync(&a, id).await;
        bundled(&shared, id, number, &commit).await;
    }
    settled(&a).await;
    a.shutdown().await;
    drop((a, origin));
    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    for name in (1..=11).map(|number| number.to_string()) {
        assert_eq!(content(&b, id, &name).await, name.as_bytes());
    }
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_whose_bundle_is_lost_is_fetched_again() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "needle");
    let id = add(&a, &origin.url(), &[]).await.id;
    let files = bundled(&shared, id, 1, &origin.head()).await;
    settled(&a).await;
    a.shutdown().await;
    drop(a);
    fs::write(bundle(&shared, &files, "000000.bundle"), b"nonsense").unwrap();
    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    assert_eq!(content(&b, id, "a").await, b"needle");
    ready(&b, id).await;
    let events = b.for_tenant(DEFAULT_TENANT).events(id, 20).await.unwrap();
    assert!(events.iter().any(|event| event.kind == EventKind::Damaged), "{events:?}");
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bundles_follow_rewritten_history() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "one");
    let id = add(&a, &origin.url(), &[]).await.id;
    bundled(&shared, id, 1, &origin.head()).await;
    origin.git(&["checkout", "-q", "--orphan", "other"]);
    origin.write("a", b"rewritten");
    let rewritten = origin.commit("rewritten");
    origin.git(&["branch", "-f", "main", "other"]);
    origin.git(&["checkout", "-q", "main"]);
    origin.git(&["branch", "-D", "other"]);
    origin.git(&["reflog", "expire", "--expire=now", "--all"]);
    origin.git(&["gc", "-q", "--prune=now"]);
    sync(&a, id).await;
    let deadline = Instant::now() + TIMEOUT;
    let files = loop {
        let newest = shared.cold.newest_mirror(id.0).await.unwrap().unwrap().files.unwrap();
        let refs = fs::read_to_string(shared.cold_folder().join(&newest["packed-refs"].key));
        if refs.unwrap().contains(&rewritten) {
            break newest;
        }
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(5)).await;
    };
    assert!(files.contains_key("000000.bundle"));
    settled(&a).await;
    a.shutdown().await;
    drop(a);
    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    assert_eq!(content(&b, id, "a").await, b"rewritten");
    b.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_small_pushes_keep_the_full_bundle_and_leave_few_files_in_the_mirror() {
    let shared = SharedStorage::new();
    let a = shared.open("a").await;
    activate_all(&a, 1).await;
    let origin = Origin::with_file("a", "one");
    let id = add(&a, &origin.url(), &[]).await.id;
    let first = bundled(&shared, id, 1, &origin.head()).await;
    for number in 0..26 {
        for file in ["b", "c", "d", "e"] {
            origin.write(file, format!("{file} {number}").as_bytes());
        }
        let commit = origin.commit("push");
        sync(&a, id).await;
        let files = bundled(&shared, id, 2 + number % 24, &commit).await;
        assert_eq!(files["000000.bundle"], first["000000.bundle"]);
    }
    settled(&a).await;
    a.shutdown().await;
    let counted = git(&shared.config("a").base_path.join(id.to_string()), &["count-objects"]);
    assert!(counted.starts_with("27 objects"), "{counted}");
    drop(origin);
    let b = shared.open("b").await;
    activate_all(&b, 2).await;
    assert_eq!(content(&b, id, "a").await, b"one");
    assert_eq!(content(&b, id, "b").await, b"b 25");
    b.shutdown().await;
}
