//! Implements [`ShardBackend`] with the manager's index and catalog.

use std::path::PathBuf;
use std::sync::Arc;

use aeterna_index::{IndexError, RemoteFiles};

use crate::catalog::{CatalogError, Fence, without_waiting};
use crate::manager::background::commit_index;
use crate::manager::mirrors;
use crate::manager::reconcile::{comparison, content_check, takeover};
use crate::manager::state::inner::Inner;
use crate::manager::state::permission_gate::Arrival;
use crate::shards::{Exchange, ShardBackend, ShardHandle, ShardPaths};
use crate::{ManagerError, blocking};

impl ShardBackend for Inner {
    fn places(&self, shard: u32) -> ShardPaths {
        ShardPaths::new(self.config.index_path.clone(), self.index.folder_of(shard), shard)
    }

    fn is_stopping(&self) -> bool {
        self.stopping()
    }

    async fn raise_epoch(&self, fence: Fence) -> Result<(), CatalogError> {
        if !self.catalog.has_cluster().await? {
            return Err(CatalogError::Emptied);
        }
        self.catalog.raise_epoch(fence).await
    }

    fn generation(&self, shard: u32) -> Option<u64> {
        self.index.shard(shard).map(|shard| shard.generation())
    }

    fn commits_generation(&self, shard: u32) -> u64 {
        self.index.shard(shard).map_or(0, |shard| shard.commits_generation())
    }

    fn is_reading_commits(&self, shard: u32) -> bool {
        self.index
            .shard(shard)
            .is_some_and(|shard| !commit_index::pending_in(self, &shard).is_empty())
    }

    fn has_pending_work(&self, shard: u32) -> bool {
        self.index.shard(shard).is_some_and(|open| comparison::has_pending_work(&open))
            || self.is_reading_commits(shard)
    }

    async fn open(&self, shard: u32) -> Result<(), ManagerError> {
        let index = self.index.clone();
        blocking::run("open-shard", move || Ok(index.open_shard(shard).map(drop)?)).await
    }

    fn opens_restoring(&self) -> bool {
        true
    }

    async fn open_restoring(
        &self,
        shard: u32,
        folder: PathBuf,
        files: Arc<dyn RemoteFiles>,
    ) -> Result<(), ManagerError> {
        let index = self.index.clone();
        let open = move || Ok(index.open_restoring(shard, &folder, files).map(drop)?);
        blocking::run("open-restoring", open).await
    }

    async fn reserve_space(&self, held: &ShardHandle, bytes: u64) -> Result<(), ManagerError> {
        mirrors::reserve_space(self, held, bytes).await
    }

    async fn replace(&self, shard: u32, exchange: Exchange) -> Result<(), ManagerError> {
        let index = self.index.clone();
        blocking::run("open-copy", move || index.replace_shard(shard, exchange).map(drop)).await
    }

    async fn export(&self, shard: u32, into: PathBuf) -> Result<u64, ManagerError> {
        let open = self.index.shard(shard).ok_or(IndexError::NotHeld { shard })?;
        blocking::run("export", move || {
            let generation = open.export(&into)?.generation;
            open.export_commits(&into)?;
            Ok(generation)
        })
        .await
    }

    async fn close(&self, shard: u32) -> Result<(), ManagerError> {
        self.forget_shard(shard);
        let index = self.index.clone();
        blocking::run("close-shard", move || {
            index.close_shard(shard);
            Ok(())
        })
        .await?;
        // Records are applied for as long as the shard is open.
        self.reconciler.forget_shard(shard);
        Ok(())
    }

    async fn stop_writing(&self, shard: u32) {
        self.running.stop_shard(self.ownership.in_shard(shard)).await;
    }

    async fn flush(&self, shard: u32) {
        mirrors::flush(self, shard).await;
    }

    async fn reconcile(&self, fence: Fence, lost: Vec<String>) -> Result<(), ManagerError> {
        content_check::check_before_serving(
            &self.config,
            self.index.shard(fence.shard).into_iter().collect(),
        )
        .await?;
        takeover::shard(self, fence.shard, self.catalog.under(fence), lost).await
    }

    async fn admit_update(&self) -> Result<(), ManagerError> {
        without_waiting(self.wait_for_permissions(Arrival::Update)).await
    }

    async fn admit_restore(&self) -> Result<(), ManagerError> {
        match self.admit_update().await {
            // Nothing is indexed during an outage, and the shard may have no other holder.
            Err(_) if !self.catalog.is_available() => Ok(()),
            admitted => admitted,
        }
    }

    async fn show_copy(&self, held: &ShardHandle) -> Result<(), ManagerError> {
        comparison::show_new(self, held).await.map(drop)
    }

    async fn confirm_copy(&self, held: &ShardHandle) -> Result<bool, ManagerError> {
        comparison::show_new(self, held).await?.ok_or(ManagerError::CatalogAway)
    }

    async fn show_newer(&self, held: &ShardHandle) -> Result<(), ManagerError> {
        comparison::show_newer(self, held.shard).await;
        Ok(())
    }

    async fn spare_files(&self, shard: u32) -> Result<(Exchange, bool), ManagerError> {
        let cluster = self.cluster.as_ref().ok_or(ManagerError::NoCluster)?;
        mirrors::spare_files(self, &cluster.config.cold, shard).await
    }

    fn serves(&self, _: &ShardHandle) {
        self.scheduler.notify_one();
        self.backlog.wake_all();
    }

    fn fenced(&self, shard: u32, error: &ManagerError) {
        self.fenced(shard, error);
    }
}
