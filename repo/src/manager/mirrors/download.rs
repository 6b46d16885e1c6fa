//! Brings a mirror to the state that cold storage or an archive has, while it is read.

use std::fs;
use std::path::Path;
use std::time::Instant;

use futures_util::future::join_all;

use super::backup::{Files, METADATA_FILES, bundles, whole};
use super::marks::{self, Stored};
use super::{MirrorBackup, cursor_path};
use crate::ManagerError;
use crate::catalog::{ArchivePhase, millis};
use crate::cold_storage::{ColdFile, ColdManifest};
use crate::git::{self, GitError, Mirror, RefSnapshot, remove_folder, write_durably};
use crate::manager::state::permission_gate::Arrival;
use crate::repository::{EventKind, Repository};

/// Reads wait only briefly for a download of more bytes.
const LARGE_DOWNLOAD: u64 = 4 << 20;
/// Each push adds a bundle, so the restore of a mirror mostly waits for round trips to cold storage.
const BUNDLES_AT_ONCE: usize = 8;
/// Larger bundles are downloaded one at a time, which limits the temporary files.
const SMALL_BUNDLE: u64 = 1 << 20;

impl MirrorBackup<'_> {
    /// Downloads a mirror that is missing, damaged or lacks indexed commits, so that a job fetches only the rest and can
    /// do without the remote. The caller must hold the mirror's lock.
    pub(crate) fn restore(&self, repository: &Repository) -> Result<(), ManagerError> {
        let inner = self.inner;
        let home = self.inner.config.mirror_path(self.id);
        if super::is_complete(inner, repository)? || !inner.has_git() {
            return Ok(());
        }
        let newest = inner.cluster.as_ref().map_or(Ok(None), |_| self.newest(repository));
        match newest.and_then(|newest| self.download(repository, newest.as_ref())) {
            // A fetch does without cold storage.
            Err(ManagerError::Cold(error)) if home.exists() && !error.is_disk_full() => {
                tracing::warn!(repository = %self.id, %error, "cannot download a mirror");
                Ok(())
            }
            downloaded => downloaded.map(drop),
        }
    }

    /// Downloads `newest`, or the repository's archive. Returns whether it did. The caller must hold the mirror's lock.
    pub(super) fn download(
        &self,
        repository: &Repository,
        newest: Option<&ColdManifest>,
    ) -> Result<bool, ManagerError> {
        let Some((files, stored)) = self.source(repository, newest)? else { return Ok(false) };
        let position = stored.as_ref().map(|stored| stored.position);
        if position.is_some() && position == self.inner.mirrors.notes(self.id).lost {
            return Ok(false);
        }
        self.inner.block_on(self.inner.wait_for_permissions(Arrival::Update))?;
        let folder = self.temporary_folder("download");
        let new = self.temporary_folder("restored");
        let remove = || [&folder, &new].into_iter().try_for_each(|path| remove_folder(path));
        remove()?;
        let downloaded = self.download_files(&files, stored.as_ref(), &folder, &new);
        self.inner.mirrors.large_downloads.lock().remove(&self.id);
        remove()?;
        let reason = match downloaded {
            Err(ManagerError::Cold(error)) if error.is_lost() => error.to_string(),
            Err(ManagerError::Git(error @ GitError::Bundle { .. })) => error.to_string(),
            Err(error) => return Err(error),
            Ok(()) => {
                self.inner.mirrors.note(self.id, |notes| notes.reserved_bytes = 0);
                // The retired mirror in cold storage may have removed text, which the archive lacks.
                if stored.is_none() && self.inner.cluster.is_some() {
                    marks::set_needs_full_bundle(&self.inner.config.mirror_path(self.id))?;
                }
                return Ok(true);
            }
        };
        self.inner.mirrors.note(self.id, |notes| notes.lost = position);
        self.event(EventKind::Damaged, &format!("its mirror cannot be restored: {reason}"));
        Ok(false)
    }

    fn source(
        &self,
        repository: &Repository,
        newest: Option<&ColdManifest>,
    ) -> Result<Option<(Files, Option<Stored>)>, ManagerError> {
        let id = whole(repository);
        let archive = self.inner.block_on(self.inner.catalog.archive(id))?;
        // In other phases, the archive may be incomplete or about to be deleted.
        let is_archived = archive.as_ref().is_some_and(|archive| {
            matches!(archive.phase, ArchivePhase::Archived | ArchivePhase::Restoring)
        });
        // The record was read before the manifest. An owner's mark is current only after it has also uploaded.
        let is_owner = self.inner.ownership.owns_repository(self.id);
        let indexed_at = if is_owner { None } else { repository.indexed_at.map(millis) };
        let mark = |newest: &ColdManifest| Stored { indexed_at, ..Stored::of(newest) };
        let stored = || newest.and_then(|one| Some((one.files.clone()?, Some(mark(one)))));
        // The mirror in cold storage may be partly deleted once the history is archived.
        let history = if is_owner { self.inner.history_bundle(id, archive.as_ref()) } else { None };
        if newest.is_some() && !is_archived && history.is_none() {
            return Ok(stored());
        }
        // An archive is never newer than an intact mirror of the owner. Replicas wait for the owner's upload.
        let home = self.inner.config.mirror_path(self.id);
        let is_needed = is_owner && (!home.exists() || marks::is_damaged(&home));
        let is_recorded = archive.is_some();
        let bundle = if is_needed { archive.and_then(|archive| archive.bundle) } else { None };
        if let Some(bundle) = history.or(bundle) {
            match self.wait(self.cold.read_archive(&bundle)) {
                Err(ManagerError::Cold(error)) if error.is_lost() => {
                    tracing::error!(repository = %id, %error, "the archive of a repository is lost");
                }
                archived => return Ok(Some((archived?.files, None))),
            }
            // A bucket from an older backup has the mirror instead.
            if newest.is_some() {
                return Ok(stored());
            }
        } else if repository.indexed_at.is_none() {
            return Ok(None);
        }
        if !is_needed || home.exists() {
            return Ok(None);
        }
        // A database that went back in time knows nothing of later archives.
        let Some(bundle) = self.wait(self.cold.newest_archive(id.0))? else { return Ok(None) };
        if !is_recorded && id == self.id {
            let catalog = self.inner.ownership.catalog_of(id)?;
            self.inner.block_on(catalog.set_history_restored(id, &bundle))?;
        }
        Ok(Some((self.wait(self.cold.read_archive(&bundle))?.files, None)))
    }

    pub(super) fn download_metadata(
        &self,
        files: &Files,
        folder: &Path,
    ) -> Result<Mirror, ManagerError> {
        let small = METADATA_FILES.iter().filter_map(|name| files.get_key_value(*name));
        self.download_together(small, folder)?;
        Ok(Mirror::open_metadata(folder)?)
    }

    fn download_files(
        &self,
        files: &Files,
        stored: Option<&Stored>,
        folder: &Path,
        new: &Path,
    ) -> Result<(), ManagerError> {
        let home = self.inner.config.mirror_path(self.id);
        let started = Instant::now();
        let metadata = self.download_metadata(files, folder)?;
        let refs = metadata.refs()?;
        let existing =
            Mirror::open(&home).ok().flatten().filter(|old| old.hash() == metadata.hash());
        let bytes: u64 = files.values().map(|file| file.bytes).sum();
        let present = marks::STORED.read(&home).zip(stored).and_then(|(present, stored)| {
            let pairs = present.bundles.iter().zip(&stored.bundles);
            let common = pairs.take_while(|(a, b)| a == b).count();
            // A bundle that replaces incremental ones repeats their objects. Joining packs drops only small repetitions.
            let has_room = |mirror: &Mirror| mirror.size() <= 2 * bytes;
            let is_joined = || 0 < common && common < stored.bundles.len();
            let is_usable = common == present.bundles.len()
                || is_joined() && existing.as_ref().is_some_and(has_room);
            (is_usable && !marks::is_damaged(&home)).then_some(common)
        });
        if let (Some(mirror), Some(present)) = (&existing, present) {
            mirror.remove_leftovers()?;
            match self.add_bundles(mirror, files, present, folder) {
                // The mirror lacks objects that the new bundles build on.
                Err(ManagerError::Git(GitError::Bundle { .. })) => {}
                added => {
                    added?;
                    mirror.sync()?;
                    adopt_refs(mirror, &metadata, &refs)?;
                    marks::set_downloaded(&home, stored)?;
                    if let Err(error) = self.git().join_small_packs(mirror) {
                        tracing::warn!(repository = %self.id, %error, "cannot repack a mirror");
                    }
                    return Ok(());
                }
            }
        }
        let new = Mirror::create_like(new, &metadata)?;
        self.add_bundles(&new, files, 0, folder)?;
        if let Some(mirror) = &existing {
            mirror.replace_objects(&new, || adopt_refs(mirror, &metadata, &refs))?;
            marks::set_downloaded(&home, stored)?;
        } else {
            new.write_first_refs(&refs)?;
            marks::set_downloaded(new.path(), stored)?;
            new.sync()?;
            remove_folder(&home)?;
            fs::rename(new.path(), &home).map_err(GitError::io("cannot move into place", &home))?;
            git::sync_folder(&self.inner.config.base_path)?;
        }
        let seconds = started.elapsed().as_secs_f64();
        let mut restored = self.inner.mirrors_restored.lock();
        restored.from_bundles += 1;
        restored.bundle_bytes += bytes;
        drop(restored);
        let message =
            format!("its mirror was restored from cold storage: {bytes} bytes in {seconds:.1} s");
        self.event(EventKind::Restored, &message);
        Ok(())
    }

    /// Adds the objects of all bundles but the first `present`.
    fn add_bundles(
        &self,
        mirror: &Mirror,
        files: &Files,
        present: usize,
        folder: &Path,
    ) -> Result<(), ManagerError> {
        if bundles(files).skip(present).map(|(_, file)| file.bytes).sum::<u64>() > LARGE_DOWNLOAD {
            self.inner.mirrors.large_downloads.lock().entry(self.id).or_insert_with(Instant::now);
        }
        let missing: Vec<(&String, &ColdFile)> = bundles(files).skip(present).collect();
        let runs = missing.chunk_by(|(_, a), (_, b)| a.bytes.max(b.bytes) <= SMALL_BUNDLE);
        let index_of = |name: &str| {
            files.get_key_value(&*Path::new(name).with_extension("idx").to_string_lossy())
        };
        let folder = folder.join("bundles");
        let mut tips = Vec::new();
        for batch in runs.flat_map(|run| run.chunks(BUNDLES_AT_ONCE)) {
            let indexes = batch.iter().filter_map(|(name, _)| index_of(name));
            self.download_together(batch.iter().copied().chain(indexes), &folder)?;
            let added = batch.iter().try_for_each(|(name, _)| {
                let bundle = folder.join(name);
                match index_of(name) {
                    Some((index, _)) => git::install_pack(&bundle, &folder.join(index), mirror),
                    None => self.git().unbundle(mirror, &bundle, &mut tips),
                }
            });
            remove_folder(&folder)?;
            added?;
        }
        Ok(())
    }

    fn download_together<'f>(
        &self,
        files: impl Iterator<Item = (&'f String, &'f ColdFile)>,
        folder: &Path,
    ) -> Result<(), ManagerError> {
        fs::create_dir_all(folder).map_err(GitError::io("cannot create", folder))?;
        let home = &self.inner.config.mirror_path(self.id);
        let downloads = files.map(|(name, file)| async move {
            self.copy_or_download(file, &home.join(name), &folder.join(name)).await
        });
        // After a failure, the others finish, so that none writes into a folder that is being removed.
        self.wait(async { join_all(downloads).await.into_iter().collect() })
    }

    /// Only the owner records events.
    fn event(&self, kind: EventKind, message: &str) {
        if self.inner.ownership.owns_repository(self.id) {
            self.inner.block_on(self.inner.ownership.event(self.id, kind, message));
        } else {
            tracing::info!(repository = %self.id, "{message}");
        }
    }
}

/// Gives a mirror the refs and the shallow commits of the downloaded one.
fn adopt_refs(mirror: &Mirror, downloaded: &Mirror, refs: &RefSnapshot) -> Result<(), GitError> {
    // The cursor of documents belongs to the former refs. Without it, all documents are read again.
    marks::remove_file(&cursor_path(mirror))?;
    let from = downloaded.path().join("shallow");
    let to = mirror.path().join("shallow");
    if from.exists() {
        write_durably(&to, &fs::read(&from).map_err(GitError::io("cannot read", from))?)?;
    } else {
        marks::remove_file(&to)?;
    }
    mirror.write_refs(refs)
}
