//! Tests that the identity provider is asked about the owners of tokens and alerts.

use serde_json::{Value, json};

use super::owners::execute;
use super::provider::Provider;
use crate::access::{Guarded, signed};
use crate::forges::soon;
use crate::harness::{Request, files_with};

const MAKE_DUE: &str =
    "UPDATE codesearch_sign_in_grants SET state = json_replace(state, '$.recheck.dueAt', 0)";
const MAKE_OLD: &str =
    "UPDATE codesearch_sign_in_grants SET state = json_replace(state, '$.recheck.confirmedAt', 0)";
const DAY_EARLIER: &str = "UPDATE codesearch_people SET signed_in_at = signed_in_at - 86400000";

fn status(guarded: &Guarded, token: &str) -> u16 {
    guarded.get(token, "/api/v1/me").status
}

fn own_token(guarded: &Guarded, creator: &str) -> String {
    guarded.output(creator, &["token", "create", "x"])
}

/// Creates an alert, and returns the path of its feed.
fn feed(guarded: &Guarded, token: &str) -> String {
    let alert = json!({"name": "a", "query": "needle", "feed": true});
    let created = signed("POST", "/api/v1/alerts", token).json(&alert);
    let created = created.send(guarded.server.address).json();
    let url = created["feedUrl"].as_str().unwrap();
    url[url.find("/feeds/").unwrap()..].to_owned()
}

/// Signs in as a browser does, and returns the session in the form of a token.
fn sign_in(provider: &Provider, guarded: &Guarded) -> String {
    provider.give_refresh_token("refresh-1");
    provider.session(guarded, "ann", &["web"], 100).replace("aeterna-session=", "aes_")
}

#[test]
fn tokens_and_alerts_follow_the_provider_after_the_session() {
    let (provider, guarded) = Provider::with_server(&[]);
    let session = sign_in(&provider, &guarded);
    let own = own_token(&guarded, &session);
    let feed = feed(&guarded, &session);
    let further = own_token(&guarded, &own);
    execute(&guarded, "DELETE FROM codesearch_sessions");
    execute(&guarded, DAY_EARLIER);

    provider.give_refresh_token("refresh-2");
    provider.renew_with(&provider.token("ann", &["sales"], 50));
    execute(&guarded, MAKE_DUE);
    soon("the token has her new groups", || {
        guarded.get(&further, "/api/v1/me").json()["groups"] == json!(["sales"])
    });
    assert!(files_with(guarded.server.data(), "refresh-2").is_empty());

    // An outage, and a mistake of the operator, end nothing.
    for (code, error) in [(503, "temporarily_unavailable"), (401, "invalid_client")] {
        provider.refuse(code, error);
        execute(&guarded, MAKE_DUE);
        assert_eq!(guarded.server.get(&feed).status, 200, "{error}");
    }
    assert!(provider.last_token_request().contains("refresh-2"));
    execute(&guarded, MAKE_OLD);
    soon("the last answer is too old", || status(&guarded, &own) == 503);
    assert_eq!(guarded.server.get(&feed).status, 503);

    let last = provider.token("ann", &["sales"], 20);
    provider.renew_with(&last);
    execute(&guarded, MAKE_DUE);
    soon("the provider is back", || status(&guarded, &own) == 200);

    provider.refuse(400, "invalid_grant");
    execute(&guarded, MAKE_DUE);
    assert_eq!(guarded.server.get(&feed).status, 404);
    soon("her tokens pause", || [&own, &further].map(|one| status(&guarded, one)) == [401; 2]);
    // The provider's earlier token is no new sign-in.
    assert_eq!([status(&guarded, &last), guarded.server.get(&feed).status], [200, 404]);
    provider.session(&guarded, "ann", &["web"], 0);
    soon("her token works again", || status(&guarded, &own) == 200);
}

#[test]
fn a_check_for_a_token_is_no_sign_in() {
    let (provider, guarded) = Provider::with_server(&["access.sign_in_days=2"]);
    let feed = feed(&guarded, &sign_in(&provider, &guarded));
    provider.renew_with(&provider.token("ann", &["web"], 0));
    for expected in [200, 404] {
        execute(&guarded, DAY_EARLIER);
        execute(&guarded, MAKE_DUE);
        assert_eq!(guarded.server.get(&feed).status, expected);
    }
}

#[test]
fn a_session_ends_if_its_renewal_loses_the_groups_or_has_another_name() {
    for renewed in [json!({"name": "ann"}), json!({"name": "eve", "groups": []})] {
        let (provider, guarded) = Provider::with_server(&["openid.principal_claims=name,sub"]);
        let session = sign_in(&provider, &guarded);
        let own = own_token(&guarded, &session);
        provider.renew_with(&provider.token_with("ann", &renewed));
        execute(&guarded, MAKE_DUE);
        assert_eq!([&session, &own].map(|one| status(&guarded, one)), [401; 2], "{renewed}");
    }
}

#[test]
fn the_command_line_and_the_checks_use_each_refresh_token_once() {
    let (provider, guarded) = Provider::with_server(&[]);
    let next = |step: &str, before: &Value| {
        let session = json!({"session": before["session"]});
        guarded.server.post(&format!("/api/v1/login/{step}"), &session)
    };
    let rotate = |refresh_token: &str, age: u64| {
        provider.give_refresh_token(refresh_token);
        provider.renew_with(&provider.token("ann", &[], age));
    };
    rotate("refresh-1", 100);
    let started = Request::new("POST", "/api/v1/login").send(guarded.server.address).json();
    let first = next("poll", &started).json()["credential"].clone();
    let own = own_token(&guarded, first["token"].as_str().unwrap());
    let feed = feed(&guarded, &own);

    rotate("refresh-2", 50);
    execute(&guarded, MAKE_DUE);
    assert_eq!(guarded.server.get(&feed).status, 200);
    assert!(provider.last_token_request().contains("refresh-1"));
    rotate("refresh-3", 0);
    let second = next("refresh", &first).json();
    assert!(provider.last_token_request().contains("refresh-2"));
    assert_eq!(status(&guarded, second["token"].as_str().unwrap()), 200);

    provider.refuse(400, "invalid_grant");
    next("refresh", &second).assert_problem(401, "not-signed-in");
    assert!(provider.last_token_request().contains("refresh-3"));
    soon("her token pauses", || status(&guarded, &own) == 401);
}

#[test]
fn an_owner_who_cannot_be_checked_must_sign_in_each_day() {
    let (provider, guarded) = Provider::with_server(&[]);
    let ann = provider.token("ann", &[], 100);
    let own = own_token(&guarded, &ann);
    let feed = feed(&guarded, &ann);
    let program = guarded.token("default", "ann", "developer");
    assert_eq!([status(&guarded, &own), guarded.server.get(&feed).status], [200; 2]);

    execute(&guarded, DAY_EARLIER);
    soon("her token pauses", || status(&guarded, &own) == 401);
    let problem = guarded.get(&own, "/api/v1/me").assert_problem(401, "not-signed-in");
    assert!(problem["detail"].as_str().unwrap().contains("paused"), "{problem}");
    assert_eq!([status(&guarded, &program), guarded.server.get(&feed).status], [200, 404]);

    assert_eq!(status(&guarded, &provider.token("ann", &[], 0)), 200);
    soon("her token works again", || status(&guarded, &own) == 200);
    assert_eq!(guarded.server.get(&feed).status, 200);
}
