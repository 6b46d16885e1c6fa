//! Compares entries on disk with the known ones, and records the differences.
//!
//! A directory is watched before it is read, and a file's stamp is taken before anyone reads the file. So a change is
//! either seen by the scan or causes an event.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;

use ignore::IncrementalIgnore;

use crate::folder::{Entry, Folder, FolderError, Unlisted, join};
use crate::listing::{Lister, Listing};
use crate::rules::{are_valid, has_rules, matcher};
use crate::skipped::{SERVER_MARK, Skipped};
use crate::stamp::Stamp;
use crate::system::Watcher;

/// Deeper directories count as unreadable.
const MAX_DEPTH: usize = 128;
/// A file counts for at most this much of [`Options::max_bytes`](crate::Options::max_bytes). Larger ones are seldom text.
const MAX_COUNTED_BYTES: u64 = 32 << 20;

pub(crate) struct Scan<'a> {
    folder: &'a mut Folder,
    /// Created on first use, as most scans have nothing to examine.
    matcher: Option<IncrementalIgnore>,
    /// Devices whose file system was checked.
    devices: HashSet<u64>,
    lister: Lister,
    skipped: Skipped,
    started: SystemTime,
    /// The inodes of the examined files that have several names.
    pub(crate) linked: HashSet<u64>,
}

impl<'a> Scan<'a> {
    pub(crate) fn new(folder: &'a mut Folder) -> Self {
        let lister = Lister::new(folder.options.max_entries);
        let skipped = Skipped::new(&folder.options.skipped);
        let started = SystemTime::now();
        let devices = HashSet::new();
        let linked = HashSet::new();
        Self { folder, matcher: None, devices, lister, skipped, started, linked }
    }

    /// Examines a directory and everything below it.
    pub(crate) fn directory(&mut self, path: &[u8]) -> Result<(), FolderError> {
        let absolute = self.folder.absolute(path);
        if !self.lister.is_requested(&absolute) {
            self.check_device(&absolute)?;
            self.watch(path, &absolute)?;
        }
        let found = self.lister.take(&absolute)?;
        for (name, file) in &found {
            let is_link = |file: &Metadata| file.is_symlink() || file.is_file() && file.nlink() > 1;
            if has_rules(name) && file.as_ref().is_ok_and(is_link) {
                self.folder.rules.follow(absolute.join(OsStr::from_bytes(name)));
            }
        }
        let names: HashSet<&[u8]> = found.iter().map(|(name, _)| name.as_slice()).collect();
        let known = self.folder.directories.entry(path.to_vec()).or_default().entries.keys();
        let gone: Vec<Box<[u8]>> =
            known.filter(|name| !names.contains(&***name)).cloned().collect();
        gone.iter().for_each(|name| self.set(path, name, None));
        self.request_directories(path, &found);
        found.into_iter().try_for_each(|(name, file)| self.update(path, &name, file))
    }

    /// Watches the directories of a listing that will be entered, and has them read ahead. The last is requested first,
    /// as the scan begins with the first.
    fn request_directories(&mut self, parent: &[u8], found: &Listing) {
        for (name, file) in found.iter().rev() {
            let Ok(file) = file else { continue };
            let can_read_ahead =
                file.is_dir() && self.devices.contains(&file.dev()) && self.lister.takes_requests();
            if !can_read_ahead {
                continue;
            }
            let path = join(parent, name);
            let absolute = self.folder.absolute(&path);
            if self.unlisted_kind(&path, name, file).is_none()
                && self.watch(&path, &absolute).is_ok()
            {
                self.lister.request(absolute);
            }
        }
    }

    /// Examines an entry, if its directory is listed.
    pub(crate) fn entry(&mut self, parent: &[u8], name: &[u8]) -> Result<(), FolderError> {
        if !self.folder.lists(parent) {
            return Ok(());
        }
        self.update(parent, name, fs::symlink_metadata(self.folder.absolute(&join(parent, name))))
    }

    fn update(
        &mut self,
        parent: &[u8],
        name: &[u8],
        file: io::Result<Metadata>,
    ) -> Result<(), FolderError> {
        let classified =
            file.map_err(FolderError::from).and_then(|file| self.classify(parent, name, &file));
        let entry = match classified {
            Ok(entry) => Some(entry),
            Err(FolderError::Unreadable(error)) if error.kind() == io::ErrorKind::NotFound => None,
            // Like a linked file, it is examined at every refresh, since it may become readable without an event.
            Err(FolderError::Unreadable(_)) => {
                Some(Entry::File { stamp: Stamp::default(), is_settled: true, is_linked: true })
            }
            Err(error) => return Err(error),
        };
        self.set(parent, name, entry);
        let Folder { entries, bytes, options, .. } = &*self.folder;
        match (*entries > options.max_entries, *bytes > options.max_bytes) {
            (true, _) => Err(FolderError::TooManyEntries(options.max_entries)),
            (_, true) => Err(FolderError::TooLarge(options.max_bytes)),
            _ => Ok(()),
        }
    }

    /// Returns the kind of an entry. A directory is examined first.
    fn classify(
        &mut self,
        parent: &[u8],
        name: &[u8],
        file: &Metadata,
    ) -> Result<Entry, FolderError> {
        let path = join(parent, name);
        if file.is_file() && file.nlink() > 1 {
            self.linked.insert(file.ino());
        }
        if let Some(kind) = self.unlisted_kind(&path, name, file) {
            return Ok(Entry::Unlisted(kind));
        }
        if file.is_file() {
            let stamp = Stamp::of(file);
            let is_settled = stamp.is_settled(self.started);
            return Ok(Entry::File { stamp, is_settled, is_linked: file.nlink() > 1 });
        }
        let absolute = self.folder.absolute(&path);
        if path.split(|byte| *byte == b'/').count() > MAX_DEPTH {
            self.lister.cancel(&absolute);
            return Err(io::Error::other("it is nested too deeply").into());
        }
        // Watch first, so that a `.git` which appears after the check causes an event.
        if !self.lister.is_requested(&absolute) {
            self.watch(&path, &absolute)?;
        }
        if absolute.join(".git").exists() {
            self.lister.cancel(&absolute);
            return Ok(Entry::Unlisted(Unlisted::Repository));
        }
        if absolute.join(SERVER_MARK).exists() {
            self.lister.cancel(&absolute);
            return Ok(Entry::Unlisted(Unlisted::Skipped));
        }
        self.directory(&path).map(|()| Entry::Directory)
    }

    /// Returns why an entry is not listed, as far as its name and attributes tell.
    fn unlisted_kind(&mut self, path: &[u8], name: &[u8], file: &Metadata) -> Option<Unlisted> {
        let relative = Path::new(OsStr::from_bytes(path));
        let is_ignored =
            self.matcher().is_some_and(|rules| rules.matched(relative, file.is_dir()).is_ignore());
        // ripgrep reports invalid rules, so it has to visit their directory.
        if has_rules(name) && !are_valid(&self.folder.absolute(path)) {
            return Some(Unlisted::Skipped);
        }
        if is_ignored || !(file.is_file() || file.is_dir()) {
            return Some(Unlisted::Excluded);
        }
        let is_skipped =
            name == b".git" || self.skipped.has(name, file, || self.folder.absolute(path));
        is_skipped.then_some(Unlisted::Skipped)
    }

    fn matcher(&mut self) -> Option<&mut IncrementalIgnore> {
        if self.matcher.is_none() {
            self.matcher = matcher(&self.folder.root);
        }
        self.matcher.as_mut()
    }

    /// Replaces or removes an entry. The entries below a former directory are dropped.
    fn set(&mut self, parent: &[u8], name: &[u8], new: Option<Entry>) {
        let Some(directory) = self.folder.directories.get_mut(parent) else { return };
        let old = match (new, directory.entries.get_mut(name)) {
            (Some(new), Some(old)) => Some(std::mem::replace(old, new)),
            (Some(new), None) => directory.entries.insert(name.into(), new),
            (None, _) => directory.entries.remove(name),
        };
        let file = |entry: Option<Entry>| match entry {
            Some(Entry::File { stamp, is_settled, .. }) => Some((stamp, is_settled)),
            _ => None,
        };
        let bytes = |entry| file(entry).map_or(0, |(stamp, _)| stamp.size.min(MAX_COUNTED_BYTES));
        let linked =
            |entry| usize::from(matches!(entry, Some(Entry::File { is_linked: true, .. })));
        let folder = &mut *self.folder;
        folder.linked = folder.linked + linked(new) - linked(old);
        folder.entries = folder.entries + usize::from(new.is_some()) - usize::from(old.is_some());
        folder.files =
            folder.files + usize::from(file(new).is_some()) - usize::from(file(old).is_some());
        folder.bytes = folder.bytes + bytes(new) - bytes(old);
        let is_changed = match (file(old), file(new)) {
            (None, None) => false,
            (Some((old, true)), Some((new, _))) => old != new,
            _ => true,
        };
        if is_changed {
            folder.mark(join(parent, name));
        }
        if new != Some(Entry::Directory) {
            self.forget(&join(parent, name));
        }
    }

    fn forget(&mut self, path: &[u8]) {
        let Some(directory) = self.folder.directories.get(path) else { return };
        let names: Vec<Box<[u8]>> = directory.entries.keys().cloned().collect();
        names.iter().for_each(|name| self.set(path, name, None));
        let watch = self.folder.directories.remove(path).and_then(|directory| directory.watch);
        self.release(watch, path);
    }

    fn check_device(&mut self, directory: &Path) -> Result<(), FolderError> {
        if !self.devices.insert(fs::symlink_metadata(directory)?.dev())
            || Watcher::supports(directory)
        {
            return Ok(());
        }
        self.folder.allowance.give_up();
        // The files of `/proc` and `/sys` change without new stamps. Such file systems have no size.
        if rustix::fs::statvfs(directory).is_ok_and(|system| system.f_blocks == 0) {
            Err(FolderError::Generated(directory.to_owned()))
        } else {
            Ok(())
        }
    }

    fn watch(&mut self, path: &[u8], absolute: &Path) -> Result<(), FolderError> {
        let Some(watcher) = self.folder.allowance.watcher() else { return Ok(()) };
        let watch = match watcher.add(absolute) {
            Ok(watch) if !self.is_mounted_twice(watch, path) => watch,
            Err(error)
                if !matches!(
                    error.kind(),
                    io::ErrorKind::StorageFull | io::ErrorKind::OutOfMemory
                ) =>
            {
                return Err(error.into());
            }
            // The user's watches are used up, or one directory has two paths.
            _ => {
                self.folder.allowance.give_up();
                return Ok(());
            }
        };
        self.folder.watches.insert(watch, path.to_vec());
        let former = self.folder.directories.entry(path.to_vec()).or_default().watch.replace(watch);
        self.release(former.filter(|former| *former != watch), path);
        self.folder.allowance.resize(self.folder.watches.len());
        Ok(())
    }

    fn is_mounted_twice(&self, watch: i32, path: &[u8]) -> bool {
        let identity = |path: &[u8]| {
            fs::symlink_metadata(self.folder.absolute(path)).ok().map(|one| (one.dev(), one.ino()))
        };
        self.folder
            .watches
            .get(&watch)
            .is_some_and(|other| other != path && identity(other) == identity(path))
    }

    /// Ends a watch, unless it has moved to another path with its directory.
    fn release(&mut self, watch: Option<i32>, path: &[u8]) {
        let Folder { allowance, watches, .. } = &mut *self.folder;
        let Some(watcher) = allowance.watcher() else { return };
        if let Some(watch) = watch.filter(|watch| watches.get(watch).is_some_and(|own| own == path))
        {
            watches.remove(&watch);
            watcher.remove(watch);
            allowance.resize(watches.len());
        }
    }
}
