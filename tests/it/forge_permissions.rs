//! Tests of private repositories whose permissions come from a forge, and of repositories that are deleted and
//! recreated.

mod adding;
mod defaults;
mod disappearing;
mod expiry;
mod former_urls;
mod internal;
mod members;
mod widening;

use serde_json::{Value, json};

use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::credentials::PLAIN;
use crate::forges::{Forge, Hook, soon, succeeded};
use crate::harness::{Server, ServerOptions};

const PRIVATE: &str = "git.allow_private_addresses=true";

/// A server with sign-in, and a forge whose repositories only Ann may read.
struct Fixture {
    forge: Forge,
    guarded: Guarded,
    ann: String,
    bob: String,
}

impl Fixture {
    fn start(settings: &[&str]) -> Self {
        let forge = Forge::start();
        let guarded = Guarded::start_with(&[&[PLAIN, PRIVATE], settings].concat());
        forge.add_credential(&guarded.server, ADMINISTRATOR);
        let [ann, bob] = ["ann", "bob"].map(|name| guarded.token("default", name, "lead"));
        let fixture = Self { forge, guarded, ann, bob };
        fixture.shown_to_ann("acme/app");
        fixture
    }

    fn shown_to_ann(&self, name: &str) {
        let path = format!("/api/v1/repos/{name}/collaborators");
        self.forge.host.set_answer(&path, Some(json!([{"login": "ann"}])));
    }

    /// Returns a repository with a separate clone URL.
    fn repository(&self, id: u32, name: &str) -> Value {
        let folder = self.forge.git.path().parent().unwrap().join(format!("{name}.git"));
        if !folder.exists() {
            std::fs::create_dir_all(folder.parent().unwrap()).unwrap();
            std::os::unix::fs::symlink(self.forge.git.path().join(".git"), &folder).unwrap();
        }
        let mut repository = self.forge.repository(id, name);
        repository["clone_url"] = json!(self.forge.host.url(&format!("{name}.git")));
        repository
    }

    fn connect(&self, options: &[&str]) -> String {
        let url = self.forge.url();
        let arguments = [&["connect", &url], options, &["--wait"]].concat();
        succeeded(&self.guarded.cli(ADMINISTRATOR, &arguments)).to_owned()
    }

    fn sync(&self) {
        let url = self.forge.url();
        succeeded(&self.guarded.cli(ADMINISTRATOR, &["connect", "sync", &url, "--wait"]));
    }

    fn shown(&self) -> Value {
        let shown =
            self.guarded.cli(ADMINISTRATOR, &["connect", "show", &self.forge.url(), "--json"]);
        serde_json::from_str(succeeded(&shown)).unwrap()
    }

    fn found(&self, token: &str) -> Vec<String> {
        self.guarded.found(token, "plan")
    }
}

#[test]
fn an_option_that_is_not_named_keeps_its_value() {
    let fixture = Fixture::start(&[]);
    fixture.forge.has(&[fixture.repository(1, "acme/app")]);
    fixture.connect(&["--permissions", "forge", "--exclude", "old-*", "--max-size", "9"]);
    soon("Ann finds it", || fixture.found(&fixture.ann) == ["acme/app"]);

    let shown = fixture.connect(&["--no-forks"]);
    assert!(shown.contains("those of the forge"), "{shown}");
    let filter = json!({"exclude": ["old-*"], "noForks": true, "maxMegabytes": 9});
    assert_eq!(fixture.shown()["filter"], filter);
    // The CLI of the previous release always sends `policies` as the source of permissions.
    let url = fixture.forge.url();
    let body = json!({"url": url, "filter": {"issues": true}, "permissions": "policies"});
    let request = signed("POST", "/api/v1/connections", ADMINISTRATOR);
    let request = request.body("application/json", body.to_string().as_bytes());
    let reply = request.send(fixture.guarded.server.address).json();
    assert_eq!(reply["permissions"], "forge");
    assert_eq!(reply["filter"]["noForks"], true);
    fixture.sync();
    assert_eq!(fixture.found(&fixture.ann), ["acme/app"]);
    assert!(fixture.found(&fixture.bob).is_empty());

    fixture.connect(&["--no-forks=false", "--issues=false", "--exclude", "", "--max-size", "0"]);
    assert_eq!(fixture.shown()["filter"], json!({}));
    assert!(fixture.found(&fixture.bob).is_empty());
    fixture.connect(&["--permissions", "policies"]);
    soon("Bob finds it", || fixture.found(&fixture.bob) == ["acme/app"]);
}

#[test]
fn a_private_repository_is_hidden_under_every_name_and_connection() {
    let fixture = Fixture::start(&[]);
    let [app, other] = [fixture.repository(1, "acme/app"), fixture.repository(9, "acme/other")];
    fixture.shown_to_ann("acme/other");
    fixture.forge.has(&[app.clone(), other.clone()]);
    fixture.connect(&["--permissions", "forge"]);
    // Forges ignore case in names.
    let root = fixture.forge.git.path().parent().unwrap().to_owned();
    std::os::unix::fs::symlink(root.join("acme"), root.join("Acme")).unwrap();
    let again = fixture.forge.host.url("Acme/app.git");
    succeeded(&fixture.guarded.cli(&fixture.bob, &["repo", "add", &again, "--name", "copy/app"]));
    let all = ["acme/app", "acme/other", "copy/app"];
    soon("Ann finds both", || fixture.found(&fixture.ann) == all);
    assert!(fixture.found(&fixture.bob).is_empty());
    // A second connection that does not read permissions must not make the repositories public.
    let whole = fixture.forge.host.url("");
    let body = json!({"url": whole, "permissions": "policies"});
    let request = signed("POST", "/api/v1/connections", ADMINISTRATOR).json(&body);
    assert_eq!(request.send(fixture.guarded.server.address).status, 201);
    succeeded(&fixture.guarded.cli(ADMINISTRATOR, &["connect", "sync", &whole, "--wait"]));
    assert!(fixture.found(&fixture.bob).is_empty());
    succeeded(&fixture.guarded.cli(ADMINISTRATOR, &["connect", "rm", &whole]));

    // The repository is deleted, and another one is created under its name.
    fixture.forge.host.set_answer("/api/v1/repositories/1", None);
    fixture.forge.has(&[fixture.repository(2, "acme/app"), other.clone()]);
    fixture.sync();
    soon("Ann finds the new one", || fixture.found(&fixture.ann) == all);
    assert!(fixture.found(&fixture.bob).is_empty());
    fixture.forge.host.set_answer("/api/v1/repositories/2", None);
    fixture.forge.has(std::slice::from_ref(&other));
    fixture.sync();
    // `copy/app` was added manually, so it is not removed.
    soon("it is gone", || fixture.found(ADMINISTRATOR) == ["acme/other", "copy/app"]);
    soon("nobody finds the copy", || fixture.found(&fixture.ann) == ["acme/other"]);
    assert!(fixture.found(&fixture.bob).is_empty());

    let mut public = fixture.repository(3, "acme/app");
    public["private"] = json!(false);
    fixture.forge.allow_public_access();
    fixture.forge.has(&[public, other]);
    fixture.sync();
    soon("everyone finds it", || fixture.found(&fixture.bob) == ["acme/app", "copy/app"]);
}

#[test]
fn missing_permissions_of_one_repository_affect_no_other() {
    let fixture = Fixture::start(&[]);
    let mut plans = fixture.repository(1, "acme/plans");
    plans["private"] = json!(false);
    fixture.forge.allow_public_access();
    fixture.forge.has(&[plans.clone()]);
    fixture.connect(&["--permissions", "forge"]);
    soon("Bob finds it", || fixture.found(&fixture.bob) == ["acme/plans"]);

    plans["private"] = json!(true);
    fixture.shown_to_ann("acme/plans");
    fixture.forge.has(&[fixture.repository(2, "acme/vendor"), plans]);
    fixture.forge.host.refuse("/api/v1/repos/acme/vendor/collaborators", 403);
    fixture.sync();
    soon("Ann alone finds it", || fixture.found(&fixture.bob).is_empty());
    assert_eq!(fixture.found(&fixture.ann), ["acme/plans"]);
    let shown = fixture.shown();
    assert_eq!((&shown["untold"], &shown["lastError"]), (&json!(1), &Value::Null), "{shown}");
    assert_eq!(shown["errors"][0]["name"], "acme/vendor");

    // The list omits the repository, and the forge refuses to return it.
    fixture.forge.host.refuse("/api/v1/repositories/1", 451);
    fixture.shown_to_ann("acme/new");
    fixture.forge.has(&[fixture.repository(3, "acme/new")]);
    fixture.sync();
    soon("the new one is found", || fixture.found(&fixture.ann) == ["acme/new"]);
}

#[test]
fn private_repositories_are_hidden_when_the_forge_stops_reporting_their_readers() {
    let fixture = Fixture::start(&["forges.interval_seconds=1"]);
    fixture.forge.has(&[fixture.repository(1, "acme/app")]);
    fixture.connect(&["--permissions", "forge"]);
    soon("Ann finds it", || fixture.found(&fixture.ann) == ["acme/app"]);
    fixture.forge.host.change_account("another");
    soon("nobody finds it", || fixture.found(&fixture.ann).is_empty());
    assert_eq!(fixture.found(ADMINISTRATOR), ["acme/app"]);
    let listed = fixture.guarded.cli(ADMINISTRATOR, &["connect", "list"]);
    assert!(succeeded(&listed).contains("private repositories are hidden"), "{listed:?}");
    assert!(fixture.guarded.server.log().contains("private repositories are hidden"));
    fixture.forge.host.change_account(crate::credentials::FIRST);
    fixture.sync();
    soon("Ann finds it again", || fixture.found(&fixture.ann) == ["acme/app"]);
}

#[test]
fn a_notice_says_who_finds_private_repositories() {
    let fixture = Fixture::start(&[]);
    fixture.forge.has(&[fixture.repository(1, "acme/app")]);
    let connect = |options: &[&str]| {
        let url = fixture.forge.url();
        fixture.guarded.cli(ADMINISTRATOR, &[&["connect", &url], options].concat())
    };
    let readers = "only if they may read it on the forge";
    let everyone = "including private ones";
    for (options, words) in [
        (&[][..], readers),
        (&["--permissions", "policies"], everyone),
        (&[], everyone),
        (&["--permissions", "forge"], readers),
    ] {
        let stderr = connect(options).stderr;
        assert!(stderr.contains(words) && stderr.lines().count() == 1, "{options:?}: {stderr}");
    }
}

#[test]
fn a_notice_that_nobody_reads_does_not_end_the_wait() {
    let fixture = Fixture::start(&[]);
    fixture.forge.has(&[fixture.repository(1, "acme/app")]);
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut command = fixture.guarded.server.command(&["connect", &fixture.forge.url(), "--wait"]);
    let output = command.env("AETERNA_TOKEN", ADMINISTRATOR).stderr(writer).output().unwrap();
    let is_added = String::from_utf8_lossy(&output.stdout).contains("1 of 1 added");
    assert!(output.status.success() && is_added, "{output:?}");
}

#[test]
fn a_repository_that_was_there_before_its_connection_is_fetched() {
    let forge = Forge::start();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    forge.add_credential(&server, "");
    let url = forge.host.url("app/.git");
    succeeded(&server.cli(&["repo", "add", &url, "--name", "acme/app", "--wait"]));
    forge.git.write("second.txt", b"a private sequel\n");
    forge.git.commit("second");
    forge.has(&[forge.repository(1, "acme/app")]);
    succeeded(&server.cli(&["connect", &forge.url(), "--wait"]));
    soon("the push is found", || server.paths("sequel") == ["acme/app:second.txt"]);

    // The repository is created again without the text. The new one comes first in the list.
    forge.git.write("second.txt", b"nothing\n");
    forge.git.commit("third");
    forge.has(&[forge.repository(2, "acme/app")]);
    let hook = Hook::of(&server, &forge);
    assert_eq!(hook.send(&server, "repository", r#"{"repository":{"id":2}}"#).status, 202);
    soon("the text is gone", || server.paths("sequel").is_empty());
}

#[test]
fn repositories_are_hidden_while_a_credential_sees_fewer() {
    let fixture = Fixture::start(&[]);
    let all = [1, 2, 3, 4].map(|id| fixture.repository(id, &format!("acme/r{id}")));
    fixture.forge.has(&all);
    fixture.connect(&["--permissions", "policies"]);
    let names = || fixture.found(ADMINISTRATOR);
    soon("all are found", || names().len() == 4);
    for id in 1..=3 {
        fixture.forge.host.set_answer(&format!("/api/v1/repositories/{id}"), None);
    }
    fixture.forge.has(&all[3..]);
    fixture.sync();
    soon("three are hidden", || names() == ["acme/r4"]);
    let shown = fixture.shown();
    assert_eq!((shown["hidden"].as_array().unwrap().len(), &shown["repositories"]), (3, &json!(1)));
    // The credential can see the repositories again, and one was deleted.
    fixture.forge.has(&all[1..]);
    fixture.sync();
    soon("two are back", || names() == ["acme/r2", "acme/r3", "acme/r4"]);
    let shown = fixture.shown();
    assert_eq!((&shown["untold"], &shown["hidden"][0]["name"]), (&json!(0), &json!("acme/r1")));
}

#[test]
fn permissions_follow_the_forge_while_the_file_of_policies_is_invalid() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("policies.cedar");
    std::fs::write(&file, include_str!("../../policies/default.cedar")).unwrap();
    let setting = format!("access.policies={}", file.display());
    let fixture = Fixture::start(&[&setting, "forges.interval_seconds=1"]);
    fixture.forge.has(&[fixture.repository(1, "acme/app")]);
    fixture.connect(&["--permissions", "forge"]);
    soon("Ann finds it", || fixture.found(&fixture.ann) == ["acme/app"]);

    std::fs::write(&file, "permit(").unwrap();
    soon("the error is logged", || {
        fixture.guarded.server.log().contains("cannot load the policies")
    });
    fixture.forge.host.change_account("another");
    soon("nobody finds it", || fixture.found(&fixture.ann).is_empty());
}
