//! The messages between members of the Raft group.
//!
//! Each message names its cluster and its receiver's Raft id, because addresses can pass to other nodes.

use openraft::Vote as RaftVote;
use openraft::error::SnapshotMismatch;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::types::{RaftId, SnapshotMeta, Types};

/// Message kind for log entries and heartbeats (Raft's `AppendEntries`).
pub(crate) const APPEND: &str = "append";
/// Message kind for a candidate's request for a vote (`RequestVote`).
pub(crate) const VOTE: &str = "vote";
/// Message kind for a chunk of a snapshot (`InstallSnapshot`).
pub(crate) const SNAPSHOT: &str = "snapshot";

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Envelope<T> {
    pub cluster: Uuid,
    /// How often the group has been recreated. Messages from earlier incarnations are refused.
    #[serde(default, skip_serializing_if = "is_first")]
    pub incarnation: u32,
    pub from: RaftId,
    pub to: RaftId,
    pub body: T,
}

pub(crate) fn is_first(incarnation: &u32) -> bool {
    *incarnation == 0
}

pub(crate) type Append = AppendEntriesRequest<Types>;
pub(crate) type AppendAnswer = AppendEntriesResponse<RaftId>;
pub(crate) type Ballot = VoteRequest<RaftId>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BallotAnswer {
    Vote(VoteResponse<RaftId>),
    /// The responder is the leader, recently confirmed by a majority, and the candidate is not a member of the group.
    NotMember,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Chunk {
    pub vote: RaftVote<RaftId>,
    pub meta: SnapshotMeta,
    pub offset: u64,
    #[serde(with = "base64_text")]
    pub data: Vec<u8>,
    pub done: bool,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ChunkAnswer {
    /// The chunk was accepted, or the sender no longer leads.
    Vote(RaftVote<RaftId>),
    /// Earlier chunks are missing, so the sender has to start again.
    Again(SnapshotMismatch),
}

impl From<InstallSnapshotRequest<Types>> for Chunk {
    fn from(request: InstallSnapshotRequest<Types>) -> Self {
        let InstallSnapshotRequest { vote, meta, offset, data, done } = request;
        Self { vote, meta, offset, data, done }
    }
}

impl From<Chunk> for InstallSnapshotRequest<Types> {
    fn from(chunk: Chunk) -> Self {
        let Chunk { vote, meta, offset, data, done } = chunk;
        Self { vote, meta, offset, data, done }
    }
}

mod base64_text {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use serde::{Deserialize, Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(bytes))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<u8>, D::Error> {
        let text = String::deserialize(deserializer)?;
        STANDARD.decode(text).map_err(de::Error::custom)
    }
}
