//! Finds holders for shards that have too few.

use super::Reason;
use super::planner::Planner;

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
    for shard in &shards {
        find_replicas(planner, *shard);
    }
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

fn find_replicas(planner: &mut Planner, shard: usize) {
    let Some(owner) = planner.shards[shard].owner else { return };
    let mut left = planner.shards[shard].replicas.clone();
    let mut kept: Vec<usize> = Vec::new();
    if let Some((node, _)) = planner.returns_to(shard).filter(|(node, _)| *node != owner) {
        match left.iter().position(|replica| *replica == node) {
            Some(place) => _ = left.swap_remove(place),
            None => planner.take(node, shard),
        }
        kept.push(node);
    }
    // Surplus replicas are removed from shared zones and from the fullest nodes. Rebalancing has the same aims, so the
    // replica that it adds is kept, and the one that it replaces is removed.
    while kept.len() + 1 < planner.copies() {
        let others: Vec<usize> = [owner].into_iter().chain(kept.iter().copied()).collect();
        let places = (0..left.len()).filter(|place| !others.contains(&left[*place]));
        let best = places.min_by_key(|place| {
            let node = left[*place];
            (!planner.is_in_other_zone(&others, node), planner.fullness(node), node)
        });
        let Some(best) = best else { break };
        kept.push(left.swap_remove(best));
    }
    for replica in left {
        planner.give(replica, shard);
        planner.set_reason(shard, Reason::Copies);
    }
    while kept.len() + 1 < planner.copies() {
        let others: Vec<usize> = [owner].into_iter().chain(kept.iter().copied()).collect();
        let former = planner.former_owner(shard, &others);
        let Some(new) = former.or_else(|| planner.pick(shard, &others)) else { break };
        planner.take(new, shard);
        kept.push(new);
        planner.set_reason(shard, Reason::Copies);
    }
    planner.shards[shard].replicas = kept;
}
