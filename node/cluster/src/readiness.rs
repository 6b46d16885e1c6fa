//! Decides when a node that has started is ready, and gives the reason while it is not.

use std::sync::atomic::Ordering;
use std::time::Duration;

use aeterna_cluster::gossip::Peer;
use aeterna_cluster::name::{NodeName, ShardId};
use aeterna_cluster::router::Unavailable;
use aeterna_node_api::time_of;
use aeterna_repo::cold_storage::ClusterClaim;

use super::Cluster;

/// How long a node that has just started waits for gossip before it reports that it is ready.
/// Gossip with a single node is enough to learn of all others. When the nodes of a cluster start
/// one after another, each one waits this long.
const GOSSIP_WAIT: Duration = Duration::from_secs(2);
/// How much longer than a heartbeat timeout a starting node is not ready because some shard is not searched.
const SHARD_WAIT: Duration = Duration::from_secs(50);
/// How long a missing shard map counts as normal after the start. The nodes of a new cluster have
/// no map at first.
const MAP_GRACE: Duration = Duration::from_secs(5);
/// How long the first shard map may take before the log explains possible causes.
const MAP_WARNING_AFTER: Duration = Duration::from_secs(15);

impl Cluster {
    /// Returns whether this node has had a complete routing table since its start. Before that, its
    /// searches would miss shards of other nodes. Returns true after `GOSSIP_WAIT` in any case,
    /// as nodes that have not gossiped by then are not running.
    pub(crate) fn has_complete_routing(&self) -> bool {
        if self.had_complete_routing.load(Ordering::Acquire) {
            return true;
        }
        let plan = self.router.plan_search();
        let is_down = |(_, why): &(ShardId, Unavailable)| matches!(why, Unavailable::Down(_));
        // The map saved on this disk may be older than those of the other nodes.
        let is_newest = plan.map_version >= self.router.newest_gossiped_version();
        let is_known = is_newest && !self.is_cut_off() && plan.unavailable.iter().all(is_down);
        if !is_known && self.joined.elapsed() < GOSSIP_WAIT {
            return false;
        }
        if !self.had_complete_routing.swap(true, Ordering::AcqRel) && !is_known {
            tracing::info!("stopped waiting for gossip; some shards have no known holder yet");
        }
        true
    }

    /// Returns why this node cannot answer yet. Once it could, it stays ready. The wait for shards is limited, so that a
    /// damaged one cannot keep all nodes from serving the others.
    pub fn starting_reason(&self) -> Option<String> {
        if let Some(why) = self.missing_map_reason()
            && !self.reads_without_map()
        {
            return Some(why);
        }
        if !self.has_complete_routing() {
            return Some("the node has not discovered all shard owners yet".to_owned());
        }
        if self.could_answer.load(Ordering::Acquire) {
            return None;
        }
        let unsearched = self.router.unsearched_shards();
        if unsearched > 0 && self.joined.elapsed() < self.heartbeat_timeout + SHARD_WAIT {
            return Some(format!(
                "{unsearched} of {} shards are not searched yet",
                self.claim.shards
            ));
        }
        self.could_answer.store(true, Ordering::Release);
        None
    }

    /// Returns whether the shard map names other nodes, but this node has not heard from any of them by gossip.
    pub(super) fn is_cut_off(&self) -> bool {
        let is_other = |name: &NodeName| *name != self.name;
        let is_present = |peer: &Peer| is_other(&peer.name) && !peer.gone();
        self.map().members().keys().any(is_other) && !self.peers().values().any(is_present)
    }

    /// Returns a warning about search results if no other node gossips.
    pub fn isolation_warning(&self) -> Option<String> {
        self.is_cut_off().then(|| {
            format!(
                "no other node has been heard of: searches use version {} of the shard map, which may be outdated, and read-only copies of the other nodes' shards",
                self.map().version()
            )
        })
    }

    /// The founder of the Raft group has an empty map until it is a member of the group.
    pub(super) fn has_map(&self) -> bool {
        self.map().version() > 0 || self.consensus.status().is_member()
    }

    /// Returns why this node has never had a shard map, without which it cannot own shards; `None` if it has a map.
    pub(crate) fn missing_map_reason(&self) -> Option<String> {
        let ClusterClaim { cluster, founder_name, made_at, .. } = &self.claim;
        (!self.has_map()).then(|| {
            if let Some(mismatch) = self.key_mismatch() {
                return format!("there is no shard map yet: {mismatch}");
            }
            if self.joined.elapsed() < MAP_GRACE {
                return "the node has no shard map yet, and has just started".to_owned();
            }
            format!(
                "there is no shard map yet: cold storage belongs to cluster {cluster}, which {founder_name} \
                 created at {}, and no node with that cluster's map has been seen. To join that cluster, \
                 start its other nodes and list them in `cluster.join`. If all its disks are lost, run \
                 `aeterna cluster recover` as `aeterna cluster status` says. To create a new cluster, use a \
                 separate bucket or `cold_storage.prefix`, a separate database, and empty disks. The saved \
                 shard map cannot be used: {}",
                time_of(*made_at),
                self.saved_version.as_ref().err().map_or("it is empty", String::as_str)
            )
        })
    }

    /// Logs repeatedly that the shard map is missing, until it has arrived.
    pub(super) async fn log_missing_map(&self) {
        loop {
            tokio::time::sleep(MAP_WARNING_AFTER).await;
            match self.missing_map_reason() {
                Some(why) => tracing::warn!("{why}"),
                None => return std::future::pending().await,
            }
        }
    }
}
