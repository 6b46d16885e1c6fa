//! Tests that forks store their common contents once, unless that could reveal private files.

use std::fs;
use std::path::{Path, PathBuf};

use aeterna_testkit::Random;
use serde_json::Value;

use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::concurrency::wait_until;
use crate::harness::{Git, Server, wait_until_whole};

const NAMES: [&str; 2] = ["a/project", "b/project"];

/// Creates a repository of 600 kB, always with the same files. Segments are merged if they share at least 256 KiB.
fn project() -> Git {
    let (git, mut random) = (Git::new("project"), Random::new(1));
    for number in 0..200 {
        let lines: String = (0..100).map(|_| format!("// {:027x}\n", random.next_u64())).collect();
        git.write(
            &format!("{number}.rs"),
            format!("fn file_{number}_end() {{}}\n{lines}").as_bytes(),
        );
    }
    git.commit("first");
    git
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn segments(server: &Server) -> usize {
    let shards = entries(&server.data().join("index"));
    let files = shards.iter().flat_map(|shard| entries(shard));
    files.filter(|file| file.extension().is_some_and(|ending| ending == "segment")).count()
}

#[test]
fn forks_share_a_segment() {
    let (forks, server) = ([project(), project()], Server::start());
    for (git, name) in forks.iter().zip(NAMES) {
        let added = server.cli(&["repo", "add", &git.url(), "--name", name, "--wait"]);
        assert_eq!(added.code, 0, "{added:?}");
    }
    wait_until(|| segments(&server) == 1);
    assert_eq!(server.paths("file_7_end"), ["a/project:7.rs", "b/project:7.rs"]);
}

#[test]
fn private_forks_share_a_segment_only_if_the_setting_allows_it() {
    let forks = [project(), project()];
    for (settings, expected) in [(&[][..], 2), (&["indexing.share_private_files=true"][..], 1)] {
        let guarded = Guarded::start_with(&[settings, &["git.allow_local_paths=true"]].concat());
        let get = |target: &str| signed("GET", target, ADMINISTRATOR).send(guarded.server.address);
        for (git, name) in forks.iter().zip(NAMES) {
            let url = git.url();
            let add = ["repo", "add", &url, "--name", name, "--wait", "--json"];
            let added = guarded.cli(ADMINISTRATOR, &add);
            assert_eq!(added.code, 0, "{added:?}");
            let repository: Value = serde_json::from_str(&added.stdout).unwrap();
            // Maintenance merges overlapping segments before it extracts symbols, so no merge is pending after this.
            wait_until_whole(repository["id"].as_str().unwrap(), get);
        }
        wait_until(|| segments(&guarded.server) == expected);
        assert_eq!(guarded.found(ADMINISTRATOR, "file_7_end"), NAMES);
    }
}
