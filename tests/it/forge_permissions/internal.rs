//! Tests of repositories that a forge shows to its accounts.

use serde_json::{Value, json};

use super::{Fixture, PRIVATE};
use crate::access::{ADMINISTRATOR, Guarded};
use crate::credentials::PLAIN;
use crate::forges::{Forge, soon};
use crate::tokens::provider::Provider;

const APP: [&str; 1] = ["acme/app"];

const USERS: &str = "/api/v1/users/search";
const VIEWER: &str = "/api/v1/user";

fn user(id: u32, login: &str) -> Value {
    json!({"id": id, "login": login, "is_admin": false, "active": true, "restricted": false, "prohibit_login": false})
}

fn with(mut user: Value, field: &str, value: bool) -> Value {
    user[field] = json!(value);
    user
}

/// Lists users as an administrator sees them.
fn list_users(forge: &Forge, users: &[Value]) {
    let mut all = users.to_vec();
    let root = with(user(99, "root"), "is_admin", true);
    forge.host.set_answer(VIEWER, Some(root.clone()));
    all.push(root);
    forge.host.set_answer(USERS, Some(json!({"ok": true, "data": all})));
}

/// Lists `acme/app` under a limited owner, without collaborators, and gives Bob an account.
fn list_internal(forge: &Forge) -> Value {
    let mut app = forge.repository(1, "acme/app");
    app["private"] = json!(false);
    app["owner"] = json!({"id": 7, "login": "acme", "visibility": "limited"});
    forge.has(std::slice::from_ref(&app));
    forge.host.set_answer("/api/v1/users/bob", Some(user(2, "bob")));
    forge.host.set_answer("/api/v1/repos/acme/app/collaborators", Some(json!([])));
    list_users(forge, &[user(2, "bob")]);
    app
}

fn connect(forge: &Forge, guarded: &Guarded) {
    forge.add_credential(&guarded.server, ADMINISTRATOR);
    guarded.output(ADMINISTRATOR, &["connect", &forge.url(), "--wait"]);
    soon("it is indexed", || guarded.found(ADMINISTRATOR, "plan") == APP);
}

#[test]
fn only_people_with_an_account_find_an_internal_repository() {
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
    soon("Bob sees it", || sees(bob) == [true; 3]);
    assert_eq!(sees(ann), [false; 3]);

    fixture.shown_to_ann("acme/app");
    app["private"] = json!(true);
    forge.has(&[app]);
    fixture.sync();
    soon("only its reader sees it", || sees(ann) == [true; 3] && sees(bob) == [false; 3]);

    list_internal(forge);
    fixture.sync();
    soon("it is internal again", || sees(bob) == [true; 3] && sees(ann) == [false; 3]);

    guarded.output(ADMINISTRATOR, &["account", "link", "ann", "bob"]);
    soon("Ann sees it with a link", || sees(ann) == [true; 3]);
    guarded.output(ADMINISTRATOR, &["account", "unlink", "ann"]);
    soon("it is gone with the link", || sees(ann) == [false; 3]);
}

/// Returns a connected forge with an internal repository that Bob finds through a link.
fn linked() -> Fixture {
    let fixture = Fixture::start(&[]);
    list_internal(&fixture.forge);
    fixture.connect(&[]);
    fixture.guarded.output(ADMINISTRATOR, &["account", "link", "bob", "bob"]);
    soon("Bob finds it", || fixture.found(&fixture.bob) == APP);
    fixture
}

#[test]
fn an_account_that_the_forge_refuses_does_not_find_an_internal_repository() {
    let fixture = linked();
    let bob = |field: &str, value: bool| with(user(2, "bob"), field, value);
    // Each step reverses the previous one.
    for (what, account, is_member, finds) in [
        ("restricted", bob("restricted", true), false, false),
        ("restricted member", bob("restricted", true), true, true),
        ("prohibited member", bob("prohibit_login", true), true, false),
        ("allowed again", user(2, "bob"), false, true),
        ("deactivated", bob("active", false), false, false),
        ("active again", user(2, "bob"), false, true),
        ("deleted, and the name taken", user(3, "bob"), false, false),
    ] {
        let members = if is_member { json!([account]) } else { json!([]) };
        fixture.forge.host.set_answer("/api/v1/repos/acme/app/collaborators", Some(members));
        list_users(&fixture.forge, &[account]);
        fixture.sync();
        soon(what, || fixture.found(&fixture.bob).len() == usize::from(finds));
    }
}

#[test]
fn only_members_find_an_internal_repository_while_the_states_of_accounts_are_unknown() {
    let fixture = linked();
    let is_told = || {
        let answer = fixture.guarded.get(&fixture.bob, "/api/v1/search?q=plan");
        answer.text().contains("confirms your access") && fixture.found(&fixture.bob).is_empty()
    };
    // Without an administrator's token, everyone else appears inactive.
    let users = json!({"ok": true, "data": [with(user(2, "bob"), "active", false)]});
    fixture.forge.host.set_answer(USERS, Some(users));
    fixture.forge.host.set_answer(VIEWER, Some(user(1, "ann")));
    fixture.shown_to_ann("acme/app");
    fixture.sync();
    soon("only Ann finds it", || is_told() && fixture.found(&fixture.ann) == APP);
    assert!(fixture.shown().to_string().contains("which accounts are active"));

    list_users(&fixture.forge, &[user(2, "bob")]);
    fixture.sync();
    soon("Bob finds it again", || fixture.found(&fixture.bob) == APP);

    fixture.forge.host.refuse(USERS, 403);
    fixture.sync();
    soon("Bob is told of the refusal", is_told);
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

    list_users(&forge, &[user(2, "bob"), user(3, "eve")]);
    guarded.output(ADMINISTRATOR, &["connect", "sync", &forge.url(), "--wait"]);
    soon("Eve finds it with her new account", || guarded.found(&eve, "plan") == APP);
}

#[test]
fn an_account_needs_no_link_on_a_forge_with_the_same_names() {
    let forge = Forge::start();
    list_internal(&forge);
    let links = format!("forges.links=[{{url = '{}', same_names = true}}]", forge.host.url(""));
    let (provider, guarded) = Provider::with_server(&[PLAIN, PRIVATE, &links]);
    connect(&forge, &guarded);
    let [bob, eve] = ["bob", "eve"].map(|name| provider.token(name, &[], 0));
    soon("Bob finds it", || guarded.found(&bob, "plan") == APP);
    assert!(guarded.found(&eve, "plan").is_empty());
}
