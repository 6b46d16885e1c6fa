//! Finds the changes of files that cause no event in their own directory, as they were made through another name.
//!
//! Files that are known to have other names are examined at every refresh. A new name in the folder leads to the old ones
//! by its inode. Nothing tells of a new name elsewhere, so each refresh also compares the stamps of some files, in turn.

use std::collections::HashSet;
use std::fs;

use crate::folder::{Entry, Folder, Place, entries_in, join, split};
use crate::stamp::Stamp;

/// Number of stamps that a refresh of a watched folder compares. This takes about two milliseconds.
pub(crate) const STAMPS_PER_REFRESH: usize = 1_024;

impl Folder {
    /// Returns the files with hard links, and those that are mounted from elsewhere.
    pub(crate) fn files_with_other_names(&self) -> Vec<Place> {
        let linked =
            self.all().filter(|(.., entry)| matches!(entry, Entry::File { is_linked: true, .. }));
        let linked = linked.take(self.linked).map(|(parent, name, _)| (parent, name));
        let mounted = self.mounts.points.iter().filter(|path| self.stamp(path).is_some());
        let all = linked.chain(mounted.map(|path| split(path)));
        all.map(|(parent, name)| (parent.to_vec(), name.to_vec())).collect()
    }

    /// Returns the files with one of these inodes that had only one name when they were last examined.
    pub(crate) fn newly_linked(&self, inodes: &HashSet<u64>) -> Vec<Place> {
        let files = self.all().filter_map(single_name);
        let linked = files.filter(|(.., stamp)| inodes.contains(&stamp.inode));
        linked.map(|(parent, name, _)| (parent.to_vec(), name.to_vec())).collect()
    }

    /// Compares the stamps of the next `count` files, and returns those that differ.
    pub(crate) fn compare_next(&mut self, count: usize) -> Vec<Place> {
        let last = (&*self.last_compared.0, &*self.last_compared.1);
        let later = self.directories.range(last.0.to_vec()..).flat_map(entries_in);
        let later = later.skip_while(|(parent, name, _)| (*parent, *name) <= last);
        let next = later.chain(self.all()).filter_map(single_name).take(count.min(self.files));
        let (mut changed, mut reached) = (Vec::new(), last);
        for (parent, name, stamp) in next {
            let file = fs::symlink_metadata(self.absolute(&join(parent, name)));
            if !file.is_ok_and(|file| Stamp::of(&file) == stamp) {
                changed.push((parent.to_vec(), name.to_vec()));
            }
            reached = (parent, name);
        }
        self.last_compared = (reached.0.to_vec(), reached.1.to_vec());
        changed
    }
}

fn single_name<'a>(found: (&'a [u8], &'a [u8], Entry)) -> Option<(&'a [u8], &'a [u8], Stamp)> {
    match found {
        (parent, name, Entry::File { stamp, is_linked: false, .. }) => Some((parent, name, stamp)),
        _ => None,
    }
}
