//! The JSON of a caller, which the catalog stores and nodes exchange.

use std::collections::BTreeMap;

use aeterna_access::audit::{AuditEvent, Object};
use aeterna_access::policy::{PerActor, PolicyEvaluator, RepositoryAttributes, Resource};
use aeterna_access::reader::RepositoryGrant;
use aeterna_access::session::StoredSession;
use aeterna_access::token::{self, Lineage, NewToken, Origin, Ownership};
use aeterna_access::{Action, Actor, Memberships, SignInMethod};
use serde_json::{Value, json};
use time::OffsetDateTime;
use uuid::Uuid;

use super::names;

const POLICIES: &str = r#"permit (principal, action, resource);
forbid (principal in Aeterna::Group::"contractors", action, resource);"#;

/// The restrictions of [`narrowed`], as a reserved role.
const ENTRY: &str = concat!(
    "\0",
    r#"[{"roles":["developer"],"groups":["contractors","web"]},{"roles":["developer"],"groups":["web"]}]"#,
);

fn owner() -> Actor {
    Actor::new("acme", "ann", SignInMethod::OpenId)
        .with_roles(names(&["developer"]))
        .with_groups(names(&["contractors", "web"]))
}

/// Returns a token of [`owner`] without the group that [`POLICIES`] forbid.
fn narrowed() -> Lineage {
    let new = NewToken {
        tenant: "acme".to_owned(),
        principal: "ann".to_owned(),
        description: String::new(),
        roles: names(&["developer"]),
        groups: names(&["web"]),
        scopes: None,
        created_by: "ann".to_owned(),
        expires_at: None,
    };
    let (_, record) = token::create(new, OffsetDateTime::now_utc()).unwrap();
    let granted = Memberships::default();
    let ownership = Ownership::Own { narrows_roles: false, narrows_groups: true, granted };
    Lineage::new(vec![(record, Origin { made_with: None, ownership })]).unwrap()
}

fn narrowed_actor() -> Actor {
    narrowed().actor(Some(&owner())).unwrap()
}

fn may_search(caller: &Actor) -> bool {
    let documents = BTreeMap::from([("test.cedar".to_owned(), POLICIES.to_owned())]);
    let policies = PolicyEvaluator::new(&documents).unwrap();
    let repository = RepositoryAttributes {
        id: Uuid::from_u128(1),
        tenant: "acme",
        name: "acme/tools",
        former_names: &[],
        public: false,
        fork: false,
        archived: false,
        topics: &[],
        description: "",
        default_branch: "main",
    };
    let action = Action::SearchRepository;
    let allowed = policies.decide(caller, action, &Resource::Repository(repository)).allowed;
    assert_eq!(policies.visible(caller, action, [repository]).ids.len(), usize::from(allowed));
    allowed
}

fn after_transfer(actor: &Actor) -> Actor {
    serde_json::from_value(json!(actor)).unwrap()
}

#[test]
fn a_narrowed_token_keeps_its_restrictions_in_messages_the_audit_log_and_caches() {
    let actor = narrowed_actor();
    assert_eq!(actor.roles, names(&["developer"]));
    assert_eq!(after_transfer(&actor), actor);

    let unrestricted = actor.with_memberships(actor.memberships());
    assert!(may_search(&unrestricted));
    assert!(!may_search(&actor));
    assert!(!may_search(&actor.clone().in_request("r1")));

    let cache = PerActor::default();
    assert!(cache.get(&unrestricted, (), |caller, ()| may_search(caller)));
    assert!(!cache.get(&actor, (), |caller, ()| may_search(caller)));

    let event = AuditEvent::decision(&actor, Action::ViewAudit, &Object::default(), "read", true);
    assert_eq!(event.actor(), Some(actor));
}

#[test]
fn a_caller_has_the_json_of_earlier_releases() {
    let actor = narrowed_actor().with_sign_in(SignInMethod::Token(Uuid::nil()));
    let sent = serde_json::to_string(&actor).unwrap();
    assert!(!serde_json::from_str::<Actor>(&sent).unwrap().reader().is_login);

    let actor = actor.with_issued_name(true);
    let released = format!(
        r#"{{"principal":"ann","tenant":"acme","roles":{},"groups":["web"],"sign_in":{},"scopes":null,"request_id":""}}"#,
        json!([ENTRY, "developer"]),
        json!({"token": Uuid::nil()}),
    );
    assert_eq!(serde_json::to_string(&actor).unwrap(), released);
    assert_eq!(serde_json::from_str::<Actor>(&released).unwrap(), actor);

    let now = OffsetDateTime::from_unix_timestamp(1_800_000_000).unwrap();
    let stored = StoredSession::new(actor, None, now);
    let expires_at = stored.expires_at.unix_timestamp();
    let text = format!(r#"{{"caller":{released},"expiresAt":{expires_at}}}"#);
    assert_eq!(serde_json::to_string(&stored).unwrap(), text);
    assert_eq!(serde_json::from_str::<StoredSession>(&text).unwrap(), stored);
}

#[test]
fn restrictions_that_the_format_cannot_hold_allow_nothing() {
    let mut damaged = serde_json::to_value(narrowed_actor()).unwrap();
    damaged["roles"] = Value::from(vec!["\0[{", "developer"]);
    assert!(!may_search(&serde_json::from_value::<Actor>(damaged).unwrap()));

    let of_person = narrowed_actor().with_sign_in(SignInMethod::OpenId);
    assert!(!may_search(&of_person));
    assert!(!may_search(&after_transfer(&of_person)));
}

#[test]
fn a_sign_in_method_is_stored_as_its_name() {
    for method in [SignInMethod::Proxy, SignInMethod::GitHub, SignInMethod::Visitor] {
        let actor = Actor::new("acme", "ann", method);
        let sent = serde_json::to_value(&actor).unwrap();
        assert_eq!(sent["sign_in"], method.name());
        assert_eq!(serde_json::from_value::<Actor>(sent).unwrap(), actor);
        assert!(may_search(&actor));
    }
}

#[test]
fn a_node_of_0_6_refuses_a_token_that_was_given_repositories() {
    let grant = RepositoryGrant { repositories: [Uuid::from_u128(1)].into(), giver: None };
    let plain = narrowed().token().clone();
    let record = plain.clone().with_grant(grant.clone());
    assert_ne!(record.hash, plain.hash);
    let origin = Origin { made_with: None, ownership: Ownership::Issued };
    let actor = Lineage::new(vec![(record, origin)]).unwrap().actor(None).unwrap();
    assert_eq!(actor.grant(), Some(&grant));
    let sent = serde_json::to_value(&actor).unwrap();
    assert_eq!(serde_json::from_value::<Actor>(sent.clone()).unwrap(), actor);
    // That release reads this field as a `SignInMethod`.
    assert!(serde_json::from_value::<SignInMethod>(sent["sign_in"].clone()).is_err());
    assert!(may_search(&actor));
}

#[test]
fn the_name_of_a_role_cannot_replace_the_restrictions() {
    // This name would be sorted before the real entry.
    let actor = narrowed_actor().with_roles(names(&["\0 [{}]"]));
    assert_eq!(json!(actor)["roles"], json!([ENTRY]));
    assert!(!may_search(&actor));
    assert!(!may_search(&after_transfer(&actor)));
}
