//! Tests that a repository does not escape the policies under another name.

use serde_json::{Value, json};

use super::World;
use crate::access::ADMINISTRATOR;
use crate::forges::soon;

#[test]
fn a_restriction_follows_renames_on_the_forge_even_before_the_repository_is_added() {
    let world = World::start(r#"resource.name == "acme/pay""#);
    let is_named = |name: &str| world.found(ADMINISTRATOR, "salary") == [name];
    world.forge.has(&[world.listed(1, "acme/pay", &[])]);
    let connection = world.connect(ADMINISTRATOR, &world.request(json!({"exclude": ["acme/pay"]})));
    for name in ["acme/payroll", "acme/payments"] {
        world.forge.has(&[world.listed(1, name, &[])]);
        world.poll(&connection);
        soon("it has its new name", || is_named(name));
        assert!(world.found(&world.developer, "salary").is_empty(), "{name}");
    }
    world.guarded.output(ADMINISTRATOR, &["policy", "release", "acme/payments", "acme/pay"]);
    assert_eq!(world.found(&world.developer, "salary"), ["acme/payments"]);
}

#[test]
fn a_repository_whose_name_is_taken_is_left_out_until_the_name_is_free() {
    let world = World::start(r#"resource.name == "acme/pay""#);
    let take_the_name = || {
        let old = json!({"url": world.serve("old/app"), "name": "acme/pay"});
        assert_eq!(world.send(ADMINISTRATOR, "POST", "repos", &old).status, 202);
    };
    take_the_name();
    let at = |name: &str, path: &str| {
        let mut repository = world.listed(1, path, &[]);
        repository["full_name"] = json!(name);
        world.forge.has(&[repository]);
    };
    let count =
        || world.get(ADMINISTRATOR, "repos").json()["repositories"].as_array().unwrap().len();
    at("acme/pay", "scm/acme/pay");
    let connection = world.connect(ADMINISTRATOR, &world.request(json!({})));
    assert!(connection["errors"].to_string().contains("has the name acme/pay"), "{connection}");
    let by_hand = json!({"url": world.serve("scm/acme/pay")});
    world.send(ADMINISTRATOR, "POST", "repos", &by_hand).assert_problem(409, "name-taken");
    assert_eq!(count(), 1);

    // The same holds for a repository that is renamed on the forge.
    at("acme/payroll", "scm/acme/payroll");
    world.poll(&connection);
    soon("it is added", || world.found(ADMINISTRATOR, "salary") == ["acme/payroll"]);
    assert!(world.found(&world.developer, "salary").is_empty());
    world.guarded.output(ADMINISTRATOR, &["policy", "release", "acme/payroll"]);
    assert_eq!(world.found(&world.developer, "salary"), ["acme/payroll"]);
    at("acme/pay", "scm/acme/pay");
    world.poll(&connection);
    soon("it is removed", || count() == 1);

    assert_eq!(world.send(ADMINISTRATOR, "DELETE", "repos/acme%2Fpay", &Value::Null).status, 204);
    world.poll(&connection);
    soon("it has its name", || world.found(ADMINISTRATOR, "salary") == ["acme/pay"]);
    assert!(world.found(&world.developer, "salary").is_empty());
}
