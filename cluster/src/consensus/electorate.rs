//! The Raft voters whose agreement is needed to commit a change.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::types::{Metrics, RaftId};

/// The voters, as set by one log entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Electorate {
    /// Index of the log entry that set the voters. Of two electorates, the one with the higher index is newer.
    pub since: u64,
    /// The voters; during a change, the old set and the new one. A majority of each has to agree.
    pub sets: Vec<BTreeSet<RaftId>>,
    /// Whether that log entry is committed and no change of the voters is in progress.
    pub is_settled: bool,
}

impl Electorate {
    pub(super) fn new(metrics: &Metrics) -> Self {
        let stored = &metrics.membership_config;
        let sets = stored.membership().get_joint_config().clone();
        let since = stored.log_id().as_ref();
        let is_committed = since.is_some() && metrics.last_applied.as_ref() >= since;
        Self {
            since: since.map_or(0, |id| id.index),
            is_settled: is_committed && sets.len() == 1,
            sets,
        }
    }

    /// Returns whether the group can decide without `leaving`, if only the members for which `stays` is true remain.
    pub(crate) fn can_spare(&self, leaving: RaftId, stays: impl Fn(RaftId) -> bool) -> bool {
        self.sets.iter().filter(|voters| voters.contains(&leaving)).all(|voters| {
            voters.iter().filter(|id| **id != leaving && stays(**id)).count() * 2 > voters.len()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_is_spared_when_a_majority_of_each_set_stays() {
        let set = |ids: &[u64]| ids.iter().copied().map(RaftId).collect::<BTreeSet<_>>();
        for (sets, staying, can_spare) in [
            (vec![set(&[1, 2, 3])], vec![2, 3], true),
            (vec![set(&[1, 2, 3])], vec![2], false),
            (vec![set(&[1])], vec![2, 3], false),
            (vec![set(&[2, 3, 4])], vec![], true),
            // During a change, the old voters are still needed.
            (vec![set(&[1, 2, 3]), set(&[3, 4, 5])], vec![3, 4, 5], false),
            (vec![set(&[1, 2, 3]), set(&[3, 4, 5])], vec![2, 3, 4], true),
        ] {
            let electorate = Electorate { since: 1, sets, is_settled: true };
            let spared = electorate.can_spare(RaftId(1), |id| staying.contains(&id.0));
            assert_eq!(spared, can_spare, "{electorate:?}: {staying:?}");
        }
    }
}
