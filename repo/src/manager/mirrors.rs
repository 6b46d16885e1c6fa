//! Background thread that uploads mirrors to cold storage as git bundles, and restores mirrors for
//! a shard's new owner.
//!
//! A full bundle is followed by one incremental bundle per sync. When the incremental bundles are too many or too
//! large, a new full bundle replaces them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use gix::bstr::BString;
use gix::hash::ObjectId;
use tokio::runtime::Handle;
use tracing::field::Empty;

use super::backlog::MirrorWork;
use super::inner::Inner;
use crate::catalog::{ArchivePhase, JobKind, Record};
use crate::cold_storage::{ColdError, ColdFile, ColdManifest, ColdStorage, LocalFile};
use crate::git::{self, BundleContents, Git, GitError, Mirror, MirrorPaths, remove_folder};
use crate::leftovers::{self, ManagedFolder};
use crate::repository::{EventKind, State};
use crate::{ManagerError, spans};

const MAX_INCREMENTS: usize = 50;
/// Incremental bundles are kept up to this total size, even if the full bundle is smaller.
const SMALL_INCREMENTS: u64 = 1 << 20;
const CANCEL_CHECK_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_DELAY: Duration = Duration::from_secs(60);
/// A mirror's files other than objects. `shallow` exists only in shallow mirrors.
const METADATA_FILES: [&str; 4] = ["packed-refs", "HEAD", "config", "shallow"];
/// File with object ids. The bundles hold these objects and everything that they refer to.
const TIPS_FILE: &str = "tips";

pub(crate) fn run(inner: &Arc<Inner>, runtime: &Handle) {
    let Some(cluster) = &inner.cluster else { return };
    aeterna_index::yield_to_searches(inner.config.background_nice);
    if !git::is_installed(&inner.config.git.git_program) {
        tracing::error!("git not found: mirrors are not copied to cold storage");
        return;
    }
    let mut failed = BTreeMap::new();
    let (mut foreign, mut looked) = (BTreeSet::new(), Instant::now());
    let mut tried = Instant::now();
    while !inner.stopping() {
        if tried.elapsed() >= RETRY_DELAY {
            failed.into_iter().for_each(|(id, work)| inner.schedule_mirror_work(id, work));
            (failed, tried) = (BTreeMap::new(), Instant::now());
        }
        if looked.elapsed() >= cluster.config.mirrors_every {
            foreign = remove_foreign_mirrors(inner, runtime, &foreign).unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot remove mirrors of shards owned by other nodes");
                BTreeSet::new()
            });
            looked = Instant::now();
        }
        let Some((id, work)) = next(inner) else {
            inner.backlog.mirrors.wait(RETRY_DELAY.min(cluster.config.mirrors_every));
            continue;
        };
        let span = tracing::info_span!(parent: None, "mirror", repository = %id, trace_id = Empty);
        let span = spans::begin_trace(span, "mirror").entered();
        let cold = cluster.config.cold.clone();
        let mirrors = MirrorBackup { inner, runtime, cold: &cold, id };
        let done = match work {
            MirrorWork::Upload => mirrors.upload(),
            MirrorWork::Restore => mirrors.restore_or_fetch(),
        };
        match done {
            Err(ManagerError::Git(GitError::Cancelled)) if inner.pauses.low_space().is_some() => {
                failed.insert(id, work);
            }
            Ok(()) | Err(ManagerError::Git(GitError::Cancelled)) => {}
            Err(error) if error.is_fenced() => {}
            Err(error) => {
                tracing::warn!(repository = %id, ?work, %error, "mirror transfer failed; will retry");
                spans::failed(&span, &error);
                failed.insert(id, work);
            }
        }
    }
}

/// Work waits in the queue until its shard is served, and while the disk is full.
fn next(inner: &Inner) -> Option<(RepositoryId, MirrorWork)> {
    if inner.pauses.current().is_some() {
        return None;
    }
    inner.backlog.mirrors.take_first(|id| inner.owns_repository(id))
}

/// Removes the mirrors of shards that this node does not hold. A mirror is removed only if the previous check
/// (`before`) also found it, so that a shard that returns soon keeps its mirrors. Mirrors unknown to the catalog are
/// kept. Returns the remaining mirrors of other nodes' shards.
fn remove_foreign_mirrors(
    inner: &Inner,
    runtime: &Handle,
    before: &BTreeSet<RepositoryId>,
) -> Result<BTreeSet<RepositoryId>, ManagerError> {
    let base = &inner.config.base_path;
    let mut foreign = BTreeMap::new();
    for (path, own) in
        leftovers::managed_folders(base).map_err(GitError::io("cannot list", base))?
    {
        if let ManagedFolder::Mirror(id) = own
            && inner.catalog_of(id).is_err()
        {
            foreign.insert(id, path);
        }
    }
    let ids: Vec<RepositoryId> = foreign.keys().copied().collect();
    let known = runtime.block_on(inner.catalog.known(&ids))?;
    for id in ids.iter().filter(|id| before.contains(*id) && known.contains_key(*id)) {
        tracing::info!(repository = %id, "removing the mirror of another node's shard");
        foreign.remove(id).as_deref().map(remove_folder).transpose()?;
    }
    Ok(foreign.into_keys().collect())
}

pub(crate) struct MirrorBackup<'a> {
    pub(crate) inner: &'a Inner,
    pub(crate) runtime: &'a Handle,
    pub(crate) cold: &'a ColdStorage,
    pub(crate) id: RepositoryId,
}

struct BundlePlan {
    /// Stored bundles to keep, in the order of their names.
    kept: BTreeMap<String, ColdFile>,
    without: Vec<ObjectId>,
}

impl MirrorBackup<'_> {
    fn should_stop(&self) -> bool {
        self.inner.stopping() || !self.inner.owns_repository(self.id)
    }

    pub(super) fn with_git<T>(
        &self,
        work: impl FnOnce(&Git<'_>) -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let stop = || self.should_stop();
        let config = &self.inner.config.git;
        work(&Git { program: &config.git_program, timeout: config.bundle_timeout, stop: &stop })
    }

    /// Blocks on a call to cold storage. Fails with [`GitError::Cancelled`] if the work is cancelled first.
    pub(super) fn wait<T>(
        &self,
        work: impl Future<Output = Result<T, ColdError>>,
    ) -> Result<T, ManagerError> {
        self.runtime.block_on(async {
            tokio::pin!(work);
            loop {
                tokio::select! {
                    done = &mut work => return Ok(done?),
                    () = tokio::time::sleep(CANCEL_CHECK_INTERVAL) => {
                        if self.should_stop() {
                            return Err(GitError::Cancelled.into());
                        }
                    }
                }
            }
        })
    }

    /// Returns a folder for temporary files, which the next start removes if it is left over.
    pub(super) fn temporary_folder(&self, what: &str) -> PathBuf {
        self.inner.config.base_path.join(format!("tmp-{}.{what}", self.id))
    }

    fn upload(&self) -> Result<(), ManagerError> {
        let shard = self.inner.index.number_of(self.id);
        let held = self.inner.cluster.as_ref().and_then(|cluster| cluster.held(shard));
        let Some(held) = held.filter(|held| held.is_serving()) else { return Ok(()) };
        let record = self.runtime.block_on(self.inner.catalog.record(self.id))?;
        let is_kept = |record: Record| {
            !record.repository.is_further_part() && record.repository.state != State::Archived
        };
        if !record.is_some_and(is_kept) {
            return Ok(());
        }
        let Some(mirror) = Mirror::open(&self.inner.mirror_path(self.id))? else { return Ok(()) };
        let folder = self.temporary_folder("bundle");
        remove_folder(&folder)?;
        let uploaded = self.upload_from(&mirror, &folder, held.epoch);
        remove_folder(&folder)?;
        uploaded?;
        let archive = self.runtime.block_on(self.inner.catalog.archive(self.id))?;
        if archive.is_some_and(|archive| archive.phase == ArchivePhase::Restored) {
            self.runtime.block_on(discard_archive(self.inner, self.id));
        }
        Ok(())
    }

    fn upload_from(&self, mirror: &Mirror, folder: &Path, epoch: u64) -> Result<(), ManagerError> {
        copy_metadata_files(mirror, folder)?;
        let refs = refs_with_objects(mirror)?;
        let mut tips: Vec<ObjectId> = refs.iter().map(|(_, id)| *id).collect();
        tips.sort();
        tips.dedup();
        let text: String = tips.iter().map(|id| format!("{id}\n")).collect();
        let path = folder.join(TIPS_FILE);
        fs::write(&path, text).map_err(GitError::io("cannot write", path))?;
        let before = self.wait(self.cold.newest_mirror(self.id.0))?;
        if before.as_ref().is_some_and(|before| is_same(folder, before)) {
            return Ok(());
        }
        let mut plan = self.plan(mirror, folder, before.as_ref())?;
        let name = |plan: &BundlePlan| format!("{:06}.bundle", plan.kept.len());
        let contents = BundleContents { refs, without: std::mem::take(&mut plan.without) };
        let into = folder.join(name(&plan));
        let made = self.with_git(|git| git.create_bundle(mirror, &contents, &into));
        match made {
            // The mirror may lack the objects that the increment builds on. Create a full bundle instead.
            Err(GitError::Bundle { .. }) if !plan.kept.is_empty() => {
                plan.kept.clear();
                let contents = BundleContents { without: Vec::new(), ..contents };
                let into = folder.join(name(&plan));
                self.with_git(|git| git.create_bundle(mirror, &contents, &into))?;
            }
            made => drop(made?),
        }
        let files = files_of(folder)?;
        let manifest = self.wait(self.cold.upload_mirror((self.id.0, epoch), files, plan.kept))?;
        if let Some(cluster) = &self.inner.cluster {
            let grace = cluster.config.garbage_grace;
            self.wait(self.cold.collect_mirror_garbage(&manifest, grace))?;
        }
        tracing::debug!(repository = %self.id, bytes = manifest.bytes(), "mirror uploaded");
        Ok(())
    }

    /// Plans an incremental bundle, or a full one if the existing increments are too many or too large.
    fn plan(
        &self,
        mirror: &Mirror,
        folder: &Path,
        before: Option<&ColdManifest>,
    ) -> Result<BundlePlan, ManagerError> {
        let mut plan = BundlePlan { kept: BTreeMap::new(), without: Vec::new() };
        let files = before.and_then(|before| before.files.as_ref());
        let Some((files, tips)) = files.and_then(|files| Some((files, files.get(TIPS_FILE)?)))
        else {
            return Ok(plan);
        };
        let bundles: BTreeMap<String, ColdFile> = files
            .iter()
            .filter(|(name, _)| name.ends_with(".bundle"))
            .map(|(name, file)| (name.clone(), file.clone()))
            .collect();
        let full = bundles.values().next().map_or(0, |file| file.bytes);
        let increments: u64 = bundles.values().skip(1).map(|file| file.bytes).sum();
        let same_format =
            files.get("config").is_some_and(|file| file.is_at(&folder.join("config")));
        // The tips of a shallow history do not tell which objects cold storage has.
        let is_shallow = folder.join("shallow").exists() || files.contains_key("shallow");
        if bundles.len() > MAX_INCREMENTS
            || increments > full.max(SMALL_INCREMENTS)
            || !same_format
            || is_shallow
        {
            return Ok(plan);
        }
        let path = folder.join("tips-before");
        self.wait(self.cold.restore_mirror_file(tips, &path))?;
        let text = fs::read_to_string(&path).map_err(GitError::io("cannot read", &path))?;
        fs::remove_file(&path).map_err(GitError::io("cannot remove", &path))?;
        let objects = mirror.objects(1)?;
        let mut reader = objects.reader();
        let known = text.lines().filter_map(|line| ObjectId::from_hex(line.as_bytes()).ok());
        plan.without = known.filter(|id| reader.header(id).is_ok()).collect();
        plan.kept = bundles;
        Ok(plan)
    }

    fn restore_or_fetch(&self) -> Result<(), ManagerError> {
        let Some(cancel) = self.inner.begin_job(self.id, true) else {
            // The running job restores the mirror itself.
            return Ok(());
        };
        let restored = if self.should_stop() { Ok(true) } else { self.restore(&cancel) };
        self.inner.end_job(self.id);
        if !restored?
            && !self.inner.mirror_path(self.id).exists()
            && self.inner.owns_repository(self.id)
        {
            self.runtime.block_on(self.inner.request(self.id, JobKind::Sync))?;
        }
        self.inner.schedule_history(self.id);
        self.inner.schedule_commits(self.id);
        Ok(())
    }

    /// Restores the mirror from cold storage unless it exists. Returns whether it did. The caller
    /// must have registered a job of the repository.
    pub(crate) fn restore(&self, cancel: &AtomicBool) -> Result<bool, ManagerError> {
        let home = self.inner.mirror_path(self.id);
        if home.exists() || !git::is_installed(&self.inner.config.git.git_program) {
            return Ok(false);
        }
        let Some(files) = self.stored_files()? else { return Ok(false) };
        let temporary = self.inner.config.base_path.join(format!("tmp-{}", self.id));
        let place = MirrorPaths { home: &home, temporary: &temporary };
        let started = Instant::now();
        match self.restore_into(place, &files, cancel) {
            Ok(()) => {
                let seconds = started.elapsed().as_secs_f64();
                let bytes: u64 = files.values().map(|file| file.bytes).sum();
                self.inner.mirrors_restored.restored(bytes);
                let message = format!(
                    "its mirror was restored from cold storage: {bytes} bytes in {seconds:.1} s"
                );
                self.runtime.block_on(self.inner.event(self.id, EventKind::Restored, &message));
                Ok(true)
            }
            Err(ManagerError::Cold(error)) if error.is_lost() => {
                self.report_lost(&temporary, &error.to_string())
            }
            Err(ManagerError::Git(error @ GitError::Bundle { .. })) => {
                self.report_lost(&temporary, &error.to_string())
            }
            Err(error) => {
                remove_folder(&temporary)?;
                Err(error)
            }
        }
    }

    fn stored_files(&self) -> Result<Option<BTreeMap<String, ColdFile>>, ManagerError> {
        // The other parts of a split repository restore the first part's mirror.
        let record = self.runtime.block_on(self.inner.catalog.record(self.id))?;
        let part = record.and_then(|record| record.repository.part);
        let id = part.map_or(self.id, |part| part.whole);
        let archive = self.runtime.block_on(self.inner.catalog.archive(id))?;
        // In other phases, the archive may be incomplete or about to be deleted.
        let is_archived = archive.as_ref().is_some_and(|archive| {
            matches!(archive.phase, ArchivePhase::Archived | ArchivePhase::Restoring)
        });
        let bundle = archive.and_then(|archive| archive.bundle);
        if !is_archived
            && self.inner.cluster.is_some()
            && let Some(newest) = self.wait(self.cold.newest_mirror(id.0))?
        {
            return Ok(newest.files);
        }
        let Some(bundle) = bundle else { return Ok(None) };
        match self.wait(self.cold.read_archive(&bundle)) {
            Err(ManagerError::Cold(error)) if error.is_lost() => {
                tracing::error!(repository = %id, %error, "the archive of a repository is lost");
                Ok(None)
            }
            archived => Ok(Some(archived?.files)),
        }
    }

    fn report_lost(&self, temporary: &Path, why: &str) -> Result<bool, ManagerError> {
        remove_folder(temporary)?;
        let message = format!("its mirror cannot be restored ({why}); it is fetched again");
        self.runtime.block_on(self.inner.event(self.id, EventKind::Damaged, &message));
        Ok(false)
    }

    fn restore_into(
        &self,
        place: MirrorPaths<'_>,
        files: &BTreeMap<String, ColdFile>,
        cancel: &AtomicBool,
    ) -> Result<(), ManagerError> {
        remove_folder(place.temporary)?;
        let small = self.temporary_folder("small");
        remove_folder(&small)?;
        fs::create_dir_all(&small).map_err(GitError::io("cannot create", &small))?;
        for name in METADATA_FILES {
            if let Some(file) = files.get(name) {
                self.wait(self.cold.restore_mirror_file(file, &small.join(name)))?;
            }
        }
        let (mirror, refs) = Mirror::create_like(place.temporary, &small)?;
        remove_folder(&small)?;
        for (name, file) in files.iter().filter(|(name, _)| name.ends_with(".bundle")) {
            if cancel.load(Ordering::Acquire) || self.should_stop() {
                return Err(GitError::Cancelled.into());
            }
            let bundle = place.temporary.join(name);
            self.wait(self.cold.restore_mirror_file(file, &bundle))?;
            let index = Path::new(name).with_extension("idx");
            if let Some(file) = files.get(&*index.to_string_lossy()) {
                let index = place.temporary.join(index);
                self.wait(self.cold.restore_mirror_file(file, &index))?;
                git::install_pack(&bundle, &index, &mirror)?;
            } else {
                self.with_git(|git| git.unbundle(&mirror, &bundle))?;
            }
            fs::remove_file(&bundle).map_err(GitError::io("cannot remove", &bundle))?;
        }
        mirror.write_refs(&refs)?;
        mirror.sync()?;
        fs::rename(place.temporary, place.home)
            .map_err(GitError::io("cannot move into place", place.home))?;
        Ok(git::sync_folder(place.home.parent().unwrap_or(place.home))?)
    }
}

pub(super) fn copy_metadata_files(mirror: &Mirror, folder: &Path) -> Result<(), GitError> {
    fs::create_dir_all(folder).map_err(GitError::io("cannot create", folder))?;
    for name in METADATA_FILES {
        match fs::copy(mirror.path().join(name), folder.join(name)) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            copied => drop(copied.map_err(GitError::io("cannot copy", mirror.path()))?),
        }
    }
    Ok(())
}

/// Returns the refs whose objects are in the mirror. For unselected refs, only the names were fetched.
pub(super) fn refs_with_objects(mirror: &Mirror) -> Result<Vec<(BString, ObjectId)>, ManagerError> {
    let refs = mirror.refs()?;
    let objects = mirror.objects(1)?;
    let mut reader = objects.reader();
    let mut found: Vec<(BString, ObjectId)> = Vec::with_capacity(refs.refs.len() + 2);
    for (name, id) in &refs.refs {
        if reader.header(id).is_ok() {
            found.push((name.clone(), *id));
        }
    }
    if let Some(head) = refs.head.filter(|head| reader.header(head).is_ok()) {
        found.push((BString::from(git::HEAD_REF), head));
        // A clone of the bundle checks out HEAD's branch, so the bundle must contain that too.
        let exists = |branch: &BString| found.iter().any(|(name, _)| name == branch);
        if refs.head_branch.as_ref().is_none_or(exists) {
            found.push((BString::from("HEAD"), head));
        }
    }
    Ok(found)
}

/// Whether cold storage already has the state that the metadata files in `folder` describe.
fn is_same(folder: &Path, before: &ColdManifest) -> bool {
    let Some(files) = &before.files else { return false };
    METADATA_FILES.iter().chain([&TIPS_FILE]).all(|name| match files.get(*name) {
        Some(file) => file.is_at(&folder.join(name)),
        None => !folder.join(name).exists(),
    })
}

pub(super) fn files_of(folder: &Path) -> Result<Vec<LocalFile>, ManagerError> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(GitError::io("cannot list", folder))? {
        let entry = entry.map_err(GitError::io("cannot list", folder))?;
        let path = entry.path();
        let bytes = entry.metadata().map_err(GitError::io("cannot read", &path))?.len();
        files.push(LocalFile {
            name: entry.file_name().to_string_lossy().into_owned(),
            path,
            bytes,
        });
    }
    Ok(files)
}

/// Removes the archive of a repository that is searchable again. The next sync retries a failure.
pub(super) async fn discard_archive(inner: &Inner, id: RepositoryId) {
    let discarded = async {
        inner.archives()?.remove_archives(id.0, "").await?;
        Ok::<(), ManagerError>(inner.catalog_of(id)?.forget_archive(id).await?)
    };
    if let Err(error) = discarded.await {
        tracing::warn!(repository = %id, %error, "cannot remove the archive of a restored repository");
    }
}
