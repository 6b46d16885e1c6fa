//! Uploads a mirror as a bundle of what cold storage lacks, and removes superseded bundles.

use std::cmp::Reverse;
use std::fs;
use std::path::Path;

use aeterna_repo_model::kind::Kind;
use gix::bstr::BString;
use gix::hash::ObjectId;

use super::backup::{Files, METADATA_FILES, bundles};
use super::marks::{self, Stored};
use super::{MirrorBackup, copy_metadata_files, discard_archive, files_of, refs_with_objects};
use crate::ManagerError;
use crate::catalog::{ArchivePhase, JobKind};
use crate::cold_storage::ColdManifest;
use crate::git::{BundleContents, GitError, Mirror, Tips, remove_folder};
use crate::repository::{Repository, State};

/// The next upload replaces this many incremental bundles by one.
const MAX_INCREMENTS: usize = 24;
/// That is a full bundle if they have more than one in this many bytes of the last.
const JOINED_PART: u64 = 4;
/// Incremental bundles are kept up to this total size, even if the full bundle is smaller.
const SMALL_INCREMENTS: u64 = 1 << 20;
/// Maximum number of unchanged revisions that an incremental bundle builds on.
const MAX_OLD_TIPS: usize = 256;
/// File with object ids. The bundles hold these objects and everything that they refer to.
const TIPS_FILE: &str = "tips";
/// The [`TIPS_FILE`] of the full bundle alone. Uploads of earlier versions drop it.
const FULL_TIPS_FILE: &str = "full-tips";

struct BundlePlan {
    /// Stored bundles to keep, with the [`FULL_TIPS_FILE`].
    kept: Files,
    /// Objects that these bundles have with everything that they refer to, sorted.
    without: Vec<ObjectId>,
}

impl MirrorBackup<'_> {
    /// Uploads the mirror unless `newest` describes it. That is the newest manifest, unless files of it are missing.
    pub(super) fn upload(
        &self,
        repository: &Repository,
        epoch: u64,
        newest: Option<&ColdManifest>,
    ) -> Result<(), ManagerError> {
        let Some(mirror) = Mirror::open(&self.inner.config.mirror_path(self.id))? else {
            return Ok(());
        };
        // A mirror that was fetched anew does not show which objects of the stored bundles are unreachable.
        let stored = marks::STORED.read(mirror.path());
        let is_new = stored.is_none() && marks::FETCHED.read(mirror.path()).is_some();
        let lost = self.inner.mirrors.notes(self.id).lost;
        let before = newest.filter(|newest| {
            !is_new && lost != Some(newest.position) && !marks::needs_full_bundle(mirror.path())
        });
        let folder = self.temporary_folder("bundle");
        remove_folder(&folder)?;
        let uploaded = self.upload_from(repository, &mirror, &folder, epoch, before);
        remove_folder(&folder)?;
        let uploaded = uploaded?;
        // The mark comes last, so that a failure or a kill repeats the request.
        if Kind::of(repository) == Kind::Git
            && stored.or(newest.map(Stored::of)).is_some_and(|old| has_other_refs(&old, &uploaded))
        {
            self.request_sync_if_late()?;
        }
        marks::set_uploaded(mirror.path(), &uploaded)?;
        let archive = self.inner.block_on(self.inner.catalog.archive(self.id))?;
        if archive.is_some_and(|archive| archive.phase == ArchivePhase::Restored) {
            self.inner.block_on(discard_archive(self.inner, self.id));
        }
        Ok(())
    }

    /// A replica that has the indexed commits looks for other refs once after each sync. So refs that are uploaded after
    /// their sync was recorded need another one. In any other state than `Ready`, a job is running, due or has failed.
    fn request_sync_if_late(&self) -> Result<(), ManagerError> {
        let record = self.inner.block_on(self.inner.catalog.record(self.id))?;
        if record.is_some_and(|record| !record.removed && record.repository.state == State::Ready) {
            self.inner.block_on(self.inner.request(self.id, JobKind::Sync))?;
        }
        Ok(())
    }

    fn upload_from(
        &self,
        repository: &Repository,
        mirror: &Mirror,
        folder: &Path,
        epoch: u64,
        before: Option<&ColdManifest>,
    ) -> Result<Stored, ManagerError> {
        let (full, tips) = write_metadata(mirror, folder)?;
        if let Some(before) = before.filter(|before| is_same(folder, &tips, before)) {
            return Ok(Stored::of(before));
        }
        // After a forced push, the overwritten commits are read until the push is indexed.
        let mut indexed = self.inner.indexed_commits(repository);
        let objects = mirror.objects(1)?;
        indexed.retain(|commit| tips.binary_search(commit).is_err() && objects.has(commit));
        let BundlePlan { mut kept, without } = self.plan(mirror, folder, before)?;
        let all = full.refs.iter().cloned().chain(indexed.into_iter().map(indexed_ref));
        let new = all.filter(|(_, id)| without.binary_search(id).is_err()).collect();
        let without = without_old_tips(mirror, without, &tips);
        let create = |number: usize, contents: BundleContents| {
            marks::add_bundled(mirror.path(), contents.refs.iter().map(|(_, id)| *id))?;
            let into = folder.join(bundle_name(number));
            self.git().create_bundle(mirror, &contents, &into)
        };
        match create(bundles(&kept).count(), BundleContents { refs: new, without }) {
            // The mirror may lack objects of former commits. A full bundle of its refs needs none of them.
            Err(GitError::Bundle { .. }) => {
                kept.clear();
                create(0, full)?;
            }
            made => drop(made?),
        }
        let queue = &self.inner.mirrors;
        let mut files = files_of(folder)?;
        files.retain(|local| {
            let stored = before.and_then(|before| before.files.as_ref()?.get(&local.name));
            let Some(same) = stored.filter(|file| file.is_at(&local.path)) else { return true };
            kept.insert(local.name.clone(), same.clone());
            false
        });
        // Replicas would overlook a manifest at the position of a lost one.
        let written = marks::STORED.read(mirror.path()).map(|stored| stored.position);
        let known = queue.notes(self.id).position.max(written.filter(|at| at.epoch == epoch));
        let manifest = self.wait(self.cold.upload_mirror(self.id.0, epoch, known, files, kept))?;
        tracing::debug!(repository = %self.id, bytes = manifest.bytes(), "mirror uploaded");
        queue.note(self.id, |notes| notes.position = Some(manifest.position));
        let path = marks::stored_tips_path(mirror.path());
        fs::rename(folder.join(TIPS_FILE), &path).map_err(GitError::io("cannot write", &path))?;
        Ok(Stored::of(&manifest))
    }

    /// Plans an incremental bundle, or a full one if the existing increments are too large.
    fn plan(
        &self,
        mirror: &Mirror,
        folder: &Path,
        before: Option<&ColdManifest>,
    ) -> Result<BundlePlan, ManagerError> {
        let mut plan = BundlePlan { kept: Files::new(), without: Vec::new() };
        let files = before.and_then(|before| before.files.as_ref());
        let Some((files, tips)) = files.and_then(|files| Some((files, files.get(TIPS_FILE)?)))
        else {
            return Ok(plan);
        };
        let mut bundles: Files =
            bundles(files).map(|(name, file)| (name.clone(), file.clone())).collect();
        let full = bundles.values().next().map_or(0, |file| file.bytes);
        let increments: u64 = bundles.values().skip(1).map(|file| file.bytes).sum();
        let same_format =
            files.get("config").is_some_and(|file| file.is_at(&folder.join("config")));
        // The tips of a shallow history do not tell which objects cold storage has.
        let is_shallow = folder.join("shallow").exists() || files.contains_key("shallow");
        if increments > full.max(SMALL_INCREMENTS) || !same_format || is_shallow {
            return Ok(plan);
        }
        let full_tips = if bundles.len() == 1 { Some(tips) } else { files.get(FULL_TIPS_FILE) };
        let tips = if bundles.len() > MAX_INCREMENTS {
            if increments > full.max(SMALL_INCREMENTS) / JOINED_PART {
                return Ok(plan);
            }
            let Some(full_tips) = full_tips else { return Ok(plan) };
            bundles = Files::from_iter(bundles.pop_first());
            full_tips
        } else {
            tips
        };
        let local = marks::stored_tips_path(mirror.path());
        let path = folder.join("tips-before");
        match self.wait(self.copy_or_download(tips, &local, &path)) {
            Err(ManagerError::Cold(error)) if error.is_lost() => {
                marks::remove_file(&path)?;
                return Ok(plan);
            }
            restored => restored?,
        }
        let text = fs::read_to_string(&path).map_err(GitError::io("cannot read", &path))?;
        fs::remove_file(&path).map_err(GitError::io("cannot remove", &path))?;
        let objects = mirror.objects(1)?;
        let mut reader = objects.reader();
        let known = text.lines().filter_map(|line| ObjectId::from_hex(line.as_bytes()).ok());
        plan.without = known.filter(|id| reader.header(id).is_ok()).collect();
        plan.without.sort_unstable();
        plan.kept = bundles;
        plan.kept.extend(full_tips.map(|file| (FULL_TIPS_FILE.to_owned(), file.clone())));
        Ok(plan)
    }

    pub(super) fn collect_garbage(&self, repository: &Repository) -> Result<(), ManagerError> {
        let Some(cluster) = &self.inner.cluster else { return Ok(()) };
        if repository.is_further_part() {
            return Ok(());
        }
        // The newest manifest takes a listing and a read.
        self.inner.block_on(self.cold.pace_upkeep(2));
        if let Some(newest) = self.newest(repository)? {
            let lead = self.inner.block_on(self.inner.catalog.clock_lead())?;
            let grace = cluster.config.garbage_grace.saturating_add(lead);
            self.wait(self.cold.collect_mirror_garbage(&newest, grace))?;
        }
        Ok(())
    }
}

/// Writes the files of an upload other than bundles. Returns the contents of a full bundle, and its sorted tips.
pub(super) fn write_metadata(
    mirror: &Mirror,
    folder: &Path,
) -> Result<(BundleContents, Vec<ObjectId>), ManagerError> {
    copy_metadata_files(mirror, folder)?;
    let refs = refs_with_objects(mirror)?;
    // A fetch in between would leave refs that the bundle does not cover.
    let read = |folder: &Path| fs::read(folder.join("packed-refs")).ok();
    if read(folder) != read(mirror.path()) {
        return Err(GitError::Cancelled.into());
    }
    let tips = sorted_tips(&refs);
    let path = folder.join(TIPS_FILE);
    fs::write(&path, tips_text(&tips)).map_err(GitError::io("cannot write", path))?;
    Ok((BundleContents { refs, without: Vec::new() }, tips))
}

fn has_other_refs(before: &Stored, now: &Stored) -> bool {
    let files = before.metadata.get("packed-refs").zip(now.metadata.get("packed-refs"));
    files.is_some_and(|(before, now)| before.sha256 != now.sha256)
}

fn sorted_tips(refs: &[(BString, ObjectId)]) -> Vec<ObjectId> {
    let mut tips: Vec<ObjectId> = refs.iter().map(|(_, id)| *id).collect();
    tips.sort();
    tips.dedup();
    tips
}

fn tips_text(tips: &[ObjectId]) -> String {
    tips.iter().map(|id| format!("{id}\n")).collect()
}

pub(super) fn bundle_name(number: usize) -> String {
    format!("{number:06}.bundle")
}

/// Names an indexed commit that no ref of the mirror points to.
pub(super) fn indexed_ref(id: ObjectId) -> (BString, ObjectId) {
    (BString::from(format!("refs/aeterna/indexed/{id}")), id)
}

/// Drops the oldest of the stored tips that are still in the sorted `current`. `git` would read each of them, though new
/// commits rarely build on them; a bundle that does repeats some objects.
fn without_old_tips(mirror: &Mirror, stored: Vec<ObjectId>, current: &[ObjectId]) -> Vec<ObjectId> {
    if stored.len() <= MAX_OLD_TIPS {
        return stored;
    }
    let tips = Tips::stored(mirror);
    let seconds = |id: &ObjectId| Some(tips.get(id)?.seconds);
    let (mut old, mut kept): (Vec<_>, Vec<_>) = stored
        .into_iter()
        .partition(|id| seconds(id).is_some() && current.binary_search(id).is_ok());
    old.sort_by_cached_key(|id| Reverse(seconds(id)));
    kept.extend(old.into_iter().take(MAX_OLD_TIPS));
    kept
}

/// Whether cold storage already has the state that the tips and the metadata files in `folder` describe.
pub(super) fn is_same(folder: &Path, tips: &[ObjectId], before: &ColdManifest) -> bool {
    before.files.as_ref().is_some_and(|files| has_metadata(folder, tips, files))
}

/// Whether a mirror has not changed since the upload or download that its mark records.
pub(super) fn is_unchanged(home: &Path, stored: &Stored) -> Result<bool, ManagerError> {
    let Some(mirror) = Mirror::open(home)? else { return Ok(false) };
    let tips = sorted_tips(&refs_with_objects(&mirror)?);
    Ok(!marks::needs_full_bundle(home) && has_metadata(home, &tips, &stored.metadata))
}

fn has_metadata(folder: &Path, tips: &[ObjectId], files: &Files) -> bool {
    files.get(TIPS_FILE).is_some_and(|file| file.has_content(tips_text(tips).as_bytes()))
        && METADATA_FILES.iter().all(|name| match files.get(*name) {
            Some(file) => file.is_at(&folder.join(name)),
            None => !folder.join(name).exists(),
        })
}
