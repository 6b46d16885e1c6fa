//! Watching and opening files on Linux.
//!
//! inotify queues an event before the call that caused it returns. So reading the queue to its end gives every finished
//! change, without a thread and without a marker file in the folder.

use std::fs::{self, File};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::path::Path;

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags};
use rustix::io::Errno;

use crate::budget::Limits;

/// The limits of a kernel that does not show its own.
const USUAL_LIMITS: Limits = Limits { watches: 8_192, watchers: 128 };
/// Number of events after which comparing all files is faster than reading on.
const MAX_EVENTS: usize = 100_000;
/// File systems whose files change only through this machine's kernel: ext2 to ext4, XFS, Btrfs, F2FS, ZFS, bcachefs,
/// tmpfs and overlayfs.
const WATCHABLE: [u32; 8] = [
    0xef53,
    0x5846_5342,
    0x9123_683e,
    0xf2f5_2010,
    0x2fc1_2fc1,
    0xca45_1a4e,
    0x0102_1994,
    0x794c_7630,
];

/// Returns the limits for all programs of the user. Those of the machine and of the user's namespace both apply.
pub(crate) fn user_limits() -> Limits {
    let lowest = |what: &str| {
        let files = [
            format!("/proc/sys/fs/inotify/max_user_{what}"),
            format!("/proc/sys/user/max_inotify_{what}"),
        ];
        let read = |file: &String| fs::read_to_string(file).ok()?.trim().parse::<usize>().ok();
        files.iter().filter_map(read).min()
    };
    Limits {
        watches: lowest("watches").unwrap_or(USUAL_LIMITS.watches),
        watchers: lowest("instances").unwrap_or(USUAL_LIMITS.watchers),
    }
}

pub(crate) struct Watcher(OwnedFd);

impl Watcher {
    pub(crate) fn new() -> Option<Self> {
        inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).ok().map(Self)
    }

    /// Returns whether all changes on the file system of a directory cause events.
    pub(crate) fn supports(directory: &Path) -> bool {
        rustix::fs::statfs(directory)
            .is_ok_and(|system| WATCHABLE.contains(&(system.f_type as u32)))
    }

    /// Watches the entries of a directory. A directory that is watched already keeps its number.
    pub(crate) fn add(&self, directory: &Path) -> io::Result<i32> {
        let changes = WatchFlags::MODIFY
            | WatchFlags::ATTRIB
            // The only event after writing through a memory map.
            | WatchFlags::CLOSE_WRITE
            | WatchFlags::CREATE
            | WatchFlags::DELETE
            | WatchFlags::MOVE;
        let flags = changes | WatchFlags::ONLYDIR | WatchFlags::DONT_FOLLOW;
        Ok(inotify::add_watch(&self.0, directory, flags)?)
    }

    pub(crate) fn remove(&self, watch: i32) {
        // The watch of a deleted directory is gone already.
        let _ = inotify::remove_watch(&self.0, watch);
    }

    /// Passes the watch and the name of each changed entry to `changed`. Returns whether no event was lost.
    pub(crate) fn drain(&self, mut changed: impl FnMut(i32, &[u8])) -> bool {
        let mut buffer = [MaybeUninit::uninit(); 16 << 10];
        let mut events = inotify::Reader::new(&self.0, &mut buffer);
        let mut is_whole = true;
        for _ in 0..MAX_EVENTS {
            let event = match events.next() {
                Ok(event) => event,
                Err(Errno::INTR) => continue,
                Err(error) => return is_whole && error == Errno::AGAIN,
            };
            let kind = event.events();
            is_whole &= !kind.intersects(ReadFlags::QUEUE_OVERFLOW | ReadFlags::UNMOUNT);
            let Some(name) = event.file_name() else { continue };
            changed(event.wd(), name.to_bytes());
        }
        false
    }
}

/// Opens a file for reading, unless its path has a symbolic link. Opening a pipe does not block.
pub fn open_file(path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK | OFlags::NOFOLLOW;
    let opened =
        match rustix::fs::openat2(CWD, path, flags, Mode::empty(), ResolveFlags::NO_SYMLINKS) {
            // Older kernels and some sandboxes lack the call.
            Err(Errno::NOSYS | Errno::PERM) => rustix::fs::open(path, flags, Mode::empty()),
            opened => opened,
        };
    Ok(opened?.into())
}
