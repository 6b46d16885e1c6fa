//! Limits the takeovers and stand-ins of a node: many shards are opened at once, and few are downloaded.

use std::sync::{Arc, OnceLock};

use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit, watch};

use super::ShardHandle;

/// Takeovers that fence, open or reconcile their shard at the same time.
const OPENINGS: usize = 32;
const DEFAULT_DOWNLOADS: usize = 4;
/// A download of at most this size does not queue behind large ones.
const SMALL_DOWNLOAD_BYTES: u64 = 16 << 20;

/// Turns are given in the order of their requests. The semaphores are never closed.
pub(crate) struct Turns {
    openings: Arc<Semaphore>,
    downloads: OnceLock<Semaphore>,
    is_stopped: watch::Sender<bool>,
}

impl Turns {
    pub(super) fn new() -> Self {
        let openings = Arc::new(Semaphore::new(OPENINGS));
        Self { openings, downloads: OnceLock::new(), is_stopped: watch::Sender::new(false) }
    }

    /// Sets the number of concurrent downloads, unless one has begun.
    pub(crate) fn limit_downloads(&self, count: usize) {
        self.downloads.get_or_init(|| Semaphore::new(count.clamp(1, Semaphore::MAX_PERMITS)));
    }

    pub(super) async fn opening(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.openings).acquire_owned().await.ok()
    }

    /// Gives up a shard's turn to be opened, and waits for its turn to download `bytes`.
    pub(super) async fn download(
        &self,
        held: &ShardHandle,
        bytes: u64,
    ) -> Option<SemaphorePermit<'_>> {
        held.set_opening(None);
        if bytes <= SMALL_DOWNLOAD_BYTES {
            return None;
        }
        self.downloads.get_or_init(|| Semaphore::new(DEFAULT_DOWNLOADS)).acquire().await.ok()
    }

    pub(super) fn stop(&self) {
        self.is_stopped.send_replace(true);
    }

    pub(super) async fn stopped(&self) {
        // This cannot fail, as the sender lives as long as `self`.
        let _ = self.is_stopped.subscribe().wait_for(|is_stopped| *is_stopped).await;
    }
}
