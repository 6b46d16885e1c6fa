//! `/api/v1/indexing` and `/api/v1/disk`. In a cluster, each owner reports its shards, and the first node adds them up.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_cluster::name::{NodeName, ShardId};
use aeterna_index::Shard;
use aeterna_index::search::Visible;
use aeterna_node_api::indexing::{DiskBytes, DiskUsage, IndexingStatus, RepositoryBytes};
use aeterna_node_http::access::ForwardedActor;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::state::ServerState;
use aeterna_node_http::{api_types, blocking};
use aeterna_proto as proto;
use aeterna_query::About;
use aeterna_repo::RepoManager;
use axum::Json;
use axum::body::to_bytes;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use futures_util::future::{join, join_all};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::call::{Call, NoParameters};
use super::forward::{MAX_FORWARDED, message_of, send};

/// The page of repositories waits for the progress, so a silent node must not hold it up for long.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(3);
const DISK_TIMEOUT: Duration = Duration::from_secs(25);
const LARGEST: usize = 10;
/// A node reports more, as they may be parts of a repository whose other parts are elsewhere.
const LARGEST_OF_NODE: usize = 200;

/// Shows how far text, definitions and history are indexed, and the time that is left.
#[utoipa::path(get, path = "/api/v1/indexing", tag = "repositories", responses(
    (status = 200, body = IndexingStatus),
    (status = 400),
))]
pub(crate) async fn indexing_status(
    call: Call,
    _: NoParameters,
    request: Parts,
) -> Result<Response, Problem> {
    answer::<IndexingStatus>(&call, &request).await
}

/// Shows the bytes of the index, the history and the mirrors, and the largest repositories.
#[utoipa::path(get, path = "/api/v1/disk", tag = "repositories", responses(
    (status = 200, body = DiskUsage),
    (status = 400),
))]
pub(crate) async fn disk_usage(
    call: Call,
    _: NoParameters,
    request: Parts,
) -> Result<Response, Problem> {
    answer::<DiskUsage>(&call, &request).await
}

trait Figures: Serialize + DeserializeOwned + Send + 'static {
    const TIMEOUT: Duration;

    fn measure(manager: &RepoManager, shards: &[Arc<Shard>], visible: &Visible) -> Self;

    fn sum(self, others: Vec<Self>, complete: bool) -> Self;
}

impl Figures for IndexingStatus {
    const TIMEOUT: Duration = PROGRESS_TIMEOUT;

    fn measure(manager: &RepoManager, shards: &[Arc<Shard>], visible: &Visible) -> Self {
        api_types::indexing_status(manager.indexing_totals(shards, visible))
    }

    fn sum(mut self, others: Vec<Self>, complete: bool) -> Self {
        others.iter().for_each(|other| self.merge(other));
        Self { complete, ..self }
    }
}

impl Figures for DiskUsage {
    const TIMEOUT: Duration = DISK_TIMEOUT;

    fn measure(manager: &RepoManager, shards: &[Arc<Shard>], visible: &Visible) -> Self {
        let mut usage = Self::default();
        for tally in shards.iter().flat_map(|shard| shard.tallies()) {
            let bytes = DiskBytes {
                text: tally.text_bytes,
                index: tally.index_bytes,
                history: tally.history_bytes,
                mirrors: manager.mirror_bytes(tally.info.id),
            };
            usage.total.merge(&bytes);
            if visible.contains(&tally.info.id) {
                usage.largest.push(RepositoryBytes { name: tally.info.name.clone(), bytes });
            }
        }
        usage.keep_largest(LARGEST_OF_NODE);
        usage
    }

    fn sum(mut self, others: Vec<Self>, complete: bool) -> Self {
        for other in others {
            self.total.merge(&other.total);
            self.largest.extend(other.largest);
        }
        self.keep_largest(LARGEST);
        Self { complete, ..self }
    }
}

/// The answer of one node to another.
#[derive(Serialize, Deserialize)]
struct OfNode<T> {
    shards: Vec<u32>,
    figures: T,
}

async fn answer<T: Figures>(call: &Call, request: &Parts) -> Result<Response, Problem> {
    let Call { state, caller, .. } = call;
    let server = Arc::clone(state);
    let actor = Arc::clone(caller);
    let own = blocking::run(move || {
        let shards = server.manager.owned_shards();
        let visible = server.access.visible(&actor, About::Code);
        let figures = T::measure(&server.manager, &shards, &visible);
        OfNode { shards: shards.iter().map(|shard| shard.number()).collect(), figures }
    });
    if ForwardedActor::find(&request.extensions).is_some() {
        return Ok(Json(own.await?).into_response());
    }
    let mut calls = Vec::new();
    for (node, (address, shard)) in other_owners(state) {
        let message = proto::ForwardRequest { shard: Some(shard), ..message_of(caller, request) };
        calls.push(tokio::time::timeout(T::TIMEOUT, ask::<T>(state, node, address, message)));
    }
    let (own, answers) = join(own, join_all(calls)).await;
    let OfNode { mut shards, figures } = own?;
    let mut others = Vec::new();
    for other in answers.into_iter().flatten().flatten() {
        shards.extend(other.shards);
        others.push(other.figures);
    }
    // A shard that moves meanwhile may also be counted twice.
    shards.sort_unstable();
    let complete = shards.into_iter().eq(0..state.manager.index().count());
    Ok(Json(figures.sum(others, complete)).into_response())
}

/// Returns the other nodes that own shards, each with its address and one of these shards.
fn other_owners(state: &ServerState) -> BTreeMap<NodeName, (String, proto::ShardAt)> {
    let mut owners = BTreeMap::new();
    let Some(cluster) = &state.cluster else { return owners };
    for shard in 0..state.manager.index().count() {
        if let Ok(owner) = cluster.router().owner(ShardId(shard))
            && owner.target.name != *cluster.name()
        {
            let shard = proto::ShardAt { shard, epoch: owner.epoch.0 };
            owners.insert(owner.target.name, (owner.target.address, shard));
        }
    }
    owners
}

/// Returns `None` for any failure.
async fn ask<T: Figures>(
    state: &ServerState,
    node: NodeName,
    address: String,
    message: proto::ForwardRequest,
) -> Option<OfNode<T>> {
    let cluster = state.cluster.as_ref()?;
    let response = send(state, cluster, &node, &address, message, Instant::now()).await.ok()?;
    serde_json::from_slice(&to_bytes(response.into_body(), MAX_FORWARDED).await.ok()?).ok()
}
