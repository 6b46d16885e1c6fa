//! Cold storage: an object store that outlives all nodes.
//!
//! Each shard has immutable files, and manifests that list them. A manifest is created by a conditional write at a
//! position above all earlier manifests, so two writers cannot get the same position. A shard's new owner writes the
//! next manifest under its epoch. If a former owner keeps writing, it finds that manifest, and its writes have no
//! effect. File keys contain the content's hash, so no object is ever overwritten with different content.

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
mod key_files;
mod layout;
mod ledger;
mod manifest;
mod mirror;
#[cfg(feature = "mistakes")]
mod mistakes;
mod multipart;
mod open;
mod recovery;
mod restore;
mod upload;
mod verify;

use std::sync::Arc;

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
pub use self::recovery::Recovery;
pub use self::verify::{AuditProblem, Depth, Garbage, Verification};

pub(crate) use self::archive::{ArchiveManifest, BUNDLE};
pub(crate) use self::restore::{empty_folder, sync_files, sync_folder};
pub(crate) use self::upload::LocalFile;

use self::calls::{Calls, Store};

#[doc(hidden)]
pub use crate::compat::cold_storage::*;

/// Receives the finished and the total number of bytes.
pub type ColdProgress = Arc<dyn Fn(u64, u64) + Send + Sync>;

#[derive(Debug)]
pub struct ColdStorage {
    calls: Arc<Calls>,
}

impl ColdStorage {
    /// Opens cold storage with the default limits. Does not connect yet.
    pub fn open(config: ColdStorageConfig) -> Result<Self, ColdError> {
        Self::open_with(config, ColdLimits::default())
    }

    pub fn open_with(config: ColdStorageConfig, limits: ColdLimits) -> Result<Self, ColdError> {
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
        Ok(Self { calls: Arc::new(Calls::new(store, (&prefix, is_shared), limits)?) })
    }

    /// Wraps an existing object store, so that tests can inject faults.
    pub fn over(
        store: Arc<dyn ObjectStore>,
        prefix: &str,
        limits: ColdLimits,
    ) -> Result<Self, ColdError> {
        let shown = store.to_string();
        let store = Store { shown, objects: store, multipart: None, folder: None };
        Ok(Self { calls: Arc::new(Calls::new(store, (prefix, false), limits)?) })
    }

    pub fn counts(&self) -> ColdCounts {
        self.calls.counters.read()
    }

    pub fn ongoing_failure(&self) -> Option<ColdFailure> {
        self.calls.counters.ongoing_failure()
    }

    /// Describes the location for users, without secrets.
    pub fn describe(&self) -> &str {
        &self.calls.shown
    }
}

fn hex(bytes: &[u8]) -> String {
    use std::fmt::Write;
    bytes.iter().fold(String::with_capacity(bytes.len() * 2), |mut text, byte| {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}
