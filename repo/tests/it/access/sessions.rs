use aeterna_access::session::{Recheck, Refusal, StoredGrant, StoredSession};
use aeterna_access::{Actor, SignInMethod};
use time::{Duration, OffsetDateTime};

use super::pairs;
use crate::catalog::Databases;

fn grant_of(person: &Actor, name: &str) -> StoredGrant {
    let state = Recheck::confirmed("sealed".to_owned(), None, OffsetDateTime::now_utc());
    StoredGrant::new(StoredSession::hash(name), person, state)
}

#[tokio::test]
async fn the_last_refused_grant_ends_the_sign_in() {
    let databases = Databases::new().await;
    for [one, other] in pairs(&databases).await {
        for method in [SignInMethod::GitHub, SignInMethod::OpenId] {
            let ann = Actor::local().with_principal("ann").with_sign_in(method);
            let session = StoredSession::new(ann.clone(), None, OffsetDateTime::now_utc());
            for (refusal, remains) in [(Refusal::Account, false), (Refusal::Grant, true)] {
                let [a, b] = ["a", "b"].map(|name| grant_of(&ann, name));
                for grant in [&a, &b] {
                    one.store_session(grant.id, &session).await.unwrap();
                    one.store_grant(grant, session.expires_at).await.unwrap();
                }
                let later = OffsetDateTime::now_utc() + Duration::seconds(i64::from(remains));
                one.record_sign_in(&ann, later).await.unwrap();
                let holds = async || {
                    let person = other.person_record(&ann.tenant, &ann.principal).await.unwrap();
                    let at = person.last_sign_in.map(|(_, at)| at);
                    (at > Some(OffsetDateTime::UNIX_EPOCH), person.grant)
                };
                one.end_grant(&a, refusal).await.unwrap();
                assert_eq!(holds().await, (remains, remains.then(|| b.clone())));
                assert_eq!(other.stored_session(a.id).await.unwrap(), None);
                assert_eq!(other.stored_session(b.id).await.unwrap().is_some(), remains);
                one.end_grant(&b, refusal).await.unwrap();
                assert_eq!(holds().await, (false, None));
                one.forget_sign_in(&ann.tenant, &ann.principal).await.unwrap();
            }
        }
    }
}

#[tokio::test]
async fn only_one_node_claims_a_check() {
    let databases = Databases::new().await;
    for [one, other] in pairs(&databases).await {
        let grant = grant_of(&Actor::local(), "a");
        let now = OffsetDateTime::now_utc();
        one.store_grant(&grant, now).await.unwrap();
        let claimed = grant.recheck.claimed(now);
        let first = one.replace_recheck(&grant, claimed.clone()).await.unwrap();
        assert_eq!(other.replace_recheck(&grant, claimed).await.unwrap(), None);
        assert!(first.is_some() && first == other.grant(grant.id).await.unwrap());
    }
}

#[tokio::test]
async fn a_persons_newest_grant_outlives_its_sign_in() {
    let databases = Databases::new().await;
    for [one, other] in pairs(&databases).await {
        let [ann, bob] = ["ann", "bob"].map(|name| Actor::local().with_principal(name));
        let now = OffsetDateTime::now_utc();
        let past = now - Duration::HOUR;
        let future = now + Duration::HOUR;
        one.record_sign_in(&ann, OffsetDateTime::now_utc().truncate_to_second()).await.unwrap();
        let all =
            [(&ann, "held", future), (&ann, "old", past), (&bob, "b", past), (&ann, "new", past)];
        for (person, name, held_until) in all {
            // Grants are ordered by the millisecond of their creation.
            tokio::time::sleep(std::time::Duration::from_millis(2)).await;
            one.store_grant(&grant_of(person, name), held_until).await.unwrap();
        }
        let left = async || {
            let ids: Vec<_> = other.grants().await.unwrap().iter().map(|grant| grant.id).collect();
            all.map(|(_, name, _)| ids.contains(&StoredSession::hash(name)))
        };
        one.expire_grants(None).await.unwrap();
        assert_eq!(left().await, [true, false, false, true]);
        one.expire_grants(Some(-Duration::MINUTE)).await.unwrap();
        assert_eq!(left().await, [true, false, false, false]);
        one.sign_out(&ann.tenant, "ann", now, "left").await.unwrap();
        assert_eq!(left().await, [false; 4]);
    }
}

#[tokio::test]
async fn a_sign_out_ends_the_sessions_of_every_spelling() {
    let databases = Databases::new().await;
    for [one, other] in pairs(&databases).await {
        let now = OffsetDateTime::now_utc().truncate_to_second();
        for name in ["Zoë", "ZOË", "Zoe", "administrator"] {
            let caller = Actor::local().with_tenant("a").with_principal(name);
            one.record_sign_in(&caller, OffsetDateTime::now_utc().truncate_to_second())
                .await
                .unwrap();
            one.store_session(StoredSession::hash(name), &StoredSession::new(caller, None, now))
                .await
                .unwrap();
        }
        for name in ["ZOË", "Zoe"] {
            one.bind_session(
                StoredSession::hash("administrator"),
                ("a".to_owned(), name.to_owned()),
            )
            .await
            .unwrap();
        }
        assert_eq!(other.sign_out("a", "zOë", now, "left").await.unwrap().sessions, 3);
        for (name, at) in [("zoË", Some(now)), ("Zoe", None)] {
            assert_eq!(one.person_record("a", name).await.unwrap().signed_out_at, at);
        }
    }
}

#[tokio::test]
async fn a_session_ends_on_every_node() {
    let databases = Databases::new().await;
    for [one, other] in pairs(&databases).await {
        let now = OffsetDateTime::now_utc().truncate_to_second();
        let ann = Actor::local().with_principal("ann\0\"");
        let session = StoredSession::new(ann, None, now);
        let (_, hash) = StoredSession::key().unwrap();
        one.store_session(hash, &session).await.unwrap();
        assert_eq!(other.stored_session(hash).await.unwrap(), Some((session.clone(), None)));
        assert_eq!(other.stored_session(StoredSession::hash("another")).await.unwrap(), None);
        other.delete_session(hash).await.unwrap();
        assert_eq!(one.stored_session(hash).await.unwrap(), None);

        let mut expired = session;
        expired.expires_at = now - Duration::seconds(1);
        one.store_session(hash, &expired).await.unwrap();
        assert_eq!(one.stored_session(hash).await.unwrap(), None);
        // Adding a session deletes expired ones, so the same hash can be added again.
        one.store_session(StoredSession::hash("next"), &expired).await.unwrap();
        one.store_session(hash, &expired).await.unwrap();
    }
}
