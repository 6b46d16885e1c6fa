//! Tests of the schema and of the policies of a new installation.

use std::collections::BTreeSet;

use cedar_policy::{EntityTypeName, Schema};
use uuid::Uuid;

use super::{ada, evaluator, repository};
use crate::action::{Action, ResourceKind};
use crate::caller::{ADMINISTRATOR, Actor, DEVELOPER, LEAD, OPERATOR};
use crate::policy::{DEFAULT_POLICIES, PolicyEvaluator, RequestAttributes, Resource, SCHEMA};

const LEAD_APPROVAL: &str = r#"permit (
    principal in Aeterna::Role::"lead",
    action == CodeSearch::Action::"ApproveRepository",
    resource is CodeSearch::Request
);"#;

/// Returns a resource in a tenant on which the action can be performed.
fn resource(action: Action, tenant: &'static str, requested_by: &'static str) -> Resource<'static> {
    match action.resource() {
        ResourceKind::Repository => Resource::Repository(repository(tenant)),
        ResourceKind::Request => Resource::Request(RequestAttributes {
            id: Some(Uuid::from_u128(2)),
            tenant,
            url: "https://git.example.com/payments/api",
            host: "git.example.com",
            requested_by,
        }),
        ResourceKind::Tenant => Resource::Tenant(tenant),
        ResourceKind::Cluster => Resource::Cluster,
    }
}

fn allowed(caller: &Actor, tenant: &'static str, requested_by: &'static str) -> BTreeSet<Action> {
    let policies = PolicyEvaluator::builtin().unwrap();
    let is_allowed = |action: &Action| {
        let decision = policies.decide(caller, *action, &resource(*action, tenant, requested_by));
        assert_eq!(decision.errors, [""; 0]);
        decision.allowed
    };
    Action::ALL.iter().copied().filter(is_allowed).collect()
}

#[test]
fn the_schema_has_the_actions_of_the_program() {
    let (schema, warnings) = Schema::from_cedarschema_str(SCHEMA).unwrap();
    assert_eq!(warnings.count(), 0);
    let named = |uid: &cedar_policy::EntityUid| uid.to_string();
    let in_schema: BTreeSet<_> = schema.actions().map(named).collect();
    let uid = |action: &Action| format!("CodeSearch::Action::{:?}", action.name());
    assert_eq!(in_schema, Action::ALL.iter().map(uid).collect());

    for action in Action::ALL {
        let kind = match action.resource() {
            ResourceKind::Repository => "CodeSearch::Repository",
            ResourceKind::Request => "CodeSearch::Request",
            ResourceKind::Tenant => "Aeterna::Tenant",
            ResourceKind::Cluster => "CodeSearch::Cluster",
        };
        let uid = uid(action).parse().unwrap();
        let resources: Vec<_> = schema.resources_for_action(&uid).unwrap().collect();
        assert_eq!(resources, [&kind.parse::<EntityTypeName>().unwrap()], "{action:?}");
        let principals: Vec<_> = schema.principals_for_action(&uid).unwrap().collect();
        assert_eq!(principals, [&"Aeterna::User".parse::<EntityTypeName>().unwrap()], "{action:?}");
    }
}

#[test]
fn the_default_policies_are_valid_without_warnings() {
    assert_eq!(PolicyEvaluator::builtin().unwrap().warnings(), []);
}

#[test]
fn the_documented_approval_policy_only_lets_leads_approve() {
    assert!(DEFAULT_POLICIES.contains(LEAD_APPROVAL));
    let policies = evaluator(LEAD_APPROVAL).unwrap();
    let request = resource(Action::ApproveRepository, "acme", "bob");
    assert!(policies.decide(&ada(&[LEAD]), Action::ApproveRepository, &request).allowed);
    assert!(!policies.decide(&ada(&[DEVELOPER]), Action::ApproveRepository, &request).allowed);
    assert!(!policies.decide(&ada(&[LEAD]), Action::RejectRepository, &request).allowed);
}

#[test]
fn each_role_has_its_permissions_in_its_tenant() {
    use Action::*;
    let expected: [(&str, &[Action]); 4] = [
        (DEVELOPER, &[SearchRepository, ReadRepository, RequestRepository, ManageOwnTokens]),
        (
            LEAD,
            &[
                SearchRepository,
                ReadRepository,
                AddRepository,
                SyncRepository,
                ReindexRepository,
                RemoveRepository,
                ArchiveRepository,
                RequestRepository,
                ViewRequest,
                ApproveRepository,
                RejectRepository,
                ManageOwnTokens,
                ManageConnections,
                ViewUsage,
            ],
        ),
        (
            ADMINISTRATOR,
            &[
                ManageOwnTokens,
                ManageTokens,
                ManageCredentials,
                ViewUsage,
                ViewAudit,
                ViewPolicies,
                ChangePolicies,
            ],
        ),
        (OPERATOR, &[ManageOwnTokens, ViewCluster, OperateCluster, ViewMetrics]),
    ];
    for (role, actions) in expected {
        let actions = actions.iter().copied().collect::<BTreeSet<_>>();
        assert_eq!(allowed(&ada(&[role]), "acme", "bob"), actions, "{role}");
    }
    assert_eq!(allowed(&ada(&[]), "acme", "ada"), BTreeSet::new());
}

#[test]
fn a_developer_sees_only_requests_of_their_own() {
    assert!(allowed(&ada(&[DEVELOPER]), "acme", "ada").contains(&Action::ViewRequest));
    assert!(!allowed(&ada(&[DEVELOPER]), "acme", "bob").contains(&Action::ViewRequest));
}

#[test]
fn no_role_reaches_into_another_tenant() {
    let caller = ada(&[DEVELOPER, LEAD, ADMINISTRATOR, OPERATOR]);
    let elsewhere = allowed(&caller, "globex", "ada");
    let of_the_cluster = |action: &Action| action.resource() == ResourceKind::Cluster;
    assert_eq!(elsewhere, Action::ALL.iter().copied().filter(of_the_cluster).collect());
}

#[test]
fn no_policy_lets_a_visitor_do_more_than_read() {
    let visitor = Actor::visitor(None).with_tenant("acme");
    let reading = [Action::SearchRepository, Action::ReadRepository];
    assert_eq!(allowed(&visitor, "acme", "bob"), reading.into());
    assert_eq!(allowed(&visitor, "globex", "bob"), BTreeSet::new());
    let everything = evaluator("permit (principal, action, resource);").unwrap();
    for action in Action::ALL.iter().copied() {
        let decision = everything.decide(&visitor, action, &resource(action, "acme", "bob"));
        assert_eq!(decision.allowed, reading.contains(&action), "{action:?}");
    }
    // A role or a name that resembles the visitor's gives a person nothing.
    let person = ada(&["visitor", "(visitor)"]).with_principal("visitor");
    assert_eq!(allowed(&person, "acme", "bob"), BTreeSet::new());
}

#[test]
fn policies_without_a_permit_for_visitors_are_recognised() {
    assert!(PolicyEvaluator::builtin().unwrap().permits_visitors());
    let when = |condition: &str| {
        format!(
            "permit (principal, action, resource is CodeSearch::Repository) when {{ {condition} }};"
        )
    };
    for (policies, expected) in [
        (LEAD_APPROVAL.to_owned(), false),
        (when("principal.groups.contains(resource.owner)"), false),
        (
            r#"forbid (principal == Aeterna::User::"(visitor)", action, resource);"#.to_owned(),
            false,
        ),
        (when(r#"context.signIn == "visitor""#), true),
        (when(r#"resource.public && resource.owner == "acme""#), true),
    ] {
        assert_eq!(evaluator(&policies).unwrap().permits_visitors(), expected, "{policies}");
    }
}

#[test]
fn the_local_caller_may_do_everything() {
    let everything = Action::ALL.iter().copied().collect();
    assert_eq!(allowed(&Actor::local(), crate::caller::DEFAULT_TENANT, "local"), everything);
}
