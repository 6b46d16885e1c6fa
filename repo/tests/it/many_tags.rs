//! Tests that a push does no work for the revisions that it leaves unchanged.

use std::cell::Cell;
use std::fs;
use std::time::{Duration, Instant};

use aeterna_index::{CommitKey, RepositoryId};
use aeterna_repo::RepoManager;
use aeterna_repo::git::{LastChangesQuery, Tips, Trees, new_changes};
use gix::hash::ObjectId;
use sqlx::sqlite::SqlitePool;

use crate::history::{Files, import, write_commit};
use crate::remote::served;
use crate::support::{MirrorFolder, Node, Origin, TIMEOUT, add, git, paths, sync};

const GLOBS: [&str; 2] = ["HEAD", "tags/*"];

/// Returns a repository with `count` commits on `main`, each with an annotated tag.
fn tagged(count: usize) -> Origin {
    let origin = Origin::new();
    let mut stream = String::new();
    for number in 1..=count {
        let files = Files::from([("a", format!("version {number}\n"))]);
        write_commit(&mut stream, "main", number, (number > 1).then(|| number - 1), None, &files);
        stream +=
            &format!("tag v{number}\nfrom :{number}\ntagger T <t@example.org> 0 +0000\ndata 0\n");
    }
    import(origin.path(), &stream);
    origin.git(&["checkout", "-q", "-f", "main"]);
    origin
}

fn id_of(origin: &Origin, revision: &str) -> ObjectId {
    ObjectId::from_hex(origin.git(&["rev-parse", revision]).as_bytes()).unwrap()
}

#[test]
fn unchanged_tags_are_read_once() {
    let origin = tagged(70);
    let place = MirrorFolder::new();
    let globs = GLOBS.map(str::to_owned);
    let fetched = place.fetch(&origin.url(), &GLOBS).unwrap();
    let mirror = &fetched.mirror;
    let before = fetched.refs.select(&globs);
    let first = Tips::stored(mirror).updated(mirror, &mirror.objects(1).unwrap(), &before);
    let known: Vec<_> = before.iter().map(|one| first.get(&one.target).unwrap().commit).collect();
    assert_eq!(first.get(&id_of(&origin, "v9")).unwrap().commit, id_of(&origin, "v9^0"));

    // A merge of a branch that began before the newest tags.
    origin.git(&["checkout", "-q", "-b", "side", "v67"]);
    origin.write("b", b"side");
    origin.commit("side");
    origin.git(&["checkout", "-q", "main"]);
    origin.git(&["merge", "-q", "--no-edit", "side"]);
    let fetched = place.fetch(&origin.url(), &GLOBS).unwrap();
    let objects = fetched.mirror.objects(1 << 20).unwrap();
    let walk = |stored: &Tips| {
        let mut reader = objects.reader();
        let reads = Cell::new(0);
        // The walk asks before it reads a commit.
        let count = || reads.replace(reads.get() + 1) == usize::MAX;
        let tips = &[id_of(&origin, "main")];
        let wanted = LastChangesQuery { tips, known: &known, files: Vec::new(), limit: u64::MAX };
        let mut trees = Trees::new(&mut reader, usize::MAX, &count);
        let changes = new_changes(&mut trees, wanted, stored, &|_| {}).unwrap();
        ((changes.commits, changes.found), reads.get())
    };
    let (found, reads) = walk(&Tips::stored(mirror));
    let (wanted, all_reads) = walk(&Tips::default());
    assert_eq!((&found, found.0, found.1.len()), (&wanted, 2, 1));
    assert!(reads < 10 && all_reads > 70, "{reads} and {all_reads}");

    // In a pack of zeros, only stored tips are known.
    drop(objects);
    for entry in fs::read_dir(place.home().join("objects/pack")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "pack") {
            let mut bytes = fs::read(&path).unwrap();
            let end = bytes.len() - 20;
            bytes[12..end].fill(0);
            fs::write(path, bytes).unwrap();
        }
    }
    let objects = mirror.objects(1).unwrap();
    let tag = id_of(&origin, "v9");
    assert_eq!(Tips::stored(mirror).updated(mirror, &objects, &before).get(&tag), first.get(&tag));
    assert_eq!(Tips::default().updated(mirror, &objects, &before).get(&tag), None);
}

#[test]
fn a_fetch_leaves_unchanged_tags_alone() {
    let origin = tagged(210);
    let (_server, url) = served(&origin);
    let place = MirrorFolder::new();
    place.fetch(&url, &GLOBS).unwrap();
    origin.write("b", b"new");
    origin.commit("new");
    origin.git(&["tag", "-a", "-m", "new", "new"]);
    origin.git(&["tag", "old", "v3^0"]);
    origin.git(&["tag", "-d", "v5"]);
    for _ in ["with changes", "without"] {
        // A fetch that wrote this tag would fail.
        fs::create_dir_all(place.home().join("refs/tags")).unwrap();
        fs::write(place.home().join("refs/tags/v1.lock"), "").unwrap();
        let fetched = place.fetch(&url, &GLOBS).unwrap();
        assert_eq!(paths(&fetched, "HEAD"), ["a", "b"]);
        assert_eq!(paths(&fetched, "tags/new"), ["a", "b"]);
        assert_eq!(fetched.refs.default_branch().as_deref(), Some("main"));
        let tags = ["for-each-ref", "refs/tags"];
        assert_eq!(git(&place.home(), &tags), origin.git(&tags));
    }
    git(&place.home(), &["fsck", "--strict"]);
}

async fn history_is_read(manager: &RepoManager, id: RepositoryId) {
    let shard = manager.index().shard_of(id).unwrap();
    let deadline = Instant::now() + TIMEOUT;
    while manager.history_totals().pending > 0 || shard.history_pending(id) {
        assert!(Instant::now() < deadline, "the history is not read");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_records_only_the_revisions_that_it_changes() {
    let origin = tagged(70);
    let node = Node::new();
    origin.git(&["tag", "-d", "v11", "v12"]);
    let manager = node.open().await;
    manager.index_history(1_000);
    let id = add(&manager, &origin.url(), &GLOBS).await.id;
    history_is_read(&manager, id).await;
    let catalog = format!("sqlite://{}", node.data.path().join("catalog.db").display());
    let pool = SqlitePool::connect(&catalog).await.unwrap();
    let log = "CREATE TABLE written (name TEXT); \
        CREATE TRIGGER i AFTER INSERT ON codesearch_revisions BEGIN INSERT INTO written VALUES (new.name); END; \
        CREATE TRIGGER u AFTER UPDATE ON codesearch_revisions BEGIN INSERT INTO written VALUES (new.name); END; \
        CREATE TRIGGER d AFTER DELETE ON codesearch_revisions BEGIN INSERT INTO written VALUES (old.name); END";
    sqlx::raw_sql(log).execute(&pool).await.unwrap();

    origin.commit("tagged");
    origin.git(&["tag", "new"]);
    origin.commit("not tagged");
    origin.git(&["tag", "between", "v13~1"]);
    origin.git(&["tag", "renamed", "v5"]);
    origin.git(&["tag", "-d", "v5"]);
    assert_eq!(sync(&manager, id).await.revisions.len(), 71);
    let written = sqlx::query_scalar::<_, String>("SELECT name FROM written ORDER BY name");
    assert_eq!(
        written.fetch_all(&pool).await.unwrap(),
        ["between", "main", "new", "renamed", "v5"]
    );

    // A new revision gets its older commits from another one.
    history_is_read(&manager, id).await;
    let stored = manager.index().shard_of(id).unwrap().stored_commits(id).unwrap();
    let commits = origin.git(&["log", "--reverse", "--format=%H %ct", "main"]);
    let key = |line: &str| {
        let (hex, seconds) = line.split_once(' ').unwrap();
        CommitKey::new(
            ObjectId::from_hex(hex.as_bytes()).unwrap().as_bytes(),
            seconds.parse().unwrap(),
        )
    };
    let keys: Vec<CommitKey> = commits.lines().map(key).collect();
    for (name, count) in
        [("main", 72), ("new", 71), ("between", 12), ("renamed", 5), ("v5", 0), ("v9", 9)]
    {
        let held: Vec<bool> = keys.iter().map(|key| stored.holds(name, key)).collect();
        assert_eq!(held, Vec::from_iter((0..keys.len()).map(|number| number < count)), "{name}");
    }
    pool.close().await;
    manager.shutdown().await;
}
