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
/// new owner.
fn remove_lost_holders(planner: &mut Planner, shard: usize) {
    let before = &planner.input.shards[shard];
    let held = &planner.shards[shard];
    let unknown = before.owner.is_some() && held.owner.is_none()
        || before.replicas.len() > held.replicas.len();
    if unknown {
        planner.set_reason(shard, Reason::Lost);
    }
    let (staying, lost): (Vec<usize>, Vec<usize>) =
        planner.shards[shard].replicas.iter().partition(|node| planner.may_keep_shards(**node));
    for node in lost {
        planner.give(node, shard);
        let leaving = planner.state(node) == super::NodeState::Leaving;
        planner.set_reason(shard, if leaving { Reason::Leaving } else { Reason::Lost });
    }
    planner.shards[shard].replicas = staying;
    if let Some(owner) = planner.shards[shard].owner
        && planner.state(owner) == super::NodeState::Dead
    {
        planner.give(owner, shard);
        planner.set_owner(shard, None);
        planner.set_reason(shard, Reason::Lost);
    }
}

fn find_owner(planner: &mut Planner, shard: usize) {
    let now = planner.shards[shard].owner;
    let pin = planner.input.shards[shard].pin.as_ref();
    let pin = pin.and_then(|pin| planner.number(pin));
    let pin = pin.filter(|pin| planner.is_active(*pin));
    let is_settled = match (now, pin) {
        (Some(now), Some(pin)) => now == pin,
        (Some(now), None) => planner.may_keep_shards(now),
        (None, _) => false,
    };
    if is_settled {
        return;
    }
    let replicas = planner.shards[shard].replicas.clone();
    let promoted = replicas.iter().copied().min_by_key(|node| (planner.ownership(*node), *node));
    let new = match pin {
        Some(pin) => Some(pin),
        None => {
            promoted.or_else(|| planner.pick_owner(shard, &now.into_iter().collect::<Vec<_>>()))
        }
    };
    // If no other node can take the shard, the leaving owner keeps it.
    let Some(new) = new else { return };
    if let Some(now) = now {
        planner.give(now, shard);
    }
    if replicas.contains(&new) {
        planner.shards[shard].replicas.retain(|replica| *replica != new);
    } else {
        planner.take(new, shard);
    }
    planner.set_owner(shard, Some(new));
    planner.set_reason(
        shard,
        match (now, pin) {
            (_, Some(_)) => Reason::Pinned,
            (Some(_), None) => Reason::Leaving,
            (None, None) => Reason::New,
        },
    );
}

fn find_replicas(planner: &mut Planner, shard: usize) {
    let Some(owner) = planner.shards[shard].owner else { return };
    // Surplus replicas are removed from the fullest nodes.
    let mut kept: Vec<usize> = Vec::new();
    let mut replicas = planner.shards[shard].replicas.clone();
    replicas.sort_by_key(|node| (planner.fullness(*node), *node));
    for replica in replicas {
        if kept.len() + 1 < planner.copies() && replica != owner && !kept.contains(&replica) {
            kept.push(replica);
        } else {
            planner.give(replica, shard);
            planner.set_reason(shard, Reason::Copies);
        }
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
