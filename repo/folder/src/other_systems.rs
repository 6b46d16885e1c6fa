//! Systems other than Linux have no watcher, so the stamps of all files are compared. The events of macOS arrive late,
//! and waiting for them would need a marker file in the folder.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{Mode, OFlags};

use crate::budget::Limits;

/// The flag `O_NOFOLLOW_ANY` refuses a link in any part of a path. It must not be combined with `O_NOFOLLOW`.
#[cfg(target_os = "macos")]
const NO_LINKS: OFlags = OFlags::from_bits_retain(0x2000_0000);
#[cfg(not(target_os = "macos"))]
const NO_LINKS: OFlags = OFlags::NOFOLLOW;

pub(crate) fn user_limits() -> Limits {
    Limits { watches: 0, watchers: 0 }
}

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

/// Opens a file for reading, unless it is a symbolic link or, on macOS, its path has one. Opening a pipe does not block.
pub fn open_file(path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK | NO_LINKS;
    Ok(rustix::fs::open(path, flags, Mode::empty())?.into())
}
