//! Cold storage: an object store that outlives all nodes.
//!
//! Each shard has immutable files, and manifests that list them. A manifest is created by a conditional write at a
//! position above all earlier manifests, so two writers cannot get the same position. A shard's new owner writes the
//! next manifest under its epoch. If a former owner keeps writing, it finds that manifest, and its writes have no
//! effect. File keys contain the content's hash, so no object is ever overwritten with different content.
//!
//! - [`ColdStorage`] is the store that a [`ColdStorageConfig`] names: a folder, S3, Google Cloud Storage or Azure.
//! - [`ShardFence`] is the permission to write one shard.
//! - [`ColdManifest`] lists the files of a shard at one moment.
//!
//! A node that takes over a shard fences it, restores the fence's content, and uploads after each change.
//! `aeterna_repo` exports this crate as its module `cold_storage`.
//!
//! ```
//! use std::fs;
//! use std::sync::Arc;
//!
//! use aeterna_repo_storage::{ColdProgress, ColdStorage, ColdStorageConfig};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let (bucket, old, new) = (tempfile::tempdir()?, tempfile::tempdir()?, tempfile::tempdir()?);
//! let storage = ColdStorage::open(ColdStorageConfig::Local { folder: bucket.path().to_owned() }, Default::default())?;
//! let progress: ColdProgress = Arc::new(|_done, _total| {});
//!
//! // The owner of shard 0 under epoch 1 uploads a file.
//! let mut fence = storage.fence(0, 1).await?;
//! fs::write(old.path().join("segment"), "content")?;
//! storage.upload(&mut fence, old.path(), 1, progress.clone()).await?;
//!
//! // The next owner finds it, and the former one can write no more.
//! let manifest = storage.fence(0, 2).await?.content.ok_or("nothing was uploaded")?;
//! storage.restore(&manifest, new.path(), progress.clone()).await?;
//! assert_eq!(fs::read_to_string(new.path().join("segment"))?, "content");
//! let refused = storage.upload(&mut fence, old.path(), 2, progress).await;
//! assert!(refused.is_err_and(|error| error.is_fenced()));
//! # Ok(())
//! # }
//! ```

mod archive;
mod audit;
mod backups;
mod bandwidth;
mod buffers;
mod calls;
mod checksums;
mod claim;
mod conditional_writes;
mod config;
mod counters;
mod credentials;
mod document;
mod error;
mod fence;
mod garbage;
mod http;
mod import;
mod key_files;
mod layout;
mod ledger;
mod losses;
mod manifest;
mod mirror;
#[cfg(feature = "mistakes")]
mod mistakes;
mod multipart;
mod open;
mod priority;
mod probe;
mod range_set;
mod recovery;
mod restore;
mod roll_call;
mod sparse_file;
mod sparse_restore;
mod upload;
mod verify;

use std::sync::Arc;

use aeterna_macros::SendSync;
use object_store::ObjectStore;

pub use self::audit::{Audit, AuditProgress, ScopeGarbage};
pub use self::backups::{LastBackup, LastBackups};
pub use self::claim::ClusterClaim;
pub use self::config::{ColdLimits, ColdStorageConfig};
pub use self::counters::{ColdAction, ColdCounts, ColdFailure, ColdOutcome};
pub use self::credentials::ColdCredentials;
pub use self::error::ColdError;
pub use self::fence::ShardFence;
pub use self::garbage::CollectedGarbage;
pub use self::layout::{ManifestScope, Position};
pub use self::manifest::{ColdFile, ColdManifest};
#[cfg(feature = "mistakes")]
pub use self::mistakes::let_former_owners_upload;
pub use self::probe::ColdProbe;
pub use self::recovery::Recovery;
pub use self::verify::{AuditProblem, Depth, Garbage, Verification};

use self::calls::{Calls, Store};

// For the manager only.
pub use self::{
    archive::{ArchiveManifest, BUNDLE},
    layout::{archives_folder, is_mirror_folder},
    losses::StoredFiles,
    restore::{empty_folder, sync_files, sync_folder},
    roll_call::RunningNode,
    sparse_restore::SparseRestore,
    upload::LocalFile,
};

/// Receives the finished and the total number of bytes.
pub type ColdProgress = Arc<dyn Fn(u64, u64) + Send + Sync>;

#[derive(Debug, SendSync)]
pub struct ColdStorage {
    calls: Arc<Calls>,
}

impl ColdStorage {
    /// Opens the cold storage of a server without a cluster. Does not connect yet.
    pub fn open(config: ColdStorageConfig, limits: ColdLimits) -> Result<Self, ColdError> {
        Self::open_as(&config, false, limits)
    }

    /// Opens the cold storage of a cluster. Nothing is written before
    /// [`ColdStorage::check_conditions`] has succeeded; the first write runs the check if
    /// necessary.
    pub fn open_shared(config: &ColdStorageConfig, limits: ColdLimits) -> Result<Self, ColdError> {
        Self::open_as(config, true, limits)
    }

    fn open_as(
        config: &ColdStorageConfig,
        is_shared: bool,
        limits: ColdLimits,
    ) -> Result<Self, ColdError> {
        let (store, prefix) = open::store(config, &limits)?;
        Ok(Self { calls: Arc::new(Calls::new(store, &prefix, is_shared, limits)?) })
    }

    /// Wraps an existing object store, so that tests can inject faults.
    pub fn over(
        store: Arc<dyn ObjectStore>,
        prefix: &str,
        limits: ColdLimits,
    ) -> Result<Self, ColdError> {
        let shown = store.to_string();
        let store = Store { shown, objects: store, multipart: None, folder: None };
        Ok(Self { calls: Arc::new(Calls::new(store, prefix, false, limits)?) })
    }

    pub fn counts(&self) -> ColdCounts {
        self.calls.counters.read()
    }

    /// Returns the bytes that were fetched ahead of downloads, for searches of shards that were being restored.
    pub fn fetched_for_searches(&self) -> u64 {
        self.calls.counters.for_searches()
    }

    pub fn ongoing_failure(&self) -> Option<ColdFailure> {
        self.calls.counters.ongoing_failure()
    }

    /// Returns why a call was last retried, if one was since the last use of this method.
    pub fn take_retry_reason(&self) -> Option<String> {
        self.calls.counters.take_retry_reason()
    }

    /// Describes the location for users, without secrets.
    pub fn describe(&self) -> &str {
        &self.calls.shown
    }
}
