//! Defaults that the server's settings share with the configuration types of this crate.

pub const DATABASE_CONNECTIONS: u32 = 8;
pub const SHARDS: u32 = 16;
pub const WORKERS: usize = 2;
pub const DISK_CRITICAL_PERCENT: u64 = 98;
pub const MAX_REVISIONS: usize = 10_000;
pub const HISTORY_COMMITS: u64 = 2_000_000;
pub const ATTEMPTS: u32 = 8;
pub const FETCH_TIMEOUT_SECONDS: u64 = 2 * 3600;
pub const CONNECT_TIMEOUT_SECONDS: u64 = 20;
pub const STALL_TIMEOUT_SECONDS: u64 = 60;
pub const MAX_REPOSITORY_BYTES: u64 = 64 << 30;
pub const MAX_FILES: usize = 5_000_000;
pub const MAX_FILE_RESPONSE_BYTES: u64 = 32 << 20;
pub const PART_BYTES: u64 = 4 << 30;
pub const FOLLOW_EVERY_MS: u64 = 1000;
pub const COLD_CALL_TIMEOUT_SECONDS: u64 = 30;
