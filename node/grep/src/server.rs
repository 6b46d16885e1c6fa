//! Decides whether the local server is to index a folder.
//!
//! An index has copies of the files. So a search asks for one only in a git working tree, and only if it was slow.

use std::path::{Path, PathBuf};
use std::time::Duration;

use aeterna_node_control::{Call, Home, IndexedFolder};
use aeterna_repo_folder::project_of;

use crate::index::Answer;
use crate::messages::Messages;

/// An index pays after a scan of at least this many files that took at least this long.
const MIN_FILES: usize = 1_000;
const MIN_TIME: Duration = Duration::from_millis(50);
/// With less free space than this, even the server's own files would be in the user's way.
const MIN_FREE_BYTES: u64 = 64 << 20;
/// Time for which a command waits until the server has confirmed a request to index. The request holds anyway.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(100);

impl Answer {
    /// Has the working trees of a slow scan indexed, and starts a server for folders that already have an index. Call
    /// this after the walk, which indexing would slow down.
    pub(crate) fn index_if_useful(&self, files: usize, elapsed: Duration, messages: &Messages) {
        let is_slow = is_slow(files, elapsed);
        if self.unindexed.is_empty() || self.has_server && !is_slow {
            return;
        }
        let home = Home::of_user();
        let roots = self.roots_to_index(is_slow, &home.indexed_folders());
        if roots.is_empty() {
            return messages.debug(
                "no new index: only slow searches of git working trees get one; `aeterna folders add` indexes any folder",
            );
        }
        if home.free_space().is_ok_and(|free| free.bytes < MIN_FREE_BYTES) {
            return messages.debug("no new index: the disk of the cache is nearly full");
        }
        let asked = if self.has_server {
            home.call(&Call::Index(roots), CONFIRMATION_TIMEOUT, |_| {})
        } else {
            home.start_server(&roots).map(drop)
        };
        if let Err(error) = asked {
            messages.debug(error);
        }
    }

    /// A running server resumes the `indexed` folders by itself.
    fn roots_to_index(&self, is_slow: bool, indexed: &[IndexedFolder]) -> Vec<PathBuf> {
        let is_new = |tree: &&Path| indexed.iter().all(|folder| folder.root != *tree);
        let mut roots = Vec::new();
        for directory in &self.unindexed {
            let new = is_slow.then(|| working_tree(directory)).flatten().filter(is_new);
            let known =
                if self.has_server { None } else { IndexedFolder::root_around(indexed, directory) };
            roots.extend(new.or(known).map(Path::to_owned));
        }
        roots.sort();
        roots.dedup();
        roots
    }
}

fn is_slow(files: usize, elapsed: Duration) -> bool {
    files >= MIN_FILES && elapsed >= MIN_TIME
}

/// Returns the working tree that a directory is a part of. A home folder under version control is none.
fn working_tree(directory: &Path) -> Option<&Path> {
    let home = std::env::home_dir().and_then(|home| home.canonicalize().ok());
    let tree = project_of(directory);
    (tree.join(".git").exists() && !home.is_some_and(|home| home.starts_with(tree))).then_some(tree)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_slow_scans_of_working_trees_and_folders_with_an_index_are_indexed() {
        let all = tempfile::tempdir().unwrap();
        let at = |path: &str| all.path().canonicalize().unwrap().join(path);
        for path in ["tree/.git", "tree/src", "tree/.keys", "tree/ignored", "plain/inner"] {
            std::fs::create_dir_all(at(path)).unwrap();
        }
        std::fs::write(at("tree/.gitignore"), "ignored\n").unwrap();
        let indexed = [IndexedFolder { root: at("plain"), repository: "local/plain".to_owned() }];
        let roots = |path: &str, files, elapsed, has_server, indexed: &[IndexedFolder]| {
            let answer = Answer { unindexed: vec![at(path)], has_server, ..Answer::default() };
            answer.roots_to_index(is_slow(files, elapsed), indexed)
        };
        assert_eq!(roots("tree/src", MIN_FILES, MIN_TIME, true, &[]), [at("tree")]);
        assert!(roots("tree", MIN_FILES - 1, MIN_TIME, false, &[]).is_empty());
        assert!(roots("tree", MIN_FILES, MIN_TIME / 2, false, &[]).is_empty());
        for path in ["plain", "tree/.keys", "tree/ignored"] {
            assert!(roots(path, MIN_FILES, MIN_TIME, false, &[]).is_empty(), "{path}");
        }
        assert_eq!(roots("plain/inner", 1, Duration::ZERO, false, &indexed), [at("plain")]);
        assert!(roots("plain/inner", MIN_FILES, MIN_TIME, true, &indexed).is_empty());
    }
}
