//! Sends a read of a repository to the nodes that hold its shard, until one of them answers.
//!
//! The owner is asked first, unless it is suspected. The next holder is asked when all nodes asked so far have failed
//! or are suspected, and within the budget for hedged calls when they are slow. The first answer wins.
//!
//! All holders give the same answer, because they take the repository and its revisions from the catalog.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::Actor;
use aeterna_cluster::name::{Epoch, NodeName, ShardId};
use aeterna_cluster::router::Target;
use aeterna_index::RepositoryId;
use aeterna_node_cluster::{Cluster, map_version_of};
use aeterna_node_http::access::ForwardedActor;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::state::ServerState;
use aeterna_node_search::request::number_of;
use aeterna_proto as proto;
use axum::body::Body;
use axum::extract::{MatchedPath, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::Response;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use tokio::time::{sleep, timeout};
use tonic::Code;

use super::call::Call;
use super::forward::{
    FORWARD_TIMEOUT, OPENING_PAUSE, SHARD_OPEN_TIMEOUT, message_of, named_repository, not_served,
    send, too_many, unavailable,
};

/// Interval at which a waiting read looks at the shard map and at the nodes that it has asked.
const CHECK_INTERVAL: Duration = Duration::from_millis(25);
/// Minimum time after which a node that answers probes counts as slow.
const SLOW_AFTER: Duration = Duration::from_millis(300);
/// How long a read waits for the newer shard map of a node that has refused it.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(250);

/// Starts to answer the read on this node.
type Here<'a> = dyn Fn() -> BoxFuture<'a, Response> + Sync + 'a;

/// Sends a read of a repository to a node that holds its shard.
pub(crate) async fn to_holder(
    call: Call,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    if call.state.cluster.is_none() || ForwardedActor::find(request.extensions()).is_some() {
        return Ok(next.run(request).await);
    }
    let id = named_repository(&call).await?;
    let (request, _) = request.into_parts();
    let here = || next.clone().run(Request::from_parts(request.clone(), Body::empty())).boxed();
    match read(&call, id, &request, &here).await {
        Err(problem) if is_status(&request) => {
            tracing::debug!(detail = problem.detail(), "answered from the catalog");
            Ok(here().await)
        }
        answer => answer,
    }
}

/// Returns whether the request is for a repository's status. Only the owner knows the progress of jobs, so a slow owner
/// is not replaced. The catalog has the rest, so no other node is waited for.
fn is_status(request: &Parts) -> bool {
    request.extensions.get::<MatchedPath>().map(MatchedPath::as_str) == Some("/api/v1/repos/{id}")
}

/// Returns the first answer of a holder of the repository's shard, or else the first error response.
///
/// # Errors
/// When no holder has responded.
pub(crate) async fn read<'a>(
    Call { state, caller, .. }: &'a Call,
    id: RepositoryId,
    request: &'a Parts,
    here: &'a Here<'a>,
) -> Result<Response, Problem> {
    let Some(cluster) = &state.cluster else { return Ok(here().await) };
    let mut read = Read {
        holders: Holders { state, cluster, caller, request, here, started: Instant::now() },
        shard: ShardId(state.manager.index().number_of(id)),
        epoch: Epoch::default(),
        asked: BTreeMap::new(),
        is_hedged: false,
        refusal: None,
        problem: None,
    };
    if cluster.router().holders(read.shard).0.is_empty() {
        cluster.refresh_map_with_gaps().await;
    }
    let mut calls = FuturesUnordered::new();
    loop {
        if let Some(target) = read.next_holder() {
            let shard = proto::ShardAt { shard: read.shard.0, epoch: read.epoch.0 };
            calls.push(read.holders.ask(target, shard));
        } else if read.is_hopeless() {
            let problem = || read.problem.unwrap_or_else(|| not_served(cluster.location_of(id)));
            return read.refusal.ok_or_else(problem);
        }
        tokio::select! {
            Some((node, outcome)) = calls.next() => {
                if let Some(answer) = read.record(node, outcome) {
                    return Ok(answer);
                }
            }
            () = sleep(CHECK_INTERVAL) => {}
        }
    }
}

enum Outcome {
    Response(Response),
    /// The node has not opened the shard yet, or has released it.
    NotOpen,
    Failed(Problem),
}

/// The state of a node that was asked.
#[derive(Clone, Copy)]
enum Asked {
    /// `first` is the time of the first call to the node, and `since` that of the running call.
    Running {
        first: Instant,
        since: Instant,
    },
    NotOpen {
        first: Instant,
        again: Instant,
    },
    Failed,
}

struct Read<'a> {
    holders: Holders<'a>,
    shard: ShardId,
    epoch: Epoch,
    asked: BTreeMap<NodeName, Asked>,
    /// Whether a slow node was hedged, or the budget has refused it.
    is_hedged: bool,
    /// The first response with an error that another holder may not have.
    refusal: Option<Response>,
    /// The first reason for which a node has not responded.
    problem: Option<Problem>,
}

impl Read<'_> {
    fn running(&self) -> impl Iterator<Item = (&NodeName, Duration)> {
        self.asked.iter().filter_map(|(node, asked)| match asked {
            Asked::Running { since, .. } => Some((node, since.elapsed())),
            Asked::NotOpen { .. } | Asked::Failed => None,
        })
    }

    fn are_all_suspected(&self) -> bool {
        self.running().all(|(node, _)| self.holders.cluster.router().is_suspected(node))
    }

    /// Returns the holder to ask now, if any, and records it as running.
    fn next_holder(&mut self) -> Option<Target> {
        let cluster = self.holders.cluster;
        let now = Instant::now();
        let (holders, epoch) = cluster.router().holders(self.shard);
        if std::mem::replace(&mut self.epoch, epoch) != epoch {
            // A node that has refused may be the new owner.
            self.asked.retain(|_, asked| matches!(asked, Asked::Running { .. }));
        }
        if let Some(after) = cluster.hedging().probe_after() {
            let late = self.running().filter(|(_, waited)| *waited >= after);
            late.for_each(|(node, _)| cluster.probe(node));
        }
        if self.holders.started.elapsed() >= FORWARD_TIMEOUT {
            return None;
        }
        let (target, first) = holders.into_iter().find_map(|target| {
            let first = match self.asked.get(&target.name) {
                None => now,
                Some(Asked::NotOpen { first, again }) if *again <= now => *first,
                Some(_) => return None,
            };
            Some((target, first))
        })?;
        if !self.are_all_suspected() && (target.suspected || !self.hedge()) {
            return None;
        }
        self.asked.insert(target.name.clone(), Asked::Running { first, since: now });
        Some(target)
    }

    /// Returns whether to ask one more node because the running ones are slow, and charges the budget if so.
    fn hedge(&mut self) -> bool {
        let hedging = self.holders.cluster.hedging();
        let Some(after) = hedging.probe_after() else { return false };
        let is_slow = self.running().all(|(_, waited)| waited >= after.max(SLOW_AFTER));
        if !is_slow || self.is_hedged || is_status(self.holders.request) {
            return false;
        }
        self.is_hedged = true;
        hedging.take(1)
    }

    /// Returns whether no node is worth waiting for.
    fn is_hopeless(&self) -> bool {
        let Holders { cluster, request, started, .. } = self.holders;
        if self.running().next().is_some() {
            let is_late = started.elapsed() >= cluster.peer_timeout();
            return is_status(request) && is_late && self.are_all_suspected();
        }
        let may_open =
            |target: &Target| matches!(self.asked.get(&target.name), Some(Asked::NotOpen { .. }));
        started.elapsed() >= FORWARD_TIMEOUT
            || !cluster.router().holders(self.shard).0.iter().any(may_open)
    }

    /// Records the end of a call. Returns its response if that is the answer.
    fn record(&mut self, node: NodeName, outcome: Outcome) -> Option<Response> {
        let mut asked = Asked::Failed;
        match outcome {
            Outcome::Response(response) if is_fault_of_node(response.status()) => {
                self.refusal.get_or_insert(response);
            }
            Outcome::Response(response) => return Some(response),
            Outcome::NotOpen => {
                if let Some(Asked::Running { first, .. }) = self.asked.get(&node).copied()
                    && first.elapsed() < SHARD_OPEN_TIMEOUT
                    && !is_status(self.holders.request)
                {
                    asked = Asked::NotOpen { first, again: Instant::now() + OPENING_PAUSE };
                }
            }
            Outcome::Failed(problem) => _ = self.problem.get_or_insert(problem),
        }
        self.asked.insert(node, asked);
        None
    }
}

fn is_fault_of_node(status: StatusCode) -> bool {
    status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS
}

/// Everything that is needed to ask a holder.
#[derive(Clone, Copy)]
struct Holders<'a> {
    state: &'a ServerState,
    cluster: &'a Arc<Cluster>,
    caller: &'a Actor,
    request: &'a Parts,
    here: &'a Here<'a>,
    started: Instant,
}

impl Holders<'_> {
    async fn ask(self, target: Target, shard: proto::ShardAt) -> (NodeName, Outcome) {
        let outcome = if target.name != *self.cluster.name() {
            self.ask_other(&target, shard).await
        } else if self.cluster.check_readable(shard).is_ok() {
            Outcome::Response((self.here)().await)
        } else {
            Outcome::NotOpen
        };
        (target.name, outcome)
    }

    async fn ask_other(self, target: &Target, shard: proto::ShardAt) -> Outcome {
        let Self { state, cluster, caller, request, started, .. } = self;
        let Target { name: node, address, .. } = target;
        // The permit bounds the memory that forwarded requests use.
        let Some(_permit) = state.forward_slots.try_admit(number_of(caller)) else {
            return Outcome::Failed(too_many(state, cluster));
        };
        cluster.hedging().record_call();
        let message = proto::ForwardRequest { shard: Some(shard), ..message_of(caller, request) };
        let called = send(state, cluster, node, address, message, started);
        let status = match timeout(FORWARD_TIMEOUT.saturating_sub(started.elapsed()), called).await
        {
            Ok(Ok(response)) => return Outcome::Response(response),
            Ok(Err(status)) => status,
            Err(_) => tonic::Status::deadline_exceeded("it has sent no response"),
        };
        if status.code() != Code::FailedPrecondition {
            cluster.metrics().forward_failed();
            return Outcome::Failed(unavailable(node, shard.shard, &status));
        }
        let newer = map_version_of(&status);
        if newer > cluster.map().version()
            && let Err(error) = cluster.router().refresh(newer, REFRESH_TIMEOUT).await
        {
            tracing::debug!(%error, "no newer shard map");
        }
        Outcome::NotOpen
    }
}
