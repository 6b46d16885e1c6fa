//! Repositories whose branches are folders on disk.

use aeterna_index::{BranchKind, NoProgress, RepositoryInfo, RepositoryUpdate, Updates};
use aeterna_index::{RevisionChange, ShardSet};

use crate::support::{Memory, all, file, info, open, paths};

/// Indexes one file in each of two branches, of which `on-disk/a` is the default.
fn put(set: &ShardSet, name: &str, kind: Option<BranchKind>) {
    let source = Memory::default();
    let repository =
        RepositoryInfo { default_branch: Some("on-disk/a".to_owned()), ..info(1, name) };
    let branch = |name: &str| RevisionChange::Replace {
        name: format!("on-disk/{name}"),
        commit: name.repeat(40),
        files: vec![file(name, source.put(format!("needle {name}").as_bytes()))],
    };
    let id = repository.id;
    let update = RepositoryUpdate { repository, revisions: vec![branch("a"), branch("b")] };
    let mut updates = Updates::default();
    updates.insert(&update, None, &source);
    if let Some(kind) = kind {
        updates.set_branch_kind(id, kind);
    }
    set.shard_of(id).unwrap().apply_all(&updates, &NoProgress).unwrap();
}

#[test]
fn the_recorded_kind_of_branches_decides_and_names_only_without_it() {
    for (name, kind, expected) in [
        ("acme/shop", Some(BranchKind::WorkingFolders), &["a"][..]),
        ("local/shop", Some(BranchKind::Revisions), &["a", "b"]),
        ("local/shop", None, &["a"]),
        ("acme/shop", None, &["a", "b"]),
    ] {
        let folder = tempfile::tempdir().unwrap();
        put(&open(folder.path()), name, kind);
        let set = open(folder.path());
        put(&set, name, None);
        assert_eq!(paths(&all(&set, "needle")), expected, "{name}, {kind:?}");
        assert_eq!(paths(&all(&set, "needle rev:on-disk/b")), ["b"], "{name}, {kind:?}");
    }
}
