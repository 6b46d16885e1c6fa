//! Tests of error codes that programs rely on, and of limits from settings.

use serde_json::{Value, json};

use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::harness::{ApiHost, Git, Reply, Request, Server, ServerOptions};

const NONE: &str = "01900000-0000-7000-8000-000000000000";

/// Method, target, body, status and code.
type Case = (&'static str, String, Value, u16, &'static str);

#[track_caller]
pub(crate) fn assert_advice(reply: &Reply, status: u16, code: &str, advice: &str) {
    let problem = reply.assert_problem(status, code);
    assert!(problem["detail"].as_str().unwrap().contains(advice), "not `{advice}`: {problem}");
}

fn check(cases: Vec<Case>, send: impl Fn(Request) -> Reply) {
    for (method, target, body, status, code) in cases {
        let mut request = Request::new(method, &target);
        if !body.is_null() {
            request = request.json(&body);
        }
        let reply = send(request);
        assert_eq!(
            (reply.status, reply.json()["code"].as_str()),
            (status, Some(code)),
            "{method} {target} {body}: {}",
            reply.text()
        );
    }
}

#[test]
fn a_server_without_access_control_names_what_it_lacks() {
    let server = Server::start();
    let target = |path: &str| path.replace("NONE", NONE);
    let cases = vec![
        ("POST", target("/api/v1/tokens"), json!({"description": "x"}), 409, "no-access-control"),
        ("POST", target("/api/v1/sign-out"), json!({"principal": "x"}), 409, "no-access-control"),
        ("POST", target("/api/v1/login"), Value::Null, 409, "no-identity-provider"),
        ("DELETE", target("/v1/policies/none"), Value::Null, 409, "policies-not-stored"),
        ("GET", target("/api/v1/cluster/nodes"), Value::Null, 404, "no-cluster"),
        ("GET", target("/api/v1/connections/NONE"), Value::Null, 404, "connection-not-found"),
        ("GET", target("/api/v1/requests/NONE"), Value::Null, 404, "request-not-found"),
        ("DELETE", target("/api/v1/credentials/NONE"), Value::Null, 404, "credential-not-found"),
        ("POST", target("/hooks/github/NONE"), json!({}), 401, "webhook-not-signed"),
        (
            "POST",
            target("/api/v1/connections"),
            json!({"url": "https://127.0.0.1:1/x", "kind": "gitea"}),
            422,
            "forge-not-connected",
        ),
    ];
    check(cases, |request| request.send(server.address));
}

#[test]
fn a_server_with_access_control_names_what_is_wrong() {
    let guarded = Guarded::start();
    let [ann, ben] = ["ann", "ben"].map(|name| guarded.token("default", name, "developer"));
    let wanted = json!({"url": "https://example.com/a/b", "reason": "x"});
    let requested =
        signed("POST", "/api/v1/requests", &ann).json(&wanted).send(guarded.server.address);
    assert_eq!(requested.status, 201, "{}", requested.text());
    signed("POST", "/api/v1/requests", &ben)
        .json(&wanted)
        .send(guarded.server.address)
        .assert_problem(409, "already-requested");

    let documents = json!({"documents": {"a": "permit("}});
    let long = json!({"description": "x".repeat(201)});
    let cases = vec![
        ("POST", "/api/v1/tokens".into(), long, 400, "invalid-token"),
        ("PUT", "/api/v1/policies".into(), documents, 400, "invalid-policies"),
        ("GET", "/api/v1/policies?version=99".into(), Value::Null, 404, "no-such-version"),
        ("DELETE", "/v1/policies/none".into(), Value::Null, 404, "no-such-document"),
        ("PUT", "/v1/data".into(), json!([{"uid": 1}]), 400, "entities-not-supported"),
        ("DELETE", format!("/api/v1/tokens/{NONE}"), Value::Null, 404, "token-not-found"),
    ];
    let authorization = format!("Bearer {ADMINISTRATOR}");
    check(cases, |request| {
        request.header("Authorization", &authorization).send(guarded.server.address)
    });
    Request::new("GET", "/opensearch.xml")
        .header("Host", "localhost:port")
        .send(guarded.server.address)
        .assert_problem(400, "no-public-url");
}

#[test]
fn a_refused_change_says_what_to_do() {
    let guarded = Guarded::start();
    let send = |method: &str, target: &str, body: &Value| {
        signed(method, target, ADMINISTRATOR).json(body).send(guarded.server.address)
    };
    let add_credential = |secret: &str| {
        let body = json!({"prefix": "git.example.com/team", "secret": {"value": secret}});
        send("POST", "/api/v1/credentials", &body)
    };
    assert_advice(&add_credential("one\ntwo"), 400, "invalid-credential", "expected a password");
    assert_eq!(add_credential("one").status, 201);
    assert_advice(&add_credential("two"), 409, "credential-exists", "aeterna credential rotate");

    let policy = r#"permit (principal in Aeterna::Role::"auditor", action, resource);"#;
    let outdated = json!({"documents": {"own.cedar": policy}, "replaces": 99});
    let reply = send("PUT", "/api/v1/policies", &outdated);
    assert_advice(&reply, 409, "policy-conflict", "read them again");

    let form = Request::new("POST", "/sign-in").body("application/x-www-form-urlencoded", b"to=/");
    assert_advice(&form.send(guarded.server.address), 422, "invalid-form", "missing field `token`");
}

#[test]
fn a_refused_query_says_how_to_correct_it() {
    let git = Git::with_files("shop", &[("a.txt", b"needle\n")]);
    let server = Server::start();
    server.add(&git.url());
    let deep = format!("{}x", "NOT ".repeat(200));
    for (query, code, advice) in [
        (deep.as_str(), "query-too-deep", "put them in quotes"),
        (r"/(\w{900}){900}/", "regex-too-large", "lower its repetition counts"),
        ("needle -case:auto", "misplaced", "write `case:yes` or `case:no`"),
        ("patterntype:regexp foo(", "unparseable", "escape it with a backslash"),
    ] {
        assert_advice(&server.search(query, "&mode=exact"), 400, code, advice);
    }
}

#[test]
fn an_identity_provider_without_a_discovery_document_has_failed() {
    let provider = ApiHost::start();
    let issuer = format!("openid.issuer={}", provider.url("realm"));
    let server = Server::start_with(&ServerOptions::set(&[&issuer, "openid.client_id=aeterna"]));
    let reply = Request::new("POST", "/api/v1/login").send(server.address);
    reply.assert_problem(502, "identity-provider-failed");
}

#[test]
fn limits_of_settings_hold() {
    let git = Git::with_files("shop", &[("long.txt", "x".repeat(2000).as_bytes())]);
    let server = Server::start_with(&ServerOptions::set(&[
        "search.page_size=5",
        "search.max_page_size=10",
        "search.max_query_bytes=16",
        "search.max_context_lines=1",
        "http.max_body_bytes=1024",
        "http.max_file_response_bytes=1024",
    ]));
    server.add(&git.url());
    let long = "y".repeat(17);
    let cases = vec![
        ("GET", "/api/v1/search?q=x&pageSize=11".into(), Value::Null, 400, "invalid-parameter"),
        ("GET", "/api/v1/search?q=x&context=2".into(), Value::Null, 400, "invalid-parameter"),
        ("GET", format!("/api/v1/search?q={long}"), Value::Null, 400, "query-too-long"),
        ("POST", "/api/v1/search".into(), json!({"q": "y".repeat(1024)}), 413, "body-too-large"),
        (
            "GET",
            "/api/v1/repos/owner%2Fshop/file?path=long.txt".into(),
            Value::Null,
            422,
            "file-too-large",
        ),
    ];
    check(cases, |request| request.send(server.address));
    assert_eq!(server.get("/api/v1/search?q=x&pageSize=10&context=1").status, 200);
}

#[test]
fn a_principal_has_a_rate_of_its_own() {
    let guarded = Guarded::start_with(&["access.principal_requests_per_second=1"]);
    let [ann, ben] = ["ann", "ben"].map(|name| guarded.token("default", name, "developer"));
    let ask = |token: &str| signed("GET", "/api/v1/me", token).send(guarded.server.address);
    // The limit is an average over ten seconds.
    let refused = std::iter::repeat_with(|| ask(&ann)).take(100).find(|reply| reply.status != 200);
    let refused = refused.expect("100 requests at once are more than one a second");
    refused.assert_problem(429, "rate-limit-exceeded");
    assert!(refused.header("retry-after").is_some(), "{refused:?}");
    assert_eq!(ask(&ben).status, 200);
}
