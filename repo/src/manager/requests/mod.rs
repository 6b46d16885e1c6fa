//! What callers ask the manager to list and change.

mod archives;
mod companions;
mod credentials;
pub(super) mod exclusions;
pub(super) mod folders;
mod hidden;
pub(super) mod namesakes;
pub(super) mod operations;
mod shard_backend;
mod shards;
mod statistics;
pub(super) mod update;
