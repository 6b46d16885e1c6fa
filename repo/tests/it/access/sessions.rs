use aeterna_access::Actor;
use aeterna_access::session::StoredSession;
use time::{Duration, OffsetDateTime};

use super::pairs;
use crate::catalog::Databases;

#[tokio::test]
async fn the_last_refused_session_ends_the_sign_in() {
    let databases = Databases::new().await;
    for [one, other] in pairs(&databases).await {
        let ann = Actor::local().with_principal("github:ann");
        let mut session = StoredSession::new(ann.clone(), None, OffsetDateTime::now_utc());
        one.store_session(StoredSession::hash("of a token"), &session).await.unwrap();
        let state = r#"{"sealedGrant": "", "confirmedAt": 0, "dueAt": 0, "isRunning": false}"#;
        session.recheck = Some(serde_json::from_str(state).unwrap());
        let [a, b, c] = ["a", "b", "c"].map(StoredSession::hash);
        for hash in [a, b, c] {
            one.store_session(hash, &session).await.unwrap();
        }
        for (hash, is_account_refused, remains) in
            [(a, true, false), (b, false, true), (c, false, false)]
        {
            one.record_sign_in(&ann).await.unwrap();
            one.end_refused_session(hash, is_account_refused).await.unwrap();
            let person = other.person_record(&ann.tenant, &ann.principal).await.unwrap();
            assert_eq!(person.last_sign_in.is_some(), remains);
            assert_eq!(other.stored_session(hash).await.unwrap(), None);
        }
    }
}

#[tokio::test]
async fn a_sign_out_ends_the_sessions_of_every_spelling() {
    let databases = Databases::new().await;
    for [one, other] in pairs(&databases).await {
        let now = OffsetDateTime::now_utc().truncate_to_second();
        for name in ["Zoë", "ZOË", "Zoe", "administrator"] {
            let caller = Actor::local().with_tenant("a").with_principal(name);
            one.record_sign_in(&caller).await.unwrap();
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
        assert_eq!(other.sign_out(("a", "zOë"), now, "left").await.unwrap().sessions, 3);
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
        assert_eq!(other.stored_session(hash).await.unwrap(), Some(session.clone()));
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
