//! Catalog, git mirrors, indexing jobs and cold storage of repositories.
//!
//! The crate does not depend on HTTP, gossip or Raft. Git URLs, refs, paths and objects are hostile
//! input everywhere in it: no hook, filter or configured command of a repository is ever run.

mod blocking;
mod failpoint;

pub mod catalog;
pub mod cold_storage;
pub mod collection;
mod compat;
pub mod config;
pub mod defaults;
mod disk;
pub mod error;
pub mod git;
pub mod leftovers;
mod license;
pub mod manager;
pub mod repository;
mod secrets;
pub mod shards;
mod spans;
mod stage;

pub use config::{ClusterShards, DatabaseUrl, GitConfig, ManagerConfig, Observer, RetryConfig};
pub use disk::{DiskProbe, DiskSpace};
pub use error::{ManagerError, is_disk_full};
pub use manager::{
    ACCOUNT_BRANCHES, Activated, AddRepository, Added, CopyStatus, DOCUMENTS, DocumentSink,
    DocumentSource, Documents, FileContent, ForgeFacts, Health, ISSUE_BRANCHES, IdleDays,
    ListFilter, NewUrl, NotIndexed, Operations, PartPlacer, Pause, RemoteAccess, RemoteCall,
    RemoteObserver, RepoManager, RestoredMirrors, SearchedCopy, ShardSource, ShardState,
    ShardStatus, TreeEntry, TreeKind, Wiki,
};
pub use repository::{
    DEFAULT_TENANT, Event, EventKind, PartOfRepository, Phase, Progress, Readiness, Repository,
    Revision, State, UnknownState,
};
pub use secrets::mask_password;
pub use stage::{Stage, UnknownStage};

#[doc(hidden)]
pub use compat::manager::*;
