//! Makes log filters that name a module by its path in a released version select that module's current path.
//!
//! A filter that names only `aeterna_node` or `aeterna_repo` needs no change: targets match by prefix, and the names of
//! the crates below `node/` and `repo/` begin with these.

/// Former and current paths of modules.
const MOVED: &[(&str, &str)] = &[
    ("aeterna_node::access", "aeterna_node_service::access"),
    ("aeterna_node::alerts", "aeterna_node_alerts::delivery"),
    ("aeterna_node::api", "aeterna_node_api"),
    ("aeterna_node::cache", "aeterna_node_service::cache"),
    ("aeterna_node::certificates", "aeterna_node_service::certificates"),
    ("aeterna_node::cli", "aeterna_node::commands"),
    ("aeterna_node::cli", "aeterna_node_cli"),
    ("aeterna_node::cluster", "aeterna_node_service::cluster"),
    ("aeterna_node::config", "aeterna_node_service::config"),
    ("aeterna_node::evaluation", "aeterna_node_alerts::evaluation"),
    ("aeterna_node::first_pages", "aeterna_node_search::first_pages"),
    ("aeterna_node::forges", "aeterna_node_follow"),
    ("aeterna_node::gather", "aeterna_node_search::gather"),
    ("aeterna_node::grpc", "aeterna_node_http::grpc"),
    ("aeterna_node::http", "aeterna_node_http"),
    ("aeterna_node::http", "aeterna_node_interop"),
    ("aeterna_node::http", "aeterna_node_search::request"),
    ("aeterna_node::http::advice", "aeterna_node_search::advice"),
    ("aeterna_node::http::body", "aeterna_node_search::body"),
    ("aeterna_node::http::mixed", "aeterna_node_search::mixed"),
    ("aeterna_node::http::navigation", "aeterna_node_navigation"),
    ("aeterna_node::http::related", "aeterna_node_search::related"),
    ("aeterna_node::http::search", "aeterna_node_search::execute"),
    ("aeterna_node::http::stream", "aeterna_node_search::stream"),
    ("aeterna_node::mcp", "aeterna_node_mcp"),
    ("aeterna_node::saved", "aeterna_node_search::saved"),
    ("aeterna_node::scip", "aeterna_node_navigation::scip"),
    ("aeterna_node::starting", "aeterna_node_service::starting"),
    ("aeterna_node::stop", "aeterna_node_service::stop"),
    ("aeterna_node::telemetry", "aeterna_node_service::telemetry"),
    ("aeterna_node::web", "aeterna_node_web"),
    ("aeterna_repo::catalog", "aeterna_repo_catalog"),
    ("aeterna_repo::cold_storage", "aeterna_repo_storage"),
    ("aeterna_repo::git", "aeterna_repo_git"),
];

/// Adds a directive for the current path of each moved module that `filter` selects.
pub fn with_current_paths(filter: &str) -> String {
    let mut directives: Vec<(&str, &str)> = filter
        .split(',')
        .map(|directive| directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len())))
        .filter(|(target, _)| target.contains("::"))
        .collect();
    // Of two directives with the same target the later one applies, so the more specific ones come last.
    directives.sort_by_key(|(target, _)| target.len());
    let mut added = String::new();
    for (target, rest) in directives {
        for (former, current) in MOVED {
            let below = target.strip_prefix(former);
            if let Some(below) = below.or(former.starts_with(target).then_some("")) {
                added.extend([current, below, rest, ","]);
            }
        }
    }
    added + filter
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;
    use tracing::{Event, Subscriber, debug};
    use tracing_subscriber::layer::{Context, SubscriberExt};
    use tracing_subscriber::{EnvFilter, Layer};

    use super::*;

    struct Recorder(Arc<Mutex<Vec<&'static str>>>);

    impl<S: Subscriber> Layer<S> for Recorder {
        fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
            self.0.lock().extend(event.metadata().target().rsplit("::").next());
        }
    }

    /// Logs a line in each of four modules, and returns the names of those that the filter lets through.
    fn selected(filter: &str) -> Vec<&'static str> {
        let logged = Arc::default();
        let filter = EnvFilter::try_new(with_current_paths(filter)).unwrap();
        let subscriber =
            tracing_subscriber::registry().with(filter).with(Recorder(Arc::clone(&logged)));
        tracing::subscriber::with_default(subscriber, || {
            debug!(target: "aeterna_node_service::cluster::join", "");
            debug!(target: "aeterna_node_http::hooks", "");
            debug!(target: "aeterna_node_search::execute", "");
            debug!(target: "aeterna_repo_git::fetch", "");
        });
        std::mem::take(&mut logged.lock())
    }

    #[test]
    fn filters_of_released_versions_select_the_same_modules() {
        for (filter, modules) in [
            ("info", &[][..]),
            ("info,aeterna_node=debug", &["join", "hooks", "execute"]),
            ("info,aeterna_repo=debug", &["fetch"]),
            ("info,aeterna_repo::git=debug", &["fetch"]),
            ("aeterna_node::cluster::join", &["join"]),
            ("aeterna_node::cluster::start=debug", &[]),
            ("aeterna_node::http=debug", &["hooks", "execute"]),
            ("aeterna_node::http::search=off,aeterna_node::http=debug", &["hooks"]),
            ("debug,aeterna_node::http=warn", &["join", "fetch"]),
            ("aeterna_node_http=off,aeterna_node::http=debug", &["execute"]),
        ] {
            assert_eq!(selected(filter), modules, "{filter}");
        }
    }
}
