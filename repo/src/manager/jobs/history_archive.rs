//! Archives the git data of an unused repository, whose text stays in the index, and restores it.
//!
//! The catalog decides whether a mirror may be deleted. The shard's manifest names the bundle too, so that searches and
//! reads need no query. Any other job of the repository restores it, which also settles a disagreement of the two.
//!
//! The bundle is verified before the mirror is deleted.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::archiving;
use super::fetching::restore_mirror;
use crate::catalog::{Archive, Job, JobKind, Record};
use crate::git::remove_folder;
use crate::manager::mirrors;
use crate::manager::state::inner::Inner;
use crate::repository::{EventKind, Repository};
use crate::{ManagerError, blocking, leftovers};

/// Runs the job. After a failure, a sync undoes its steps, and the repository counts as used.
pub(super) async fn archive(
    inner: &Arc<Inner>,
    job: &Job,
    before: Option<&Archive>,
    cancel: &Arc<AtomicBool>,
) -> Result<(), ManagerError> {
    let id = job.repository;
    let Some(record) = inner.catalog.record(id).await? else { return Ok(()) };
    match store_and_free(inner, &record, before, cancel).await {
        Ok(()) => Ok(inner.ownership.catalog_of(id)?.archive_cleared(job).await?),
        Err(error) if error.is_fenced() || cancel.load(Ordering::Acquire) => Err(error),
        Err(error) => {
            tracing::warn!(repository = %id, %error, "cannot archive a history");
            let message = format!("its history cannot be archived, and stays on disk: {error}");
            inner.ownership.event(id, EventKind::Notice, &message).await;
            inner.usage.touch(&record.repository.tenant, id);
            inner.request(id, JobKind::Sync).await
        }
    }
}

async fn store_and_free(
    inner: &Arc<Inner>,
    record: &Record,
    before: Option<&Archive>,
    cancel: &Arc<AtomicBool>,
) -> Result<(), ManagerError> {
    let id = record.repository.id;
    let cold = inner.archives()?;
    let lock = inner.lock_mirror(id, cancel).await?;
    restore_mirror(inner, record, before, cancel).await?;
    let incomplete = || ManagerError::MirrorPending { name: record.repository.name.clone() };
    if !has_mirror(inner, &record.repository).await? {
        return Err(incomplete());
    }
    let (bundle, bytes) = archiving::store(inner, record.clone(), cancel).await?;
    if bundle.is_empty() {
        return Err(incomplete());
    }
    crate::failpoint!("archive-stored");
    if !inner.ownership.catalog_of(id)?.set_history_archived(id, &bundle, bytes).await? {
        return Ok(());
    }
    crate::failpoint!("archive-recorded");
    let shared = Arc::clone(inner);
    let key = bundle.clone();
    blocking::run("free-history", move || {
        shared.index.shard_of(id)?.set_history_archive(id, Some(&key))?;
        crate::failpoint!("archive-unindexed");
        shared.mirrors.forget(id);
        Ok(leftovers::remove_mirror(&shared.config.mirror_path(id))?)
    })
    .await?;
    drop(lock);
    inner.backlog.commit_merges.wake();
    mirrors::wait_until_stored(inner, id, None, cancel).await?;
    // Recording again tells replicas of the upload.
    inner.ownership.catalog_of(id)?.set_history_archived(id, &bundle, bytes).await?;
    mirrors::retirement::retire_replaced(inner, id, &bundle).await?;
    crate::failpoint!("archive-cleared");
    let message = format!(
        "history archived as {bundle}, {bytes} bytes, in {}; the text stays searchable",
        cold.describe()
    );
    // Commands would repeat a notice after each later sync.
    inner.ownership.event(id, EventKind::Indexed, &message).await;
    Ok(())
}

/// Ends the archiving of a history if the mirror is back, and updates `archive`. The caller must hold the mirror's lock.
pub(super) async fn finish_restore(
    inner: &Arc<Inner>,
    repository: &Repository,
    archive: &mut Option<Archive>,
    is_fetched: bool,
) -> Result<(), ManagerError> {
    let id = repository.id;
    let Some(bundle) = inner.history_bundle(id, archive.as_ref()) else { return Ok(()) };
    if !is_fetched && !has_mirror(inner, repository).await? {
        return Ok(());
    }
    inner.ownership.catalog_of(id)?.set_history_restored(id, &bundle).await?;
    *archive = inner.catalog.archive(id).await?;
    let shared = Arc::clone(inner);
    blocking::run("restore-history", move || {
        shared.index.shard_of(id)?.set_history_archive(id, None)?;
        Ok(remove_folder(&shared.archived_refs_path(id))?)
    })
    .await?;
    inner.usage.touch(&repository.tenant, id);
    inner.schedule_commits(id);
    // An interrupted upkeep may have deleted a part of the mirror in cold storage.
    Ok(mirrors::request_full_upload(inner, id)?)
}

pub(super) async fn has_mirror(
    inner: &Arc<Inner>,
    repository: &Repository,
) -> Result<bool, ManagerError> {
    let inner = Arc::clone(inner);
    let repository = repository.clone();
    blocking::run("check-mirror", move || Ok(mirrors::is_complete(&inner, &repository)?)).await
}
