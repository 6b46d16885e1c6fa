//! Reasons why opening, updating or reading an index fails.

use std::io;
use std::path::{Path, PathBuf};

/// An error of the index. Its message names the failed operation and, if there is one, the remedy.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// Reading or writing a file failed.
    #[error("{action} {path}: {source}")]
    Io {
        /// Failed operation, such as `cannot write`.
        action: &'static str,
        /// File or folder on which the operation failed.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The bytes of a file do not match its checksum or format.
    #[error("{path} is damaged ({detail}); it is set aside and its repositories are indexed again")]
    Damaged {
        /// Path of the damaged file.
        path: PathBuf,
        /// The check that failed, for the error message.
        detail: String,
    },
    /// The file was written by a newer version.
    #[error("{path} has format {found}, this version reads up to {known}; run the newer version")]
    Format {
        /// Path of the file with the unknown format.
        path: PathBuf,
        /// Format number in the file.
        found: u32,
        /// Newest format number that this version can read.
        known: u32,
    },
    /// An update's base commit is not the indexed commit. Send the revision's complete listing instead.
    #[error(
        "{repository}: the index holds {held:?} of {revision}, not {from}; send the whole listing"
    )]
    StaleBase {
        /// Name of the repository.
        repository: String,
        /// Branch or tag.
        revision: String,
        /// Commit that the update starts from.
        from: String,
        /// Indexed commit.
        held: Option<String>,
    },
    /// The source of contents failed.
    #[error("reading contents of {repository}: {source}")]
    Source {
        /// Name of the repository.
        repository: String,
        /// The error that the [`crate::ContentSource`] returned.
        source: crate::ReadError,
    },
    /// The operation was cancelled.
    #[error("stopped before it was complete; no changes are visible, and it can be started again")]
    Cancelled,
    /// Reading or writing symbols failed.
    #[error("the symbol index failed: {0}")]
    Symbols(String),
    /// The index changed during the update. The same update can be sent again.
    #[error("the index changed while the update was prepared; send it again")]
    Retry,
    /// The shard is not open on this node.
    #[error("shard {shard} is not held here; ask the node that owns it")]
    NotHeld {
        /// Number of the shard.
        shard: u32,
    },
    /// The shard was closed during the operation, which had no effect.
    #[error("shard {shard} was closed meanwhile; ask the node that owns it now")]
    Closed {
        /// Number of the shard.
        shard: u32,
    },
    /// The shard number is too high.
    #[error("there is no shard {shard}: they are numbered from 0, and there are {count}")]
    NoSuchShard {
        /// Requested number.
        shard: u32,
        /// Number of shards.
        count: u32,
    },
    /// The folder was created for another number of shards.
    #[error(
        "{path} was made for {found} shards and not for {wanted}, which the cluster has; choose \
         another data folder, or move this one away"
    )]
    OtherCount {
        /// Path of the index folder.
        path: PathBuf,
        /// Number of shards in the folder.
        found: u32,
        /// Requested number of shards.
        wanted: u32,
    },
    /// Another process uses the folder.
    #[error("{path} is in use by another process; stop it or choose another data folder")]
    Locked {
        /// Path of the locked index folder.
        path: PathBuf,
    },
}

/// The source of an [`IndexError::Io`] for bytes that have not arrived intact.
#[derive(Debug, thiserror::Error)]
#[error("{0}; its shard is still being restored, so try again in a moment")]
struct Unfetched(String);

impl IndexError {
    pub(crate) fn io(
        action: &'static str,
        path: impl Into<PathBuf>,
    ) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }

    pub(crate) fn unfetched(path: &Path, detail: String) -> Self {
        Self::io("cannot fetch", path)(io::Error::other(Unfetched(detail)))
    }

    /// Whether a shard that [is being restored](crate::Shard::is_restoring) did not get the bytes of a read, or not
    /// intact. This is no damage: the same read may succeed later.
    pub fn is_unfetched(&self) -> bool {
        self.unfetched_detail().is_some()
    }

    fn unfetched_detail(&self) -> Option<&str> {
        let Self::Io { source, .. } = self else { return None };
        source.get_ref()?.downcast_ref::<Unfetched>().map(|Unfetched(detail)| detail.as_str())
    }

    /// Copies the error of a read. Other errors keep only their message.
    pub(crate) fn duplicate(&self) -> Self {
        match (self, self.unfetched_detail()) {
            (Self::Damaged { path, detail }, _) => {
                Self::Damaged { path: path.clone(), detail: detail.clone() }
            }
            (Self::Io { path, .. }, Some(detail)) => Self::unfetched(path, detail.to_owned()),
            _ => Self::io("cannot read", "the index")(io::Error::other(self.to_string())),
        }
    }

    /// Whether the disk is full. Indexing should then pause while searches continue.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::Io { source, .. }
            if matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded))
    }
}
