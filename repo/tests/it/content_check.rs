//! Tests of repairing an index in which the previous version attributed texts to the wrong repositories.

use std::fs;
use std::path::Path;
use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_index::search::{SearchRequest, Visible};
use aeterna_repo::{DEFAULT_TENANT, ManagerConfig, NewUrl, RepoManager, State};
use uuid::Uuid;

use crate::support::{Node, Origin, TIMEOUT, adding, ready, wait};

/// For each repository: its name, the path and text of its third file, and whether it has the object of that text. The
/// other two files are `LICENSE` and `own.txt`.
const REPOSITORIES: [(&str, &str, &str, bool); 4] = [
    ("lacking", "named.txt", "the zorkmid plan\n", false),
    ("hidden", "f.txt", "the zorkmid plan\n", true),
    ("left", "old.txt", "an older zorkmid plan\n", false),
    ("whole", "x.txt", "x\n", true),
];

/// Creates a commit with the same id each time.
fn commit((name, path, text, has_it): (&str, &str, &str, bool)) -> Origin {
    let origin = Origin::new();
    let own = format!("own text of {name}\n");
    let license = "Permission is hereby granted\n";
    for (path, text, has_it) in
        [("LICENSE", license, true), ("own.txt", own.as_str(), true), (path, text, has_it)]
    {
        std::fs::write(origin.path().join("text"), text).unwrap();
        let write: &[&str] = if has_it { &["-w"] } else { &[] };
        let id = origin.git(&[&["hash-object", "text"][..], write].concat());
        origin.git(&["update-index", "--add", "--cacheinfo", &format!("100644,{id},{path}")]);
    }
    let tree = origin.git(&["write-tree", "--missing-ok"]);
    let who = "A <a@example.org> 1767225600 +0000";
    let commit = format!("tree {tree}\nauthor {who}\ncommitter {who}\n\nfirst\n");
    std::fs::write(origin.path().join("commit"), commit).unwrap();
    let commit = origin.git(&["hash-object", "-t", "commit", "-w", "commit"]);
    origin.git(&["update-ref", "refs/heads/main", &commit]);
    origin
}

fn id_of(number: usize) -> RepositoryId {
    RepositoryId(Uuid::from_u128(number as u128 + 1))
}

/// Replaces the shard with a fixture that the previous version wrote for these repositories.
fn install_merged_fixture(config: &ManagerConfig) {
    let shard = config.index_path.join("0000");
    fs::remove_dir_all(&shard).unwrap();
    fs::create_dir(&shard).unwrap();
    let data = Path::new(&std::env::var("CARGO_MANIFEST_DIR").unwrap())
        .join("../engine/index/tests/it/data/joined_contents");
    for file in fs::read_dir(data).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), shard.join(file.file_name())).unwrap();
    }
}

fn found(manager: &RepoManager, query: &str) -> Vec<String> {
    let found = manager.index().find(&SearchRequest::new(query, Visible::All)).unwrap();
    let path = |path: &Vec<u8>| String::from_utf8(path.clone()).unwrap();
    let mut paths: Vec<String> = found.results.iter().map(|found| path(&found.path)).collect();
    paths.sort();
    paths
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_compares_an_earlier_index_with_the_mirrors() {
    let node = Node::new();
    let config = ManagerConfig { shards: 1, ..node.config() };
    let manager = RepoManager::open(config.clone()).await.unwrap();
    let origins = REPOSITORIES.map(commit);
    let mut indexed = Vec::new();
    for (number, origin) in origins.iter().enumerate() {
        let name = Some(format!("a/{}", REPOSITORIES[number].0));
        let adding = NewUrl { name, ..adding(&origin.url()) };
        manager.for_tenant(DEFAULT_TENANT).add_as(id_of(number), adding, |_| true).await.unwrap();
        indexed.push(ready(&manager, id_of(number)).await.indexed_at);
    }
    manager.shutdown().await;
    drop(manager);
    install_merged_fixture(&config);

    let manager = RepoManager::open(config).await.unwrap();
    let is_compared = async || {
        while !manager.index().shards()[0].unchecked().is_empty() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, is_compared()).await.unwrap();
    assert_eq!(found(&manager, "zorkmid"), ["f.txt"]);
    assert_eq!(found(&manager, "hereby").len(), 4, "what each has itself is still found");
    for number in [0, 2] {
        let is_again = |repository: &aeterna_repo::Repository| {
            repository.state == State::Ready && repository.indexed_at > indexed[number]
        };
        wait(&manager, id_of(number), is_again).await;
        let files =
            manager.for_tenant(DEFAULT_TENANT).not_indexed(id_of(number), None, 100).await.unwrap();
        let paths: Vec<&[u8]> = files.iter().map(|file| &*file.path).collect();
        assert_eq!(paths, [REPOSITORIES[number].1.as_bytes()]);
    }
    assert_eq!(found(&manager, "zorkmid"), ["f.txt"]);
    assert_eq!(found(&manager, "hereby").len(), 4);
    manager.shutdown().await;
}
