//! Lets owners swap roles with their replicas, for many shards in one change of the map.
//!
//! A move takes three commands for each shard, and the log can have no new kind of command: the previous release must
//! read it, during an upgrade and after a rollback. But the map already says that a node leaves, or that a shard returns
//! to a replica. If the successor has a current copy, nothing remains to be agreed. So the owner hands such shards over
//! unasked, and names their successors in one `Assign`. The leader begins no moves for them. If the next owner of a
//! leaving node's shard has no copy, the leader first makes it a replica, again in one `Assign` for all such shards.
//!
//! Nothing but a new epoch cancels an `Assign`, which may be committed long after it timed out. So an owner that has
//! proposed a swap never resumes its writes under the old epoch, and repeats the proposal instead.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::HostedState;
use super::steps::{LocalShards, Step};
use super::view::PeersView;
use crate::gossip::HoldingsView;
use crate::name::{Epoch, NodeName, ShardId};
use crate::shard_map::{Assignment, ShardMap};

/// Keeps a command well below its size limit, even with the longest names.
pub(super) const ASSIGNMENTS_AT_ONCE: usize = 1_024;
/// How long a shard that was handed over waits for the rest of its batch. Its writes wait meanwhile.
const BATCH_DELAY: Duration = Duration::from_secs(1);
/// How long shards do not return to a node whose drain was undone. The leader ends their wait meanwhile, as such a node
/// gets its share by rebalancing.
const UNDRAIN_DELAY: Duration = Duration::from_secs(10);

/// Returns the shards that their owners hand over unasked, each with its successor.
///
/// The leader and the owners must come to the same shards, so this reads only the map and the gossip. While any node
/// reports a failure, all is left to the leader, which has watched the failure.
pub(super) fn successors(
    map: &ShardMap,
    peers: &PeersView,
    holdings: &HoldingsView,
) -> BTreeMap<ShardId, NodeName> {
    let mut successors = BTreeMap::new();
    if map.returning().is_empty() && map.members().values().all(|member| !member.leaving)
        || has_failure(peers, holdings)
    {
        return successors;
    }
    for (number, shard) in (0u32..).map(ShardId).zip(map.shards()) {
        let Some(owner) = &shard.owner else { continue };
        let is_leaving = !stays(map, owner);
        let can_take = |name: &&NodeName| {
            are_fit(map, peers, holdings, number, name)
                && holdings.get(*name).is_some_and(|held| held.has_copy(number))
        };
        let fit: Vec<&NodeName> = shard.replicas.iter().filter(can_take).collect();
        let returned = map.returns_to(number).filter(|to| fit.contains(to));
        let in_turn = fit.get(successors.len() % fit.len().max(1)).copied().filter(|_| is_leaving);
        successors.extend(returned.or(in_turn).map(|to| (number, to.clone())));
    }
    successors
}

/// Returns whether the owner of a shard could swap with `to`, if that were a replica with a current copy.
pub(super) fn is_possible(
    map: &ShardMap,
    peers: &PeersView,
    holdings: &HoldingsView,
    number: ShardId,
    to: &NodeName,
) -> bool {
    !has_failure(peers, holdings) && are_fit(map, peers, holdings, number, to)
}

fn has_failure(peers: &PeersView, holdings: &HoldingsView) -> bool {
    holdings.iter().any(|(name, report)| report.has_failure() && is_alive(peers, name))
}

/// Returns whether a shard's owner can hand it over, and `to` can take it.
fn are_fit(
    map: &ShardMap,
    peers: &PeersView,
    holdings: &HoldingsView,
    number: ShardId,
    to: &NodeName,
) -> bool {
    let Some(shard) = map.shard(number) else { return false };
    let Some(owner) = &shard.owner else { return false };
    let can_write = |name: &NodeName| holdings.get(name).is_some_and(|report| report.can_write);
    // An owner that was killed may still seem alive here, but its last gossip says that it serves the shard.
    let is_free = peers.get(to).is_some_and(|peer| {
        let is_up = peer.alive() && peer.ready && !peer.suspected && !peer.draining;
        is_up && !peer.shard_bytes.contains_key(&number)
    });
    shard.moving_to.is_none()
        && is_alive(peers, owner)
        && can_write(owner)
        && is_free
        && stays(map, to)
        && can_write(to)
        && shard.pin.as_ref().is_none_or(|pin| pin == to || pin == owner && !stays(map, owner))
}

fn is_alive(peers: &PeersView, node: &NodeName) -> bool {
    peers.get(node).is_some_and(|peer| peer.alive())
}

fn stays(map: &ShardMap, node: &NodeName) -> bool {
    map.members().get(node).is_some_and(|member| !member.leaving)
}

/// The swaps of this node's own shards.
#[derive(Default)]
pub(super) struct Swaps {
    planned: BTreeMap<ShardId, (Epoch, NodeName)>,
    proposed: BTreeMap<ShardId, (Epoch, NodeName)>,
    /// The time at which the oldest shard of the next batch began to wait.
    gathering_since: Option<Instant>,
    /// The generation in which each node began to leave, and when it rejoined without a restart.
    departures: BTreeMap<NodeName, (u64, Option<Instant>)>,
}

impl Swaps {
    /// Records departures, to distinguish an undone drain from a restart.
    pub(super) fn observe(&mut self, map: &ShardMap, peers: &PeersView) {
        let is_leaving = |name: &NodeName| map.members().get(name).is_some_and(|one| one.leaving);
        for (name, peer) in peers.iter().filter(|(name, _)| is_leaving(name)) {
            self.departures.entry(name.clone()).or_insert((peer.generation, None)).1 = None;
        }
        self.departures.retain(|name, (generation, rejoined_at)| {
            is_leaving(name)
                || peers.get(name).is_some_and(|peer| peer.generation == *generation)
                    && rejoined_at.get_or_insert_with(Instant::now).elapsed() < UNDRAIN_DELAY
        });
    }

    /// Returns whether time alone may change the plan.
    pub(super) fn is_waiting(&self) -> bool {
        self.departures.values().any(|(_, rejoined_at)| rejoined_at.is_some())
    }

    /// Plans the swaps among `successors` that are this node's, and those that it has proposed before.
    pub(super) fn plan(
        &mut self,
        map: &ShardMap,
        me: &NodeName,
        successors: BTreeMap<ShardId, NodeName>,
    ) {
        let own =
            |number: &ShardId| map.shard(*number).filter(|shard| shard.owner.as_ref() == Some(me));
        // The map refuses a swap with a node that was removed.
        self.proposed.retain(|number, (epoch, to)| {
            own(number).is_some_and(|shard| shard.epoch == *epoch) && map.members().contains_key(to)
        });
        let proposed = self.proposed.iter().map(|(number, (_, to))| (*number, to.clone()));
        let is_due = |to: &NodeName| !stays(map, me) || !self.departures.contains_key(to);
        let successors = successors.into_iter().filter(|(_, to)| is_due(to));
        let planned = proposed.chain(successors).filter_map(|(number, to)| {
            let shard = own(&number).filter(|shard| shard.moving_to.is_none())?;
            Some((number, (shard.epoch, to)))
        });
        self.planned = planned.collect();
    }

    pub(super) fn contains(&self, shard: ShardId) -> bool {
        self.planned.contains_key(&shard)
    }

    /// Gives the planned shards the steps of a move whose copy is complete.
    pub(crate) fn replace_steps(&self, steps: &mut BTreeMap<ShardId, Step>, local: LocalShards) {
        for (number, (epoch, _)) in &self.planned {
            let is_open = local.held.get(number).is_some_and(|held| {
                held.epoch == *epoch
                    && matches!(held.state, HostedState::Serving | HostedState::HandedOver)
            });
            if local.handed_over.get(number) == Some(epoch) {
                steps.insert(*number, Step::EndMove(*epoch));
            } else if is_open {
                steps.insert(*number, Step::HandOver(*epoch));
            }
        }
    }

    /// Returns the assignments for the shards that are `ready`, or none while they wait for further ones. The caller must
    /// propose them.
    pub(crate) fn next_batch(
        &mut self,
        (map, me): (&ShardMap, &NodeName),
        ready: &[ShardId],
        handed_over: &BTreeMap<ShardId, Epoch>,
        copies: usize,
    ) -> Vec<Assignment> {
        let since = self.gathering_since.take().unwrap_or_else(Instant::now);
        if ready.is_empty() {
            return Vec::new();
        }
        let returning = map.returning().iter().filter(|(number, to)| {
            stays(map, to)
                && map.shard(**number).is_some_and(|shard| shard.owner.as_ref() == Some(me))
        });
        let mut expected = self.planned.keys().chain(returning.map(|(number, _)| number));
        if since.elapsed() < BATCH_DELAY && expected.any(|number| !handed_over.contains_key(number))
        {
            self.gathering_since = Some(since);
            return Vec::new();
        }
        // As a replica, a node that leaves is recorded as the one to which the shard returns.
        let keeps_copy = copies > 1 || !stays(map, me);
        let assignments = ready.iter().take(ASSIGNMENTS_AT_ONCE).filter_map(|number| {
            let (seen, owner) = self.planned.get(number)?.clone();
            let others = map.shard(*number)?.replicas.iter().filter(|name| **name != owner);
            let replicas = others.chain(keeps_copy.then_some(me)).cloned().collect();
            Some(Assignment { shard: *number, seen, owner, replicas })
        });
        let assignments: Vec<Assignment> = assignments.collect();
        let proposed = assignments.iter().map(|one| (one.shard, (one.seen, one.owner.clone())));
        self.proposed.extend(proposed);
        assignments
    }
}
