//! Finds the changes of files that cause no event in their own directory, as they were made through another name.
//!
//! Files that are known to have other names are examined at every refresh. A new name in the folder leads to the old ones
//! by its inode. Only a [comparison](crate::comparison) finds a new name elsewhere.

use std::collections::HashSet;

use crate::folder::{Entry, Folder, Place, split};
use crate::stamp::Stamp;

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
}

fn single_name<'a>(found: (&'a [u8], &'a [u8], Entry)) -> Option<(&'a [u8], &'a [u8], Stamp)> {
    match found {
        (parent, name, Entry::File { stamp, is_linked: false, .. }) => Some((parent, name, stamp)),
        _ => None,
    }
}
