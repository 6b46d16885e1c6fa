use crate::shard_map::MAX_MAP_BYTES;

/// Size limit of a message between nodes, below gRPC's default limit of 4 MiB.
pub const MAX_MESSAGE_BYTES: usize = 3 << 20;
/// Size limit of an encoded command: about ten thousand assignments.
pub const MAX_COMMAND_BYTES: usize = 1 << 20;
/// Size limit of a log entry: a command and openraft's metadata.
pub(crate) const MAX_ENTRY_BYTES: usize = MAX_COMMAND_BYTES + (256 << 10);
/// Maximum size of the entries in one message, unless a single entry is larger.
pub(crate) const MAX_APPEND_BYTES: usize = 1 << 20;
pub(crate) const MAX_APPEND_ENTRIES: u64 = 256;
/// Size limit of a snapshot: a map and its metadata.
pub(crate) const MAX_SNAPSHOT_BYTES: usize = MAX_MAP_BYTES + (1 << 10);
/// Size of the chunks in which a snapshot is sent.
pub(crate) const SNAPSHOT_CHUNK_BYTES: u64 = 1 << 20;
/// Number of committed entries between snapshots.
pub(crate) const SNAPSHOT_EVERY: u64 = 512;
/// Number of entries that are kept before the snapshot, for followers that are a little behind.
pub(crate) const LOG_KEPT: u64 = 256;
/// A follower that lacks more entries than this gets the snapshot instead of the log.
pub(crate) const LAG_FOR_SNAPSHOT: u64 = 2 * SNAPSHOT_EVERY;
/// Number of entries that a learner may lack when it becomes a voter.
pub(crate) const LAG_FOR_VOTE: u64 = 64;
/// Number of a leader's messages that may wait for this member's disk.
pub(crate) const MAX_PENDING_APPENDS: usize = 64;
