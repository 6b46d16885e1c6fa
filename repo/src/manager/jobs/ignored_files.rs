//! Lists the files that a repository's own ignore files keep out of the index.

use aeterna_index::{IgnoredFiles, IgnoredPaths, ProgressSink, Shard};

use super::indexing::Indexer;
use crate::excluded::Excluded;
use crate::git::{GitError, ObjectDb, SelectedRevision, Trees};

impl Indexer<'_> {
    /// Lists the revisions whose commit is not in `known`.
    pub(super) fn ignored_in_commits(
        &self,
        objects: &ObjectDb,
        selected: &[SelectedRevision],
        excluded: &Excluded,
        known: Option<&IgnoredFiles>,
    ) -> Result<IgnoredFiles, GitError> {
        let mut reader = objects.reader();
        let stop = || self.cancelled();
        let mut trees = Trees::new(&mut reader, self.inner.config.git.max_files, &stop);
        let mut list = |revision: &SelectedRevision| -> Result<Option<IgnoredPaths>, GitError> {
            let Some(commit) = trees.peel(revision.target)? else { return Ok(None) };
            let hex = commit.to_string();
            let known = known.and_then(|known| known.get(&revision.name));
            if let Some(known) = known.filter(|known| known.commit == hex) {
                return Ok(Some(known.clone()));
            }
            let paths = trees.list(&commit)?.files.into_iter().map(|file| file.path);
            let paths: Vec<Vec<u8>> = paths
                .filter(|path| excluded.is_ignored(path) && !excluded.is_chosen(path))
                .collect();
            Ok(Some(IgnoredPaths::new(hex, &paths, selected.len())))
        };
        let mut all = IgnoredFiles::new();
        for revision in selected {
            match list(revision) {
                Ok(Some(paths)) => _ = all.insert(revision.name.clone(), paths),
                // Indexing the revision reports unreadable objects.
                Ok(None) | Err(GitError::Object { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(all)
    }

    /// A working folder that was not read since the start keeps its list.
    pub(super) fn ignored_in_folders(
        &self,
        shard: &Shard,
        selected: &[SelectedRevision],
        excluded: &Excluded,
    ) -> Option<IgnoredFiles> {
        let id = self.record.repository.id;
        let mut all = shard.ignored_files(id).as_deref().cloned().unwrap_or_default();
        all.retain(|name, _| selected.iter().any(|revision| revision.name == *name));
        let snapshots = self.inner.folders.snapshots(id);
        for (name, (version, _)) in &snapshots {
            let mut paths = version.ignored.clone();
            paths.retain(|path| !excluded.is_chosen(path));
            if paths.is_empty() {
                all.remove(name);
            } else {
                let commit = version.snapshot.commit.to_string();
                all.insert(name.clone(), IgnoredPaths::new(commit, &paths, snapshots.len()));
            }
        }
        (!all.is_empty()).then_some(all)
    }
}
