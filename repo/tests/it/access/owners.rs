use aeterna_access::audit::AuditEvent;
use aeterna_access::session::StoredSession;
use aeterna_access::token::{Origin, Ownership, TokenRecord};
use aeterna_access::{Action, Actor, SignInMethod};
use time::{Duration, OffsetDateTime};

use super::token;
use crate::catalog::Databases;

fn person(name: &str, group: &str) -> Actor {
    let person = Actor::local().with_tenant("a").with_principal(name);
    person.with_groups([group.to_owned()].into()).with_sign_in(SignInMethod::OpenId)
}

#[tokio::test]
async fn older_claims_do_not_replace_the_last_sign_in() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        assert_eq!(catalog.person_record("a", "ann").await.unwrap().last_sign_in, None);
        let now = OffsetDateTime::now_utc();
        for (group, age, last) in [("one", 20, "one"), ("two", 10, "two"), ("one", 20, "two")] {
            let issued_at = now - Duration::seconds(age);
            catalog.record_sign_in(&person("ann", group), issued_at).await.unwrap();
            let (caller, _) =
                catalog.person_record("a", "ann").await.unwrap().last_sign_in.unwrap();
            assert_eq!(caller, person("ann", last));
        }
    }
}

#[tokio::test]
async fn a_sign_out_ends_only_what_descends_from_its_principal() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        let name = "änn\"%";
        let now = OffsetDateTime::now_utc().truncate_to_second();
        let tokens = [token("a", name), token("a", "bot"), token("a", "bob"), token("b", name)];
        for (token, made_with) in tokens.iter().zip([None, Some(tokens[0].id), None, None]) {
            let origin = Origin { made_with, ownership: Ownership::Issued };
            catalog.insert_token(token, Some(&origin)).await.unwrap();
        }
        for name in [name, "änn\"%a"] {
            let session = StoredSession::new(person(name, "web"), None, now);
            catalog.store_session(StoredSession::hash(name), &session).await.unwrap();
        }
        let ended = catalog.sign_out("a", name, now, "signed out").await.unwrap();
        assert_eq!((ended.sessions, ended.tokens, ended.alerts), (1, 2, 0));
        assert_eq!(catalog.stored_session(StoredSession::hash(name)).await.unwrap(), None);
        for (token, is_revoked) in tokens.iter().zip([true, true, false, false]) {
            let stored = catalog.token(token.id).await.unwrap().unwrap();
            assert_eq!(stored.revoked_at.is_some(), is_revoked, "{stored:?}");
        }
        assert_eq!(catalog.person_record("a", name).await.unwrap().signed_out_at, Some(now));
        assert_eq!(catalog.person_record("b", name).await.unwrap().signed_out_at, None);
    }
}

#[tokio::test]
async fn the_audit_log_tells_the_owner_of_a_token_without_an_origin() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        let ann = person("ann", "contractors");
        let own = TokenRecord {
            created_by: ann.principal.clone(),
            created_at: OffsetDateTime::now_utc(),
            roles: ann.roles.clone(),
            groups: [].into(),
            ..token("a", "ann")
        };
        let object = format!("token {} of ann in the tenant a", own.id).into();
        let created = AuditEvent::decision(&ann, Action::ManageOwnTokens, &object, "add", true);
        catalog.append_audit(&[created]).await.unwrap();
        catalog.insert_token(&own, None).await.unwrap();

        // The second pass reads the origin that the first has stored.
        for _ in 0..2 {
            let lineage = catalog.token_lineage(own.id).await.unwrap().unwrap();
            let (owner, _) = catalog.person_record("a", "ann").await.unwrap().last_sign_in.unwrap();
            assert!(lineage.is_of_person() && owner == ann, "{lineage:?} {owner:?}");
            let caller = lineage.actor(Some(&owner)).unwrap();
            assert_eq!(
                caller.required_memberships().unwrap(),
                [ann.memberships(), own.memberships()]
            );
        }
    }
}
