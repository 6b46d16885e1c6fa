use std::fmt;
use std::io::Cursor;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::name::NodeName;
use crate::shard_map::{Command, Outcome};

/// The id of a member of the Raft group. It belongs to a disk, not to a node's name: after the loss of its disk, a node
/// gets a new id, because the votes under the old id are forgotten.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct RaftId(pub u64);

impl RaftId {
    /// Returns a random id below 2⁵³, so that programs that read JSON numbers as floating point get it exactly.
    pub fn random() -> Self {
        // The lower 62 bits of a version 4 UUID are random (RFC 9562, 5.4).
        let (_, random) = Uuid::new_v4().as_u64_pair();
        Self((random & ((1 << 53) - 1)).max(1))
    }
}

impl From<u64> for RaftId {
    fn from(id: u64) -> Self {
        Self(id)
    }
}

impl fmt::Display for RaftId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[display("{name} ({address})")]
pub struct RaftNode {
    pub name: NodeName,
    /// gRPC address, `host:port`.
    pub address: String,
}

impl Default for RaftNode {
    /// A placeholder; openraft requires a default.
    fn default() -> Self {
        Self { name: NodeName::unknown(), address: String::new() }
    }
}

/// The payload of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Creates the map with the cluster id and the number of shards that were claimed in cold storage. Changes nothing
    /// if there already is a map.
    Create {
        cluster: Uuid,
        shards: u32,
    },
    Change(Command),
}

openraft::declare_raft_types!(
    /// openraft's type parameters.
    pub(crate) Types:
        D = Request,
        R = Outcome,
        NodeId = RaftId,
        Node = RaftNode,
        SnapshotData = Cursor<Vec<u8>>,
);

pub(crate) type LogId = openraft::LogId<RaftId>;
pub(crate) type Vote = openraft::Vote<RaftId>;
pub(crate) type Entry = openraft::Entry<Types>;
pub(crate) type Membership = openraft::StoredMembership<RaftId, RaftNode>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<RaftId, RaftNode>;
pub(crate) type StorageError = openraft::StorageError<RaftId>;
pub(crate) type StorageIOError = openraft::StorageIOError<RaftId>;
pub(crate) type Raft = openraft::Raft<Types>;
pub(crate) type Metrics = openraft::RaftMetrics<RaftId, RaftNode>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_differ_and_are_exact_in_floating_point() {
        let ids: std::collections::BTreeSet<RaftId> = (0..1000).map(|_| RaftId::random()).collect();
        assert_eq!(ids.len(), 1000);
        assert!(ids.iter().all(|id| id.0 > 0 && id.0 as f64 as u64 == id.0));
        assert_eq!(ids.iter().fold(0, |bits, id| bits | id.0), (1 << 53) - 1);
    }
}
