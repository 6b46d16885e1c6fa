mod contents;
mod sourcegraph;
mod zoekt;

use std::sync::Arc;

use aeterna_node_search::state::ServerState;
use tower_http::decompression::RequestDecompressionLayer;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

pub fn routes(state: &Arc<ServerState>) -> OpenApiRouter {
    // Sourcegraph's clients compress request bodies.
    let compressed = OpenApiRouter::new()
        .routes(routes!(sourcegraph::graphql::sourcegraph_graphql))
        .route_layer(RequestDecompressionLayer::new());
    OpenApiRouter::new()
        .merge(compressed)
        .routes(routes!(zoekt::zoekt_search))
        .routes(routes!(zoekt::list::zoekt_list))
        .routes(routes!(zoekt::print::zoekt_print))
        .routes(routes!(zoekt::grpc::zoekt_grpc))
        .routes(routes!(sourcegraph::sourcegraph_stream))
        .with_state(Arc::clone(state))
}
