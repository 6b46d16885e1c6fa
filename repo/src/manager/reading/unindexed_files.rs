//! Finds files of working folders that `path:` selects, but that are not indexed because they are hidden or ignored.

use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;

use aeterna_index::search::Visible;
use aeterna_query::tree::{Matcher, Node, Pattern, Scope};
use aeterna_query::{About, Query, regex};
use aeterna_repo_folder::Folder;

use crate::manager::folders::committed_files::excluded_in;
use crate::manager::folders::working_folder::WorkingFolder;
use crate::manager::state::handle::RepoManager;

/// Maximum number of patterns of a query that are examined.
const MAX_PATTERNS: usize = 8;
/// Maximum number of entries that are read from the excluded directories of a folder.
const MAX_ENTRIES: usize = 20_000;

impl RepoManager {
    /// Returns the error of each working folder whose git repository cannot be read.
    pub fn git_failures(&self, visible: &Visible) -> Vec<String> {
        let folders = self.inner.folders.searched(visible);
        folders.iter().filter_map(|folder| folder.versions.lock().git_failure.clone()).collect()
    }

    /// Returns the path of a file on disk that a query's `path:` selects and the index lacks. Most patterns also match
    /// something in ignored directories, so a file counts only if the pattern spells out the name of the excluded entry,
    /// or matches no indexed file. This blocks.
    pub fn unindexed_file(&self, query: &Query, visible: &Visible) -> Option<String> {
        let folders = self.inner.folders.searched(visible);
        let is_of_files = || query.about() == About::Code && query.history_kind().is_none();
        if folders.is_empty() || !is_of_files() || query.names_revision() {
            return None;
        }
        path_patterns(&query.tree().ok()?.root).into_iter().take(MAX_PATTERNS).find_map(|pattern| {
            let compiled = regex::compile(pattern).ok()?;
            let selects = |path: &[u8]| compiled.is_match(path);
            let is_indexed = folders.iter().any(|folder| folder.has_indexed_file(&selects));
            let text = plain_text(pattern);
            let found = folders.iter().find_map(|folder| {
                let excluded = folder.files.lock().as_ref().map(excluded_in)?;
                folder.find_unindexed(entries_to_read(excluded, &text, is_indexed), &selects)
            });
            Some(String::from_utf8_lossy(&found?).into_owned())
        })
    }
}

/// Returns the patterns for paths that are not negated.
fn path_patterns(node: &Node) -> Vec<&Pattern> {
    match node {
        Node::And(children) | Node::Or(children) => {
            children.iter().flat_map(path_patterns).collect()
        }
        Node::Pattern(pattern) if pattern.scope == Scope::Path => vec![pattern],
        Node::Pattern(_) | Node::Not(_) | Node::Filter(_) | Node::All | Node::Nothing => Vec::new(),
    }
}

fn plain_text(pattern: &Pattern) -> String {
    match &pattern.matcher {
        Matcher::Literal(text) => text.to_lowercase(),
        Matcher::Regex(source) => source.replace(r"\A", "^").replace('\\', "").to_lowercase(),
    }
}

/// Returns the entries whose names are in the text. Without `only_named`, the others follow, apart from git's own.
fn entries_to_read(excluded: BTreeSet<Vec<u8>>, text: &str, only_named: bool) -> VecDeque<Vec<u8>> {
    let continues_name = |c: char| c.is_alphanumeric() || matches!(c, '.' | '_' | '-');
    let is_named = |entry: &Vec<u8>| {
        let entry = String::from_utf8_lossy(entry).to_lowercase();
        let name = entry.rsplit('/').next().unwrap_or_default();
        text.match_indices(name).any(|(at, _)| {
            !text[..at].ends_with(continues_name)
                && !text[at + name.len()..].starts_with(continues_name)
        })
    };
    let (mut named, others): (VecDeque<_>, _) = excluded.into_iter().partition(is_named);
    named.extend(others.into_iter().filter(|entry| !only_named && entry != b".git"));
    named
}

impl WorkingFolder {
    fn has_indexed_file(&self, selects: &dyn Fn(&[u8]) -> bool) -> bool {
        let indexed = self.versions.lock().indexed.clone();
        let is_listed = |folder: &Folder| {
            let mut path = Vec::new();
            folder.files_by_directory().any(|(directory, mut files)| {
                files.any(|(name, _)| {
                    path.clear();
                    path.extend_from_slice(directory);
                    path.extend((!directory.is_empty()).then_some(b'/'));
                    path.extend_from_slice(name);
                    selects(&path)
                })
            })
        };
        indexed.is_some_and(|version| version.committed.files().any(|(path, _)| selects(path)))
            || self.files.lock().as_ref().is_some_and(is_listed)
    }

    /// Walks the entries and what is below them, level by level.
    fn find_unindexed(
        &self,
        mut next: VecDeque<Vec<u8>>,
        selects: &dyn Fn(&[u8]) -> bool,
    ) -> Option<Vec<u8>> {
        let indexed = self.versions.lock().indexed.clone()?;
        let mut room = MAX_ENTRIES;
        while let Some(path) = next.pop_front() {
            let absolute = self.root.join(OsStr::from_bytes(&path));
            let Ok(entry) = fs::symlink_metadata(&absolute) else { continue };
            if entry.is_dir() {
                let entries = fs::read_dir(absolute).into_iter().flatten().flatten();
                for entry in entries.filter(|entry| entry.file_name() != ".git").take(room) {
                    next.push_back([&path[..], entry.file_name().as_bytes()].join(&b'/'));
                    room -= 1;
                }
            } else if entry.is_file() && selects(&path) && !indexed.committed.has(&path) {
                return Some(path);
            }
        }
        None
    }
}
