//! Restrictions ignore the case of a resource's attributes, and follow a repository's former names. Grants do neither.

use std::sync::Arc;

use uuid::Uuid;

use super::{ada, evaluator, repository};
use crate::action::Action;
use crate::caller::Actor;
use crate::policy::{PolicyEvaluator, RepositoryAttributes, RequestAttributes, Resource};

const ACTION: Action = Action::SearchRepository;
const ALL: &str = "(principal, action, resource is CodeSearch::Repository)";
/// Each matches `Hr/Pay` exactly, for a caller in the group `Hr`.
const CONDITIONS: [&str; 11] = [
    r#"resource.name == "Hr/Pay""#,
    r#""Hr/Pay" == resource["name"]"#,
    r#"!(resource.name != "Hr/Pay")"#,
    r#"["a/b", "Hr/Pay"].contains(resource.name)"#,
    r#"resource.name like "H*/P*""#,
    r#"resource.owner == "Hr""#,
    r#"["Hr"].contains(resource.owner)"#,
    r#"resource.owner like "H*""#,
    "principal.groups.contains(resource.owner)",
    r#"resource has name && (resource.fork || resource.name == "Hr/Pay")"#,
    r#"resource.owner == "Hr" && principal in Aeterna::Group::"Hr""#,
];
/// In these, the direction of a comparison is not analysed.
const NESTED: [&str; 2] = [
    r#"(resource.name == "Hr/Pay") != false"#,
    r#"if resource.owner == "Hr" then !resource.fork else false"#,
];

/// Decides for repositories, each given by its current name and its former ones.
fn allowed<const N: usize>(policies: &PolicyEvaluator, names: [&[&str]; N]) -> [bool; N] {
    let caller = ada(&[]).with_groups(["Hr".to_owned()].into());
    let names = names.map(|all| Vec::from_iter(all.iter().map(|name| (*name).to_owned())));
    let all: [RepositoryAttributes<'_>; N] = std::array::from_fn(|at| RepositoryAttributes {
        id: Uuid::from_u128(at as u128),
        name: &names[at][0],
        former_names: &names[at][1..],
        ..repository("acme")
    });
    let visible = policies.visible(&caller, ACTION, all);
    assert_eq!(visible.errors, [""; 0]);
    all.map(|one| {
        let decision = policies.decide(&caller, ACTION, &Resource::Repository(one));
        assert_eq!(decision.allowed, visible.ids.contains(&one.id), "{one:?}");
        decision.allowed
    })
}

fn restrictions(condition: &str) -> [String; 4] {
    [
        format!("permit {ALL}; forbid {ALL} when {{ {condition} }};"),
        format!("permit {ALL}; forbid {ALL} unless {{ !({condition}) }};"),
        format!("permit {ALL} unless {{ {condition} }};"),
        format!("permit {ALL} when {{ !({condition}) }};"),
    ]
}

fn grant(condition: &str) -> String {
    format!("permit {ALL} when {{ {condition} }};")
}

fn exception(condition: &str) -> String {
    format!("permit {ALL}; forbid {ALL} unless {{ {condition} }};")
}

#[test]
fn no_spelling_and_no_rename_escapes_a_restriction() {
    for text in CONDITIONS.into_iter().chain(NESTED).flat_map(restrictions) {
        let names: [&[&str]; 7] = [
            &["a/c"],
            &["a/d", "a/c"],
            &["Hr/Pay"],
            &["hr/pay"],
            &["HR/PAY"],
            &["a/e", "Hr/Pay"],
            &["a/f", "a/c", "hr/PAY", "a/d"],
        ];
        let expected = [true, true, false, false, false, false, false];
        assert_eq!(allowed(&evaluator(&text).unwrap(), names), expected, "{text}");
    }
}

#[test]
fn only_the_exact_current_name_gets_a_grant_or_an_exception() {
    for text in CONDITIONS.into_iter().chain(NESTED).flat_map(|one| [grant(one), exception(one)]) {
        let names: [&[&str]; 4] = [&["Hr/Pay"], &["hr/pay"], &["a/c"], &["a/d", "Hr/Pay"]];
        assert_eq!(
            allowed(&evaluator(&text).unwrap(), names),
            [true, false, false, false],
            "{text}"
        );
    }
}

#[test]
fn a_rename_brings_a_grant_and_lifts_no_forbid() {
    for condition in CONDITIONS {
        let moved_in = |text: &str| allowed(&evaluator(text).unwrap(), [&["Hr/Pay", "a/c"]]);
        assert_eq!(moved_in(&grant(condition)), [true], "{condition}");
        assert_eq!(moved_in(&exception(condition)), [false], "{condition}");
    }
}

#[test]
fn one_condition_can_restrict_and_except() {
    let condition = r#"resource.owner == "hr" && resource.name != "hr/open""#;
    for text in restrictions(condition) {
        let names: [&[&str]; 4] =
            [&["hr/open"], &["HR/open"], &["hr/x", "hr/open"], &["a/b", "hr/x"]];
        assert_eq!(
            allowed(&evaluator(&text).unwrap(), names),
            [true, false, false, false],
            "{text}"
        );
    }
}

#[test]
fn a_denial_names_the_former_name_that_it_is_due_to() {
    let former_names = ["a/b".to_owned(), "hr/pay".to_owned()];
    for text in restrictions(r#"resource.owner == "hr""#) {
        let policies = evaluator(&text).unwrap();
        let explained = |name| {
            let one =
                RepositoryAttributes { name, former_names: &former_names, ..repository("acme") };
            policies.decide(&ada(&[]), ACTION, &Resource::Repository(one)).explain()
        };
        assert!(explained("a/c").contains(r#"former name "hr/pay""#), "{text}");
        assert!(!explained("hr/other").contains("former name"), "{text}");
    }
}

#[test]
fn restrictions_ignore_the_case_of_other_attributes() {
    let topics = ["secret".to_owned()];
    let described =
        RepositoryAttributes { description: "INTERNAL: é", topics: &topics, ..repository("acme") };
    let caller = ada(&[]).with_groups(["Secret".to_owned()].into());
    for condition in [
        r#"resource.description like "Internal: É*""#,
        r#"resource.topics.contains("Secret")"#,
        "resource.topics.containsAny(principal.groups)",
    ] {
        let plain = RepositoryAttributes { id: Uuid::from_u128(2), ..repository("acme") };
        let visible =
            |text: &str| evaluator(text).unwrap().visible(&caller, ACTION, [plain, described]);
        for text in restrictions(condition) {
            assert_eq!(visible(&text).ids, [plain.id], "{text}");
        }
        assert!(visible(&grant(condition)).ids.is_empty(), "{condition}");
    }
    let policies = evaluator(
        r#"permit (principal, action, resource);
           forbid (principal, action, resource is CodeSearch::Request)
           when { resource.url like "*/Secret/*" || resource.host like "*.Example" };"#,
    );
    let policies = policies.unwrap();
    for (url, host, expected) in
        [("/SECRET/a", "", false), ("", "a.example", false), ("/a", "a", true)]
    {
        let request =
            RequestAttributes { id: None, tenant: "acme", url, host, requested_by: "ada" };
        let decision =
            policies.decide(&caller, Action::RequestRepository, &Resource::Request(request));
        assert_eq!(decision.allowed, expected, "{decision:?}");
    }
}

fn with_set(text: &str, missing: &[&str]) -> PolicyEvaluator {
    let exists = missing.is_empty();
    let membership =
        move |one: &RepositoryAttributes<'_>| u64::from(exists && one.name == "hr/pay");
    let missing = missing.iter().map(|name| (*name).to_owned()).collect();
    evaluator(text).unwrap().with_sets(1, Arc::new(membership), missing)
}

#[test]
fn a_restricted_set_keeps_a_renamed_member_and_a_missing_set_restricts_everything() {
    let condition = r#"resource.sets.contains("@Ann/pay")"#;
    let names: [&[&str]; 3] = [&["hr/pay"], &["a/b", "hr/pay"], &["a/c"]];
    for text in restrictions(condition) {
        assert_eq!(allowed(&with_set(&text, &[]), names), [false, false, true], "{text}");
        assert_eq!(allowed(&with_set(&text, &["@Ann/pay"]), names), [false; 3], "{text}");
    }
    for text in [grant(condition), exception(condition)] {
        assert_eq!(allowed(&with_set(&text, &[]), names), [true, false, false], "{text}");
        assert_eq!(allowed(&with_set(&text, &["@Ann/pay"]), names), [false; 3], "{text}");
    }
}

#[test]
fn a_missing_set_is_refused_unless_it_was_missing_before() {
    let text = grant(r#"resource.sets.contains("@ann/pay")"#);
    let whole = with_set(&text, &[]);
    let lacking = with_set(&text, &["@ann/pay"]);
    let error = lacking.check_sets(&whole, |_| None).unwrap_err().to_string();
    assert!(error.starts_with("test.cedar:1:") && error.contains("no set `@ann/pay`"), "{error}");
    assert_eq!(lacking.check_sets(&lacking, |_| None), Ok(()));
    assert_eq!(whole.check_sets(&lacking, |_| None), Ok(()));
}

#[test]
fn a_list_of_groups_has_the_restrictions_of_each_and_no_grants() {
    let allows = |text: &str, group: &str| {
        let caller: Actor = ada(&[]).with_groups([group.to_owned()].into());
        let resource = Resource::Repository(repository("acme"));
        evaluator(text).unwrap().decide(&caller, ACTION, &resource).allowed
    };
    let condition = r#"principal in Aeterna::Group::"guests""#;
    let in_scope = format!("permit {ALL}; forbid ({condition}, action, resource);");
    for text in restrictions(condition).into_iter().chain([in_scope]) {
        assert!(!allows(&text, "staff, Guests"), "{text}");
        assert!(allows(&text, "CN=staff,guests"), "{text}");
    }
    assert!(!allows(&grant(condition), "staff,guests"));
    assert!(!allows(&exception(condition), "staff,guests"));
}
