//! Lifecycle of a shard on a node of a cluster: takeover, copying, upload, handover and release.
//!
//! This module decides which content a shard's folder may hold, and when the shard may be searched,
//! written and uploaded. A [`ShardBackend`] provides the content: real indexes in the repository
//! manager, models of them in the simulation.

mod backend;
mod copies;
mod folder;
mod lifecycle;
pub mod mistakes;
mod registry;
mod uploads;

pub use self::backend::{Exchange, ShardBackend, ShardEvent};
pub use self::copies::{CopyStatus, follow};
pub use self::folder::ShardPaths;
pub(crate) use self::folder::remove_leftovers;
pub use self::lifecycle::{activate, hand_over, release, replicate};
pub use self::registry::{
    Activated, SearchedCopy, ShardHandle, ShardSource, ShardState, ShardStatus, Shards,
};
pub use self::uploads::upload;

#[doc(hidden)]
pub use crate::compat::shards::*;
