use std::sync::Arc;
use std::time::Duration;

use aeterna_repo::catalog::UsageCounts;
use aeterna_repo::cold_storage::{ColdStorage, ColdStorageConfig};
use aeterna_repo::{
    DEFAULT_TENANT, EventKind, IdleDays, ManagerConfig, RemoteAccess, RepoManager, State,
};
use sqlx::sqlite::SqlitePool;
use time::OffsetDateTime;

use crate::support::{Node, Origin, TIMEOUT, add, wait};

const DAY: i64 = 86_400;

fn today() -> i64 {
    OffsetDateTime::now_utc().unix_timestamp() / DAY
}

async fn open(node: &Node, usual: u32) -> Arc<RepoManager> {
    let folder = node.data.path().join("cold");
    let cold = ColdStorage::open(ColdStorageConfig::Local { folder }, Default::default()).unwrap();
    let remotes = RemoteAccess {
        archive: Some(Arc::new(cold)),
        idle: IdleDays { usual, tenants: [("other".to_owned(), 1)].into() },
        ..RemoteAccess::default()
    };
    RepoManager::open(ManagerConfig { remotes, ..node.config() }).await.unwrap()
}

/// Backdates all repositories by `days`, and records that the node ran on each of those days.
async fn age(node: &Node, manager: Arc<RepoManager>, days: i64) {
    for day in 1..=days {
        let ran = ((String::new(), None), UsageCounts::default());
        manager.catalog().add_usage(today() - day, &[ran]).await.unwrap();
    }
    manager.shutdown().await;
    let file = node.data.path().join("catalog.db");
    let pool = SqlitePool::connect(&format!("sqlite://{}", file.display())).await.unwrap();
    sqlx::query("UPDATE codesearch_repositories SET created_at = created_at - $1")
        .bind((days + 5) * DAY * 1000)
        .execute(&pool)
        .await
        .unwrap();
    pool.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_repositories_are_archived() {
    let node = Node::new();
    let manager = open(&node, 0).await;
    let origins = ["unused", "used", "pinned"].map(|text| Origin::with_file("a", text));
    let mut ids = Vec::new();
    for origin in &origins {
        ids.push(add(&manager, &origin.url(), &[]).await.id);
    }
    manager.catalog().pin(ids[2], true).await.unwrap();
    let used = UsageCounts { searches: 1, reads: 0 };
    let counts = [((DEFAULT_TENANT.to_owned(), Some(ids[1])), used)];
    manager.catalog().add_usage(today() - 10, &counts).await.unwrap();
    age(&node, manager, 29).await;

    // The node has not run for long enough yet.
    let manager = open(&node, 30).await;
    tokio::time::sleep(Duration::from_millis(300)).await;
    for id in &ids {
        let state = manager.for_tenant(DEFAULT_TENANT).get(*id).await.unwrap().state;
        assert_eq!(state, State::Ready);
    }
    age(&node, manager, 30).await;

    let manager = open(&node, 30).await;
    wait(&manager, ids[0], |one| one.state == State::Archived).await;
    let events = manager.for_tenant(DEFAULT_TENANT).events(ids[0], 10).await.unwrap();
    let why = |kind, text: &str| {
        events.iter().any(|event| event.kind == kind && event.message.contains(text))
    };
    assert!(why(EventKind::Queued, "nobody has used it for 30 days"), "{events:?}");
    for id in &ids[1..] {
        assert_eq!(manager.for_tenant(DEFAULT_TENANT).get(*id).await.unwrap().state, State::Ready);
    }
    let mirror = node.config().base_path.join(ids[0].to_string());
    let gone = async {
        while mirror.exists() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, gone).await.expect("the mirror goes");
    manager.shutdown().await;
}
