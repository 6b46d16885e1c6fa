//! Compares the stamps of a watched folder with the disk. This finds the writes that cause no event: those through a
//! memory map, or through a new hard link in another folder.
//!
//! The comparison works on a copy of the stamps, so that others can use the folder meanwhile.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustix::fs::{AtFlags, Mode, OFlags};

use crate::folder::{Entry, Folder, FolderError, join, split};
use crate::stamp::Stamp;

/// Threads share a directory with more files than this.
const MAX_BATCH_FILES: usize = 512;
/// A thread is started for each this many files.
const FILES_PER_THREAD: usize = 1_000;
const MAX_THREADS: usize = 8;
/// Only the first write to a mapped page changes a file's stamp, until the system has saved the page. Linux does so
/// after 35 seconds by default.
const WRITEBACK_TIME: Duration = Duration::from_secs(60);

/// A copy of the known stamps of some files.
pub struct Stamps {
    root: PathBuf,
    batches: Vec<Batch>,
}

/// Files of one directory.
struct Batch {
    directory: Vec<u8>,
    /// Each name is followed by a slash.
    names: Vec<u8>,
    stamps: Vec<Stamp>,
}

/// A file that no longer has its known stamp.
pub struct Difference {
    path: Vec<u8>,
    known: Stamp,
}

impl Folder {
    /// Copies the stamps of the files below a directory, except those that each refresh compares anyway.
    pub fn stamps_below(&self, directory: &[u8]) -> Stamps {
        let mut stamps = Stamps { root: self.root.clone(), batches: Vec::new() };
        if !self.is_watched() {
            return stamps;
        }
        for (path, listed) in self.directories.range(directory.to_vec()..) {
            let Some(rest) = path.strip_prefix(directory) else { break };
            if !directory.is_empty() && !rest.is_empty() && !rest.starts_with(b"/") {
                continue;
            }
            let mut batch = Batch::new(path);
            for (name, entry) in &listed.entries {
                let Entry::File { stamp, is_linked: false, .. } = entry else { continue };
                if batch.stamps.len() == MAX_BATCH_FILES {
                    stamps.batches.push(std::mem::replace(&mut batch, Batch::new(path)));
                }
                batch.names.extend_from_slice(name);
                batch.names.push(b'/');
                batch.stamps.push(*stamp);
            }
            if !batch.stamps.is_empty() {
                stamps.batches.push(batch);
            }
        }
        stamps
    }

    /// Takes the result of a comparison, which the next refresh examines. Files that were recently written without an
    /// event count as changed again.
    pub fn note_differences(&mut self, differences: Vec<Difference>) {
        self.differences.extend(differences);
        for (path, found_at) in std::mem::take(&mut self.maybe_mapped) {
            if self.stamp(&path).is_none() {
                continue;
            }
            if found_at.elapsed() < WRITEBACK_TIME {
                self.maybe_mapped.insert(path.clone(), found_at);
            }
            self.mark(path);
        }
    }

    /// Examines the differences that no event has explained.
    pub(crate) fn examine_differences(&mut self) -> Result<(), FolderError> {
        let mut differences = std::mem::take(&mut self.differences);
        differences.retain(|one| self.stamp(&one.path) == Some(one.known));
        if differences.is_empty() {
            return Ok(());
        }
        let places = differences.iter().map(|one| split(&one.path));
        self.examine(places.map(|(parent, name)| (parent.to_vec(), name.to_vec())))?;
        for Difference { path, known } in differences {
            if self.stamp(&path).is_some_and(|stamp| stamp.modified != known.modified) {
                self.maybe_mapped.insert(path, Instant::now());
            }
        }
        Ok(())
    }
}

impl Stamps {
    /// Reads the stamps on disk, on several threads.
    pub fn compare(&self) -> Vec<Difference> {
        let next = AtomicUsize::new(0);
        let differences = Mutex::new(Vec::new());
        let work = || {
            let mut found = Vec::new();
            while let Some(batch) = self.batches.get(next.fetch_add(1, Ordering::Relaxed)) {
                self.compare_batch(batch, &mut found);
            }
            differences.lock().unwrap_or_else(PoisonError::into_inner).append(&mut found);
        };
        std::thread::scope(|scope| {
            for _ in 1..self.threads() {
                // Without a further thread, the others compare its files.
                let _ = std::thread::Builder::new().spawn_scoped(scope, work);
            }
            work();
        });
        differences.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    fn threads(&self) -> usize {
        let files: usize = self.batches.iter().map(|batch| batch.stamps.len()).sum();
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        files.div_ceil(FILES_PER_THREAD).min(processors).min(MAX_THREADS)
    }

    fn compare_batch(&self, batch: &Batch, found: &mut Vec<Difference>) {
        let path = self.root.join(OsStr::from_bytes(&batch.directory));
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        // Resolving the whole path of each file would take about twice as long.
        let directory = rustix::fs::open(&path, flags, Mode::empty()).ok();
        let read = |name: &[u8]| {
            rustix::fs::statat(directory.as_ref()?, name, AtFlags::SYMLINK_NOFOLLOW).ok()
        };
        for (name, known) in batch.names.split(|byte| *byte == b'/').zip(&batch.stamps) {
            if read(name).is_none_or(|file| Stamp::from_stat(&file) != *known) {
                found.push(Difference { path: join(&batch.directory, name), known: *known });
            }
        }
    }
}

impl Batch {
    fn new(directory: &[u8]) -> Self {
        Self { directory: directory.to_vec(), names: Vec::new(), stamps: Vec::new() }
    }
}
