//! Tests of a connection to a real Gitea without a credential.

use serde_json::json;

use crate::access::{ADMINISTRATOR, Guarded};
use crate::account_links::Gitea;
use crate::credentials::PLAIN;
use crate::forges::soon;
use crate::harness::{Server, ServerOptions, escape};

/// Creates an organisation with public repositories, and returns its name and URL.
fn organisation(gitea: &Gitea, server: &Server, repositories: &[&str]) -> (String, String) {
    // Several runs may share the forge.
    let owner = format!("public-{}-{}", std::process::id(), server.address.port());
    gitea.call("POST", "orgs", &json!({"username": owner}));
    for name in repositories {
        let new = json!({"name": name, "auto_init": true, "description": "a plan"});
        gitea.call("POST", &format!("orgs/{owner}/repos"), &new);
        gitea.call("POST", &format!("repos/{owner}/{name}/issues"), &json!({"title": "A panic"}));
    }
    let url = format!("http://{}/{owner}", gitea.address);
    (owner, url)
}

#[test]
fn issues_are_read_and_repositories_that_are_no_longer_public_are_removed() {
    let gitea = Gitea::require();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    let (owner, url) = organisation(&gitea, &server, &["a", "b", "c", "d", "e"]);
    let call = |method: &str, path: &str, body| {
        gitea.call(method, &format!("repos/{owner}/{path}"), &body);
    };
    let connected = server.cli(&["connect", &url, "--issues", "--wait"]);
    assert_eq!(connected.code, 0, "{connected:?}");
    let sorted = |query: &str| {
        let mut paths = server.paths(query);
        paths.sort();
        paths
    };
    soon("all is found", || sorted("type:issue panic").len() == 5 && sorted("plan").len() == 5);

    call("DELETE", "a", json!({}));
    call("PATCH", "c", json!({"private": true}));
    call("DELETE", "e", json!({}));
    let synced = server.cli(&["connect", "sync", &url, "--wait"]);
    assert_eq!(synced.code, 0, "{synced:?}");
    let kept = |path: &str| ["b", "d"].map(|name| format!("{owner}/{name}:{path}"));
    soon("their code is gone", || sorted("plan") == kept("README.md"));
    soon("their issues are gone", || sorted("type:issue panic") == kept("issues/1"));
}

#[test]
fn repositories_are_private_while_their_owner_is_hidden() {
    let gitea = Gitea::require();
    let guarded = Guarded::start_with(&[PLAIN, "git.allow_private_addresses=true"]);
    let (owner, url) = organisation(&gitea, &guarded.server, &["a", "b"]);
    guarded
        .output(ADMINISTRATOR, &["connect", &url, "--issues", "--permissions", "forge", "--wait"]);
    let ann = guarded.token("default", "ann@example.com", "developer");
    let found = |token: &str, filter: &str| {
        ["plan", "type:issue panic"]
            .map(|query| guarded.found(token, &escape(&format!("{query} {filter}"))).len())
    };
    let make = |visibility: &str| {
        gitea.call("PATCH", &format!("orgs/{owner}"), &json!({"visibility": visibility}));
        guarded.cli(ADMINISTRATOR, &["connect", "sync", &url, "--wait"])
    };
    soon("all is public", || found(&ann, "is:public") == [2, 2]);

    let polled = make("private");
    assert!(polled.stderr.contains("it is not public"), "{polled:?}");
    soon("all is hidden", || found(&ann, "") == [0, 0]);
    soon("all is kept", || found(ADMINISTRATOR, "is:private") == [2, 2]);

    let polled = make("public");
    assert_eq!(polled.code, 0, "{polled:?}");
    soon("all is public again", || found(&ann, "is:public") == [2, 2]);
}

#[test]
fn a_repository_that_was_added_by_hand_stops_being_public() {
    let gitea = Gitea::require();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    let (owner, url) = organisation(&gitea, &server, &["a"]);
    let run = |arguments: &[&str]| {
        let ran = server.cli(arguments);
        assert_eq!(ran.code, 0, "{ran:?}");
    };
    run(&["repo", "add", &format!("{url}/a.git"), "--wait"]);
    run(&["connect", &url, "--wait"]);
    soon("it is public", || server.paths("plan is:public").len() == 1);

    gitea.call("PATCH", &format!("repos/{owner}/a"), &json!({"private": true}));
    run(&["connect", "sync", &url, "--wait"]);
    soon("it is private", || server.paths("plan is:private").len() == 1);
}
