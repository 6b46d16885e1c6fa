//! The local server's list of files, which saves most of the walk.
//!
//! The list has the files that ripgrep selects without flags. Globs and types are applied to it here. The walk still
//! visits the entries that the server does not know, and those that flags such as `--hidden` may add.

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use aeterna_node_control::Listed;

use crate::visits::Visits;
use crate::walk::{Target, Walk};

/// Returns the listed files that the flags select, except those that the walk visits. `root` is the only argument.
pub fn files<'a>(
    walk: &'a Walk<'a>,
    root: &'a Path,
    listed: &'a [Listed],
    visits: &'a Visits,
) -> impl Iterator<Item = Target> + Send + 'a {
    let directories = listed.iter().map(move |one| (root.join(&one.directory), &one.names));
    let is_entered = move |directory: &Path| {
        directory.ancestors().take_while(|above| *above != root).all(|one| walk.enters(one))
    };
    directories
        .filter(move |(directory, _)| !walk.has_filters() || is_entered(directory))
        .flat_map(move |(directory, names)| {
            let is_visited = visits.includes(&directory);
            // Joining an empty name adds the slash, unless there is one.
            let prefix = directory.join("");
            let names = names.split('/').filter(|name| !name.is_empty());
            names
                .map(move |name| append(&prefix, name))
                .filter(move |path| !(is_visited && visits.includes(path)) && walk.keeps(path))
        })
        .map(|path| walk.listed_target(path))
}

/// Unlike `Path::join`, this allocates only once.
fn append(prefix: &Path, name: &str) -> PathBuf {
    OsString::from_vec([prefix.as_os_str().as_bytes(), name.as_bytes()].concat()).into()
}
