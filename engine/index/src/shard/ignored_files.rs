//! Records the files that a repository's own ignore files keep out of the index, so that searches can report them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Shard;
use crate::IndexError;
use crate::document::{RepositoryId, RevisionName};

/// Maximum number of paths that the revisions of a repository share. Each revision has room for one.
const MAX_PATHS: usize = 1_000;
/// Maximum depth of the folders that replace their files in a list that is too long.
const MAX_FOLDER_DEPTH: usize = 4;

/// The ignored files of each revision.
pub type IgnoredFiles = BTreeMap<RevisionName, IgnoredPaths>;

/// The ignored files of one commit, without those that an operator has excluded too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IgnoredPaths {
    /// The commit that was listed.
    pub commit: String,
    pub(crate) files: BTreeSet<String>,
    /// Folders with further files, each with a final `/`. The root is empty.
    pub(crate) folders: BTreeSet<String>,
}

impl IgnoredPaths {
    /// Records the paths of one of so many `revisions`. A path with a final `/` is a folder.
    pub fn new(commit: String, paths: &[Vec<u8>], revisions: usize) -> Self {
        let room = (MAX_PATHS / revisions.max(1)).max(1);
        let mut paths: BTreeSet<String> =
            paths.iter().map(|path| String::from_utf8_lossy(path).into_owned()).collect();
        for depth in (0..=MAX_FOLDER_DEPTH).rev() {
            if paths.len() > room {
                paths = paths.iter().map(|path| shortened(path, depth).to_owned()).collect();
            }
        }
        let (folders, files) =
            paths.into_iter().partition(|path| path.is_empty() || path.ends_with('/'));
        Self { commit, files, folders }
    }
}

/// Returns the folder at this depth that holds a path, or the path if it is not that deep.
fn shortened(path: &str, depth: usize) -> &str {
    let ends = path.match_indices('/').map(|(at, _)| at + 1);
    std::iter::once(0).chain(ends).nth(depth).map_or(path, |end| &path[..end])
}

impl Shard {
    /// Returns `None` if the repository has no ignore file, or an earlier version has indexed it.
    pub fn ignored_files(&self, id: RepositoryId) -> Option<Arc<IgnoredFiles>> {
        self.snapshot().manifest.repositories.get(&id)?.ignored_files.clone()
    }

    /// Replaces the ignored files of a repository. Does nothing for an unknown repository.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn set_ignored_files(
        &self,
        id: RepositoryId,
        files: Option<IgnoredFiles>,
    ) -> Result<(), IndexError> {
        if self.ignored_files(id).as_deref() == files.as_ref() {
            return Ok(());
        }
        self.change_state(id, |state| state.ignored_files = files.map(Arc::new))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_replace_the_files_of_a_long_list() {
        let paths = ["a/b/1", "a/b/2", "a/c/3", "d"].map(|path| path.as_bytes().to_vec());
        let listed = |room: usize| {
            let ignored = IgnoredPaths::new(String::new(), &paths, MAX_PATHS / room);
            Vec::from_iter(ignored.folders.into_iter().chain(ignored.files))
        };
        assert_eq!(listed(4), ["a/b/1", "a/b/2", "a/c/3", "d"]);
        assert_eq!(listed(3), ["a/b/", "a/c/", "d"]);
        assert_eq!(listed(1), [""]);
    }
}
