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
    /// The shard map names a lost node for a while, in case it returns. Meanwhile it does nothing for the shard.
    fn all(shard: &Shard, nodes: &BTreeMap<String, String>) -> Vec<Self> {
        let is_running = |name: &String| {
            nodes.get(name).is_some_and(|state| !matches!(state.as_str(), "dead" | "left"))
        };
        let own = match (shard.state.as_str(), shard.owner.clone().filter(is_running)) {
            ("restoring", Some(owner)) => Self::Restoring(owner),
            ("serving" | "suspected" | "read-only", Some(owner)) => Self::Served(owner),
            _ => Self::NotServed,
        };
        let moving = shard.moving_to.clone().filter(is_running).map(Self::Moving);
        let copies =
            shard.replicas.iter().filter(|name| is_running(name)).cloned().map(Self::Copied);
        [own].into_iter().chain(moving).chain(copies).collect()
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
        let nodes = BTreeMap::from_iter(
            status.nodes.iter().map(|node| (node.name.clone(), node.state.clone())),
        );
        Self {
            health: Some(status.status),
            leader: status.raft.leader.clone(),
            shards: shards
                .iter()
                .map(|shard| (shard.shard, ShardFact::all(shard, &nodes)))
                .collect(),
            nodes,
        }
    }

    pub fn is_green(&self) -> bool {
        self.health == Some(Health::Green)
    }

    /// The leader may declare a node dead, and make it a replica, while this node only suspects it.
    fn is_doubtful(&self, fact: &ShardFact) -> bool {
        let ShardFact::Copied(node) = fact else { return false };
        self.nodes.get(node).is_some_and(|state| state == "suspected")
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
            for fact in facts.iter().filter(|fact| !known.contains(fact) && !self.is_doubtful(fact))
            {
                new.entry(fact).or_default().push(*number);
            }
        }
        changes.extend(new.iter().map(|(fact, numbers)| fact.sentence(numbers)));
        if self.health != before.health
            && let Some(health) = self.health
        {
            changes.push(format!("the cluster is {}", health.as_str()));
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(state_of_a: &str, owner: &str, replica: &str) -> ClusterFacts {
        let states = [("a", state_of_a), ("b", "alive")];
        let nodes = BTreeMap::from(states.map(|(name, state)| (name.to_owned(), state.to_owned())));
        let shard = Shard {
            shard: 7,
            epoch: 1,
            owner: Some(owner.to_owned()),
            replicas: vec![replica.to_owned()],
            pin: None,
            moving_to: None,
            state: "serving".to_owned(),
            waits_for: None,
            bytes: 0,
        };
        let shards = BTreeMap::from([(7, ShardFact::all(&shard, &nodes))]);
        ClusterFacts { nodes, shards, ..ClusterFacts::default() }
    }

    #[test]
    fn a_lost_node_keeps_no_copy_until_it_returns() {
        for (state, event) in
            [("dead", "a is dead"), ("left", "a has left"), ("suspected", "a does not answer")]
        {
            let changes = facts(state, "b", "a").changes_since(&facts("alive", "a", "b"));
            assert_eq!(changes, [event, "b serves shard 7"]);
        }
        let changes = facts("alive", "b", "a").changes_since(&facts("dead", "b", "a"));
        assert_eq!(changes, ["a is alive", "a keeps a copy of shard 7"]);
    }
}
