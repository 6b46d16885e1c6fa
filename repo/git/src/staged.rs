//! Takes the ids of unchanged files from git's index of a working tree, so that they need not be read and hashed.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use aeterna_repo_folder::Stamp;
use gix::bstr::ByteSlice;
use gix::hash::Kind as HashKind;
use gix::index::entry::stat::Time;
use gix::index::entry::{Flags, Mode, Stage};
use gix::objs::tree::EntryKind;

use super::tree::Entry;

pub(super) struct Staged {
    index: gix::index::File,
    /// When the index was written, as in a [`Stamp`].
    written: i64,
}

impl Staged {
    /// Returns `None` if there is no readable index, or a filter may make a file differ from its object. Line endings
    /// and Git LFS do so too, but change the size.
    pub(super) fn open(
        root: &Path,
        (git_dir, common_dir): (&Path, &Path),
        hash: HashKind,
    ) -> Option<Self> {
        let path = git_dir.join("index");
        let file = path.metadata().ok()?;
        let index = gix::index::File::at(path, hash, false, Default::default()).ok()?;
        let paths = index.entries().iter().map(|entry| entry.path(&index));
        let tracked = paths.filter(|path| path.ends_with(b".gitattributes"));
        let tracked = tracked.map(|path| root.join(OsStr::from_bytes(path)));
        let converts = |word: &[u8]| {
            word.starts_with(b"working-tree-encoding")
                || word.starts_with(b"filter=") && word != b"filter=lfs"
        };
        let has_filter = tracked
            .chain([common_dir.join("info/attributes")])
            .filter(|file| file.symlink_metadata().is_ok_and(|file| file.is_file()))
            .any(|file| fs::read(file).map_or(true, |rules| rules.fields().any(converts)));
        (!has_filter).then(|| Self { index, written: Stamp::of(&file).modified })
    }

    /// Returns what git has recorded for a file with this stamp. The caller compares the object's size.
    pub(super) fn entry(&self, path: &[u8], file: Stamp) -> Option<Entry> {
        let entry = self.index.entry_by_path_and_stage(path.as_bstr(), Stage::Unconflicted)?;
        let (stat, id) = (&entry.stat, entry.id);
        let nanoseconds = |time: Time| i64::from(time.secs) * 1_000_000_000 + i64::from(time.nsecs);
        // Git keeps 32 bits of an inode. A file that is as new as the index may have changed within that tick.
        let is_same = [stat.mtime, stat.ctime].map(nanoseconds) == [file.modified, file.changed]
            && (stat.ino, u64::from(stat.size)) == (file.inode as u32, file.size)
            && file.changed < self.written;
        let kind = match entry.mode {
            Mode::FILE => EntryKind::Blob,
            Mode::FILE_EXECUTABLE => EntryKind::BlobExecutable,
            _ => return None,
        };
        (is_same && !entry.flags.contains(Flags::INTENT_TO_ADD)).then_some(Entry { kind, id })
    }
}
