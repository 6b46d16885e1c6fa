//! The pauses of rate limits and the cursors of forges' lists, in each database.

use std::time::Duration;

use aeterna_repo::catalog::forge_budgets::Budgets;
use aeterna_repo::catalog::forge_feeds::StoredFeeds;
use aeterna_repo::catalog::{NewConnection, now};

use crate::catalog::Databases;

#[tokio::test]
async fn pauses_reach_other_nodes_and_cursors_end_with_their_connection() {
    for catalog in Databases::new().await.open().await {
        for seconds in [3600, 1] {
            Budgets::default().pause(&catalog, "token", Duration::from_secs(seconds)).await;
        }
        let seen = Budgets::default().read(&catalog, "token", Duration::ZERO).await;
        assert!(seen.paused_until > now() + 60_000, "{seen:?}");

        let new = NewConnection {
            tenant: "default".to_owned(),
            kind: "gitlab".to_owned(),
            url: "https://git.example/acme".to_owned(),
            server_path: "/".to_owned(),
            filter: "{}".to_owned(),
            by_forge: false,
            created_by: "ann".to_owned(),
        };
        let id = catalog.connect(&new, None).await.unwrap().0.id;
        let feeds = StoredFeeds { code_check_seconds: Some(60), ..StoredFeeds::default() };
        catalog.set_feeds(id, &StoredFeeds::default(), Some("stamps")).await.unwrap();
        catalog.set_feeds(id, &feeds, None).await.unwrap();
        assert_eq!(catalog.feeds(id).await.unwrap(), feeds);
        assert_eq!(catalog.feed_stamps(id).await.unwrap(), "stamps");
        assert!(catalog.followed_by(id).await.unwrap().is_empty());
        assert!(catalog.poll_targets_in(None).await.unwrap().is_empty());
        let unknown = aeterna_index::RepositoryId(id);
        assert_eq!(catalog.postpone_first_readings(unknown, now()).await.unwrap(), 0);

        catalog.disconnect(id, &[]).await.unwrap();
        catalog.set_feeds(id, &feeds, None).await.unwrap();
        assert_eq!(catalog.feeds(id).await.unwrap(), StoredFeeds::default());
    }
}
