//! Tests that the number of waits for cold storage does not grow with segments or results.

use std::collections::HashSet;
use std::fmt::Write;
use std::sync::Arc;

use aeterna_index::search::{SearchRequest, Visible};
use aeterna_index::{
    CommitKey, CommitNode, CommitUpdate, FileDiff, FileStatus, NewCommit, NoProgress,
    RepositoryInfo, ShardOptions, ShardSet,
};
use aeterna_testkit::Random;
use tempfile::TempDir;

use crate::bucket::Bucket;
use crate::support::{Memory, file, id_of, info, options, replace, repository_id, request, settle};

const SEGMENTS: u128 = 10;
const SHARDS: u32 = 3;
/// Enough files for tables of several pages.
const FILES: usize = 260;
const COMMITS: u32 = 8;
/// Each step that took one segment after another would add nine.
const MAX_ROUNDS: usize = 25;

fn noise(random: &mut Random, lines: usize) -> String {
    (0..lines).fold(String::new(), |mut text, _| {
        writeln!(text, "// {:016x} {}", random.next_u64(), "filler ".repeat(20)).unwrap();
        text
    })
}

fn commits(repository: RepositoryInfo, random: &mut Random) -> CommitUpdate {
    let commit = |number: u32| {
        let text = format!("changed\n{}", noise(random, 100));
        let hunks = [(0..0, 0..101)];
        NewCommit {
            id: id_of(text.as_bytes()),
            author: "Ada <ada@example.org>".to_owned(),
            authored: i64::from(1_000 - number),
            committer: "Ada <ada@example.org>".to_owned(),
            committed: i64::from(1_000 - number),
            message: format!("commit {number}"),
            files: vec![FileDiff::new(b"", b"a.txt", FileStatus::Added, "", &text, &hunks)],
        }
    };
    let commits: Vec<NewCommit> = (0..COMMITS).map(commit).collect();
    let node = |(commit, parent): (&NewCommit, u32)| CommitNode {
        key: CommitKey::new(commit.id.as_bytes(), commit.committed),
        parents: Vec::from_iter((parent < COMMITS).then_some(parent)),
    };
    CommitUpdate {
        repository,
        tips: [("main".to_owned(), ("c0ffee".to_owned(), Some(0)))].into(),
        graph: commits.iter().zip(1..).map(node).collect(),
        keep: false,
        commits,
        limit: 100,
        cut: None,
    }
}

/// Returns an index with one segment of code and one of commits for each repository.
fn prepared() -> (TempDir, ShardSet) {
    let folder = tempfile::tempdir().unwrap();
    let options = ShardOptions { merge_factor: 1000, ..options() };
    let set = ShardSet::open(folder.path(), SHARDS, options).unwrap();
    let source = Memory::default();
    let mut random = Random::new(1);
    for number in 1..=SEGMENTS {
        let entry = |at: usize| {
            let rare = if at % 100 == 7 { "int rarely_defined(void);\nint x;\n" } else { "" };
            let body = noise(&mut random, if at % 100 == 7 { 250 } else { 20 });
            let text = format!("{body}{rare}int common_{at}(void) {{ return common; }}\n");
            // Only few files are parsed, which takes long.
            let extension = if at % 10 == 7 { "c" } else { "txt" };
            file(format!("drivers/device_{at}/probe.{extension}"), source.put(text.as_bytes()))
        };
        let files = (0..FILES).map(entry).collect();
        let repository = info(number, &format!("a/r{number}"));
        let shard = set.shard_of(repository.id).unwrap();
        shard.apply(&replace(&repository, "c0ffee", files), &source, &NoProgress).unwrap();
        shard.apply_commits(&commits(repository, &mut random)).unwrap();
    }
    settle(&set);
    (folder, set)
}

/// Searches a copy that has just been opened. Returns the rounds and the bytes that the search took.
fn cost(whole: &ShardSet, request: &SearchRequest) -> (usize, usize) {
    let (bucket, copy) = Bucket::restoring(whole);
    bucket.forget();
    let before = (bucket.rounds(), bucket.fetched());
    let found = copy.find(request).unwrap();
    let expected = whole.find(request).unwrap();
    assert_eq!(format!("{:?}", found.results), format!("{:?}", expected.results));
    let is_blind = matches!(&request.visible, Visible::Only(ids) if ids.is_empty());
    assert_eq!(found.results.is_empty(), is_blind, "{}", request.query);
    (bucket.rounds() - before.0, bucket.fetched() - before.1)
}

#[test]
fn all_segments_and_results_share_the_rounds_of_a_search() {
    let (_folder, whole) = prepared();
    let mut too_many = Vec::new();
    for query in [
        "rarely_defined",
        "common",
        "common count:all",
        "common lang:c path:device_1",
        "/rarely_(defined|seen)\\(void/",
        "/defined\\(void\\);\\nint x/",
        "sym:common_77",
        "type:path device_25",
        "type:repo common",
        "type:diff changed",
        "type:commit author:ada",
        "patterntype:question where is the rarely defined device",
    ] {
        let (rounds, _) = cost(&whole, &SearchRequest { context_lines: 3, ..request(query) });
        println!("{rounds} rounds: {query}");
        too_many.extend((rounds > MAX_ROUNDS).then_some((query, rounds)));
    }
    assert_eq!(too_many, []);

    let seeing = |numbers: &[u128]| {
        let ids: HashSet<_> = numbers.iter().copied().map(repository_id).collect();
        let visible = Visible::Only(Arc::new(ids));
        cost(&whole, &SearchRequest { visible, ..request("rarely_defined") }).1
    };
    let all = cost(&whole, &request("rarely_defined")).1;
    assert_eq!(seeing(&[]), 0);
    assert!(seeing(&[5]) < all / 5);
}
