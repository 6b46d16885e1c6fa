//! The unchecked bytes of a file, which are in memory, on the disk, or only in cold storage.
#![allow(unsafe_code, reason = "a mapped file")]

use std::fs::{File, Metadata};
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use memmap2::{Advice, MmapOptions, MmapRaw, UncheckedAdvice};
use parking_lot::Mutex;

use super::checksums::{COARSE, FINE};
use crate::IndexError;
use crate::remote::{RemoteFile, RemoteFiles, wait};

/// Linux reads no more for one call than its read-ahead for the device, which is this by default.
const ADVICE_BYTES: usize = 128 << 10;

pub(super) struct Map {
    /// Never borrowed as a whole, because a restore writes to the parts that have not arrived.
    map: MmapRaw,
    path: PathBuf,
    origin: Origin,
    /// Number of living guards of [`Self::sequential`].
    scans: Mutex<usize>,
}

enum Origin {
    /// With the inode and the time of the last write, when the file was opened.
    Local((u64, i64, i64)),
    /// The file's shard is being restored. `None` if this file was whole when it was opened.
    Restoring(Option<Arc<dyn RemoteFile>>),
}

fn last_write(file: &Metadata) -> (u64, i64, i64) {
    (file.ino(), file.mtime(), file.mtime_nsec())
}

impl Map {
    pub(super) fn open(path: &Path, remote: Option<&dyn RemoteFiles>) -> Result<Self, IndexError> {
        let file = File::open(path).map_err(IndexError::io("cannot open", path))?;
        let origin = match remote {
            Some(remote) => Origin::Restoring(remote.file(path)),
            None => {
                let metadata = file.metadata().map_err(IndexError::io("cannot read", path))?;
                Origin::Local(last_write(&metadata))
            }
        };
        let map = MmapOptions::new().map_raw_read_only(&file);
        let map = map.map_err(IndexError::io("cannot map", path))?;
        let map = Self { map, path: path.to_owned(), origin, scans: Mutex::default() };
        map.set_access(Advice::Random);
        Ok(map)
    }

    pub(super) fn len(&self) -> usize {
        self.map.len()
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn remote(&self) -> Option<&dyn RemoteFile> {
        match &self.origin {
            Origin::Restoring(remote) => remote.as_deref(),
            Origin::Local(_) => None,
        }
    }

    /// Returns bytes, after waiting for those that are only in cold storage.
    pub(super) fn read(&self, range: Range<usize>) -> Result<&[u8], IndexError> {
        if let Some(remote) = self.remote()
            && !range.is_empty()
        {
            wait::for_bytes(remote, &self.path, range.start as u64..range.end as u64)?;
        }
        Ok(self.read_again(range))
    }

    /// Returns bytes that [`Map::read`] has returned before.
    #[inline]
    pub(super) fn read_again(&self, range: Range<usize>) -> &[u8] {
        assert!(range.start <= range.end && range.end <= self.len(), "a read outside of the file");
        // SAFETY: the range is within the map. A file is never truncated, only unlinked, and the lock on the data
        // folder keeps other processes away. These bytes have arrived, so a restore replaces them only if they fail
        // their checksum, and then they are not read as data.
        unsafe { std::slice::from_raw_parts(self.map.as_ptr().add(range.start), range.len()) }
    }

    /// Starts to bring in ranges that may never have been read, from cold storage or from the disk.
    pub(super) fn request(&self, ranges: Vec<Range<usize>>) {
        let Some(remote) = self.remote() else { return self.advise(ranges) };
        let long = |range: Range<usize>| range.start as u64..range.end as u64;
        let ranges: Vec<_> = merged(ranges, self.len()).into_iter().map(long).collect();
        if !ranges.is_empty() {
            remote.request(&ranges);
        }
    }

    /// Starts to read ranges from the disk.
    pub(super) fn advise(&self, ranges: Vec<Range<usize>>) {
        for range in merged(ranges, self.len()) {
            for start in range.clone().step_by(ADVICE_BYTES) {
                let length = ADVICE_BYTES.min(range.end - start);
                if let Err(error) = self.map.advise_range(Advice::WillNeed, start, length) {
                    tracing::debug!(%error, "pages are not read ahead");
                    return;
                }
            }
        }
    }

    pub(super) fn sequential(&self) -> impl Drop {
        let mut scans = self.scans.lock();
        *scans += 1;
        self.set_access(Advice::Normal);
        scopeguard::guard(self, |map| {
            let mut scans = map.scans.lock();
            *scans -= 1;
            if *scans == 0 {
                map.set_access(Advice::Random);
            }
        })
    }

    /// A file of one coarse page keeps the kernel's read-ahead, as its first read checks all of it.
    fn set_access(&self, advice: Advice) {
        if self.len() > COARSE.page_bytes()
            && let Err(error) = self.map.advise(advice)
        {
            tracing::debug!(%error, "the kernel's read-ahead stays as it is");
        }
    }

    pub(super) fn release(&self, range: Range<usize>) {
        let page = COARSE.page_bytes();
        let start = range.start.next_multiple_of(page);
        let end = range.end / page * page;
        if start < end && end <= self.len() {
            // SAFETY: the map is shared and bytes that were read never change, so released pages read the same again.
            let released = unsafe {
                self.map.unchecked_advise_range(UncheckedAdvice::DontNeed, start, end - start)
            };
            if let Err(error) = released {
                tracing::debug!(%error, "mapped pages stay");
            }
        }
    }

    pub(super) fn has_changed(&self) -> bool {
        let Origin::Local(written) = self.origin else { return false };
        let now = self.path.metadata().map(|file| last_write(&file));
        now.is_ok_and(|now| now.0 == written.0 && now != written)
    }

    /// A shard that is being restored sets nothing aside: the restore verifies whole files, and decides.
    pub(super) fn damaged(&self, detail: impl Into<String>) -> IndexError {
        match self.origin {
            Origin::Local(_) => {
                IndexError::Damaged { path: self.path.clone(), detail: detail.into() }
            }
            Origin::Restoring(_) => wait::failure(&self.path, detail.into()),
        }
    }
}

/// Widens ranges to whole pages within the file, sorts them, and joins those that touch.
pub(super) fn merged(mut ranges: Vec<Range<usize>>, length: usize) -> Vec<Range<usize>> {
    let page = FINE.page_bytes();
    for range in &mut ranges {
        *range = range.start / page * page..range.end.next_multiple_of(page).min(length);
    }
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        if touches {
            last.end = last.end.max(next.end);
        }
        touches
    });
    ranges
}
