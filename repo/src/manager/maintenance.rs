//! Low-priority background thread for index maintenance: extracts symbols, merges segments, requests reindexing after
//! damage is detected, and returns free memory to the system.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::{IndexError, Maintenance};
use tokio::runtime::Handle;

use super::content_check;
use super::inner::Inner;
use crate::ManagerError;
use crate::catalog::JobKind;
use crate::repository::EventKind;

const DAMAGE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
const MEMORY_RELEASE_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(5);

pub(crate) fn run(inner: &Arc<Inner>, runtime: &Handle) {
    aeterna_index::yield_to_searches(inner.config.background_nice);
    let mut swept = None::<Instant>;
    let mut released = Instant::now();
    while !inner.stopping() {
        let woken = inner.backlog.maintenance.wait(if swept.is_none() {
            Duration::ZERO
        } else {
            DAMAGE_CHECK_INTERVAL
        });
        if inner.stopping() {
            return;
        }
        if woken || swept.is_none_or(|swept| swept.elapsed() >= SWEEP_INTERVAL) {
            if let Err(error) = sweep(inner, runtime) {
                handle_failure(inner, &error);
            }
            swept = Some(Instant::now());
        }
        if let Err(error) = reindex_damaged(inner, runtime) {
            tracing::error!(%error, "cannot record damage to the index");
        }
        if released.elapsed() >= MEMORY_RELEASE_INTERVAL {
            aeterna_index::release_memory();
            released = Instant::now();
        }
    }
}

fn sweep(inner: &Arc<Inner>, runtime: &Handle) -> Result<(), ManagerError> {
    for shard in inner.owned_shards() {
        content_check::complete(inner, runtime, &shard)?;
    }
    let mut busy = true;
    while busy && !inner.stopping() {
        busy = false;
        for shard in inner.owned_shards() {
            if inner.stopping() || inner.pauses.current().is_some() {
                return Ok(());
            }
            match shard.maintain_sharing(inner.sharing, &|| inner.stopping()) {
                // `Closed` means that this node released the shard during the sweep.
                Err(IndexError::Closed { .. }) | Ok(Maintenance::Idle) => {}
                Err(error) => return Err(error.into()),
                _ => {
                    busy = true;
                    report_ready_symbols(inner, runtime)?;
                }
            }
        }
    }
    report_ready_symbols(inner, runtime)
}

fn handle_failure(inner: &Inner, error: &ManagerError) {
    if inner.stopping() || matches!(error, ManagerError::Index(IndexError::Cancelled)) {
        return;
    }
    if error.is_disk_full() {
        inner.pauses.begin_disk_full(error.to_string());
    } else {
        tracing::error!(%error, "maintenance of the index failed");
    }
    inner.backlog.maintenance.wait(RETRY_DELAY);
    inner.backlog.maintenance.wake();
}

fn report_ready_symbols(inner: &Arc<Inner>, runtime: &Handle) -> Result<(), ManagerError> {
    for id in inner.backlog.maintenance.ids() {
        if inner.index.shard_of(id).is_ok_and(|shard| shard.symbols_pending(id)) {
            continue;
        }
        inner.backlog.maintenance.remove(id);
        runtime.block_on(async {
            inner.event(id, EventKind::SymbolsReady, "definitions can be searched").await;
            inner.publish(id).await
        })?;
    }
    Ok(())
}

fn reindex_damaged(inner: &Arc<Inner>, runtime: &Handle) -> Result<(), ManagerError> {
    for shard in inner.owned_shards() {
        for damage in shard.take_damage() {
            let file = damage.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            tracing::error!(file, detail = damage.detail, "a file of the index is damaged");
            let message = format!(
                "a part of the index was damaged ({file}: {}); it was set aside, and the \
                 repository is indexed again",
                damage.detail
            );
            // Skip repositories whose shard has moved. The new owner checks its own files.
            for id in damage.repositories.into_iter().filter(|id| inner.owns_repository(*id)) {
                runtime.block_on(async {
                    inner.event(id, EventKind::Damaged, &message).await;
                    if inner.catalog.record(id).await?.is_some_and(|record| !record.removed) {
                        inner.request(id, JobKind::Reindex).await?;
                    }
                    Ok::<(), ManagerError>(())
                })?;
            }
        }
    }
    Ok(())
}
