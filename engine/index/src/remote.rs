//! Files whose bytes are still arriving from elsewhere, so that a shard can be searched while it is restored.
//!
//! The local file has its full length from the start and is sparse. The caller writes into it; the engine only maps it,
//! waits for each page before its first read, and checks it as always.

pub(crate) mod wait;

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

/// A local file that may lack some of its bytes. Bytes that have arrived intact must never change.
pub trait RemoteFile: Send + Sync {
    /// Starts fetching the ranges that are not in the local file yet. Does not wait.
    fn request(&self, ranges: &[Range<u64>]);

    /// Blocks until these bytes are in the local file, and requests them if nobody has. Returns at once if they are
    /// there, even after the deadline.
    ///
    /// # Errors
    /// [`io::ErrorKind::TimedOut`] when the deadline has come: the fetch must go on, as the engine waits in short steps
    /// and calls again. Any other error means that the fetch has failed; a later call tries again.
    fn wait_for(&self, range: Range<u64>, deadline: Instant) -> io::Result<()>;

    /// Reports bytes that have arrived and do not fit their checksum. If they are fetched again, [`Self::wait_for`]
    /// waits for that.
    fn fetch_again(&self, _range: Range<u64>) {}
}

/// The files of a shard that is being restored.
pub trait RemoteFiles: Send + Sync {
    /// Returns the source of a local file's missing bytes; `None` if the file is whole.
    fn file(&self, path: &Path) -> Option<Arc<dyn RemoteFile>>;
}
