//! Decides which absent nodes are waited for, and when they get their shards back.
//!
//! While a node restarts, replicas own its shards in its place, and it stays a replica of all that it held. The map
//! records [whose shards they are](crate::shard_map::ShardMap::returns_to), so any leader can hand them back.

use std::collections::BTreeMap;

use super::Situation;
use crate::name::{NodeName, ShardId};
use crate::placement::Return;
use crate::shard_map::{Assignment, Shard};

/// Returns whether a member is stopping or away, and is expected back soon.
pub(super) fn is_restarting(situation: &Situation, name: &NodeName) -> bool {
    let Situation { map, peers, memory, rules, now, .. } = situation;
    let Some(member) = map.members().get(name) else { return false };
    if memory.is_drained(name) || !may_return(situation, name) {
        return false;
    }
    match memory.dead_for(name, *now) {
        // Without replicas, the shards of a killed node are restored elsewhere anyway, and stay there.
        Some(dead_for) => dead_for < rules.restart_grace() && (rules.copies > 1 || member.leaving),
        None => member.leaving || peers.get(name).is_some_and(|peer| peer.draining),
    }
}

/// Returns whether a node gets its shards back after a restart. Without replicas, that takes a surplus copy, which is
/// not kept for a node of an earlier release: it cannot report whether it has the files.
fn may_return(situation: &Situation, name: &NodeName) -> bool {
    let Situation { peers, memory, rules, .. } = situation;
    let is_earlier = peers.contains_key(name) && !memory.reports().holdings.contains_key(name);
    !memory.is_flapping(name, rules) && (rules.copies > 1 || !is_earlier)
}

/// Returns the shards that go back to their former owners.
pub(super) fn pending(situation: &Situation) -> BTreeMap<ShardId, Return> {
    let Situation { peers, memory, .. } = situation;
    let has_database = memory.reports().all_reach_database(peers);
    let expected = recorded(situation).filter(|(_, shard, to)| is_expected(situation, shard, to));
    let returns = expected.map(|(number, shard, to)| {
        let is_due = has_database
            && !is_restarting(situation, to)
            && peers.get(to).is_some_and(|peer| peer.ready && !peer.suspected)
            && shard.replicas.contains(to)
            && memory.reports().can_write(to)
            && memory.reports().has_copy(peers, to, number);
        (number, Return { to: to.clone(), is_due })
    });
    returns.collect()
}

/// Returns assignments that confirm the present holders of shards that will not go back, which ends the wait.
pub(super) fn abandoned(situation: &Situation) -> Vec<Assignment> {
    let abandoned = recorded(situation)
        .filter(|(_, shard, to)| shard.moving_to.is_none() && !is_expected(situation, shard, to));
    let confirm = |(number, shard, _): (ShardId, &Shard, &NodeName)| {
        let (owner, replicas) = (shard.owner.clone()?, shard.replicas.clone());
        Some(Assignment { shard: number, seen: shard.epoch, owner, replicas })
    };
    abandoned.filter_map(confirm).collect()
}

fn recorded<'a>(
    situation: &Situation<'a>,
) -> impl Iterator<Item = (ShardId, &'a Shard, &'a NodeName)> + use<'a> {
    let map = situation.map;
    map.returning().iter().filter_map(move |(number, to)| Some((*number, map.shard(*number)?, to)))
}

fn is_expected(situation: &Situation, shard: &Shard, to: &NodeName) -> bool {
    let Situation { map, memory, rules, now, .. } = situation;
    let is_back = may_return(situation, to)
        && map.members().get(to).is_some_and(|member| !member.leaving)
        && !memory.is_dead(to)
        && !memory.starts_afresh(to)
        && !memory.reports().is_unwritable_for(to, rules.disk_grace, *now);
    shard.pin != shard.owner && (is_back || is_restarting(situation, to))
}
