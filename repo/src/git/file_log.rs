//! Lists the commits that changed a file, newest first, like `git log -- PATH`.

use std::collections::{BinaryHeap, HashMap, HashSet};
use std::time::Instant;

use aeterna_index::encoding::decode_in;
use gix::hash::ObjectId;
use gix::objs::{CommitRef, Kind};

use super::GitError;
use super::tree::Trees;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitSummary {
    pub id: String,
    /// Name and address, such as `Ada Lovelace <ada@example.org>`.
    pub author: String,
    /// Commit time, in seconds since 1970.
    pub seconds: i64,
    pub summary: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileLog {
    /// Newest first.
    pub commits: Vec<CommitSummary>,
    /// Commits at which the next page starts; empty after the last one.
    pub next: Vec<String>,
    /// Whether the mirror lacks older commits, as in a shallow clone.
    pub is_cut_off: bool,
}

/// Commit with the object at the path.
pub(super) struct Version {
    pub(super) id: ObjectId,
    pub(super) about: CommitSummary,
    parents: Vec<ObjectId>,
    pub(super) object: Option<ObjectId>,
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

pub(super) struct Versions<'t, 'r, 'a> {
    pub(super) trees: &'t mut Trees<'r, 'a>,
    path: &'t [u8],
    /// Caches the object at the path by the id of the path's first folder, which most commits do
    /// not change.
    below: HashMap<ObjectId, Option<ObjectId>>,
}

impl<'t, 'r, 'a> Versions<'t, 'r, 'a> {
    pub(super) fn new(trees: &'t mut Trees<'r, 'a>, path: &'t [u8]) -> Self {
        Self { trees, path, below: HashMap::new() }
    }

    pub(super) fn read(&mut self, id: ObjectId) -> Result<Option<Version>, GitError> {
        let Some((Kind::Commit, bytes)) = self.trees.object(&id)? else { return Ok(None) };
        let Ok(commit) = CommitRef::from_bytes(bytes, id.kind()) else { return Ok(None) };
        let label = commit.encoding.map(|label| &**label);
        let first = commit.message.split(|byte| *byte == b'\n').find(|line| !line.is_empty());
        let about = CommitSummary {
            id: id.to_string(),
            author: author_of(&commit, bytes),
            seconds: commit.committer().map_or(0, |committer| committer.seconds()),
            summary: decode_in(first.unwrap_or_default(), label, bytes),
        };
        let (tree, parents) = (commit.tree(), commit.parents().collect());
        drop(commit);
        Ok(Some(Version { id, about, parents, object: self.object(tree)? }))
    }

    fn object(&mut self, root: ObjectId) -> Result<Option<ObjectId>, GitError> {
        let slash = self.path.iter().position(|byte| *byte == b'/');
        let (first, rest) = self.path.split_at(slash.unwrap_or(self.path.len()));
        let Some((_, id)) = self.trees.lookup(&root, first)? else { return Ok(None) };
        if rest.is_empty() {
            return Ok(Some(id));
        }
        if let Some(known) = self.below.get(&id) {
            return Ok(*known);
        }
        // The first part of the path may have been a file in this commit.
        let is_folder = matches!(self.trees.object(&id)?, Some((Kind::Tree, _)));
        let found = if is_folder { self.trees.lookup(&id, rest)? } else { None };
        let found = found.map(|(_, id)| id);
        self.below.insert(id, found);
        Ok(found)
    }

    /// Reads the parents of a commit. Returns those that can be read, and whether these are all.
    pub(super) fn parents(&mut self, of: &Version) -> Result<(Vec<Version>, bool), GitError> {
        let mut parents = Vec::with_capacity(of.parents.len());
        for id in &of.parents {
            parents.extend(self.read(*id)?);
        }
        let are_all_there = parents.len() == of.parents.len();
        Ok((parents, are_all_there))
    }
}

pub(super) fn author_of(commit: &CommitRef<'_>, bytes: &[u8]) -> String {
    commit.author().map_or_else(
        |_| String::new(),
        |author| {
            let author = [&**author.name, b" <", &**author.email, b">"].concat();
            decode_in(&author, commit.encoding.map(|label| &**label), bytes)
        },
    )
}

/// Finds commits that changed a file, until there are `most` or the time is over. A merge whose
/// file equals that of a parent is skipped, together with its other parents.
pub fn file_log(
    trees: &mut Trees<'_, '_>,
    path: &[u8],
    from: &[ObjectId],
    most: usize,
    until: Instant,
) -> Result<FileLog, GitError> {
    let mut versions = Versions::new(trees, path);
    let (mut queue, mut seen) = (BinaryHeap::new(), HashSet::new());
    for id in from {
        if seen.insert(*id) {
            queue.extend(versions.read(*id)?);
        }
    }
    let mut log = FileLog::default();
    while log.commits.len() < most
        && Instant::now() < until
        && let Some(version) = queue.pop()
    {
        let (mut parents, are_all_there) = versions.parents(&version)?;
        if let Some(same) = parents.iter().position(|parent| parent.object == version.object) {
            parents = vec![parents.swap_remove(same)];
        } else if !are_all_there {
            // Its changes are unknown.
            log.is_cut_off = true;
        } else if version.object.is_some() || !parents.is_empty() {
            log.commits.push(version.about);
        }
        queue.extend(parents.into_iter().filter(|parent| seen.insert(parent.id)));
    }
    log.next = queue.into_iter().map(|version| version.about.id).collect();
    Ok(log)
}
