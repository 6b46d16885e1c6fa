//! Decides which node of a cluster owns which shard, and keeps every node informed of it.
//!
//! The crate depends neither on git nor on the index nor on HTTP. Its layers, lowest first: [`name`] (names of nodes
//! and shards), [`shard_map`] (the owner of each shard, and the commands that change it), [`codec`] (serialisation),
//! [`placement`] (which node should own a shard), [`gossip`] (which nodes are alive), [`consensus`] (agreement on the
//! shard map), [`peers`] (calls between nodes), [`router`] (which node to ask for a shard), [`supervisor`] (the tasks
//! that act on all this).

pub mod codec;
mod compat;
pub mod consensus;
#[cfg(any(fuzzing, test))]
pub mod fuzzing;
pub mod gossip;
pub mod name;
pub mod peers;
pub mod placement;
pub mod router;
pub mod shard_map;
pub mod supervisor;
