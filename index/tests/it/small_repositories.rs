//! Compares many small repositories with one repository that has all of their files.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::search::{SearchRequest, Visible};
use aeterna_index::{FileEntry, NoProgress, ShardOptions, ShardSet, ShardStats};
use aeterna_testkit::Random;

use crate::support::{Memory, file, info, replace, repository_id, request, search, settle};

const LICENSE: &[u8] = include_bytes!("../../../LICENSE");
/// Number of repositories that are indexed between two rounds of merging.
const AT_ONCE: usize = 200;

/// Returns lines of mostly frequent words, and some rare ones.
fn text(random: &mut Random, lines: usize) -> Vec<u8> {
    let mut text = String::new();
    for _ in 0..lines {
        for _ in 0..8 {
            let word = if random.once_in(6) { random.index(100_000) } else { random.index(400) };
            text.push_str(&format!("{}{word:x} ", ["get", "set", "value", "on_"][word % 4]));
        }
        text.push('\n');
    }
    text.into_bytes()
}

/// Indexes repositories with these files. Returns the duration of some searches for a caller who sees all repositories,
/// and for one who sees every other.
fn measure(source: &Memory, repositories: Vec<Vec<FileEntry>>) -> (ShardStats, [Duration; 2]) {
    let folder = tempfile::tempdir().unwrap();
    let options = ShardOptions { threads: 2, ..ShardOptions::default() };
    let set = ShardSet::open(folder.path(), 1, options).unwrap();
    let half: HashSet<_> = (1..=repositories.len() as u128).step_by(2).map(repository_id).collect();
    for (files, number) in repositories.into_iter().zip(1..) {
        let update = replace(&info(number, &format!("a/{number}")), "1", files);
        set.shards()[0].apply(&update, source, &NoProgress).unwrap();
        if (number as usize).is_multiple_of(AT_ONCE) {
            settle(&set);
        }
    }
    settle(&set);
    let times = [Visible::All, Visible::Only(Arc::new(half))].map(|visible| {
        let queries = ["get10", "value1ab", "on_1f7 set2", "/get1[0-9a-f]+ on_7/", "getfe8c"];
        let mut started = Instant::now();
        for round in 0..11 {
            if round == 1 {
                started = Instant::now();
            }
            for query in queries {
                let request = SearchRequest { visible: visible.clone(), ..request(query) };
                search(&set, &request).unwrap();
            }
        }
        started.elapsed() / 50
    });
    (set.shards()[0].stats(), times)
}

/// To measure more: `SMALL_REPOSITORIES=5000 cargo test --release -p aeterna-index small_repositories -- --nocapture`.
#[test]
fn small_repositories_take_little_more_room_than_one() {
    let wanted = std::env::var("SMALL_REPOSITORIES").ok().and_then(|count| count.parse().ok());
    let (source, mut random) = (Memory::default(), Random::new(7));
    let repositories = (0..wanted.unwrap_or(60)).map(|_| {
        vec![
            file("LICENSE", source.put(LICENSE)),
            file("README", source.put(&text(&mut random, 15))),
            file("src/main.txt", source.put(&text(&mut random, 45))),
        ]
    });
    let repositories: Vec<_> = repositories.collect();
    let in_folder = |(number, files): (usize, &Vec<FileEntry>)| {
        let path = |one: &FileEntry| [format!("{number}/").as_bytes(), &one.path].concat();
        files.iter().map(|one| FileEntry { path: path(one), ..one.clone() }).collect::<Vec<_>>()
    };
    let together = repositories.iter().enumerate().flat_map(in_folder).collect();
    let (one, times_of_one) = measure(&source, vec![together]);
    let (many, times_of_many) = measure(&source, repositories);
    println!("one: {one:?} {times_of_one:?}\nmany: {many:?} {times_of_many:?}");
    assert_eq!(one.content_bytes, many.content_bytes);
    assert!(many.bytes * 2 < one.bytes * 3, "{many:?}, and in one repository {one:?}");
}
