//! Aliases for renamed public items. Each module here is re-exported by the module of the same name, so the former
//! paths still resolve.

use std::collections::BTreeMap;
use std::time::Duration;

use uuid::Uuid;

use crate::consensus::{Consensus, ConsensusError, DiskContents, RaftDisk, RaftId, RaftNode};
use crate::name::{Epoch, ShardId};
use crate::router::Router;
use crate::shard_map::ShardMap;
use crate::supervisor::Supervisor;

pub mod consensus {
    pub use crate::consensus::{DiskContents as Remains, DiskScheduler as Pace};
}

pub mod gossip {
    pub use crate::gossip::RestoreProgress as Restoring;
}

pub mod peers {
    pub use crate::peers::ControlService as Answers;
}

pub mod placement {
    pub use crate::placement::NodeState as State;
}

pub mod supervisor {
    pub use crate::supervisor::{
        ActiveStep as Doing, DrainReport as Drained, HostedShard as Held, HostedState as HeldState,
        RebalancePlan as Balance, RebalanceReport as Rebalanced, SupervisorParts as Parts,
    };

    pub mod follow {
        pub use crate::supervisor::steps::{
            LocalShards as Holding, Step, closing_steps, next_steps,
        };
    }

    pub mod memory {
        pub use crate::supervisor::observations::Observations as Memory;
    }
}

impl Consensus {
    pub fn has_a_past(&self) -> bool {
        self.has_been_member()
    }
}

impl RaftDisk {
    pub async fn remains(
        &self,
        cluster: Uuid,
        shards: u32,
    ) -> Result<Option<DiskContents>, ConsensusError> {
        self.contents(cluster, shards).await
    }

    pub async fn make_anew(
        self,
        node: RaftNode,
        incarnation: u32,
        map: ShardMap,
        contents: Option<&DiskContents>,
    ) -> Result<RaftId, ConsensusError> {
        self.recreate(node, incarnation, map, contents).await
    }

    pub async fn make_anew_on(
        self,
        other: Self,
        node: RaftNode,
        incarnation: u32,
        map: ShardMap,
        contents: Option<&DiskContents>,
    ) -> Result<RaftId, ConsensusError> {
        self.recreate_on(other, node, incarnation, map, contents).await
    }
}

impl Router {
    pub fn unattended_for(&self) -> Duration {
        self.time_since_map_check()
    }

    pub fn newest_heard_of(&self) -> u64 {
        self.newest_gossiped_version()
    }
}

impl ShardMap {
    pub fn made_anew(self, incarnation: u32, known: &BTreeMap<ShardId, Epoch>) -> Self {
        self.recreated(incarnation, known)
    }
}

impl Supervisor {
    pub async fn leave_name(&self) {
        self.release_name().await;
    }
}
