//! Stops fetching and indexing while a disk is nearly full. The remaining space is reserved for work that frees space,
//! and for serving shards.

use std::path::PathBuf;
use std::sync::Arc;

use super::inner::Inner;
use crate::ManagerError;

pub(crate) async fn run(inner: Arc<Inner>) {
    while !inner.stopping() {
        let folders = [inner.config.base_path.clone(), inner.config.index_path.clone()];
        let fullest = folders.into_iter().filter_map(|folder| used_percent(&inner, folder)).max();
        if let Some((percent, folder)) = fullest {
            check(&inner, percent, folder);
        }
        inner.shutdown.sleep(inner.config.disk_look_every).await;
    }
}

fn used_percent(inner: &Inner, folder: PathBuf) -> Option<(u64, PathBuf)> {
    match inner.config.disk.measure(&folder) {
        Ok(space) => Some((space.used_percent(), folder)),
        Err(error) => {
            tracing::warn!(%error, folder = %folder.display(), "cannot read the free disk space");
            None
        }
    }
}

fn check(inner: &Inner, percent: u64, folder: PathBuf) {
    let limit = inner.config.disk_critical_percent;
    if percent < limit {
        if inner.pauses.end_low_space() {
            tracing::info!(percent, limit, "disk space is available again: indexing resumes");
            inner.scheduler.notify_one();
            inner.backlog.maintenance.wake();
        }
        return;
    }
    let reason = ManagerError::DiskNearlyFull { folder, percent, limit }.to_string();
    if inner.pauses.begin_low_space(reason.clone(), inner.config.disk_look_every) {
        tracing::error!("{reason}");
    }
    // Repeated at each check, for jobs that started since the last one.
    inner.running.cancel_for_space();
}
