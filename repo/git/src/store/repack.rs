//! Copies the reachable objects of a mirror into a new pack, and replaces the objects of a mirror under its readers.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use gix::hash::ObjectId;

use super::bundle::Git;
use super::mirror::{Mirror, files_in, sync_folder, write_durably};
use super::packs::JOINED;
use crate::GitError;
use crate::commits::commit::node;
use crate::fetching::fetch::remove_folder;
use crate::trees::tree::Trees;

/// `git` walks pushes of more commits.
const MAX_WALKED_COMMITS: usize = 16;

impl Git<'_> {
    /// Adds a pack to the mirror `into`, with the objects of `mirror` that `tips` reach and `without` do not.
    pub fn copy_reachable(
        &self,
        mirror: &Mirror,
        tips: &[ObjectId],
        without: &[ObjectId],
        into: &Mirror,
    ) -> Result<(), GitError> {
        // `git` writes temporary files to its objects folder, where a concurrent fetch would delete them.
        let source = mirror.objects_path();
        let target = into.objects_path();
        write_durably(&target.join("info/alternates"), source.as_os_str().as_encoded_bytes())?;
        let mut command = self.command(into);
        command.args(["pack-objects", "-q", "--revs", "--non-empty", "--delta-base-offset"]);
        command.arg(target.join("pack/pack"));
        self.run(command, revisions(tips, without).as_bytes(), mirror.path()).map(drop)
    }

    /// Whether `tips` reach an object that `without` do not.
    pub fn reaches_more(
        &self,
        mirror: &Mirror,
        tips: &[ObjectId],
        without: &[ObjectId],
    ) -> Result<bool, GitError> {
        if tips.is_empty() || without.is_empty() {
            return Ok(!tips.is_empty());
        }
        let bases = fast_forward_bases(mirror, without, tips);
        if bases.is_some_and(|bases| tips.iter().all(|tip| bases.contains(tip))) {
            return Ok(false);
        }
        let mut command = self.command(mirror);
        command.args(["rev-list", "--objects", "--no-object-names", "--max-count=1", "--stdin"]);
        let found = self.run(command, revisions(tips, without).as_bytes(), mirror.path())?;
        Ok(!found.trim_ascii().is_empty())
    }
}

/// Returns the commits among `former` that `tips` build on, if all paths from the tips end there after a few new commits.
pub(crate) fn fast_forward_bases(
    mirror: &Mirror,
    tips: &[ObjectId],
    former: &[ObjectId],
) -> Option<BTreeSet<ObjectId>> {
    // `git` ignores the parents of shallow commits.
    if former.is_empty() || mirror.path().join("shallow").exists() {
        return None;
    }
    let objects = mirror.objects(1).ok()?;
    let mut reader = objects.reader();
    let mut trees = Trees::new(&mut reader, 0, &|| false);
    let mut next = tips.to_vec();
    let mut seen = BTreeSet::new();
    let mut bases = BTreeSet::new();
    while let Some(id) = next.pop() {
        if !seen.insert(id) {
            continue;
        }
        let parents = node(&mut trees, id).ok()??.parents;
        if parents.is_empty() || former.contains(&id) || seen.len() > MAX_WALKED_COMMITS {
            return None;
        }
        let (old, new): (Vec<ObjectId>, Vec<ObjectId>) =
            parents.into_iter().partition(|parent| former.contains(parent));
        bases.extend(old);
        next.extend(new);
    }
    (!bases.is_empty()).then_some(bases)
}

/// Returns the input of git's option `--stdin`.
pub(crate) fn revisions(tips: &[ObjectId], without: &[ObjectId]) -> String {
    let wanted = tips.iter().map(|id| format!("{id}\n"));
    wanted.chain(without.iter().map(|id| format!("^{id}\n"))).collect()
}

impl Mirror {
    /// Moves the packs of `from` here, runs `between`, and then removes all other objects. Readers find the objects
    /// that both mirrors have at every moment. Nothing else may write to the mirror meanwhile.
    pub fn replace_objects(
        &self,
        from: &Mirror,
        between: impl FnOnce() -> Result<(), GitError>,
    ) -> Result<(), GitError> {
        from.sync()?;
        let folder = self.objects_path().join("pack");
        let mut old = self.pack_files()?;
        let new = from.pack_files()?;
        // Readers look for indexes, so a pack arrives before its index, and leaves after it.
        for end in ["pack", "idx"] {
            for path in new.iter().filter(|path| has_extension(path, end)) {
                let target = folder.join(path.file_name().unwrap_or_default());
                fs::rename(path, &target).map_err(GitError::io("cannot move", path))?;
                old.remove(&target);
            }
        }
        sync_folder(&folder)?;
        between()?;
        self.remove_commit_table()?;
        remove_folder(&self.path().join(JOINED))?;
        let (indexes, others): (Vec<_>, Vec<_>) =
            old.into_iter().partition(|path| has_extension(path, "idx"));
        for path in indexes.into_iter().chain(others) {
            fs::remove_file(&path).map_err(GitError::io("cannot remove", path))?;
        }
        let is_loose = |path: &Path| path.file_name().is_some_and(|name| name.len() == 2);
        let folders = files_in(&self.objects_path())?;
        folders.iter().filter(|path| is_loose(path)).try_for_each(|path| remove_folder(path))
    }
}

fn has_extension(path: &Path, wanted: &str) -> bool {
    path.extension().is_some_and(|extension| extension == wanted)
}
