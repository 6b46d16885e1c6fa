//! Tests of times that were stored while the clock was ahead.

use std::time::Duration;

use aeterna_repo::{DEFAULT_TENANT, RepoManager};
use sqlx::{Connection, Executor, SqliteConnection};

use crate::support::{Node, Origin, add, wait};

/// Changes the catalog as if the clock had been ten days ahead.
async fn change(node: &Node, statement: &'static str) {
    let path = node.data.path().join("catalog.db");
    let url = format!("sqlite://{}", path.display());
    let mut catalog = SqliteConnection::connect(&url).await.unwrap();
    let changed = catalog.execute(statement).await.unwrap();
    assert_eq!(changed.rows_affected(), 1);
    catalog.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn repositories_are_synced_though_the_clock_was_ahead() {
    let node = Node::new();
    let manager = node.open().await;
    let origin = Origin::with_file("a", "x");
    let repository = add(&manager, &origin.url(), &[]).await;
    manager.shutdown().await;
    drop(manager);
    change(&node, "UPDATE codesearch_repositories SET updated_at = updated_at + 864000000").await;
    let head = origin.commit("later");
    let mut config = node.config();
    config.sync_interval = Some(Duration::from_millis(50));
    let manager = RepoManager::open(config).await.unwrap();
    wait(&manager, repository.id, |one| one.revisions[0].commit == head).await;
    manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn jobs_start_though_the_clock_was_ahead() {
    let node = Node::new();
    let manager = node.open().await;
    let origin = Origin::with_file("a", "x");
    let repository = add(&manager, &origin.url(), &[]).await;
    manager.shutdown().await;
    drop(manager);
    change(
        &node,
        "INSERT INTO codesearch_jobs \
         (repository_id, kind, request, requested_at, attempts, next_attempt_at) \
         SELECT id, 'sync', 1, updated_at + 864000000, 0, updated_at + 864000000 \
         FROM codesearch_repositories",
    )
    .await;
    let head = origin.commit("later");
    let manager = node.open().await;
    wait(&manager, repository.id, |one| one.revisions[0].commit == head).await;
    let now = manager.for_tenant(DEFAULT_TENANT).get(repository.id).await.unwrap();
    assert_eq!(now.next_attempt_at, None);
    manager.shutdown().await;
}
