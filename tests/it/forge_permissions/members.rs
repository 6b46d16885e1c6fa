//! Tests that people lose and gain repositories when their memberships on the forge change.

use std::time::{Duration, Instant};

use aws_lc_rs::hmac;
use serde_json::{Value, json};

use super::{Fixture, PRIVATE};
use crate::access::{ADMINISTRATOR, Guarded, signed, token_file};
use crate::account_links::Gitea;
use crate::credentials::{PLAIN, add_password};
use crate::forges::{soon, succeeded};
use crate::harness::{ApiHost, Cluster, Request, run};

const LAST_PAGE: &str = r#"Link: <https://github.example/?page=1>; rel="first""#;

fn ann() -> Value {
    json!({"id": 1, "login": "ann"})
}

fn bob() -> Value {
    json!({"id": 2, "login": "bob"})
}

/// An organisation on GitHub in which Ann reads `r1` through the team `web`, and `r2` directly.
struct Organisation {
    fixture: Fixture,
    api: ApiHost,
}

impl Organisation {
    /// Only the first two repositories can be cloned. With `base`, the credential is an owner's.
    fn connected(repositories: u32, base: Option<&str>, settings: &[&str]) -> Self {
        let this = Self { fixture: Fixture::start(settings), api: ApiHost::start() };
        let all = (1..=repositories).map(|id| {
            let name = format!("acme/r{id}");
            let mut one = this.fixture.repository(id, &name);
            one["pushed_at"] = json!("2026-01-01T00:00:00Z");
            if id > 2 {
                one["clone_url"] = json!("none://");
            }
            let readers = if id > 2 { json!([]) } else { json!([ann()]) };
            this.set(&format!("repos/{name}/collaborators"), readers);
            this.set(&format!("repositories/{id}"), one.clone());
            one
        });
        this.set("orgs/acme/repos", all.collect());
        this.set("repos/acme/r1/collaborators?affiliation=direct&per_page=100", json!([]));
        this.set("users/acme", json!({"login": "acme", "type": "Organization"}));
        this.set("orgs/acme", json!({"default_repository_permission": base}));
        this.set("orgs/acme/members", json!([ann()]));
        this.set("orgs/acme/members?role=admin&per_page=100", json!([]));
        this.set("orgs/acme/teams", json!([{"slug": "web"}]));
        this.set("orgs/acme/teams/web", json!({"slug": "web"}));
        this.set("orgs/acme/teams/web/members", json!([ann()]));
        this.set("orgs/acme/teams/web/repos", json!([{"id": 1}]));
        this.cli(&["connect", &this.api.url("acme"), "--kind", "github", "--permissions", "forge"]);
        this.ann_finds(&["acme/r1", "acme/r2"]);
        assert!(this.fixture.found(&this.fixture.bob).is_empty());
        this
    }

    fn set(&self, path: &str, answer: Value) {
        self.api.set_answer(&format!("/api/v3/{path}"), 200, LAST_PAGE, answer);
    }

    fn cli(&self, arguments: &[&str]) -> String {
        succeeded(&self.fixture.guarded.cli(ADMINISTRATOR, arguments)).to_owned()
    }

    fn send(&self, event: &str, message: &Value) {
        let shown = self.cli(&["connect", "show", &self.api.url("acme"), "--json"]);
        let shown: Value = serde_json::from_str(&shown).unwrap();
        let [path, secret] =
            ["path", "secret"].map(|name| shown["webhook"][name].as_str().unwrap());
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
        let body = message.to_string();
        let proof = hmac::sign(&key, body.as_bytes());
        let proof: String = proof.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        let request = Request::new("POST", path).header("X-GitHub-Event", event);
        let request = request.header("X-Hub-Signature-256", &proof);
        let request = request.body("application/json", body.as_bytes());
        assert_eq!(request.send(self.fixture.guarded.server.address).status, 202);
    }

    fn change_team(&self, action: &str, member: Value, members: Value) {
        self.set("orgs/acme/teams/web/members", members);
        self.send(
            "membership",
            &json!({"action": action, "member": member, "team": {"slug": "web"}}),
        );
    }

    #[track_caller]
    fn ann_finds(&self, names: &[&str]) {
        soon(&format!("Ann finds {names:?}"), || self.fixture.found(&self.fixture.ann) == names);
    }

    #[track_caller]
    fn bob_finds(&self, names: &[&str]) {
        soon(&format!("Bob finds {names:?}"), || self.fixture.found(&self.fixture.bob) == names);
    }
}

#[test]
fn a_webhook_applies_to_what_it_names_even_at_the_rate_limit() {
    let acme = Organisation::connected(2, None, &[]);
    // If the team's change made the server ask for this list, Ann would not get the repository back.
    acme.api.set_answer("/api/v3/repos/acme/r2/collaborators", 429, "Retry-After: 3600", json!({}));
    acme.set("repos/acme/r1/collaborators", json!([]));
    acme.change_team("removed", ann(), json!([]));
    acme.ann_finds(&["acme/r2"]);
    acme.set("repos/acme/r1/collaborators", json!([bob()]));
    acme.change_team("added", bob(), json!([bob()]));
    acme.bob_finds(&["acme/r1"]);

    let renamed = json!({"id": 1, "login": "anna"});
    acme.send("member", &json!({"action": "removed", "member": renamed, "repository": {"id": 2}}));
    acme.ann_finds(&[]);
    acme.send("repository", &json!({"action": "transferred", "repository": {"id": 1}}));
    acme.bob_finds(&[]);
}

#[test]
fn no_reading_undoes_a_webhook_while_the_api_lags() {
    let acme = Organisation::connected(2, None, &[]);
    acme.send("member", &json!({"action": "removed", "member": ann(), "repository": {"id": 2}}));
    acme.send("repository", &json!({"action": "transferred", "repository": {"id": 1}}));
    acme.cli(&["connect", "sync", &acme.api.url("acme"), "--wait"]);
    acme.ann_finds(&[]);
    let answer = acme.fixture.guarded.get(&acme.fixture.ann, "/api/v1/search?q=plan").json();
    assert_eq!(answer["complete"], false, "{answer}");
}

#[test]
fn access_that_the_forge_still_grants_returns_when_it_has_settled() {
    let acme = Organisation::connected(
        2,
        None,
        &["forges.interval_seconds=10", "forges.permissions_seconds=1800"],
    );
    // Polls fail, so only the node that got the messages can restore the access.
    acme.api.set_answer("/api/v3/orgs/acme/repos", 500, "", json!({}));
    acme.send("member", &json!({"action": "removed", "member": ann(), "repository": {"id": 2}}));
    acme.send("repository", &json!({"action": "transferred", "repository": {"id": 1}}));
    // A busy machine may miss the time in which both are hidden.
    let settled = Instant::now() + Duration::from_secs(10);
    soon("Ann lacks both", || {
        acme.fixture.found(&acme.fixture.ann).is_empty() || Instant::now() > settled
    });
    acme.ann_finds(&["acme/r1", "acme/r2"]);
}

#[test]
fn a_large_organisation_is_followed_through_its_teams() {
    let acme = Organisation::connected(100, Some("none"), &[]);
    // The list of all readers of `r1` keeps Ann throughout, so only the team can decide.
    acme.change_team("removed", ann(), json!([]));
    acme.ann_finds(&["acme/r2"]);
    acme.change_team("added", bob(), json!([bob()]));
    acme.bob_finds(&["acme/r1"]);

    acme.set("orgs/acme/teams", json!([]));
    acme.set("orgs/acme/teams/web/repos", json!([]));
    acme.cli(&["connect", "sync", &acme.api.url("acme")]);
    acme.bob_finds(&[]);
    acme.ann_finds(&["acme/r2"]);
    acme.api.set_answer("/api/v3/repos/acme/r2/collaborators", 429, "Retry-After: 3600", json!({}));
    acme.send("organization", &json!({"action": "member_removed", "membership": {"user": ann()}}));
    acme.ann_finds(&[]);
}

#[test]
fn a_member_who_is_removed_on_gitea_loses_the_code_on_three_nodes() {
    let gitea = Gitea::require();
    let folder = tempfile::tempdir().unwrap();
    let settings = [&token_file(folder.path()), PLAIN, PRIVATE, "forges.interval_seconds=2"];
    let cluster =
        Cluster::start(3, &[&settings[..], &["forges.permissions_seconds=1800"]].concat());
    let cli = |node: usize, arguments: &[&str]| {
        let ran = run(cluster.client(node, arguments).env("AETERNA_TOKEN", ADMINISTRATOR));
        succeeded(&ran).trim().to_owned()
    };
    // Several runs may share the forge.
    let owner = format!("left-{}-{}", std::process::id(), cluster.nodes[0].http.port());
    gitea.call("POST", "orgs", &json!({"username": owner}));
    let new = json!({"name": "app", "private": true, "auto_init": true, "description": "a plan"});
    gitea.call("POST", &format!("orgs/{owner}/repos"), &new);
    let new = json!({"name": "web", "includes_all_repositories": true, "permission": "read", "units": ["repo.code"]});
    let team = gitea.call("POST", &format!("orgs/{owner}/teams"), &new).json();
    let members = format!("teams/{}/members", team["id"]);
    let [ann, bob] = ["ann", "bob"].map(|name| {
        let login = format!("{name}-{owner}");
        let new = json!({"username": login, "email": format!("{login}@example.test"), "password": "a long password"});
        gitea.call("POST", "admin/users", &new);
        gitea.call("PUT", &format!("{members}/{login}"), &json!({}));
        cli(0, &["token", "create", "x", "--principal", &login, "--role", "developer"])
    });
    let host = gitea.address.to_string();
    let mut add = cluster.client(0, &["credential", "add", &host]);
    add.env("AETERNA_TOKEN", ADMINISTRATOR);
    succeeded(&add_password(add, &gitea.token));
    let has_credential = |node: usize| cli(node, &["credential", "list"]).contains(&host);
    cluster.wait_until("shared", || (1..3).all(has_credential));
    let url = format!("http://{host}/{owner}");
    cli(0, &["connect", &url, "--permissions", "forge"]);
    // An incomplete answer counts as neither found nor hidden.
    let finds = |token: &str| {
        [0, 1, 2].map(|node: usize| {
            let request = signed("GET", "/api/v1/search?q=plan", token);
            let answer = request.send(cluster.nodes[node].http).json();
            (answer["complete"] == true).then(|| answer["results"] != json!([]))
        })
    };
    cluster.wait_until("Ann finds it", || finds(&ann) == [Some(true); 3]);

    gitea.call("DELETE", &format!("{members}/ann-{owner}"), &json!({}));
    cluster.wait_until("Ann has lost it", || finds(&ann) == [Some(false); 3]);
    for node in 0..3 {
        cli(node, &["connect", "sync", &url, "--wait"]);
        assert!(!finds(&ann).contains(&Some(true)));
    }
    cluster.wait_until("Bob keeps it", || finds(&bob) == [Some(true); 3]);
}

#[test]
fn a_member_who_is_disabled_on_gitea_loses_a_private_repository() {
    let gitea = Gitea::require();
    let guarded = Guarded::start_with(&[PLAIN, PRIVATE]);
    // Several runs may share the forge.
    let owner = format!("off-{}-{}", std::process::id(), guarded.server.address.port());
    gitea.call("POST", "orgs", &json!({"username": owner}));
    let new = json!({"name": "app", "private": true, "auto_init": true, "description": "a plan"});
    gitea.call("POST", &format!("orgs/{owner}/repos"), &new);
    let new = json!({"name": "web", "includes_all_repositories": true, "permission": "read", "units": ["repo.code"]});
    let team = gitea.call("POST", &format!("orgs/{owner}/teams"), &new).json();
    let members = format!("teams/{}/members", team["id"]);
    let collaborators = format!("repos/{owner}/app/collaborators");
    let tokens = [("ann", &members), ("bob", &collaborators), ("eve", &members)].map(|(name, list)| {
        let login = format!("{name}-{owner}");
        let new = json!({"username": login, "email": format!("{login}@example.test"), "password": "a long password"});
        gitea.call("POST", "admin/users", &new);
        gitea.call("PUT", &format!("{list}/{login}"), &json!({}));
        guarded.token("default", &login, "developer")
    });
    let host = gitea.address.to_string();
    let mut add = guarded.server.command(&["credential", "add", &host]);
    add.env("AETERNA_TOKEN", ADMINISTRATOR);
    succeeded(&add_password(add, &gitea.token));
    let url = format!("http://{host}/{owner}");
    guarded.output(ADMINISTRATOR, &["connect", &url, "--permissions", "forge", "--wait"]);
    let finds = || tokens.each_ref().map(|token| !guarded.found(token, "plan").is_empty());
    soon("all find it", || finds() == [true; 3]);

    for (name, field, value, expected) in [
        ("ann", "active", false, [false, true, true]),
        ("bob", "prohibit_login", true, [false, false, true]),
        ("ann", "active", true, [true, false, true]),
    ] {
        let login = format!("{name}-{owner}");
        let mut change = json!({"login_name": login, "source_id": 0});
        change[field] = json!(value);
        gitea.call("PATCH", &format!("admin/users/{login}"), &change);
        guarded.output(ADMINISTRATOR, &["connect", "sync", &url, "--wait"]);
        soon(&format!("{field} of {name} is {value}"), || finds() == expected);
    }
}
