//! Tells a node that is cut off that the others go on without it.
//!
//! Gossip looks the same to such a node as to the last survivor, which must stay ready. So a leader with a majority
//! keeps marking the rows of dead and impaired nodes in the database. Only a change of the mark counts, since the
//! clocks may differ. A node that starts with another cluster key need not wait for that: it refuses the others' packets.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aeterna_cluster::gossip::Liveness;
use aeterna_cluster::name::NodeName;
use aeterna_repo::catalog::{CatalogError, without_waiting};

use super::Cluster;

/// How long a mark holds. It outlasts an election among the other nodes.
const MARK_HOLDS: Duration = Duration::from_secs(15);

impl Cluster {
    pub(super) fn is_excluded(&self) -> bool {
        self.is_marked.load(Ordering::Acquire) && self.lacks_contact()
            || self.reaches_nothing()
            || self.has_started_with_other_key()
    }

    /// Both sides refuse each other's packets, and anyone can forge such packets. So a node that has heard another one
    /// with its key, such as the last survivor of a cluster, does not give way.
    fn has_started_with_other_key(&self) -> bool {
        let is_new = || {
            if self.has_map() {
                self.is_cut_off() && !self.has_heard_others.load(Ordering::Acquire)
            } else {
                !self.reads_without_map()
            }
        };
        self.key_mismatch().is_some() && is_new()
    }

    /// Names the nodes that gossip with another cluster key, if there are any.
    pub(super) fn other_keys(&self) -> Option<String> {
        let from = Vec::from_iter(self.membership.other_keys().iter().map(ToString::to_string));
        (!from.is_empty()).then(|| {
            format!(
                "{} and the nodes that gossip from {} have different cluster keys; give all nodes the same key in \
                 `cluster.key_file`",
                self.name,
                from.join(", ")
            )
        })
    }

    /// Like [`Self::other_keys`], if that may be why this node hears no leader.
    pub(super) fn key_mismatch(&self) -> Option<String> {
        let mismatch = self.other_keys()?;
        if self.hears_leader() { None } else { Some(mismatch) }
    }

    fn lacks_contact(&self) -> bool {
        self.checks.has_failed_calls() || !self.hears_leader()
    }

    pub(super) fn hears_leader(&self) -> bool {
        self.peers().values().any(|peer| peer.alive() && peer.facts.group.leads)
    }

    /// Returns whether nodes that this one does not hear may have a leader, and thus a newer shard map.
    pub fn may_be_in_minority(&self) -> bool {
        !self.hears_leader() && !self.dead_members().is_empty()
    }

    /// It is less likely that several nodes and the database have failed together than that this node's network has.
    fn reaches_nothing(&self) -> bool {
        !self.manager.catalog().is_available() && self.is_cut_off() && self.dead_members().len() > 1
    }

    /// Returns the members that are silent without having announced it.
    pub(super) fn dead_members(&self) -> Vec<NodeName> {
        let map = self.map();
        let peers = self.peers();
        let dead = map.members().iter().filter(|(name, member)| {
            !member.leaving && peers.get(*name).is_none_or(|peer| peer.liveness == Liveness::Dead)
        });
        dead.map(|(name, _)| name.clone()).collect()
    }

    /// Writes the marks while this node leads, and reads its own while it lacks contact.
    pub(super) async fn track_exclusions(&self) {
        let mut last_mark: Option<i64> = None;
        let mut marked_at: Option<Instant> = None;
        loop {
            tokio::time::sleep(self.check_interval).await;
            let hears_others = self.peers().keys().any(|name| *name != self.name);
            self.has_heard_others.fetch_or(hears_others, Ordering::AcqRel);
            if let Err(error) = without_waiting(self.mark_others()).await {
                tracing::debug!(%error, "cannot mark the dead and impaired nodes");
            }
            if self.lacks_contact() {
                let catalog = self.manager.catalog();
                match without_waiting(catalog.node_excluded_at(self.name.as_str())).await {
                    Ok(mark) => {
                        let is_new = last_mark.replace(mark).is_some_and(|last| last != mark);
                        marked_at = is_new.then(Instant::now).or(marked_at);
                    }
                    Err(error) => tracing::debug!(%error, "cannot read this node's mark"),
                }
            } else if marked_at.is_none() {
                last_mark = None;
            }
            marked_at.take_if(|at| at.elapsed() >= MARK_HOLDS);
            self.supervisor.set_excluded(marked_at.is_some() && !self.hears_leader());
            if !self.is_marked.swap(marked_at.is_some(), Ordering::AcqRel) && marked_at.is_some() {
                tracing::warn!("the other nodes go on without this one, so it is not ready");
            }
        }
    }

    async fn mark_others(&self) -> Result<(), CatalogError> {
        let status = self.consensus.status();
        if !self.leads(&status) {
            return Ok(());
        }
        let mut excluded = self.dead_members();
        let heard = status.voters.values().filter(|voter| !excluded.contains(&voter.name)).count();
        // It is this node's gossip that fails.
        if heard * 2 <= status.voters.len() {
            return Ok(());
        }
        excluded.extend(self.supervisor.impaired().into_keys());
        for name in &excluded {
            self.manager.catalog().exclude_node(name.as_str()).await?;
        }
        Ok(())
    }
}
