//! Lifecycle of a shard on a node of a cluster: takeover, copying, upload, handover, release and deletion.
//!
//! This module decides which content a shard's folder may hold, and when the shard may be searched,
//! written and uploaded. A [`ShardBackend`] provides the content: real indexes in the repository
//! manager, models of them in the simulation.

mod backend;
mod changes;
mod copies;
mod copy_state;
mod discard;
mod disk_copy;
mod folder;
mod handle;
mod handover;
mod lifecycle;
pub mod mistakes;
mod registry;
mod report;
mod restoring;
mod state;
mod table;
mod turns;
mod uploads;

pub use self::backend::{Exchange, ShardBackend, ShardEvent};
pub use self::changes::Rounds;
pub(crate) use self::copies::catch_up;
pub use self::copies::follow;
pub use self::copy_state::{CopyStatus, NewestUpload};
pub use self::discard::discard;
pub use self::folder::ShardPaths;
pub(crate) use self::folder::remove_leftovers;
pub use self::handle::ShardHandle;
pub use self::handover::hand_over;
pub use self::lifecycle::{activate, release, replicate, stand_in};
pub(crate) use self::registry::MAX_BEHIND;
pub use self::registry::Shards;
pub use self::report::DiskReport;
pub use self::state::{Activated, SearchedCopy, ShardSource, ShardState, ShardStatus};
pub use self::table::{CopyEntry, ShardEntry};
pub use self::uploads::upload;
pub(crate) use self::uploads::{repair_and_collect, upload_now};
