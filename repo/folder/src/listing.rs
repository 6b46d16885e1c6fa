//! Reads the entries of directories with their attributes, ahead of a scan and on other threads.

use std::collections::HashMap;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex, Weak};

use crate::folder::FolderError;

/// A scan starts threads after it has read this many entries by itself.
const ENTRIES_WITHOUT_THREADS: usize = 1_000;
/// More threads than this would wait for the scan.
const MAX_THREADS: usize = 3;
/// Maximum number of listings that are requested and not yet taken.
const MAX_AHEAD: usize = 256;

pub(crate) type Listing = Vec<(Vec<u8>, io::Result<Metadata>)>;

struct Request {
    directory: PathBuf,
    /// Locked while a thread reads the directory.
    listing: Mutex<Option<Result<Listing, FolderError>>>,
}

/// Its threads end when it is dropped.
pub(crate) struct Lister {
    max_entries: usize,
    entries_read: usize,
    ahead: HashMap<PathBuf, Arc<Request>>,
    queue: Option<Sender<Weak<Request>>>,
}

impl Lister {
    pub(crate) fn new(max_entries: usize) -> Self {
        Self { max_entries, entries_read: 0, ahead: HashMap::new(), queue: None }
    }

    pub(crate) fn takes_requests(&self) -> bool {
        self.entries_read >= ENTRIES_WITHOUT_THREADS && self.ahead.len() < MAX_AHEAD
    }

    /// Lets another thread read a directory, at any time from now on.
    pub(crate) fn request(&mut self, directory: PathBuf) {
        let request = Arc::new(Request { directory: directory.clone(), listing: Mutex::new(None) });
        let queue = self.queue.get_or_insert_with(|| start_threads(self.max_entries));
        // Without a thread, `take` reads the directory.
        let _ = queue.send(Arc::downgrade(&request));
        self.ahead.insert(directory, request);
    }

    pub(crate) fn is_requested(&self, directory: &Path) -> bool {
        self.ahead.contains_key(directory)
    }

    pub(crate) fn cancel(&mut self, directory: &Path) {
        self.ahead.remove(directory);
    }

    /// Returns the entries of a directory, which are read now unless a thread has begun to.
    pub(crate) fn take(&mut self, directory: &Path) -> Result<Listing, FolderError> {
        let early = self.ahead.remove(directory).and_then(|one| one.listing.lock().ok()?.take());
        let listing = early.unwrap_or_else(|| list(directory, self.max_entries))?;
        self.entries_read += listing.len();
        Ok(listing)
    }
}

fn start_threads(max_entries: usize) -> Sender<Weak<Request>> {
    let (sender, receiver) = mpsc::channel();
    let receiver = Arc::new(Mutex::new(receiver));
    let others = std::thread::available_parallelism().map_or(1, usize::from) - 1;
    for _ in 0..others.min(MAX_THREADS) {
        let receiver = Arc::clone(&receiver);
        let thread = std::thread::Builder::new().name("list-ahead".to_owned());
        if thread.spawn(move || serve(&receiver, max_entries)).is_err() {
            break;
        }
    }
    sender
}

fn serve(queue: &Mutex<Receiver<Weak<Request>>>, max_entries: usize) {
    let next = || queue.lock().ok()?.recv().ok();
    for request in std::iter::from_fn(next).filter_map(|request| request.upgrade()) {
        if let Ok(mut listing) = request.listing.lock() {
            *listing = Some(list(&request.directory, max_entries));
        }
    }
}

fn list(directory: &Path, max_entries: usize) -> Result<Listing, FolderError> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        found.push((entry.file_name().into_vec(), entry.metadata()));
        if found.len() > max_entries {
            return Err(FolderError::TooManyEntries(max_entries));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    fn a_requested_directory_is_read_by_another_thread() {
        if std::thread::available_parallelism().map_or(1, usize::from) == 1 {
            return;
        }
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("early"), "").unwrap();
        let mut lister = Lister::new(10);
        lister.request(folder.path().to_owned());
        let deadline = Instant::now() + Duration::from_secs(60);
        while lister.ahead[folder.path()].listing.lock().unwrap().is_none() {
            assert!(Instant::now() < deadline, "no thread has read the directory");
            std::thread::sleep(Duration::from_millis(1));
        }
        fs::write(folder.path().join("late"), "").unwrap();
        let names = lister.take(folder.path()).unwrap().into_iter().map(|(name, _)| name);
        assert_eq!(Vec::from_iter(names), [b"early"]);
    }
}
