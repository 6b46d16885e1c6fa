//! Changes that arrive together, or while earlier ones are being applied.

use serde_json::{Value, json};

use super::{SECRET_TOPIC, World, list_of, path_of};
use crate::access::ADMINISTRATOR;
use crate::forges::soon;

#[test]
fn settings_that_change_during_an_update_apply_without_another_poll() {
    let world = World::start(SECRET_TOPIC);
    let mut all = vec![world.listed(2, "acme/app", &[]), world.listed(3, "acme/pay", &["secret"])];
    world.forge.has(&all);
    world.guarded.output(ADMINISTRATOR, &["repo", "add", &world.serve("other/fork")]);
    let mut request = world.request_of_readers(&["acme/app", "acme/pay", "acme/fork"]);
    request["branches"] = json!(["first"]);
    let connection = world.connect(&world.lead, &request);

    // The server reads the three changes with the lead's settings, and stops where it compares the fork with its namesake.
    let hold = world.forge.host.hold("/acme/fork.git");
    all.push(world.listed(1, "acme/fork", &[]));
    for one in &mut all {
        one["fork"] = json!(true);
    }
    world.forge.has(&all);
    world.list(&connection);
    soon("the fork is compared", || world.forge.host.is_holding());

    request["branches"] = json!(["second"]);
    assert_eq!(world.send(ADMINISTRATOR, "POST", "connections", &request).status, 200);
    world.list(&connection);
    drop(hold);
    let globs = || ["acme/fork", "acme/app", "acme/pay"].map(|name| world.globs_of(name));
    soon("the new, the known and the refused repository follow", || globs() == ["HEAD second"; 3]);
}

#[test]
fn a_push_that_is_listed_with_a_new_description_is_fetched() {
    let world = World::start(SECRET_TOPIC);
    let mut all = [world.listed(1, "acme/pay", &[])];
    world.forge.has(&all);
    let connection = world.connect(ADMINISTRATOR, &world.request(json!({})));
    soon("it is indexed", || {
        let shown = world.repository(ADMINISTRATOR, "acme/pay").json();
        shown["state"] == "ready" && shown["nextAttemptAt"].is_null()
    });

    world.pay.write("README.md", b"discontinued\n");
    world.pay.commit("last");
    all[0]["updated_at"] = json!("2026-02-01T00:00:00Z");
    all[0]["description"] = json!("Replaced by billing");
    world.forge.has(&all);
    world.list(&connection);
    world.list(&connection);
    soon("the push is searched", || world.found(ADMINISTRATOR, "discontinued") == ["acme/pay"]);
}

#[test]
fn a_repository_that_was_added_before_its_connection_loses_excluded_paths() {
    let world = World::start(SECRET_TOPIC);
    world.guarded.output(ADMINISTRATOR, &["repo", "add", &world.serve("acme/pay"), "--wait"]);
    assert_eq!(world.found(ADMINISTRATOR, "passphrase"), ["acme/pay"]);
    world.forge.has(&[world.listed(1, "acme/pay", &[])]);
    let mut request = world.request(json!({}));
    request["excludePaths"] = json!(["keys/"]);
    world.connect(ADMINISTRATOR, &request);
    soon("the path is excluded", || world.found(ADMINISTRATOR, "passphrase").is_empty());
}

#[test]
fn polls_that_begin_while_others_store_their_lists_do_not_lock_the_catalog() {
    let world = World::start(SECRET_TOPIC);
    // The filter leaves all of them out, so that polls only store their lists.
    let urls =
        Vec::from_iter((0..200).map(|number| world.forge.host.url(&format!("acme/{number}"))));
    let connect = || {
        let mut request = list_of(&urls);
        request["filter"] = json!({"include": ["none"]});
        let reply = world.send(ADMINISTRATOR, "POST", "connections", &request);
        assert_eq!(reply.status, 201, "{}", reply.text());
        reply.json()
    };
    let connections: [Value; 10] = std::thread::scope(|scope| {
        [(); 10].map(|()| scope.spawn(connect)).map(|thread| thread.join().unwrap())
    });
    for connection in connections {
        let shown = || world.get(ADMINISTRATOR, &path_of(&connection)).json();
        soon("it is polled", || !shown()["listedAt"].is_null());
    }
    assert!(!world.guarded.server.log().contains("cannot read the connections"));
}
