//! Tests of repositories that a forge shows to all of its accounts.

use serde_json::{Value, json};

use super::{Fixture, PRIVATE};
use crate::access::{ADMINISTRATOR, Guarded};
use crate::credentials::PLAIN;
use crate::forges::{Forge, soon};
use crate::tokens::provider::Provider;

const APP: [&str; 1] = ["acme/app"];

/// Lists `acme/app` under a limited owner, and gives Bob an account.
fn list_internal(forge: &Forge) -> Value {
    let mut app = forge.repository(1, "acme/app");
    app["private"] = json!(false);
    app["owner"] = json!({"id": 7, "login": "acme", "visibility": "limited"});
    forge.has(std::slice::from_ref(&app));
    forge.host.set_answer("/api/v1/users/bob", Some(json!({"id": 2, "login": "bob"})));
    app
}

fn connect(forge: &Forge, guarded: &Guarded) {
    forge.add_credential(&guarded.server, ADMINISTRATOR);
    guarded.output(ADMINISTRATOR, &["connect", &forge.url(), "--wait"]);
    soon("it is indexed", || guarded.found(ADMINISTRATOR, "plan") == APP);
}

#[test]
fn only_people_with_a_link_find_an_internal_repository() {
    let fixture = Fixture::start(&[]);
    let Fixture { forge, guarded, ann, bob } = &fixture;
    forge.allow_public_access();
    let mut app = list_internal(forge);
    fixture.connect(&[]);
    soon("it is indexed", || fixture.found(ADMINISTRATOR) == APP);
    let sees = |token: &str| {
        [
            fixture.found(token) == APP,
            guarded.get(token, "/api/v1/repos").text().contains("acme/app"),
            guarded.get(token, "/api/v1/repos/acme%2Fapp/file?path=plan.txt").status == 200,
        ]
    };
    assert_eq!(sees(bob), [false; 3]);

    guarded.output(ADMINISTRATOR, &["account", "link", "bob", "bob"]);
    soon("Bob sees it with a link", || sees(bob) == [true; 3]);
    assert_eq!(sees(ann), [false; 3]);

    app["private"] = json!(true);
    forge.has(&[app]);
    fixture.sync();
    soon("only its reader sees it", || sees(ann) == [true; 3] && sees(bob) == [false; 3]);

    list_internal(forge);
    fixture.sync();
    soon("it is internal again", || sees(bob) == [true; 3] && sees(ann) == [false; 3]);

    guarded.output(ADMINISTRATOR, &["account", "unlink", "bob"]);
    soon("it is gone with the link", || sees(bob) == [false; 3]);
}

#[test]
fn a_public_repository_is_internal_while_its_forge_requires_a_sign_in() {
    let fixture = Fixture::start(&[]);
    let mut app = fixture.repository(1, "acme/app");
    app["private"] = json!(false);
    fixture.forge.has(&[app]);
    fixture.connect(&[]);
    soon("it is indexed", || fixture.found(ADMINISTRATOR) == APP);
    assert!(fixture.found(&fixture.bob).is_empty());

    fixture.forge.allow_public_access();
    fixture.sync();
    soon("everyone finds it", || fixture.found(&fixture.bob) == APP);
}

#[test]
fn a_claim_counts_only_if_the_forge_has_its_account() {
    let forge = Forge::start();
    list_internal(&forge);
    let links = format!("forges.links=[{{url = '{}', claim = 'login'}}]", forge.host.url(""));
    let (provider, guarded) = Provider::with_server(&[PLAIN, PRIVATE, &links]);
    let [bob, eve] = ["bob", "eve"].map(|name| {
        provider.session_with(&guarded, name, "login", json!(name));
        provider.token(name, &[], 0)
    });
    connect(&forge, &guarded);
    soon("Bob finds it", || guarded.found(&bob, "plan") == APP);
    assert!(guarded.found(&eve, "plan").is_empty());

    forge.host.set_answer("/api/v1/users/eve", Some(json!({"id": 3, "login": "eve"})));
    guarded.output(ADMINISTRATOR, &["connect", "sync", &forge.url(), "--wait"]);
    soon("Eve finds it with her new account", || guarded.found(&eve, "plan") == APP);
}

#[test]
fn nobody_needs_a_link_on_a_forge_with_the_same_names() {
    let forge = Forge::start();
    list_internal(&forge);
    let links = format!("forges.links=[{{url = '{}', same_names = true}}]", forge.host.url(""));
    let (provider, guarded) = Provider::with_server(&[PLAIN, PRIVATE, &links]);
    connect(&forge, &guarded);
    let bob = provider.token("bob", &[], 0);
    soon("Bob finds it", || guarded.found(&bob, "plan") == APP);
}
