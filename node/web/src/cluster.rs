//! The cluster page: nodes, shards and moves.

use aeterna_node_api::cluster::{ClusterStatus, Node, Shard, ShardList};
use aeterna_node_search::request::problem::Problem;
use askama::Template;
use axum::response::Response;

use super::frame::page;
use super::text;
use super::visitor::Visitor;

struct NodeView {
    about: Node,
    load: String,
    disk: String,
}

#[derive(Template)]
#[template(path = "cluster.html")]
struct ClusterPage {
    status: ClusterStatus,
    nodes: Vec<NodeView>,
    shards: Vec<(Shard, String)>,
}

pub async fn show(visitor: Visitor) -> Result<Response, Problem> {
    let (mut status, ShardList { shards, .. }): (ClusterStatus, ShardList) =
        tokio::try_join!(visitor.get("/api/v1/cluster"), visitor.get("/api/v1/cluster/shards"))?;
    let nodes = std::mem::take(&mut status.nodes).into_iter().map(|about| NodeView {
        load: format!("{} %", about.load_permille / 10),
        disk: format!("{} of {}", text::size(about.disk_free), text::size(about.disk_total)),
        about,
    });
    let sized = |shard: Shard| {
        let size = text::size(shard.bytes);
        (shard, size)
    };
    let (nodes, shards) = (nodes.collect(), shards.into_iter().map(sized).collect());
    let frame = visitor.frame("Cluster").at("/cluster").live(true);
    page(&frame, &ClusterPage { status, nodes, shards })
}
