//! Uses the types of earlier releases as their programs and nodes do.

#![allow(deprecated)]

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_access::audit::{AuditEvent, Object};
use aeterna_access::policy::{PerCaller, PolicyEvaluator, RepositoryAttributes, Resource};
use aeterna_access::reader::RepositoryGrant;
use aeterna_access::session::{Session, StoredSession};
use aeterna_access::token::{self, Lineage, NewToken, Origin, Ownership};
use aeterna_access::{Action, Actor, AsActor, Caller, Memberships, SignIn, SignInMethod};
use serde_json::{Value, json};
use time::OffsetDateTime;
use uuid::Uuid;

use super::names;

const POLICIES: &str = r#"permit (principal, action, resource);
forbid (principal in Aeterna::Group::"contractors", action, resource);"#;

/// The restrictions of [`narrowed`], as earlier releases write and read them.
const ENTRY: &str = concat!(
    "\0",
    r#"[{"roles":["developer"],"groups":["contractors","web"]},{"roles":["developer"],"groups":["web"]}]"#,
);

fn owner() -> Caller {
    Caller {
        principal: "ann".to_owned(),
        tenant: "acme".to_owned(),
        roles: names(&["developer"]),
        groups: names(&["contractors", "web"]),
        sign_in: SignIn::OpenId,
        scopes: None,
        request_id: String::new(),
    }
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
    narrowed().actor(Some(&Actor::from(owner()))).unwrap()
}

fn may_search(caller: &dyn AsActor) -> bool {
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

#[test]
fn a_narrowed_token_keeps_its_restrictions_in_the_former_types() {
    let lineage = narrowed();
    let actor = lineage.actor(Some(&Actor::from(owner()))).unwrap();
    let caller = lineage.caller(Some(&owner())).unwrap();
    assert_eq!(actor.roles, names(&["developer"]));
    assert_eq!(caller.roles, names(&[ENTRY, "developer"]));
    assert_eq!(caller.memberships(), actor.memberships());
    assert_eq!(caller.required_memberships().as_deref(), actor.required_memberships());
    assert_eq!(Actor::from(&caller), actor);

    let unrestricted = caller.with_memberships(caller.memberships());
    assert!(may_search(&unrestricted));
    assert!(!may_search(&actor) && !may_search(&caller) && !may_search(&Arc::new(caller.clone())));
    assert!(!may_search(&Caller { request_id: "r1".to_owned(), ..caller.clone() }));

    let event = AuditEvent::decision(&caller, Action::ViewAudit, &Object::default(), "read", true);
    assert_eq!(event.caller().as_ref(), Some(&caller));
    assert_eq!(event.actor(), Some(actor));

    let cache = PerCaller::default();
    assert!(cache.get(&unrestricted, (), |caller, ()| may_search(caller)));
    assert!(!cache.get(&caller, (), |caller, ()| may_search(caller)));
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
    let former = Session::new(serde_json::from_str(&released).unwrap(), None, now);
    let stored = StoredSession::new(actor, None, now);
    let text = serde_json::to_string(&former).unwrap();
    assert_eq!(serde_json::to_string(&stored).unwrap(), text);
    assert_eq!(serde_json::from_str::<StoredSession>(&text).unwrap(), stored);
}

#[test]
fn restrictions_that_the_former_format_cannot_hold_allow_nothing() {
    let mut damaged = serde_json::to_value(narrowed_actor()).unwrap();
    damaged["roles"] = Value::from(vec!["\0[{", "developer"]);
    assert!(!may_search(&serde_json::from_value::<Actor>(damaged).unwrap()));

    let of_person = narrowed_actor().with_sign_in(SignInMethod::OpenId);
    assert!(!may_search(&of_person) && !may_search(&Caller::from(&of_person)));
}

#[test]
fn earlier_releases_refuse_callers_with_newer_sign_in_methods() {
    for method in [SignInMethod::Proxy, SignInMethod::GitHub, SignInMethod::Visitor] {
        let actor = Actor::new("acme", "ann", method);
        let sent = serde_json::to_value(&actor).unwrap();
        assert_eq!(sent["sign_in"], method.name());
        assert_eq!(serde_json::from_value::<Actor>(sent.clone()).unwrap(), actor);
        assert!(serde_json::from_value::<Caller>(sent).is_err());
        assert!(may_search(&actor) && !may_search(&Caller::from(&actor)));
    }
}

#[test]
fn earlier_releases_refuse_a_token_that_was_given_repositories() {
    let grant = RepositoryGrant { repositories: [Uuid::from_u128(1)].into(), giver: None };
    let plain = narrowed().token().clone();
    let record = plain.clone().with_grant(grant.clone());
    assert_ne!(record.hash, plain.hash);
    let origin = Origin { made_with: None, ownership: Ownership::Issued };
    let actor = Lineage::new(vec![(record, origin)]).unwrap().actor(None).unwrap();
    assert_eq!(actor.grant(), Some(&grant));
    let sent = serde_json::to_value(&actor).unwrap();
    assert_eq!(serde_json::from_value::<Actor>(sent.clone()).unwrap(), actor);
    assert!(serde_json::from_value::<Caller>(sent).is_err());
    assert!(may_search(&actor) && !may_search(&Caller::from(&actor)));
}

#[test]
fn the_name_of_a_role_cannot_replace_the_restrictions() {
    // This name would be sorted before the real entry.
    let actor = narrowed_actor().with_roles(names(&["\0 [{}]"]));
    let caller = Caller::from(&actor);
    assert_eq!(caller.roles, names(&[ENTRY]));
    assert!(!may_search(&actor) && !may_search(&caller));
}
