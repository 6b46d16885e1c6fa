//! Tests of policies that name a set that does not exist.

use serde_json::json;

use crate::access::{ADMINISTRATOR, Guarded, signed};
use crate::harness::{Git, Ran};
use crate::requests::wait_until;

/// Returns the built-in policies, and one that hides repositories from contractors.
fn forbidding(condition: &str) -> String {
    format!(
        "{}\nforbid (principal in Aeterna::Group::\"contractors\", action, \
         resource is CodeSearch::Repository) when {{ resource.{condition} }};",
        include_str!("../../../policies/default.cedar")
    )
}

/// Runs a command with the path of a policy file as its last argument.
fn with_file(guarded: &Guarded, arguments: &[&str], condition: &str) -> Ran {
    let file = guarded.server.data().join("new.cedar");
    std::fs::write(&file, forbidding(condition)).unwrap();
    guarded.cli(ADMINISTRATOR, &[arguments, &[file.to_str().unwrap()]].concat())
}

fn wait_for_warning(guarded: &Guarded, set: &str) {
    let warning = format!("policies: no set `{set}`");
    wait_until(&warning, || guarded.server.log().contains(&warning));
}

#[test]
fn a_slip_in_the_name_of_a_set_is_reported() {
    let guarded = Guarded::start();
    let [ann, stranger] =
        ["default", "other"].map(|tenant| guarded.token(tenant, "ann", "developer"));
    guarded.output(&ann, &["set", "save", "payments", "payments/*", "--share-everyone"]);
    guarded.output(&ann, &["set", "save", "merger", "bank/*"]);
    guarded.output(&stranger, &["set", "save", "foreign", "bank/*", "--share-everyone"]);
    let (meant, create) = ("did you mean `@ann/payments`?", "correct the name or create the set");
    for command in [&["policy", "set", "--dry-run"][..], &["policy", "set"]] {
        for (condition, name, advice) in [
            (r#"sets.contains("@ann/payment")"#, "@ann/payment", meant),
            (r#"sets.contains("@Ann/payments")"#, "@Ann/payments", meant),
            (r#"sets.contains("@/payments")"#, "@/payments", meant),
            (r#"sets.containsAny(["@ann/merger", "@ann/paymnets"])"#, "@ann/paymnets", meant),
            (r#"sets.containsAll(["@ann/payments", "@an/payments"])"#, "@an/payments", meant),
            // Neither private sets nor those of other tenants are revealed.
            (r#"sets.contains("@ann/mergers")"#, "@ann/mergers", create),
            (r#"sets.contains("@ann/foreign")"#, "@ann/foreign", create),
        ] {
            let ran = with_file(&guarded, command, condition);
            let expected = format!(
                "warning: no set `{name}` in tenant `default`, so it counts as empty; {advice}"
            );
            let warnings: Vec<&str> =
                ran.stderr.lines().filter(|line| line.contains("no set")).collect();
            assert_eq!((ran.code, warnings), (0, vec![expected.as_str()]), "{ran:?}");
        }
        for condition in [
            r#"sets.contains("payments")"#,
            r#"sets.contains("ann/payments")"#,
            r#"sets.containsAny(["@ann/payments", "@payments"])"#,
            r#"sets.containsAll(["@ann/Payments"])"#,
            r#"topics.containsAny(["Payments"])"#,
            r#"topics.containsAll(["billing", "Payments"])"#,
        ] {
            let ran = with_file(&guarded, command, condition);
            assert!(ran.code == 2 && ran.stderr.contains("lower case"), "{condition}: {ran:?}");
        }
        let ran = with_file(&guarded, command, r#"sets.contains("@ann/merger")"#);
        assert!(ran.code == 0 && !ran.stderr.contains("warning"), "{ran:?}");
    }
}

#[test]
fn a_deleted_set_is_reported_on_the_page_and_in_the_log() {
    let guarded = Guarded::start();
    let ann = guarded.token("default", "ann", "developer");
    guarded.output(&ann, &["set", "save", "payments", "payments/*"]);
    let stored = with_file(&guarded, &["policy", "set"], r#"sets.contains("@ann/payments")"#);
    assert_eq!(stored.code, 0, "{stored:?}");
    let cookie = guarded.sign_in(&guarded.token("default", "root", "administrator"));
    let page_warns = || {
        let page = guarded.send("GET", "/policies", &cookie, "");
        assert_eq!(page.status, 200, "{}", page.text());
        page.text().contains("No set <code>@ann/payments</code>")
    };
    let delete = |token: &str| {
        signed("DELETE", "/api/v1/sets/%40ann%2Fpayments", token).send(guarded.server.address)
    };
    delete(&ann).assert_problem(403, "not-permitted");
    assert!(!page_warns() && !guarded.server.log().contains("policies: no set"));

    assert_eq!(delete(ADMINISTRATOR).status, 204);
    assert!(page_warns());
    wait_for_warning(&guarded, "@ann/payments");
    guarded.output(ADMINISTRATOR, &["set", "save", "@ann/payments", "payments/*"]);
    assert!(!page_warns());
}

#[test]
fn a_missing_set_in_a_policy_file_is_logged_once() {
    let folder = tempfile::tempdir().unwrap();
    let (file, draft) = (folder.path().join("all.cedar"), folder.path().join("draft"));
    let write = |set: &str| {
        std::fs::write(&draft, forbidding(&format!("sets.contains(\"{set}\")"))).unwrap();
        std::fs::rename(&draft, &file).unwrap();
    };
    write("@ann/first");
    let guarded = Guarded::start_with(&[&format!("access.policies={}", file.display())]);
    wait_for_warning(&guarded, "@ann/first");
    write("@ann/second");
    wait_for_warning(&guarded, "@ann/second");
    assert_eq!(guarded.server.log().matches("no set `@ann/first`").count(), 1);
}

#[test]
fn a_missing_set_from_a_policy_store_is_logged() {
    let guarded = Guarded::start();
    let document = json!({"content": forbidding(r#"sets.contains("@ann/payment")"#)});
    let stored = signed("PUT", "/v1/policies/default.cedar", ADMINISTRATOR).json(&document);
    assert_eq!(stored.send(guarded.server.address).status, 200);
    wait_for_warning(&guarded, "@ann/payment");
}

#[test]
fn a_check_of_new_policies_knows_the_members_of_their_sets() {
    let (shop, guarded) = (Git::with_files("shop", &[("a.txt", b"needle\n")]), Guarded::start());
    guarded.add(ADMINISTRATOR, &shop.url());
    guarded.output(ADMINISTRATOR, &["set", "save", "with", "owner/shop"]);
    guarded.output(ADMINISTRATOR, &["set", "save", "without", "owner/other"]);
    let check = "policy check --principal x --role developer --group contractors \
                 --action SearchRepository --resource owner/shop --policies";
    let check: Vec<&str> = check.split_whitespace().collect();
    for (set, code) in [("with", 1), ("without", 0)] {
        let ran = with_file(&guarded, &check, &format!("sets.contains(\"@administrator/{set}\")"));
        assert_eq!(ran.code, code, "{ran:?}");
    }
}
