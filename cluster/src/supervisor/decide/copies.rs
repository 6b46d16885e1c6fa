//! Keeps a shard's old copies until their successors have the data.
//!
//! Placement plans the final holders. A holder that a plan leaves out stays in the map as a surplus replica, and later
//! plans leave it out again, until the others report enough current copies.
//!
//! A restarting holder stays for a grace period. An impaired one leaves the map at once, like a dead one.

use std::collections::BTreeSet;

use super::Situation;
use crate::name::{NodeName, ShardId};
use crate::placement::{Change, Plan, Reason};
use crate::shard_map::Shard;

/// Returns the replicas to put into the map for a plan's `owner` and `replicas`, sorted.
pub(super) fn with_predecessors(
    situation: &Situation,
    (number, shard): (ShardId, &Shard),
    owner: &NodeName,
    mut replicas: Vec<NodeName>,
) -> Vec<NodeName> {
    let Situation { map, peers, memory, rules, .. } = situation;
    let planned = replicas.iter().chain([owner]);
    if planned.filter(|name| memory.reports.has_copy(peers, name, number)).count() >= rules.copies {
        return replicas;
    }
    // The end of a move takes the former owner out of the map.
    let before = shard.replicas.iter().chain(memory.former_owner(number));
    let useful = before.filter(|name| {
        *name != owner
            && map.members().contains_key(*name)
            && !memory.is_out(name)
            && memory.reports.has_files(name, number)
    });
    replicas.extend(useful.cloned());
    replicas.sort_unstable();
    replicas.dedup();
    replicas
}

/// Adds the shards to a plan whose holders are right, but which may need their former owner's copy for a while.
pub(super) fn add_moved_shards(situation: &Situation, plan: &mut Plan) {
    let planned: BTreeSet<ShardId> = plan.changes.iter().map(|change| change.shard).collect();
    let moved = situation.memory.former_owners().into_keys();
    plan.changes.extend(moved.filter(|number| !planned.contains(number)).filter_map(|number| {
        let shard = situation.map.shard(number)?;
        let (owner, replicas) = (shard.owner.clone()?, shard.replicas.clone());
        let (copied_to, reason) = (Vec::new(), Reason::Copies);
        Some(Change { shard: number, owner, replicas, copied_to, reason })
    }));
    plan.changes.sort_by_key(|change| change.shard);
}
