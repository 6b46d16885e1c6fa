//! The history by the owners of its files.

use crate::forges::succeeded;
use crate::harness::{Git, Server};

/// Returns the sorted results of a search of the history, each as its subject and its path.
#[track_caller]
fn found(server: &Server, query: &str) -> Vec<String> {
    let answer = server.search(query, "&mode=exact").json();
    assert_eq!(answer["complete"], true, "{query}: {answer}");
    let mut found = Vec::new();
    for result in answer["results"].as_array().unwrap() {
        let subject = result["change"]["subject"].as_str().unwrap();
        let path = result["path"].as_str().unwrap();
        found.push(format!("{subject} {path}").trim_end().to_owned());
    }
    found.sort();
    found
}

#[test]
fn the_present_owners_filter_commits_and_changes() {
    let git = Git::with_files("shop", &[("pay/card.txt", b"fee one\n")]);
    git.write("web/page.txt", b"fee two\n");
    git.write("pay/cash.txt", b"fee three\n");
    git.commit("both");
    git.git(&["tag", "v1"]);
    git.git(&["mv", "pay/cash.txt", "web/cash.txt"]);
    git.commit("move");
    git.write("CODEOWNERS", b"/pay/ @acme/pay\n/web/ @acme/web\n");
    git.commit("rules");
    let server = Server::start();
    server.add_whole(&git.url());
    let commits = |terms: &str| found(&server, &format!("type:commit {terms}"));
    assert_eq!(commits("file:has.owner(@acme/pay)"), ["both", "first", "move"]);
    assert_eq!(commits("file:has.owner(@acme/pay) -file:has.owner(@acme/web)"), ["first"]);
    assert_eq!(commits("-file:has.owner()"), ["rules"]);
    assert_eq!(commits("file:has.owner(@acme/web) repo:owner/shop rev:v1"), ["both"]);
    let changes = found(&server, "type:diff fee file:has.owner(@acme/pay)");
    assert_eq!(changes, ["both pay/cash.txt", "first pay/card.txt"]);

    git.write("CODEOWNERS", b"/web/ @acme/pay\n");
    git.commit("handover");
    succeeded(&server.cli(&["repo", "sync", "owner/shop", "--wait"]));
    let paths = server.paths("type:diff fee file:has.owner(@acme/pay)");
    assert_eq!(paths, ["owner/shop:web/page.txt"]);
}
