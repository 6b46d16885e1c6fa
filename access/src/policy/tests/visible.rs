//! Checks that the visible repositories are those on which single decisions allow the action.

use std::collections::{BTreeMap, HashSet};
use std::sync::LazyLock;

use cedar_policy::{Authorizer, Context, Decision, Effect, Entities, PolicySet, Request};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::json;
use uuid::Uuid;

use super::{ada, evaluator, repository};
use crate::action::Action;
use crate::caller::{Actor, SignInMethod};
use crate::policy::class::predicates;
use crate::policy::{PolicyEvaluator, RepositoryAttributes, Resource};

const TENANTS: [&str; 2] = ["acme", "globex"];
const NAMES: [&str; 4] = ["payments/api", "payments/web", "search/api", "search/web"];
const ROLES: [&str; 2] = ["developer", "lead"];
const GROUPS: [&str; 2] = ["payments", "search"];

/// Lists of topics: empty, a topic that policies mention, a topic that is also a group's name, and both topics.
static TOPICS: LazyLock<[Vec<String>; 4]> = LazyLock::new(|| {
    let topics = |all: &[&str]| all.iter().map(|topic| (*topic).to_owned()).collect();
    [topics(&[]), topics(&["secret"]), topics(&["payments"]), topics(&["payments", "secret"])]
});

/// Conditions that cover each way to read a repository: its attributes, the entity itself, and optional attributes.
const CONDITIONS: [&str; 33] = [
    "resource.public",
    "resource.fork",
    "resource.archived",
    r#"resource.topics.contains("secret")"#,
    "resource.topics.isEmpty()",
    "principal.groups.containsAny(resource.topics)",
    r#"resource.description like "*secret*""#,
    r#"resource.defaultBranch == "main""#,
    "resource has defaultBranch && resource.defaultBranch == resource.description",
    "resource.tenant == principal.tenant",
    r#"resource.owner == "payments""#,
    "principal.groups.contains(resource.owner)",
    r#"resource.name == "payments/api""#,
    r#""search/api" != resource.name"#,
    r#"["payments/web", "search/web"].contains(resource.name)"#,
    r#"resource.name == """#,
    r#"resource.name like "*/web""#,
    r#"resource.owner like "pay*s""#,
    r#""search" != resource.owner"#,
    r#"resource.description == """#,
    "resource.topics.containsAny(principal.groups)",
    "resource.topics.containsAll(principal.groups)",
    "resource.topics.contains(resource.owner)",
    "resource has owner",
    "resource is CodeSearch::Repository",
    r#"resource == CodeSearch::Repository::"00000000-0000-0000-0000-000000000001""#,
    r#"[CodeSearch::Repository::"00000000-0000-0000-0000-000000000002"].contains(resource)"#,
    r#"CodeSearch::Repository::"00000000-0000-0000-0000-000000000003".public"#,
    "{ it: resource }.it.public",
    "(if resource.fork then 9223372036854775807 else 0) + 1 > 0",
    r#"principal in Aeterna::Role::"lead""#,
    r#"principal.name == "ada""#,
    r#"context.signIn == "token""#,
];

fn condition() -> impl Strategy<Value = String> {
    select(&CONDITIONS[..]).prop_map(str::to_owned).prop_recursive(2, 4, 2, |inner| {
        prop_oneof![
            inner.clone().prop_map(|one| format!("!({one})")),
            (inner.clone(), inner.clone()).prop_map(|(one, two)| format!("(({one}) && ({two}))")),
            (inner.clone(), inner.clone()).prop_map(|(one, two)| format!("(({one}) || ({two}))")),
            (inner.clone(), inner.clone(), inner)
                .prop_map(|(one, two, three)| format!("(if {one} then {two} else {three})")),
        ]
    })
}

pub(super) fn policy() -> impl Strategy<Value = String> {
    let effect = prop_oneof![3 => Just("permit"), 1 => Just("forbid")];
    let principal = select(vec![
        "principal",
        "principal",
        "principal is Aeterna::User",
        r#"principal in Aeterna::Role::"developer""#,
        r#"principal in Aeterna::Group::"payments""#,
        r#"principal is Aeterna::User in Aeterna::Group::"search""#,
        r#"principal == Aeterna::User::"ada""#,
    ]);
    let action = select(vec![
        r#"action == CodeSearch::Action::"SearchRepository""#,
        r#"action in [CodeSearch::Action::"SearchRepository", CodeSearch::Action::"ReadRepository"]"#,
        "action",
        "action",
    ]);
    let resource = select(vec![
        "resource is CodeSearch::Repository",
        "resource is CodeSearch::Repository",
        "resource is CodeSearch::Repository",
        r#"resource == CodeSearch::Repository::"00000000-0000-0000-0000-000000000001""#,
    ]);
    let conditions = prop::collection::vec((select(vec!["when", "unless"]), condition()), 0..=2);
    (effect, principal, action, resource, conditions).prop_map(
        |(effect, principal, action, resource, conditions)| {
            let conditions: String =
                conditions.iter().map(|(kind, body)| format!("{kind} {{ {body} }}")).collect();
            format!("{effect} ({principal}, {action}, {resource}) {conditions};\n")
        },
    )
}

pub(super) fn caller() -> impl Strategy<Value = Actor> {
    let sign_in = select(vec![SignInMethod::OpenId, SignInMethod::Token(Uuid::nil())]);
    let roles = subsequence(&ROLES[..], 0..=ROLES.len());
    let groups = subsequence(&GROUPS[..], 0..=GROUPS.len());
    (select(vec!["ada", "bob"]), select(&TENANTS[..]), roles, groups, sign_in).prop_map(
        |(principal, tenant, roles, groups, sign_in)| Actor {
            principal: principal.to_owned(),
            tenant: tenant.to_owned(),
            groups: groups.into_iter().map(str::to_owned).collect(),
            sign_in,
            ..ada(&roles)
        },
    )
}

/// Generates one to eight repositories with distinct ids.
pub(super) fn repositories() -> impl Strategy<Value = Vec<RepositoryAttributes<'static>>> {
    let topics = select(TOPICS.iter().collect::<Vec<_>>());
    let texts = (select(vec!["", "main", "a secret"]), select(vec!["", "main"]));
    let repository = (select(&TENANTS[..]), select(&NAMES[..]), any::<[bool; 3]>(), topics, texts);
    prop::collection::vec(repository, 1..=8).prop_map(|repositories| {
        let numbered = (1..).map(Uuid::from_u128).zip(repositories);
        numbered
            .map(|(id, (tenant, name, flags, topics, texts))| RepositoryAttributes {
                id,
                tenant,
                name,
                former_names: &[],
                public: flags[0],
                fork: flags[1],
                archived: flags[2],
                topics,
                description: texts.0,
                default_branch: texts.1,
            })
            .collect()
    })
}

/// Evaluates all policies at once with Cedar, on entities from JSON; a `forbid` that fails counts as forbidding.
pub(super) fn by_cedar(
    policies: &PolicySet,
    caller: &Actor,
    action: Action,
    repository: &RepositoryAttributes<'_>,
) -> bool {
    let uid = |kind: &str, id: &str| json!({ "type": kind, "id": id });
    let parse = |value| cedar_policy::EntityUid::from_json(value).unwrap();
    let principal = uid("Aeterna::User", &caller.principal);
    let resource = uid("CodeSearch::Repository", &repository.id.to_string());
    let roles = caller.roles.iter().map(|role| uid("Aeterna::Role", role));
    let groups = caller.groups.iter().map(|group| uid("Aeterna::Group", group));
    let entities = json!([
        {
            "uid": principal,
            "attrs": { "name": caller.principal, "tenant": caller.tenant, "groups": caller.groups },
            "parents": roles.chain(groups).collect::<Vec<_>>(),
        },
        {
            "uid": resource,
            "attrs": {
                "tenant": repository.tenant,
                "name": repository.name,
                "owner": repository.name.split('/').next(),
                "public": repository.public,
                "fork": repository.fork,
                "archived": repository.archived,
                "topics": repository.topics,
                "description": repository.description,
                "defaultBranch": repository.default_branch,
            },
            "parents": [],
        },
    ]);
    let sign_in = if caller.sign_in == SignInMethod::OpenId { "openId" } else { "token" };
    let request = Request::new(
        parse(principal),
        parse(uid("CodeSearch::Action", action.name())),
        parse(resource),
        Context::from_json_value(json!({ "signIn": sign_in }), None).unwrap(),
        None,
    )
    .unwrap();
    let entities = Entities::from_json_value(entities, None).unwrap();
    let response = Authorizer::new().is_authorized(&request, policies, &entities);
    let forbid_failed = response.diagnostics().errors().any(|error| {
        let cedar_policy::AuthorizationError::PolicyEvaluationError(error) = error;
        policies.policy(error.policy_id()).unwrap().effect() == Effect::Forbid
    });
    response.decision() == Decision::Allow && !forbid_failed
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn visible_repositories_match_single_decisions(
        texts in prop::collection::vec(policy(), 1..=4),
        caller in caller(),
        action in select(vec![Action::SearchRepository, Action::ReadRepository, Action::SyncRepository]),
        repositories in repositories(),
    ) {
        let numbered = texts.iter().enumerate();
        let documents: BTreeMap<_, _> =
            numbered.map(|(number, text)| (number.to_string(), text.clone())).collect();
        let policies = PolicyEvaluator::new(&documents).unwrap();
        let plain: PolicySet = texts.concat().parse().unwrap();
        let allowed = |is_allowed: &dyn Fn(&RepositoryAttributes<'_>) -> bool| {
            let allowed = repositories.iter().filter(|repository| is_allowed(repository));
            allowed.map(|repository| repository.id).collect::<Vec<_>>()
        };
        let expected = allowed(&|repository| by_cedar(&plain, &caller, action, repository));
        let one_by_one = allowed(&|repository| {
            policies.decide(&caller, action, &Resource::Repository(*repository)).allowed
        });
        prop_assert_eq!(&one_by_one, &expected);
        let visible = policies.visible(&caller, action, repositories.iter().copied());
        prop_assert_eq!(&visible.ids, &expected);
    }

    #[test]
    fn patterns_match_as_in_cedar(
        pattern in r"(a|é|\*|\*|\\\*){0,5}",
        descriptions in prop::collection::vec("[aé*]{0,5}", 8),
    ) {
        let text = format!(r#"permit (principal, action, resource) when {{ resource.description like "{pattern}" }};"#);
        let plain: PolicySet = text.parse().unwrap();
        let predicate = predicates(plain.policies().next().unwrap()).remove(0);
        for description in &descriptions {
            let one = RepositoryAttributes { description, ..repository("acme") };
            let expected = by_cedar(&plain, &ada(&[]), Action::SearchRepository, &one);
            prop_assert_eq!(predicate.holds(&ada(&[]), &one), expected, "{}", description);
        }
    }
}

#[test]
fn each_predicate_separates_a_match_from_a_near_miss() {
    let named = |name| RepositoryAttributes { name, ..repository("acme") };
    let described = |description| RepositoryAttributes { description, ..repository("acme") };
    let tagged = |list: usize| RepositoryAttributes { topics: &TOPICS[list], ..repository("acme") };
    let caller = ada(&[]);
    for (condition, matching, other) in [
        (r#"resource.description like "a*a""#, described("aa"), described("a")),
        (r#"resource.description like "*a*b*""#, described("a\nb"), described("ba")),
        (r#"resource.description like "*aa*aa*""#, described("aaaa"), described("aaa")),
        (r#"resource.description like "a\*""#, described("a*"), described("ab")),
        (r#"resource.description like """#, described(""), described("a")),
        (r#"resource.description == "a*""#, described("a*"), described("a*b")),
        (r#"resource.description == "\u{e9}\n""#, described("é\n"), described("É\n")),
        (r#"resource.description like "\u{e9}*""#, described("é"), described("e\u{301}")),
        (r#""a" != resource.owner"#, named("ab/c"), named("a/b/c")),
        ("principal.groups.contains(resource.owner)", named("payments/a"), named("Payments/a")),
        (r#"resource.topics.contains("secret")"#, tagged(3), tagged(2)),
        ("resource.topics.containsAny(principal.groups)", tagged(3), tagged(1)),
        ("principal.groups.containsAny(resource.topics)", tagged(2), tagged(0)),
    ] {
        let text = format!("permit (principal, action, resource) when {{ {condition} }};");
        let plain: PolicySet = text.parse().unwrap();
        let allows = |one: RepositoryAttributes<'_>| {
            by_cedar(&plain, &caller, Action::SearchRepository, &one)
        };
        assert!(allows(matching) && !allows(other), "{condition}");
        let predicate = predicates(plain.policies().next().unwrap()).remove(0);
        let holds = |one: RepositoryAttributes<'_>| predicate.holds(&caller, &one);
        assert_ne!(holds(matching), holds(other), "{condition}");
    }
}

#[test]
fn any_number_of_patterns_tells_repositories_apart() {
    let names = Vec::from_iter((0..140).rev().map(|number| format!("team-{number}/api")));
    let all = Vec::from_iter(
        (0..).map(Uuid::from_u128).zip(&names).map(|(id, name)| RepositoryAttributes {
            id,
            name,
            ..repository("acme")
        }),
    );
    for (patterns, classes) in [(1, 2), (128, 129), (129, 140)] {
        let permit = |number| {
            format!(
                "permit (principal, action == CodeSearch::Action::\"SearchRepository\", resource) \
             when {{ resource.name like \"team-{number}/*\" }};"
            )
        };
        let policies = evaluator(&String::from_iter((0..patterns).map(permit))).unwrap();
        let visible = policies.visible(&ada(&[]), Action::SearchRepository, all.iter().copied());
        assert_eq!(visible.ids, Vec::from_iter(all[140 - patterns..].iter().map(|one| one.id)));
        let view = &policies.actions[&Action::SearchRepository].layers[0].view;
        let principal = policies.types.principal(&ada(&[])).unwrap();
        let found: HashSet<_> = all.iter().map(|one| view.class(&principal, one)).collect();
        assert_eq!(found.len(), classes);
    }
}

#[test]
fn errors_are_reported_once_and_make_nothing_visible() {
    let policies = evaluator(
        r#"
        permit (principal, action, resource);
        @id("broken") forbid (principal, action, resource is CodeSearch::Repository)
        when { resource.name like "payments/*" && 9223372036854775807 + 1 == 0 };
        "#,
    )
    .unwrap();
    let others =
        RepositoryAttributes { id: Uuid::from_u128(2), name: "search/web", ..repository("acme") };
    let web =
        RepositoryAttributes { id: Uuid::from_u128(3), name: "payments/web", ..repository("acme") };
    let all = [repository("acme"), others, web];
    let visible = policies.visible(&ada(&[]), Action::SearchRepository, all);
    assert_eq!(visible.ids, [others.id]);
    assert_eq!(visible.errors.len(), 1, "{:?}", visible.errors);
}
