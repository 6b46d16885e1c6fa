//! Detects nodes that gossip but do not answer calls, for example after a certificate has expired.
//! Searches miss the shards of such nodes, and no other check would explain why.

use std::collections::BTreeMap;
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

/// Number of consecutive failures and the last reason, by node.
#[derive(Debug, Default)]
pub struct Unreachable(Mutex<BTreeMap<NodeName, (u32, String)>>);

impl Unreachable {
    fn note(&self, node: NodeName, failure: Option<String>) {
        let mut failed = self.0.lock();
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
            self.unreachable.0.lock().retain(|name, _| is_present(name));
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
                // Requesting a map newer than `u64::MAX` tests the connection without transferring a map.
                let called = self.peers.pull_map(&node, u64::MAX, DEADLINE).await;
                (node.name, called.err().map(|error| error.detail))
            });
            for (name, failure) in join_all(calls).await {
                self.unreachable.note(name, failure);
            }
        }
    }

    pub(super) fn unreachable(&self) -> Vec<(NodeName, String)> {
        let peers = self.peers();
        let failed = self.unreachable.0.lock();
        let reported = failed.iter().filter(|(name, (failures, _))| {
            let is_present =
                peers.get(*name).is_some_and(|peer| peer.alive() && !peer.facts.draining);
            *failures >= FAILURES && is_present
        });
        reported.map(|(name, (_, why))| (name.clone(), why.clone())).collect()
    }
}
