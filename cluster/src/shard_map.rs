//! The shard map: the owner of each shard, and the epoch of that ownership.
//!
//! The map is the state machine of the Raft group. The same commands in the same order must give the same map on every
//! node, so nothing here uses a clock, random numbers or the network. A refused command changes nothing.
//!
//! Invariants, checked by [`ShardMap::broken_invariant`]:
//!
//! - A shard has at most one owner.
//! - A shard's epoch grows by one with each change of owner, and never decreases.
//! - An owner is not a replica of its own shard.
//! - Every node that the map names is a member.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use thiserror::Error;
use uuid::Uuid;

use crate::codec::{self, CodecError};
use crate::name::{Epoch, NodeName, ShardId};

pub const MAX_SHARDS: u32 = 32_768;
/// Size limit of an encoded map: 1 KiB for each of [`MAX_SHARDS`].
pub(crate) const MAX_MAP_BYTES: usize = MAX_SHARDS as usize * 1024;

/// Number of low bits of a map's version that count changes. The bits above count how often the Raft group was
/// recreated.
const CHANGE_BITS: u32 = 32;
/// Amount that is added to all epochs when the Raft group is recreated. The lost nodes may have committed changes of
/// owners that no surviving node knows; the gap keeps those epochs below the new ones.
const RECOVERY_EPOCH_GAP: u64 = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardMap {
    cluster: Uuid,
    version: u64,
    shards: Vec<Shard>,
    members: BTreeMap<NodeName, Member>,
    /// See [`Self::returns_to`]. This follows from the commands and has no effect on their outcome, so nodes of earlier
    /// releases, which ignore it, agree on all the rest.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    returning: BTreeMap<ShardId, NodeName>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    pub epoch: Epoch,
    /// The node that writes the shard; `None` before its first owner.
    pub owner: Option<NodeName>,
    /// Other nodes with a copy, sorted.
    pub replicas: Vec<NodeName>,
    /// The node that the shard is pinned to. Rebalancing does not move a pinned shard.
    pub pin: Option<NodeName>,
    /// The next owner, while the shard is copied there.
    pub moving_to: Option<NodeName>,
    /// Whether the next owner has copied the shard from cold storage, so that the owner may hand it over.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub copied: bool,
}

/// A node that may hold shards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// A failure domain, such as an availability zone. Copies of a shard are spread over zones.
    pub zone: Option<String>,
    /// Relative capacity; 100 is standard.
    pub capacity: u32,
    /// Whether the node hands its shards over and gets no new ones.
    pub leaving: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    pub shard: ShardId,
    /// The shard's epoch when the assignment was decided. The assignment is refused if the epoch has changed since.
    pub seen: Epoch,
    pub owner: NodeName,
    /// The order does not matter.
    pub replicas: Vec<NodeName>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Adds a member or updates it, and clears [`Member::leaving`].
    Join {
        node: NodeName,
        zone: Option<String>,
        /// Relative capacity; 100 is standard.
        capacity: u32,
    },
    /// Marks a member as [leaving](Member::leaving).
    Leave { node: NodeName },
    /// Removes a member that owns nothing.
    Remove { node: NodeName },
    /// Sets the owners and replicas of shards. Each assignment is accepted or refused separately.
    Assign { assignments: Vec<Assignment> },
    BeginMove {
        shard: ShardId,
        /// The shard's epoch when the move was decided.
        seen: Epoch,
        to: NodeName,
    },
    /// Reports that the next owner has copied the shard from cold storage.
    Copied {
        shard: ShardId,
        /// The epoch under which the copy was made.
        seen: Epoch,
    },
    /// Completes a move: the next owner becomes the owner, and the former owner then releases the shard.
    EndMove {
        shard: ShardId,
        /// The epoch under which the copy was made.
        seen: Epoch,
    },
    AbortMove {
        shard: ShardId,
        /// The epoch under which the copy was made.
        seen: Epoch,
    },
    /// Pins a shard to a node; `None` removes the pin.
    Pin { shard: ShardId, node: Option<NodeName> },
}

#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Refusal {
    #[error("there is no shard {0}")]
    UnknownShard(ShardId),
    #[error("{0} is not a member of the cluster")]
    UnknownNode(NodeName),
    #[error(
        "shard {shard} is at epoch {now}, not {seen}: its owner has changed; reload the shard map"
    )]
    StaleEpoch { shard: ShardId, seen: Epoch, now: Epoch },
    #[error("{node} is named twice for shard {shard}")]
    NamedTwice { shard: ShardId, node: NodeName },
    #[error("{node} owns shard {shard} already")]
    OwnsIt { shard: ShardId, node: NodeName },
    #[error("shard {0} is not being moved")]
    NotMoving(ShardId),
    #[error("shard {shard} is being moved to {to}; to cancel, move it to its current node")]
    Moving { shard: ShardId, to: NodeName },
    #[error("{0} is leaving the cluster and gets no shards")]
    Leaving(NodeName),
    #[error("shard {0} has no owner; assign it instead")]
    NoOwner(ShardId),
    #[error("{node} still owns {shards} shards; drain it first")]
    StillOwns { node: NodeName, shards: usize },
    #[error("{0} is the last member of the cluster")]
    LastMember(NodeName),
    #[error("the capacity of {0} must be at least 1")]
    NoCapacity(NodeName),
}

/// The result of a command: one entry for each assignment of [`Command::Assign`], in order; one entry for any other
/// command.
pub type Outcome = Vec<Result<(), Refusal>>;

impl ShardMap {
    pub fn new(cluster: Uuid, shards: u32) -> Self {
        let shards = (0..shards).map(|_| Shard::default()).collect();
        Self { cluster, version: 0, shards, members: BTreeMap::new(), returning: BTreeMap::new() }
    }

    pub fn cluster(&self) -> Uuid {
        self.cluster
    }

    /// Returns the version, which grows with every change: of two maps of a cluster, the higher version is newer.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns how many times the Raft group had been recreated when this map was written.
    pub fn incarnation(&self) -> u32 {
        u32::try_from(self.version >> CHANGE_BITS).unwrap_or(u32::MAX)
    }

    /// Returns the first map of a recreated Raft group. Its version is higher than that of any earlier map, and each
    /// epoch is higher than those in `known`. Owners stay, and moves are cancelled.
    pub fn recreated(mut self, incarnation: u32, known: &BTreeMap<ShardId, Epoch>) -> Self {
        self.version = u64::from(incarnation) << CHANGE_BITS;
        for (number, shard) in (0u32..).map(ShardId).zip(&mut self.shards) {
            let known = known.get(&number).copied().unwrap_or_default().max(shard.epoch);
            shard.epoch = Epoch(known.0.saturating_add(RECOVERY_EPOCH_GAP));
            shard.moving_to = None;
            shard.copied = false;
        }
        self
    }

    pub fn shards(&self) -> &[Shard] {
        &self.shards
    }

    #[inline]
    pub fn shard(&self, shard: ShardId) -> Option<&Shard> {
        self.shards.get(shard.0 as usize)
    }

    pub fn members(&self) -> &BTreeMap<NodeName, Member> {
        &self.members
    }

    /// Returns the former owner for which a shard's owner stands in, and which is to get the shard back.
    ///
    /// That is a leaving node that has handed the shard over, or a node that stayed a replica when the shard was assigned
    /// to another. It ends when the node owns the shard again or is removed, when the shard is moved from a node that
    /// stays, and with an assignment that leaves the node out or confirms the present holders.
    pub fn returns_to(&self, shard: ShardId) -> Option<&NodeName> {
        self.returning.get(&shard)
    }

    pub(crate) fn returning(&self) -> &BTreeMap<ShardId, NodeName> {
        &self.returning
    }

    /// Applies a command. A refused command does not change the version either.
    pub fn apply(&mut self, command: Command) -> Outcome {
        let outcome = match command {
            Command::Join { node, zone, capacity } => vec![self.join(node, zone, capacity)],
            Command::Leave { node } => vec![self.leave(node)],
            Command::Remove { node } => vec![self.remove(node)],
            Command::Assign { assignments } => {
                assignments.into_iter().map(|assignment| self.assign(assignment)).collect()
            }
            Command::BeginMove { shard, seen, to } => vec![self.begin_move(shard, seen, to)],
            Command::Copied { shard, seen } => vec![self.copied(shard, seen)],
            Command::EndMove { shard, seen } => vec![self.end_move(shard, seen)],
            Command::AbortMove { shard, seen } => vec![self.abort_move(shard, seen)],
            Command::Pin { shard, node } => vec![self.pin(shard, node)],
        };
        if outcome.iter().any(Result::is_ok) {
            self.version += 1;
        }
        outcome
    }

    pub fn to_bytes(&self) -> Result<Vec<u8>, CodecError> {
        codec::encode(self, MAX_MAP_BYTES)
    }

    /// Decodes a map, and refuses one that [breaks an invariant](Self::broken_invariant).
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, CodecError> {
        let map: Self = codec::decode(bytes, MAX_MAP_BYTES)?;
        match map.broken_invariant() {
            None => Ok(map),
            Some(wrong) => Err(CodecError::Contradiction(wrong)),
        }
    }

    /// Describes the first broken invariant, if any. Only a bug or a map from outside this process can break an
    /// invariant.
    pub fn broken_invariant(&self) -> Option<String> {
        for (number, shard) in self.shards.iter().enumerate() {
            let holders: Vec<&NodeName> = shard.owner.iter().chain(&shard.replicas).collect();
            let different: BTreeSet<&NodeName> = holders.iter().copied().collect();
            if different.len() != holders.len() {
                return Some(format!("shard {number} has a holder twice: {holders:?}"));
            }
            let named = holders.into_iter().chain(&shard.pin).chain(&shard.moving_to);
            let named = named.chain(
                u32::try_from(number).ok().and_then(|number| self.returns_to(ShardId(number))),
            );
            if let Some(unknown) = named.into_iter().find(|name| !self.members.contains_key(name)) {
                return Some(format!("shard {number} names {unknown}, which is no member"));
            }
            if shard.moving_to.is_some() && shard.moving_to == shard.owner {
                return Some(format!("shard {number} is being moved to its owner"));
            }
            if shard.copied && shard.moving_to.is_none() {
                return Some(format!("shard {number} was copied to nobody"));
            }
            if shard.owner.is_some() && shard.epoch == Epoch::default() {
                return Some(format!("shard {number} has an owner under no epoch"));
            }
        }
        None
    }

    fn join(&mut self, node: NodeName, zone: Option<String>, capacity: u32) -> Result<(), Refusal> {
        if capacity == 0 {
            return Err(Refusal::NoCapacity(node));
        }
        self.members.insert(node, Member { zone, capacity, leaving: false });
        Ok(())
    }

    fn leave(&mut self, node: NodeName) -> Result<(), Refusal> {
        match self.members.get_mut(&node) {
            Some(member) => {
                member.leaving = true;
                Ok(())
            }
            None => Err(Refusal::UnknownNode(node)),
        }
    }

    fn remove(&mut self, node: NodeName) -> Result<(), Refusal> {
        self.known(&node)?;
        let shards = self.shards.iter().filter(|shard| shard.owner.as_ref() == Some(&node)).count();
        if shards > 0 {
            return Err(Refusal::StillOwns { node, shards });
        }
        if self.members.len() == 1 {
            return Err(Refusal::LastMember(node));
        }
        for shard in &mut self.shards {
            shard.replicas.retain(|replica| *replica != node);
            shard.pin.take_if(|pin| *pin == node);
            shard.moving_to.take_if(|to| *to == node);
            shard.copied &= shard.moving_to.is_some();
        }
        self.returning.retain(|_, to| *to != node);
        self.members.remove(&node);
        Ok(())
    }

    fn assign(&mut self, wanted: Assignment) -> Result<(), Refusal> {
        let Assignment { shard: number, seen, owner, mut replicas } = wanted;
        self.at_epoch(number, seen)?;
        replicas.sort_unstable();
        let twice = replicas.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| pair[0].clone());
        let twice = twice.or_else(|| replicas.contains(&owner).then(|| owner.clone()));
        if let Some(node) = twice {
            return Err(Refusal::NamedTwice { shard: number, node });
        }
        [&owner].into_iter().chain(&replicas).try_for_each(|node| self.known(node))?;
        let shard = self.at_epoch(number, seen)?;
        let former = shard.owner.clone();
        let confirms = former.as_ref() == Some(&owner) && shard.replicas == replicas;
        if former.as_ref() != Some(&owner) {
            shard.epoch = shard.epoch.next();
            shard.owner = Some(owner);
            // A new owner cancels the move, because the next owner's copy is from the earlier epoch.
            shard.moving_to = None;
            shard.copied = false;
        }
        shard.replicas.clone_from(&replicas);
        let returns_to = self.returning.remove(&number).or(former);
        if let Some(to) = returns_to.filter(|to| !confirms && replicas.contains(to)) {
            self.returning.insert(number, to);
        }
        Ok(())
    }

    fn begin_move(&mut self, number: ShardId, seen: Epoch, to: NodeName) -> Result<(), Refusal> {
        self.known(&to)?;
        if self.members.get(&to).is_some_and(|member| member.leaving) {
            return Err(Refusal::Leaving(to));
        }
        let shard = self.at_epoch(number, seen)?;
        if shard.owner.is_none() {
            return Err(Refusal::NoOwner(number));
        }
        if shard.owner.as_ref() == Some(&to) {
            return Err(Refusal::OwnsIt { shard: number, node: to });
        }
        match &shard.moving_to {
            Some(other) if *other != to => {
                Err(Refusal::Moving { shard: number, to: other.clone() })
            }
            _ => {
                shard.moving_to = Some(to);
                Ok(())
            }
        }
    }

    fn copied(&mut self, number: ShardId, seen: Epoch) -> Result<(), Refusal> {
        let shard = self.at_epoch(number, seen)?;
        match shard.moving_to {
            Some(_) => {
                shard.copied = true;
                Ok(())
            }
            None => Err(Refusal::NotMoving(number)),
        }
    }

    fn end_move(&mut self, number: ShardId, seen: Epoch) -> Result<(), Refusal> {
        let shard = self.at_epoch(number, seen)?;
        let Some(to) = shard.moving_to.take() else { return Err(Refusal::NotMoving(number)) };
        shard.replicas.retain(|replica| *replica != to);
        shard.copied = false;
        let former = shard.owner.replace(to.clone());
        shard.epoch = shard.epoch.next();
        let leaves = |name: &NodeName| self.members.get(name).is_some_and(|member| member.leaving);
        match former.filter(leaves) {
            Some(former) if self.returns_to(number) != Some(&to) => {
                self.returning.entry(number).or_insert(former);
            }
            _ => _ = self.returning.remove(&number),
        }
        Ok(())
    }

    fn abort_move(&mut self, number: ShardId, seen: Epoch) -> Result<(), Refusal> {
        let shard = self.at_epoch(number, seen)?;
        shard.copied = false;
        shard.moving_to.take().map(drop).ok_or(Refusal::NotMoving(number))
    }

    fn pin(&mut self, number: ShardId, node: Option<NodeName>) -> Result<(), Refusal> {
        node.iter().try_for_each(|node| self.known(node))?;
        let shard = self.shards.get_mut(number.0 as usize);
        shard.ok_or(Refusal::UnknownShard(number))?.pin = node;
        Ok(())
    }

    fn known(&self, node: &NodeName) -> Result<(), Refusal> {
        match self.members.contains_key(node) {
            true => Ok(()),
            false => Err(Refusal::UnknownNode(node.clone())),
        }
    }

    /// Returns the shard if it is still at the epoch `seen`.
    fn at_epoch(&mut self, number: ShardId, seen: Epoch) -> Result<&mut Shard, Refusal> {
        let shard = self.shards.get_mut(number.0 as usize);
        let shard = shard.ok_or(Refusal::UnknownShard(number))?;
        match shard.epoch == seen {
            true => Ok(shard),
            false => Err(Refusal::StaleEpoch { shard: number, seen, now: shard.epoch }),
        }
    }
}
