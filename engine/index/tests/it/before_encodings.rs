//! Tests that read `data/before_encodings`, a shard written by a version without support for encodings.

use std::fs;
use std::path::Path;

use aeterna_index::{FileEntry, NoProgress, ShardSet};

use crate::support::{
    Memory, Stored, all, file, files_of, info, options, paths, replace, repository_id, settle,
};

const FILES: [(&str, &[u8]); 6] = [
    ("bare.txt", b"g\0r\0\xf6\0\xdf\0e\0 \0i\0n\0 \0U\0T\0F\0-\x001\x006\0\n\0"),
    ("elf", b"\x7fELF\0gr\xc3\xb6\xc3\x9fe"),
    ("latin.c", b"/* Gr\xf6\xdfe des Puffers */\nint groesse;\n"),
    ("marked.txt", b"\xff\xfeg\0r\0\xf6\0\xdf\0e\0 \0i\0n\0 \0U\0T\0F\0-\x001\x006\0\n\0"),
    ("plain.txt", b"gr\xc3\xb6\xc3\x9fe in UTF-8\n"),
    ("tool", b"\xef\xbb\xbf#!/usr/bin/env python3\nmarked = 1\n"),
];

fn open_earlier(folder: &Path) -> ShardSet {
    let shard = folder.join("0007");
    fs::create_dir(&shard).unwrap();
    let data =
        Path::new(&std::env::var("CARGO_MANIFEST_DIR").unwrap()).join("it/data/before_encodings");
    for (name, bytes) in files_of(&data) {
        fs::write(shard.join(name), bytes).unwrap();
    }
    ShardSet::open(folder, 16, options()).unwrap()
}

fn check(merged: bool) {
    let folder = tempfile::tempdir().unwrap();
    let set = open_earlier(folder.path());
    let shard = set.shards().into_iter().find(|shard| !shard.repositories().is_empty()).unwrap();
    let repository = shard.repositories().remove(0);
    let source = Memory::default();
    if merged {
        // Another repository is added to the shard, and both segments are merged.
        let is_here = |number: &u128| {
            set.shard_of(repository_id(*number)).unwrap().repositories() == [repository.clone()]
        };
        let other = info((1..).find(is_here).unwrap(), "a/other");
        let files = vec![file("x", source.put(b"nothing"))];
        shard.apply(&replace(&other, "1", files), &source, &NoProgress).unwrap();
        settle(&set);
        assert_eq!(shard.stats().segments, 1);
    }
    assert_eq!(paths(&all(&set, "größe")), ["marked.txt", "plain.txt"]);
    assert_eq!(paths(&all(&set, "groesse")), ["latin.c"]);
    assert_eq!(paths(&all(&set, "lang:python marked")), [""; 0]);

    let found = all(&set, "repo:t/a file:/./").results;
    let files: Vec<FileEntry> = FILES
        .iter()
        .map(|(path, bytes)| {
            let found = found.iter().find(|found| found.path == path.as_bytes()).unwrap();
            source.set(found.content.unwrap(), Stored::Bytes(bytes.to_vec()));
            file(path, found.content.unwrap())
        })
        .collect();
    let index = |commit| {
        let update = replace(&repository, commit, files.clone());
        shard.apply(&update, &source, &NoProgress).unwrap().documents_added
    };
    assert_eq!(index("2"), 4, "all but the two that are UTF-8 there");
    assert_eq!(
        paths(&all(&set, "größe")),
        ["bare.txt", "latin.c", "marked.txt", "plain.txt"],
        "merged: {merged}"
    );
    assert_eq!(paths(&all(&set, "lang:python marked")), ["tool"]);
    assert_eq!(index("3"), 0, "nothing is read twice");
    settle(&set);
    assert_eq!(index("4"), 0, "nor after a merge");
}

#[test]
fn an_earlier_index_answers_as_before_until_it_is_listed_again() {
    check(false);
}

#[test]
fn an_earlier_index_that_was_merged_is_read_again_too() {
    check(true);
}
