//! A mirror whose branches are [snapshots](super::snapshot) of folders.
//!
//! The working trees and clones of one project share a mirror, and thus an index. The mirror borrows their objects as
//! git's alternates, and stores only what they lack.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use gix::bstr::BString;
use gix::hash::{Kind as HashKind, ObjectId};
use gix::objs::tree::EntryKind;
use serde::{Deserialize, Serialize};

use super::snapshot::{self, FolderFiles, Snapshot};
use crate::GitError;
use crate::fetching::fetch::{FetchContext, Fetched, MirrorPaths, Target};
use crate::fetching::local::{LocalSource, SourceFiles};
use crate::store::loose::LooseWriter;
use crate::store::mirror::{Mirror, files_in, write_durably};
use crate::store::objects::{ALTERNATES, ObjectDb};
use crate::store::refs::RefSnapshot;
use crate::trees::tree::{Entry, Trees};

/// File in the mirror that lists its folders.
const FOLDERS_FILE: &str = "folders.json";
/// An empty file in the mirror which says that neither it nor the index has files of former snapshots. During an erasure,
/// it has the second name. A change of the snapshots deletes it.
const ERASED_FILE: &str = "erased";
const ERASING_FILE: &str = "erasing";
/// A folder without a new snapshot for this long is dropped.
const MAX_AGE: Duration = Duration::from_secs(30 * 24 * 3600);
/// Maximum number of folders in a mirror. Those with the oldest snapshots are dropped.
const MAX_FOLDERS: usize = 64;

#[derive(Serialize, Deserialize)]
struct StoredFolder {
    root: PathBuf,
    objects: Vec<PathBuf>,
    written_at: SystemTime,
}

pub struct FolderMirror {
    target: Target,
    refs: RefSnapshot,
    /// The folders by the names of their branches.
    folders: BTreeMap<String, StoredFolder>,
    /// Whether a snapshot was replaced or dropped.
    has_changed: bool,
}

impl Mirror {
    /// Returns whether the mirror has snapshots of folders.
    pub fn is_of_folders(&self) -> bool {
        self.path().join(FOLDERS_FILE).exists()
    }

    pub fn may_have_former_files(&self) -> bool {
        self.is_of_folders() && !self.path().join(ERASED_FILE).exists()
    }

    pub fn expect_former_files(&self) -> Result<(), GitError> {
        for name in [ERASING_FILE, ERASED_FILE] {
            let path = self.path().join(name);
            unless_missing(fs::remove_file(&path)).map_err(GitError::io("cannot remove", path))?;
        }
        Ok(())
    }

    pub fn begin_erasure(&self) -> Result<(), GitError> {
        let path = self.path().join(ERASING_FILE);
        fs::write(&path, "").map_err(GitError::io("cannot write", path))
    }

    /// Records that no former files are left, unless a snapshot has changed since [`Self::begin_erasure`].
    pub fn end_erasure(&self) -> Result<(), GitError> {
        let path = self.path().join(ERASING_FILE);
        let renamed = fs::rename(&path, self.path().join(ERASED_FILE));
        unless_missing(renamed).map_err(GitError::io("cannot rename", path))
    }
}

fn unless_missing(outcome: io::Result<()>) -> io::Result<()> {
    match outcome {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        outcome => outcome,
    }
}

impl FolderMirror {
    /// Opens the mirror, or starts a new one if it cannot be read.
    pub fn open(
        place: MirrorPaths<'_>,
        hash: HashKind,
        from_scratch: bool,
    ) -> Result<Self, GitError> {
        let usable = || {
            let mirror = Mirror::open(place.home).ok()?.filter(|mirror| mirror.hash() == hash)?;
            let folders =
                serde_json::from_slice(&fs::read(place.home.join(FOLDERS_FILE)).ok()?).ok()?;
            // A killed server may have left a partial object.
            let mut files =
                files_in(&mirror.objects_path()).ok()?.into_iter().filter(|path| path.is_file());
            files.try_for_each(fs::remove_file).ok()?;
            Some((mirror.refs().ok()?, folders, mirror))
        };
        let (refs, folders, mirror) = match (!from_scratch).then(usable).flatten() {
            Some((refs, folders, mirror)) => (refs, folders, Some(mirror)),
            None => Default::default(),
        };
        Ok(Self { target: Target::new(place, mirror, hash)?, refs, folders, has_changed: false })
    }

    pub fn commit_of(&self, branch: &str) -> Option<ObjectId> {
        self.refs.refs.get(&full_name(branch)).copied()
    }

    /// Writes a snapshot of a folder to a branch. `git` is the folder's repository, if it has one.
    pub fn write(
        &mut self,
        branch: &str,
        folder: &FolderFiles<'_>,
        git: Option<&LocalSource>,
        context: &FetchContext<'_>,
    ) -> Result<Snapshot, GitError> {
        let git = git.filter(|git| git.hash == self.target.mirror.hash());
        let objects = git.map(LocalSource::objects).unwrap_or_default();
        let writer =
            LooseWriter::open(&self.target.mirror, &objects, context.config.delta_cache_bytes)?;
        let head = git.and_then(|git| git.refs.head);
        let snapshot = snapshot::write(&writer, folder, head, self.commit_of(branch), context)?;
        writer.sync()?;
        let former = self.refs.refs.insert(full_name(branch), snapshot.commit);
        self.has_changed |= former != Some(snapshot.commit);
        let stored =
            StoredFolder { root: folder.root.to_owned(), objects, written_at: SystemTime::now() };
        self.folders.insert(branch.to_owned(), stored);
        Ok(snapshot)
    }

    /// Returns those of the `entries` that a working tree's HEAD has, each with the paths of the files, links and
    /// submodules at or below it. An entry gets none if that would make more than `limit` paths; hidden ones come first.
    pub fn committed_in(
        &self,
        git: &LocalSource,
        entries: &BTreeSet<Vec<u8>>,
        mut limit: usize,
        context: &FetchContext<'_>,
    ) -> Result<BTreeMap<Vec<u8>, Vec<Vec<u8>>>, GitError> {
        let mirror = &self.target.mirror;
        let mut found = BTreeMap::new();
        let Some(head) = git.refs.head else { return Ok(found) };
        if git.hash != mirror.hash() {
            return Ok(found);
        }
        let cache_bytes = context.config.delta_cache_bytes;
        let objects =
            ObjectDb::open_with(&mirror.objects_path(), &git.objects(), git.hash, cache_bytes)?;
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, context.stop);
        // A HEAD that cannot be read, as during a clone, counts as missing.
        let mut next = Vec::from_iter(trees.tree_of(&head).ok().map(|tree| (Vec::new(), tree)));
        let mut committed = Vec::new();
        while let Some((prefix, tree)) = next.pop() {
            for (name, entry) in safe_entries(&mut trees, tree)? {
                let path = [&prefix[..], &name].concat();
                if entries.contains(&path) {
                    committed.push((name.starts_with(b"."), path, entry));
                } else if entry.kind == EntryKind::Tree {
                    let below = [&path[..], b"/"].concat();
                    let first = entries.range(below.clone()..).next();
                    if first.is_some_and(|first| first.starts_with(&below)) {
                        next.push((below, entry.id));
                    }
                }
            }
        }
        committed.sort_by_key(|(is_hidden, ..)| !*is_hidden);
        for (_, path, entry) in committed {
            let paths = paths_in(&mut trees, &path, entry, limit)?.unwrap_or_default();
            limit -= paths.len();
            found.insert(path, paths);
        }
        Ok(found)
    }

    /// Makes a folder's branch the default one, and takes all other branches and the tags from its repository.
    pub fn set_default(&mut self, branch: &str, git: Option<&LocalSource>) -> Result<(), GitError> {
        let git = git.filter(|git| git.hash == self.target.mirror.hash());
        let own: BTreeSet<BString> = self.folders.keys().map(|branch| full_name(branch)).collect();
        self.refs.refs.retain(|name, _| own.contains(name));
        for (name, id) in git.iter().flat_map(|git| &git.refs.refs) {
            self.refs.refs.entry(name.clone()).or_insert(*id);
        }
        self.refs.head_branch = Some(full_name(branch));
        LocalSource::copy_shallow(git, &self.target.mirror)
    }

    pub fn has_default(&self) -> bool {
        self.refs.head_branch.as_ref().is_some_and(|name| self.refs.refs.contains_key(name))
    }

    /// Drops the folders that are gone or unused, and makes the changes visible. With `kept`, [`Fetched::prune`] removes
    /// all objects but those of the snapshots and of these trees.
    pub fn finish(
        mut self,
        place: MirrorPaths<'_>,
        kept: Option<Vec<ObjectId>>,
        notices: Vec<String>,
    ) -> Result<Fetched, GitError> {
        let mut by_age: Vec<_> = std::mem::take(&mut self.folders).into_iter().collect();
        by_age.sort_by_key(|(_, folder)| std::cmp::Reverse(folder.written_at));
        for (branch, folder) in by_age {
            let is_old = folder.written_at.elapsed().is_ok_and(|age| age > MAX_AGE);
            if folder.root.is_dir() && !is_old && self.folders.len() < MAX_FOLDERS {
                self.folders.insert(branch, folder);
            } else {
                self.refs.refs.remove(&full_name(&branch));
                self.has_changed = true;
            }
        }
        if self.has_changed {
            // Writing the list of folders makes this durable.
            self.target.mirror.expect_former_files()?;
        }
        self.refs.head =
            self.refs.head_branch.as_ref().and_then(|name| self.refs.refs.get(name)).copied();
        let mirror = &self.target.mirror;
        let borrowed: BTreeSet<&Path> =
            self.folders.values().flat_map(|one| &one.objects).map(|one| &**one).collect();
        let lines: String = borrowed.iter().map(|path| format!("{}\n", path.display())).collect();
        let alternates = mirror.objects_path().join(ALTERNATES);
        if fs::read(&alternates).unwrap_or_default() != lines.as_bytes() {
            write_durably(&alternates, lines.as_bytes())?;
        }
        let list = mirror.path().join(FOLDERS_FILE);
        let text = serde_json::to_vec(&self.folders)
            .map_err(|error| GitError::io("cannot write", &list)(error.into()))?;
        write_durably(&list, &text)?;
        let source = kept.map(|trees| self.needed_files(trees)).transpose()?;
        let mirror = self.target.finish(place, &self.refs)?;
        Ok(Fetched { mirror, refs: self.refs, notices, source })
    }

    fn needed_files(&self, mut next: Vec<ObjectId>) -> Result<SourceFiles, GitError> {
        let mirror = &self.target.mirror;
        let objects = mirror.objects(1 << 20)?;
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, &|| false);
        let mut needed: HashSet<ObjectId> =
            self.folders.keys().filter_map(|name| self.commit_of(name)).collect();
        next.extend(needed.iter().filter_map(|commit| trees.tree_of(commit).ok()));
        while let Some(tree) = next.pop() {
            if !needed.insert(tree) {
                continue;
            }
            for (_, entry) in trees.entries(&tree)?.unwrap_or_default() {
                match entry.kind {
                    EntryKind::Tree => next.push(entry.id),
                    _ => _ = needed.insert(entry.id),
                }
            }
        }
        SourceFiles::of_mirror(mirror, |id| needed.contains(id))
    }
}

/// Returns the entries of a tree, without those whose names git refuses to check out.
fn safe_entries(
    trees: &mut Trees<'_, '_>,
    tree: ObjectId,
) -> Result<Vec<(Vec<u8>, Entry)>, GitError> {
    let mut entries = trees.entries(&tree)?.unwrap_or_default();
    entries
        .retain(|(name, _)| name != b"." && name != b".." && !name.eq_ignore_ascii_case(b".git"));
    Ok(entries)
}

/// Returns the paths at or below an entry that are no trees, or `None` if it has more than `limit` entries.
fn paths_in(
    trees: &mut Trees<'_, '_>,
    path: &[u8],
    entry: Entry,
    limit: usize,
) -> Result<Option<Vec<Vec<u8>>>, GitError> {
    let mut next = vec![(path.to_vec(), entry)];
    let mut paths = Vec::new();
    for _ in 0..limit {
        let Some((path, entry)) = next.pop() else { break };
        if entry.kind == EntryKind::Tree {
            let children = safe_entries(trees, entry.id)?.into_iter();
            next.extend(children.map(|(name, child)| ([&path[..], &name].join(&b'/'), child)));
        } else {
            paths.push(path);
        }
    }
    Ok(next.is_empty().then_some(paths))
}

fn full_name(branch: &str) -> BString {
    format!("refs/heads/{branch}").into()
}
