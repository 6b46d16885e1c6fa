//! The known entries of a folder, and the log of their changes.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use std::{fs, io};

use crate::budget::{self, Allowance, Budget};
use crate::comparison::Difference;
use crate::mounts::{Mounts, View, mount_table};
use crate::rules::{Rules, has_rules};
use crate::scan::Scan;
use crate::stamp::Stamp;

/// Generations are unique in the process, so that a folder which is opened again knows none of its former ones.
static GENERATIONS: AtomicU64 = AtomicU64::new(1);

#[derive(Clone, Debug)]
pub struct Options {
    /// Limit on the number of entries, ignored ones included.
    pub max_entries: usize,
    /// Limit on the total size of the files.
    pub max_bytes: u64,
    /// Limit on the watched directories of all folders of the process together. A quarter of the user's limit applies too.
    pub max_watches: usize,
    /// Directories and files that are left out, such as those of the index.
    pub skipped: Vec<PathBuf>,
}

impl Default for Options {
    fn default() -> Self {
        Self { max_entries: 1_000_000, max_bytes: u64::MAX, max_watches: 0, skipped: Vec::new() }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    #[error("{0}")]
    Unreadable(#[from] io::Error),
    #[error("it has more than {0} files and folders")]
    TooManyEntries(usize),
    #[error("its files have more than {0} bytes")]
    TooLarge(u64),
    #[error("the system generates the files in {0} whenever they are read")]
    Generated(PathBuf),
}

/// The kinds of entries whose contents are not listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unlisted {
    /// ripgrep skips it by default: it is hidden or ignored, or neither a file nor a directory.
    Excluded,
    /// The working tree of another repository.
    Repository,
    /// ripgrep visits it: an entry in [`Options::skipped`], a server's or git's own directory, or a file with invalid rules.
    Skipped,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Entry {
    /// A directory that cannot be read counts as a file with the default stamp.
    File {
        stamp: Stamp,
        is_settled: bool,
        /// Whether the file has other names. A change through one of them causes no event here.
        is_linked: bool,
    },
    Directory,
    Unlisted(Unlisted),
}

#[derive(Default)]
pub(crate) struct Directory {
    pub(crate) entries: BTreeMap<Box<[u8]>, Entry>,
    pub(crate) watch: Option<i32>,
}

/// The directory and the name of an entry.
pub(crate) type Place = (Vec<u8>, Vec<u8>);

/// A folder and its files. Paths are relative to the root, with `/` between names.
pub struct Folder {
    pub(crate) root: PathBuf,
    pub(crate) options: Options,
    /// Device and inode of the root.
    identity: (u64, u64),
    pub(crate) directories: BTreeMap<Vec<u8>, Directory>,
    pub(crate) rules: Rules,
    pub(crate) mounts: Mounts,
    pub(crate) allowance: Allowance,
    /// The directory of each watch.
    pub(crate) watches: HashMap<i32, Vec<u8>>,
    pub(crate) entries: usize,
    pub(crate) files: usize,
    /// Number of files that have other names.
    pub(crate) linked: usize,
    /// Results of comparisons since the last refresh.
    pub(crate) differences: Vec<Difference>,
    /// The files that were written without an event, each with the time at which that was found.
    pub(crate) maybe_mapped: HashMap<Vec<u8>, Instant>,
    pub(crate) bytes: u64,
    /// Generation of the last change of each added, changed or removed file.
    changes: BTreeMap<Vec<u8>, u64>,
    generation: u64,
    /// Oldest generation since which all changes are known; `None` during the first listing.
    known_since: Option<u64>,
}

impl Folder {
    /// Lists a folder. Its path must be absolute and have no symbolic links.
    pub fn open(root: &Path, options: Options) -> Result<Self, FolderError> {
        Self::open_within(Arc::clone(&budget::OF_PROCESS), root, options)
    }

    pub(crate) fn open_within(
        budget: Arc<Budget>,
        root: &Path,
        options: Options,
    ) -> Result<Self, FolderError> {
        let mut folder = Self {
            root: root.to_owned(),
            identity: (0, 0),
            directories: BTreeMap::new(),
            rules: Rules::default(),
            mounts: Mounts::default(),
            allowance: Allowance::new(budget, root, options.max_watches),
            options,
            watches: HashMap::new(),
            entries: 0,
            files: 0,
            linked: 0,
            differences: Vec::new(),
            maybe_mapped: HashMap::new(),
            bytes: 0,
            changes: BTreeMap::new(),
            generation: GENERATIONS.fetch_add(1, Ordering::Relaxed),
            known_since: None,
        };
        folder.known_since = Some(folder.refresh()?);
        Ok(folder)
    }

    /// Finds the changes, and returns the current generation. A watched folder relies on its events, and on
    /// [`Self::note_differences`]. After an error, the folder must be opened again.
    pub fn refresh(&mut self) -> Result<u64, FolderError> {
        let root = fs::symlink_metadata(&self.root)?;
        let identity = (root.dev(), root.ino());
        let has_other_mounts = self.mounts.update(mount_table(), &self.root);
        let (mut reported, has_all_events) = self.read_events();
        let is_same = std::mem::replace(&mut self.identity, identity) == identity
            && !has_other_mounts
            && self.are_roots_watched();
        if !has_all_events || !is_same || self.rules.have_changed() {
            self.rules = Rules::around(&self.root);
            for point in self.mounts.points.iter().filter(|point| has_rules(split(point).1)) {
                self.rules.follow(self.root.join(OsStr::from_bytes(point)));
            }
            Scan::new(self).directory(&[])?;
        } else {
            reported.extend(self.files_with_other_names());
            let linked = self.examine(reported)?;
            if !linked.is_empty() {
                self.examine(self.newly_linked(&linked))?;
            }
        }
        self.examine_differences()?;
        if self.changes.len() > self.options.max_entries {
            Err(FolderError::TooManyEntries(self.options.max_entries))
        } else {
            Ok(self.generation)
        }
    }

    /// Returns the entries with events since the last call, and whether no event was lost. Marks the files among them
    /// as changed.
    fn read_events(&mut self) -> (BTreeSet<Place>, bool) {
        let mut reported = BTreeSet::new();
        let is_kept = self.allowance.renew(&self.root, self.directories.len());
        let watcher = if is_kept { self.allowance.watcher() } else { None };
        let Some(watcher) = watcher else {
            self.watches.clear();
            self.directories.values_mut().for_each(|directory| directory.watch = None);
            return (reported, false);
        };
        let is_whole = watcher.drain(|watch, name| {
            reported.extend(self.watches.get(&watch).map(|parent| (parent.clone(), name.to_vec())));
        });
        for (parent, name) in &reported {
            let path = join(parent, name);
            if self.stamp(&path).is_some() {
                self.mark(path);
            }
        }
        (reported, is_whole)
    }

    /// Returns whether the root and the mounted directories are the watched ones. A new root may have the inode of the
    /// deleted one, and a new mount the line of a former one.
    fn are_roots_watched(&self) -> bool {
        let Some(watcher) = self.allowance.watcher() else { return false };
        let is_watched = |path: &[u8]| {
            let known = self.directories.get(path).and_then(|directory| directory.watch);
            known.is_some() && known == watcher.add(&self.absolute(path)).ok()
        };
        let mut mounted = self.mounts.points.iter().filter(|point| self.lists(point));
        is_watched(&[]) && mounted.all(|point| is_watched(point))
    }

    /// Examines entries. Returns the inodes of the files among and below them that have several names.
    pub(crate) fn examine(
        &mut self,
        entries: impl IntoIterator<Item = Place>,
    ) -> Result<HashSet<u64>, FolderError> {
        let mut scan = Scan::new(self);
        for (parent, name) in entries {
            match (has_rules(&name), parent.is_empty()) {
                (true, true) => scan.directory(&[])?,
                (true, false) => {
                    let (grandparent, directory) = split(&parent);
                    scan.entry(grandparent, directory)?;
                }
                (false, _) => scan.entry(&parent, &name)?,
            }
        }
        Ok(scan.linked)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (&[u8], &[u8], Entry)> {
        self.directories.iter().flat_map(entries_in)
    }

    /// Records a change of a file. Use this if a file has another stamp than the listed one when it is read.
    pub fn mark(&mut self, path: Vec<u8>) {
        if self.known_since.is_some() {
            self.generation = GENERATIONS.fetch_add(1, Ordering::Relaxed);
            self.changes.insert(path, self.generation);
        }
    }

    /// Returns the files that were added, changed or removed after a generation, or `None` if they are not known.
    pub fn changed_since(&self, generation: u64) -> Option<impl Iterator<Item = &[u8]>> {
        let later = self.changes.iter().filter(move |(_, changed)| **changed > generation);
        self.known_since
            .is_some_and(|known| known <= generation)
            .then(|| later.map(|(path, _)| &**path))
    }

    /// Drops the changes up to a generation.
    pub fn forget_until(&mut self, generation: u64) {
        self.changes.retain(|_, changed| *changed > generation);
        self.known_since = self.known_since.max(Some(generation));
    }

    pub fn files(&self) -> impl Iterator<Item = (Vec<u8>, Stamp)> {
        self.all().filter_map(|(parent, name, entry)| match entry {
            Entry::File { stamp, .. } => Some((join(parent, name), stamp)),
            Entry::Directory | Entry::Unlisted(_) => None,
        })
    }

    /// Returns each directory with the names of its files. An entry that cannot be read has the default stamp.
    pub fn files_by_directory(
        &self,
    ) -> impl Iterator<Item = (&[u8], impl Iterator<Item = (&[u8], Stamp)>)> {
        self.directories.iter().map(|(path, directory)| {
            let files = directory.entries.iter().filter_map(|(name, entry)| match entry {
                Entry::File { stamp, .. } => Some((&**name, *stamp)),
                Entry::Directory | Entry::Unlisted(_) => None,
            });
            (&**path, files)
        })
    }

    pub fn file_count(&self) -> usize {
        self.files
    }

    pub fn unlisted(&self) -> impl Iterator<Item = (Vec<u8>, Unlisted)> {
        let unlisted = self.all().filter_map(|(parent, name, entry)| match entry {
            Entry::Unlisted(kind) => Some((join(parent, name), kind)),
            Entry::File { .. } | Entry::Directory => None,
        });
        // A lazy iterator would be compiled in the caller's crate, which is cold.
        Vec::from_iter(unlisted).into_iter()
    }

    /// Returns `None` unless the path is a listed file.
    pub fn stamp(&self, path: &[u8]) -> Option<Stamp> {
        let (parent, name) = split(path);
        match self.directories.get(parent)?.entries.get(name)? {
            Entry::File { stamp, .. } => Some(*stamp),
            Entry::Directory | Entry::Unlisted(_) => None,
        }
    }

    /// Returns whether the entries of a directory are listed.
    pub fn lists(&self, directory: &[u8]) -> bool {
        self.directories.contains_key(directory)
    }

    pub fn is_watched(&self) -> bool {
        self.allowance.watcher().is_some()
    }

    /// Returns how the folder of the last refresh may differ for a process with this [`mount_table`], or `None` if that
    /// is not known.
    pub fn view(&self, mounts: Option<&str>) -> Option<View> {
        self.mounts.view(mounts, &self.root)
    }

    /// Returns whether a ripgrep without flags skips all [excluded](Unlisted::Excluded) entries. `global` is its file of
    /// rules for all repositories, and `start` its working directory.
    pub fn has_rules_of(&self, global: Option<&Path>, start: &Path) -> bool {
        self.rules.apply_to(global, start == self.root)
    }

    pub(crate) fn absolute(&self, path: &[u8]) -> PathBuf {
        if path.is_empty() { self.root.clone() } else { self.root.join(OsStr::from_bytes(path)) }
    }
}

fn entries_in<'a>(
    listed: (&'a Vec<u8>, &'a Directory),
) -> impl Iterator<Item = (&'a [u8], &'a [u8], Entry)> {
    let (parent, directory) = listed;
    directory.entries.iter().map(move |(name, entry)| (&**parent, &**name, *entry))
}

pub(crate) fn join(parent: &[u8], name: &[u8]) -> Vec<u8> {
    if parent.is_empty() { name.to_vec() } else { [parent, name].join(&b'/') }
}

/// Returns the directory and the name of a path.
pub(crate) fn split(path: &[u8]) -> (&[u8], &[u8]) {
    match path.iter().rposition(|byte| *byte == b'/') {
        Some(slash) => (&path[..slash], &path[slash + 1..]),
        None => (&[], path),
    }
}
