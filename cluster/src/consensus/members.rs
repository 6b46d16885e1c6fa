//! Changes the members of the Raft group. openraft uses joint consensus: a change needs a majority of both the old and
//! the new voters, so two separate majorities can never exist.

use std::collections::{BTreeMap, BTreeSet};

use openraft::ChangeMembers;

use super::limits::LAG_FOR_VOTE;
use super::types::{RaftId, RaftNode};
use super::{Consensus, ProposeError, write_error};

/// The current members, read from the group's task because metrics lag behind.
struct Members {
    /// The voters; during a change, the old set and then the new one.
    voters: Vec<BTreeSet<RaftId>>,
    nodes: BTreeMap<RaftId, RaftNode>,
}

impl Members {
    fn votes(&self, id: RaftId) -> bool {
        self.voters.iter().any(|voters| voters.contains(&id))
    }

    /// Returns the target set of voters: the new set during a change, otherwise the current set.
    fn wanted(&self) -> BTreeSet<RaftId> {
        self.voters.last().cloned().unwrap_or_default()
    }
}

impl Consensus {
    /// Adds a node as a learner. For an existing member, updates the node's address.
    pub async fn add_learner(&self, id: RaftId, node: RaftNode) -> Result<(), ProposeError> {
        let node = BTreeMap::from([(id, node)]);
        let known = self.members().await?.nodes;
        match known.get(&id) {
            Some(known) if *known == node[&id] => Ok(()),
            // Updating the address is safe: each message names its receiver's Raft id, so another member at that
            // address refuses it.
            Some(_) => self.change(ChangeMembers::SetNodes(node), true).await,
            None => self.change(ChangeMembers::AddNodes(node), true).await,
        }
    }

    /// Promotes learners that have nearly all of the log, and removes voters, in one atomic change. If the leader
    /// removes itself, another one is elected.
    pub async fn change_voters(
        &self,
        add: &BTreeSet<RaftId>,
        remove: &BTreeSet<RaftId>,
    ) -> Result<(), ProposeError> {
        let members = self.members().await?;
        for id in add {
            if !members.nodes.contains_key(id) {
                return Err(ProposeError::UnknownLearner(*id));
            }
            if !members.votes(*id) {
                self.check_caught_up(*id)?;
            }
        }
        let before = members.wanted();
        let wanted: BTreeSet<RaftId> =
            before.union(add).filter(|id| !remove.contains(id)).copied().collect();
        if wanted.is_empty() {
            let last = before.last().copied().unwrap_or(self.raft_id);
            return Err(ProposeError::LastVoter(last));
        }
        match members.voters.as_slice() {
            [voters] if *voters == wanted => Ok(()),
            _ => self.change(ChangeMembers::ReplaceAllVoters(wanted), false).await,
        }
    }

    /// Removes a voter or learner from the group. If the leader removes itself, another one is elected.
    pub async fn remove(&self, id: RaftId) -> Result<(), ProposeError> {
        let members = self.members().await?;
        if members.votes(id) {
            self.change_voters(&BTreeSet::new(), &BTreeSet::from([id])).await
        } else if members.nodes.contains_key(&id) {
            self.change(ChangeMembers::RemoveNodes(BTreeSet::from([id])), true).await
        } else {
            Ok(())
        }
    }

    /// Completes a change of the voters that was interrupted by the loss of its leader
    /// ([`Status::changing`](super::Status::changing)).
    pub async fn settle(&self) -> Result<(), ProposeError> {
        let members = self.members().await?;
        match members.voters.len() {
            0 | 1 => Ok(()),
            _ => self.change(ChangeMembers::ReplaceAllVoters(members.wanted()), true).await,
        }
    }

    /// Checks that a learner has answered this leader and has nearly all of the log.
    fn check_caught_up(&self, id: RaftId) -> Result<(), ProposeError> {
        let metrics = self.raft.metrics().borrow().clone();
        let Some(replication) = metrics.replication else {
            return Err(ProposeError::NotLeader { leader: self.status().leader_node });
        };
        let log = metrics.last_log_index.map_or(0, |last| last + 1);
        let has = replication.get(&id).copied().flatten().map(|last| last.index + 1);
        let behind = log.saturating_sub(has.unwrap_or(0));
        match has {
            Some(_) if behind <= LAG_FOR_VOTE => Ok(()),
            _ => Err(ProposeError::Behind { id, behind }),
        }
    }

    /// Returns the current members. Fails on a leader that the group has removed: openraft lets such a node lead
    /// briefly, but it must not change the members.
    async fn members(&self) -> Result<Members, ProposeError> {
        let found = self.raft.with_raft_state(|state| {
            let membership = state.membership_state.effective().membership();
            let nodes = membership.nodes().map(|(id, node)| (*id, node.clone()));
            Members { voters: membership.get_joint_config().clone(), nodes: nodes.collect() }
        });
        let found = self.in_time(found).await?;
        let found: Members = found.map_err(|error| ProposeError::Stopped(error.to_string()))?;
        if found.nodes.contains_key(&self.raft_id) {
            Ok(found)
        } else {
            Err(ProposeError::NotLeader { leader: None })
        }
    }

    async fn change(
        &self,
        change: ChangeMembers<RaftId, RaftNode>,
        retain: bool,
    ) -> Result<(), ProposeError> {
        let changed = self.in_time(self.raft.change_membership(change, retain)).await?;
        changed.map(drop).map_err(write_error)
    }
}
