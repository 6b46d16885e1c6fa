//! Decides whether this node is fit to lead.

use super::Situation;
use crate::gossip::Liveness;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::supervisor) enum Fitness {
    Fit,
    /// The node gives its shards away if it leads, and leaves all else to a successor.
    Impaired,
    /// The node takes most voters for dead. If they follow it nevertheless, its gossip is broken, and its decisions would
    /// be wrong.
    Deaf,
    /// The heartbeats of most voters are late. They time out one by one, so the first death may be a sign of deafness too.
    Unsure,
    /// Another node has its vote. Elections would only raise its term, and depose the leader that next adds it.
    Replaced,
}

pub(in crate::supervisor) fn fitness(situation: &Situation) -> Fitness {
    let Situation { map, raft, peers, memory, .. } = *situation;
    // A former leader learns of its successor from the answers to its heartbeats.
    if !raft.leads && raft.is_replaced(peers, map.version()) {
        return Fitness::Replaced;
    }
    // During a change, the old and the new voters are listed together, so their majority means nothing.
    let Some(me) = raft.voters.get(&raft.id).filter(|_| !raft.changing) else {
        return Fitness::Fit;
    };
    let (mut dead, mut late, mut sound) = (0, 0, 0);
    for (id, voter) in raft.voters.iter().filter(|(id, _)| **id != raft.id) {
        let peer = peers.get(&voter.name);
        dead += usize::from(
            peer.map_or(memory.is_dead(&voter.name), |peer| peer.liveness == Liveness::Dead),
        );
        late += usize::from(peer.is_some_and(|peer| peer.alive() && peer.suspected));
        let votes =
            peer.is_some_and(|peer| peer.alive() && !peer.draining && peer.raft_id == Some(*id));
        sound += usize::from(votes && !memory.health.is_impaired(&voter.name));
    }
    if dead * 2 > raft.voters.len() {
        Fitness::Deaf
    } else if memory.health.is_impaired(&me.name) && sound * 2 > raft.voters.len() {
        // Without that majority, this node's log might be the only one that can win an election.
        Fitness::Impaired
    } else if (dead + late) * 2 > raft.voters.len() {
        Fitness::Unsure
    } else {
        Fitness::Fit
    }
}

/// Returns whether this node's own disk hangs. Each action would then wait for its timeout, and the gaps between the
/// observations would look like pauses, in which the node cannot find that it is impaired.
pub(super) fn has_hung_disk(situation: &Situation) -> bool {
    let Situation { raft, memory, .. } = situation;
    let own = raft.voters.get(&raft.id).and_then(|me| memory.reports.holdings.get(&me.name));
    own.is_some_and(|report| report.has_hung_disk)
}
