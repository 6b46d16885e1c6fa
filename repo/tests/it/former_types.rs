//! Uses the types of earlier releases as their programs do.

#![allow(deprecated)]

use std::ops::ControlFlow;
use std::sync::Mutex;

use aeterna_access::session::Session;
use aeterna_access::{Caller, SignIn};
use aeterna_index::search::{Match, Output, Ranked, SearchRequest};
use aeterna_repo::DEFAULT_TENANT;
use aeterna_repo::catalog::Catalog;
use time::OffsetDateTime;

use crate::support::{Node, Origin, add};

#[tokio::test(flavor = "multi_thread")]
async fn the_former_caller_is_stored_and_acts_in_its_tenant() {
    let node = Node::new();
    let manager = node.open().await;
    let origin = Origin::with_file("a.txt", "needle");
    let id = add(&manager, &origin.url(), &[]).await.id;
    let ann = Caller { tenant: "acme".to_owned(), sign_in: SignIn::OpenId, ..Caller::local() };
    assert!(manager.for_caller(&Caller::local()).visible().contains(&id));
    assert!(!manager.for_caller(&ann).visible().contains(&id));

    let catalog = manager.catalog();
    catalog.record_sign_in(&ann).await.unwrap();
    let (last, _) = catalog.last_sign_in("acme", &ann.principal).await.unwrap().unwrap();
    assert_eq!(last, ann);
    let session = Session::new(ann, None, OffsetDateTime::now_utc().truncate_to_second());
    catalog.insert_session(Session::hash("cookie"), &session).await.unwrap();
    let (stored, _) = catalog.stored_session(Session::hash("cookie")).await.unwrap().unwrap();
    assert_eq!(Session::from(stored), session);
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
