//! Finds holders for shards that have too few.

use super::Reason;
use super::planner::Planner;

/// Repairs all shards, largest first, because small ones fit into the remaining gaps.
pub(super) fn run(world: &mut Planner) {
    let mut shards: Vec<usize> = (0..world.shards.len()).collect();
    shards.sort_by_key(|shard| (std::cmp::Reverse(world.weight(*shard)), *shard));
    for shard in &shards {
        remove_lost_holders(world, *shard);
    }
    // All shards get an owner first: serving a shard matters more than another shard's second copy.
    for shard in &shards {
        find_owner(world, *shard);
    }
    for shard in &shards {
        find_replicas(world, *shard);
    }
}

/// Removes lost holders. Replicas on leaving nodes go at once, but a leaving owner stays until there is another.
fn remove_lost_holders(world: &mut Planner, shard: usize) {
    let before = &world.input.shards[shard];
    let held = &world.shards[shard];
    let unknown = before.owner.is_some() && held.owner.is_none()
        || before.replicas.len() > held.replicas.len();
    if unknown {
        world.set_reason(shard, Reason::Lost);
    }
    let (staying, lost): (Vec<usize>, Vec<usize>) =
        world.shards[shard].replicas.iter().partition(|node| world.may_keep_shards(**node));
    for node in lost {
        world.give(node, shard);
        let leaving = world.state(node) == super::NodeState::Leaving;
        world.set_reason(shard, if leaving { Reason::Leaving } else { Reason::Lost });
    }
    world.shards[shard].replicas = staying;
    if let Some(owner) = world.shards[shard].owner
        && world.state(owner) == super::NodeState::Dead
    {
        world.give(owner, shard);
        world.set_owner(shard, None);
        world.set_reason(shard, Reason::Lost);
    }
}

fn find_owner(world: &mut Planner, shard: usize) {
    let now = world.shards[shard].owner;
    let pin = world.input.shards[shard].pin.as_ref();
    let pin = pin.and_then(|pin| world.number(pin));
    let pin = pin.filter(|pin| world.is_active(*pin));
    let is_settled = match (now, pin) {
        (Some(now), Some(pin)) => now == pin,
        (Some(now), None) => world.may_keep_shards(now),
        (None, _) => false,
    };
    if is_settled {
        return;
    }
    let replicas = world.shards[shard].replicas.clone();
    let promoted = replicas.iter().copied().min_by_key(|node| (world.ownership(*node), *node));
    let new = match pin {
        Some(pin) => Some(pin),
        None => promoted.or_else(|| world.pick_owner(shard, &now.into_iter().collect::<Vec<_>>())),
    };
    // If no other node can take the shard, the leaving owner keeps it.
    let Some(new) = new else { return };
    if let Some(now) = now {
        world.give(now, shard);
    }
    if replicas.contains(&new) {
        world.shards[shard].replicas.retain(|replica| *replica != new);
    } else {
        world.take(new, shard);
    }
    world.set_owner(shard, Some(new));
    world.set_reason(
        shard,
        match (now, pin) {
            (_, Some(_)) => Reason::Pinned,
            (Some(_), None) => Reason::Leaving,
            (None, None) => Reason::New,
        },
    );
}

fn find_replicas(world: &mut Planner, shard: usize) {
    let Some(owner) = world.shards[shard].owner else { return };
    // Surplus replicas are removed from the fullest nodes.
    let mut kept: Vec<usize> = Vec::new();
    let mut replicas = world.shards[shard].replicas.clone();
    replicas.sort_by_key(|node| (world.fullness(*node), *node));
    for replica in replicas {
        if kept.len() + 1 < world.copies() && replica != owner && !kept.contains(&replica) {
            kept.push(replica);
        } else {
            world.give(replica, shard);
            world.set_reason(shard, Reason::Copies);
        }
    }
    while kept.len() + 1 < world.copies() {
        let others: Vec<usize> = [owner].into_iter().chain(kept.iter().copied()).collect();
        let former = world.former_owner(shard, &others);
        let Some(new) = former.or_else(|| world.pick(shard, &others)) else { break };
        world.take(new, shard);
        kept.push(new);
        world.set_reason(shard, Reason::Copies);
    }
    world.shards[shard].replicas = kept;
}
