//! Tests of first and repeated fetches from every kind of local repository.
#![allow(unsafe_code, reason = "a system call")]

use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;

use aeterna_repo::GitConfig;
use aeterna_repo::git::{GitError, Mirror, RefSnapshot};

use crate::support::{MirrorFolder, Origin, git, paths, test_git};

fn names(refs: &RefSnapshot, globs: &[&str]) -> Vec<String> {
    let globs: Vec<String> = globs.iter().map(|glob| (*glob).to_owned()).collect();
    refs.select(&globs).into_iter().map(|selected| selected.name).collect()
}

#[test]
fn a_fetch_adds_new_commits() {
    let origin = Origin::with_file("a.txt", "one");
    let place = MirrorFolder::new();
    let first = place.fetch(&origin.url(), &[]).unwrap();
    assert_eq!(paths(&first, "HEAD"), ["a.txt"]);
    assert_eq!(first.refs.default_branch().as_deref(), Some("main"));
    origin.write("b/c.txt", b"two");
    origin.commit("second");
    let second = place.fetch(&format!("file://{}", origin.url()), &[]).unwrap();
    assert_eq!(paths(&second, "HEAD"), ["a.txt", "b/c.txt"]);
}

#[test]
fn the_mirror_does_not_need_its_source() {
    let origin = Origin::with_file("a.txt", "one");
    origin.pack();
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &[]).unwrap();
    drop(origin);
    assert_eq!(paths(&fetched, "HEAD"), ["a.txt"]);
    assert_eq!(git(&place.home(), &["show", "HEAD:a.txt"]), "one");
    git(&place.home(), &["fsck", "--strict"]);
}

#[test]
fn globs_select_branches_and_tags() {
    let origin = Origin::with_file("a", "x");
    for branch in ["release/1", "release/2", "wip/x", "v1"] {
        origin.git(&["branch", branch]);
    }
    origin.git(&["tag", "v1"]);
    origin.git(&["tag", "-a", "v2", "-m", "annotated"]);
    let refs = MirrorFolder::new().fetch(&origin.url(), &[]).unwrap().refs;
    assert_eq!(names(&refs, &[]), ["main"]);
    assert_eq!(names(&refs, &["HEAD", "release/*"]), ["main", "release/1", "release/2"]);
    assert_eq!(names(&refs, &["*", "!wip/*"]), ["main", "release/1", "release/2", "v1"]);
    assert_eq!(names(&refs, &["tags/*"]), ["v1", "v2"]);
    assert_eq!(names(&refs, &["refs/tags/v2", "refs/heads/main"]), ["main", "v2"]);
    assert_eq!(names(&refs, &["v1", "tags/v1"]), ["tags/v1", "v1"], "one name for two revisions");
    assert!(names(&refs, &["nothing"]).is_empty());
}

#[test]
fn a_tag_leads_to_its_commit() {
    let origin = Origin::with_file("a", "x");
    origin.git(&["tag", "-a", "inner", "-m", "annotated"]);
    origin.git(&["tag", "-a", "outer", "inner", "-m", "a tag of a tag"]);
    origin.write("b", b"later");
    origin.commit("second");
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &["tags/outer"]).unwrap();
    assert_eq!(paths(&fetched, "tags/outer"), ["a"]);
}

#[test]
fn the_default_branch_follows_head() {
    let origin = Origin::with_file("a", "x");
    let place = MirrorFolder::new();
    place.fetch(&origin.url(), &[]).unwrap();
    origin.git(&["branch", "-m", "main", "trunk"]);
    let renamed = place.fetch(&origin.url(), &[]).unwrap();
    assert_eq!(renamed.refs.default_branch().as_deref(), Some("trunk"));
    assert_eq!(names(&renamed.refs, &["*"]), ["trunk"], "the old name is gone");
    origin.git(&["checkout", "-q", "--detach"]);
    let detached = place.fetch(&origin.url(), &[]).unwrap();
    assert_eq!(detached.refs.default_branch(), None);
    assert_eq!(names(&detached.refs, &[]), ["HEAD"]);
    assert_eq!(paths(&detached, "HEAD"), ["a"]);
}

#[test]
fn an_empty_repository_is_no_error() {
    let origin = Origin::new();
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &["*"]).unwrap();
    assert_eq!(fetched.refs.default_branch(), None);
    assert!(names(&fetched.refs, &["HEAD", "*"]).is_empty());
    origin.write("a", b"x");
    origin.commit("first");
    let fetched = place.fetch(&origin.url(), &[]).unwrap();
    assert_eq!(paths(&fetched, "HEAD"), ["a"]);
}

#[test]
fn history_may_be_rewritten_deleted_and_replaced() {
    let origin = Origin::with_file("old.txt", "old");
    origin.git(&["branch", "gone"]);
    let place = MirrorFolder::new();
    place.fetch(&origin.url(), &["*"]).unwrap();
    origin.git(&["branch", "-D", "gone"]);
    origin.git(&["checkout", "-q", "--orphan", "fresh"]);
    origin.git(&["rm", "-q", "-rf", "."]);
    origin.write("new.txt", b"new");
    origin.commit("unrelated");
    origin.git(&["branch", "-M", "fresh", "main"]);
    let fetched = place.fetch(&origin.url(), &["*"]).unwrap();
    assert_eq!(names(&fetched.refs, &["*"]), ["main"]);
    assert_eq!(paths(&fetched, "main"), ["new.txt"]);
}

#[test]
fn another_object_format_makes_another_mirror() {
    let origin = Origin::with_file("a", "x");
    let place = MirrorFolder::new();
    place.fetch(&origin.url(), &[]).unwrap();
    fs::remove_dir_all(origin.path().join(".git")).unwrap();
    origin.git(&["init", "-q", "-b", "main", "--object-format=sha256"]);
    origin.commit("again");
    let fetched = place.fetch(&origin.url(), &[]).unwrap();
    assert_eq!(fetched.mirror.hash(), gix_hash_sha256(&fetched.mirror));
    let listed = crate::support::listed(&fetched, "HEAD");
    assert_eq!(listed[0].1.as_bytes().len(), 32);
}

fn gix_hash_sha256(mirror: &Mirror) -> gix::hash::Kind {
    assert!(fs::read_to_string(mirror.path().join("config")).unwrap().contains("sha256"));
    gix::hash::Kind::Sha256
}

#[test]
fn sha256_repositories_are_read() {
    let origin = Origin::with_format("sha256");
    origin.write("dir/a", b"x");
    origin.commit("loose");
    origin.pack();
    origin.write("dir/b", b"y");
    origin.commit("and packed");
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &[]).unwrap();
    assert_eq!(paths(&fetched, "HEAD"), ["dir/a", "dir/b"]);
}

#[test]
fn shallow_clones_and_alternates_are_read() {
    let origin = Origin::with_file("a", "x");
    origin.write("b", b"y");
    origin.commit("second");
    origin.git(&[
        "clone",
        "-q",
        "--bare",
        "--depth=1",
        &format!("file://{}", origin.url()),
        "shallow.git",
    ]);
    let shallow = origin.path().join("shallow.git");
    let place = MirrorFolder::new();
    let fetched = place.fetch(shallow.to_str().unwrap(), &[]).unwrap();
    assert_eq!(paths(&fetched, "HEAD"), ["a", "b"]);
    assert!(
        fetched.notices.iter().any(|notice| notice.contains("shallow")),
        "{:?}",
        fetched.notices
    );

    origin.git(&["clone", "-q", "--bare", "--shared", ".", "shared.git"]);
    let shared = origin.path().join("shared.git");
    assert!(shared.join("objects/info/alternates").exists());
    let place = MirrorFolder::new();
    let fetched = place.fetch(shared.to_str().unwrap(), &[]).unwrap();
    assert_eq!(paths(&fetched, "HEAD"), ["a", "b"]);
    assert!(!fetched.mirror.path().join("objects/info/alternates").exists());
}

#[test]
fn linked_working_trees_are_read() {
    let origin = Origin::with_file("a", "x");
    origin.git(&["worktree", "add", "-q", "-b", "side", "linked"]);
    let linked = origin.path().join("linked");
    fs::write(linked.join("side.txt"), "x").unwrap();
    git(&linked, &["add", "-A"]);
    git(&linked, &["commit", "-q", "-m", "side"]);
    let place = MirrorFolder::new();
    let fetched = place.fetch(linked.to_str().unwrap(), &[]).unwrap();
    assert_eq!(fetched.refs.default_branch().as_deref(), Some("side"));
    assert_eq!(paths(&fetched, "HEAD"), ["a", "side.txt"]);
}

#[test]
fn a_working_tree_causes_a_notice() {
    let origin = Origin::with_file("a", "x");
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &[]).unwrap();
    assert!(fetched.notices.iter().any(|notice| notice.contains("only commits")));
}

#[test]
fn objects_repacked_by_the_source_are_pruned() {
    let origin = Origin::with_file("a", "x");
    let place = MirrorFolder::new();
    place.fetch(&origin.url(), &[]).unwrap();
    for number in 0..3 {
        origin.write(&format!("file{number}"), b"more");
        origin.commit("more");
        origin.pack();
        origin.git(&["prune-packed"]);
        let fetched = place.fetch(&origin.url(), &[]).unwrap();
        fetched.prune().unwrap();
        assert_eq!(paths(&fetched, "HEAD").len(), number + 2);
        assert_eq!(fetched.mirror.objects(1).unwrap().pack_count(), 1);
    }
}

#[test]
fn links_in_a_source_are_not_followed() {
    let origin = Origin::with_file("a", "x");
    let secret = origin.path().join("secret");
    fs::write(&secret, "not an object").unwrap();
    let objects = origin.path().join(".git/objects");
    let name = "aa".repeat(19);
    fs::create_dir_all(objects.join("aa")).unwrap();
    std::os::unix::fs::symlink(&secret, objects.join("aa").join(&name)).unwrap();
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &[]).unwrap();
    assert!(!fetched.mirror.path().join("objects/aa").join(&name).exists());
}

#[test]
fn hooks_and_commands_of_a_source_are_not_run() {
    let origin = Origin::with_file("a", "x");
    let mark = origin.path().join("ran");
    let script = origin.path().join("script");
    fs::write(&script, format!("#!/bin/sh\ntouch {}\n", mark.display())).unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    let script = script.to_str().unwrap();
    for key in
        ["core.fsmonitor", "core.sshCommand", "uploadpack.packObjectsHook", "filter.x.smudge"]
    {
        origin.git(&["config", key, script]);
    }
    for hook in ["post-checkout", "reference-transaction", "post-rewrite"] {
        fs::copy(script, origin.path().join(".git/hooks").join(hook)).unwrap();
    }
    origin.write(".gitattributes", b"* filter=x\n");
    fs::write(origin.path().join(".git/info/attributes"), "* filter=x\n").unwrap();
    let place = MirrorFolder::new();
    let fetched = place.fetch(&origin.url(), &["*"]).unwrap();
    assert_eq!(paths(&fetched, "HEAD"), ["a"]);
    assert!(!mark.exists(), "something of the repository was run");
}

#[test]
fn fetch_limits_are_enforced() {
    let origin = Origin::new();
    let noise: Vec<u8> =
        (0..200_000u32).flat_map(|n| (n.wrapping_mul(2_654_435_761)).to_le_bytes()).collect();
    origin.write("big", &noise);
    origin.commit("big");
    let place = MirrorFolder::new();
    let config = GitConfig { max_repository_bytes: 100_000, ..test_git() };
    let error = place.fetch_with(&origin.url(), &[], &config).unwrap_err();
    assert!(matches!(error, GitError::TooLarge { limit: 100_000, .. }), "{error}");
    assert!(!place.home().exists());
}

#[test]
fn folders_without_a_repository_have_distinct_errors() {
    let folder = tempfile::TempDir::new().unwrap();
    let error = MirrorFolder::new().fetch(folder.path().to_str().unwrap(), &[]).unwrap_err();
    assert_eq!(error.code(), "not-a-git-repository");
    fs::create_dir_all(folder.path().join(".git/objects")).unwrap();
    fs::write(folder.path().join(".git/HEAD"), "nonsense\0").unwrap();
    let error = MirrorFolder::new().fetch(folder.path().to_str().unwrap(), &[]).unwrap_err();
    assert_eq!(error.code(), "not-a-git-repository");
}

/// Runs a function without root's right to read every file, on this thread only.
fn without_privileges<T>(work: impl FnOnce() -> T) -> T {
    // SAFETY: `setfsuid` takes no pointers. It has no effect for an unprivileged user.
    let before = unsafe { libc::setfsuid(65534) };
    let result = work();
    // SAFETY: as above.
    unsafe { libc::setfsuid(u32::try_from(before).unwrap()) };
    result
}

#[test]
fn files_that_may_not_be_read_are_named() {
    let origin = Origin::with_file("a", "x");
    origin.git(&["branch", "side"]);
    origin.git(&["pack-refs", "--all"]);
    origin.pack();
    let place = MirrorFolder::new();
    let allow = |path: &std::path::Path, mode: u32| {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    };
    allow(origin.path(), 0o755);
    allow(place.folder.path(), 0o777);
    for name in [".git/packed-refs", ".git/HEAD", ".git/objects", ".git/objects/pack", ".git"] {
        let path = origin.path().join(name);
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        allow(&path, 0);
        let fetched = without_privileges(|| place.fetch(&origin.url(), &[]));
        allow(&path, mode);
        let error = fetched.unwrap_err();
        assert_eq!(error.code(), "repository-not-readable", "{name}: {error}");
        let text = error.to_string();
        assert!(text.contains("ermission denied") && text.contains("read access"), "{text}");
    }
}

#[test]
fn a_missing_reftable_is_an_error() {
    let origin = Origin::with_file("a", "x");
    let config = "[core]\nrepositoryformatversion = 1\n[extensions]\nrefStorage = reftable\n";
    fs::write(origin.path().join(".git/config"), config).unwrap();
    // Git writes this placeholder HEAD for programs that do not support the ref format.
    fs::write(origin.path().join(".git/HEAD"), "ref: refs/heads/.invalid\n").unwrap();
    let error = MirrorFolder::new().fetch(&origin.url(), &[]).unwrap_err();
    assert_eq!(error.code(), "repository-not-readable", "{error}");
    let text = error.to_string();
    assert!(text.contains("reftable"), "{text}");
}

#[test]
fn leftovers_of_an_interrupted_fetch_are_ignored() {
    let origin = Origin::with_file("a", "x");
    origin.pack();
    let place = MirrorFolder::new();
    let temporary = place.folder.path().join("tmp-mirror/objects/pack");
    fs::create_dir_all(&temporary).unwrap();
    fs::write(temporary.join("pack-half.pack"), "PACK").unwrap();
    let fetched = place.fetch(&origin.url(), &[]).unwrap();
    let packs = fetched.mirror.path().join("objects/pack");
    fs::write(packs.join("copying"), "half a pack").unwrap();
    fs::write(packs.join("pack-0123.pack"), "PACK").unwrap();
    let fetched = place.fetch(&origin.url(), &[]).unwrap();
    let left = fs::read_dir(&packs).unwrap().map(|entry| entry.unwrap().file_name());
    let odd: Vec<_> = left
        .filter(|name| {
            let name = name.as_bytes();
            name == b"copying" || name == b"pack-0123.pack"
        })
        .collect();
    assert!(odd.is_empty(), "{odd:?}");
    assert_eq!(paths(&fetched, "HEAD"), ["a"]);
}
