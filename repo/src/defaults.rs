//! Defaults of [`crate::ClusterShards`] that the server's settings need before cold storage is open.

pub const PART_BYTES: u64 = 4 << 30;
pub const FOLLOW_EVERY_MS: u64 = 1000;
