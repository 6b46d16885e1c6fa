//! Tests of changes that an alert could overlook: first pushes, large files and long lines.

use serde_json::{Value, json};

use super::create;
use crate::credentials::PLAIN;
use crate::forges::{Forge, soon, succeeded};
use crate::harness::{Git, Server, ServerOptions};
use crate::pull_requests::{events, lines};

fn push(server: &Server, git: &Git, path: &str, text: &str) {
    git.write(path, text.as_bytes());
    git.commit(path);
    succeeded(&server.cli(&["repo", "sync", "owner/app", "--wait"]));
}

/// Copies the forge's repository under another name, and returns the copy's description.
fn copy(forge: &Forge, id: u32, name: &str) -> Value {
    forge.git.git(&["clone", "-q", ".", &format!("../{name}")]);
    let mut listed = forge.repository(id, &format!("acme/{name}"));
    listed["clone_url"] = json!(forge.host.url(&format!("{name}/.git")));
    listed
}

#[test]
fn a_repository_that_comes_after_the_first_listing_is_a_push() {
    let forge = Forge::start();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    create(&server, &json!({"name": "plans", "query": "content:private"}));
    let old = forge.repository(1, "acme/app");
    let mut empty = copy(&forge, 2, "empty");
    empty["empty"] = json!(true);
    forge.has(&[old.clone(), empty.clone()]);
    forge.add_credential(&server, "");
    succeeded(&server.cli(&["connect", &forge.url(), "--wait"]));
    soon("the first listing is indexed", || server.paths("content:private").len() == 1);

    empty["empty"] = json!(false);
    forge.has(&[old, empty, copy(&forge, 3, "new")]);
    succeeded(&server.cli(&["connect", "sync", &forge.url(), "--wait"]));
    let events = events(server.address, "plans", 2);
    let mut names: Vec<_> = events.iter().map(|event| event["repository"].as_str()).collect();
    names.sort_unstable();
    assert_eq!(names, [Some("acme/empty"), Some("acme/new")]);
    assert_eq!(lines(&events), ["plan.txt:1:a private plan"; 2]);
}

#[test]
fn a_large_change_cuts_the_alerts_that_it_may_concern() {
    let server = Server::start_with(&ServerOptions::set(&["indexing.max_file_bytes=1024"]));
    let git = Git::with_files("app", &[("a.txt", b"hay\n")]);
    server.add(&git.url());
    create(&server, &json!({"name": "code", "query": "needle"}));
    create(&server, &json!({"name": "diffs", "query": "type:diff needle"}));
    create(&server, &json!({"name": "texts", "query": "needle path:*.txt"}));
    push(&server, &git, "app.min.js", &"hay();".repeat(10_000));
    for alert in ["code", "diffs"] {
        let event = &events(server.address, alert, 1)[0];
        assert!(event["cut"].as_str().is_some_and(|cut| cut.contains("too large")), "{event}");
    }
    events(server.address, "texts", 0);
}

#[test]
fn each_match_of_a_long_line_is_compared() {
    let server = Server::start();
    let first = format!("needle-one {}", "hä ".repeat(2_000));
    let git = Git::with_files("app", &[("app.js", first.as_bytes())]);
    server.add(&git.url());
    create(&server, &json!({"name": "code", "query": "needle"}));
    create(&server, &json!({"name": "diffs", "query": "type:diff added:needle"}));
    push(&server, &git, "app.js", &format!("{first} needle-two"));
    let code = lines(&events(server.address, "code", 1));
    assert!(code.len() == 1 && code[0].ends_with("needle-two"), "{code:?}");
    let diffs = lines(&events(server.address, "diffs", 1));
    assert!(diffs.len() == 2 && diffs[1].ends_with("needle-two"), "{diffs:?}");
}
