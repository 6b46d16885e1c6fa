use aeterna_access::Caller;
use aeterna_access::session::Session;
use time::{Duration, OffsetDateTime};

use super::pairs;
use crate::catalog::Databases;

#[tokio::test]
async fn a_session_ends_on_every_node() {
    let databases = Databases::new().await;
    for [one, other] in pairs(&databases).await {
        let now = OffsetDateTime::now_utc().truncate_to_second();
        let ann = Caller { principal: "ann\0\"".to_owned(), ..Caller::local() };
        let session = Session::new(ann, None, now);
        let (_, hash) = Session::key().unwrap();
        one.insert_session(hash, &session).await.unwrap();
        assert_eq!(other.session(hash).await.unwrap(), Some(session.clone()));
        assert_eq!(other.session(Session::hash("another")).await.unwrap(), None);
        other.delete_session(hash).await.unwrap();
        assert_eq!(one.session(hash).await.unwrap(), None);

        let expired = Session { expires_at: now - Duration::seconds(1), ..session };
        one.insert_session(hash, &expired).await.unwrap();
        assert_eq!(one.session(hash).await.unwrap(), None);
        // Adding a session deletes expired ones, so the same hash can be added again.
        one.insert_session(Session::hash("next"), &expired).await.unwrap();
        one.insert_session(hash, &expired).await.unwrap();
    }
}
