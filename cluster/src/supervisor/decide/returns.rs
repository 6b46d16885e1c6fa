//! Decides which absent nodes are waited for, and when they get their shards back.
//!
//! While a node restarts, replicas own its shards in its place, and it stays a replica of all that it held. The map
//! records [whose shards they are](crate::shard_map::ShardMap::returns_to), so any leader can hand them back.
//!
//! That record follows from the map's commands and changes no outcome, so earlier releases apply the same log.

use std::collections::BTreeMap;
use std::time::Duration;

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
    // A node that starts may clear its mark in the map before gossip shows it alive.
    let is_announced = member.leaving || memory.has_left(name);
    match memory.dead_for(name, *now) {
        // Without replicas, the shards of a killed node are restored elsewhere anyway, and stay there.
        Some(_) if rules.copies <= 1 && !is_announced => false,
        Some(dead_for) => dead_for < grace(situation, is_announced),
        None => member.leaving || peers.get(name).is_some_and(|peer| peer.draining),
    }
}

/// Returns how long a dead node is waited for. Its shards lack a copy meanwhile, so one that has announced nothing gets
/// only the time to restart its process, unless no other node could take its copies.
fn grace(situation: &Situation, is_announced: bool) -> Duration {
    let Situation { map, memory, rules, .. } = situation;
    let full = memory.restart_grace.unwrap_or_else(|| rules.restart_grace());
    let running = map.members().keys().filter(|name| !memory.is_out(name));
    match is_announced || running.count() < rules.copies {
        true => full,
        false => full.min(rules.heartbeat_timeout),
    }
}

/// Returns whether all live nodes reach the database, except those that have stepped aside.
pub(super) fn have_database(situation: &Situation) -> bool {
    let Situation { peers, memory, .. } = situation;
    let mut working = peers.iter().filter(|(name, peer)| peer.alive() && !memory.is_out(name));
    working.all(|(name, _)| memory.reports.reaches_database(name))
}

/// Returns whether a node gets its shards back after a restart. Without replicas, that takes a surplus copy, which is
/// not kept for a node of an earlier release: it cannot report whether it has the files.
fn may_return(situation: &Situation, name: &NodeName) -> bool {
    let Situation { peers, memory, rules, .. } = situation;
    let is_earlier = peers.contains_key(name) && !memory.reports.holdings.contains_key(name);
    !memory.is_flapping(name, rules)
        && !memory.health.is_impaired(name)
        && (rules.copies > 1 || !is_earlier)
}

/// Returns the shards that go back to their former owners.
pub(super) fn pending(situation: &Situation) -> BTreeMap<ShardId, Return> {
    let Situation { peers, memory, .. } = situation;
    let has_database = have_database(situation);
    let expected = recorded(situation).filter(|(_, shard, to)| is_expected(situation, shard, to));
    let returns = expected.map(|(number, shard, to)| {
        let is_due = has_database
            && !is_restarting(situation, to)
            && peers.get(to).is_some_and(|peer| peer.ready && !peer.suspected)
            && shard.replicas.contains(to)
            && !memory.health.is_suspect(to)
            && memory.reports.can_write(to)
            && memory.reports.has_copy(peers, to, number);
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
        && !memory.reports.is_unwritable_for(to, rules.disk_grace, *now);
    shard.pin != shard.owner && (is_back || is_restarting(situation, to))
}
