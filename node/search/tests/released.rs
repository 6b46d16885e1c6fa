//! Uses the crate as a program that was written for an earlier release does.

#![allow(deprecated, clippy::unwrap_used)]

use std::sync::Arc;

use aeterna_access::Caller;
use aeterna_index::search::{ParsedQuery, SearchError, SearchResponse};
use aeterna_node_api::search::SearchParameters;
use aeterna_node_search::execute::{request_of, search, start};
use aeterna_node_search::first_pages::{FirstPages, LocalSearch, Reader};
use aeterna_node_search::gather::{GatherError, Message, PartFailure, encoded};
use aeterna_node_search::request::access::{Authorized, admit};
use aeterna_node_search::request::in_process::InProcess;
use aeterna_node_search::request::problem::Problem;
use aeterna_node_search::saved::items::Items;
use aeterna_node_search::state::ServerState;
use aeterna_node_service::access::Access;
use aeterna_node_service::cache::Cache;
use aeterna_node_service::config::Config;
use aeterna_node_service::stop::Stop;
use aeterna_node_service::telemetry::Metrics;
use aeterna_repo::catalog::saved::SavedKind;
use aeterna_repo::{ManagerConfig, RepoManager};
use axum::Router;
use axum::http::{Method, StatusCode};
use axum::middleware::from_fn_with_state;
use axum::routing::get;

/// `cargo xtask check api` cannot follow an item into another crate, so the compiler checks these paths.
#[expect(unused_imports)]
#[rustfmt::skip]
mod moved {
    use aeterna_node_search::gather::INCOMPLETE;
    use aeterna_node_search::predicates::file_conditions;
    use aeterna_node_search::request::access::Forwarded;
    use aeterna_node_search::request::access::SignedIn;
    use aeterna_node_search::request::access::Uncounted;
    use aeterna_node_search::request::access::forbidden;
    use aeterna_node_search::request::access::listed;
    use aeterna_node_search::request::access::object_of;
    use aeterna_node_search::request::access::refused;
    use aeterna_node_search::request::access::resource_of;
    use aeterna_node_search::request::blocking::run;
    use aeterna_node_search::request::checked::CheckedRepository;
    use aeterna_node_search::request::extract::JsonBody;
    use aeterna_node_search::request::extract::Parameters;
    use aeterna_node_search::request::extract::unread;
    use aeterna_node_search::request::in_process::InProcess;
    use aeterna_node_search::request::in_process::Routes;
    use aeterna_node_search::request::in_process::WithoutDefaultSet;
    use aeterna_node_search::request::limits::counted;
    use aeterna_node_search::request::limits::holding;
    use aeterna_node_search::request::objects::Names;
    use aeterna_node_search::request::objects::of_token;
    use aeterna_node_search::request::objects::operation;
    use aeterna_node_search::request::problem::ForwardingErrors;
    use aeterna_node_search::request::problem::Problem;
    use aeterna_node_search::request::problem::finish;
    use aeterna_node_search::request::problem::invalid_policies;
}

async fn open(data: &std::path::Path) -> Arc<ServerState> {
    let config = Config { data: data.to_owned(), ..Config::default() };
    let manager = RepoManager::open(ManagerConfig::new(data)).await.unwrap();
    let metrics = Arc::new(Metrics::default());
    let cache = Cache::open(&config, Arc::clone(&metrics));
    let access = Access::open(&config, Arc::clone(&manager), Arc::clone(&cache)).await.unwrap();
    let (pages, address) = (FirstPages::new(manager, cache), aeterna_node_api::DEFAULT_ADDRESS);
    Arc::new(ServerState::new(access, pages, None, config, metrics, address, Stop::default()))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_of_the_last_release_checks_callers_and_searches() {
    let data = tempfile::tempdir().unwrap();
    let state = open(data.path()).await;
    let caller = Arc::new(Caller { principal: "ann".to_owned(), ..Caller::local() });

    let me = |Authorized { caller, .. }: Authorized| async move { caller.principal.clone() };
    let routes = Router::new().route("/api/v1/me", get(me));
    let routes = routes.layer(from_fn_with_state(Arc::clone(&state), admit));
    let api = InProcess::new(routes, Arc::clone(&caller));
    assert_eq!(api.ask(Method::GET, "/api/v1/me", None).await.unwrap(), b"ann");

    let sets = Items { state: &state, caller: &caller, kind: SavedKind::Set };
    assert!(sets.list().await.unwrap().is_empty());

    let parameters = SearchParameters { q: "needle count:3".to_owned(), ..Default::default() };
    let request = request_of(&state, &caller, parameters).unwrap();
    assert_eq!((request.parsed().text(), request.page().unwrap()), ("needle count:3", 3));
    let running = start(&state, caller, request, |state, caller: &Caller, request| {
        let invalid = request.with_query(ParsedQuery::new("needle count:none"));
        let event = LocalSearch::start(&state.pages, &invalid, Reader::Client).next();
        assert!(matches!(event, Some(Err(SearchError::Query { .. }))));
        search(state, caller, request, &mut Vec::new())
    });
    let response: SearchResponse = running.unwrap().finish().await.unwrap();
    assert!(response.complete);
    state.manager.shutdown().await;
}

#[test]
fn failures_of_the_last_release_keep_their_meaning() {
    let error = GatherError::from(SearchError::ExpiredCursor);
    assert!(error.is_gone() && error.is_of_request());
    assert_eq!(Problem::from(error).status(), StatusCode::GONE);
    assert!(encoded(Message::Progress(None), true).is_ok());
    let failure = encoded(Message::Failed(PartFailure::Silent), true);
    assert!(matches!(failure, Err(PartFailure::Silent)));
}
