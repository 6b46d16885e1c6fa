//! Counters of events in the cluster: new owners, finished moves, elections.

use std::sync::Arc;

use aeterna_cluster::consensus::{RaftId, Status};
use aeterna_cluster::name::ShardId;
use aeterna_cluster::shard_map::ShardMap;

use super::Cluster;
use super::metrics::ClusterMetrics;

impl Cluster {
    /// Counts changes of the shard map and of the Raft group's leader, as this node sees them.
    pub(super) async fn count_changes(&self) {
        let mut maps = self.router.watch();
        let mut raft = self.consensus.watch_status();
        let mut map = Arc::clone(&maps.borrow_and_update());
        let mut leader = leader_of(&raft.borrow_and_update());
        loop {
            tokio::select! {
                Ok(()) = maps.changed() => {
                    let now = Arc::clone(&maps.borrow_and_update());
                    count(&map, &now, &self.metrics);
                    map = now;
                }
                Ok(()) = raft.changed() => {
                    let now = leader_of(&raft.borrow_and_update());
                    if now.is_some() && now != leader {
                        self.metrics.elected();
                        leader = now;
                    }
                }
                else => return std::future::pending().await,
            }
        }
    }
}

fn leader_of(status: &Status) -> Option<(u64, RaftId)> {
    status.leader.map(|leader| (status.term, leader))
}

fn count(before: &ShardMap, now: &ShardMap, metrics: &ClusterMetrics) {
    let is_same_group = before.incarnation() == now.incarnation();
    for (number, shard) in (0..).map(ShardId).zip(now.shards()) {
        let Some(was) = before.shard(number) else { continue };
        let changes = if is_same_group {
            shard.epoch.0.saturating_sub(was.epoch.0)
        } else {
            // A recovered Raft group skips epochs, so the difference of the epochs is not the
            // number of changes.
            u64::from(shard.epoch != was.epoch)
        };
        metrics.owners_changed(changes);
        if let Some(to) = &was.moving_to
            && shard.moving_to != was.moving_to
        {
            let is_owner = shard.owner.as_ref() == Some(to);
            metrics.move_ended(if is_owner { "done" } else { "given-up" });
        }
    }
}
