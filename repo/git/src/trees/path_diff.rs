//! Lists the changes of a file or folder between two trees, with renames, like `git diff -M OLD NEW -- PATH`.

use gix::hash::ObjectId;

use super::changes::{Change, changed_files, changed_files_within};
use super::renames::find_renames;
use super::tree::Trees;
use crate::GitError;

pub struct PathDiff {
    /// Sorted by path.
    pub changes: Vec<Change>,
    pub has_all_files: bool,
    pub has_all_renames: bool,
}

/// A file that has moved into or out of a folder counts as added or deleted, so that the rest of the trees is not read.
/// The path of a single file is followed to its other name. The empty path selects all files.
pub fn path_diff(
    trees: &mut Trees<'_, '_>,
    old: Option<ObjectId>,
    new: ObjectId,
    path: &[u8],
) -> Result<PathDiff, GitError> {
    let (mut changes, has_all_files) = changed_files_within(trees, old, new, path)?;
    let has_all_renames = match changes.as_slice() {
        [only] if only.path() == path && only.old.is_some() != only.new.is_some() => {
            let is_added = only.new.is_some();
            let (all, is_complete) = changed_files(trees, old, new)?;
            let is_counterpart =
                |other: &Change| if is_added { other.new.is_none() } else { other.old.is_none() };
            changes.extend(all.into_iter().filter(is_counterpart));
            let has_all_renames = find_renames(trees, &mut changes)?;
            changes.retain(|one| one.old.iter().chain(&one.new).any(|side| side.path == path));
            is_complete && has_all_renames
        }
        _ => find_renames(trees, &mut changes)?,
    };
    Ok(PathDiff { changes, has_all_files, has_all_renames })
}
