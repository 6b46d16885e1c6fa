//! Compares searches with `git grep --recurse-submodules`.

use super::{Family, assert_says};
use crate::harness::{Cluster, Ran, Reply, Server, escape};

/// Each query, with the arguments of `git grep` that mean the same.
const QUERIES: &[(&str, &[&str])] = &[
    ("needle submodules:yes", &["needle"]),
    ("/needle_[dtu]/ submodules:yes", &["needle_[dtu]"]),
    ("needle submodules:yes lang:python", &["needle", "--", "*.py"]),
    ("needle submodules:yes path:*.c", &["needle", "--", "*.c"]),
    ("needle submodules:yes path:^src/", &["needle", "--", "src"]),
    ("needle submodules:yes -path:^third/", &["needle", "--", ":!third"]),
    ("needle path:third/lib/", &["needle", "--", "third/lib"]),
    ("needle path:third/lib/ path:*.c lang:c", &["needle", "--", "third/lib/*.c"]),
    ("needle path:third/lib/src/lib.c", &["needle", "--", "third/lib/src/lib.c"]),
    ("needle path:third/lib/ext/deep/", &["needle", "--", "third/lib/ext/deep"]),
    ("needle", &["--no-recurse-submodules", "needle"]),
];

fn sorted(text: &str) -> Vec<String> {
    let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
    lines.sort();
    lines
}

fn grep(family: &Family, option: &str, arguments: &[&str]) -> Vec<String> {
    sorted(&family.git("clone", &[&["grep", "--recurse-submodules", option], arguments].concat()))
}

/// Returns the paths of the results on all pages, as seen from the parent.
fn paged(query: &str, search: &dyn Fn(&str, &str) -> Reply) -> Vec<String> {
    let mut paths = String::new();
    let mut cursor = String::new();
    for _ in 0..20 {
        let page = search(query, &format!("&pageSize=3{cursor}")).json();
        assert_eq!(page["complete"], true, "{query}: {page}");
        for result in page["results"].as_array().unwrap() {
            let folder = result["submodule"]["path"].as_str().map(|path| format!("{path}/"));
            paths +=
                &format!("{}{}\n", folder.unwrap_or_default(), result["path"].as_str().unwrap());
        }
        let Some(next) = page["nextCursor"].as_str() else { return sorted(&paths) };
        cursor = format!("&cursor={}", escape(next));
    }
    panic!("{query} has no last page");
}

fn assert_like_git(
    family: &Family,
    name: &str,
    branch: &str,
    cli: &dyn Fn(&[&str]) -> Ran,
    search: &dyn Fn(&str, &str) -> Reply,
) {
    family.git("clone", &["checkout", "-q", "--recurse-submodules", branch]);
    let query = format!("repo:{name} rev:{branch} needle submodules:yes select:repo");
    let listed = &search(&query, "").json()["results"];
    assert!(listed[0]["repository"] == name && listed[1].is_null(), "{listed}");
    assert_eq!(listed[0]["matchCount"], grep(family, "-l", &["needle"]).len());
    for (query, arguments) in QUERIES {
        let query = format!("repo:{name} rev:{branch} {query}");
        let ran = cli(&["search", &query, "--require-complete"]);
        assert_says(&ran, 0, &[]);
        let lines = ran.stdout.replace(&format!("{name}@next:"), "");
        let lines = lines.replace(&format!("{name}:"), "");
        assert_eq!(sorted(&lines), grep(family, "-n", arguments), "{query}");
        assert_eq!(paged(&query, search), grep(family, "-l", arguments), "{query}");
    }
}

#[test]
fn searches_of_each_branch_equal_git_grep() {
    let family = Family::nested();
    let server = Server::start();
    let added = server.cli(&["repo", "add", &family.path("app"), "--branch", "*", "--submodules"]);
    assert_says(&added, 0, &[]);
    let search = |query: &str, rest: &str| server.search(query, rest);
    for branch in ["main", "next"] {
        assert_like_git(&family, "acme/app", branch, &|words| server.cli(words), &search);
    }

    family.git("app", &["merge", "-q", "next"]);
    assert_says(&server.cli(&["repo", "sync", "acme/app", "--wait"]), 0, &[]);
    let query = "repo:acme/app submodules:yes needle";
    assert_eq!(paged(query, &search), grep(&family, "-l", &["needle"]));

    assert_says(&server.cli(&["repo", "rm", "acme/deep"]), 0, &[]);
    let answer = search(query, "").json();
    assert_eq!(answer["complete"], false);
    assert!(answer["skipped"].to_string().contains("third/lib/ext/deep"), "{answer}");
    assert!(!answer["results"].to_string().contains("needle_deep"), "{answer}");
}

#[test]
fn a_recursive_clone_is_searched_without_its_remotes() {
    let family = Family::nested();
    let server = Server::start();
    for name in ["app", "lib", "deep"] {
        std::fs::remove_dir_all(family.path(name)).unwrap();
    }
    assert_says(&server.cli(&["repo", "add", &family.path("clone"), "--submodules"]), 0, &[]);
    let search = |query: &str, rest: &str| server.search(query, rest);
    assert_like_git(&family, "acme/clone", "main", &|words| server.cli(words), &search);
}

#[test]
fn searches_of_a_cluster_equal_git_grep() {
    let patient = ["cluster.heartbeat_timeout_seconds=600", "cluster.peer_timeout_ms=600000"];
    let family = Family::nested();
    let cluster = Cluster::start(3, &patient);
    cluster.all_settled();
    let add = ["repo", "add", &family.path("app"), "--branch", "*", "--submodules"];
    assert_says(&cluster.cli(0, &add), 0, &[]);
    let owner = cluster.owner_of(0, "acme/app");
    for (node, branch) in [(owner, "main"), ((owner + 1) % 3, "next")] {
        let search = |query: &str, rest: &str| cluster.search((node + 1) % 3, query, rest);
        assert_like_git(&family, "acme/app", branch, &|words| cluster.cli(node, words), &search);
    }
}

#[test]
fn all_parts_of_a_large_submodule_are_searched() {
    let settings = [
        "cluster.heartbeat_timeout_seconds=600",
        "cluster.peer_timeout_ms=600000",
        "cluster.part_bytes=1024",
    ];
    let family = Family::new();
    let cluster = Cluster::start(2, &settings);
    let files = Vec::from_iter((10..30).map(|n| (format!("{n}.c"), format!("needle {n:120}\n"))));
    let files = Vec::from_iter(files.iter().map(|(path, text)| (path.as_str(), text.as_str())));
    family.commit("lib", &files[1..]);
    // Each part must fetch the commit into its own mirror.
    family.git("lib", &["checkout", "-q", "-b", "release"]);
    let pinned = family.commit("lib", &files[..1]);
    family.git("lib", &["checkout", "-q", "main"]);
    family.commit("app", &[("main.c", "int main;\n")]);
    family.pin("app", "lib", "../lib", &pinned);
    cluster.all_settled();
    assert_says(&cluster.cli(0, &["repo", "add", &family.path("app"), "--submodules"]), 0, &[]);
    let lib = cluster.get(0, "/api/v1/repos/acme%2Flib").json();
    assert!(lib["parts"].as_array().unwrap().len() > 1, "{lib}");

    let query = "repo:acme/app submodules:yes needle";
    cluster.wait_until("all parts are searched", || {
        let answer = cluster.search(1, query, "").json();
        answer["complete"] == true && answer["results"].as_array().unwrap().len() == files.len()
    });
}
