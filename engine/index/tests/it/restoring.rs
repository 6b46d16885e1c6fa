//! Tests searches of shards whose files are still in cold storage.

use std::fmt::Write;
use std::thread;
use std::time::{Duration, Instant};

use aeterna_index::search::{
    GapReason, Relation, SearchEvent, SearchFailure, SearchOutcome, SearchRequest,
};
use aeterna_index::{
    CommitKey, CommitNode, CommitUpdate, FileDiff, FileStatus, HistoryUpdate, IndexError,
    LastChange, NewCommit, NoProgress, RepositoryInfo, ShardSet,
};
use aeterna_testkit::Random;
use tempfile::TempDir;

use crate::bucket::{Bucket, Health, Restoring};
use crate::support::{
    Memory, PATHS, file, id_of, index, info, items, open, paths, replace, repository_id, request,
    settle,
};

const AUTHOR: &str = "Ada <old@example.org>";
const QUERIES: [&str; 15] = [
    "needle",
    "needle count:all",
    "device_77_probe",
    "/device_1\\d_pro+be/",
    "device_7 -device_77 lang:c",
    "sym:device_33_probe",
    "type:symbol device_4",
    "type:path 123",
    "type:repo needle",
    "author:lovelace",
    "file:has.owner(@drivers) device_5_probe",
    "type:commit author:lovelace",
    "type:diff change_17",
    "patterntype:question where is the device probed",
    "/[0-9a-f]{5}00000/ count:all",
];

fn noise(random: &mut Random, lines: usize) -> String {
    (0..lines).fold(String::new(), |mut text, _| {
        writeln!(text, "{:016x} {:016x}", random.next_u64(), random.next_u64()).unwrap();
        text
    })
}

fn repository_in(set: &ShardSet, shard: u32) -> RepositoryInfo {
    let number = (1..100).find(|number| set.number_of(repository_id(*number)) == shard).unwrap();
    info(number, &format!("shard/{shard}"))
}

/// Returns an index with a large repository and its history in shard 0, and one file in shard 1.
fn prepared(noise_files: usize) -> (TempDir, ShardSet) {
    let folder = tempfile::tempdir().unwrap();
    let set = open(folder.path());
    let source = Memory::default();
    let mut random = Random::new(1);
    let mut texts = vec![
        (".mailmap".to_owned(), "Lovelace <new@example.org> <old@example.org>\n".to_owned()),
        ("CODEOWNERS".to_owned(), "*.c @drivers\n".to_owned()),
    ];
    for number in 0..noise_files {
        let word = if number % 10 == 0 { "needle" } else { "hay" };
        texts.push((format!("{number}.txt"), format!("{word}\n{}", noise(&mut random, 200))));
    }
    for number in 0..100 {
        let text = format!("int device_{number}_probe(void) {{\n    return {number};\n}}\n");
        texts.push((format!("{number}.c"), text));
    }
    texts.sort();
    let files = texts.iter().map(|(path, text)| file(path, source.put(text.as_bytes())));
    let large = repository_in(&set, 0);
    let shard = set.shard(0).unwrap();
    shard.apply(&replace(&large, "c0ffee", files.collect()), &source, &NoProgress).unwrap();
    index(&set, &source, &repository_in(&set, 1), &[("small.txt", b"needle\n")]);
    settle(&set);
    let (path, text) = &texts[7];
    let path = path.clone().into_bytes();
    let content = id_of(text.as_bytes());
    let history = HistoryUpdate {
        commits: shard.revisions(large.id).unwrap(),
        complete: true,
        authors: vec![AUTHOR.to_owned()],
        changes: vec![LastChange { path, content, seconds: 9, author: 0 }],
        ..HistoryUpdate::default()
    };
    shard.set_histories(&[(large.id, &history, None)]).unwrap();
    shard.apply_commits(&commits(large, &mut random)).unwrap();
    (folder, set)
}

fn commits(repository: RepositoryInfo, random: &mut Random) -> CommitUpdate {
    let commit = |number: u32| {
        let text = format!("change_{number}\n{}", noise(random, 200));
        let hunks = [(0..0, 0..201)];
        NewCommit {
            id: id_of(text.as_bytes()),
            author: AUTHOR.to_owned(),
            authored: i64::from(1_000 - number),
            committer: AUTHOR.to_owned(),
            committed: i64::from(1_000 - number),
            message: format!("commit {number}"),
            files: vec![FileDiff::new(b"", b"a.txt", FileStatus::Added, "", &text, &hunks)],
        }
    };
    let commits: Vec<NewCommit> = (0..60).map(commit).collect();
    let node = |(commit, parent): (&NewCommit, u32)| CommitNode {
        key: CommitKey::new(commit.id.as_bytes(), commit.committed),
        parents: Vec::from_iter((parent < 60).then_some(parent)),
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

/// Returns a copy in which only shard 0 is being restored.
fn half_restored(whole: &ShardSet) -> (Bucket, Restoring) {
    let (bucket, copy) = Bucket::restoring(whole);
    bucket.install(&copy, 1);
    (bucket, copy)
}

fn described(response: &SearchOutcome) -> String {
    let SearchOutcome { results, counts, complete, skipped, facets, next, .. } = response;
    format!("{complete} {skipped:?} {counts:?} {facets:?} {next:?} {results:?}")
}

fn answer(set: &ShardSet, query: &str) -> String {
    described(&set.find(&request(query)).unwrap())
}

fn lacks_shard_0(response: &SearchOutcome) -> bool {
    let mut skipped = response.skipped.iter();
    skipped.any(|one| one.reason == GapReason::ShardRestoring && items(one) == ["shard 0"])
        && !response.complete
        && response.counts.documents.relation == Relation::GreaterOrEqual
}

#[test]
fn every_kind_of_search_gives_the_answer_of_the_whole_shard_even_after_a_failure() {
    let (_folder, whole) = prepared(200);
    let mut failures = 0;
    for query in QUERIES {
        let wanted = whole.find(&request(query)).unwrap();
        assert!(!wanted.results.is_empty() || query.contains("00000"), "{query}");
        let wanted = described(&wanted);
        assert_eq!(answer(&Bucket::restoring(&whole).1, query), wanted, "{query}");

        let (bucket, copy) = half_restored(&whole);
        bucket.set(Health::Failing);
        let response = copy.find(&request(query)).unwrap();
        assert!(lacks_shard_0(&response) || described(&response) == wanted, "{query}");
        failures += usize::from(lacks_shard_0(&response));
        bucket.set(Health::Working);
        assert_eq!(answer(&copy, query), wanted, "{query} after a failure");
        assert!(copy.shard(0).unwrap().take_damage().is_empty(), "{query}");
    }
    assert!(failures > QUERIES.len() / 2, "only {failures} searches needed the bucket");
}

#[test]
fn a_rare_word_needs_a_small_share_and_the_restored_shard_keeps_cursors() {
    let (_folder, whole) = prepared(800);
    let (bucket, copy) = Bucket::sparse_copy(&whole);
    bucket.set(Health::Failing);
    assert!(bucket.open(&copy, 0).is_err_and(|error| error.is_unfetched()));
    assert!(copy.shard(0).is_none());
    bucket.set(Health::Working);
    let shard = bucket.open(&copy, 0).unwrap();
    assert!(bucket.rounds() <= 8, "opening takes {} rounds", bucket.rounds());
    bucket.install(&copy, 1);
    assert_eq!(paths(&copy.find(&request("device_77_probe")).unwrap()), ["77.c"]);
    let fetched = bucket.fetched();
    let stored = bucket.stored();
    assert!(fetched < stored / 5, "{fetched} of {stored} bytes");

    let large = repository_in(&whole, 0);
    assert!(shard.is_restoring() && shard.is_untouched(large.id));
    let update = replace(&large, "2", Vec::new());
    let refused = shard.apply(&update, &Memory::default(), &NoProgress);
    assert!(matches!(refused, Err(IndexError::Closed { shard: 0 })), "{refused:?}");

    let cursor = copy.find(&request("needle")).unwrap().next;
    assert!(cursor.is_some());
    bucket.install(&copy, 0);
    assert!(!copy.shard(0).unwrap().is_restoring());
    let second = SearchRequest { cursor, ..request("needle") };
    let [restored, wanted] = [&*copy, &whole].map(|set| described(&set.find(&second).unwrap()));
    assert_eq!(restored, wanted);
}

#[test]
fn a_broken_bucket_leaves_the_results_of_other_shards() {
    let (_folder, whole) = prepared(200);
    for health in [Health::Failing, Health::Stalled, Health::Corrupting] {
        let (bucket, copy) = half_restored(&whole);
        bucket.set(health);
        let response = copy.find(&request("needle timeout:3s")).unwrap();
        assert!(lacks_shard_0(&response), "{health:?}: {:?}", response.skipped);
        assert_eq!(paths(&response), ["small.txt"], "{health:?}");
        assert!(copy.shard(0).unwrap().take_damage().is_empty(), "{health:?}");
        assert!(!copy.arriving_folder(0).join("quarantine").exists(), "{health:?}");
    }

    let (bucket, copy) = half_restored(&whole);
    bucket.set(Health::Failing);
    let refused = copy.find(&SearchRequest { require_complete: true, ..request("needle") });
    assert!(matches!(refused, Err(SearchFailure::Incomplete(_))), "{refused:?}");

    // A search that has sent results cannot start again.
    bucket.set(Health::Working);
    let mut search = copy.run(&SearchRequest { first: Some(1), ..request("hay") }, &PATHS);
    assert!(search.any(|event| matches!(event, Ok(SearchEvent::Results(_)))));
    bucket.set(Health::Failing);
    let mut response = search.response().unwrap();
    while search.can_resume() {
        search.resume();
        response = search.response().unwrap();
    }
    assert!(lacks_shard_0(&response), "{:?}", response.skipped);
    assert!(response.next.is_none() && response.pinned.is_empty());
}

#[test]
fn searches_that_wait_for_the_bucket_let_others_work_and_can_be_cancelled() {
    let (_folder, whole) = prepared(200);
    let (bucket, copy) = half_restored(&whole);
    bucket.set(Health::Stalled);
    let waiting = request("needle");
    thread::scope(|scope| {
        // There are two processors.
        let searches: Vec<_> = (0..3).map(|_| scope.spawn(|| copy.find(&waiting))).collect();
        let until = Instant::now() + Duration::from_secs(60);
        while bucket.stalls() < 12 {
            assert!(Instant::now() < until, "no search waits");
            thread::sleep(Duration::from_millis(5));
        }
        let other = copy.find(&SearchRequest { shards: Some(vec![1]), ..request("needle") });
        assert!(other.unwrap().complete);
        waiting.cancel.cancel();
        for search in searches {
            assert!(matches!(search.join().unwrap(), Err(SearchFailure::Cancelled)));
        }
    });
}
