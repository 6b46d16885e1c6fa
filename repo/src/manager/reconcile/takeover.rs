//! Reconciles the catalog, the index and the disk at startup and when a shard is taken over.
//!
//! The catalog determines which repositories exist. The index determines which of their commits are indexed.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aeterna_index::{IndexError, RepositoryId, Shard};

use super::changes;
use crate::catalog::{Catalog, CatalogError, JobKind, PageFilter, Record, millis};
use crate::excluded::{has_other_exclusions, owner_of_exclusions};
use crate::leftovers::{self, ManagedFolder};
use crate::manager::state::attempts;
use crate::manager::state::inner::Inner;
use crate::manager::state::mirror_queue::Needs;
use crate::manager::visibility::reconciler::{Difference, Occasion, Reconciler, difference};
use crate::repository::{EventKind, State};
use crate::{ManagerConfig, ManagerError, blocking, git};

pub(crate) async fn reconcile(inner: &Inner) -> Result<(), ManagerError> {
    if inner.cluster.is_none() {
        check_catalog(inner).await?;
    }
    clean_disk(inner).await?;
    changes::repair_families(inner).await;
    // In a cluster, each shard is reconciled at its takeover instead.
    if inner.cluster.is_none() { all(inner).await } else { Ok(()) }
}

/// Reconciles the shards of a single server. No job may run meanwhile.
pub(super) async fn all(inner: &Inner) -> Result<(), ManagerError> {
    for shard in inner.index.shards() {
        clean_index(shard, &inner.catalog).await?;
    }
    repositories(inner, &inner.catalog, None).await
}

/// Reconciles a shard of a cluster. None of its jobs may run meanwhile.
pub(crate) async fn shard(
    inner: &Inner,
    number: u32,
    catalog: Catalog,
    lost: Vec<String>,
) -> Result<(), ManagerError> {
    let shard = inner.index.shard(number).ok_or(IndexError::NotHeld { shard: number })?;
    let turn = inner.reconciler.turn(Some(number)).await;
    let applied = catalog.changes_of(number).await?;
    inner.comparisons.owned.lock().applied.insert(number, applied);
    drop(turn);
    clean_index(shard, &catalog).await?;
    repositories(inner, &catalog, Some(number)).await?;
    if !lost.is_empty() {
        tracing::error!(shard = number, ?lost, "cold storage has lost files of the shard");
    }
    Ok(())
}

/// Removes repositories from a shard that are not in the catalog, and requests a job that removes
/// archived ones.
async fn clean_index(shard: Arc<Shard>, catalog: &Catalog) -> Result<(), ManagerError> {
    let held = shard.repositories();
    let ids: Vec<RepositoryId> = held.iter().map(|info| info.id).collect();
    let known = catalog.known(&ids).await?;
    let mut unknown = Vec::new();
    for info in held {
        match known.get(&info.id) {
            None => unknown.push(info),
            // The archived repository's removal from the index was interrupted, or cold storage had an older state of
            // the shard.
            Some(State::Archived) => catalog.request_job(info.id, JobKind::Sync).await?,
            Some(_) => {}
        }
    }
    blocking::run("clean-shard", move || {
        for info in unknown {
            tracing::warn!(repository = %info.id, name = info.name, "not in the catalog");
            shard.remove_repository(info.id)?;
        }
        Ok(())
    })
    .await
}

/// Fails if the catalog has none of the repositories on disk. The database was then emptied or
/// belongs to another server, and reconciling would delete everything.
async fn check_catalog(Inner { catalog, config, index, .. }: &Inner) -> Result<(), ManagerError> {
    let shards = index.shards();
    let indexed: Vec<RepositoryId> =
        shards.iter().flat_map(|shard| shard.repositories()).map(|info| info.id).collect();
    let mirrored = mirrored(&own_folders(config)?);
    for (held, path) in [(indexed, &config.index_path), (mirrored, &config.base_path)] {
        if held.is_empty() || !catalog.known(&held).await?.is_empty() {
            continue;
        }
        let reason = format!(
            "the database knows none of its {} repositories; check `database_url`, or use an empty data folder",
            held.len()
        );
        let path = path.clone();
        let source = std::io::Error::other(reason);
        return Err(ManagerError::Io { action: "refusing to empty", path, source });
    }
    Ok(())
}

fn own_folders(config: &ManagerConfig) -> Result<Vec<(PathBuf, ManagedFolder)>, ManagerError> {
    let base = &config.base_path;
    let failed = |source| ManagerError::Io { action: "cannot list", path: base.clone(), source };
    leftovers::managed_folders(base).map_err(failed)
}

fn mirrored(folders: &[(PathBuf, ManagedFolder)]) -> Vec<RepositoryId> {
    let id = |own: &ManagedFolder| match own {
        ManagedFolder::Mirror(id) => Some(*id),
        ManagedFolder::Temporary => None,
    };
    folders.iter().filter_map(|(_, own)| id(own)).collect()
}

async fn clean_disk(Inner { catalog, config, cluster, .. }: &Inner) -> Result<(), ManagerError> {
    let folders = own_folders(config)?;
    let mirrored = mirrored(&folders);
    let known = catalog.known(&mirrored).await?;
    let are_others = !mirrored.is_empty() && known.is_empty();
    if are_others {
        let folder = config.base_path.display();
        tracing::warn!(%folder, "keeping git mirrors that the database does not know: they may belong to another server");
    }
    let is_leftover = |own: &ManagedFolder| match own {
        ManagedFolder::Mirror(id) => !are_others && !known.contains_key(id),
        ManagedFolder::Temporary => true,
    };
    for (path, own) in folders.iter().filter(|(_, own)| is_leftover(own)) {
        if let Err(error) = clear_leftover(path, *own, cluster.is_some()) {
            tracing::warn!(%error, "cannot remove a leftover folder; will retry at the next start");
        }
    }
    Ok(())
}

/// A removal deletes the mirror before the row. So a whole mirror without a row means that the database has lost the
/// row, and on a single server that mirror may be the repository's last copy. A cluster has another in cold storage.
fn clear_leftover(path: &Path, own: ManagedFolder, in_cluster: bool) -> Result<(), git::GitError> {
    if let ManagedFolder::Mirror(id) = own
        && !in_cluster
        && leftovers::is_mirror(path)?
    {
        let kept = leftovers::set_aside(path, id)?;
        tracing::warn!(
            folder = %kept.display(),
            "keeping a git mirror that the database has forgotten; recover or delete it (`aeterna docs recovery`)"
        );
        return Ok(());
    }
    tracing::info!(folder = %path.display(), "removing a leftover");
    git::remove_folder(path)
}

/// Applies the records of the catalog or of one shard, page by page, and plans their work.
async fn repositories(
    inner: &Inner,
    catalog: &Catalog,
    shard: Option<u32>,
) -> Result<(), ManagerError> {
    attempts::take_over(inner, shard).await?;
    let mut unlisted = inner.visibility.ids(shard);
    let mut pages = catalog.pages(shard, PageFilter::Others);
    while let Some(page) = apply_page(&inner.reconciler, shard, pages.next(), &mut unlisted).await?
    {
        let owners: Vec<RepositoryId> = page.iter().map(owner_of_exclusions).collect();
        let exclusions = catalog.effective_exclusions_of_all(&owners).await?;
        for (record, owner) in page.iter().zip(&owners) {
            let patterns = exclusions.get(owner).map(Vec::as_slice).unwrap_or_default();
            plan_work(inner, catalog, record, patterns).await?;
        }
    }
    // There can be any number of archived repositories. Read only as many as a search response can list.
    let mut pages = catalog.pages(shard, PageFilter::Archived);
    while inner.visibility.has_room_for_archived()
        && apply_page(&inner.reconciler, shard, pages.next(), &mut unlisted).await?.is_some()
    {}
    let turn = inner.reconciler.turn(shard).await;
    let unlisted = Vec::from_iter(unlisted);
    let known = catalog.known(&unlisted).await?;
    for id in unlisted.into_iter().filter(|id| !known.contains_key(id)) {
        turn.hide(id);
        inner.watchers.remove(id);
    }
    Ok(())
}

async fn apply_page(
    reconciler: &Reconciler,
    shard: Option<u32>,
    read: impl Future<Output = Result<Option<Vec<Record>>, CatalogError>>,
    unlisted: &mut HashSet<RepositoryId>,
) -> Result<Option<Vec<Record>>, ManagerError> {
    let turn = reconciler.turn(shard).await;
    let Some(page) = read.await? else { return Ok(None) };
    for record in &page {
        turn.apply(record, Occasion::Takeover).await?;
        unlisted.remove(&record.repository.id);
    }
    Ok(Some(page))
}

/// Requests the job and the background work that a repository needs. `patterns` are its excluded paths.
async fn plan_work(
    inner: &Inner,
    catalog: &Catalog,
    record: &Record,
    patterns: &[String],
) -> Result<(), ManagerError> {
    let repository = &record.repository;
    let id = repository.id;
    let planned = repository.next_attempt_at.is_some();
    if record.is_kept {
        // The index may be from an upload before the repository was hidden.
        if inner.index.shard_of(id)?.revisions(id).is_some() {
            catalog.request_job(id, JobKind::Sync).await?;
        }
        return Ok(());
    }
    if record.removed {
        return Ok(catalog.request_job(id, JobKind::Remove).await?);
    }
    attempts::take_over_repository(inner, catalog, record).await?;
    inner.schedule_commits(id);
    let shard = inner.index.shard_of(id)?;
    let difference = difference(&shard, repository);
    if difference.is_none()
        && let Some(indexed_at) = repository.indexed_at
    {
        inner.reconciler.note_recorded(id, millis(indexed_at));
    }
    let is_idle = matches!(repository.state, State::Requested | State::Pending | State::Rejected);
    inner.mirrors.note(id, |notes| notes.bytes = repository.size_bytes);
    if let Some(cluster) = &inner.cluster {
        if !is_idle && repository.indexed_at.is_some() {
            let is_check_due = cluster.held(shard.number()).is_some_and(|held| held.is_check_due());
            inner.mirrors.request(id, if is_check_due { Needs::REPAIR } else { Needs::EXCHANGE });
        }
    } else {
        inner.reconcile_history_archive(repository).await?;
    }
    match repository.state {
        _ if is_idle => return Ok(()),
        State::Cloning | State::Indexing => {
            let message = format!("a restart cut its {} off; it continues", repository.state);
            inner.ownership.event(id, EventKind::Recovered, &message).await;
            if !planned {
                catalog.request_job(id, JobKind::Sync).await?;
            }
            return Ok(());
        }
        State::Approved if !planned => {
            return Ok(catalog.request_job(id, JobKind::Sync).await?);
        }
        _ => {}
    }
    if !planned && let Some(difference) = difference {
        let (kind, message) = match difference {
            Difference::Missing => {
                (JobKind::Reindex, "the index does not hold it; it is indexed again")
            }
            Difference::Other => {
                (JobKind::Sync, "the index holds other commits than the catalog says; it is synced")
            }
        };
        inner.ownership.event(id, EventKind::Recovered, message).await;
        catalog.request_job(id, kind).await?;
    } else if !planned && has_other_exclusions(&shard, id, patterns) {
        let message = "the index excludes other paths than the catalog says; it is synced";
        inner.ownership.event(id, EventKind::Recovered, message).await;
        catalog.request_job(id, JobKind::Sync).await?;
    } else if !planned && shard.is_outdated(id)? {
        let message = "this version finds more text in some files; they are read again";
        inner.ownership.event(id, EventKind::Recovered, message).await;
        catalog.request_job(id, JobKind::Sync).await?;
    }
    inner.schedule_history_gaps(id);
    if shard.symbols_pending(id) {
        inner.backlog.maintenance.insert(id);
    }
    Ok(())
}
