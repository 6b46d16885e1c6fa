//! Errors of cold storage, which distinguish an unavailable store from lost data and from a shard that was taken over.

use std::path::PathBuf;

use uuid::Uuid;

use super::{ColdAction, ManifestScope, Position};

/// Messages contain keys of objects, but never credentials.
#[derive(Debug, thiserror::Error)]
pub enum ColdError {
    #[error("cold storage cannot be opened: {reason}")]
    Config {
        /// Describes the problem and how to fix it.
        reason: String,
    },
    /// The call timed out, or failed with an error that may be temporary.
    #[error("cold storage failed {action} {key} ({reason}); it is tried again later")]
    Unavailable { action: &'static str, key: String, reason: String },
    #[error(
        "cold storage refuses {action} {key} ({reason}); check the credentials and their rights"
    )]
    Denied { action: &'static str, key: String, reason: String },
    #[error("cold storage has no {key}, which a manifest names")]
    Missing { key: String },
    #[error("{key} in cold storage is damaged: {detail}")]
    Damaged { key: String, detail: String },
    #[error(
        "{key} in cold storage has format {found}, this version reads up to {known}; run the newer version"
    )]
    Format { key: String, found: u32, known: u32 },
    #[error(
        "cold storage belongs to cluster {theirs}, and this node to {ours}: give each cluster a bucket or a \
         prefix of its own"
    )]
    OtherCluster { ours: Uuid, theirs: Uuid },
    /// Another writer has taken over the shard, and nothing more may be written for it.
    #[error(
        "shard {shard} is no longer written under epoch {epoch}: another writer has stored manifest {by}; \
         the shard map names the current owner"
    )]
    Fenced { shard: u32, epoch: u64, by: Position },
    /// A later owner of the shard has already uploaded the mirror.
    #[error("{place} was uploaded by a later owner ({by}) than the one under epoch {epoch}")]
    Outdated { place: ManifestScope, epoch: u64, by: Position },
    #[error("{action} {path}: {source}")]
    Io { action: &'static str, path: PathBuf, source: std::io::Error },
}

impl ColdError {
    pub fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }

    pub(crate) fn damaged(key: &str, detail: impl ToString) -> Self {
        Self::Damaged { key: key.to_owned(), detail: detail.to_string() }
    }

    pub(crate) fn unavailable(action: ColdAction, key: &str, reason: impl ToString) -> Self {
        Self::Unavailable { action: action.verb(), key: key.to_owned(), reason: reason.to_string() }
    }

    pub fn code(&self) -> &'static str {
        match self {
            Self::Config { .. } => "cold-storage-config",
            Self::Unavailable { .. } => "cold-storage-unavailable",
            Self::Denied { .. } => "cold-storage-denied",
            Self::Missing { .. } => "cold-storage-missing",
            Self::Damaged { .. } => "cold-storage-damaged",
            Self::Format { .. } => "cold-storage-format",
            Self::OtherCluster { .. } => "cold-storage-other-cluster",
            Self::Fenced { .. } | Self::Outdated { .. } => "fenced",
            Self::Io { .. } if self.is_disk_full() => "disk-full",
            Self::Io { .. } => "storage-failed",
        }
    }

    pub fn is_fenced(&self) -> bool {
        matches!(self, Self::Fenced { .. })
    }

    /// Whether the data is lost, so that a later attempt cannot succeed.
    pub fn is_lost(&self) -> bool {
        matches!(self, Self::Missing { .. } | Self::Damaged { .. })
    }

    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::Io { source, .. } if aeterna_repo_model::is_disk_full(source))
    }
}
