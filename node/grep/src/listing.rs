//! The local server's list of files, which saves most of the walk.
//!
//! The list has the files that ripgrep selects without flags. Globs and types are applied to it here. The walk still
//! visits the entries that the server does not know, and those that flags such as `--hidden` may add.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use aeterna_node_control::Listed;

use crate::visits::Visits;
use crate::walk::{Target, Walk, without_dot};

/// The files of a directory that the flags select, except those that the walk visits.
pub(crate) struct Files<'a> {
    walk: &'a Walk<'a>,
    /// `None` if the walk does not visit the directory.
    visits: Option<&'a Visits>,
    /// The directory's path with a final slash.
    prefix: Vec<u8>,
    names: &'a str,
}

/// Returns the listed directories that the globs let through. `root` is the only argument.
pub(crate) fn directories<'a>(
    walk: &'a Walk<'a>,
    root: &'a Path,
    listed: &'a [Listed],
    visits: &'a Visits,
) -> impl Iterator<Item = Files<'a>> + Send + 'a {
    let visits = Some(visits).filter(|visits| !visits.is_empty());
    listed.iter().filter_map(move |one| {
        let mut directory = root.join(&one.directory);
        if walk.has_filters()
            && !directory.ancestors().take_while(|up| *up != root).all(|up| walk.enters(up))
        {
            return None;
        }
        let visits = visits.filter(|visits| visits.includes(&directory));
        // Pushing an empty name adds the slash, unless there is one.
        directory.push("");
        Some(Files {
            walk,
            visits,
            prefix: directory.into_os_string().into_vec(),
            names: &one.names,
        })
    })
}

impl<'a> Files<'a> {
    pub(crate) fn into_targets(self) -> impl Iterator<Item = Target> + Send + 'a {
        split(self.names).filter_map(move |name| {
            let path = PathBuf::from(OsString::from_vec([&self.prefix[..], name].concat()));
            self.selects(&path).then(|| self.walk.listed_target(path))
        })
    }

    /// Passes on the paths as they are printed. Allocating them as targets would take most of the time of `--files`.
    pub(crate) fn for_each_path(
        &self,
        mut take: impl FnMut(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut bytes = self.prefix.clone();
        for name in split(self.names) {
            bytes.truncate(self.prefix.len());
            bytes.extend_from_slice(name);
            let path = Path::new(OsStr::from_bytes(&bytes));
            if self.selects(path) {
                take(if self.walk.is_implicit { without_dot(path) } else { path })?;
            }
        }
        Ok(())
    }

    fn selects(&self, path: &Path) -> bool {
        self.visits.is_none_or(|visits| !visits.includes(path))
            && (!self.walk.has_filters() || self.walk.keeps(path))
    }
}

fn split(names: &str) -> impl Iterator<Item = &[u8]> {
    names.as_bytes().split(|byte| *byte == b'/').filter(|name| !name.is_empty())
}
