//! Opens, copies and releases this node's shards as the shard map requires. On the leader of the Raft group, it also
//! updates the shard map as nodes join, leave and die.
//!
//! The traits here are its interfaces to everything else, so that the simulation can replace them: the Raft group
//! ([`ConsensusApi`]), the gossip ([`MembershipApi`]), the shards on this node's disk ([`ShardHost`]) and calls to
//! other nodes ([`PeerApi`]).
//!
//! A shard moves from a live owner in these steps:
//!
//! 1. The map names the next owner.
//! 2. The next owner copies the shard from cold storage ([`ShardHost::replicate`]) and reports that in the map.
//! 3. The owner uploads what cold storage lacks, and stops writing for the last of it ([`ShardHost::hand_over`]).
//! 4. *The owner* proposes the end of the move, which makes the next owner the owner, under the next epoch.
//! 5. Only then does the new owner fence off the old epoch in cold storage, so no acknowledged write is lost behind the
//!    fence.
//!
//! If a node leaves or returns, and the next owner is a replica with a current copy, the first two steps are left out. The
//! owner then ends many such moves with one command (`swaps`). Shards without a replica get one for this when their owner
//! leaves.

mod activity;
mod adapters;
mod changes;
mod cleanup;
pub mod decide;
mod drain;
mod leader;
mod map_updates;
#[cfg(feature = "mistakes")]
mod mistakes;
pub mod observations;
pub mod proposals;
mod rebalance;
mod reconciler;
mod reports;
mod restarts;
mod retention;
pub mod rules;
mod run;
mod sizes;
mod stand_ins;
pub(crate) mod steps;
mod swaps;
pub mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use thiserror::Error;
use tokio::sync::watch;

use crate::consensus::{RaftId, RaftNode};
use crate::gossip::HoldingsView;
use crate::name::{Epoch, NodeName, ShardId};
use crate::placement::Space;
use crate::shard_map::{Command, Outcome, ShardMap};
use view::{PeersView, RaftView};

pub use activity::{ActiveStep, Failure, SupervisorStatus};
pub use adapters::GossipAdapter;
pub use drain::DrainReport;
#[cfg(feature = "mistakes")]
pub use mistakes::{delete_shards_at_once, take_votes_along};
pub use rebalance::{Load, RebalancePlan, RebalanceReport};
pub use run::{Supervisor, SupervisorConfig, SupervisorParts};

/// The shards on this node's disk. Calls for the same shard overlap only where a method says so.
#[async_trait]
pub trait ShardHost: Send + Sync + 'static {
    /// Makes this node the writer of a shard under an epoch: fences off earlier epochs in cold storage, restores the
    /// shard or keeps the one on disk, and serves it.
    ///
    /// It must be idempotent. A call after a hand-over under the same epoch means that the move was cancelled and this
    /// node writes again. It may take as long as a restore, and its future is not dropped before it is finished.
    ///
    /// # Errors
    /// The call is retried as long as this node is the owner.
    async fn activate(&self, shard: ShardId, epoch: Epoch) -> Result<(), HostError>;

    /// Copies a shard that another node owns from cold storage. Returns when the copy is complete, and keeps it up to
    /// date with the owner's uploads until the shard is released or activated here.
    ///
    /// Replicas need this, and so does the next owner of a shard, so that little is left to copy when the owner stops
    /// writing. It must be idempotent; the epoch of an existing copy may grow. The copy is held as
    /// [`HostedState::Replica`]. A host without replicas does nothing here and copies everything on activation.
    ///
    /// # Errors
    /// The call is retried.
    async fn replicate(&self, shard: ShardId, epoch: Epoch) -> Result<(), HostError> {
        let _ = (shard, epoch);
        Ok(())
    }

    /// Like [`ShardHost::replicate`], for a shard that no node serves while there is no leader. All such calls start at
    /// once, so the host limits their downloads, and refuses a shard that its disk has no room for.
    ///
    /// # Errors
    /// The call is retried.
    async fn stand_in(&self, shard: ShardId, epoch: Epoch) -> Result<(), HostError> {
        self.replicate(shard, epoch).await
    }

    /// Makes a running [`ShardHost::hand_over`] fail soon, without blocking. It is called repeatedly until then.
    fn interrupt_hand_over(&self, shard: ShardId) {
        let _ = shard;
    }

    /// Stops writing a shard and uploads what cold storage lacks. Searches may continue until [`ShardHost::release`].
    ///
    /// # Errors
    /// The call is retried; this node stays the owner until it succeeds.
    async fn hand_over(&self, shard: ShardId) -> Result<(), HostError> {
        self.release(shard, true).await
    }

    /// Stops writing and serving a shard, after uploading what cold storage lacks if `upload` is set. Does nothing if
    /// the shard is not held.
    ///
    /// # Errors
    /// The call is retried.
    async fn release(&self, shard: ShardId, upload: bool) -> Result<(), HostError>;

    /// Returns whether the host searches shards while it restores them, and so limits its downloads itself. All
    /// activations then start at once, and [`ShardHost::release`] is called during one that is no longer wanted. It
    /// must interrupt the download, or wait for the activation. The same holds for [`ShardHost::replicate`], during
    /// which [`ShardHost::activate`] is called too if this node becomes the owner.
    fn searches_while_restoring(&self) -> bool {
        false
    }

    /// Lists the shards that are open, or being opened or closed, without blocking.
    fn held(&self) -> Vec<HostedShard>;

    /// Returns a number that grows whenever [`ShardHost::held`] changes in more than sizes, if the host keeps one.
    fn changes(&self) -> Option<u64> {
        None
    }

    /// Lists the shards that are not held but have files on disk, without blocking.
    fn left_behind(&self) -> Vec<ShardId> {
        Vec::new()
    }

    /// Deletes all files of a shard that was left behind. Does nothing if the shard is held. Unlike the other calls,
    /// this one may overlap with them, and its future may be dropped.
    ///
    /// # Errors
    /// [`HostError::Waits`] if the files may be the only copy. The call is retried.
    async fn discard(&self, shard: ShardId) -> Result<(), HostError> {
        let _ = shard;
        Ok(())
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostedShard {
    pub shard: ShardId,
    pub epoch: Epoch,
    pub state: HostedState,
    /// Size of the shard's index.
    pub bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostedState {
    /// The shard is being restored or opened.
    Opening,
    Serving,
    /// A complete copy of another node's shard.
    Replica,
    /// The shard is served but no longer written, because it moves to another node.
    HandedOver,
    Closing,
    /// The shard is not served, and no call for it is running.
    Failed,
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum HostError {
    /// Another node owns the shard under a higher epoch, so this node's map is out of date.
    #[error("shard {shard} already has an owner under epoch {by}; this node's map is out of date")]
    Fenced { shard: ShardId, by: Epoch },
    /// The call has to wait for something else, such as the database, and is retried soon.
    #[error("{0}")]
    Waits(String),
    /// Any other failure, such as cold storage that does not answer.
    #[error("{0}")]
    Failed(String),
}

/// The reason why a command was not applied, or may not have been.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ProposeFailure {
    #[error("this node does not lead the Raft group{}", match leader {
        Some(leader) => format!("; {} at {} does", leader.name, leader.address),
        None => "; no leader is known".to_owned(),
    })]
    NotLeader { leader: Option<RaftNode> },
    /// The command may have been applied, or may be later.
    #[error("the Raft group did not answer within {0:?}; the command may still be applied")]
    Timeout(Duration),
    /// The command cannot be applied yet, but may succeed if it is retried.
    #[error("{0}")]
    NotYet(String),
    #[error("{0}")]
    Failed(String),
}

#[async_trait]
pub trait ConsensusApi: Send + Sync + 'static {
    fn status(&self) -> RaftView;

    /// Returns the map from this node's log. It is out of date on a node outside the group.
    fn watch_map(&self) -> watch::Receiver<Arc<ShardMap>>;

    async fn propose(&self, command: Command) -> Result<Outcome, ProposeFailure>;

    /// Confirms with a quorum that this node leads now.
    async fn confirm_leadership(&self) -> Result<(), ProposeFailure>;

    /// Adds a node as a learner, so that it gets the log. For a member of the group, updates its address.
    async fn add_learner(&self, id: RaftId, member: RaftNode) -> Result<(), ProposeFailure>;

    /// Promotes learners and demotes voters in one change.
    async fn change_voters(
        &self,
        add: &BTreeSet<RaftId>,
        remove: &BTreeSet<RaftId>,
    ) -> Result<(), ProposeFailure>;

    /// Completes an interrupted change of the voters.
    async fn settle(&self) -> Result<(), ProposeFailure>;

    async fn remove(&self, id: RaftId) -> Result<(), ProposeFailure>;

    /// Sets whether this node leaves the leadership to others. It still votes.
    fn abstain(&self, abstains: bool) {
        let _ = abstains;
    }
}

pub trait MembershipApi: Send + Sync + 'static {
    fn peers(&self) -> Arc<PeersView>;

    /// Returns what the nodes report about their disks. Read it after [`Self::peers`], or a node that has just appeared
    /// may lack its report.
    fn holdings(&self) -> Arc<HoldingsView> {
        Arc::default()
    }

    /// Returns the unused space of the nodes that know it. Placement sets no limit to the others.
    fn space(&self) -> BTreeMap<NodeName, Space> {
        BTreeMap::new()
    }

    /// Returns the time since the last heartbeat of a node that leads with a majority; `None` if no node says that it
    /// does. By default, a leader is always heard.
    fn leader_heartbeat_age(&self) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Proposed {
    Applied(Outcome),
    NotLeader { leader: Option<RaftNode> },
}

#[async_trait]
pub trait PeerApi: Send + Sync + 'static {
    /// Returns a node's shard map if it is newer than a version.
    async fn pull_map(
        &self,
        from: &RaftNode,
        newer_than: u64,
        deadline: Duration,
    ) -> Result<Option<ShardMap>, PeerFailure>;

    /// Asks a node to propose a command.
    ///
    /// # Errors
    /// After a timeout, the command may still be applied.
    async fn propose(
        &self,
        to: &RaftNode,
        command: &Command,
        deadline: Duration,
    ) -> Result<Proposed, PeerFailure>;

    fn set_addresses(&self, addresses: BTreeMap<NodeName, String>);
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{node} at {address}: {detail}")]
pub struct PeerFailure {
    pub node: NodeName,
    pub address: String,
    pub detail: String,
}

impl PeerFailure {
    pub fn of(node: &RaftNode, detail: String) -> Self {
        Self { node: node.name.clone(), address: node.address.clone(), detail }
    }
}
