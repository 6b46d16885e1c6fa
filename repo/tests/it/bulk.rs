//! Tests of a long queue of small repositories, whose background work is deferred and done in batches.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_index::search::{SearchRequest, Visible};
use aeterna_repo::catalog::{Catalog, NewRepository};
use aeterna_repo::{DEFAULT_TENANT, EventKind, Readiness, RepoManager, State};

use crate::support::{Node, Origin, TIMEOUT, wait};

const REPOSITORIES: usize = 14;

/// Searches these repositories, and returns the sorted repositories of the results.
fn found(manager: &RepoManager, among: &[RepositoryId], query: &str) -> Vec<RepositoryId> {
    let visible = Visible::Only(Arc::new(among.iter().copied().collect()));
    let response = manager.index().find(&SearchRequest::new(query, visible)).unwrap();
    assert!(response.complete, "{query}: {:?}", response.skipped);
    let mut ids: Vec<_> = response.results.iter().map(|one| one.repository.id).collect();
    ids.sort();
    ids
}

#[tokio::test(flavor = "multi_thread")]
async fn all_deferred_work_is_done_although_one_repository_fails() {
    let node = Node::new();
    let config = node.config();
    let text = |number| format!("fn needle_{number}() {{}}\n");
    let origins: Vec<_> =
        (0..REPOSITORIES).map(|number| Origin::with_file("a.rs", &text(number))).collect();
    // The jobs are in the catalog before the manager starts, so that its queue is long on a machine of any speed.
    let catalog = Catalog::open(&config.database, 1, config.max_events).await.unwrap();
    let mut ids = Vec::new();
    for (number, origin) in origins.iter().enumerate() {
        let new = NewRepository {
            id: RepositoryId(uuid::Uuid::from_u128(number as u128 + 1)),
            tenant: DEFAULT_TENANT.to_owned(),
            name: format!("small/{number}"),
            url: origin.url(),
            url_key: origin.url(),
            branches: Vec::new(),
            state: State::Approved,
        };
        catalog.insert(&new).await.unwrap();
        ids.push(new.id);
    }
    catalog.close().await;
    let broken = ids.remove(5);
    std::fs::remove_dir_all(origins[5].path().join(".git")).unwrap();

    let manager = node.open().await;
    manager.index_history(100);
    wait(&manager, broken, |repository| repository.state == State::Error).await;
    let deadline = Instant::now() + TIMEOUT;
    let pause = async |what: &str| {
        assert!(Instant::now() < deadline, "{what} is missing");
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    for id in &ids {
        wait(&manager, *id, |repository| repository.symbols == Readiness::Ready).await;
        let events = async || manager.for_tenant(DEFAULT_TENANT).events(*id, 50).await.unwrap();
        while !events().await.iter().any(|event| event.kind == EventKind::HistoryReady) {
            pause("an event").await;
        }
    }
    while manager.history_totals().commits < ids.len() as u64 {
        pause("a commit").await;
    }
    for query in ["sym:needle", "type:diff needle", "needle author:a@example.org"] {
        assert_eq!(found(&manager, &ids, query), ids, "{query}");
    }
    assert_eq!(found(&manager, &ids, "type:diff needle_7"), [ids[6]]);
    manager.shutdown().await;
}
