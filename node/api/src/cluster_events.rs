//! Describes the changes of a cluster in sentences.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::cluster::{ClusterStatus, Health, Shard};

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ClusterEvent {
    pub at: String,
    pub message: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ClusterEventList {
    /// What the answering node has seen since its start, newest first; at most 100.
    pub events: Vec<ClusterEvent>,
}

/// The states of a cluster, its nodes and its shards. The default value is empty.
#[derive(Clone, Debug, Default)]
pub struct ClusterFacts {
    health: Option<Health>,
    leader: Option<String>,
    /// The state of each node.
    nodes: BTreeMap<String, String>,
    shards: BTreeMap<u32, Vec<ShardFact>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ShardFact {
    NotServed,
    Restoring(String),
    Moving(String),
    Served(String),
    Copied(String),
}

impl ShardFact {
    fn all(shard: &Shard) -> Vec<Self> {
        let own = match (shard.state.as_str(), shard.owner.clone()) {
            ("restoring", Some(owner)) => Self::Restoring(owner),
            ("serving" | "suspected" | "read-only", Some(owner)) => Self::Served(owner),
            _ => Self::NotServed,
        };
        let copies = shard.replicas.iter().cloned().map(Self::Copied);
        [own].into_iter().chain(shard.moving_to.clone().map(Self::Moving)).chain(copies).collect()
    }

    fn sentence(&self, numbers: &[u32]) -> String {
        let list = Vec::from_iter(numbers.iter().map(u32::to_string)).join(", ");
        let shards = format!("{} {list}", if numbers.len() == 1 { "shard" } else { "shards" });
        match self {
            Self::NotServed => format!("no owner serves {shards}"),
            Self::Restoring(node) => format!("{node} restores {shards}"),
            Self::Moving(node) => format!("{node} takes over {shards}"),
            Self::Served(node) => format!("{node} serves {shards}"),
            Self::Copied(node) => format!("{node} keeps a copy of {shards}"),
        }
    }
}

impl ClusterFacts {
    pub fn new(status: &ClusterStatus, shards: &[Shard]) -> Self {
        Self {
            health: Some(status.status),
            leader: status.raft.leader.clone(),
            nodes: status
                .nodes
                .iter()
                .map(|node| (node.name.clone(), node.state.clone()))
                .collect(),
            shards: shards.iter().map(|shard| (shard.shard, ShardFact::all(shard))).collect(),
        }
    }

    /// Describes the changes, causes before their effects.
    pub fn changes_since(&self, before: &Self) -> Vec<String> {
        let changed =
            self.nodes.iter().filter(|(name, state)| before.nodes.get(*name) != Some(state));
        let mut changes = Vec::from_iter(changed.map(|(name, state)| match state.as_str() {
            "suspected" => format!("{name} does not answer"),
            "left" => format!("{name} has left"),
            _ => format!("{name} is {state}"),
        }));
        let removed = before.nodes.keys().filter(|name| !self.nodes.contains_key(*name));
        changes.extend(removed.map(|name| format!("{name} was removed")));
        if self.leader != before.leader {
            changes.push(format!("{} is the leader", self.leader.as_deref().unwrap_or("no node")));
        }
        let mut new: BTreeMap<&ShardFact, Vec<u32>> = BTreeMap::new();
        for (number, facts) in &self.shards {
            let known = before.shards.get(number).map_or(&[][..], Vec::as_slice);
            for fact in facts.iter().filter(|fact| !known.contains(fact)) {
                new.entry(fact).or_default().push(*number);
            }
        }
        changes.extend(new.iter().map(|(fact, numbers)| fact.sentence(numbers)));
        let health = self.health.filter(|_| self.health != before.health);
        changes.extend(health.map(|health| format!("the cluster is {}", health.as_str())));
        changes
    }
}
