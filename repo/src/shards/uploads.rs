//! The task that uploads the commits of shards to cold storage.
//!
//! The task compares index generations, so it finds every commit, whatever caused it. Commits made during an upload are
//! sent together by the next upload.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use aeterna_index::IndexError;
use tokio::task::JoinSet;
use tracing::Instrument;
use tracing::field::Empty;

use super::backend::{ShardBackend, ShardEvent};
use super::folder::{self, remove_folder};
use super::{ShardHandle, Shards};
use crate::cold_storage::{ColdError, ManifestScope, ShardFence, StoredFiles};
use crate::{ManagerError, blocking, spans};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of uploads while only the index of commits changes and more commits are to be read. Most segments of a long
/// reading are merged soon, and are thus never uploaded.
const READING_INTERVAL: Duration = Duration::from_secs(30);
/// How long changes wait for the background work that they cause, so that one upload has both. A job does not wait for
/// this; it calls [`upload_now`].
const PENDING_WORK_WAIT: Duration = Duration::from_secs(10);
/// Interval at which cold storage is checked for the files of a shard that does not change.
pub(super) const LOSS_CHECK_INTERVAL: Duration = Duration::from_secs(3600);

pub async fn upload<W: ShardBackend>(backend: Arc<W>, shards: Arc<Shards>) {
    let mut uploads = JoinSet::new();
    let mut running = HashSet::new();
    while !backend.is_stopping() {
        for held in shards.all_held() {
            // `is_due` also records the lag, so it runs for every shard, even if no upload can start.
            if !is_due(&*backend, &held) || running.len() >= shards.config.uploads.max(1) {
                continue;
            }
            let shard = held.shard;
            if !running.insert(shard) {
                continue;
            }
            let backend = Arc::clone(&backend);
            let shards = Arc::clone(&shards);
            let uploading = async move {
                let result = tokio::select! {
                    biased;
                    result = upload_one(&*backend, &shards, &held) => result,
                    () = held.ended() => Ok(()),
                };
                handle_result(&*backend, &shards, &held, &result);
                shard
            };
            uploads.spawn(uploading.instrument(begin_trace(shard)));
        }
        tokio::select! {
            biased;
            () = shards.upload.notified() => {}
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
            Some(shard) = uploads.join_next(), if !uploads.is_empty() => match shard {
                Ok(shard) => drop(running.remove(&shard)),
                Err(error) => {
                    tracing::error!(%error, "an upload ended without a result");
                    uploads.shutdown().await;
                    running.clear();
                }
            },
        }
    }
    // Cancelled uploads resume after the next start, and skip the parts that were already sent.
    uploads.shutdown().await;
    shards.stop_uploads();
    // The tasks of `upload_now` hold these locks until they have ended.
    for held in shards.all_held() {
        drop(held.urgent.lock().await);
    }
}

/// An upload has its own trace, because it may outlast or fail without the job that waits for it.
fn begin_trace(shard: u32) -> tracing::Span {
    let span = tracing::info_span!(parent: None, "upload", shard, trace_id = Empty);
    spans::begin_trace(span, "upload")
}

/// Uploads a shard without waiting for its turn, and returns when cold storage has all commits of its code and history
/// from before the call. Concurrent callers share an upload, which continues if they stop waiting,
/// until [`upload`] ends.
///
/// # Errors
/// [`IndexError::NotHeld`] if the shard is not served here. After other errors, the upload is retried in the background.
pub(crate) async fn upload_now<W: ShardBackend>(
    backend: &Arc<W>,
    shards: &Arc<Shards>,
    shard: u32,
) -> Result<(), ManagerError> {
    let not_held = move || ManagerError::from(IndexError::NotHeld { shard });
    let held = shards.held(shard).ok_or_else(not_held)?;
    if !held.is_searched() {
        return Err(not_held());
    }
    let turn = held.urgent.clone().lock_owned().await;
    let backend = Arc::clone(backend);
    let shards = Arc::clone(shards);
    let uploading = async move {
        let _turn = turn;
        let upload = async {
            let mut fence = held.fence.lock().await;
            let Some(fence) = fence.as_mut() else { return Err(not_held()) };
            if backend.generation(shard).is_none() {
                return Err(not_held());
            }
            let result = upload_changes(&*backend, &shards, &held, fence).await;
            handle_result(&*backend, &shards, &held, &result);
            result
        };
        tokio::select! {
            biased;
            () = shards.uploads_stopped() => Err(not_held()),
            result = upload => result,
            () = held.ended() => Err(not_held()),
        }
    };
    let uploaded = tokio::spawn(uploading.instrument(begin_trace(shard))).await;
    uploaded.map_err(|error| ManagerError::Internal(error.to_string()))?
}

/// Returns whether a shard is due for an upload. Also records when its index was first ahead of the last upload.
fn is_due(backend: &impl ShardBackend, held: &ShardHandle) -> bool {
    let generation = if held.is_serving() { backend.generation(held.shard) } else { None };
    let Some(generation) = generation else {
        held.set_ahead(false);
        return false;
    };
    // An index of generation 0 is empty, and needs no upload.
    let has_new_code = generation != held.uploaded().unwrap_or(0);
    let has_new_commits = backend.commits_generation(held.shard) != held.uploaded_commits();
    held.set_ahead(has_new_code || has_new_commits);
    let has_changes = has_new_code || (has_new_commits && !awaits_more_commits(backend, held));
    let are_changes_due = has_changes && !awaits_pending_work(backend, held);
    let has_work = are_changes_due || held.is_check_due();
    if held.is_unsynced() {
        return true;
    }
    has_work && !held.is_upload_delayed()
}

/// Returns whether new commits wait for those that are still to be read; see [`READING_INTERVAL`].
fn awaits_more_commits(backend: &impl ShardBackend, held: &ShardHandle) -> bool {
    held.has_uploaded_within(READING_INTERVAL) && backend.is_reading_commits(held.shard)
}

/// Returns whether changes wait for the background work that they have caused; see [`PENDING_WORK_WAIT`].
fn awaits_pending_work(backend: &impl ShardBackend, held: &ShardHandle) -> bool {
    let may_wait = held.upload_lag().is_some_and(|lag| lag < PENDING_WORK_WAIT);
    may_wait && backend.has_pending_work(held.shard)
}

pub(super) fn handle_result<T>(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    result: &Result<T, ManagerError>,
) {
    match result {
        Ok(_) => {}
        Err(error) if error.is_fenced() => backend.fenced(held.shard, error),
        Err(error) => {
            tracing::warn!(shard = held.shard, %error, "an upload failed and will be retried");
            spans::failed(&tracing::Span::current(), error);
            held.upload_failed(error.to_string(), &shards.config);
        }
    }
}

/// Syncs restored files to disk while the shard is already served. A failed sync is not retried, because the kernel may
/// have dropped the unwritten data. The shard is restored again instead.
async fn sync(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
) -> Result<(), ManagerError> {
    let Some(content) = held.unsynced() else { return Ok(()) };
    let cluster = shards.config.cluster;
    if let Err(error) = folder::make_durable(backend, cluster, held.shard, &content).await {
        backend.fenced(held.shard, &error);
        return Err(error);
    }
    held.set_unsynced(None);
    Ok(())
}

/// Uploads the last commit of a shard if cold storage lacks it. If a check is due, also uploads what is lost.
pub(crate) async fn upload_one(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
) -> Result<(), ManagerError> {
    let mut fence = held.fence.lock().await;
    let Some(fence) = fence.as_mut() else { return Ok(()) };
    let is_closed = backend.generation(held.shard).is_none();
    if is_closed {
        return Ok(());
    }
    if held.is_check_due() {
        repair(backend, shards, held, fence).await?;
        return Ok(());
    }
    upload_changes(backend, shards, held, fence).await
}

/// Makes cold storage hold the whole last commit of a served shard, and then deletes what it no longer needs. Uploads
/// do not wait for the deletions.
pub(crate) async fn repair_and_collect(
    backend: &impl ShardBackend,
    shards: &Shards,
    shard: u32,
    grace: Duration,
) -> Result<(), ManagerError> {
    let config = &shards.config;
    let held = shards.held(shard).ok_or(IndexError::NotHeld { shard })?;
    let (stored, newest) = {
        let mut fence = held.fence.lock().await;
        let fence = fence.as_mut().ok_or(IndexError::NotHeld { shard })?;
        let repaired = repair(backend, shards, &held, fence).await;
        handle_result(backend, shards, &held, &repaired);
        let stored = repaired?;
        config.cold.check_fence(fence).await?;
        let Some(newest) = fence.content.clone() else { return Ok(()) };
        (stored, newest)
    };
    let collected = config.cold.collect_among(stored, &newest, held.epoch, grace).await?;
    tracing::debug!(shard, ?collected, "garbage collected");
    Ok(())
}

/// Uploads a shard's changes and what cold storage has lost. Returns the files that it then has.
async fn repair(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    fence: &mut ShardFence,
) -> Result<StoredFiles, ManagerError> {
    let cold = &shards.config.cold;
    upload_changes(backend, shards, held, fence).await?;
    let mut stored = cold.check_upload(fence).await?;
    if stored.is_none() {
        held.set_uploaded(None);
        upload_changes(backend, shards, held, fence).await?;
        stored = cold.check_upload(fence).await?;
    }
    let stored = stored.ok_or_else(|| ColdError::Unavailable {
        action: "keeping",
        key: ManifestScope::Shard(held.shard).to_string(),
        reason: "uploaded files have disappeared again".to_owned(),
    })?;
    // Clears the error of an earlier check.
    held.set_uploaded(held.uploaded());
    held.check_after(LOSS_CHECK_INTERVAL);
    Ok(stored)
}

async fn upload_changes(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    fence: &mut ShardFence,
) -> Result<(), ManagerError> {
    sync(backend, shards, held).await?;
    let shard = held.shard;
    let is_unwritten = fence.content.is_none() && backend.generation(shard) == Some(0);
    if is_unwritten {
        return Ok(());
    }
    let is_code_uploaded = held.uploaded() == backend.generation(shard);
    if is_code_uploaded && held.uploaded_commits() == backend.commits_generation(shard) {
        return Ok(());
    }
    let places = backend.places(shard);
    let into = places.exported.clone();
    let exporting = held.exporting.lock().await;
    blocking::run("export", move || Ok(remove_folder(&into)?)).await?;
    // The generation is read first, so that the exported index of commits is at least as new.
    let commits = backend.commits_generation(shard);
    let generation = backend.export(shard, places.exported.clone()).await?;
    drop(exporting);
    let quiet = Arc::new(|_, _| {});
    let uploaded = shards.config.cold.upload(fence, &places.exported, generation, quiet).await;
    remove_folder(&places.exported)?;
    let manifest = uploaded?;
    backend.notice(held, ShardEvent::Uploaded(&manifest));
    places.write_origin(shards.config.cluster, Some(&manifest))?;
    held.set_stored(manifest.position, commits);
    held.set_uploaded(Some(generation));
    tracing::debug!(shard, at = %manifest.position, generation, "uploaded");
    Ok(())
}
