//! Feeds and channels of alerts keep the sign-in that set them.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::{create_token, get, send};
use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::harness::{Git, SETTLED, WebhookReceiver};

const ONLY_INSIDERS: &str = r#"forbid (principal, action, resource is CodeSearch::Repository) unless { principal in Aeterna::Group::"insiders" || principal.name == "administrator" };"#;

/// Waits until the alert has this many deliveries and none is pending. Returns the newest to Slack.
fn slack_delivery(guarded: &Guarded, token: &str, count: usize) -> Value {
    let until = Instant::now() + SETTLED;
    loop {
        let list = get(guarded, token, "alerts/keys/deliveries").json();
        let all = list["deliveries"].as_array().unwrap();
        if all.len() == count && all.iter().all(|one| one["state"] != "pending") {
            return all.iter().find(|one| one["channel"]["kind"] == "slack").unwrap().clone();
        }
        assert!(Instant::now() < until, "{list}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn a_destination_gets_no_more_than_the_token_that_set_it() {
    let guarded =
        Guarded::start_with(&["git.allow_local_paths=true", "alerts.private_hosts=127.0.0.1"]);
    let git = Git::with_files("shop", &[("a.txt", b"first\n")]);
    guarded.add(ADMINISTRATOR, &git.url());
    guarded.with_policy(ONLY_INSIDERS);
    let ina = json!({"principal": "ina", "roles": ["developer"], "groups": ["insiders"]});
    let ina = create_token(&guarded, ADMINISTRATOR, ina);
    let narrowed = json!({"description": "CI", "groups": []});
    let narrowed = send(&guarded, &ina, "POST", "tokens", &narrowed);
    let ci = narrowed["secret"].as_str().unwrap();
    let own = WebhookReceiver::start();
    let other = WebhookReceiver::start();
    let change = |token: &str, body: Value| send(&guarded, token, "PATCH", "alerts/keys", &body);
    let resume = || send(&guarded, &ina, "POST", "alerts/keys/resume", &json!({}));
    let feed = |changed: &Value| {
        let url = changed["feedUrl"].as_str().unwrap();
        guarded.server.get(&url[url.find("/feeds/").unwrap()..])
    };
    let push = |path: &str| {
        git.write(path, format!("password = swordfish of {path}\n").as_bytes());
        git.commit("more");
        guarded.output(ADMINISTRATOR, &["repo", "sync", "owner/shop"]);
        assert!(own.receive().answer("200 OK").json().to_string().contains("swordfish"));
    };

    let alert = json!({"name": "keys", "query": "password", "webhookUrl": own.url("")});
    send(&guarded, &ina, "POST", "alerts", &alert);
    let of_ci = change(ci, json!({"feed": true, "slackUrl": other.url("")}));
    resume();
    push("b.txt");
    let delivery = slack_delivery(&guarded, &ina, 2);
    assert!(delivery["error"].as_str().unwrap().contains("may not see"), "{delivery}");
    assert_eq!(feed(&of_ci).status, 200);
    assert!(!feed(&of_ci).text().contains("swordfish"));

    let revoke = format!("/api/v1/tokens/{}", narrowed["token"]["id"].as_str().unwrap());
    assert_eq!(signed("DELETE", &revoke, &ina).send(guarded.server.address).status, 204);
    change(&ina, json!({"name": "keys"}));
    resume();
    push("c.txt");
    let delivery = slack_delivery(&guarded, &ina, 4);
    assert!(delivery["error"].as_str().unwrap().contains("has ended"), "{delivery}");
    assert_eq!((feed(&of_ci).status, other.unread()), (404, 0));

    let of_ina = change(&ina, json!({"feed": true, "slackUrl": other.url("")}));
    assert!(feed(&of_ina).text().contains("swordfish"));
    assert_eq!(feed(&of_ci).status, 404);
    push("d.txt");
    assert!(other.receive().answer("200 OK").json().to_string().contains("swordfish"));
}
