//! Quarantines damaged files, and marks their repositories to be indexed again.
//!
//! A copy or a restore fetches the bytes again instead.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::live::Live;
use super::manifest::{MANIFEST, Manifest, SegmentEntry, sync_folder};
use super::snapshot::{Broken, Snapshot};
use super::{Shard, discard, now_ms};
use crate::IndexError;
use crate::document::RepositoryId;
use crate::segment::Segment;

pub(super) const QUARANTINE: &str = "quarantine";
/// Number of files to keep in the quarantine, newest first.
const QUARANTINED_FILES: usize = 16;

/// A damaged file.
#[derive(Clone, Debug)]
pub struct Damage {
    /// Path of the file.
    pub path: PathBuf,
    /// Mismatch that was found.
    pub detail: String,
    /// Repositories that must be indexed again.
    pub repositories: Vec<RepositoryId>,
}

impl Shard {
    /// Returns the files that were found damaged since the last call.
    pub fn take_damage(&self) -> Vec<Damage> {
        std::mem::take(&mut *self.damage.lock())
    }

    /// Quarantines the segment that an error names, if it belongs to this shard. Searches call this.
    pub(crate) fn report(&self, error: &IndexError) {
        let IndexError::Damaged { path, detail } = error else { return };
        if path.parent() != Some(&self.folder) {
            return self.commits.iter().for_each(|commits| commits.shard.report(error));
        }
        // If the shard is closed, the next process that uses the folder finds the damage.
        let Ok(_writing) = self.writing() else { return };
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let snapshot = self.snapshot();
        let entry =
            snapshot.manifest.segments.iter().find(|entry| entry.files().any(|file| file == name));
        if let Some(entry) = entry {
            let error = IndexError::Damaged { path: path.clone(), detail: detail.clone() };
            if let Err(error) = self.set_aside(&[Broken { entry: entry.clone(), error }]) {
                tracing::error!(%error, "a damaged segment could not be set aside");
            }
        }
    }

    /// Quarantines the segments of a repository that another program has written to, and returns whether there were none.
    pub fn is_untouched(&self, id: RepositoryId) -> bool {
        let snapshot = self.snapshot();
        let segments = snapshot.segments.iter().filter(|loaded| loaded.live.of(id).is_some());
        let errors = segments.filter_map(|loaded| loaded.segment.file().check_unchanged().err());
        errors.inspect(|error| self.report(error)).count() == 0
    }

    /// Removes damaged segments from the manifest and quarantines their files. Results of their repositories are marked
    /// as incomplete until they are indexed again.
    pub(super) fn set_aside(&self, broken: &[Broken]) -> Result<(), IndexError> {
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let mut manifest = snapshot.manifest.clone();
        let mut damages = Vec::new();
        for Broken { entry, error } in broken {
            if !manifest.segments.iter().any(|known| known.id == entry.id) {
                continue;
            }
            manifest.segments.retain(|known| known.id != entry.id);
            let mut repositories = self.repositories_in(&snapshot, entry);
            repositories.retain(|id| manifest.repositories.contains_key(id));
            for id in &repositories {
                if let Some(state) = manifest.repositories.get_mut(id) {
                    state.damaged = true;
                }
            }
            tracing::error!(%error, segment = entry.id, "a damaged segment was set aside");
            damages.push(Damage {
                path: self.folder.join(entry.segment_file()),
                detail: error.to_string(),
                repositories,
            });
        }
        for name in broken.iter().flat_map(|broken| broken.entry.files()) {
            quarantine(&self.folder, &name)?;
        }
        self.commit_manifest(manifest)?;
        self.damage.lock().extend(damages);
        Ok(())
    }

    /// Returns the repositories with documents in a segment, from its readable files. If none is readable, returns all
    /// repositories.
    fn repositories_in(&self, snapshot: &Snapshot, entry: &SegmentEntry) -> Vec<RepositoryId> {
        if let Some(loaded) = snapshot.segment(entry.id) {
            return loaded.live.repositories();
        }
        let live = Live::read(&self.folder.join(entry.live_file()));
        let segment = || Segment::open(&self.folder.join(entry.segment_file()));
        match live {
            Ok(live) => live.repositories(),
            Err(_) => match segment() {
                Ok(segment) => segment.meta.repositories,
                Err(_) => snapshot.manifest.repositories.keys().copied().collect(),
            },
        }
    }
}

/// Creates an empty shard in place of one with a damaged manifest. The repositories found in its files are marked as
/// incomplete until each is indexed again or removed.
pub(super) fn without_manifest(
    folder: &Path,
    error: &IndexError,
) -> Result<(Manifest, Damage), IndexError> {
    tracing::error!(%error, "a damaged manifest was set aside; its shard starts empty");
    let lost = repositories_of_files(folder)?;
    quarantine(folder, MANIFEST)?;
    // The current time exceeds every number in the old manifest, so numbers that cursors and copies still use are not
    // reused.
    let number = now_ms();
    let manifest =
        Manifest { generation: number, next_id: number, lost: lost.clone(), ..Manifest::default() };
    manifest.write(folder)?;
    sync_folder(folder)?;
    let repositories = lost.into_iter().collect();
    let path = folder.join(MANIFEST);
    Ok((manifest, Damage { path, detail: error.to_string(), repositories }))
}

/// Collects the repositories in all readable files of a shard's folder.
fn repositories_of_files(folder: &Path) -> Result<BTreeSet<RepositoryId>, IndexError> {
    let mut found = BTreeSet::new();
    let entries = fs::read_dir(folder).map_err(IndexError::io("cannot list", folder))?;
    for entry in entries {
        let path = entry.map_err(IndexError::io("cannot list", folder))?.path();
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("live") => {
                found.extend(Live::read(&path).map(|live| live.repositories()).unwrap_or_default());
            }
            Some("segment") => {
                let segment = Segment::open(&path).map(|segment| segment.meta.repositories);
                found.extend(segment.unwrap_or_default());
            }
            _ => {}
        }
    }
    Ok(found)
}

/// Links a file into the quarantine, where it can be examined later.
fn quarantine(folder: &Path, name: &str) -> Result<(), IndexError> {
    let quarantine = folder.join(QUARANTINE);
    fs::create_dir_all(&quarantine).map_err(IndexError::io("cannot create", &quarantine))?;
    let _ = fs::remove_file(quarantine.join(name));
    let _ = fs::hard_link(folder.join(name), quarantine.join(name));
    prune(&quarantine);
    Ok(())
}

fn prune(quarantine: &Path) {
    let Ok(entries) = fs::read_dir(quarantine) else { return };
    let mut files: Vec<_> = entries
        .flatten()
        .filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path())))
        .collect();
    files.sort();
    let extra = files.len().saturating_sub(QUARANTINED_FILES);
    files.into_iter().take(extra).for_each(|(_, path)| discard(&path));
}
