//! Tests that an update uses the stored texts of other repositories, but only those that it supplies and may share.

use std::collections::BTreeMap;
use std::sync::{Arc, Once};

use aeterna_index::search::{SearchRequest, Visible};
use aeterna_index::{
    CommitKey, CommitNode, CommitUpdate, FileDiff, FileEntry, FileStatus, NewCommit, NoProgress,
    OmitReason, ProgressSink, RepositoryInfo, ShardSet, Sharing, Updates,
};

use crate::forks::{FILES, open, private, text};
use crate::support::{
    Memory, Stored, all, file, id_of, info, paths, replace, repository_id, request, settle,
};

/// Number of texts that share a unit.
const UNIT: u64 = 5;

fn public(number: u128) -> RepositoryInfo {
    info(number, &format!("{number}/project"))
}

fn files(source: &Memory) -> Vec<FileEntry> {
    let entry = |seed| file(format!("{seed}.rs"), source.put(text(seed).as_bytes()));
    (0..FILES).map(entry).collect()
}

/// Indexes the common files after a change. Returns the number of contents that were stored for it.
fn add_changed(
    set: &ShardSet,
    repository: &RepositoryInfo,
    sharing: Sharing,
    progress: &dyn ProgressSink,
    change: impl FnOnce(&Memory, &mut Vec<FileEntry>),
) -> u64 {
    let source = Memory::default();
    let mut files = files(&source);
    change(&source, &mut files);
    let update = replace(repository, "1", files);
    let mut updates = Updates::default();
    updates.insert(&update, None, &source);
    updates.set_sharing(sharing);
    set.shards()[0].apply_all(&updates, progress).unwrap()[&repository.id].contents
}

fn add(set: &ShardSet, repository: &RepositoryInfo, sharing: Sharing) -> u64 {
    add_changed(set, repository, sharing, &NoProgress, |_, _| ())
}

fn holders(set: &ShardSet, query: &str) -> Vec<u128> {
    let results = all(set, query).results;
    let mut ids = Vec::from_iter(results.iter().map(|one| one.repository.id.0.as_u128()));
    ids.sort_unstable();
    ids
}

#[test]
fn a_fork_stores_only_its_changes_and_has_the_symbols_at_once() {
    let (folder, set) = open();
    add(&set, &public(2), Sharing::Public);
    settle(&set);
    assert_eq!(add(&set, &public(3), Sharing::Public), 0);
    assert_eq!(holders(&set, "sym:/^file_7$/"), [2, 3]);
    assert_eq!(settle(&set), (0, 0));
    let stored = add_changed(&set, &public(1), Sharing::Public, &NoProgress, |source, files| {
        files[7].content = source.put(b"fn changed() {}");
        files[8].path = b"vendor/moved.rs".to_vec();
        files[9].path = b"9.txt".to_vec();
    });
    assert!(stored <= 2 * UNIT, "{stored}");
    assert_eq!(settle(&set), (1, 0));
    drop(set);
    let set = ShardSet::open(folder.path(), 1, crate::support::options()).unwrap();
    assert_eq!(all(&set, "content:fn").results.len() as u64, 3 * FILES);
    assert_eq!(holders(&set, "sym:changed"), [1]);
    assert_eq!(holders(&set, "sym:/^file_[79]$/"), [2, 2, 3, 3]);
    assert_eq!(paths(&all(&set, "file_8 is:vendored path:moved")), ["vendor/moved.rs"]);
    set.shards()[0].remove_repository(repository_id(2)).unwrap();
    assert_eq!(holders(&set, "content:file_100"), [1, 3]);
}

#[test]
fn a_fork_gets_no_text_and_no_unit_that_it_has_not_supplied() {
    for stored in [Stored::Missing, Stored::Corrupt, Stored::Bytes(b"forged".to_vec())] {
        let (_folder, set) = open();
        add(&set, &public(1), Sharing::Public);
        let count = add_changed(&set, &public(2), Sharing::Public, &NoProgress, |source, files| {
            source.set(files[177].content, stored);
        });
        assert!(count <= UNIT, "{count}");
        assert_eq!(holders(&set, "content:file_177"), [1]);
        let visible = Visible::Only(Arc::new([repository_id(2)].into()));
        let query = format!("content:{}", &text(177).lines().nth(1).unwrap()[3..]);
        let request = SearchRequest { visible, explain: true, ..request(&query) };
        assert_eq!(set.find(&request).unwrap().explain.unwrap().candidates, 0);
    }
}

#[test]
fn private_repositories_are_recognised_only_if_allowed_and_other_tenants_never() {
    let foreign = RepositoryInfo { tenant: "other".to_owned(), ..public(2) };
    for (first, second, sharing, stored) in [
        (public(1), private(2), Sharing::Public, FILES),
        (private(1), public(2), Sharing::Public, FILES),
        (private(1), private(2), Sharing::Public, FILES),
        (private(1), private(2), Sharing::All, 0),
        (public(1), foreign, Sharing::All, FILES),
    ] {
        let (_folder, set) = open();
        add(&set, &first, sharing);
        assert_eq!(add(&set, &second, sharing), stored, "{first:?} {second:?}");
    }
}

struct Meanwhile<F>(Once, F);

impl<F: Fn() + Sync> ProgressSink for Meanwhile<F> {
    fn progress(&self, _: u64, _: u64, _: u64) {
        self.0.call_once(&self.1);
    }

    fn cancelled(&self) -> bool {
        false
    }
}

#[test]
fn the_original_may_change_or_go_while_a_fork_is_compared() {
    for (kept, stored) in [(10, 0), (0, FILES)] {
        let (_folder, set) = open();
        add(&set, &public(2), Sharing::Public);
        let push = Meanwhile(Once::new(), || {
            add_changed(&set, &public(2), Sharing::Public, &NoProgress, |_, files| {
                files.truncate(kept)
            });
        });
        assert_eq!(add_changed(&set, &public(1), Sharing::Public, &push, |_, _| ()), stored);
        assert_eq!(holders(&set, "content:fn"), [vec![1; FILES as usize], vec![2; kept]].concat());
    }
}

#[test]
fn simultaneous_forks_all_join_the_segment() {
    let (_folder, set) = open();
    add(&set, &public(1), Sharing::Public);
    std::thread::scope(|scope| {
        for number in 2..=5 {
            let set = &set;
            scope.spawn(move || assert_eq!(add(set, &public(number), Sharing::Public), 0));
        }
    });
    assert_eq!(holders(&set, "content:file_100"), [1, 2, 3, 4, 5]);
}

fn store_commit(set: &ShardSet, repository: RepositoryInfo, files: Vec<FileDiff>) {
    let shard = &set.shards()[0];
    let id = id_of(b"commit");
    let key = CommitKey::new(id.as_bytes(), 7);
    let commit = NewCommit {
        id,
        author: "Ann <a@x>".to_owned(),
        authored: 7,
        committer: "Ann <a@x>".to_owned(),
        committed: 7,
        message: "Import".to_owned(),
        files,
    };
    let update = CommitUpdate {
        repository,
        tips: BTreeMap::from([("main".to_owned(), ("1".to_owned(), Some(0)))]),
        graph: vec![CommitNode { key, parents: Vec::new() }],
        keep: false,
        commits: vec![commit],
        limit: 10,
        cut: None,
    };
    assert_eq!(shard.apply_commits(&update).unwrap().commits, 1);
}

#[test]
fn changes_are_known_only_to_repositories_that_may_share_them_and_want_no_further_files() {
    let (_folder, set) = open();
    let id = id_of(b"commit");
    let shard = &set.shards()[0];
    let keys = [9, 7, 5].map(|time| CommitKey::new(id.as_bytes(), time));
    let foreign = RepositoryInfo { tenant: "other".to_owned(), ..public(4) };
    for repository in [public(1), public(2), private(3), foreign] {
        add(&set, &repository, Sharing::Public);
    }
    let files = vec![
        FileDiff::omitted(b"a.png", FileStatus::Deleted, OmitReason::Binary),
        FileDiff::new(b"b.rs", b"vendor/b.rs", FileStatus::Renamed, "a\n", "b\n", &[(0..1, 0..1)]),
    ];
    store_commit(&set, public(1), files.clone());
    let known =
        |number, sharing| shard.known_commits(repository_id(number), &keys, sharing).unwrap();
    let counts = |sharing| [1, 2, 3, 4].map(|number| known(number, sharing).len());
    assert_eq!([counts(Sharing::Public), counts(Sharing::All)], [[0, 1, 0, 0], [0, 1, 1, 0]]);
    let found = known(2, Sharing::Public).remove(0);
    assert_eq!(found.positions, [1]);
    assert_eq!(format!("{:?}", shard.known_changes(&found, 1).unwrap()[&id]), format!("{files:?}"));
    assert!(shard.known_changes(&found, 0).unwrap().is_empty());

    shard.describe(private(1), None).unwrap();
    assert_eq!(counts(Sharing::Public), [0; 4]);
    for id in [1, 3].map(repository_id) {
        shard.change_exclusions(id, |one| one.rules.patterns.push("*.md".to_owned())).unwrap();
    }
    assert_eq!(counts(Sharing::All), [0, 0, 1, 0]);
    shard.change_exclusions(repository_id(1), |one| one.commits_pending = true).unwrap();
    assert_eq!(counts(Sharing::All), [0; 4]);
}

#[test]
fn a_commit_is_shared_whole_or_not_at_all() {
    let (_folder, set) = open();
    let shard = &set.shards()[0];
    let id = id_of(b"commit");
    let key = CommitKey::new(id.as_bytes(), 7);
    let add_commit = |number: u128, readable: u64| {
        add(&set, &public(number), Sharing::Public);
        let known = shard.known_commits(repository_id(number), &[key], Sharing::Public).unwrap();
        assert_eq!(known.len(), usize::from(number > 1));
        for known in &known {
            assert!(
                shard.known_changes(known, usize::MAX).unwrap().is_empty(),
                "files are missing"
            );
        }
        let change = |seed: u64| {
            let path = format!("{seed}.rs").into_bytes();
            let status = FileStatus::Added;
            if seed < readable {
                FileDiff::new(b"", &path, status, "", &text(seed), &[(0..0, 0..101)])
            } else {
                FileDiff::omitted(&path, status, OmitReason::Missing)
            }
        };
        store_commit(&set, public(number), (0..FILES).map(change).collect());
        shard.commit_totals().1
    };
    let one = add_commit(1, 190);
    let two = add_commit(2, 190);
    let three = add_commit(3, 189);
    assert!(two * 10 < one * 11 && three * 10 > one * 19, "{one} {two} {three}");
    assert_eq!(holders(&set, "type:diff file_188"), [1, 2, 3]);
    assert_eq!(holders(&set, "type:diff file_189"), [1, 2]);
}
