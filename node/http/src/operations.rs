//! The listener for probes and metrics: plain HTTP without sign-in, for the kubelet and Prometheus.
//!
//! Anyone with access to the port can read it. Every `Host` is accepted, as the kubelet sends the
//! pod's address. So responses name no repositories, tenants or people, and there are no write
//! operations.

use std::sync::Arc;

use aeterna_node_request::problem::Problem;
use aeterna_node_search::state::ServerState;
use aeterna_node_service::starting::Starting;
use axum::Router;
use axum::extract::{Extension, State};
use axum::http::StatusCode;
use axum::middleware::{from_fn, map_response};
use axum::response::Response;
use axum::routing::get;
use tower_http::catch_panic::CatchPanicLayer;

use super::{context, health, starting};

/// The only metrics served during startup, when sizes and counts would still be wrong.
const STARTING: &str = "\
# HELP code_search_starting 1 while the node is being opened
# TYPE code_search_starting gauge
code_search_starting 1
# EOF
";

pub fn starting_router(node: Arc<Starting>) -> Router {
    let routes = Router::new()
        .route("/livez", get(starting::live))
        .route("/readyz", get(starting::refused))
        .route("/metrics", get(async || health::openmetrics(STARTING.to_owned())));
    layered(routes.with_state(node))
}

pub fn router(state: Arc<ServerState>) -> Router {
    let routes = Router::new()
        .route("/livez", get(health::live))
        .route("/readyz", get(health::ready_for_anyone))
        .route("/metrics", get(metrics))
        .layer(Extension(health::HasWaited::default()));
    layered(routes.with_state(state))
}

fn layered(routes: Router) -> Router {
    routes
        .fallback(nothing_else)
        .layer(CatchPanicLayer::custom(context::panicked))
        .layer(from_fn(starting::finished))
        .layer(map_response(context::with_safe_headers))
}

async fn nothing_else() -> Problem {
    Problem::new(
        StatusCode::NOT_FOUND,
        "not-found",
        "this address serves /livez, /readyz and /metrics only; the API has its own (`listen`)",
    )
}

async fn metrics(State(state): State<Arc<ServerState>>) -> Result<Response, Problem> {
    let metrics = health::measure(&state).await?;
    Ok(health::openmetrics(without_tenants(&metrics)))
}

/// Removes all metrics with a tenant label. Other metrics have the totals: searches by outcome,
/// requests by route.
fn without_tenants(metrics: &str) -> String {
    let has_tenant_label = |line: &str| {
        !line.starts_with('#') && (line.contains("{tenant=\"") || line.contains(",tenant=\""))
    };
    // Filtering line by line is safe, because line breaks in labels are escaped.
    metrics.split_inclusive('\n').filter(|line| !has_tenant_label(line)).collect()
}

#[cfg(test)]
mod tests {
    use aeterna_node_service::telemetry::{Metrics, RepositoryGauges};

    use super::*;

    #[test]
    fn metrics_name_no_tenant() {
        let metrics = Metrics::default();
        metrics.usage("acme", "search");
        metrics.usage("a\n# acme\",tenant=\"", "repoAdd");
        metrics.search_ended("complete");
        let all = metrics.encode(&RepositoryGauges::default());
        assert!(all.contains("acme"), "{all}");
        let shown = without_tenants(&all);
        assert!(!shown.contains("acme"), "{shown}");
        assert!(shown.contains("code_search_searches_total{outcome=\"complete\"} 1\n"), "{shown}");
        assert!(shown.ends_with("# EOF\n"), "{shown}");
        assert_eq!(all.lines().count() - shown.lines().count(), 2);
    }
}
