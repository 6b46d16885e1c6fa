//! Tests of whose rights a connection has.

use serde_json::{Value, json};
use sqlx::{Connection, Executor, SqliteConnection};

use super::{SECRET_TOPIC, World, path_of};
use crate::access::ADMINISTRATOR;
use crate::forges::soon;

fn names(world: &World) -> Vec<String> {
    let all = world.get(ADMINISTRATOR, "repos").json();
    let all = all["repositories"].as_array().unwrap().iter();
    all.map(|one| one["name"].as_str().unwrap().to_owned()).collect()
}

fn revoke_tokens(world: &World) {
    let own = world.get(&world.lead, "tokens").json();
    let path = format!("tokens/{}", own["tokens"][0]["id"].as_str().unwrap());
    assert!(world.send(ADMINISTRATOR, "DELETE", &path, &Value::Null).status < 300);
}

#[test]
fn a_connection_follows_the_current_rights_of_its_owner() {
    let world = World::start(SECRET_TOPIC);
    let [app, pay] = [world.listed(1, "acme/app", &[]), world.listed(2, "acme/pay", &["secret"])];
    world.forge.has(&[app.clone(), pay.clone()]);
    let request = world.request_of_readers(&["acme/app", "acme/pay", "acme/renamed", "acme/new"]);
    let connection = world.connect(&world.lead, &request);
    assert_eq!(names(&world), ["acme/app"]);
    assert!(connection["errors"][0]["error"].as_str().unwrap().contains("lea"), "{connection}");
    let shown = world.get(&world.lead, &path_of(&connection));
    assert!(shown.json()["repositories"] == 1 && !shown.text().contains("pay"), "{}", shown.text());
    let by_hand = json!({"url": world.serve("acme/pay")});
    world.send(&world.lead, "POST", "repos", &by_hand).assert_problem(409, "url-taken");

    // Without an owner, nothing is added or renamed, but a new topic still hides.
    revoke_tokens(&world);
    let mut hidden = world.listed(1, "acme/app", &["secret"]);
    hidden["full_name"] = json!("acme/renamed");
    world.forge.has(&[hidden, pay.clone(), world.listed(3, "acme/new", &[])]);
    let shown = world.poll(&connection);
    assert_eq!(shown["lastErrorCode"], "forge-owner", "{shown}");
    soon("the topic hides it", || world.repository(&world.developer, "acme/app").status == 404);
    assert_eq!(names(&world), ["acme/app"]);

    assert_eq!(world.connect(ADMINISTRATOR, &request)["lastError"], Value::Null);
    soon("all follow", || names(&world) == ["acme/new", "acme/pay", "acme/renamed"]);
    // Repeating the settings does not take the connection over.
    world.connect(&world.guarded.token("default", "lee", "lead"), &request);
    world.forge.has(&[app, pay, world.listed(3, "acme/new", &[])]);
    world.poll(&connection);
    soon("the hidden one follows", || world.repository(&world.developer, "acme/app").status == 200);
}

#[test]
fn a_connection_without_a_stored_owner_has_the_rights_of_its_creator() {
    let world = World::start(SECRET_TOPIC);
    world.forge.has(&[]);
    let connection =
        world.connect(&world.lead, &world.request_of_readers(&["acme/app", "acme/pay"]));
    let execute = |statement: &'static str| {
        let url = format!("sqlite://{}", world.guarded.server.data().join("catalog.db").display());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            SqliteConnection::connect(&url).await.unwrap().execute(statement).await.unwrap();
        });
    };
    execute("UPDATE codesearch_connections SET owner = NULL");
    world.forge.has(&[world.listed(1, "acme/app", &[]), world.listed(2, "acme/pay", &["secret"])]);
    assert_eq!(world.poll(&connection)["lastError"], Value::Null);
    assert_eq!(names(&world), ["acme/app"]);
    revoke_tokens(&world);
    assert_eq!(world.poll(&connection)["lastErrorCode"], "forge-owner");

    execute("UPDATE codesearch_connections SET created_by = 'configuration'");
    assert_eq!(world.poll(&connection)["lastError"], Value::Null);
    soon("it is added", || names(&world) == ["acme/app", "acme/pay"]);
}
