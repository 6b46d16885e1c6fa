use std::ops::ControlFlow;
use std::sync::Mutex;

use aeterna_access::Caller;
use aeterna_index::search::{Match, Output, Ranked, SearchRequest};
use aeterna_repo::catalog::{Catalog, UsageCounts};
use aeterna_repo::{DEFAULT_TENANT, Repository};
use time::OffsetDateTime;

use crate::support::{Node, Origin, add};

#[tokio::test(flavor = "multi_thread")]
async fn usage_of_hidden_repositories_is_not_shown() {
    let node = Node::new();
    let manager = node.open().await;
    let origins = ["open", "secret", "removed"].map(|text| Origin::with_file("a", text));
    let mut ids = Vec::new();
    for origin in &origins {
        ids.push(add(&manager, &origin.url(), &[]).await.id);
    }
    let today = OffsetDateTime::now_utc().unix_timestamp() / 86_400;
    let of =
        |id, searches, reads| ((DEFAULT_TENANT.to_owned(), id), UsageCounts { searches, reads });
    let each = ids.iter().map(|id| of(Some(*id), 1, 2));
    let counts: Vec<_> = each.chain([of(None, 5, 6)]).collect();
    manager.catalog().add_usage(today, &counts).await.unwrap();
    manager.remove(ids[2]).await.unwrap();

    let caller = Caller::local();
    let repositories = manager.for_caller(&caller);
    let may_find = |one: &Repository| one.id == ids[0];
    let (days, used) = repositories.usage(None, (2, 10), Some(&may_find)).await.unwrap();
    let of_days =
        |days: Vec<(_, UsageCounts)>| days.into_iter().map(|(_, used)| used).collect::<Vec<_>>();
    assert_eq!(of_days(days), [UsageCounts { searches: 5, reads: 2 }]);
    assert_eq!(used.iter().map(|one| one.id).collect::<Vec<_>>(), ids[..1]);

    let one = async |id: usize| {
        let what = ids[id].to_string();
        repositories.usage(Some(&what), (2, 10), Some(&may_find)).await.map(|(days, _)| days)
    };
    assert_eq!(of_days(one(0).await.unwrap()), [UsageCounts { searches: 1, reads: 2 }]);
    assert_eq!(one(1).await.unwrap_err().code(), "repository-not-found");

    let (days, used) = repositories.usage(None, (2, 10), None).await.unwrap();
    assert_eq!((of_days(days), used.len()), (vec![UsageCounts { searches: 5, reads: 6 }], 3));
    manager.shutdown().await;
}

#[derive(Default)]
struct Paths(Mutex<Vec<Vec<u8>>>);

impl Output for Paths {
    fn write(&self, found: Match, into: &mut Vec<u8>) {
        into.extend_from_slice(&found.path);
    }

    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        self.0.lock().unwrap().extend(ranked.into_iter().flat_map(|ranked| ranked.results));
        ControlFlow::Continue(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn search_into_sends_results_and_counts_their_repositories() {
    let node = Node::new();
    let manager = node.open().await;
    let origins = [Origin::with_file("a.txt", "needle"), Origin::with_file("b.txt", "hay")];
    let matching = add(&manager, &origins[0].url(), &[]).await.id;
    add(&manager, &origins[1].url(), &[]).await;

    let request = SearchRequest::new("needle", manager.visible(DEFAULT_TENANT));
    let paths = Paths::default();
    let response = tokio::task::block_in_place(|| manager.search_into(&request, &paths)).unwrap();
    assert!(response.complete, "{:?}", response.skipped);
    assert_eq!(paths.0.into_inner().unwrap(), [b"a.txt".to_vec()]);

    // Shutting down flushes the counts to the catalog.
    manager.shutdown().await;
    let catalog = Catalog::open(&node.config().database, 4, 5).await.unwrap();
    let usage = catalog.repository_usage(DEFAULT_TENANT, 2, 10).await.unwrap();
    let searches: Vec<_> = usage.iter().map(|one| (one.id, one.used.searches)).collect();
    assert_eq!(searches, [(matching, 1)]);
}
