//! Searches a shard while its owner restores it.
//!
//! The shard is opened read-only on sparse files in the `.restoring` folder, and is then a copy whose reads fetch their
//! pages from cold storage. When all files are downloaded and verified, the folder is installed and the shard reopened.
//! The restore belongs to the copy's state, so it outlasts a failed activation, and the next one continues it.

use std::sync::Arc;
use std::time::Duration;

use aeterna_index::IndexError;
use tokio::time::Instant;

use super::backend::ShardBackend;
use super::copy_state::{CopyState, Polled, SearchedRestore};
use super::folder::PreparedFolder;
use super::{ShardHandle, ShardSource, Shards};
use crate::ManagerError;
use crate::catalog::Fence;
use crate::cold_storage::{ColdError, ColdManifest, ColdProgress, ShardFence, SparseRestore};

/// Interval at which an owner that restores without a claim asks whether the catalog is back.
const CLAIM_INTERVAL: Duration = Duration::from_secs(2);
/// Attempts to open a shard whose pages cannot be fetched.
const OPEN_ATTEMPTS: u32 = 3;
const OPEN_RETRY: Duration = Duration::from_secs(1);

/// Restores the content of a fence and opens the shard. Returns `None` if it has to be restored without being searched.
pub(super) async fn as_owner(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    fence: &ShardFence,
    progress: ColdProgress,
) -> Result<Option<PreparedFolder>, ManagerError> {
    let Some(content) = &fence.content else { return Ok(None) };
    let polled = Polled::from_listing(content, Instant::now());
    let Some(restore) = begin(backend, shards, held, polled, true).await? else { return Ok(None) };
    let lost = tokio::select! {
        biased;
        lost = download(shards, held, &restore, progress) => lost?,
        error = fenced_off(shards, fence) => return Err(error.into()),
    };
    if !lost.is_empty() {
        // Searches would miss the lost documents silently until the shard is reconciled.
        abandon(backend, held).await?;
    }
    let places = backend.places(held.shard);
    let installed = backend.replace(held.shard, Box::new(move || Ok(places.install()?))).await;
    installed.inspect_err(|_| held.drop_copy())?;
    held.set_unsynced(Some(content.clone()));
    // Reconciling may write to the folder.
    let polled = Polled { may_be_ahead: true, ..Polled::from_listing(content, Instant::now()) };
    held.change_copy_state(|copy| *copy = CopyState::new(polled));
    let (source, bytes) = (ShardSource::ColdStorage, content.bytes());
    Ok(Some(PreparedFolder {
        source,
        bytes,
        content: Some(content.clone()),
        is_durable: false,
        lost,
    }))
}

/// Finishes the restore of an owner that waits for the catalog, and opens the shard. Returns false if ownership was
/// claimed first; the restore then continues behind a fence.
pub(super) async fn as_copy(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    restore: &SparseRestore,
    progress: ColdProgress,
) -> Result<bool, ManagerError> {
    let lost = tokio::select! {
        biased;
        lost = download(shards, held, restore, progress) => lost?,
        claimed = claim(backend, shards, held) => return claimed.map(|()| false),
    };
    if let Some(key) = lost.into_iter().next() {
        held.drop_copy();
        return Err(ColdError::Missing { key }.into());
    }
    let (places, cluster) = (backend.places(held.shard), shards.config.cluster);
    let content = restore.manifest().clone();
    let exchange = move || places.exchange(cluster, &content);
    backend.replace(held.shard, Box::new(exchange)).await.inspect_err(|_| held.drop_copy())?;
    held.change_copy_state(|copy| copy.restore = None);
    Ok(true)
}

/// Begins or continues the restore of the polled content, and has the shard searched. Returns `None` if the backend
/// cannot do that, or a file that is needed at once is lost.
pub(super) async fn begin(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    polled: Polled,
    is_fenced: bool,
) -> Result<Option<Arc<SparseRestore>>, ManagerError> {
    let Some(content) = &polled.content else { return Ok(None) };
    let restore = match held.restore().filter(|it| it.manifest().origin == content.origin) {
        Some(restore) => restore,
        None => {
            abandon(backend, held).await?;
            let Some(restore) = fetch_small_files(backend, shards, held, content).await? else {
                return Ok(None);
            };
            if restore.missing_bytes() == 0 || !open(backend, held, &restore).await? {
                return Ok(Some(restore));
            }
            restore
        }
    };
    let searched = SearchedRestore { files: Arc::clone(&restore), is_fenced };
    held.set_copy_state(Some(CopyState::restoring(polled, searched)));
    Ok(Some(restore))
}

async fn fetch_small_files(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    content: &ColdManifest,
) -> Result<Option<Arc<SparseRestore>>, ManagerError> {
    if !backend.opens_restoring() {
        return Ok(None);
    }
    let folder = backend.places(held.shard).restoring;
    match shards.config.cold.begin_restore(content, &folder).await {
        Ok(restore) => Ok(Some(Arc::new(restore))),
        Err(error) if error.is_lost() => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Opens a shard on sparse files and shows its repositories. Returns false if it cannot be searched before it is whole.
async fn open(
    backend: &impl ShardBackend,
    held: &ShardHandle,
    restore: &SparseRestore,
) -> Result<bool, ManagerError> {
    let (shard, folder, mut attempt) = (held.shard, backend.places(held.shard).restoring, 1);
    while let Err(error) = backend.open_restoring(shard, folder.clone(), restore.files()).await {
        let is_unfetched = matches!(&error, ManagerError::Index(error) if error.is_unfetched());
        if !is_unfetched || attempt == OPEN_ATTEMPTS {
            // The download waits longer for each part, and finds out whether files are lost.
            tracing::warn!(shard, %error, "the shard cannot be searched until it is restored");
            return Ok(false);
        }
        attempt += 1;
        tokio::time::sleep(OPEN_RETRY).await;
    }
    backend.show_copy(held).await?;
    tracing::info!(shard, epoch = held.epoch, "shard searched from cold storage");
    Ok(true)
}

/// Ends a shard's restore if it is searched, and closes the shard.
pub(super) async fn abandon(
    backend: &impl ShardBackend,
    held: &ShardHandle,
) -> Result<(), ManagerError> {
    if held.restore().is_none() {
        return Ok(());
    }
    held.drop_copy();
    backend.close(held.shard).await
}

/// Downloads the rest when it is this shard's turn. Returns the keys of lost files.
async fn download(
    shards: &Shards,
    held: &ShardHandle,
    restore: &SparseRestore,
    progress: ColdProgress,
) -> Result<Vec<String>, ManagerError> {
    let (total, missing) = (restore.manifest().bytes(), restore.missing_bytes());
    progress(total.saturating_sub(missing), total);
    let downloading = async {
        let _turn = shards.turns.download(held, missing).await;
        restore.download(progress).await
    };
    tokio::select! {
        biased;
        () = shards.turns.stopped() => Err(ManagerError::ShuttingDown),
        () = held.stop.notified() => Err(IndexError::NotHeld { shard: held.shard }.into()),
        lost = downloading => Ok(lost?),
    }
}

/// Returns when a later owner has fenced the shard. Other errors are left to the download, which meets them too.
async fn fenced_off(shards: &Shards, fence: &ShardFence) -> ColdError {
    loop {
        tokio::time::sleep(shards.config.list_every).await;
        if let Err(error) = shards.config.cold.check_fence(fence).await
            && error.is_fenced()
        {
            return error;
        }
    }
}

/// Raises the shard's epoch as soon as the catalog answers.
async fn claim(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
) -> Result<(), ManagerError> {
    let fence = Fence { shard: held.shard, epoch: held.epoch };
    loop {
        tokio::time::sleep(CLAIM_INTERVAL).await;
        if shards.ask_catalog(backend.raise_epoch(fence)).await?.is_some() {
            return Ok(());
        }
    }
}
