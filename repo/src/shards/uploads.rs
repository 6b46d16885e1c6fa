//! The task that uploads the commits of shards to cold storage.
//!
//! The task compares index generations, so it finds every commit, whatever caused it. Commits made during an upload are
//! sent together by the next upload.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tracing::Instrument;
use tracing::field::Empty;

use super::backend::{ShardBackend, ShardEvent};
use super::folder::{self, remove_folder};
use super::registry::{ShardHandle, Shards};
use crate::{ManagerError, blocking, spans};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub async fn upload<W: ShardBackend>(backend: Arc<W>, shards: Arc<Shards>) {
    let mut uploads = JoinSet::new();
    let mut running = HashSet::new();
    while !backend.is_stopping() {
        for held in shards.all_held() {
            let is_due = is_due(&*backend, &held);
            let is_free = running.len() < shards.config.uploads.max(1);
            if is_due && is_free && running.insert(held.shard) {
                let (backend, shards, shard) = (backend.clone(), shards.clone(), held.shard);
                let span = tracing::info_span!(parent: None, "upload", shard, trace_id = Empty);
                let uploading = async move {
                    let result = tokio::select! {
                        biased;
                        result = upload_one(&*backend, &shards, &held) => result,
                        () = held.ended() => Ok(false),
                    };
                    handle_result(&*backend, &shards, &held, result);
                    shard
                };
                uploads.spawn(uploading.instrument(spans::begin_trace(span, "upload")));
            }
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
}

/// Returns whether a shard is due for an upload. Also records when its index was first ahead of the last upload.
fn is_due(backend: &impl ShardBackend, held: &ShardHandle) -> bool {
    let generation = backend.generation(held.shard);
    let is_ahead = generation.is_some()
        && generation != held.uploaded()
        && !(generation == Some(0) && held.uploaded().is_none());
    held.set_ahead(is_ahead && held.is_serving());
    held.is_serving() && (held.is_unsynced() || is_ahead && !held.is_upload_delayed())
}

fn handle_result(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    result: Result<bool, ManagerError>,
) {
    match result {
        Ok(_) => {}
        Err(error) if error.is_fenced() => backend.fenced(held.shard, &error),
        Err(error) => {
            tracing::warn!(shard = held.shard, %error, "an upload failed and will be retried");
            spans::failed(&tracing::Span::current(), &error);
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
    match folder::make_durable(backend, shards.config.cluster, (held.shard, &content)).await {
        Ok(()) => held.set_unsynced(None),
        Err(error) => {
            backend.fenced(held.shard, &error);
            return Err(error);
        }
    }
    Ok(())
}

/// Uploads the last commit of a shard if cold storage lacks it, and returns whether it did.
pub(crate) async fn upload_one(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
) -> Result<bool, ManagerError> {
    let mut fence = held.fence.lock().await;
    let (Some(fence), Some(_)) = (fence.as_mut(), backend.generation(held.shard)) else {
        return Ok(false);
    };
    sync(backend, shards, held).await?;
    if held.uploaded() == backend.generation(held.shard) {
        return Ok(false);
    }
    let places = backend.places(held.shard);
    let into = places.exported.clone();
    blocking::run("export", move || Ok(remove_folder(&into)?)).await?;
    let generation = backend.export(held.shard, places.exported.clone()).await?;
    let quiet = Arc::new(|_, _| {});
    let uploaded = shards.config.cold.upload(fence, &places.exported, generation, quiet).await;
    remove_folder(&places.exported)?;
    let manifest = uploaded?;
    backend.notice(held, ShardEvent::Uploaded(&manifest));
    places.write_origin(shards.config.cluster, Some(&manifest))?;
    held.set_uploaded(Some(generation));
    tracing::debug!(shard = held.shard, at = %manifest.position, generation, "uploaded");
    if held.begin_collection_if_due(shards.config.garbage_every) {
        let grace = shards.config.garbage_grace;
        match shards.config.cold.collect_garbage(fence, grace).await {
            Ok(collected) => tracing::debug!(shard = held.shard, ?collected, "garbage collected"),
            Err(error) if error.is_fenced() => return Err(error.into()),
            // The upload has succeeded, so a failed garbage collection is only logged. The next collection deletes the
            // rest.
            Err(error) => {
                tracing::warn!(shard = held.shard, %error, "cannot delete unneeded files from cold storage")
            }
        }
    }
    Ok(true)
}
