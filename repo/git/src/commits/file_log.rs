//! Lists the commits that changed a file, newest first, like `git log --follow -- PATH`.

use std::collections::{BinaryHeap, HashMap, HashSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::Instant;

use aeterna_index::ChangedPaths;
use gix::hash::ObjectId;
use gix::objs::Kind;
use gix::objs::tree::EntryKind;

use super::commit::{CommitSummary, summary_of, with_commit};
use crate::GitError;
use crate::trees::renames::renamed_from;
use crate::trees::tree::Trees;

/// The commits that changed a file, with the file's path in each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileLog {
    /// Newest first.
    pub commits: Vec<PathCommit>,
    /// Parts of the next page's cursor, to be joined by dots; empty after the last page.
    pub next: Vec<String>,
    /// Whether the mirror lacks older commits, as in a shallow clone.
    pub is_cut_off: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathCommit {
    pub commit: CommitSummary,
    pub path: Vec<u8>,
    pub renamed_from: Option<Vec<u8>>,
    pub is_deleted: bool,
    pub is_folder: bool,
    /// In the history of a range of lines, their span in this commit, counted from 0.
    pub lines: Option<Range<u32>>,
}

pub(crate) type Position = (ObjectId, Rc<[u8]>);
type Entry = (EntryKind, ObjectId);

/// A commit, and the object that it has at the followed path.
pub(crate) struct Version {
    pub(crate) id: ObjectId,
    pub(crate) about: CommitSummary,
    pub(crate) tree: ObjectId,
    parents: Vec<ObjectId>,
    pub(crate) path: Rc<[u8]>,
    pub(crate) object: Option<ObjectId>,
    kind: Option<EntryKind>,
}

impl Version {
    pub(crate) fn position(&self) -> Position {
        (self.id, Rc::clone(&self.path))
    }

    /// Returns the object if it is a folder.
    pub(crate) fn folder(&self) -> Option<ObjectId> {
        if self.kind == Some(EntryKind::Tree) { self.object } else { None }
    }

    /// Compares the objects and their modes.
    pub(crate) fn has_same_entry(&self, other: &Self) -> bool {
        self.object == other.object && self.kind == other.kind
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.about.seconds, self.id).cmp(&(other.about.seconds, other.id))
    }
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Eq for Version {}

pub(crate) struct Versions<'t, 'r, 'a> {
    pub(crate) trees: &'t mut Trees<'r, 'a>,
    follows_renames: bool,
    /// Caches the object at a path, keyed by the tree id of the path's top folder, which most commits leave unchanged.
    below: HashMap<Position, Option<Entry>>,
}

impl<'t, 'r, 'a> Versions<'t, 'r, 'a> {
    pub(crate) fn new(trees: &'t mut Trees<'r, 'a>, follows_renames: bool) -> Self {
        Self { trees, follows_renames, below: HashMap::new() }
    }

    pub(crate) fn read(&mut self, (id, path): Position) -> Result<Option<Version>, GitError> {
        let commit = with_commit(self.trees, id, |commit, bytes| {
            (summary_of(id, commit, bytes), commit.tree(), commit.parents().collect())
        })?;
        let Some((about, tree, parents)) = commit else { return Ok(None) };
        let (kind, object) = self.entry(tree, &path)?.unzip();
        Ok(Some(Version { id, about, tree, parents, path, object, kind }))
    }

    fn entry(&mut self, root: ObjectId, path: &Rc<[u8]>) -> Result<Option<Entry>, GitError> {
        let slash = path.iter().position(|byte| *byte == b'/');
        let (first, rest) = path.split_at(slash.unwrap_or(path.len()));
        let Some((kind, id)) = self.trees.lookup(&root, first)? else { return Ok(None) };
        if rest.is_empty() {
            return Ok(Some((kind, id)));
        }
        let key = (id, Rc::clone(path));
        if let Some(known) = self.below.get(&key) {
            return Ok(*known);
        }
        // The first segment of the path may have been a file in this commit.
        let is_folder = matches!(self.trees.object(&id)?, Some((Kind::Tree, _)));
        let found = if is_folder { self.trees.lookup(&id, rest)? } else { None };
        self.below.insert(key, found);
        Ok(found)
    }

    /// Reads the parents of a commit. Returns the readable parents, and whether all were readable.
    pub(crate) fn parents(&mut self, of: &Version) -> Result<(Vec<Version>, bool), GitError> {
        let mut parents = Vec::with_capacity(of.parents.len());
        for id in &of.parents {
            parents.extend(self.read((*id, Rc::clone(&of.path)))?);
        }
        let is_changed = parents.iter().all(|parent| parent.object != of.object);
        if self.follows_renames && is_changed {
            for parent in parents.iter_mut().filter(|parent| parent.object.is_none()) {
                if let Some(old) = renamed_from(self.trees, parent.tree, of.tree, &of.path)? {
                    parent.path = old.path.into();
                    parent.object = Some(old.id);
                    parent.kind = Some(old.kind);
                }
            }
        }
        let are_all_there = parents.len() == of.parents.len();
        Ok((parents, are_all_there))
    }

    /// Returns the ancestor at which a walk can continue in place of `version`, as no commit between them changed the path.
    pub(crate) fn skip(&mut self, version: Version) -> Result<Version, GitError> {
        let wanted = [ChangedPaths::hash(&version.path)];
        self.skip_unless(version, &wanted, |_, older, newer| Ok(!older.has_same_entry(newer)))
    }

    /// Like [`Self::skip`], for the paths with these sorted hashes. If the ancestor that the index names `differs` from
    /// `version`, a bisection finds the commit with the change.
    pub(crate) fn skip_unless(
        &mut self,
        version: Version,
        wanted: &[u32],
        differs: impl Fn(&mut Trees<'_, '_>, &Version, &Version) -> Result<bool, GitError>,
    ) -> Result<Version, GitError> {
        let Some(index) = self.trees.path_index.clone() else { return Ok(version) };
        let ancestors = index.unchanged_ancestors(self.trees, version.id, wanted)?;
        let mut oldest = version;
        let mut unknown = 0..ancestors.len();
        let mut probe = ancestors.len().saturating_sub(1);
        while !unknown.is_empty()
            && let Some(id) = index.id(ancestors[probe])
        {
            if let Some(older) = self.read((id, Rc::clone(&oldest.path)))?
                && !differs(self.trees, &older, &oldest)?
            {
                oldest = older;
                unknown.start = probe + 1;
            } else {
                unknown.end = probe;
            }
            probe = unknown.start.midpoint(unknown.end);
        }
        Ok(oldest)
    }
}

/// Finds commits that changed a path, until `most` are found or the deadline passes. If a merge has the same file as
/// one of its parents, the merge and its other parents are skipped, as in git's history simplification.
pub fn file_log(
    trees: &mut Trees<'_, '_>,
    path: &[u8],
    follows_renames: bool,
    from: Vec<(ObjectId, Rc<[u8]>)>,
    most: usize,
    until: Instant,
) -> Result<FileLog, GitError> {
    let mut versions = Versions::new(trees, follows_renames);
    let mut queue = BinaryHeap::new();
    let mut seen = HashSet::new();
    for position in from {
        if seen.insert(position.clone()) {
            queue.extend(versions.read(position)?);
        }
    }
    let mut log = FileLog::default();
    while log.commits.len() < most
        && Instant::now() < until
        && let Some(version) = queue.pop()
    {
        let (mut parents, are_all_there) = versions.parents(&version)?;
        let is_same = |one: &Version| one.has_same_entry(&version) && one.path == version.path;
        if let Some(same) = parents.iter().position(is_same) {
            parents = vec![parents.swap_remove(same)];
        } else if !are_all_there {
            // A parent is missing, so the commit's changes are unknown.
            log.is_cut_off = true;
        } else if version.object.is_some() || !parents.is_empty() {
            let former = parents.first().filter(|parent| parent.path != version.path);
            log.commits.push(PathCommit {
                commit: version.about,
                path: version.path.to_vec(),
                renamed_from: former.map(|parent| parent.path.to_vec()),
                is_deleted: version.object.is_none(),
                is_folder: version.kind == Some(EntryKind::Tree),
                lines: None,
            });
        }
        for parent in parents {
            // A full page does not pay for the search of the next commit.
            let ancestor = if log.commits.len() < most { versions.skip(parent)? } else { parent };
            if seen.insert(ancestor.position()) {
                queue.push(ancestor);
            }
        }
    }
    log.next = queue.into_iter().map(|version| cursor_part(version, path)).collect();
    Ok(log)
}

/// Returns a commit's id. If the file had a different path in that commit, appends a dash and that path in hex.
pub(super) fn cursor_part(version: Version, path: &[u8]) -> String {
    let mut part = version.about.id;
    if *version.path != *path {
        part.push('-');
        part.push_str(&faster_hex::hex_string(&version.path));
    }
    part
}

/// Returns the commits at which a page of the log of `path` starts, each with the file's path.
pub fn parse_cursor(cursor: &str, path: &[u8]) -> Option<Vec<(ObjectId, Rc<[u8]>)>> {
    let parts = cursor.split('.').map(|part| {
        let (id, path) = match part.split_once('-') {
            Some((id, hex)) => {
                let mut path = vec![0; hex.len() / 2];
                faster_hex::hex_decode(hex.as_bytes(), &mut path).ok()?;
                (id, Rc::<[u8]>::from(path))
            }
            None => (part, Rc::from(path)),
        };
        Some((ObjectId::from_hex(id.as_bytes()).ok()?, path))
    });
    parts.collect()
}
