#![allow(clippy::unwrap_used, clippy::expect_used)]

mod consensus;
mod gossip;
mod peers;
mod placement;
mod services;
mod shard_map;
mod supervisor;
