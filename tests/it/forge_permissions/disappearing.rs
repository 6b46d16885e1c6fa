//! Tests of repositories that disappear from their forge, and of those that a person removes.

use serde_json::{Value, json};
use sqlx::{Connection, SqliteConnection};

use super::Fixture;
use crate::access::ADMINISTRATOR;
use crate::forges::{soon, succeeded};

const DAY_MILLIS: i64 = 24 * 3600 * 1000;
const POLICIES: [&str; 2] = ["--permissions", "policies"];

impl Fixture {
    fn repo(&self, arguments: &[&str]) -> String {
        let ran = self.guarded.cli(ADMINISTRATOR, &[&["repo"], arguments].concat());
        succeeded(&ran).to_owned()
    }

    fn id_of(&self, name: &str) -> Value {
        let shown: Value = serde_json::from_str(&self.repo(&["show", name, "--json"])).unwrap();
        shown["id"].clone()
    }

    /// Makes the forge list these repositories, and answer 404 for all others.
    fn lists_only(&self, all: &[Value]) {
        for id in 1..=3 {
            self.forge.host.set_answer(&format!("/api/v1/repositories/{id}"), None);
        }
        self.forge.has(all);
        self.sync();
    }

    fn hidden(&self, token: &str) -> Vec<Value> {
        let listed = self.guarded.get(token, "/api/v1/hidden-repos").json();
        listed["repositories"].as_array().unwrap().clone()
    }

    fn is_stored(&self, id: &Value) -> bool {
        let sql = "SELECT COUNT(*) FROM codesearch_repositories WHERE lower(hex(id)) = replace($1, '-', '')";
        self.in_catalog(sql, id.as_str().unwrap()) == 1
    }

    /// Makes the database's clock count days as passed.
    fn let_pass(&self, days: i64) {
        let sql =
            "UPDATE codesearch_hidden SET expires_at = expires_at - CAST($1 AS BIGINT) RETURNING 1";
        self.in_catalog(sql, &(days * DAY_MILLIS).to_string());
    }

    fn in_catalog(&self, sql: &'static str, value: &str) -> i64 {
        let url = format!("sqlite://{}", self.guarded.server.data().join("catalog.db").display());
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let mut catalog = SqliteConnection::connect(&url).await.unwrap();
            let rows = sqlx::query_scalar(sql).bind(value).fetch_all(&mut catalog);
            let rows: Vec<i64> = rows.await.unwrap();
            rows[0]
        })
    }
}

#[test]
fn a_repository_that_disappears_is_hidden_and_returns_with_its_settings() {
    let fixture = Fixture::start(&[]);
    fixture.forge.add_branch("next", "marzipan");
    let mut app = fixture.repository(1, "acme/app");
    app["private"] = json!(false);
    let other = fixture.repository(2, "acme/other");
    fixture.forge.has(&[app.clone(), other.clone()]);
    fixture.connect(&POLICIES);
    fixture.repo(&["set", "acme/app", "--branch", "next", "--exclude-path", "plan.txt", "--wait"]);
    let id = fixture.id_of("acme/app");
    let branch = || fixture.guarded.found(ADMINISTRATOR, "marzipan+rev:next");
    soon("its branch is found", || branch() == ["acme/app"]);

    fixture.lists_only(std::slice::from_ref(&other));
    soon("it is hidden", || branch().is_empty());
    assert!(!fixture.repo(&["list"]).contains("acme/app"));
    for name in ["acme%2Fapp", id.as_str().unwrap()] {
        for route in ["", "/events", "/tree", "/file?path=fix.txt"] {
            let read = fixture.guarded.get(ADMINISTRATOR, &format!("/api/v1/repos/{name}{route}"));
            assert_eq!(read.status, 404, "{name}{route}");
        }
    }
    let hidden = fixture.hidden(ADMINISTRATOR);
    assert_eq!((hidden.len(), &hidden[0]["id"]), (1, &id));
    let delete_at = hidden[0]["deleteAt"].as_str().unwrap();
    assert!(fixture.repo(&["list", "--hidden"]).contains(&delete_at[..10]));
    assert_eq!(fixture.shown()["hidden"][0]["name"], "acme/app");
    let developer = fixture.guarded.token("default", "dev", "developer");
    assert_eq!(fixture.guarded.get(&developer, "/api/v1/hidden-repos").status, 403);

    app["full_name"] = json!("acme/shop");
    fixture.lists_only(&[app, other]);
    soon("it is back", || branch() == ["acme/shop"]);
    assert_eq!(fixture.id_of("acme/shop"), id);
    assert_eq!(fixture.found(ADMINISTRATOR), ["acme/other"]);
    assert!(fixture.hidden(ADMINISTRATOR).is_empty());
}

#[test]
fn hidden_repositories_are_deleted_after_seven_days_unless_they_have_an_archive() {
    let fixture = Fixture::start(&["forges.interval_seconds=1"]);
    let all = [1, 2, 3].map(|id| fixture.repository(id, &format!("acme/r{id}")));
    fixture.forge.has(&all);
    fixture.connect(&POLICIES);
    soon("all are found", || fixture.found(ADMINISTRATOR).len() == 3);
    let ids = ["acme/r1", "acme/r2", "acme/r3"].map(|name| fixture.id_of(name));
    fixture.repo(&["archive", "acme/r1", "--wait"]);
    fixture.lists_only(&all[2..]);
    soon("two are hidden", || fixture.hidden(ADMINISTRATOR).len() == 2);
    fixture.let_pass(2);
    fixture.lists_only(&[]);
    soon("all are hidden", || fixture.hidden(ADMINISTRATOR).len() == 3);

    fixture.let_pass(5);
    soon("the second is deleted", || !fixture.is_stored(&ids[1]));
    assert!(fixture.is_stored(&ids[0]) && fixture.is_stored(&ids[2]));
    fixture.repo(&["rm", "acme/r3"]);
    soon("the third is deleted", || !fixture.is_stored(&ids[2]));
    let hidden = fixture.hidden(ADMINISTRATOR);
    assert_eq!((hidden.len(), &hidden[0]["deleteAt"]), (1, &Value::Null));
    fixture.forge.host.cut(true);
    fixture.repo(&["restore", "acme/r1"]);
    soon("the archive is restored", || fixture.found(ADMINISTRATOR) == ["acme/r1"]);
}

#[test]
fn a_repository_that_is_made_again_gets_the_settings_and_not_the_contents() {
    let fixture = Fixture::start(&[]);
    fixture.forge.has(&[fixture.repository(1, "acme/app")]);
    fixture.connect(&["--permissions", "forge"]);
    fixture.repo(&["set", "acme/app", "--exclude-path", "private/", "--wait"]);
    fixture.repo(&["archive", "acme/app", "--wait"]);
    let first = fixture.id_of("acme/app");

    fixture.lists_only(&[fixture.repository(2, "acme/app")]);
    soon("Ann finds the new one", || fixture.found(&fixture.ann) == ["acme/app"]);
    assert_ne!(fixture.id_of("acme/app"), first);
    assert!(fixture.repo(&["show", "acme/app"]).contains("private/"));
    let hidden = fixture.hidden(ADMINISTRATOR);
    assert_eq!((&hidden[0]["id"], &hidden[0]["archived"]), (&first, &json!(true)));
    // The forge has never shown it to Bob.
    assert!(fixture.hidden(&fixture.bob).is_empty());
    for command in ["rm", "restore"] {
        let refused =
            fixture.guarded.cli(&fixture.bob, &["repo", command, first.as_str().unwrap()]);
        assert!(refused.stderr.contains("no repository"), "{refused:?}");
    }
    let taken = fixture.guarded.cli(ADMINISTRATOR, &["repo", "restore", first.as_str().unwrap()]);
    assert!(taken.stderr.contains("already used"), "{taken:?}");
}

#[test]
fn a_removed_repository_stays_away_until_its_url_is_added() {
    let fixture = Fixture::start(&[]);
    fixture.forge.has(&[fixture.repository(1, "acme/app")]);
    fixture.connect(&["--permissions", "forge"]);
    soon("Ann finds it", || fixture.found(&fixture.ann) == ["acme/app"]);
    let removed = fixture.repo(&["rm", "acme/app"]);
    let advice = format!("`aeterna repo add {}`", fixture.forge.host.url("acme/app.git"));
    assert!(removed.contains(&advice), "{removed}");

    let mut renamed = fixture.repository(1, "acme/shop");
    fixture.shown_to_ann("acme/shop");
    let is_excluded = || {
        let shown = fixture.shown();
        shown["repositories"] == 0 && shown["excluded"][0]["name"] == "acme/shop"
    };
    for description in ["Old records", "Do not use"] {
        renamed["description"] = json!(description);
        fixture.lists_only(std::slice::from_ref(&renamed));
        soon("it stays excluded", is_excluded);
    }
    succeeded(&fixture.guarded.cli(ADMINISTRATOR, &["connect", "rm", &fixture.forge.url()]));
    fixture.connect(&["--permissions", "forge"]);
    soon("a new connection leaves it out", is_excluded);
    assert!(!fixture.repo(&["list"]).contains("acme/"));

    fixture.repo(&["add", renamed["clone_url"].as_str().unwrap(), "--wait"]);
    soon("Ann finds it again", || fixture.found(&fixture.ann) == ["acme/shop"]);
    assert!(fixture.found(&fixture.bob).is_empty());
    soon("the connection has it", || fixture.shown()["added"] == 1);
    fixture.lists_only(&[]);
    soon("it follows its forge", || fixture.hidden(ADMINISTRATOR).len() == 1);
    fixture.repo(&["restore", "acme/shop", "--wait"]);
    assert_eq!(fixture.found(ADMINISTRATOR), ["acme/shop"]);
    assert!(fixture.found(&fixture.bob).is_empty());
}

#[test]
fn a_connection_without_rights_hides_what_its_forge_has_lost_and_deletes_nothing() {
    let fixture = Fixture::start(&[]);
    let mut app = fixture.repository(1, "acme/app");
    app["private"] = json!(false);
    fixture.forge.allow_public_access();
    fixture.forge.has(std::slice::from_ref(&app));
    succeeded(&fixture.guarded.cli(&fixture.bob, &["connect", &fixture.forge.url(), "--wait"]));
    soon("it is found", || fixture.found(ADMINISTRATOR) == ["acme/app"]);
    fixture.guarded.with_policy(
        r#"forbid (principal, action == CodeSearch::Action::"RemoveRepository", resource);"#,
    );
    fixture.lists_only(&[]);
    soon("it is hidden", || fixture.found(ADMINISTRATOR).is_empty());
    assert_eq!(fixture.hidden(ADMINISTRATOR)[0]["deleteAt"], Value::Null);
    fixture.lists_only(&[app]);
    soon("it is back", || fixture.found(ADMINISTRATOR) == ["acme/app"]);
}
