//! Systems other than Linux have no watcher, so the stamps of all files are compared. The events of macOS arrive late,
//! and waiting for them would need a marker file in the folder.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{Mode, OFlags};

pub(crate) enum Watcher {}

impl Watcher {
    pub(crate) fn new() -> Option<Self> {
        None
    }

    pub(crate) fn supports(_: &Path) -> bool {
        false
    }

    pub(crate) fn add(&self, _: &Path) -> io::Result<i32> {
        match *self {}
    }

    pub(crate) fn remove(&self, _: i32) {
        match *self {}
    }

    pub(crate) fn drain(&self, _: impl FnMut(i32, &[u8])) -> bool {
        match *self {}
    }
}

/// Opens a file for reading, unless it is a symbolic link. Opening a pipe does not block.
pub fn open_file(path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK | OFlags::NOFOLLOW;
    Ok(rustix::fs::open(path, flags, Mode::empty())?.into())
}
