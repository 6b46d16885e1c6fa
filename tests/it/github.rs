//! Tests of GitHub's issues, and of its sign-in. The answers have the fields and headers of its REST API description,
//! version 2022-11-28.

mod model;
mod sign_in;

use aws_lc_rs::hmac;
use serde_json::{Value, json};

use crate::credentials::PLAIN;
use crate::forges::{Forge, soon, succeeded};
use crate::harness::{ApiHost, Request, Server, ServerOptions};

pub(crate) const ISSUES: &str = "/api/v3/repos/acme/app/issues";
const NEXT: &str =
    r#"Link: <https://api.github.com/repositories/1/issues?after=Y3Vyc29y>; rel="next""#;

pub(crate) fn issue(number: u32, title: &str) -> Value {
    json!({
        "number": number, "title": title, "body": null, "state": "open", "user": {"login": "ann"}, "labels": [],
        "html_url": format!("https://github.com/acme/app/issues/{number}"), "comments": 0,
        "created_at": "2026-01-02T03:04:05Z", "updated_at": "2026-01-02T03:04:05Z",
    })
}

/// Starts a server that is connected to an organisation with one repository and its issues.
pub(crate) fn connected(api: &ApiHost) -> (Forge, Server) {
    let git = Forge::start();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    git.add_credential(&server, "");
    let repository = json!({
        "id": 1, "full_name": "acme/app", "clone_url": git.host.url("app/.git"), "private": false, "fork": false,
        "pushed_at": "2026-01-01T00:00:00Z",
    });
    let organisation = json!({"login": "acme", "type": "Organization"});
    api.set_answer("/api/v3/users/acme", 200, "", organisation);
    api.set_answer("/api/v3/orgs/acme/repos", 200, "", json!([repository]));
    api.set_answer("/api/v3/repositories/1", 200, "", repository);
    let connect = ["connect", &api.url("acme"), "--kind", "github", "--issues", "--wait"];
    succeeded(&server.cli(&connect));
    (git, server)
}

/// Sends a webhook message about an issue, with GitHub's signature header.
pub(crate) fn send_webhook(server: &Server, api: &ApiHost, body: &str) {
    let shown = server.cli(&["connect", "show", &api.url("acme"), "--json"]);
    let shown: Value = serde_json::from_str(succeeded(&shown)).unwrap();
    let text = |name: &str| shown["webhook"][name].as_str().unwrap();
    let key = hmac::Key::new(hmac::HMAC_SHA256, text("secret").as_bytes());
    let proof = hmac::sign(&key, body.as_bytes());
    let proof: String = proof.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let request = Request::new("POST", text("path")).header("X-GitHub-Event", "issues");
    let request = request.header("X-Hub-Signature-256", &format!("sha256={proof}"));
    assert_eq!(request.body("application/json", body.as_bytes()).send(server.address).status, 202);
}

#[test]
fn issues_of_a_long_list_come_and_go() {
    let api = ApiHost::start();
    // The pages do not contain the total, and requests with page numbers are refused.
    api.set_answer(ISSUES, 200, NEXT, json!([issue(9, "Panic in the parser")]));
    api.set_answer(
        &format!("{ISSUES}?after=Y3Vyc29y"),
        200,
        "",
        json!([issue(2, "Panic at the start")]),
    );
    api.set_answer(&format!("{ISSUES}?state=all&per_page=100&page=2"), 422, "", json!({}));
    let (_git, server) = connected(&api);
    let found = || {
        let mut found = server.paths("type:issue panic");
        found.sort();
        found
    };
    soon("both are found", || found() == ["acme/app:issues/2", "acme/app:issues/9"]);

    // One issue is deleted, and GitHub sends a message about another one.
    api.set_answer(&format!("{ISSUES}?after=Y3Vyc29y"), 200, "", json!([]));
    api.set_answer(&format!("{ISSUES}/2"), 410, "", json!({"message": "This issue was deleted"}));
    send_webhook(&server, &api, r#"{"action":"opened","repository":{"id":1}}"#);
    soon("the deleted one is gone", || found() == ["acme/app:issues/9"]);
}

#[test]
fn a_transferred_issue_is_removed_after_its_webhook() {
    let api = ApiHost::start();
    api.set_answer(
        ISSUES,
        200,
        "",
        json!([issue(9, "Panic in the parser"), issue(8, "Another panic")]),
    );
    let (_git, server) = connected(&api);
    soon("both are found", || server.paths("type:issue panic").len() == 2);
    api.set_answer(ISSUES, 200, "", json!([issue(8, "Another panic")]));
    let moved = "Location: https://api.github.com/repositories/7/issues/1";
    api.set_answer(&format!("{ISSUES}/9"), 301, moved, json!({"message": "Moved Permanently"}));
    send_webhook(
        &server,
        &api,
        r#"{"action":"transferred","issue":{"number":9},"repository":{"id":1}}"#,
    );
    soon("it is gone", || server.paths("type:issue panic") == ["acme/app:issues/8"]);
}
