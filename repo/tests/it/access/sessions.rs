use aeterna_access::Actor;
use aeterna_access::session::StoredSession;
use time::{Duration, OffsetDateTime};

use super::pairs;
use crate::catalog::Databases;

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
