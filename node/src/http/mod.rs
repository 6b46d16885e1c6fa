//! The HTTP API: its routes, and the layers that every request passes.

pub mod access;
pub mod advice;
mod agent;
mod alerts;
pub mod answer;
pub mod approvals;
mod archives;
mod audit;
pub mod blocking;
mod body;
pub mod cluster;
mod commits;
mod connected;
mod connections;
mod contents;
pub mod context;
mod credentials;
mod drain;
pub mod extract;
mod file_json;
mod files;
pub mod forward;
pub mod guard;
mod health;
#[cfg(test)]
mod hidden;
mod history;
mod hooks;
pub mod in_process;
mod limits;
pub mod listener;
mod login;
mod mixed;
pub mod navigation;
mod objects;
mod openapi;
pub mod operations;
mod overflow;
mod parts;
mod policies;
pub mod problem;
pub mod related;
pub mod repos;
pub mod requests;
mod restricted;
mod saved;
mod scip;
pub mod search;
mod sourcegraph;
pub mod starting;
mod stream;
pub mod tls;
mod tokens;
mod zoekt;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_repo::RepoManager;
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::{from_fn, from_fn_with_state, map_response};
use tokio::sync::Semaphore;
use tower_http::CompressionLevel;
use tower_http::catch_panic::CatchPanicLayer;
use tower_http::compression::CompressionLayer;
use tower_http::decompression::RequestDecompressionLayer;
use tower_http::timeout::RequestBodyTimeoutLayer;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use self::forward::{add_at_owner, to_owner};
use self::guard::Guard;
use crate::access::Access;
use crate::alerts::Alerts;
use crate::api::navigation::MAX_UPLOAD_BYTES;
use crate::cluster::Cluster;
use crate::config::Config;
use crate::first_pages::FirstPages;
use crate::forges::Forges;
use crate::saved::DefaultSets;
use crate::stop::Stop;
use crate::telemetry::Metrics;

pub struct AppState {
    pub manager: Arc<RepoManager>,
    pub access: Arc<Access>,
    pub pages: Arc<FirstPages>,
    pub cluster: Option<Arc<Cluster>>,
    pub forges: Arc<Forges>,
    pub alerts: Arc<Alerts>,
    pub messages: hooks::MessageBudget,
    pub config: Config,
    pub metrics: Arc<Metrics>,
    pub address: SocketAddr,
    /// One permit for each search that may run.
    pub searches: Arc<Semaphore>,
    /// One permit for each search, or part of one, that may wait for a slot.
    pub waiting: Semaphore,
    /// One permit for each search that this node may run for another node.
    pub parts: Arc<Semaphore>,
    /// One permit for each repository operation that may be forwarded from or to this node.
    pub forwards: Arc<Semaphore>,
    /// One permit for each file history that may be read.
    pub histories: Semaphore,
    /// One permit for each SCIP index that may be converted.
    pub uploads: Arc<Semaphore>,
    pub navigation: navigation::Navigator,
    pub default_sets: DefaultSets,
    pub renewals: login::Renewals,
    pub stop: Stop,
    pub started: Instant,
}

impl AppState {
    pub fn new(
        access: Arc<Access>,
        pages: FirstPages,
        cluster: Option<Arc<Cluster>>,
        config: Config,
        metrics: Arc<Metrics>,
        address: SocketAddr,
        stop: Stop,
    ) -> Self {
        let permits = |most: u64| {
            let most = usize::try_from(most).unwrap_or(usize::MAX);
            Arc::new(Semaphore::new(most.min(Semaphore::MAX_PERMITS)))
        };
        let searches = permits(config.concurrent_searches);
        let parts = permits(config.concurrent_parts);
        let forwards = permits(config.concurrent_forwards);
        let started = Instant::now();
        let manager = Arc::clone(pages.manager());
        let forges =
            Forges::new(Arc::clone(&manager), cluster.clone(), &config, stop.asked.clone());
        let alerts = Alerts::new(
            Arc::clone(&manager),
            Arc::clone(&access),
            Arc::clone(&metrics),
            &config,
            address,
        );
        Self {
            forges: Arc::new(forges),
            alerts: Arc::new(alerts),
            messages: hooks::MessageBudget::default(),
            access,
            pages: Arc::new(pages),
            manager,
            cluster,
            config,
            metrics,
            address,
            searches,
            waiting: Semaphore::new(search::MAX_WAITING),
            parts,
            forwards,
            histories: Semaphore::new(history::CONCURRENT),
            uploads: Arc::new(Semaphore::new(scip::CONCURRENT)),
            navigation: navigation::Navigator::default(),
            default_sets: DefaultSets::new(tokio::runtime::Handle::current()),
            renewals: login::Renewals::default(),
            stop,
            started,
        }
    }
}

/// Returns the routes that the OpenAPI document describes.
fn described(state: &Arc<AppState>) -> OpenApiRouter<Arc<AppState>> {
    let adding = OpenApiRouter::new()
        .routes(routes!(repos::add))
        .route_layer(from_fn_with_state(Arc::clone(state), add_at_owner));
    // The owner of the repository's shard handles these routes.
    let owned = OpenApiRouter::new()
        .routes(routes!(repos::show, repos::change, repos::remove))
        .routes(routes!(repos::sync))
        .routes(routes!(repos::reindex))
        .routes(routes!(archives::archive))
        .routes(routes!(archives::restore))
        .routes(routes!(repos::not_indexed))
        .routes(routes!(files::file))
        .routes(routes!(files::tree))
        .routes(routes!(history::history))
        .routes(routes!(history::blame))
        .routes(routes!(commits::commit))
        .routes(routes!(commits::commits))
        .routes(routes!(commits::diff))
        .routes(routes!(scip::remove))
        .route_layer(from_fn_with_state(Arc::clone(state), to_owner));
    let uploading = OpenApiRouter::new()
        .routes(routes!(scip::upload))
        .route_layer(from_fn_with_state(Arc::clone(state), to_owner))
        .route_layer(DefaultBodyLimit::max(MAX_UPLOAD_BYTES));
    // Sourcegraph's clients compress request bodies.
    let compressed = OpenApiRouter::new()
        .routes(routes!(sourcegraph::graphql::sourcegraph_graphql))
        .route_layer(RequestDecompressionLayer::new());
    OpenApiRouter::with_openapi(openapi::document())
        .merge(adding)
        .merge(owned)
        .merge(uploading)
        .merge(compressed)
        .merge(alerts::routes())
        .routes(routes!(search::get_search, search::post_search))
        .routes(routes!(stream::stream))
        .routes(routes!(saved::list_sets))
        .routes(routes!(saved::show_set, saved::save_set, saved::delete_set))
        .routes(routes!(saved::choose_default_set))
        .routes(routes!(saved::list_saved_searches))
        .routes(routes!(saved::show_saved_search, saved::save_search, saved::delete_saved_search))
        .routes(routes!(navigation::definitions))
        .routes(routes!(navigation::references))
        .routes(routes!(navigation::implementations))
        .routes(routes!(scip::list))
        .routes(routes!(repos::list))
        .routes(routes!(repos::events))
        .routes(routes!(archives::transitions))
        .routes(routes!(archives::pin, archives::unpin))
        .routes(routes!(archives::usage))
        .routes(routes!(requests::list, requests::create))
        .routes(routes!(requests::show))
        .routes(routes!(requests::approve))
        .routes(routes!(requests::reject))
        .routes(routes!(requests::cancel))
        .routes(routes!(connections::list, connections::add))
        .routes(routes!(connections::show, connections::remove))
        .routes(routes!(connections::sync))
        .routes(routes!(hooks::take))
        .routes(routes!(credentials::list, credentials::add))
        .routes(routes!(credentials::rotate, credentials::remove))
        .routes(routes!(credentials::test))
        .routes(routes!(login::start))
        .routes(routes!(login::poll))
        .routes(routes!(login::refresh))
        .routes(routes!(tokens::me))
        .routes(routes!(tokens::list, tokens::create))
        .routes(routes!(tokens::revoke))
        .routes(routes!(tokens::sign_out))
        .routes(routes!(policies::show, policies::replace))
        .routes(routes!(policies::versions))
        .routes(routes!(policies::check))
        .routes(routes!(agent::alive))
        .routes(routes!(agent::list))
        .routes(routes!(agent::store, agent::remove))
        .routes(routes!(agent::data))
        .routes(routes!(audit::list))
        .routes(routes!(audit::verify))
        .routes(routes!(cluster::status))
        .routes(routes!(cluster::nodes))
        .routes(routes!(cluster::remove))
        .routes(routes!(cluster::drain, cluster::undrain))
        .routes(routes!(cluster::recover))
        .routes(routes!(cluster::shards))
        .routes(routes!(cluster::shard))
        .routes(routes!(cluster::move_shard))
        .routes(routes!(cluster::pin_shard))
        .routes(routes!(cluster::rebalance))
        .routes(routes!(health::live))
        .routes(routes!(health::ready))
        .routes(routes!(health::metrics))
        .routes(routes!(health::shutdown))
        .routes(routes!(zoekt::zoekt_search))
        .routes(routes!(zoekt::list::zoekt_list))
        .routes(routes!(zoekt::print::zoekt_print))
        .routes(routes!(zoekt::grpc::zoekt_grpc))
        .routes(routes!(sourcegraph::sourcegraph_stream))
        .routes(routes!(openapi::describe))
}

/// Returns the routes of the API and of the pages. The pages receive the API's routes, to call them in process.
pub fn router(
    state: Arc<AppState>,
    pages: impl FnOnce(Router<Arc<AppState>>) -> Router<Arc<AppState>>,
) -> Router {
    let (routes, document) = described(&state).split_for_parts();
    let routes = routes
        .layer(axum::Extension(openapi::Document::new(&document)))
        .layer(from_fn_with_state(Arc::clone(&state), access::admit));
    let api = in_process::Routes(routes.clone().with_state(Arc::clone(&state)));
    let routes = routes.layer(axum::Extension(api));
    layered(routes.clone().merge(pages(routes)), state)
}

/// Compared with the default of 6, this level makes the page of a long source file 2 % larger and takes 10 % less CPU
/// time.
const GZIP_LEVEL: i32 = 4;

fn layered(routes: Router<Arc<AppState>>, state: Arc<AppState>) -> Router {
    let body_limit = usize::try_from(state.config.max_body_bytes).unwrap_or(usize::MAX);
    let read_timeout = Duration::from_secs(state.config.read_timeout_seconds);
    let guarded = Guard { listen: state.address.ip(), is_signed_in: state.access.is_on() };
    // The last layer runs first.
    routes
        .layer(DefaultBodyLimit::max(body_limit))
        .layer(RequestBodyTimeoutLayer::new(read_timeout))
        .layer(from_fn_with_state(guarded, guard::guard))
        .layer(from_fn(overflow::shed))
        .layer(from_fn_with_state(Arc::clone(&state), drain::end_connections))
        .layer(CatchPanicLayer::custom(context::panicked))
        .layer(from_fn_with_state(Arc::clone(&state), context::with_context))
        .layer(map_response(context::with_safe_headers))
        .layer(CompressionLayer::new().quality(CompressionLevel::Precise(GZIP_LEVEL)))
        .with_state(state)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cache::Cache;
    use axum::body::{Body, to_bytes};
    use axum::http::{Request, header};
    use axum::routing::get;
    use tower::ServiceExt;

    async fn state(data: &std::path::Path) -> Arc<AppState> {
        open(Config { data: data.to_owned(), ..Config::default() }).await
    }

    pub(super) async fn open(config: Config) -> Arc<AppState> {
        let settings = aeterna_repo::ManagerConfig::new(&config.data);
        let manager = RepoManager::open(settings).await.unwrap();
        let metrics = Arc::new(Metrics::default());
        let cache = Cache::open(&config, Arc::clone(&metrics));
        let access = Access::open(&config, Arc::clone(&manager), Arc::clone(&cache)).await.unwrap();
        let pages = FirstPages::new(manager, cache);
        let address = "127.0.0.1:8080".parse().unwrap();
        Arc::new(AppState::new(access, pages, None, config, metrics, address, Stop::default()))
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_panic_is_a_problem_and_the_server_goes_on() {
        async fn broken() -> &'static str {
            panic!("asked for")
        }
        let data = tempfile::tempdir().unwrap();
        let state = state(data.path()).await;
        // These paths are public.
        let routes =
            Router::new().route("/livez", get(broken)).route("/readyz", get(async || "fine"));
        let router = layered(routes, Arc::clone(&state));
        let ask = async |path: &str| {
            let request = Request::get(path).header(header::HOST, "localhost");
            router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap()
        };
        let response = ask("/livez").await;
        assert_eq!(response.status(), 500);
        let id = response.headers()["x-request-id"].to_str().unwrap().to_owned();
        let body = to_bytes(response.into_body(), 1 << 20).await.unwrap();
        let problem: crate::api::problem::ProblemBody = serde_json::from_slice(&body).unwrap();
        assert_eq!((problem.code.as_str(), problem.request_id), ("internal", id));
        assert!(!problem.detail.contains("asked for"), "the cause is for the log");
        assert_eq!(ask("/readyz").await.status(), 200);
        state.manager.shutdown().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn every_route_needs_a_permission_or_is_open_on_purpose() {
        let data = tempfile::tempdir().unwrap();
        let state = state(data.path()).await;
        let (_, document) = described(&state).split_for_parts();
        let document = serde_json::to_value(&document).unwrap();
        let mut described = Vec::new();
        for (path, methods) in document["paths"].as_object().unwrap() {
            let methods = methods.as_object().unwrap().keys();
            described.extend(methods.map(|method| (method.to_uppercase(), path.clone())));
        }
        let mut listed = access::listed();
        described.sort_unstable();
        listed.sort_unstable();
        assert_eq!(described, listed);
        state.manager.shutdown().await;
    }

    /// Client generators use operation ids as method names.
    #[tokio::test(flavor = "multi_thread")]
    async fn operation_ids_are_unique() {
        let data = tempfile::tempdir().unwrap();
        let state = state(data.path()).await;
        let (_, document) = described(&state).split_for_parts();
        let document = serde_json::to_value(&document).unwrap();
        let mut ids = std::collections::HashMap::new();
        for (path, methods) in document["paths"].as_object().unwrap() {
            for (method, operation) in methods.as_object().unwrap() {
                let id = operation["operationId"].as_str().unwrap().to_owned();
                let other = ids.insert(id.clone(), format!("{method} {path}"));
                assert_eq!(other, None, "{id} is {method} {path} too");
            }
        }
        assert!(ids.len() > 20, "{ids:?}");
        state.manager.shutdown().await;
    }
}
