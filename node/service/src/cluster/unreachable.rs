//! Detects nodes that do not answer calls.
//!
//! A node may gossip but refuse calls, for example after a certificate has expired. Searches miss its shards, and no
//! other check would explain why, so all nodes are called regularly.
//!
//! A paused node accepts connections and says nothing, and gossip takes seconds to suspect it. So a request that waits
//! for a node probes it: a node that is only working on the request answers the probe at once.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use aeterna_cluster::consensus::RaftNode;
use aeterna_cluster::name::NodeName;
use aeterna_cluster::supervisor::PeerApi;
use futures_util::future::join_all;
use parking_lot::Mutex;

use super::Cluster;

const CALL_EVERY: Duration = Duration::from_secs(3);
/// Limit of concurrent calls; larger clusters are checked in several rounds.
const AT_ONCE: usize = 32;
const DEADLINE: Duration = Duration::from_secs(3);
/// Consecutive failures before a node is reported.
const FAILURES: u32 = 2;
/// A node that has not answered a probe in this time is unresponsive.
const UNRESPONSIVE_AFTER: Duration = Duration::from_millis(250);
/// Minimum time between two probes of a node.
const PROBE_PAUSE: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub struct Unreachable {
    /// Number of consecutive failures and the last reason, by node.
    failed: Mutex<BTreeMap<NodeName, (u32, String)>>,
    /// Nodes for which a task of [`Cluster::probe`] runs.
    probed: Mutex<BTreeSet<NodeName>>,
}

impl Unreachable {
    fn note(&self, node: NodeName, failure: Option<String>) {
        let mut failed = self.failed.lock();
        match failure {
            None => _ = failed.remove(&node),
            Some(why) => {
                let known = failed.entry(node).or_default();
                *known = (known.0.saturating_add(1), why);
            }
        }
    }
}

impl Cluster {
    /// Calls all other nodes in turn, forever.
    pub(super) async fn probe_peers(&self) {
        let mut last: Option<NodeName> = None;
        loop {
            tokio::time::sleep(CALL_EVERY).await;
            let peers = self.peers();
            let is_present = |name: &NodeName| peers.get(name).is_some_and(|peer| peer.alive());
            self.unreachable.failed.lock().retain(|name, _| is_present(name));
            let others = || {
                let alive = peers.iter().filter(|(name, peer)| **name != self.name && peer.alive());
                alive.map(|(name, peer)| RaftNode {
                    name: name.clone(),
                    address: peer.facts.grpc.clone(),
                })
            };
            let after = others().filter(|node| last.as_ref().is_none_or(|last| node.name > *last));
            let mut round: Vec<RaftNode> = after.take(AT_ONCE).collect();
            if round.is_empty() {
                round = others().take(AT_ONCE).collect();
            }
            last = round.last().map(|node| node.name.clone());
            let calls = round.into_iter().map(async |node| {
                let failure = self.ping(&node).await.err();
                (node.name, failure)
            });
            for (name, failure) in join_all(calls).await {
                self.unreachable.note(name, failure);
            }
        }
    }

    async fn ping(&self, node: &RaftNode) -> Result<(), String> {
        // Requesting a map newer than `u64::MAX` tests the connection without transferring a map.
        self.peers.pull_map(node, u64::MAX, DEADLINE).await.map(drop).map_err(|error| {
            // Each layer of the transport repeats the error of the one below.
            let mut causes = Vec::from_iter(error.detail.split(": "));
            causes.dedup();
            causes.join(": ")
        })
    }

    /// Checks in the background whether another node answers calls. If it does not, the router suspects it until it
    /// answers again or is down. Must be called inside the runtime.
    pub fn probe(self: &Arc<Self>, node: &NodeName) {
        if *node == self.name || !self.unreachable.probed.lock().insert(node.clone()) {
            return;
        }
        let (cluster, node) = (Arc::clone(self), node.clone());
        tokio::spawn(async move {
            cluster.probe_until_answered(&node).await;
            cluster.router.set_unresponsive(&node, false);
            tokio::time::sleep(PROBE_PAUSE).await;
            cluster.unreachable.probed.lock().remove(&node);
        });
    }

    async fn probe_until_answered(&self, name: &NodeName) {
        // A restarted node may have another address.
        let address =
            || Some(self.peers().get(name).filter(|peer| !peer.gone())?.facts.grpc.clone());
        while let Some(address) = address() {
            let node = RaftNode { name: name.clone(), address };
            let mut ping = pin!(self.ping(&node));
            let answer = match tokio::time::timeout(UNRESPONSIVE_AFTER, &mut ping).await {
                Ok(answer) => answer,
                Err(_) => {
                    self.router.set_unresponsive(name, true);
                    ping.await
                }
            };
            let Err(why) = answer else { return };
            tracing::debug!(node = %name, why, "a node does not answer a probe");
            self.router.set_unresponsive(name, true);
            tokio::time::sleep(PROBE_PAUSE).await;
        }
    }

    /// Returns the nodes that gossip but do not answer calls, each with the reason.
    pub fn unreachable(&self) -> Vec<(NodeName, String)> {
        let peers = self.peers();
        let failed = self.unreachable.failed.lock();
        let reported = failed.iter().filter(|(name, (failures, _))| {
            let is_present = peers
                .get(*name)
                .is_some_and(|peer| peer.alive() && !peer.suspected && !peer.facts.draining);
            *failures >= FAILURES && is_present
        });
        reported.map(|(name, (_, why))| (name.clone(), why.clone())).collect()
    }
}
