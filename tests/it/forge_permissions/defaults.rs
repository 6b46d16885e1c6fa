//! Tests of who finds the repositories of a connection for which nobody has chosen permissions.

use aeterna_testkit::server::{self, Response};
use serde_json::json;

use super::{Fixture, PRIVATE};
use crate::access::{ADMINISTRATOR, signed, token_file};
use crate::credentials::PLAIN;
use crate::forges::{Forge, soon, succeeded};
use crate::harness::{Server, ServerOptions, escape, run};

/// Lists the private `acme/app`, which Ann may read, and the public `acme/site`.
fn with_both(settings: &[&str]) -> Fixture {
    let fixture = Fixture::start(settings);
    let mut site = fixture.repository(2, "acme/site");
    site["private"] = json!(false);
    fixture.forge.allow_public_access();
    fixture.forge.has(&[fixture.repository(1, "acme/app"), site]);
    fixture
}

#[test]
fn a_lead_connects_private_repositories_for_their_readers_only() {
    let fixture = with_both(&[]);
    let guarded = &fixture.guarded;
    let url = fixture.forge.url();
    let refused = guarded.cli(&fixture.bob, &["connect", &url, "--permissions", "policies"]);
    assert!(refused.code != 0 && refused.stderr.contains("ChangePolicies"), "{refused:?}");
    let post = |path: &str, body| signed("POST", path, &fixture.bob).json(&body);
    let open = post("/api/v1/connections", json!({"url": url, "permissions": "policies"}));
    open.send(guarded.server.address).assert_problem(403, "not-permitted");
    let preview = post("/api/v1/connections/preview", json!({"url": url}));
    assert_eq!(preview.send(guarded.server.address).json()["permissions"], "forge");

    let connected = guarded.cli(&fixture.bob, &["connect", &url]);
    assert!(connected.stderr.contains("only if they may read it on the forge"), "{connected:?}");
    assert_eq!(connected.stderr.lines().count(), 1, "{connected:?}");
    soon("Ann finds both", || fixture.found(&fixture.ann) == ["acme/app", "acme/site"]);
    assert_eq!(fixture.found(&fixture.bob), ["acme/site"]);

    // The repository follows its forge although the connection's owner may not read it.
    fixture.shown_to_ann("acme/shop");
    let mut renamed = fixture.repository(1, "acme/shop");
    renamed["updated_at"] = json!("2026-02-01T00:00:00Z");
    fixture.forge.git.write("next.txt", b"a sequel\n");
    fixture.forge.git.commit("next");
    fixture.forge.has(&[renamed]);
    soon("Ann finds the push under the new name", || {
        fixture.sync();
        guarded.found(&fixture.ann, "sequel+repo:acme/shop") == ["acme/shop"]
    });
}

#[test]
fn the_form_applies_the_permissions_unless_an_administrator_declines_them() {
    for (more, permissions) in [("", "forge"), ("&show_private=true", "policies")] {
        let fixture = with_both(&[]);
        let cookie = fixture.guarded.sign_in(ADMINISTRATOR);
        let form = format!("url={}&kind=gitea{more}", escape(&fixture.forge.url()));
        assert_eq!(fixture.guarded.send("POST", "/forges", &cookie, &form).status, 303);
        assert_eq!(fixture.shown()["permissions"], permissions);
        fixture.connect(&["--no-forks"]);
        assert_eq!(fixture.shown()["permissions"], permissions);
    }
}

#[test]
fn private_repositories_wait_if_the_credential_may_not_list_their_readers() {
    let fixture = with_both(&[]);
    let guarded = &fixture.guarded;
    let url = fixture.forge.url();
    fixture.forge.host.refuse("/api/v1/repos/acme/app/collaborators", 403);
    succeeded(&guarded.cli(&fixture.ann, &["connect", &url, "--wait"]));
    soon("both are indexed", || fixture.found(ADMINISTRATOR) == ["acme/app", "acme/site"]);
    assert_eq!(fixture.found(&fixture.ann), ["acme/site"]);
    for command in [&["connect", "list"][..], &["connect", "show", &url]] {
        let shown = guarded.output(&fixture.ann, command);
        assert!(shown.contains("--permissions policies") && !shown.contains("acme/app"), "{shown}");
    }
    let gate = |query: &str| guarded.cli(&fixture.ann, &["search", "--require-complete", query]);
    soon("Ann's gate fails, and names nothing", || {
        let ran = gate("org:acme \"forbidden\"");
        ran.code == 2
            && ran.stderr.contains("confirms your access")
            && !ran.stderr.contains("acme/")
    });
    assert_eq!(gate("repo:acme/site \"forbidden\"").code, 1);
    fixture.connect(&["--permissions", "policies"]);
    soon("Bob finds both", || fixture.found(&fixture.bob) == ["acme/app", "acme/site"]);
    assert!(fixture.shown()["waiting"].is_null());
}

#[test]
fn a_refused_list_of_readers_is_a_gap_only_for_its_former_readers() {
    let fixture = with_both(&[]);
    fixture.connect(&["--permissions", "forge"]);
    soon("Ann finds both", || fixture.found(&fixture.ann) == ["acme/app", "acme/site"]);
    let gate = |token: &str, query: &str| {
        fixture.guarded.cli(token, &["search", "--require-complete", query])
    };

    fixture.forge.host.refuse("/api/v1/repos/acme/app/collaborators", 403);
    // The second refusal must keep the former readers too.
    fixture.sync();
    fixture.sync();
    soon("Ann's gate fails, and names nothing", || {
        let ran = gate(&fixture.ann, "\"forbidden\"");
        ran.code == 2
            && ran.stderr.contains("confirms your access")
            && !ran.stderr.contains("acme/")
    });
    assert_eq!(gate(&fixture.ann, "repo:acme/site \"forbidden\"").code, 1);
    assert_eq!(gate(&fixture.bob, "\"forbidden\"").code, 1);
}

#[test]
fn a_list_restricts_only_the_private_repositories_that_it_adds() {
    let fixture = Fixture::start(&[]);
    let guarded = &fixture.guarded;
    let host = &fixture.forge.host;
    let open = Forge::start();
    open.host.change_account("");
    let [private, by_hand] = ["acme/app", "acme/hand"].map(|name| {
        fixture.repository(1, name);
        host.url(&format!("{name}.git"))
    });
    guarded.add(ADMINISTRATOR, &by_hand);
    let list = Response::new(200, [private, by_hand, open.host.url("app/.git")].join("\n"));
    let url = format!("http://{}/list.txt", server::serve(move |_| Some(list.clone())).unwrap());
    let shown = guarded.output(ADMINISTRATOR, &["connect", &url, "--kind", "list", "--wait"]);
    assert!(shown.contains("private repositories wait"), "{shown}");
    soon("all are indexed", || fixture.found(ADMINISTRATOR).len() == 3);
    soon("Bob finds the public one, and the one that was there", || {
        fixture.found(&fixture.bob).len() == 2
    });
    assert!(!fixture.found(&fixture.bob).contains(&"acme/app".to_owned()));

    guarded.output(ADMINISTRATOR, &["connect", &url, "--kind=list", "--permissions=policies"]);
    soon("Bob finds all", || fixture.found(&fixture.bob).len() == 3);
}

#[test]
fn turning_access_control_on_applies_the_permissions_unless_they_were_declined() {
    for (options, is_open) in [(&[][..], false), (&["--permissions", "policies"], true)] {
        let forge = Forge::start();
        let data = tempfile::tempdir().unwrap();
        let readers = Some(json!([{"login": "ann"}]));
        forge.host.set_answer("/api/v1/repos/acme/app/collaborators", readers);
        forge.has(&[forge.repository(1, "acme/app")]);
        let url = forge.url();
        let folder = tempfile::tempdir().unwrap();
        {
            let server = Server::start_in(data.path(), &ServerOptions::set(&[PLAIN]));
            forge.add_credential(&server, "");
            succeeded(&server.cli(&[&["connect", &url, "--wait"], options].concat()));
            soon("it is indexed", || server.paths("plan").len() == 1);
        }
        // No poll ends before Bob has searched.
        let hold = forge.host.hold("/api/v1/repos/search");
        let token = token_file(folder.path());
        let server = Server::start_in(data.path(), &ServerOptions::set(&[PLAIN, PRIVATE, &token]));
        let cli =
            |token: &str, words: &[&str]| run(server.command(words).env("AETERNA_TOKEN", token));
        let [ann, bob] = ["ann", "bob"].map(|name| {
            let words = ["token", "create", name, "--principal", name, "--role", "developer"];
            succeeded(&cli(ADMINISTRATOR, &words)).trim().to_owned()
        });
        let finds = |token: &str| cli(token, &["search", "plan"]).stdout.contains("plan.txt");
        soon("it is searched", || finds(ADMINISTRATOR));
        assert_eq!(finds(&bob), is_open);
        drop(hold);
        soon("Ann finds it", || finds(&ann));
        assert_eq!(finds(&bob), is_open);
    }
}

#[test]
fn an_entry_of_the_configuration_adds_repositories_only_while_it_is_there() {
    let forge = Forge::start();
    let data = tempfile::tempdir().unwrap();
    let url = forge.url();
    let entry = format!("connections=[{{url = '{url}'}}]");
    let app = forge.repository(1, "acme/app");
    forge.has(std::slice::from_ref(&app));
    forge.add_credential(&Server::start_in(data.path(), &ServerOptions::set(&[PLAIN])), "");
    {
        let server = Server::start_in(data.path(), &ServerOptions::set(&[PLAIN, &entry]));
        soon("it is indexed", || server.paths("plan").len() == 1);
        server.settled();
    }
    let root = forge.git.path().parent().unwrap().to_owned();
    std::os::unix::fs::symlink(forge.git.path().join(".git"), root.join("later.git")).unwrap();
    let mut later = forge.repository(2, "acme/later");
    later["clone_url"] = json!(forge.host.url("later.git"));
    let server = Server::start_in(data.path(), &ServerOptions::set(&[PLAIN]));
    forge.has(&[app, later]);
    soon("the new repository is left alone", || {
        server.cli(&["connect", "sync", &url]);
        server.cli(&["connect", "show", &url]).stdout.contains("acme/later: left alone")
    });
    assert!(succeeded(&server.cli(&["connect", "list"])).contains("entry is gone"));
    assert_eq!(server.paths("plan"), ["acme/app:plan.txt"]);
    let gate = |query: &str| server.cli(&["search", "--require-complete", query]);
    soon("the gate names it", || {
        let ran = gate("org:acme \"forbidden\"");
        ran.code == 2 && ran.stderr.contains("acme/later")
    });
    assert_eq!(gate("repo:acme/app \"forbidden\"").code, 1);

    succeeded(&server.cli(&["connect", &url]));
    soon("connecting again resumes it", || server.paths("plan").len() == 2);
    soon("the gate passes", || gate("org:acme \"forbidden\"").code == 1);
}
