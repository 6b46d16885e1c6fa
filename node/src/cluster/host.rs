//! Connects the cluster's supervisor with the shards in this node's `RepoManager`.

use std::sync::Arc;
use std::time::Instant;

use aeterna_cluster::name::{Epoch, ShardId};
use aeterna_cluster::supervisor::{HostError, HostedShard, HostedState, ShardHost};
use aeterna_repo::{ManagerError, RepoManager, ShardSource, ShardState};
use async_trait::async_trait;

use super::metrics::ClusterMetrics;

pub struct Host {
    manager: Arc<RepoManager>,
    metrics: Arc<ClusterMetrics>,
}

impl Host {
    pub fn new(manager: Arc<RepoManager>, metrics: Arc<ClusterMetrics>) -> Self {
        Self { manager, metrics }
    }
}

fn host_error(shard: ShardId, epoch: Epoch, error: &ManagerError) -> HostError {
    match error.is_fenced() {
        // A later epoch exists, but its number is unknown until the next shard map arrives. Assume
        // the next epoch.
        true => HostError::Fenced { shard, by: epoch.next() },
        false => HostError::Failed(error.to_string()),
    }
}

fn source(source: ShardSource) -> &'static str {
    match source {
        ShardSource::Local => "local",
        ShardSource::ColdStorage => "cold-storage",
        ShardSource::Empty => "empty",
    }
}

#[async_trait]
impl ShardHost for Host {
    async fn activate(&self, shard: ShardId, epoch: Epoch) -> Result<(), HostError> {
        let started = Instant::now();
        let quiet = Arc::new(|_, _| {});
        let activated = self.manager.activate_shard(shard.0, epoch.0, quiet).await;
        match activated {
            Ok(activated) => {
                // A shard that waits for the catalog is activated again later. Its restore must be
                // counted only once.
                if !activated.awaits_catalog || activated.bytes > 0 {
                    let source = source(activated.source);
                    self.metrics.restored(source, activated.bytes, started.elapsed());
                }
                match activated.awaits_catalog {
                    true => Err(HostError::Waits("for the database to answer".to_owned())),
                    false => Ok(()),
                }
            }
            Err(error) => {
                self.metrics.restore_failed();
                Err(host_error(shard, epoch, &error))
            }
        }
    }

    async fn replicate(&self, shard: ShardId, epoch: Epoch) -> Result<(), HostError> {
        let quiet = Arc::new(|_, _| {});
        let replicated = self.manager.replicate_shard(shard.0, epoch.0, quiet).await;
        replicated.map_err(|error| HostError::Failed(error.to_string()))
    }

    async fn hand_over(&self, shard: ShardId) -> Result<(), HostError> {
        let handed_over = self.manager.hand_over_shard(shard.0).await;
        handed_over.map_err(|error| HostError::Failed(error.to_string()))
    }

    async fn release(&self, shard: ShardId, upload: bool) -> Result<(), HostError> {
        let released = self.manager.release_shard(shard.0, upload).await;
        released.map_err(|error| HostError::Failed(error.to_string()))
    }

    fn held(&self) -> Vec<HostedShard> {
        let held = self.manager.shard_states().into_iter().map(|held| HostedShard {
            shard: ShardId(held.shard),
            epoch: Epoch(held.epoch),
            state: match held.state {
                ShardState::Restoring { .. } => HostedState::Opening,
                ShardState::Serving => HostedState::Serving,
                ShardState::HandedOver => HostedState::HandedOver,
                ShardState::Replica => HostedState::Replica,
                ShardState::Releasing => HostedState::Closing,
                ShardState::Failed { .. } => HostedState::Failed,
            },
            bytes: held.bytes,
        });
        held.collect()
    }
}
