//! Recent changes of the shards' holders, found by comparing versions of the map.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::name::{NodeName, ShardId};
use crate::shard_map::{Shard, ShardMap};

/// How long after a move a shard's replicas follow its owner. Later, only rebalancing moves them.
const MOVED_FOR: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub(super) struct Changes {
    version: u64,
    shards: Vec<Shard>,
    returning: BTreeSet<ShardId>,
    pub former_owners: BTreeMap<ShardId, (NodeName, Duration)>,
    /// The times of changes of owners, except for takeovers and returns.
    pub moved: BTreeMap<ShardId, Duration>,
    /// The newest replicas of each shard that has too many.
    pub successors: BTreeMap<ShardId, Vec<NodeName>>,
    /// The leaving members, each with the time at which the map first showed that.
    pub leaving_since: BTreeMap<NodeName, Duration>,
}

impl Changes {
    pub(super) fn observe(
        &mut self,
        map: &ShardMap,
        copies: usize,
        is_dead: impl Fn(&NodeName) -> bool,
        now: Duration,
    ) {
        self.moved.retain(|_, at| now.saturating_sub(*at) < MOVED_FOR);
        if std::mem::replace(&mut self.version, map.version()) == map.version() {
            return;
        }
        let leaving = map.members().iter().filter(|(_, member)| member.leaving);
        let since = |name: &NodeName| self.leaving_since.get(name).copied().unwrap_or(now);
        self.leaving_since = leaving.map(|(name, _)| (name.clone(), since(name))).collect();
        self.shards.resize(map.shards().len(), Shard::default());
        let shards = (0u32..).map(ShardId).zip(map.shards().iter().zip(&mut self.shards));
        for (number, (shard, known)) in shards.filter(|(_, (shard, known))| *shard != *known) {
            let before = std::mem::replace(known, shard.clone());
            let Some(owner) = before.owner else { continue };
            if shard.owner.as_ref() != Some(&owner) {
                let has_stand_in =
                    map.returns_to(number).is_some() || self.returning.contains(&number);
                if !has_stand_in && !is_dead(&owner) {
                    self.moved.insert(number, now);
                }
                self.former_owners.insert(number, (owner, now));
            }
            if shard.replicas.len() < copies {
                self.successors.remove(&number);
                continue;
            }
            // A former owner becomes a surplus replica only until the others have the data.
            let former = self.former_owners.get(&number).map(|(name, _)| name);
            let is_new = |name: &&NodeName| !before.replicas.contains(name) && former != Some(name);
            let new: Vec<NodeName> = shard.replicas.iter().filter(is_new).cloned().collect();
            if !new.is_empty() {
                self.successors.insert(number, new);
            }
        }
        self.returning = map.returning().keys().copied().collect();
    }
}
