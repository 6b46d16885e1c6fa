//! The figures of the cluster benchmark. They are saved as JSON, so that a later run can measure only some of them.

use serde::{Deserialize, Serialize};

use crate::measure::Distribution;
use crate::results::{Kept, Machine};

/// A measurement that was not run is empty or `None`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ClusterRun {
    pub(crate) machine: Machine,
    pub(crate) corpus: Corpus,
    pub(crate) forward: Vec<Forward>,
    pub(crate) scatter: Option<Scatter>,
    pub(crate) kill: Option<Kill>,
    pub(crate) replicas: Option<Replicas>,
    pub(crate) rebalance: Option<Rebalance>,
    pub(crate) model: Vec<Model>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Corpus {
    pub(crate) name: String,
    pub(crate) bytes: u64,
    pub(crate) repositories: usize,
    pub(crate) shards: u32,
    pub(crate) seed: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Forward {
    /// Method and path.
    pub(crate) operation: String,
    /// Milliseconds when the request is sent to the owner.
    pub(crate) right: Distribution,
    /// Milliseconds when it is sent to another node, which forwards it.
    pub(crate) wrong: Distribution,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Scatter {
    pub(crate) nodes: usize,
    pub(crate) passes: usize,
    pub(crate) rows: Vec<ScatterRow>,
    /// Processor seconds per second while idle: (several nodes, one node).
    pub(crate) idle: (f64, f64),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ScatterRow {
    /// Label such as `literals, first page`.
    pub(crate) what: String,
    /// The best time of each search over all passes, in milliseconds.
    pub(crate) several: Distribution,
    pub(crate) one: Distribution,
    /// Median processor seconds per pass, summed over all nodes.
    pub(crate) several_cpu: f64,
    pub(crate) one_cpu: f64,
    /// Number of patterns for which several nodes and one node give the same results.
    pub(crate) same: usize,
}

/// Recovery times after killing the owners of shards that have no replicas.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Kill {
    /// In seconds.
    pub(crate) heartbeat_timeout: f64,
    pub(crate) kills: Vec<Killed>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Killed {
    pub(crate) cold_storage: String,
    pub(crate) shards: usize,
    /// Seconds from the kill until every shard was assigned to a live node.
    pub(crate) owned: f64,
    /// Seconds from the reassignment until every shard was searchable again.
    pub(crate) served: f64,
    /// Bytes restored from cold storage during the recovery.
    pub(crate) bytes: u64,
    /// Index size of the shard that holds the whole corpus as one repository.
    pub(crate) large_bytes: u64,
    /// Seconds from that shard's reassignment until it was searchable again.
    pub(crate) large: f64,
    /// Number of patterns that were searched before and after the kill.
    pub(crate) patterns: usize,
    pub(crate) same: usize,
}

/// Outcomes of the searches that were sent while the cluster changed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Served {
    pub(crate) searches: usize,
    /// Searches with a status other than 200, or without an answer.
    pub(crate) failed: usize,
    /// Answers with `complete: false`.
    pub(crate) incomplete: usize,
    /// Complete answers whose results differ from those before the change.
    pub(crate) different: usize,
    /// Response times in milliseconds.
    pub(crate) times: Distribution,
    /// Description of the first wrong answer.
    pub(crate) example: Option<String>,
}

/// Recovery times after killing nodes whose shards have replicas.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Replicas {
    pub(crate) kills: Vec<KilledCopy>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct KilledCopy {
    /// Role of the node, such as `the leader`.
    pub(crate) victim: String,
    /// Seconds from the kill until every shard was served by a live node.
    pub(crate) owned: f64,
    pub(crate) served: Served,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Rebalance {
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// Size of all shards, in bytes.
    pub(crate) bytes: u64,
    /// Size of the largest shard, in bytes; `None` in older results.
    pub(crate) largest: Option<u64>,
    /// Size of the shards that changed owners, in bytes.
    pub(crate) moved: u64,
    /// Placement weight of the moved shards: their size, plus 1 MiB per shard.
    pub(crate) moved_counted: u64,
    /// Minimum weight that must move, in whole shards, so that no node has more than 125 % of its share.
    pub(crate) least: u64,
    /// Largest load of a node relative to the mean, before rebalancing.
    pub(crate) before: f64,
    pub(crate) after: f64,
    pub(crate) shards_moved: usize,
    pub(crate) seconds: f64,
    pub(crate) served: Served,
}

/// Output of `aeterna-model`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Model {
    pub(crate) nodes: u32,
    pub(crate) shards: u32,
    pub(crate) repositories: u64,
    /// Bytes of gossip that a node sends per second.
    pub(crate) gossip_bytes: f64,
    /// Size of the encoded shard map, in bytes.
    pub(crate) map_bytes: u64,
    pub(crate) lost: u32,
    pub(crate) lost_shards: u32,
    /// Milliseconds to choose new owners for the lost shards.
    pub(crate) decide_ms: f64,
    /// Milliseconds from the nodes' death until every voter's map has new owners for all lost shards.
    pub(crate) reassigned_ms: f64,
    /// Size of the Raft command with the new owners, in bytes.
    pub(crate) command_bytes: u64,
}

impl Kept for ClusterRun {
    const COMMAND: &'static str = "cargo xtask bench cluster";
}
