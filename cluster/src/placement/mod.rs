//! Computes the holders (owner and replicas) of each shard, as a pure function of the nodes and of the shards' sizes
//! and current holders.
//!
//! [`repair`] finds holders for shards that have too few and moves nothing else. [`rebalance`] also moves shards until
//! each node holds at most [`OVERLOAD_PERCENT`] and owns at least [`UNDERLOAD_PERCENT`] of its share.
//!
//! Nodes form groups of up to [`Input::copies`], and all members of one group hold a shard. So any choice of one node
//! from each group is a *cover*: it has all shards. Failure domains and bounds come first, and may leave a shard
//! *scattered*. Copies are kept in different zones, or on different machines if there are too few zones.
//!
//! Owners and the remaining copies come from a consistent-hash ring, so they hardly change when nodes come and go. The
//! bound on a node's load is that of "Consistent Hashing with Bounded Loads" (Mirrokni, Thorup, Zadimoghaddam, 2018).
//!
//! The same input always gives the same plan, so any node can compute what the leader proposes.

mod balance;
mod context;
mod domains;
mod gather;
mod groups;
mod owners;
mod planner;
mod repair;
mod ring;

use std::collections::BTreeMap;

use crate::name::{NodeName, ShardId};

pub use context::{Context, Return, Space};

/// Upper limit of a node's load after [`rebalance`], in percent of its share. With very large shards, a node may exceed
/// it.
pub const OVERLOAD_PERCENT: u64 = 125;
/// Lower limit of the bytes that a node owns after [`rebalance`], in percent of its share. With very large shards, a
/// node may stay below it.
pub(crate) const UNDERLOAD_PERCENT: u64 = 75;
/// Bytes added to each shard's size to get its weight, so that empty shards are spread as well.
pub const SHARD_OVERHEAD: u64 = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    Active,
    /// The node keeps its shards but takes no more, for example because its disk is above the high watermark.
    Full,
    /// The node hands its shards over.
    Leaving,
    Dead,
}

#[derive(Clone, Debug)]
pub struct Node {
    pub state: NodeState,
    /// Relative capacity; 100 is standard, and 0 counts as 1.
    pub capacity: u32,
    /// Copies of a shard are placed in different zones as far as possible.
    pub zone: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub struct Shard {
    pub bytes: u64,
    pub owner: Option<NodeName>,
    pub replicas: Vec<NodeName>,
    /// The node that should own the shard whenever it is active.
    pub pin: Option<NodeName>,
}

#[derive(Clone, Debug)]
pub struct Input {
    pub nodes: BTreeMap<NodeName, Node>,
    /// Indexed by shard number.
    pub shards: Vec<Shard>,
    /// Wanted number of holders of each shard, owner included; 0 counts as 1.
    pub copies: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    New,
    /// A holder is dead or no longer a member.
    Lost,
    Leaving,
    /// The shard is pinned to another node.
    Pinned,
    /// The shard has too many or too few copies.
    Copies,
    /// Copies of the shard share a zone or a machine.
    Apart,
    /// A holder has more than its share, or the replicas move to nodes that hold the same shards.
    Balance,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub shard: ShardId,
    pub owner: NodeName,
    /// The new replicas, sorted.
    pub replicas: Vec<NodeName>,
    /// New holders that have no copy yet.
    pub copied_to: Vec<NodeName>,
    pub reason: Reason,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Sorted by shard number.
    pub changes: Vec<Change>,
    pub bytes: u64,
    /// Shards without a holder, because no node is active.
    pub homeless: Vec<ShardId>,
}

/// Finds holders for shards that have too few, and releases surplus replicas. A replica is promoted to owner before
/// anything is copied. All other shards stay where they are.
pub fn repair(input: &Input, context: &Context) -> Plan {
    let mut planner = planner::Planner::new(input, context);
    repair::run(&mut planner);
    // The first placement may leave shards scattered, and moves cost nothing before it is carried out.
    let is_first = input.shards.iter().all(|shard| shard.owner.is_none());
    let has_database = context.holdings.values().all(|report| report.reaches_database);
    if is_first && has_database && !planner.groups.is_empty() {
        balance::run(&mut planner);
    }
    planner.plan()
}

/// Like [`repair`], but also separates copies that share a zone, and moves shards from nodes that own or hold too much
/// to those with too little. A node with a copy is preferred as the new owner. Scattered shards are gathered in groups.
///
/// Returns at most the first `moves` moves. A prefix of the plan improves the balance by itself; moves
/// from the middle of the plan might not, and could be undone by the next plan.
pub fn rebalance(input: &Input, context: &Context, moves: usize) -> Plan {
    let mut planner = planner::Planner::new(input, context);
    repair::run(&mut planner);
    planner.moves_left = moves;
    balance::run(&mut planner);
    planner.plan()
}
