//! Tests that histories which are stored together give the answers of histories that are stored one by one.

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_index::search::{SearchRequest, Visible};
use aeterna_index::{
    CommitKey, CommitNode, CommitUpdate, FileDiff, FileStatus, HistoryUpdate, LastChange,
    NewCommit, RepositoryInfo, Shard, ShardSet, Sharing,
};
use tempfile::TempDir;

use crate::support::{Memory, all, files_of, id_of, index, info, options, path, request};

const AUTHOR: &str = "Ada <ada@example.org>";

/// Two public forks, a private one, and one of another tenant.
fn forks() -> [RepositoryInfo; 4] {
    [
        info(1, "one/project"),
        info(2, "two/project"),
        RepositoryInfo { public: false, ..info(3, "private/project") },
        RepositoryInfo { tenant: "other".to_owned(), ..info(4, "other/project") },
    ]
}

fn open() -> (TempDir, ShardSet) {
    let folder = tempfile::tempdir().unwrap();
    let set = ShardSet::open(folder.path(), 1, options()).unwrap();
    for fork in &forks() {
        index(&set, &Memory::default(), fork, &[("a.txt", b"text\n")]);
    }
    (folder, set)
}

/// Returns a commit that adds a file with one line.
fn commit(line: &str, seconds: i64) -> NewCommit {
    let path = format!("{seconds}.txt");
    let text = format!("{line}\n");
    let hunks = [(0..0, 0..1)];
    NewCommit {
        id: id_of(line.as_bytes()),
        author: AUTHOR.to_owned(),
        authored: seconds,
        committer: AUTHOR.to_owned(),
        committed: seconds,
        message: format!("add {line}"),
        files: vec![FileDiff::new(b"", path.as_bytes(), FileStatus::Added, "", &text, &hunks)],
    }
}

/// Returns the history of a fork: its own commit after one that all forks have. The last `stored` are not sent again.
fn history(fork: &RepositoryInfo, own: &str, stored: usize) -> CommitUpdate {
    let mut commits = vec![commit(&format!("{own} {}", fork.name), 20), commit("common line", 10)];
    let node = |(commit, parents): (&NewCommit, Vec<u32>)| CommitNode {
        key: CommitKey::new(commit.id.as_bytes(), commit.committed),
        parents,
    };
    let graph = commits.iter().zip([vec![1], Vec::new()]).map(node).collect();
    commits.truncate(2 - stored);
    CommitUpdate {
        repository: fork.clone(),
        tips: [("main".to_owned(), ("c0ffee".to_owned(), Some(0)))].into(),
        graph,
        keep: false,
        commits,
        limit: 100,
        cut: None,
    }
}

fn answers(set: &ShardSet) -> Vec<Vec<String>> {
    let answer = |query: &str| {
        let response = all(set, query);
        assert!(response.complete, "{query}: {:?}", response.skipped);
        let results = response.results.iter();
        let mut found: Vec<_> = results
            .map(|one| {
                format!("{} {} {} {:?}", one.repository.name, one.commit, path(one), one.chunks)
            })
            .collect();
        found.sort();
        found
    };
    ["type:diff common", "type:diff first", "type:diff forced", "type:commit add"]
        .map(answer)
        .into()
}

fn count_files(folder: &std::path::Path, ending: &str) -> usize {
    files_of(folder).keys().filter(|name| name.ends_with(ending)).count()
}

#[test]
fn commits_of_a_batch_are_found_as_those_of_single_updates() {
    let (_folder, singly) = open();
    let (folder, together) = open();
    let shard = together.shards().remove(0);
    // The second round replaces the tips, so it also changes the live set that all forks have in common.
    for (round, own, counts) in [(0, "first", [4, 4, 0, 8]), (1, "forced", [4, 0, 4, 8])] {
        let updates = forks().map(|fork| history(&fork, own, round));
        let apply = |update| singly.shards()[0].apply_commits(update).unwrap();
        let wanted: Vec<_> = updates.iter().map(apply).collect();
        assert_eq!(
            shard.apply_commit_batch(&updates, &BTreeMap::new(), Sharing::Public).unwrap(),
            wanted
        );
        assert_eq!(answers(&together), answers(&singly));
        assert_eq!(answers(&together).iter().map(Vec::len).collect::<Vec<_>>(), counts);
        let commits = together.folder_of(0).join(Shard::COMMITS_FOLDER);
        assert_eq!(count_files(&commits, ".segment"), round + 1);
        assert_eq!(shard.commits_generation(), round as u64 + 1);
    }
    for fork in forks() {
        let visible = Visible::Only(Arc::new([fork.id].into()));
        let request = SearchRequest { visible, ..request("type:diff /common|forced/") };
        let found = together.find(&request).unwrap().results;
        assert_eq!(found.iter().map(|one| one.repository.id).collect::<Vec<_>>(), [fork.id; 2]);
    }
    for set in [&singly, &together] {
        set.shards()[0].remove_repository(forks()[0].id).unwrap();
    }
    drop((shard, together));
    let reopened = ShardSet::open(folder.path(), 1, options()).unwrap();
    assert_eq!(answers(&reopened), answers(&singly));
    assert_eq!(answers(&reopened)[0].len(), 3);
}

#[test]
fn only_repositories_that_may_share_contents_do_so_in_a_batch() {
    let contents = |sharing| {
        let (_folder, set) = open();
        let updates = forks().map(|fork| history(&fork, "first", 0));
        set.shards()[0].apply_commit_batch(&updates, &BTreeMap::new(), sharing).unwrap();
        let folder = set.folder_of(0).join(Shard::COMMITS_FOLDER);
        let manifest = &files_of(&folder)[aeterna_index::MANIFEST_FILE];
        let json = manifest.splitn(2, |byte| *byte == b'\n').nth(1).unwrap();
        let manifest: serde_json::Value = serde_json::from_slice(json).unwrap();
        manifest["segments"][0]["contents"].as_u64().unwrap()
    };
    // A commit has two contents: its message and its change.
    assert_eq!(contents(Sharing::Public), 2 * (4 + 3));
    assert_eq!(contents(Sharing::All), 2 * (4 + 2));
}

#[test]
fn last_changes_of_a_batch_get_one_manifest() {
    let (_folder, set) = open();
    let shard = set.shards().remove(0);
    let path = b"a.txt".to_vec();
    let content = id_of(b"text\n");
    let updates = [1, 2, 9].map(|number| {
        let update = HistoryUpdate {
            commits: [("main".to_owned(), "c0ffee".to_owned())].into(),
            complete: true,
            keep: false,
            authors: vec![AUTHOR.to_owned()],
            changes: vec![LastChange { path: path.clone(), content, seconds: number, author: 0 }],
        };
        (info(number as u128, "a/b").id, update)
    });
    let before = shard.generation();
    shard.set_histories(&updates.each_ref().map(|(id, update)| (*id, update, None))).unwrap();
    assert_eq!(shard.generation(), before + 1);
    let seconds = |id| Some(shard.history(id)?.of(&path, &content)?.seconds);
    assert_eq!(updates.each_ref().map(|(id, _)| seconds(*id)), [Some(1), Some(2), None]);
    assert_eq!(
        count_files(&set.folder_of(0), ".history"),
        2,
        "an unknown repository leaves no file"
    );
}
