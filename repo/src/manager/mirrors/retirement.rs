//! The only way in which whole mirrors and archives leave cold storage.
//!
//! A job *retires* a folder: it records that the folder is no longer needed. After the grace period, the upkeep deletes the
//! folder if the catalog still says so, and its replacement is complete. A database that goes back in time loses the record
//! together with the change that caused it.

use aeterna_index::RepositoryId;

use super::marks;
use crate::ManagerError;
use crate::catalog::{Archive, ArchivePhase, Retired};
use crate::cold_storage::{ManifestScope, archives_folder, is_mirror_folder};
use crate::manager::state::inner::Inner;

enum Verdict {
    Removed,
    Replaced,
    NeededAgain,
    /// The folder may have the last copy of the repository.
    NotReplaced,
}

fn mirror_folder(inner: &Inner, id: RepositoryId) -> Option<String> {
    inner.cluster.as_ref().map(|_| ManifestScope::Mirror(id.0).to_string())
}

/// Retires all git data of a removed repository.
pub(crate) async fn retire_all(inner: &Inner, id: RepositoryId) -> Result<(), ManagerError> {
    let archives = inner.archives().ok().map(|_| archives_folder(id.0));
    let folders = Vec::from_iter(mirror_folder(inner, id).into_iter().chain(archives));
    Ok(inner.ownership.catalog_of(id)?.retire(id, &folders, true).await?)
}

/// Retires the git data that the archive with this bundle replaces.
pub(crate) async fn retire_replaced(
    inner: &Inner,
    id: RepositoryId,
    bundle: &str,
) -> Result<(), ManagerError> {
    let mirror = mirror_folder(inner, id);
    inner.ownership.catalog_of(id)?.retire(id, mirror.as_slice(), true).await?;
    retire_archives(inner, id, Some(bundle)).await
}

pub(crate) async fn retire_archives(
    inner: &Inner,
    id: RepositoryId,
    kept_bundle: Option<&str>,
) -> Result<(), ManagerError> {
    let mut folders = inner.archives()?.archive_folders(id.0).await?;
    folders.retain(|folder| !kept_bundle.is_some_and(|kept| kept.starts_with(folder)));
    Ok(inner.ownership.catalog_of(id)?.retire(id, &folders, false).await?)
}

/// Retires the archive of a repository that is searchable again. The next sync retries a failure.
pub(crate) async fn discard_archive(inner: &Inner, id: RepositoryId) {
    let discarded = async {
        if inner.catalog.archive(id).await?.is_some_and(|archive| archive.keeps_text()) {
            return Ok(());
        }
        retire_archives(inner, id, None).await?;
        Ok::<(), ManagerError>(inner.ownership.catalog_of(id)?.forget_archive(id).await?)
    };
    if let Err(error) = discarded.await {
        tracing::warn!(repository = %id, %error, "cannot retire the archive of a restored repository");
    }
}

/// Deletes a folder whose grace period is over, unless it is needed. Returns false if other work on the mirror is in the way.
pub(crate) async fn collect(inner: &Inner, retired: &Retired) -> Result<bool, ManagerError> {
    let id = retired.repository;
    let folder = retired.folder.as_str();
    // Jobs archive and restore under this lock.
    let Some(_lock) = inner.mirrors.try_lock(id) else { return Ok(false) };
    let verdict = judge(inner, id, folder).await?;
    let catalog = inner.ownership.catalog_of(id)?;
    if !catalog.is_still_retired(retired).await? {
        return Ok(true);
    }
    match verdict {
        Verdict::Removed | Verdict::Replaced => {
            let cold = match &inner.cluster {
                Some(cluster) if is_mirror_folder(folder) => cluster.config.cold.clone(),
                _ => inner.archives()?,
            };
            cold.collect_folder(folder).await?;
            if matches!(verdict, Verdict::Removed) && is_mirror_folder(folder) {
                catalog.record_removal(inner.index.number_of(id), id).await?;
            }
        }
        Verdict::NeededAgain => {}
        Verdict::NotReplaced => {
            tracing::warn!(repository = %id, folder, "keeping git data in cold storage, because its replacement is incomplete");
            return Ok(true);
        }
    }
    catalog.forget_retired(retired).await?;
    Ok(true)
}

async fn judge(inner: &Inner, id: RepositoryId, folder: &str) -> Result<Verdict, ManagerError> {
    if inner.catalog.record(id).await?.is_none_or(|record| record.is_erased()) {
        return Ok(Verdict::Removed);
    }
    let is_in_use = |archive: &Archive| {
        matches!(archive.phase, ArchivePhase::Archived | ArchivePhase::Restoring)
            || archive.keeps_text()
    };
    let archive = inner.catalog.archive(id).await?.filter(is_in_use);
    let is_replaced = match (archive.map(|archive| archive.bundle), &inner.cluster) {
        (Some(Some(bundle)), _) if bundle.starts_with(folder) => return Ok(Verdict::NeededAgain),
        (Some(Some(bundle)), _) => inner.archives()?.has_archive(&bundle).await?,
        // The repository has no commits.
        (Some(None), _) => true,
        (None, _) if is_mirror_folder(folder) => return Ok(Verdict::NeededAgain),
        (None, Some(cluster)) => cluster.config.cold.has_mirror(id.0).await?,
        (None, None) => {
            let home = inner.config.mirror_path(id);
            home.exists() && !marks::is_damaged(&home)
        }
    };
    Ok(if is_replaced { Verdict::Replaced } else { Verdict::NotReplaced })
}
