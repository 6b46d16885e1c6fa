//! Job that moves a repository to cold storage and then removes it from index and disk.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::fetching::{fetch, restore_mirror};
use crate::catalog::{Archive, Job, JobKind, Record};
use crate::cold_storage::{ArchiveManifest, BUNDLE};
use crate::git::{self, BundleContents, GitError, Mirror, remove_folder};
use crate::manager::background::moves::resolve_before_fetch;
use crate::manager::mirrors::{
    MirrorBackup, copy_metadata_files, files_of, is_damaged, refs_with_objects, retirement,
};
use crate::manager::state::inner::Inner;
use crate::manager::visibility::reconciler::Occasion;
use crate::repository::EventKind;
use crate::{ManagerError, blocking};

/// Moves a repository to cold storage, unless a restore is requested meanwhile.
pub(super) async fn archive(
    inner: &Arc<Inner>,
    job: &Job,
    before: Option<&Archive>,
    cancel: &Arc<AtomicBool>,
) -> Result<(), ManagerError> {
    let id = job.repository;
    let Some(record) = inner.catalog.record(id).await? else { return Ok(()) };
    if record.is_kept {
        return Ok(());
    }
    if record.removed {
        return Ok(inner.ownership.catalog_of(id)?.request_job(id, JobKind::Remove).await?);
    }
    let cold = inner.archives()?;
    let _lock = inner.lock_mirror(id, cancel).await?;
    restore_mirror(inner, &record, before, cancel).await?;
    if !inner.config.mirror_path(id).exists() || is_damaged(&inner.config.mirror_path(id)) {
        let Some(checked) = resolve_before_fetch(inner, &record.repository, cancel).await? else {
            return Ok(());
        };
        fetch(inner, &record, JobKind::Sync, checked, cancel).await?;
    }
    let (bundle, bytes) = store(inner, record, cancel).await?;
    crate::failpoint!("archive-stored");
    let family = inner.catalog.family(id).await?;
    if !inner.ownership.catalog_of(id)?.set_archived(id, &bundle, bytes).await? {
        retirement::retire_archives(inner, id, None).await?;
        // A restore was requested meanwhile, so the repository stays indexed.
        return inner.request(id, JobKind::Sync).await;
    }
    crate::failpoint!("archive-recorded");
    inner.changed(&family).await?;
    let message = match &*bundle {
        "" => "archived; it has no commits".to_owned(),
        key => format!("archived as {key}, {bytes} bytes, in {}", cold.describe()),
    };
    inner.ownership.event(id, EventKind::Notice, &message).await;
    clear(inner, job).await
}

/// Uploads an archive of a mirror, whose lock the caller holds. Returns the key and size of its bundle.
pub(super) async fn store(
    inner: &Arc<Inner>,
    record: Record,
    cancel: &Arc<AtomicBool>,
) -> Result<(String, u64), ManagerError> {
    let id = record.repository.id;
    let cold = inner.archives()?;
    let inner = inner.clone();
    let cancel = cancel.clone();
    blocking::run("archive", move || {
        aeterna_index::yield_to_searches(inner.config.background_nice);
        let stop = || inner.stopping() || !inner.ownership.owns_repository(id);
        MirrorBackup { inner: &inner, cold: &cold, id, stop: &stop }.archive(&record, &cancel)
    })
    .await
}

/// Removes an archived repository from index and disk, and completes its job.
pub(super) async fn clear(inner: &Arc<Inner>, job: &Job) -> Result<(), ManagerError> {
    let id = job.repository;
    let Some(archive) = inner.catalog.archive(id).await? else { return Ok(()) };
    // Mark the repository as archived before removing it from the index, so that searches never omit it silently.
    inner.reconcile(id, Occasion::Change).await?;
    let shared = inner.clone();
    blocking::run("clear", move || {
        let shard = shared.index.shard_of(id)?;
        if shard.revisions(id).is_some() {
            shard.remove_repository(id)?;
        }
        crate::failpoint!("archive-unindexed");
        shared.mirrors.forget(id);
        git::remove_folder(&shared.archived_refs_path(id))?;
        Ok(git::remove_folder(&shared.config.mirror_path(id))?)
    })
    .await?;
    if !archive.is_cleared {
        let bundle = archive.bundle.as_deref().unwrap_or_default();
        retirement::retire_replaced(inner, id, bundle).await?;
    }
    crate::failpoint!("archive-cleared");
    inner.backlog.maintenance.remove(id);
    inner.backlog.maintenance.wake();
    Ok(inner.ownership.catalog_of(id)?.archive_cleared(job).await?)
}

impl MirrorBackup<'_> {
    /// Writes a mirror to cold storage as a git bundle, after a test clone of the bundle. Returns
    /// its key and size.
    fn archive(&self, record: &Record, cancel: &AtomicBool) -> Result<(String, u64), ManagerError> {
        let Some(mirror) = Mirror::open(&self.inner.config.mirror_path(self.id))? else {
            return Err(ManagerError::Cancelled(self.id));
        };
        let folder = self.temporary_folder("archive");
        let clone = self.temporary_folder("clone");
        remove_folder(&folder)?;
        remove_folder(&clone)?;
        let archived = self.archive_in(record, &mirror, &folder, &clone, cancel);
        remove_folder(&folder)?;
        remove_folder(&clone)?;
        archived
    }

    fn archive_in(
        &self,
        record: &Record,
        mirror: &Mirror,
        folder: &std::path::Path,
        clone: &std::path::Path,
        cancel: &AtomicBool,
    ) -> Result<(String, u64), ManagerError> {
        copy_metadata_files(mirror, folder)?;
        let refs = refs_with_objects(mirror)?;
        let tips: Vec<_> = refs.iter().map(|(_, id)| *id).collect();
        let bundle = folder.join(format!("repository{BUNDLE}"));
        let contents = BundleContents { refs, without: Vec::new() };
        if !self.git().create_bundle(mirror, &contents, &bundle)? {
            return Ok(Default::default());
        }
        let index = self.git().verify_by_clone(mirror, &tips, &bundle, clone)?;
        let beside = folder.join("repository.idx");
        fs::copy(&index, &beside).map_err(GitError::io("cannot copy", &index))?;
        if cancel.load(Ordering::Acquire) {
            return Err(GitError::Cancelled.into());
        }
        let repository = &record.repository;
        let about = ArchiveManifest {
            name: repository.name.clone(),
            tenant: repository.tenant.clone(),
            url: repository.url.clone(),
            branches: repository.branches.clone(),
            files: Default::default(),
        };
        self.wait(self.cold.upload_archive(self.id.0, about, files_of(folder)?))
    }
}
