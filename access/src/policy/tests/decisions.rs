//! Tests of decisions and their explanations.

use uuid::Uuid;

use super::{ada, evaluator, repository};
use crate::action::{Action, ResourceKind, Scope};
use crate::caller::{DEVELOPER, SignInMethod};
use crate::policy::{Decision, PolicyEvaluator, Reason, RepositoryAttributes, Resource};

/// Decides with `policies` whether Ada, a developer, may read a repository of her tenant.
fn decide(policies: &str) -> Decision {
    let resource = Resource::Repository(repository("acme"));
    evaluator(policies).unwrap().decide(&ada(&[DEVELOPER]), Action::ReadRepository, &resource)
}

#[test]
fn the_default_is_to_deny() {
    let decision = decide("");
    assert_eq!((decision.allowed, decision.policies.len()), (false, 0));
    assert_eq!(decision.explain(), "ReadRepository is denied: no policy permits it to anyone.");

    let decision =
        decide(r#"@id("leads") permit (principal in Aeterna::Role::"lead", action, resource);"#);
    assert!(!decision.allowed);
    assert_eq!(
        decision.explain(),
        "ReadRepository is denied: no policy permits it to this caller for this resource. Under other \
         conditions it is permitted by policy \"leads\"."
    );
}

#[test]
fn a_cached_verdict_applies_only_to_the_same_input() {
    let policies = evaluator(
        r#"permit (principal in Aeterna::Role::"lead", action, resource);
        permit (principal, action == CodeSearch::Action::"ReadRepository", resource is CodeSearch::Repository)
        when { resource.public || resource.name == "payments/web" };"#,
    )
    .unwrap();
    let api = repository("acme");
    let web = RepositoryAttributes { name: "payments/web", ..api };
    let public = RepositoryAttributes { public: true, ..api };
    for _ in 0..2 {
        for (role, action, repository, allowed) in [
            (DEVELOPER, Action::ReadRepository, api, false),
            (DEVELOPER, Action::ReadRepository, web, true),
            (DEVELOPER, Action::ReadRepository, public, true),
            (DEVELOPER, Action::SearchRepository, public, false),
            ("lead", Action::SearchRepository, api, true),
        ] {
            let resource = Resource::Repository(repository);
            let decision = policies.decide(&ada(&[role]), action, &resource);
            assert_eq!(decision.allowed, allowed, "{role} {action:?} {repository:?}");
        }
    }
}

#[test]
fn a_decision_names_the_policies_that_determined_it() {
    let permits = r#"
        @id("everyone")
        permit (principal, action, resource);
        // permit (principal in Aeterna::Role::"developer", action, resource);
        permit (principal in Aeterna::Role::"developer", action, resource);
        @id("leads") permit (principal in Aeterna::Role::"lead", action, resource);
    "#;
    let decision = decide(permits);
    assert!(decision.allowed);
    assert_eq!(decision.policies, ["everyone", "test.cedar:5:9"]);
    assert_eq!(
        decision.explain(),
        "ReadRepository is allowed by policies \"everyone\" and \"test.cedar:5:9\"."
    );

    let forbid = r#"@id("private") forbid (principal, action, resource is CodeSearch::Repository)
        unless { resource.public };"#;
    let decision = decide(&format!("{permits}{forbid}"));
    assert_eq!(decision.reason, Reason::Forbidden);
    assert_eq!(decision.policies, ["private"]);
    assert_eq!(decision.explain(), "ReadRepository is denied: forbidden by policy \"private\".");
}

#[test]
fn a_policy_that_cannot_be_evaluated_never_allows_more() {
    let permit = "permit (principal, action, resource);";
    let error = r#"when { 9223372036854775807 + 1 == 0 };"#;
    let permits = decide(&format!(r#"@id("broken") permit (principal, action, resource) {error}"#));
    assert!(!permits.allowed);
    assert_eq!(permits.errors.len(), 1);
    assert!(permits.errors[0].starts_with("policy \"broken\": "), "{:?}", permits.errors);

    let forbids =
        decide(&format!(r#"{permit} @id("broken") forbid (principal, action, resource) {error}"#));
    assert_eq!(forbids.reason, Reason::Forbidden);
    assert_eq!(forbids.policies, ["broken"]);
    assert!(forbids.explain().contains("Errors: policy \"broken\": "), "{}", forbids.explain());
}

#[test]
fn a_token_is_restricted_to_its_scopes() {
    let policies = PolicyEvaluator::builtin().unwrap();
    let mut caller = ada(&[DEVELOPER]);
    caller.scopes = Some([Scope::Repositories].into());
    let repository = repository("acme");
    let decision =
        policies.decide(&caller, Action::ReadRepository, &Resource::Repository(repository));
    assert_eq!(decision.reason, Reason::OutOfScope(Scope::Search));
    assert_eq!(
        decision.explain(),
        "ReadRepository is denied: the token does not have the scope \"search\"."
    );
    assert!(policies.visible(&caller, Action::ReadRepository, [repository]).ids.is_empty());

    caller.scopes = Some([Scope::Search].into());
    assert!(
        policies.decide(&caller, Action::ReadRepository, &Resource::Repository(repository)).allowed
    );
    assert_eq!(
        policies.visible(&caller, Action::ReadRepository, [repository]).ids,
        [repository.id]
    );
}

#[test]
fn an_action_on_a_resource_of_another_kind_is_denied() {
    let everything = evaluator("permit (principal, action, resource);").unwrap();
    let decision = everything.decide(&ada(&[]), Action::ReadRepository, &Resource::Cluster);
    assert_eq!(decision.reason, Reason::WrongResource(ResourceKind::Cluster));
    assert!(!decision.allowed);
    let visible = everything.visible(&ada(&[]), Action::ViewCluster, [repository("acme")]);
    assert!(visible.ids.is_empty());
    assert_eq!(
        visible.errors,
        ["ViewCluster is denied: it is performed on the cluster, not on a repository."]
    );
}

#[test]
fn policies_can_ask_how_a_caller_signed_in() {
    let policies = evaluator(
        r#"permit (principal, action == CodeSearch::Action::"ReadRepository", resource)
           when { context.signIn == "token" };"#,
    )
    .unwrap();
    let mut caller = ada(&[]);
    let resource = Resource::Repository(repository("acme"));
    assert!(!policies.decide(&caller, Action::ReadRepository, &resource).allowed);
    caller.sign_in = SignInMethod::Token(Uuid::nil());
    assert!(policies.decide(&caller, Action::ReadRepository, &resource).allowed);
}
