//! Finds holders for shards that have too few.

use super::groups::Groups;
use super::planner::Planner;
use super::{Reason, gather};

/// Limit of the missing copies that one node makes, in percent of an even part.
const QUOTA_PERCENT: u128 = 150;

/// Repairs all shards, largest first, because small ones fit into the remaining gaps.
pub(super) fn run(planner: &mut Planner) {
    let mut shards: Vec<usize> = (0..planner.shards.len()).collect();
    shards.sort_by_key(|shard| (std::cmp::Reverse(planner.weight(*shard)), *shard));
    for shard in &shards {
        remove_lost_holders(planner, *shard);
    }
    // All shards get an owner first: serving a shard matters more than another shard's second copy.
    for shard in &shards {
        find_owner(planner, *shard);
    }
    planner.groups = Groups::find(planner);
    shards.retain(|shard| planner.shards[*shard].owner.is_some());
    // Surplus replicas must not count as load while those of another shard are chosen.
    let undecided: Vec<Vec<usize>> =
        shards.iter().map(|shard| take_undecided(planner, *shard)).collect();
    for (shard, replicas) in shards.iter().zip(undecided) {
        keep_replicas(planner, *shard, replicas);
    }
    let limits = load_limits(planner, &shards);
    for shard in &shards {
        add_replicas(planner, *shard, &limits);
    }
    shards.retain(|shard| planner.was_moved(*shard));
    gather::run(planner, shards);
}

/// Removes lost holders. Replicas on leaving nodes are removed at once, but a leaving owner stays until the shard has a
/// new owner. Restarting nodes remain as replicas.
fn remove_lost_holders(planner: &mut Planner, shard: usize) {
    let before = &planner.input.shards[shard];
    let held = &planner.shards[shard];
    let unknown = before.owner.is_some() && held.owner.is_none()
        || before.replicas.len() > held.replicas.len();
    if unknown {
        planner.set_reason(shard, Reason::Lost);
    }
    let (staying, lost): (Vec<usize>, Vec<usize>) = planner.shards[shard]
        .replicas
        .iter()
        .partition(|node| planner.may_keep_shards(**node) || planner.is_restarting(**node));
    for node in lost {
        planner.give(node, shard);
        let leaving = planner.state(node) == super::NodeState::Leaving;
        planner.set_reason(shard, if leaving { Reason::Leaving } else { Reason::Lost });
    }
    planner.shards[shard].replicas = staying;
    if let Some(owner) = planner.shards[shard].owner
        && planner.state(owner) == super::NodeState::Dead
    {
        match planner.is_restarting(owner) {
            true => planner.shards[shard].replicas.push(owner),
            false => planner.give(owner, shard),
        }
        planner.set_owner(shard, None);
        planner.set_reason(shard, Reason::Lost);
    }
}

fn find_owner(planner: &mut Planner, shard: usize) {
    let now = planner.shards[shard].owner;
    let pin = planner.input.shards[shard].pin.as_ref();
    let pin = pin.and_then(|pin| planner.number(pin));
    let pin = pin.filter(|pin| planner.is_active(*pin) && planner.fits(shard, *pin));
    let returned = planner.returns_to(shard).filter(|(_, is_due)| *is_due).map(|(node, _)| node);
    let wanted = pin.or(returned);
    let is_settled = match (now, wanted) {
        (Some(now), Some(wanted)) => now == wanted,
        (Some(now), None) => planner.may_keep_shards(now),
        (None, _) => false,
    };
    if is_settled {
        return;
    }
    // If no other node can take the shard, the leaving owner keeps it.
    let Some(new) = wanted.or_else(|| successor(planner, shard)) else { return };
    match now {
        Some(now) if planner.is_restarting(now) || returned == Some(new) => {
            planner.shards[shard].replicas.push(now);
        }
        Some(now) => planner.give(now, shard),
        None => {}
    }
    if planner.shards[shard].replicas.contains(&new) {
        planner.shards[shard].replicas.retain(|replica| *replica != new);
    } else {
        planner.take(new, shard);
    }
    planner.set_owner(shard, Some(new));
    planner.set_reason(
        shard,
        match (now, pin) {
            (_, Some(_)) => Reason::Pinned,
            (Some(_), None) if returned.is_some() => Reason::Balance,
            (Some(_), None) => Reason::Leaving,
            (None, None) => Reason::New,
        },
    );
}

/// Returns the next owner of a shard whose owner is lost or leaving: a node with a current copy, else a replica that is
/// making one, else any node with room.
fn successor(planner: &Planner, shard: usize) -> Option<usize> {
    let held = &planner.shards[shard];
    let can_wait = held.owner.is_some_and(|owner| !planner.is_stopping(owner));
    let nodes = (0..planner.names.len()).filter(|node| planner.may_keep_shards(*node));
    let promoted = nodes
        .filter(|node| !can_wait || planner.reaches_database(*node))
        .filter(|node| held.replicas.contains(node) || planner.has_copy(shard, *node))
        .min_by_key(|node| {
            (
                !planner.has_copy(shard, *node),
                !planner.reaches_database(*node),
                !planner.is_active(*node),
                planner.ownership(*node),
                *node,
            )
        });
    let chosen = promoted.or_else(|| planner.pick_owner(shard, held.owner.as_slice()));
    if chosen.is_some() || can_wait {
        return chosen;
    }
    // Nobody would serve the shard otherwise.
    let replicas = planner.input.shards[shard].replicas.iter();
    let mut replicas = replicas.filter_map(|name| planner.number(name));
    planner
        .pick_emptiest_disk(shard)
        .or_else(|| replicas.find(|node| held.owner.is_none() && planner.is_unwritable(*node)))
        .or_else(|| first_owner_without_space(planner, shard))
}

/// The shards of a new cluster are empty, so a node can serve them without space.
fn first_owner_without_space(planner: &Planner, shard: usize) -> Option<usize> {
    if planner.input.shards[shard].owner.is_some() {
        return None;
    }
    (0..planner.names.len())
        .filter(|node| planner.is_unwritable(*node) && !planner.is_stopping(*node))
        .min_by_key(|node| (planner.ownership(*node), *node))
}

/// Removes and returns the replicas of a shard that has too many. Successors stay, as does the node that gets the
/// shard back.
fn take_undecided(planner: &mut Planner, shard: usize) -> Vec<usize> {
    let owner = planner.shards[shard].owner;
    let mut replicas = std::mem::take(&mut planner.shards[shard].replicas);
    replicas.iter().for_each(|node| planner.give(*node, shard));
    let returning =
        planner.returns_to(shard).map(|(node, _)| node).filter(|node| Some(*node) != owner);
    replicas.retain(|node| Some(*node) != owner && Some(*node) != returning);
    replicas.sort_unstable();
    replicas.dedup();
    returning.into_iter().for_each(|node| add(planner, shard, node));
    let has_surplus = replicas.len() > missing(planner, shard);
    replicas.retain(|node| {
        let stays =
            !has_surplus || planner.is_successor(shard, *node) && missing(planner, shard) > 0;
        if stays {
            add(planner, shard, *node);
        }
        !stays
    });
    replicas
}

/// Keeps the replicas that are apart, have room, complete a group and are least full. Rebalancing has the same
/// aims, so the replica that it replaces is removed.
fn keep_replicas(planner: &mut Planner, shard: usize, undecided: Vec<usize>) {
    if undecided.is_empty() {
        return;
    }
    planner.set_reason(shard, Reason::Copies);
    let may_stay = |node: usize| undecided.contains(&node) && planner.has_room(shard, node);
    for node in planner.pick_group(&planner.holders(shard), may_stay).unwrap_or_default() {
        add(planner, shard, node);
    }
    while missing(planner, shard) > 0 {
        let others = planner.holders(shard);
        let left = undecided.iter().copied().filter(|node| !others.contains(node));
        let best = left.min_by_key(|node| {
            let is_apart = planner.is_apart(&others, *node);
            (!is_apart, !planner.has_room(shard, *node), planner.fullness(*node), *node)
        });
        let Some(best) = best else { break };
        add(planner, shard, best);
    }
}

/// Returns the load at which each node has made its part of the missing copies. Without this limit, a survivor's new
/// partner would download all shards of a lost node alone.
fn load_limits(planner: &Planner, shards: &[usize]) -> Vec<u128> {
    let nodes = 0..planner.names.len();
    if planner.groups.is_empty() {
        return vec![u128::MAX; nodes.len()];
    }
    let weight =
        |shard: &usize| u128::from(planner.weight(*shard)) * missing(planner, *shard) as u128;
    let quotas = shards.iter().map(weight).sum::<u128>() * QUOTA_PERCENT / 100;
    let active = nodes.clone().filter(|node| planner.is_active(*node));
    let capacity = active.map(|node| planner.capacity(node)).sum::<u128>().max(1);
    nodes
        .map(|node| u128::from(planner.load(node)) + quotas * planner.capacity(node) / capacity)
        .collect()
}

fn add_replicas(planner: &mut Planner, shard: usize, limits: &[u128]) {
    while missing(planner, shard) > 0 {
        let others = planner.holders(shard);
        let has_quota = |node: usize| u128::from(planner.load(node)) < limits[node];
        let may_hold = |node: usize| has_quota(node) && planner.can_take(shard, node);
        let new = planner
            .former_owner(shard, &others)
            .or_else(|| planner.pick_group(&others, may_hold)?.pop())
            .or_else(|| planner.pick(shard, &others, has_quota));
        let Some(new) = new else { break };
        add(planner, shard, new);
        planner.set_reason(shard, Reason::Copies);
    }
}

fn missing(planner: &Planner, shard: usize) -> usize {
    planner.copies().saturating_sub(planner.shards[shard].replicas.len() + 1)
}

fn add(planner: &mut Planner, shard: usize, node: usize) {
    planner.take(node, shard);
    planner.shards[shard].replicas.push(node);
}
