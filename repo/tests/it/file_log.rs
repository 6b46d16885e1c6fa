//! Tests that compare the history of a file with `git log` and `git blame`.

use std::collections::{BTreeSet, HashSet};
use std::time::{Duration, Instant};

use aeterna_repo::git::{Blame, BlameWalk, Trees, file_log};
use aeterna_testkit::Random;
use gix::hash::ObjectId;

use crate::history::{Files, PATHS, import, random_history, write_commit};
use crate::support::{MirrorFolder, Origin};

const TEXT: &str = "dir/text";

pub(crate) fn with_trees<T>(
    origin: &Origin,
    read: impl FnOnce(&mut Trees<'_, '_>, ObjectId) -> T,
) -> T {
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &["*"]).unwrap();
    let objects = fetched.mirror.objects(1 << 20).unwrap();
    let mut reader = objects.reader();
    let never = || false;
    let mut trees = Trees::new(&mut reader, 1 << 20, &never);
    read(&mut trees, ObjectId::from_hex(origin.head().as_bytes()).unwrap())
}

fn blame(trees: &mut Trees<'_, '_>, head: ObjectId, until: Instant) -> Blame {
    let walk = BlameWalk::new(trees, TEXT.as_bytes(), head).unwrap();
    walk.advance(trees, &HashSet::new(), until).unwrap().origins()
}

/// Returns the id of each line's commit.
fn commits(blame: &Blame) -> Vec<Option<String>> {
    let mut lines = Vec::new();
    for range in &blame.lines {
        let id = range.origin.map(|at| blame.origins[at].commit.id.clone());
        lines.extend(range.lines.clone().map(|_| id.clone()));
    }
    lines
}

pub(crate) fn soon() -> Instant {
    Instant::now() + Duration::from_secs(60)
}

#[test]
fn the_commits_that_changed_a_file_are_those_of_git_log() {
    for seed in 0..6 {
        let origin = random_history(seed, 60);
        with_trees(&origin, |trees, head| {
            for path in PATHS.into_iter().chain(["dir", "dir/deep"]) {
                let mut found = Vec::new();
                let mut from = vec![head];
                while !from.is_empty() {
                    let start = from.iter().map(|id| (*id, path.as_bytes().into())).collect();
                    let page = file_log(trees, path.as_bytes(), false, start, 3, soon()).unwrap();
                    assert!(!page.is_cut_off);
                    found.extend(page.commits.into_iter().map(|one| one.commit.id));
                    let next = page.next.iter().map(|id| ObjectId::from_hex(id.as_bytes()));
                    from = next.map(Result::unwrap).collect();
                }
                let expected = origin.git(&["log", "--format=%H", "HEAD", "--", path]);
                let expected: Vec<&str> = expected.lines().collect();
                assert_eq!(found, expected, "seed {seed}, {path}");
            }
        });
    }
}

/// Creates a text that branches change in different places, and that merges take from both. Lines
/// are unique and always in the same order, so there is exactly one shortest difference between two
/// versions.
fn random_texts(seed: u64, commits: usize) -> Origin {
    let origin = Origin::new();
    let mut random = Random::new(seed);
    let mut versions: Vec<BTreeSet<String>> = vec![BTreeSet::new()];
    let mut stream = String::new();
    for number in 1..=commits {
        let from = (number > 1).then(|| number - 1 - random.index(3.min(number - 1)));
        let mut text = versions[from.unwrap_or(0)].clone();
        let merged = (number > 4 && random.index(3) == 0).then(|| 1 + random.index(number - 1));
        let merged = merged.filter(|other| Some(*other) != from);
        for line in merged.into_iter().flat_map(|other| versions[other].iter()) {
            if random.index(3) == 0 {
                text.insert(line.clone());
            }
        }
        for _ in 0..if number == 1 { 20 } else { 1 + random.index(3) } {
            text.insert(format!("{:06} of {number}", random.index(1_000_000)));
            if random.index(2) == 0 {
                let gone = text.iter().nth(random.index(text.len())).cloned();
                gone.map(|line| text.remove(&line));
            }
        }
        let state = Files::from([(TEXT, text.iter().map(|line| format!("{line}\n")).collect())]);
        write_commit(&mut stream, "main", number, from, merged, &state);
        versions.push(text);
    }
    import(origin.path(), &stream);
    origin.git(&["symbolic-ref", "HEAD", "refs/heads/main"]);
    origin
}

#[test]
fn each_line_is_from_the_commit_that_git_blame_names() {
    for seed in 0..12 {
        let origin = random_texts(seed, 40);
        let found = with_trees(&origin, |trees, head| blame(trees, head, soon()));
        let lines: Vec<String> = commits(&found).into_iter().map(Option::unwrap).collect();
        let expected = origin.git(&["blame", "-s", "-l", "--root", "HEAD", "--", TEXT]);
        let expected: Vec<&str> = expected.lines().map(|line| &line[..40]).collect();
        assert_eq!(lines, expected, "seed {seed}");
    }
}

#[test]
fn an_object_is_the_same_when_it_is_read_again() {
    let origin = random_texts(3, 30);
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &["*"]).unwrap();
    let objects = fetched.mirror.objects(1 << 20).unwrap();
    let mut reader = objects.reader();
    let mut read = |id: &str| {
        let mut bytes = Vec::new();
        let id = ObjectId::from_hex(id.as_bytes()).unwrap();
        reader.read(&id, 1 << 20, &mut bytes).unwrap();
        bytes
    };
    let listed = origin.git(&["rev-list", "--objects", "HEAD"]);
    let ids: Vec<&str> = listed.lines().map(|line| &line[..40]).collect();
    let first: Vec<Vec<u8>> = ids.iter().map(|id| read(id)).collect();
    for (id, bytes) in ids.iter().zip(first) {
        assert_eq!(read(id), bytes, "{id}");
    }
}

#[test]
fn results_are_partial_after_the_deadline() {
    let origin = random_texts(1, 5);
    with_trees(&origin, |trees, head| {
        let late = Instant::now();
        let found = blame(trees, head, late);
        assert!(matches!(found.lines.as_slice(), [range] if range.origin.is_none()), "{found:?}");
        let start = vec![(head, TEXT.as_bytes().into())];
        let log = file_log(trees, TEXT.as_bytes(), false, start, 10, late).unwrap();
        assert_eq!((log.commits.len(), log.next), (0, vec![head.to_string()]));
    });
}

#[test]
fn a_continued_blame_keeps_its_origins_and_finds_the_others() {
    let origin = random_texts(2, 40);
    with_trees(&origin, |trees, head| {
        let expected = commits(&blame(trees, head, soon()));
        let newest = head.to_string();
        for microseconds in [0, 500, 2_000, 8_000, 32_000] {
            let walk = BlameWalk::new(trees, TEXT.as_bytes(), head).unwrap();
            let until = Instant::now() + Duration::from_micros(microseconds);
            let walk = walk.advance(trees, &HashSet::new(), until).unwrap();
            assert!(microseconds > 0 || walk.origins().is_unfinished);
            let whole = walk.advance(trees, &HashSet::new(), soon()).unwrap().origins();
            assert!(!whole.is_unfinished);
            // A walk gives up the lines of its first commit if that alone takes all the time.
            let is_given_up = whole.origins.first().is_none_or(|one| one.commit.id != newest);
            if microseconds == 0 || !is_given_up {
                assert_eq!(commits(&whole), expected, "stopped after {microseconds} µs");
            }
        }
    });
}
