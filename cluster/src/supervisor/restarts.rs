//! Tells a node that restarts from one that an operator drains, or that has lost its disk.
//!
//! The map marks both a stopping and a drained node as leaving. Only gossip shows that a node is stopping, and it may
//! arrive after the mark. So a leaving node counts as restarting until it has evidently gone on running.

use std::time::Duration;

use super::rules::Rules;
use super::view::PeerView;
use crate::consensus::RaftId;
use crate::shard_map::Member;

#[derive(Clone, Debug, Default)]
pub(super) struct Intent {
    disk: Option<RaftId>,
    /// The last generation of the node that this leader has seen as a member that stays.
    stayed_in: Option<u64>,
    /// Since when the node has been running, and not stopping, with the leaving mark.
    marked_since: Option<Duration>,
    /// Whether an operator has drained the node. This holds until the mark is cleared, also if the node stops.
    pub is_drained: bool,
    /// Whether the node has nothing to take back: it has come with another disk, or its drain was undone.
    pub starts_afresh: bool,
}

impl Intent {
    pub(super) fn observe(
        &mut self,
        (member, peer): (&Member, Option<&PeerView>),
        leads: bool,
        now: Duration,
        rules: &Rules,
    ) {
        self.is_drained &= member.leaving;
        let Some(peer) = peer.filter(|peer| peer.alive() && !peer.draining) else {
            (self.marked_since, self.starts_afresh) = (None, false);
            return;
        };
        if let Some(disk) = peer.raft_id {
            self.starts_afresh |= self.disk.replace(disk).is_some_and(|before| before != disk);
        }
        // The map of any other node may be old.
        if !leads {
            self.marked_since = None;
            return;
        }
        let has_stayed = self.stayed_in == Some(peer.generation);
        if member.leaving {
            // A node that was not seen without the mark may have just started, and needs time to rejoin.
            let patience = if has_stayed { rules.departure_grace * 2 } else { rules.return_grace };
            self.is_drained |=
                now.saturating_sub(*self.marked_since.get_or_insert(now)) >= patience;
        } else {
            self.starts_afresh |= self.marked_since.take().is_some() && has_stayed;
            self.stayed_in = Some(peer.generation);
        }
    }
}
