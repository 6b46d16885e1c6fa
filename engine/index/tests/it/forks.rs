//! Tests that forks store their common contents once, and only where that reveals nothing private.

use std::collections::BTreeSet;
use std::sync::Arc;

use aeterna_index::search::{SearchRequest, Visible};
use aeterna_index::{Maintenance, NoProgress, RepositoryInfo, ShardOptions, ShardSet, Sharing};
use aeterna_testkit::Random;
use tempfile::TempDir;

use crate::support::{Memory, all, file, info, options, path, replace, repository_id, request};

pub(crate) const FILES: u64 = 200;

/// Returns about 3 kB that compress badly, so that contents make up most of an index.
pub(crate) fn text(seed: u64) -> String {
    let mut random = Random::new(seed);
    let lines = (0..100).map(|_| format!("// {:027x}\n", random.next_u64()));
    format!("fn file_{seed}() {{}}\n{}", lines.collect::<String>())
}

/// Opens a shard in which only their overlap can cause a merge of segments.
pub(crate) fn open() -> (TempDir, ShardSet) {
    let folder = tempfile::tempdir().unwrap();
    let options = ShardOptions { merge_factor: 1_000, ..options() };
    let set = ShardSet::open(folder.path(), 1, options).unwrap();
    (folder, set)
}

fn add(set: &ShardSet, repository: &RepositoryInfo, seeds: impl Iterator<Item = u64>) {
    let source = Memory::default();
    let entry = |seed| file(format!("{seed}.rs"), source.put(text(seed).as_bytes()));
    let update = replace(repository, "1", seeds.map(entry).collect());
    set.shards()[0].apply(&update, &source, &NoProgress).unwrap();
}

fn settle(set: &ShardSet, sharing: Sharing) {
    while set.shards()[0].maintain_except(sharing, &BTreeSet::new(), &|| false).unwrap()
        != Maintenance::Idle
    {}
}

pub(crate) fn private(number: u128) -> RepositoryInfo {
    RepositoryInfo { public: false, ..info(number, &format!("{number}/project")) }
}

#[test]
fn ten_forks_take_little_more_room_than_one() {
    let (_folder, set) = open();
    let mut sizes = Vec::new();
    for fork in 1..=10 {
        let own = 1_000 + fork;
        add(&set, &info(fork.into(), &format!("{fork}/project")), (0..FILES).chain([own]));
        settle(&set, Sharing::Public);
        sizes.push(set.shards()[0].stats().bytes);
    }
    let stats = set.shards()[0].stats();
    assert_eq!((stats.segments, stats.contents), (1, FILES + 10));
    assert!(sizes[9] * 10 < sizes[0] * 13, "{sizes:?}");
    let forks = |query: &str| -> Vec<String> {
        let results = all(&set, query).results;
        assert!(results.iter().all(|result| result.match_count == 1), "{query}");
        results.iter().map(|result| result.repository.name.clone()).collect()
    };
    assert_eq!(forks(r"content:/file_7\b/").len(), 10);
    assert_eq!(forks("sym:/^file_7$/").len(), 10);
    assert_eq!(forks("content:file_1003"), ["3/project"]);

    set.shards()[0].remove_repository(repository_id(1)).unwrap();
    settle(&set, Sharing::Public);
    assert_eq!(forks(r"content:/file_7\b/").len(), 9);
    assert!(forks("content:file_1001").is_empty());
}

#[test]
fn segments_are_only_merged_if_much_of_the_larger_one_is_shared() {
    let segments = |seeds: std::ops::Range<u64>| {
        let (_folder, set) = open();
        add(&set, &info(1, "a/large"), 0..5 * FILES);
        add(&set, &info(2, "a/other"), seeds);
        settle(&set, Sharing::Public);
        set.shards()[0].stats().segments
    };
    assert_eq!(segments(2 * FILES..7 * FILES), 1);
    assert_eq!(segments(9 * FILES / 2..19 * FILES / 2), 2);
    assert_eq!(segments(0..FILES / 2), 2);
}

#[test]
fn private_forks_share_only_if_allowed_and_tenants_never() {
    let contents = |second: RepositoryInfo, sharing| {
        let (_folder, set) = open();
        add(&set, &info(1, "1/project"), 0..FILES);
        add(&set, &second, 0..FILES);
        settle(&set, sharing);
        set.shards()[0].stats().contents / FILES
    };
    assert_eq!(contents(private(2), Sharing::Public), 2);
    assert_eq!(contents(private(2), Sharing::All), 1);
    let foreign = RepositoryInfo { tenant: "other".to_owned(), ..info(2, "2/project") };
    assert_eq!(contents(foreign, Sharing::All), 2);
}

/// Someone who can push to a public repository must not learn which of its files a private one has too.
#[test]
fn the_files_of_a_private_repository_do_not_change_the_candidates_of_others() {
    let candidates = |hidden: u64| {
        let folder = tempfile::tempdir().unwrap();
        let set = ShardSet::open(folder.path(), 1, options()).unwrap();
        add(&set, &info(1, "1/project"), 0..4);
        add(&set, &private(2), [hidden].into_iter());
        settle(&set, Sharing::Public);
        assert_eq!(set.shards()[0].stats().segments, 1);
        let visible = Visible::Only(Arc::new([repository_id(1)].into()));
        let request = SearchRequest { visible, explain: true, ..request("content:file_2") };
        let response = set.find(&request).unwrap();
        assert_eq!(response.results.iter().map(path).collect::<Vec<_>>(), ["2.rs"]);
        response.explain.unwrap().candidates
    };
    assert_eq!(candidates(2), candidates(99));
}

#[test]
fn forks_get_ids_of_the_same_shard() {
    let folder = tempfile::tempdir().unwrap();
    let set = ShardSet::open(folder.path(), 16, options()).unwrap();
    let shard = |name: &str| set.number_of(set.new_id("default", name));
    for fork in ["b/Linux", "https://example.com/c/linux.git", "git@host:linux", "/d/linux/.git/"] {
        assert_eq!(shard(fork), shard("a/linux"), "{fork}");
    }
    assert_ne!(set.new_id("default", "a/linux"), set.new_id("default", "a/linux"));
    let mut by_name = [0; 16];
    (0..1_600).for_each(|number| by_name[shard(&format!("a/{number}")) as usize] += 1);
    assert!(by_name.iter().all(|count| (60..140).contains(count)), "{by_name:?}");
    let alternatives = set.new_ids("default", "a/linux").take(64).map(|id| set.number_of(id));
    assert!(alternatives.collect::<std::collections::HashSet<_>>().len() > 12);
}
