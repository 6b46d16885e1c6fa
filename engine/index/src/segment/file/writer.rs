//! Writes a file of sections, with its checksums and its footer.
#![allow(unsafe_code, reason = "a system call")]

use std::fs::{File, OpenOptions};
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

use super::checksums::PageHasher;
use super::footer::{self, Entry};
use crate::IndexError;

/// The kernel is asked to start writing after this many bytes, so that the final sync is short.
const WRITE_BEHIND: u64 = 32 << 20;
const BUFFER_BYTES: usize = 64 << 10;

/// Writes a file of sections and hashes its pages. Dropping an unfinished writer removes the file.
pub(crate) struct SectionWriter {
    file: BufWriter<File>,
    path: PathBuf,
    sections: Vec<Entry>,
    length: u64,
    flushed: u64,
    hasher: PageHasher,
    finished: bool,
}

impl Drop for SectionWriter {
    fn drop(&mut self) {
        if !self.finished {
            discard(&self.path);
        }
    }
}

/// Removes an unneeded file. If that fails, the next opening of the shard removes it.
pub(crate) fn discard(path: &Path) {
    if let Err(error) = std::fs::remove_file(path)
        && error.kind() != std::io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %error, "a file that is not needed stays until the next start");
    }
}

impl SectionWriter {
    pub(crate) fn create(path: &Path) -> Result<Self, IndexError> {
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(path)
            .map_err(IndexError::io("cannot create", path))?;
        Ok(Self {
            file: BufWriter::with_capacity(BUFFER_BYTES, file),
            path: path.to_owned(),
            sections: Vec::new(),
            length: 0,
            flushed: 0,
            hasher: PageHasher::default(),
            finished: false,
        })
    }

    pub(crate) fn begin(&mut self, section: u32) {
        self.sections.push((section, self.length, 0));
    }

    pub(crate) fn has(&self, section: u32) -> bool {
        self.sections.iter().any(|(number, ..)| *number == section)
    }

    pub(crate) fn section_length(&self) -> u64 {
        self.sections.last().map_or(0, |section| section.2)
    }

    pub(crate) fn append(&mut self, bytes: &[u8]) -> Result<(), IndexError> {
        self.hasher.update(bytes);
        self.write(bytes)?;
        if let Some(section) = self.sections.last_mut() {
            section.2 += bytes.len() as u64;
        }
        self.length += bytes.len() as u64;
        if self.length - self.flushed >= WRITE_BEHIND {
            start_writeback(self.file.get_ref(), self.flushed, self.length - self.flushed);
            self.flushed = self.length;
        }
        Ok(())
    }

    pub(crate) fn section(&mut self, section: u32, bytes: &[u8]) -> Result<(), IndexError> {
        self.begin(section);
        self.append(bytes)
    }

    /// Writes the checksums and the footer, syncs the file, and returns its length.
    pub(crate) fn finish(mut self) -> Result<u64, IndexError> {
        let length = self.write_footer()?;
        self.file.get_ref().sync_all().map_err(IndexError::io("cannot sync", &self.path))?;
        self.finished = true;
        Ok(length)
    }

    /// Like [`SectionWriter::finish`], for a file that need not survive a crash.
    pub(crate) fn finish_unsynced(mut self) -> Result<u64, IndexError> {
        let length = self.write_footer()?;
        self.finished = true;
        Ok(length)
    }

    fn write_footer(&mut self) -> Result<u64, IndexError> {
        let hasher = std::mem::take(&mut self.hasher);
        let tail = footer::encode(&self.sections, self.length, hasher);
        self.write(&tail)?;
        self.file.flush().map_err(IndexError::io("cannot write", &self.path))?;
        Ok(self.length + tail.len() as u64)
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), IndexError> {
        fail::fail_point!("segment-write", |_| Err(IndexError::io("cannot write", &self.path)(
            std::io::ErrorKind::StorageFull.into()
        )));
        self.file.write_all(bytes).map_err(IndexError::io("cannot write", &self.path))
    }
}

/// Asks the kernel to start writing a range to the disk. A failure does not matter, as the final sync writes
/// everything.
fn start_writeback(file: &File, offset: u64, length: u64) {
    #[cfg(target_os = "linux")]
    {
        use std::os::fd::AsRawFd;
        // SAFETY: a plain system call on a file descriptor that `file` keeps open.
        unsafe {
            libc::sync_file_range(
                file.as_raw_fd(),
                offset as libc::off64_t,
                length as libc::off64_t,
                libc::SYNC_FILE_RANGE_WRITE,
            );
        }
    }
    #[cfg(not(target_os = "linux"))]
    let _ = (file, offset, length);
}
