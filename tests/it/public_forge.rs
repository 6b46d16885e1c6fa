//! Tests of a connection to a real Gitea without a credential.

use serde_json::json;

use crate::account_links::Gitea;
use crate::credentials::PLAIN;
use crate::forges::soon;
use crate::harness::{Server, ServerOptions};

#[test]
fn issues_are_read_and_repositories_that_are_no_longer_public_are_removed() {
    let gitea = Gitea::require();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    // Several runs may share the server.
    let owner = format!("public-{}-{}", std::process::id(), server.address.port());
    let call = |method: &str, path: &str, body| {
        gitea.call(method, &format!("repos/{owner}/{path}"), &body);
    };
    gitea.call("POST", "orgs", &json!({"username": owner}));
    for name in ["a", "b", "c", "d", "e"] {
        let new = json!({"name": name, "auto_init": true, "description": "a plan"});
        gitea.call("POST", &format!("orgs/{owner}/repos"), &new);
        call("POST", &format!("{name}/issues"), json!({"title": "A panic"}));
    }
    let url = format!("http://{}/{owner}", gitea.address);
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
