//! Tests that compare the walks of a path with git, while all, some or none of the commits are indexed.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::{ChangedPaths, RepositoryId};
use aeterna_repo::git::{ObjectDb, PathIndex, Trees, file_log, last_commits, read_commit};
use aeterna_repo::{DEFAULT_TENANT, RepoManager};
use gix::hash::{Kind, ObjectId};

use crate::file_log::soon;
use crate::history::{Files, import, random_history, write_commit};
use crate::support::{Node, Origin, TIMEOUT, add};

/// Writes commits that each also change the file `counter`.
#[derive(Default)]
struct History {
    stream: String,
    states: Vec<Files>,
}

impl History {
    /// Returns the number of the commit. An empty text removes a file.
    fn commit(&mut self, parents: &[usize], changes: &[(&'static str, &str)]) -> usize {
        let from = parents.first().copied();
        let mut state = from.map_or_else(Files::new, |from| self.states[from - 1].clone());
        let number = self.states.len() + 1;
        state.insert("counter", format!("{number}\n"));
        state.extend(changes.iter().map(|(path, text)| (*path, (*text).to_owned())));
        state.retain(|_, text| !text.is_empty());
        write_commit(&mut self.stream, "main", number, from, parents.get(1).copied(), &state);
        self.states.push(state);
        number
    }

    fn pass(&mut self, from: usize, commits: usize) -> usize {
        (0..commits).fold(from, |parent, _| self.commit(&[parent], &[]))
    }

    fn origin(&self) -> Origin {
        let origin = Origin::new();
        import(origin.path(), &self.stream);
        origin.git(&["symbolic-ref", "HEAD", "refs/heads/main"]);
        origin
    }
}

fn merges_and_renames() -> Origin {
    let text: String = (0..20).map(|line| format!("line {line}\n")).collect();
    let edited = text.replace("line 7\n", "edited\n");
    let mut history = History::default();
    let files = [("old", text.as_str()), ("dir/kept", "kept\n"), ("dir/moved", "moved\n")];
    let root = history.commit(&[], &files);

    // The merge carries a change to the new path, under which no commit has made it.
    let side = history.commit(&[root], &[("old", edited.as_str())]);
    let main = history.commit(&[root], &[("old", ""), ("dir/new", text.as_str())]);
    let main = history.pass(main, 3);
    let mut main = history.commit(&[main, side], &[("dir/new", edited.as_str())]);

    // One merge brings a change, and the next its revert.
    for kept in ["changed\n", "kept\n"] {
        let side = history.commit(&[main], &[("dir/kept", kept)]);
        main = history.pass(main, 2);
        main = history.commit(&[main, side], &[("dir/kept", kept)]);
    }

    // This merge drops the change of its branch.
    let side = history.commit(&[main], &[("dir/kept", "dropped\n")]);
    let main = history.pass(main, 1);
    let main = history.commit(&[main, side], &[]);

    // A file leaves its folder, and returns.
    let main = history.commit(&[main], &[("dir/moved", ""), ("other/moved", "moved\n")]);
    let main = history.pass(main, 2);
    let main = history.commit(&[main], &[("dir/moved", "moved\n"), ("other/moved", "")]);
    history.pass(main, 3);
    history.origin()
}

async fn wait_for_history(manager: &RepoManager, id: RepositoryId) {
    let shard = manager.index().shard_of(id).unwrap();
    let deadline = Instant::now() + TIMEOUT;
    while shard.coverage(id).is_none_or(|(_, coverage)| coverage.unread.is_some()) {
        assert!(Instant::now() < deadline, "the history is not indexed");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn compare(manager: &RepoManager, id: RepositoryId, origin: &Origin, revision: &str) {
    let reader = manager.for_tenant(DEFAULT_TENANT);
    let folders = origin.git(&["ls-tree", "-r", "-d", "--name-only", revision]);
    for folder in folders.lines().chain([""]) {
        let found = reader.last_commits(id, Some(revision), folder.as_bytes()).await.unwrap();
        let listed = origin.git(&["ls-tree", &format!("{revision}:{folder}")]);
        assert_eq!(found.entries.len(), listed.lines().count(), "{revision}:{folder}");
        for entry in &found.entries {
            let path = std::str::from_utf8(&entry.path).unwrap();
            let expected = origin.git(&["log", "--format=%H", revision, "--", path]);
            let expected = Vec::from_iter(expected.lines());
            assert_eq!(found.commits[entry.commit.unwrap()].id, expected[0], "{revision}:{path}");

            let log = reader.file_log(id, Some(revision), path.as_bytes(), false, None, 100);
            let log = log.await.unwrap();
            let commits = Vec::from_iter(log.commits.iter().map(|one| one.commit.id.as_str()));
            assert_eq!(commits, expected, "{revision}:{path}");
        }
    }
    let files = origin.git(&["ls-tree", "-r", "--name-only", revision]);
    for path in files.lines() {
        let blame = reader.blame(id, Some(revision), path.as_bytes()).await.unwrap();
        let mut commits = Vec::new();
        for range in &blame.lines {
            let commit = blame.origins[range.origin.unwrap()].commit.id.as_str();
            commits.extend(range.lines.clone().map(|_| commit));
        }
        let expected = origin.git(&["blame", "-s", "-l", "--root", revision, "--", path]);
        let expected = Vec::from_iter(expected.lines().map(|line| &line[..40]));
        assert_eq!(commits, expected, "{revision}:{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_are_those_of_git_however_many_commits_are_indexed() {
    let origins = [merges_and_renames(), random_history(1, 60), random_history(2, 60)];
    for limit in [0, 10, 1_000] {
        let node = Node::new();
        let manager = RepoManager::open(node.config()).await.unwrap();
        manager.index_history(limit);
        for origin in &origins {
            let id = add(&manager, &origin.url(), &["HEAD"]).await.id;
            if limit > 0 {
                wait_for_history(&manager, id).await;
            }
            for revision in ["HEAD", "HEAD~1"] {
                compare(&manager, id, origin, revision).await;
            }
        }
        manager.shutdown().await;
    }
}

#[test]
fn a_walk_with_the_index_reads_only_the_commits_around_a_change() {
    let mut history = History::default();
    let root = history.commit(&[], &[("dir/a", "a\n"), ("dir/b", "b\n")]);
    let mut main = root;
    for _ in 0..50 {
        let side = history.pass(main, 1);
        main = history.pass(main, 1);
        main = history.commit(&[main, side], &[]);
    }
    let origin = history.origin();
    let objects = ObjectDb::open(&origin.path().join(".git/objects"), Kind::Sha1, 1 << 20).unwrap();
    let mut reader = objects.reader();
    // This is asked for each commit that is read.
    let reads = Cell::new(0);
    let count = || {
        reads.set(reads.get() + 1);
        false
    };
    let mut trees = Trees::new(&mut reader, 1 << 20, &count);
    let listed = origin.git(&["rev-list", "HEAD"]);
    let ids = Vec::from_iter(listed.lines().map(|id| ObjectId::from_hex(id.as_bytes()).unwrap()));
    let mut paths = ChangedPaths::default();
    for id in &ids {
        let (commit, _) = read_commit(&mut trees, *id).unwrap();
        let files = Vec::from_iter(commit.files.iter().map(|file| file.path()));
        paths.push(commit.id, commit.committed as u32, &files);
    }
    trees.path_index = Some(Arc::new(PathIndex::new(paths)));
    let oldest = listed.lines().last().unwrap();

    // The first walk reads the parents.
    last_commits(&mut trees, b"dir", ids[0], soon()).unwrap();
    reads.set(0);
    let found = last_commits(&mut trees, b"dir", ids[0], soon()).unwrap();
    assert_eq!(Vec::from_iter(found.commits.iter().map(|one| one.id.as_str())), [oldest]);
    let path = "dir/a".as_bytes();
    let log = file_log(&mut trees, path, true, vec![(ids[0], path.into())], 10, soon()).unwrap();
    assert_eq!(Vec::from_iter(log.commits.iter().map(|one| one.commit.id.as_str())), [oldest]);
    assert!(reads.get() < 20, "{} reads", reads.get());
}
