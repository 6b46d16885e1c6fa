//! Tells `aeterna grep` which entries of a directory may have a match.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use aeterna_node_control::{Directory, Lookup, Places};
use aeterna_repo::manager::{Candidates, NoCandidates, WorkingFolder};
use aeterna_repo_folder::Unlisted;

use crate::server::LocalServer;

/// With this many changed files, indexing them costs less than a few searches of them.
const MANY_CHANGED: usize = 16;
/// Limit on the nesting of working trees.
const MAX_DEPTH: usize = 16;

impl LocalServer {
    /// Returns `None` if all files must be searched. This blocks.
    pub(crate) fn places(
        self: &Arc<Self>,
        lookup: &Lookup,
        directory: &Directory,
    ) -> Option<Places> {
        directory
            .path
            .metadata()
            .ok()
            .filter(|file| (file.dev(), file.ino()) == directory.identity)?;
        let mut places = Places::default();
        self.add_places(lookup, (&directory.path, &[]), 0, &mut places).then_some(places)
    }

    /// Adds the places of a directory, with `prefix` before each. Returns whether the index knows them.
    fn add_places(
        self: &Arc<Self>,
        lookup: &Lookup,
        (directory, prefix): (&Path, &[u8]),
        depth: usize,
        places: &mut Places,
    ) -> bool {
        let Some((inner, found)) = self.candidates(lookup, directory) else { return false };
        let below = |path: &'_ [u8]| -> Option<Vec<u8>> {
            let rest = if inner.is_empty() {
                path
            } else {
                path.strip_prefix(inner)?.strip_prefix(b"/")?
            };
            Some(rest.to_vec())
        };
        let mut entries: Vec<_> =
            found.files.iter().filter_map(|path| Some((below(path)?, false))).collect();
        for (path, kind) in
            found.unlisted.iter().filter_map(|(path, kind)| Some((below(path)?, *kind)))
        {
            match kind {
                Unlisted::Excluded if found.has_same_rules => {
                    entries.extend(lookup.wants_excluded.then_some((path, true)));
                }
                Unlisted::Repository if depth < MAX_DEPTH => {
                    let nested =
                        (directory.join(OsStr::from_bytes(&path)), [prefix, &path, b"/"].concat());
                    if !self.add_places(lookup, (&nested.0, &nested.1), depth + 1, places) {
                        entries.push((path, false));
                    }
                }
                Unlisted::Excluded | Unlisted::Repository | Unlisted::Skipped => {
                    entries.push((path, false))
                }
            }
        }
        for (path, is_excluded) in entries {
            match String::from_utf8([prefix, &path].concat()) {
                Ok(path) if is_excluded => places.excluded.push(path),
                Ok(path) => places.candidates.push(path),
                Err(other) => places.candidates.push(valid_ancestor(other.as_bytes())),
            }
        }
        true
    }

    /// Returns the candidates of the nearest followed folder that lists a directory, and the directory's path in it.
    fn candidates<'d>(
        self: &Arc<Self>,
        lookup: &Lookup,
        directory: &'d Path,
    ) -> Option<(&'d [u8], Candidates)> {
        let manager = &self.state.manager;
        for root in directory.ancestors() {
            let folders = self.projects.at(root).into_iter().map(|(_, folder)| folder);
            let Some(folder): Option<Arc<WorkingFolder>> =
                folders.max_by_key(|folder| manager.has_folder(folder))
            else {
                continue;
            };
            let inner = directory.strip_prefix(root).ok()?.as_os_str().as_bytes();
            let shard = manager.index().shard_of(folder.repository()).ok()?;
            let rules = (lookup.global_rules.as_deref(), lookup.start.as_path());
            let found = folder.candidates(&shard, (inner, &lookup.alternatives), rules);
            let is_behind = match &found {
                Ok(Candidates { changed, .. }) | Err(NoCandidates::AnyFile { changed }) => {
                    *changed >= MANY_CHANGED
                }
                Err(NoCandidates::NotIndexed) => true,
                Err(NoCandidates::NotListed) => break,
            };
            if is_behind {
                self.index_later(root.to_owned());
            }
            return Some((inner, found.ok()?));
        }
        self.index_later(directory.to_owned());
        None
    }
}

/// Returns the directories at the start of a path whose names are UTF-8.
fn valid_ancestor(path: &[u8]) -> String {
    let valid = path.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    valid.rsplit_once('/').map_or("", |(directories, _)| directories).to_owned()
}
