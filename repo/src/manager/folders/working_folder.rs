//! A folder on disk whose files are indexed as a branch of a repository, and how far the index is behind them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use aeterna_index::{FileEntry, FileKind, OwnersFile, RepositoryId, Shard};
use aeterna_repo_folder::{Folder, FolderError, Options, Unlisted, ignored_without_git_in};
use parking_lot::Mutex;

use super::code_owners;
use super::committed_files::{self, CommittedFiles, excluded_in};
use crate::git::{
    FetchContext, FolderFiles, FolderMirror, GitError, LocalSource, RefSnapshot, Snapshot,
};

/// How long a lookup waits for another one. After that, searching the files is faster.
const LOOKUP_WAIT: Duration = Duration::from_millis(300);
/// With more candidates than this, and than half of the files, skipping the others saves nothing.
const MANY_CANDIDATES: usize = 1_000;

pub struct WorkingFolder {
    pub(crate) repository: RepositoryId,
    pub(crate) root: PathBuf,
    pub(crate) branch: String,
    /// Whether the history of a repository in the folder is read.
    pub(super) reads_git: bool,
    pub(crate) options: Options,
    /// `None` until the folder is listed, and after a failure.
    pub(crate) files: Mutex<Option<Folder>>,
    pub(crate) versions: Mutex<Versions>,
}

/// While a job runs, and after it has failed, the index has either of two snapshots.
#[derive(Default)]
pub(crate) struct Versions {
    /// The latest snapshot in the mirror.
    pub(crate) written: Option<Arc<Version>>,
    pub(crate) indexed: Option<Arc<Version>>,
    /// Whether the hidden files may differ from the indexed ones, so that comparing two commits is not enough.
    pub(super) needs_listing: bool,
    /// Whether the next job is to write a snapshot.
    pub(crate) is_wanted: bool,
    /// Why the last snapshot was not written.
    pub(crate) failure: Option<String>,
    /// Why the folder's repository could not be read at the last attempt.
    pub(crate) git_failure: Option<String>,
}

pub(crate) struct Version {
    pub(crate) snapshot: Snapshot,
    pub(crate) generation: u64,
    files: u64,
    pub(crate) committed: CommittedFiles,
    /// The committed files and folders that committed ignore files keep out of the index. Without git, all count as committed.
    pub(crate) ignored: Vec<Vec<u8>>,
    /// The refs of the folder's repository at that time.
    pub(crate) refs: Option<RefSnapshot>,
    /// The `CODEOWNERS` at that time, if it is hidden or ignored.
    pub(crate) owners: Option<OwnersFile>,
}

/// The process that searches or lists the files itself.
#[derive(Clone, Copy, Debug)]
pub struct GrepCaller<'a> {
    /// ripgrep applies the global ignore rules relative to this working directory.
    pub start: &'a Path,
    /// The caller's mount table differs from the server's if a container or sandbox shows it other files.
    pub mounts: Option<&'a str>,
    /// This file has the caller's ignore rules for all repositories.
    pub global_rules: Option<&'a Path>,
    /// Files with these endings are always candidates, because the caller decompresses them.
    pub suffixes: &'a [String],
}

/// The entries of a folder in which ripgrep may find a match. Paths are relative to the folder.
pub struct Candidates {
    /// Files that may match by the index, and files that have changed since it was made.
    pub files: Vec<Vec<u8>>,
    /// Entries about which the index knows nothing.
    pub unlisted: Vec<(Vec<u8>, Unlisted)>,
    /// Whether the caller's rules exclude the [excluded](Unlisted::Excluded) entries too.
    pub has_same_rules: bool,
    /// Number of files that have changed.
    pub changed: usize,
    /// Whether the changes are known from a watcher, which misses some without [`WorkingFolder::compare_stamps`].
    pub is_watched: bool,
}

/// Why all files of a directory must be searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoCandidates {
    /// The directory is ignored, or belongs to another repository.
    NotListed,
    /// The index lacks the folder, or cannot be trusted.
    NotIndexed,
    /// The index excludes too few files for this pattern, or is busy.
    AnyFile {
        /// Number of files that are known to have changed.
        changed: usize,
    },
}

impl WorkingFolder {
    pub fn repository(&self) -> RepositoryId {
        self.repository
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Runs `read` on the files as they are now. This blocks, and lists the folder at the first call.
    pub fn with_files<T>(
        &self,
        read: impl FnOnce(&mut Folder, u64) -> T,
    ) -> Result<T, FolderError> {
        let mut files = self.files.lock();
        let mut folder =
            files.take().map_or_else(|| Folder::open(&self.root, self.options.clone()), Ok)?;
        let generation = folder.refresh()?;
        Ok(read(files.insert(folder), generation))
    }

    /// Looks for the writes below a directory that the watcher misses. Later calls know of them. This blocks.
    pub fn compare_stamps(&self, directory: &[u8]) {
        let stamps = self.files.lock().as_ref().map(|folder| folder.stamps_below(directory));
        let Some(stamps) = stamps else { return };
        let differences = stamps.compare();
        if let Some(folder) = self.files.lock().as_mut() {
            folder.note_differences(differences);
        }
    }

    /// Returns the entries that may have a match of a regular expression, as [`Shard::possible_files`] takes it. The caller
    /// must see the same `directory` as this process. This blocks.
    pub fn candidates(
        &self,
        shard: &Shard,
        directory: &[u8],
        alternatives: &[String],
        caller: GrepCaller<'_>,
    ) -> Result<Candidates, NoCandidates> {
        use NoCandidates::{AnyFile, NotIndexed, NotListed};
        if self.versions.lock().indexed.is_none() || !shard.is_untouched(self.repository) {
            return Err(NotIndexed);
        }
        // The lock is held until the index is read, so that no job forgets changes in between.
        let mut files = self.files.try_lock_for(LOOKUP_WAIT).ok_or(AnyFile { changed: 0 })?;
        let mut folder = files.take().ok_or(NotIndexed)?;
        let is_watched = folder.is_watched();
        folder.refresh().map_err(|_| NotIndexed)?;
        let folder = files.insert(folder);
        if !folder.lists(directory) {
            return Err(NotListed);
        }
        let versions = self.versions.lock();
        let (indexed, written) =
            versions.indexed.clone().zip(versions.written.clone()).ok_or(NotIndexed)?;
        drop(versions);
        let changed = folder.changed_since(indexed.generation).ok_or(NotIndexed)?;
        let mut changed: Vec<Vec<u8>> = changed.map(<[u8]>::to_vec).collect();
        let count = changed.len();
        let possible = match shard.possible_files(self.repository, &self.branch, alternatives) {
            Ok(Some(possible)) => possible,
            Ok(None) if self.is_in(shard, &indexed) => return Err(AnyFile { changed: count }),
            Ok(None) | Err(_) => return Err(NotIndexed),
        };
        let is_known = |version: &Version| {
            version.files == possible.total && version.snapshot.commit == possible.commit
        };
        if !is_known(&indexed) && !is_known(&written) {
            return Err(NotIndexed);
        }
        if possible.paths.len() > MANY_CANDIDATES.max(folder.file_count() / 2) {
            return Err(AnyFile { changed: count });
        }
        changed.extend(possible.paths);
        changed.retain(|path| folder.stamp(path).is_some());
        changed.extend(files_ending_with(folder, caller.suffixes));
        let unknown = unknown_entries(folder, caller).ok_or(AnyFile { changed: count })?;
        Ok(Candidates { files: changed, changed: count, is_watched, ..unknown })
    }

    /// Lets `read` list the files, if they are exactly those that the caller's ripgrep lists by default, apart from the
    /// returned entries. The caller must see the same `directory` as this process. This blocks.
    pub fn list_for(
        &self,
        directory: &[u8],
        caller: GrepCaller<'_>,
        read: impl FnOnce(&Folder),
    ) -> Result<Candidates, NoCandidates> {
        let useless = NoCandidates::AnyFile { changed: 0 };
        let mut files = self.files.try_lock_for(LOOKUP_WAIT).ok_or(useless)?;
        // Comparing all stamps takes longer than the caller's own walk.
        if !files.as_ref().ok_or(NoCandidates::NotIndexed)?.is_watched() {
            return Err(useless);
        }
        let mut folder = files.take().ok_or(NoCandidates::NotIndexed)?;
        folder.refresh().map_err(|_| NoCandidates::NotIndexed)?;
        let folder = files.insert(folder);
        if !folder.lists(directory) {
            return Err(NoCandidates::NotListed);
        }
        let unknown = unknown_entries(folder, caller).filter(|unknown| unknown.has_same_rules);
        unknown.inspect(|_| read(folder)).ok_or(useless)
    }

    /// Returns the generation of the files, and a `CODEOWNERS` that is none of them. Its changes start no generation.
    pub(crate) fn state(&self) -> Result<(u64, Option<OwnersFile>), FolderError> {
        self.with_files(|folder, generation| (generation, self.unlisted_owners(folder)))
    }

    /// Returns the indexed snapshot, unless the excluded entries or their committed files have changed since. This blocks.
    pub(crate) fn indexed_with_same_committed_files(&self) -> Option<Arc<Version>> {
        let indexed = self.versions.lock().indexed.clone()?;
        let excluded = self.files.lock().as_ref().map(excluded_in)?;
        let is_same = indexed.committed.are_current(&self.root, &excluded, self.options.max_bytes);
        is_same.then_some(indexed)
    }

    /// Returns whether files that the index has were changed or deleted since. This blocks.
    pub(crate) fn has_replaced_files(&self, shard: &Shard) -> bool {
        let Some(indexed) = self.indexed_in(shard) else { return false };
        let index = shard.snapshot();
        let commit = indexed.snapshot.commit.to_string();
        let is_indexed = |path: &[u8]| {
            !index.lacks_path(self.repository, &commit, path).is_ok_and(|lacks| lacks)
        };
        self.compare_stamps(&[]);
        let found = self.with_files(|folder, _| {
            folder.changed_since(indexed.generation).is_none_or(|mut paths| paths.any(is_indexed))
        });
        // No snapshot can be made of a folder that cannot be listed.
        found.unwrap_or(false)
    }

    fn unlisted_owners(&self, folder: &Folder) -> Option<OwnersFile> {
        code_owners::unlisted_in(&self.root, |path| folder.stamp(path).is_some())
    }

    /// Returns a test for whether a file of a commit would be searched if it were on disk now.
    pub(crate) fn searched_files(&self) -> impl FnMut(&FileEntry) -> bool {
        let written = self.versions.lock().written.clone();
        let mut is_ignored = ignored_without_git_in(&self.root);
        move |file| {
            let is_hidden = written.as_ref().is_some_and(|one| one.snapshot.hides(&file.path));
            file.kind == FileKind::File && !is_hidden && !is_ignored(&file.path)
        }
    }

    /// Returns the snapshot that a shard holds, unless it has lost it.
    pub(crate) fn indexed_in(&self, shard: &Shard) -> Option<Arc<Version>> {
        self.versions.lock().indexed.clone().filter(|indexed| self.is_in(shard, indexed))
    }

    pub(super) fn is_in(&self, shard: &Shard, version: &Version) -> bool {
        let commit = shard.revisions(self.repository).and_then(|mut all| all.remove(&self.branch));
        commit == Some(version.snapshot.commit.to_string()) && shard.is_untouched(self.repository)
    }

    /// Opens the folder's repository. If that fails, the folder is indexed without a history, and searches say why.
    pub(crate) fn git(&self) -> Option<LocalSource> {
        // People create an empty `.git` so that ripgrep applies `.gitignore`.
        let inner = self.root.join(".git");
        let is_marker = |found: std::fs::Metadata| {
            if found.is_dir() {
                inner.join("objects").try_exists().is_ok_and(|exists| !exists)
            } else {
                found.len() == 0
            }
        };
        let has_git = self.reads_git && inner.metadata().is_ok_and(|found| !is_marker(found));
        let open = || {
            LocalSource::open_with_remotes(&self.root)
                .and_then(|git| git.check_head().map(|()| git))
        };
        let opened = has_git.then(open).transpose();
        self.versions.lock().git_failure = opened.as_ref().err().map(GitError::to_string);
        opened.ok().flatten()
    }

    /// Writes a snapshot, from the changes since the last one if the mirror still has that.
    pub(crate) fn write(
        &self,
        mirror: &mut FolderMirror,
        git: Option<&LocalSource>,
        max_file_bytes: u64,
        context: &FetchContext<'_>,
    ) -> Result<Version, GitError> {
        let written = self.versions.lock().written.clone();
        let base =
            written.filter(|last| mirror.commit_of(&self.branch) == Some(last.snapshot.commit));
        match self.write_since(base.as_deref(), mirror, git, max_file_bytes, context) {
            // The repository has removed an object that the last snapshot borrowed.
            Err(GitError::Object { .. }) if base.is_some() => {
                self.write_since(None, mirror, git, max_file_bytes, context)
            }
            written => written,
        }
    }

    fn write_since(
        &self,
        base: Option<&Version>,
        mirror: &mut FolderMirror,
        git: Option<&LocalSource>,
        max_file_bytes: u64,
        context: &FetchContext<'_>,
    ) -> Result<Version, GitError> {
        let listed = self.with_files(|folder, generation| {
            let since = base.and_then(|base| Some((base, folder.changed_since(base.generation)?)));
            let (base, changed): (_, BTreeMap<_, _>) = match since {
                Some((base, paths)) => {
                    (Some(base), paths.map(|path| (path.to_vec(), folder.stamp(path))).collect())
                }
                None => (None, folder.files().map(|(path, stamp)| (path, Some(stamp))).collect()),
            };
            let unlisted: BTreeSet<Vec<u8>> = folder.unlisted().map(|(path, _)| path).collect();
            let owners = self.unlisted_owners(folder);
            let files = folder.file_count() as u64;
            (base, changed, unlisted, excluded_in(folder), generation, files, owners)
        });
        let (base, mut changed, mut unlisted, excluded, generation, files, owners) =
            listed.map_err(|error| self.unreadable(&error))?;
        let paths =
            git.map(|git| mirror.committed_in(git, &excluded, committed_files::MAX_FILES, context));
        let mut paths = paths.transpose()?.unwrap_or_default();
        let oversized = committed_files::take_oversized(&self.root, &mut paths);
        let committed =
            CommittedFiles::examine(&self.root, &excluded, paths, self.options.max_bytes);
        let mut ignored = if git.is_some() {
            committed.ignored(&self.root)
        } else {
            committed_files::ignored_without_history(&self.root, &excluded)
        };
        if let Some(git) = git
            && !ignored.is_empty()
        {
            // An ignore file that is not committed is the user's own choice.
            let places: BTreeSet<Vec<u8>> =
                ignored.iter().flat_map(|path| committed_files::ignore_files_above(path)).collect();
            let pushed = mirror.committed_in(git, &places, 0, context)?;
            ignored.retain(|path| {
                committed_files::ignore_files_above(path).any(|place| pushed.contains_key(&place))
            });
        }
        ignored.extend(oversized);
        let none = CommittedFiles::default();
        committed.add_changes(base.map_or(&none, |base| &base.committed), &mut changed);
        committed.narrow(&mut unlisted);
        let changed = Vec::from_iter(changed);
        let folder = FolderFiles {
            root: &self.root,
            base: base.map(|base| base.snapshot.files),
            changed: &changed,
            unlisted: &unlisted,
            max_file_bytes,
        };
        let mut snapshot = mirror.write(&self.branch, &folder, git, context)?;
        let outdated = std::mem::take(&mut snapshot.outdated);
        if let Some(folder) = self.files.lock().as_mut() {
            outdated.into_iter().for_each(|path| folder.mark(path));
        }
        let files = files + committed.files().count() as u64 - snapshot.vanished;
        let refs = git.map(|git| git.refs().clone());
        Ok(Version { snapshot, generation, files, committed, ignored, refs, owners })
    }

    pub(crate) fn unreadable(&self, error: &FolderError) -> GitError {
        GitError::Unreadable {
            location: self.root.display().to_string(),
            detail: error.to_string(),
        }
    }
}

/// Returns the entries that the caller must walk itself, or `None` if they are not known. They include the mount points
/// of both processes, as the two may see different files there.
fn unknown_entries(folder: &Folder, caller: GrepCaller<'_>) -> Option<Candidates> {
    let view = folder.view(caller.mounts)?;
    let has_same_rules = view.is_same && folder.has_rules_of(caller.global_rules, caller.start);
    let mounted = view.mount_points.into_iter().map(|path| (path, Unlisted::Skipped));
    let unlisted = folder.unlisted().chain(mounted).collect();
    Some(Candidates { files: Vec::new(), unlisted, has_same_rules, changed: 0, is_watched: false })
}

fn files_ending_with(folder: &Folder, suffixes: &[String]) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    if suffixes.is_empty() {
        return found;
    }
    // Most names fail at their last byte.
    let mut is_last = [false; 256];
    suffixes
        .iter()
        .filter_map(|one| one.bytes().next_back())
        .for_each(|byte| is_last[usize::from(byte)] = true);
    let has_suffix = |name: &[u8]| {
        name.last().is_some_and(|last| is_last[usize::from(*last)])
            && suffixes.iter().any(|suffix| name.ends_with(suffix.as_bytes()))
    };
    for (directory, files) in folder.files_by_directory() {
        let slash: &[u8] = if directory.is_empty() { b"" } else { b"/" };
        let names = files.map(|(name, _)| name).filter(|name| has_suffix(name));
        found.extend(names.map(|name| [directory, slash, name].concat()));
    }
    found
}
