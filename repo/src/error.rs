//! Errors of the manager, with a stable code for programs and a sentence for users.

use std::path::PathBuf;

use aeterna_access::credential::CredentialError;
use aeterna_index::{IndexError, RepositoryId};
use uuid::Uuid;

use crate::catalog::CatalogError;
use crate::cold_storage::ColdError;
use crate::git::GitError;
use crate::mask_password;

pub use aeterna_repo_model::is_disk_full;

#[derive(Debug, thiserror::Error)]
pub enum ManagerError {
    #[error(transparent)]
    Git(#[from] GitError),
    #[error(transparent)]
    Credential(#[from] CredentialError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Index(#[from] IndexError),
    #[error(transparent)]
    Cold(#[from] ColdError),
    #[error(
        "shard {shard} is held under epoch {held} already, later than {asked}; follow the newest shard map"
    )]
    StaleEpoch { shard: u32, asked: u64, held: u64 },
    #[error("the node is not part of a cluster; it holds every shard")]
    NoCluster,
    #[error("{name:?} is not a repository name: {reason}; use a name such as owner/name")]
    InvalidName { name: String, reason: &'static str },
    #[error("{glob:?} selects no branches: {reason}")]
    InvalidGlob { glob: String, reason: &'static str },
    #[error("the name {name} is already used by {url}; choose another one")]
    NameTaken { name: String, url: String },
    /// The URL belongs to a repository that is hidden from the caller.
    #[error(
        "{url} is already added as a repository that you may not find; ask an administrator for access"
    )]
    UrlTaken { url: String },
    #[error("{name} is already indexed with {branches}; `repo set --branch` changes that")]
    OtherBranches {
        name: String,
        /// The existing repository's globs, or the words `the default branch`.
        branches: String,
    },
    #[error("{url} is already indexed as {name}; `repo set --name` changes that")]
    OtherName { url: String, name: String },
    #[error("{name} has its name from its forge; rename it there")]
    NamedByForge { name: String },
    #[error("no repository `{}`", display_name(what))]
    NotFound { what: String },
    /// The mirror lacks commits that a part of the repository needs.
    #[error(
        "part {part} of {of} needs commits that the remote does not have any more, or cannot be read; \
         it is indexed once the remote has been fetched again"
    )]
    PartBehind {
        /// Number of the part, from 1.
        part: u32,
        of: u32,
    },
    #[error("{name} is not cloned yet ({state}); wait until it is ready")]
    NotCloned { name: String, state: crate::State },
    #[error(
        "the git mirror of {name} lacks indexed commits until it is restored or fetched; try again, or name \
         an earlier commit by its id; if this persists, see `aeterna repo show {name}`"
    )]
    MirrorPending { name: String },
    #[error("{name} is archived; restore it with `aeterna repo restore {name}`")]
    Archived { name: String },
    #[error("there is no cold storage for archives; see the startup log for the cause")]
    NoColdStorage,
    /// The revision is neither an indexed branch or tag nor in the history of one.
    #[error("{revision:?} is not in the indexed history of {repository}; indexed: {indexed}")]
    RevisionNotIndexed {
        repository: String,
        revision: String,
        /// A sample of the indexed revisions, for the message.
        indexed: String,
    },
    #[error("the ids of several commits begin with {revision}; give more digits")]
    AmbiguousRevision { revision: String },
    #[error("the history of {name} is still being searched for this commit; try again")]
    HistoryPending { name: String },
    #[error("{name} has too many commits to find the tags that contain one")]
    HistoryTooLong { name: String },
    #[error("too many commits lie between the revisions to list them; choose closer ones")]
    TooManyCommits,
    #[error("{path:?} leads out of the repository; give a path from its root, such as src/main.rs")]
    PathOutsideRepository { path: String },
    #[error("{path:?} does not exist in {repository} at {revision}")]
    PathNotFound { repository: String, revision: String, path: String },
    #[error("{path:?} has no line {line}")]
    LineNotFound { path: String, line: u32 },
    #[error("{path:?} is {found}, not a file")]
    NotAFile { path: String, found: &'static str },
    #[error("{path:?} is {found}, not a folder")]
    NotAFolder { path: String, found: &'static str },
    #[error("{path:?} has {size} bytes, more than the limit of {limit}; read it with git")]
    FileTooLarge { path: String, size: u64, limit: u64 },
    #[error("the cursor does not belong to this list; start again without it")]
    InvalidCursor,
    #[error("{action} {path}: {source}")]
    Io { action: &'static str, path: PathBuf, source: std::io::Error },
    #[error(
        "the disk of {folder} is {percent} % full, and the limit is {limit} %: fetching and indexing \
         wait until there is room; searches go on"
    )]
    DiskNearlyFull {
        /// A folder on the affected disk.
        folder: PathBuf,
        percent: u64,
        limit: u64,
    },
    /// The job was cancelled because the repository was removed or the node stops.
    #[error("the work on {0} was stopped")]
    Cancelled(RepositoryId),
    /// The catalog recently failed to answer, so requests fail fast until the next retry.
    #[error("the catalog does not answer; the log says why")]
    CatalogAway,
    #[error("{0} failed; restart the node, and report this with its log")]
    Internal(String),
    #[error("the node is shutting down; ask again when it is back")]
    ShuttingDown,
}

impl ManagerError {
    /// Returns a stable identifier for programs: the `code` of a problem document.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Git(error) => error.code(),
            Self::Credential(error) => error.code(),
            Self::Catalog(error) => error.code(),
            Self::CatalogAway => "catalog-unavailable",
            Self::Cold(error) => error.code(),
            Self::StaleEpoch { .. } => "stale-epoch",
            Self::NoCluster => "no-cluster",
            Self::PartBehind { .. } => "part-behind",
            Self::Index(IndexError::NotHeld { .. } | IndexError::Closed { .. }) => "shard-not-held",
            Self::Index(error) if error.is_disk_full() => "disk-full",
            Self::Index(_) => "index-failed",
            Self::InvalidName { .. } => "invalid-name",
            Self::InvalidGlob { .. } => "invalid-branch-glob",
            Self::NameTaken { .. } => "name-taken",
            Self::UrlTaken { .. } => "url-taken",
            Self::OtherBranches { .. } => "other-branches",
            Self::OtherName { .. } => "other-name",
            Self::NamedByForge { .. } => "named-by-forge",
            Self::NotFound { .. } => "repository-not-found",
            Self::NotCloned { .. } => "repository-not-cloned",
            Self::MirrorPending { .. } => "mirror-pending",
            Self::Archived { .. } => "repository-archived",
            Self::NoColdStorage => "no-cold-storage",
            Self::RevisionNotIndexed { .. } => "revision-not-indexed",
            Self::AmbiguousRevision { .. } => "ambiguous-revision",
            Self::HistoryPending { .. } => "history-pending",
            Self::TooManyCommits | Self::HistoryTooLong { .. } => "too-many-commits",
            Self::PathOutsideRepository { .. } => "path-outside-repository",
            Self::PathNotFound { .. } => "path-not-found",
            Self::LineNotFound { .. } => "line-not-found",
            Self::NotAFile { .. } => "not-a-file",
            Self::NotAFolder { .. } => "not-a-folder",
            Self::FileTooLarge { .. } => "file-too-large",
            Self::InvalidCursor => "invalid-cursor",
            Self::Io { .. } if self.is_disk_full() => "disk-full",
            Self::Io { .. } => "storage-failed",
            Self::DiskNearlyFull { .. } => "disk-nearly-full",
            Self::Cancelled(_) => "cancelled",
            Self::Internal(_) => "internal",
            Self::ShuttingDown => "shutting-down",
        }
    }

    /// Whether the disk is full. Indexing then pauses and is retried; searches go on.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::Git(error) => error.is_disk_full(),
            Self::Catalog(error) => error.is_disk_full(),
            Self::Index(error) => error.is_disk_full(),
            Self::Io { source, .. } => is_disk_full(source),
            Self::Cold(error) => error.is_disk_full(),
            _ => false,
        }
    }

    /// See [`GitError::retry_after`].
    pub fn retry_after(&self) -> Option<std::time::Duration> {
        if let Self::Git(error) = self { error.retry_after() } else { None }
    }

    pub fn is_fenced(&self) -> bool {
        match self {
            Self::Catalog(error) => error.is_fenced(),
            Self::Cold(error) => error.is_fenced(),
            _ => false,
        }
    }

    /// Whether the catalog is unavailable, so that a later attempt may succeed.
    pub fn is_catalog_away(&self) -> bool {
        match self {
            Self::Catalog(error) => error.is_unavailable(),
            Self::CatalogAway => true,
            _ => false,
        }
    }

    /// Whether retrying is pointless until a user changes the request or a setting.
    pub fn is_final(&self) -> bool {
        let is_taken = matches!(
            self,
            Self::NameTaken { .. } | Self::UrlTaken { .. } | Self::OtherBranches { .. }
        );
        is_taken || self.is_permanent()
    }

    pub fn is_permanent(&self) -> bool {
        match self {
            Self::Git(error) => error.is_permanent(),
            Self::Catalog(CatalogError::Transition { .. })
            | Self::InvalidName { .. }
            | Self::InvalidGlob { .. }
            | Self::NotFound { .. } => true,
            _ => false,
        }
    }
}

/// An error of an operation that takes patterns of excluded paths.
#[derive(Debug, thiserror::Error)]
pub enum ExclusionError {
    #[error("paths cannot be excluded by {pattern:?}: {reason}")]
    Invalid { pattern: String, reason: String },
    #[error(
        "{name} is already indexed with other excluded paths; `repo set --exclude-path` changes that"
    )]
    OtherPatterns { name: String },
    #[error(transparent)]
    Manager(#[from] ManagerError),
}

impl ExclusionError {
    /// As [`ManagerError::code`].
    pub fn code(&self) -> &'static str {
        match self {
            Self::Invalid { .. } => "invalid-path-pattern",
            Self::OtherPatterns { .. } => "other-excluded-paths",
            Self::Manager(error) => error.code(),
        }
    }
}

impl From<CatalogError> for ExclusionError {
    fn from(error: CatalogError) -> Self {
        Self::Manager(error.into())
    }
}

/// Normalises a requested name, URL or id for messages, without any password. Missing and hidden repositories get the
/// same text, so that errors do not reveal hidden ones.
fn display_name(what: &str) -> String {
    match Uuid::parse_str(what) {
        Ok(id) => id.to_string(),
        Err(_) => mask_password(what).chars().take(200).collect(),
    }
}
