//! Tests that neither a rename, nor other capitals, nor a list of groups lifts a restriction.

use serde_json::{Value, json};

use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::harness::Git;
use crate::requests::wait_until;

fn forbid(condition: &str) -> String {
    format!(
        r#"forbid (principal in Aeterna::Role::"developer", action, resource is CodeSearch::Repository)
           when {{ resource.{condition} }};"#
    )
}

fn rename(guarded: &Guarded, from: &str, to: &str) {
    guarded.output(ADMINISTRATOR, &["repo", "set", from, "--name", to]);
}

/// Returns whether a caller finds a repository, on which searches, lists and reads must agree.
fn finds(guarded: &Guarded, token: &str, name: &str) -> bool {
    let is_found = !guarded.found(token, &format!("repo:{name}+needle")).is_empty();
    let is_listed = guarded.get(token, "/api/v1/repos").text().contains(name);
    let file = format!("/api/v1/repos/{}/file?path=a.txt", name.replace('/', "%2F"));
    let is_read = guarded.get(token, &file).status == 200;
    assert_eq!([is_listed, is_read], [is_found; 2], "{name}");
    is_found
}

#[test]
fn a_restriction_follows_a_repository_until_its_former_name_is_released() {
    let [pay, other] =
        ["pay", "other"].map(|name| Git::with_files(name, &[("a.txt", b"needle\n")]));
    let guarded = Guarded::start();
    let [bob, lee, root] = [("bob", "developer"), ("lee", "lead"), ("root", "administrator")]
        .map(|(name, role)| guarded.token("default", name, role));
    guarded.add(ADMINISTRATOR, &pay.url());
    guarded.add(ADMINISTRATOR, &other.url());
    guarded.output(ADMINISTRATOR, &["set", "save", "closed", "hr/pay"]);
    rename(&guarded, "owner/pay", "Hr/Pay");
    guarded.with_policy(&forbid(r#"name == "hr/PAY""#));
    assert!(!finds(&guarded, &bob, "Hr/Pay"));

    rename(&guarded, "Hr/Pay", "open/first");
    assert!(!finds(&guarded, &bob, "open/first"));
    rename(&guarded, "open/first", "open/second");
    // Another repository takes the name, and leaves it too.
    rename(&guarded, "owner/other", "Hr/Pay");
    rename(&guarded, "Hr/Pay", "open/third");
    for condition in [
        r#"owner == "hr""#,
        r#"name like "HR/*""#,
        r#"sets.contains("@administrator/closed")"#,
        r#"name == "Hr/Pay""#,
    ] {
        guarded.with_policy(&forbid(condition));
        assert!(!finds(&guarded, &bob, "open/second"), "{condition}");
        assert!(finds(&guarded, &lee, "open/second"), "{condition}");
    }
    let check = "policy check --principal bob --role developer --action ReadRepository --resource open/second";
    let ran = guarded.cli(ADMINISTRATOR, &Vec::from_iter(check.split(' ')));
    assert!(ran.code == 1 && ran.stdout.contains(r#"former name "Hr/Pay""#), "{ran:?}");

    let body = json!({"documents": {"a": forbid(r#"name == "open/first""#)}, "dryRun": true});
    let answer = signed("PUT", "/api/v1/policies", &root).json(&body).send(guarded.server.address);
    assert!(answer.text().contains("matches a former name of `open/second`"), "{}", answer.text());

    let listed: Value =
        serde_json::from_str(&guarded.output(&root, &["policy", "former-names", "--json"]))
            .unwrap();
    let expected = json!([
        {"repository": "open/second", "formerNames": ["owner/pay", "Hr/Pay", "open/first"]},
        {"repository": "open/third", "formerNames": ["owner/other", "Hr/Pay"]},
    ]);
    assert_eq!(listed["repositories"], expected);
    for (token, arguments) in [
        (&lee, &["policy", "former-names"][..]),
        (&lee, &["policy", "release", "open/second"]),
        (&root, &["policy", "release", "open/second", "hr/other"]),
        (&root, &["policy", "release", "open/first"]),
    ] {
        assert_eq!(guarded.cli(token, arguments).code, 2, "{arguments:?}");
    }
    guarded.output(&root, &["policy", "release", "open/second", "open/first"]);
    assert!(!finds(&guarded, &bob, "open/second"));
    guarded.output(&root, &["policy", "release", "open/second"]);
    assert!(finds(&guarded, &bob, "open/second") && !finds(&guarded, &bob, "open/third"));
    assert!(guarded.output(&bob, &["repo", "show", "owner/pay"]).contains("open/second"));

    let audit = guarded.output(ADMINISTRATOR, &["audit", "export"]);
    let is_release = |line: &&str| line.contains("open/second: former names owner/pay, Hr/Pay");
    let record = audit.lines().find(is_release).unwrap();
    assert!(record.contains("root") && record.contains("release"), "{record}");
}

#[test]
fn a_former_name_grants_nothing() {
    let docs = Git::with_files("docs", &[("a.txt", b"needle\n")]);
    let guarded = Guarded::start();
    guarded.add(ADMINISTRATOR, &docs.url());
    guarded.with_policy(
        r#"permit (principal in Aeterna::Role::"guest", action, resource is CodeSearch::Repository)
           when { resource.owner == "open" };"#,
    );
    let guest = guarded.token("default", "gus", "guest");
    for (from, to, expected) in [
        ("owner/docs", "open/docs", true),
        ("open/docs", "Open/docs", false),
        ("Open/docs", "closed/docs", false),
    ] {
        rename(&guarded, from, to);
        wait_until(to, || guarded.found(&guest, "needle").is_empty() != expected);
        assert_eq!(finds(&guarded, &guest, to), expected, "{to}");
    }
}

#[test]
fn a_group_with_a_comma_is_questioned() {
    let guarded = Guarded::start();
    let create = |group: &str| {
        let create = ["token", "create", "test", "--principal", "cy", "--role", "developer"];
        guarded.cli(ADMINISTRATOR, &[&create[..], &["--group", group]].concat())
    };
    let ran = create("Sales, EMEA");
    assert!(ran.code == 2 && ran.stderr.contains("--group a --group b"), "{ran:?}");
    assert_eq!(create("CN=leads,OU=search,DC=corp").code, 0);

    let policy = r#"forbid (principal in Aeterna::Group::"Sales, EMEA", action, resource);"#;
    let request = signed("PUT", "/api/v1/policies", ADMINISTRATOR)
        .json(&json!({"documents": {"a": policy}, "dryRun": true}));
    let answer = request.send(guarded.server.address).text();
    assert!(answer.contains("is one group with a comma in its name"), "{answer}");
    guarded.with_policy(policy);
    assert_eq!(create("Sales, EMEA").code, 0);
}
