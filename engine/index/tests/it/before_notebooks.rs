//! Tests that read `data/before_notebooks`, a shard written by a version that did not decode notebooks and treated text
//! with a NUL as binary.

use aeterna_index::NoProgress;

use crate::support::{
    Memory, Stored, all, file, info, paths, replace, repository_id, settle, stored_shard,
};

const NOTEBOOK: &[u8] = br#"{"cells": [{"source": ["sales = pd.read_csv(\"sales.csv\")\n"]}]}"#;
const FILES: [(&str, &[u8]); 5] = [
    ("elf", b"\x7fELF\0\x01\x02"),
    ("fields.ts", b"const separator = \"\0\";\nexport function splitFields() {}\n"),
    ("logo.png", b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"),
    ("plain.txt", b"plain text\n"),
    ("sales.ipynb", NOTEBOOK),
];

fn check(merged: bool) {
    let (_folder, set) = stored_shard("before_notebooks", 13, 16);
    let shard = set.shards().into_iter().find(|shard| !shard.repositories().is_empty()).unwrap();
    let repository = shard.repositories().remove(0);
    let source = Memory::default();
    if merged {
        let is_here = |number: &u128| {
            set.shard_of(repository_id(*number)).unwrap().number() == shard.number()
        };
        let other = info((1..).find(is_here).unwrap(), "a/other");
        let files = vec![file("x", source.put(b"nothing"))];
        shard.apply(&replace(&other, "1", files), &source, &NoProgress).unwrap();
        settle(&set);
        assert_eq!(shard.stats().segments, 1);
    }
    assert_eq!(paths(&all(&set, "splitFields")), [""; 0]);
    assert_eq!(paths(&all(&set, "\"read_csv(\\\"sales.csv\\\")\"")), [""; 0]);
    assert!(shard.is_outdated(repository.id).unwrap());
    let revisions = shard.revisions_to_complete(repository.id, &mut |_| false).unwrap();
    assert_eq!(Vec::from_iter(revisions), ["main"]);

    let found = all(&set, "repo:x/r file:/./").results;
    let files = FILES.map(|(path, bytes)| {
        let found = found.iter().find(|found| found.path == path.as_bytes()).unwrap();
        source.set(found.content.unwrap(), Stored::Bytes(bytes.to_vec()));
        file(path, found.content.unwrap())
    });
    let index = |commit| {
        let update = replace(&repository, commit, files.to_vec());
        shard.apply(&update, &source, &NoProgress).unwrap().documents_added
    };
    assert_eq!(index("2"), 3, "all that could be text or is a notebook");
    assert_eq!(paths(&all(&set, "splitFields")), ["fields.ts"]);
    assert_eq!(paths(&all(&set, "\"read_csv(\\\"sales.csv\\\")\"")), ["sales.ipynb"]);
    assert!(!shard.is_outdated(repository.id).unwrap(), "merged: {merged}");
    assert_eq!(index("3"), 0, "nothing is read twice");
    settle(&set);
    assert!(!shard.is_outdated(repository.id).unwrap(), "merged: {merged}");
    assert_eq!(index("4"), 0, "nor after a merge");
}

#[test]
fn files_that_an_earlier_version_left_out_are_read_again() {
    check(false);
}

#[test]
fn omitted_files_are_read_again_after_a_merge() {
    check(true);
}
