//! Tests of `rev:` with tags that are not indexed, in queries without `repo:`.

use serde_json::json;

use crate::harness::{Git, Server};
use crate::mcp::Agent;
use crate::requests::wait_until;

/// Returns a server with `shop`, which has the tags `v1.0` and `v2.0`, and `blog`, which has only `v2.0`.
fn released() -> ([Git; 2], Server) {
    let shop = Git::with_files("shop", &[("limits.ini", b"retries = 3\n")]);
    shop.git(&["tag", "v1.0"]);
    shop.write("limits.ini", b"retries = 5\n");
    shop.commit("Retry more");
    shop.write("notes.txt", b"on retries\n");
    shop.commit("Explain");
    shop.git(&["tag", "v2.0"]);
    shop.write("limits.ini", b"retries = 8\n");
    shop.commit("Retry even more");
    let blog = Git::with_files("blog", &[("post.txt", b"retries\n")]);
    blog.git(&["tag", "v2.0"]);
    let server = Server::start();
    server.add_whole(&shop.url());
    server.add_whole(&blog.url());
    wait_until("the history is read", || {
        server.search("type:commit", "").json()["complete"] == true
    });
    ([shop, blog], server)
}

/// Returns the commits of a complete answer.
#[track_caller]
fn commits(server: &Server, query: &str) -> Vec<String> {
    let answer = server.search(query, "").json();
    assert_eq!(answer["complete"], true, "{query}: {answer}");
    let results = answer["results"].as_array().unwrap().iter();
    results.map(|one| one["commit"].as_str().unwrap().to_owned()).collect()
}

fn log(git: &Git, arguments: &[&str]) -> Vec<String> {
    git.git(&[&["log", "--format=%H"], arguments].concat()).lines().map(str::to_owned).collect()
}

#[test]
fn a_tag_is_searched_in_every_repository_that_has_it() {
    let ([shop, blog], server) = released();
    assert_eq!(commits(&server, "retries rev:v1.0"), log(&shop, &["v1.0"]));
    assert_eq!(commits(&server, "retries rev:tags/v1.0"), log(&shop, &["v1.0"]));
    assert_eq!(commits(&server, "retries rev:v2.0").len(), 3);

    // The new tag changes nothing in the index.
    blog.git(&["tag", "v1.0"]);
    assert_eq!(server.cli(&["repo", "sync", "owner/blog", "--wait"]).code, 0);
    assert_eq!(commits(&server, "retries rev:v1.0").len(), 2);
}

#[test]
fn a_range_has_the_commits_that_git_lists() {
    let ([shop, _blog], server) = released();
    for (query, arguments) in [
        ("type:commit rev:main -rev:v2.0", &["v2.0..main"][..]),
        ("type:commit rev:v1.0..v2.0", &["v1.0..v2.0"]),
        ("type:commit rev:v1.0..", &["v1.0.."]),
        ("type:diff rev:v1.0..v2.0 path:limits.ini", &["v1.0..v2.0", "--", "limits.ini"]),
    ] {
        assert_eq!(commits(&server, query), log(&shop, arguments), "{query}");
    }
    let unknown = server.search("type:commit rev:v0.9..v2.0", "").json();
    assert_eq!(unknown["results"], json!([]), "{unknown}");
    assert_eq!(unknown["skipped"][0]["items"], json!(["v0.9..v2.0"]), "{unknown}");

    server.search("retries rev:v1.0..v2.0", "").assert_problem(400, "not-supported-here");
    for range in ["v1.0...v2.0", "v1.*..v2.0", "v1.0..v2.0..main"] {
        server.search(&format!("type:commit rev:{range}"), "").assert_problem(400, "invalid-value");
    }
}

#[test]
fn a_glob_names_the_repositories_whose_tags_it_skips() {
    let (_gits, server) = released();
    let answer = server.search("retries rev:main:v1.*", "").json();
    assert_eq!(answer["complete"], false, "{answer}");
    assert_eq!(answer["skipped"][0]["items"], json!(["owner/shop"]), "{answer}");
    for glob in ["*", "ma*"] {
        assert_eq!(commits(&server, &format!("retries rev:{glob}")).len(), 3, "{glob}");
    }
}

#[test]
fn an_agent_never_gets_the_code_of_another_revision() {
    let (_gits, server) = released();
    let agent = Agent::over_http(&server, None);
    let search = |query: &str| agent.call("search", &json!({"query": query})).unwrap();
    let tagged = search("retries rev:v1.0");
    assert!(tagged.contains("retries = 3") && !tagged.contains("retries = 8"), "{tagged}");
    let mistyped = search("retries rev:mian");
    assert!(mistyped.contains("did you mean `main`?"), "{mistyped}");
    assert!(!mistyped.contains("limits.ini"), "{mistyped}");
}
