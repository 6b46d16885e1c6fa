//! Tests that compare the commits of a path and of a range of lines with `git log`.

use std::collections::BTreeSet;

use aeterna_repo::git::{FollowedLines, line_log, path_log};
use aeterna_testkit::Random;
use gix::hash::ObjectId;

use crate::file_log::{soon, with_trees};
use crate::history::{Files, import, random_history, write_commit};
use crate::support::Origin;

const NAMES: [&str; 3] = ["text", "dir/text", "dir/other"];

fn logged(origin: &Origin, arguments: &[&str]) -> Vec<String> {
    let output = origin.git(&[&["log", "-s", "--format=%H"][..], arguments].concat());
    output.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect()
}

#[test]
fn the_commits_of_a_path_between_two_revisions_are_those_of_git_log() {
    for seed in 0..4 {
        let origin = random_history(seed, 60);
        let all = logged(&origin, &["HEAD"]);
        let older = &all[all.len() / 2];
        let base = ObjectId::from_hex(older.as_bytes()).unwrap();
        with_trees(&origin, |trees, head| {
            for path in ["a", "dir", "dir/deep"] {
                let expected = logged(&origin, &[&format!("{older}..HEAD"), "--", path]);
                let mut found = Vec::new();
                loop {
                    let offset = found.len();
                    let log = path_log(trees, head, Some(base), path.as_bytes(), offset, 3, soon());
                    let log = log.unwrap().unwrap();
                    assert_eq!(
                        log.divergence.unwrap().ahead,
                        expected.len(),
                        "seed {seed}, {path}"
                    );
                    found.extend(log.commits.into_iter().map(|commit| commit.id));
                    if !log.has_more {
                        break;
                    }
                }
                assert_eq!(found, expected, "seed {seed}, {path}");

                let back = path_log(trees, base, Some(head), path.as_bytes(), 0, 1, soon());
                let back = back.unwrap().unwrap().divergence.unwrap();
                assert_eq!((back.ahead, back.behind), (0, expected.len()), "seed {seed}, {path}");
            }
        });
    }
}

/// Creates a file that branches change and rename, and that merges take from both. Lines are unique and sorted, so
/// there is one shortest difference between two versions. Returns the file's last path too.
fn renamed_texts(seed: u64) -> (Origin, &'static str) {
    let origin = Origin::new();
    let mut random = Random::new(seed);
    let mut texts = vec![BTreeSet::<String>::new()];
    let mut name = NAMES[0];
    let mut stream = String::new();
    for number in 1..=30_usize {
        let from = number - 1 - random.index(2.min(number - 1));
        let mut text = texts[from].clone();
        let mut merged = None;
        if from + 1 < number && random.index(2) == 0 {
            merged = Some(number - 1);
            text.extend(texts[number - 1].difference(&texts[from]).cloned());
        }
        for _ in 0..if number == 1 { 60 } else { 1 + random.index(3) } {
            let place = random.index(1_000_000);
            let next = text.range(format!("{place:06}")..).next().cloned();
            if let Some(replaced) = next
                && number > 1
                && random.index(2) == 0
            {
                text.remove(&replaced);
            }
            if random.index(4) > 0 {
                text.insert(format!("{place:06} of {number}"));
            }
        }
        if random.index(5) == 0 {
            name = NAMES[random.index(NAMES.len())];
        }
        let state = Files::from([(name, text.iter().map(|line| format!("{line}\n")).collect())]);
        write_commit(&mut stream, "main", number, (from > 0).then_some(from), merged, &state);
        texts.push(text);
    }
    import(origin.path(), &stream);
    origin.git(&["symbolic-ref", "HEAD", "refs/heads/main"]);
    (origin, name)
}

#[test]
fn the_commits_of_lines_are_those_of_git_log() {
    for seed in 0..8 {
        let (origin, name) = renamed_texts(seed);
        let path = name.as_bytes();
        with_trees(&origin, |trees, head| {
            for (first, last) in [(1, 1), (3, 12), (20, 23), (10, 30)] {
                let start = FollowedLines::new(trees, head, path, first - 1..last).unwrap();
                let mut from = vec![start.unwrap()];
                let mut found = Vec::new();
                loop {
                    let page = line_log(trees, path, from, 2, soon()).unwrap();
                    assert!(!page.is_cut_off);
                    found.extend(page.commits.into_iter().map(|one| one.commit.id));
                    if page.next.is_empty() {
                        break;
                    }
                    from = FollowedLines::from_cursor(&page.next.join("."), path).unwrap();
                }
                let range = format!("-L{first},{last}:{name}");
                let expected = logged(&origin, &["--date-order", "-M", &range, "HEAD"]);
                assert_eq!(found, expected, "seed {seed}, {range}");
            }
        });
    }
}
