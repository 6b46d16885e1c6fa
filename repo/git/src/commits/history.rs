//! Finds the author and date of each file's last change.
//!
//! Commits are read newest first, until every file is found. The last change of a file is the newest commit that has
//! this content at this path while none of its parents does. This equals `git log -1 -- PATH`, except if several
//! branches introduced the same content, or if clocks ran backwards.

use std::collections::{BinaryHeap, HashMap, HashSet};
use std::hash::RandomState;
use std::rc::Rc;

use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;
use lru::LruCache;

use super::commit::{author_of, seconds_of, with_commit};
use crate::GitError;
use crate::store::tips::Tips;
use crate::trees::tree::{Entries, Trees, file_kind, find_entry, join};

/// Maximum number of cached trees. Each tree is needed twice: to compare it with its child, and later with its parents.
const MAX_CACHED_TREES: usize = 4_096;
const MAX_UNREADABLE: usize = 16;
const COMMITS_PER_REPORT: u64 = 1_000;

/// Path of a file, and the id of its content.
pub type File = (Vec<u8>, ObjectId);

pub struct LastChangesQuery<'w> {
    pub tips: &'w [ObjectId],
    /// Commits to leave out, together with their ancestors.
    pub known: &'w [ObjectId],
    pub files: Vec<File>,
    pub limit: u64,
}

#[derive(Debug, Default)]
pub struct LastChanges {
    /// Commit time of each found file, in seconds since 1970, and the index of its author in `authors`.
    pub found: HashMap<File, (i64, u32)>,
    pub authors: Vec<String>,
    pub commits: u64,
    /// Files that were not found, because the limit was reached, or because the commit that changed
    /// them is left out, unreadable, or missing as in a shallow clone.
    pub missing: Vec<File>,
    pub limit_reached: Option<u64>,
    /// Some of the missing or unreadable commits.
    pub unreadable: Vec<ObjectId>,
}

/// Ordered by time, and then by id.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Commit {
    seconds: i64,
    id: ObjectId,
    tree: ObjectId,
    parents: Vec<ObjectId>,
    author: String,
}

struct VisitedCommit {
    tree: ObjectId,
    /// Whether the commit is in `LastChangesQuery::known`, or is an ancestor of such a commit.
    is_known: bool,
    is_queued: bool,
}

/// Finds the last changes of the wanted files. Damaged objects count as missing.
pub fn last_changes(
    trees: &mut Trees,
    wanted: LastChangesQuery,
    report: &dyn Fn(u64),
) -> Result<LastChanges, GitError> {
    changes_in(trees, wanted, Vec::new(), &Tips::default(), report)
}

/// Finds the last changes of the wanted files, and of all files in the tips that new commits changed. The cost depends
/// on the number of new commits, not on the number of files, nor on that of the known commits that are in `stored`.
pub fn new_changes(
    trees: &mut Trees,
    wanted: LastChangesQuery,
    stored: &Tips,
    report: &dyn Fn(u64),
) -> Result<LastChanges, GitError> {
    let roots = wanted.tips.iter().map(|tip| trees.tree_of(tip)).collect::<Result<_, _>>()?;
    changes_in(trees, wanted, roots, stored, report)
}

fn changes_in(
    trees: &mut Trees,
    wanted: LastChangesQuery,
    roots: Vec<ObjectId>,
    stored: &Tips,
    report: &dyn Fn(u64),
) -> Result<LastChanges, GitError> {
    let mut walk = Walk {
        trees,
        roots,
        known: wanted.known.iter().copied().collect(),
        deferred: BinaryHeap::new(),
        is_linear: false,
        kept: LruCache::unbounded_with_hasher(RandomState::new()),
        visited: HashMap::new(),
        queue: BinaryHeap::new(),
        unknown: 0,
        files: HashMap::new(),
        folders: HashMap::new(),
        author_numbers: HashMap::new(),
        changes: LastChanges::default(),
    };
    walk.want(wanted.files);
    walk.is_linear = walk.is_linear_history(wanted.tips)?;
    let times = stored.times();
    // A commit without a stored time is queued at once.
    let timed = |id: &ObjectId| (times.get(id).copied().unwrap_or(i64::MAX), *id);
    if !walk.is_linear {
        walk.deferred = wanted.known.iter().map(timed).collect();
    }
    for id in wanted.tips {
        walk.visit(*id, false)?;
    }
    walk.run(wanted.limit, report)?;
    let missing = walk.files.into_iter();
    walk.changes.missing =
        missing.flat_map(|(path, ids)| ids.into_iter().map(move |id| (path.clone(), id))).collect();
    Ok(walk.changes)
}

struct Walk<'t, 'r, 'a> {
    trees: &'t mut Trees<'r, 'a>,
    /// Root trees of the tips. A changed file is recorded only if it is wanted or one of these trees contains it.
    roots: Vec<ObjectId>,
    known: HashSet<ObjectId>,
    /// Known commits with their times. Each is read and queued only when the walk gets to its time.
    deferred: BinaryHeap<(i64, ObjectId)>,
    /// Whether every commit between the tips and the known commits has one parent.
    is_linear: bool,
    kept: LruCache<ObjectId, Rc<Entries>, RandomState>,
    visited: HashMap<ObjectId, VisitedCommit>,
    queue: BinaryHeap<Commit>,
    /// Number of queued commits without `is_known`.
    unknown: u64,
    files: HashMap<Vec<u8>, Vec<ObjectId>>,
    /// Number of wanted files below each folder.
    folders: HashMap<Vec<u8>, usize>,
    author_numbers: HashMap<String, u32>,
    changes: LastChanges,
}

impl Walk<'_, '_, '_> {
    fn want(&mut self, files: Vec<File>) {
        for (path, id) in files {
            for folder in folders_of(&path) {
                match self.folders.get_mut(folder) {
                    Some(count) => *count += 1,
                    None => {
                        self.folders.insert(folder.to_vec(), 1);
                    }
                }
            }
            self.files.entry(path).or_default().push(id);
        }
    }

    /// Queues a commit unless it was queued before. Returns whether it can be read.
    fn visit(&mut self, id: ObjectId, is_known: bool) -> Result<bool, GitError> {
        let is_known = is_known || self.known.contains(&id);
        if let Some(visited) = self.visited.get_mut(&id) {
            if is_known && !visited.is_known {
                visited.is_known = true;
                self.unknown -= u64::from(visited.is_queued);
            }
            return Ok(true);
        }
        let Some(commit) = self.read(id)? else { return Ok(false) };
        self.visited.insert(id, VisitedCommit { tree: commit.tree, is_known, is_queued: true });
        self.unknown += u64::from(!is_known);
        self.queue.push(commit);
        Ok(true)
    }

    /// Returns whether each tip reaches a known commit without passing a merge. In that case, ancestors of known
    /// commits are skipped even if their times are newer than the tips. Issues cause such times: they are imported
    /// newest first, and each commit has its issue's time.
    fn is_linear_history(&mut self, tips: &[ObjectId]) -> Result<bool, GitError> {
        if self.known.is_empty() {
            return Ok(false);
        }
        for tip in tips {
            let mut at = *tip;
            while !self.known.contains(&at) {
                match self.read(at)?.as_ref().map(|commit| &*commit.parents) {
                    Some([parent]) => at = *parent,
                    _ => return Ok(false),
                }
            }
        }
        Ok(true)
    }

    fn read(&mut self, id: ObjectId) -> Result<Option<Commit>, GitError> {
        with_commit(self.trees, id, |commit, bytes| {
            let tree = commit.tree();
            let parents = commit.parents().collect();
            let seconds = seconds_of(commit);
            let author = author_of(commit, bytes);
            Commit { seconds, id, tree, parents, author }
        })
    }

    fn pop_newest(&mut self) -> Result<Option<Commit>, GitError> {
        while let Some(&(seconds, id)) = self.deferred.peek()
            && self.queue.peek().is_some_and(|next| next.seconds <= seconds)
        {
            self.deferred.pop();
            self.visit(id, true)?;
        }
        Ok(self.queue.pop())
    }

    fn run(&mut self, limit: u64, report: &dyn Fn(u64)) -> Result<(), GitError> {
        while self.unknown > 0
            && !(self.files.is_empty() && self.roots.is_empty())
            && let Some(commit) = self.pop_newest()?
        {
            let Some(visited) = self.visited.get_mut(&commit.id) else { continue };
            visited.is_queued = false;
            let is_known = visited.is_known;
            self.unknown -= u64::from(!is_known);
            if is_known && self.is_linear {
                continue;
            }
            let mut parents_are_there = true;
            for parent in &commit.parents {
                let is_there = self.visit(*parent, is_known)?;
                parents_are_there &= is_there;
                let unreadable = &mut self.changes.unreadable;
                if !is_there && unreadable.len() < MAX_UNREADABLE && !unreadable.contains(parent) {
                    unreadable.push(*parent);
                }
            }
            if is_known {
                continue;
            }
            if self.changes.commits == limit {
                self.changes.limit_reached = Some(limit);
                return Ok(());
            }
            self.changes.commits += 1;
            if self.changes.commits.is_multiple_of(COMMITS_PER_REPORT) {
                report(self.changes.commits);
            }
            // Without all parents, the changes of a commit are unknown.
            if parents_are_there {
                self.compare(&commit)?;
            }
        }
        Ok(())
    }

    /// Finds the wanted files that a commit has but none of its parents has.
    fn compare(&mut self, commit: &Commit) -> Result<(), GitError> {
        let parents =
            commit.parents.iter().filter_map(|id| self.visited.get(id)).map(|visited| visited.tree);
        let mut folders = vec![(Vec::new(), commit.tree, parents.collect::<Vec<_>>())];
        while let Some((path, tree, parents)) = folders.pop() {
            if parents.contains(&tree) {
                continue;
            }
            let Some(entries) = self.entries(tree)? else { continue };
            let mut before = Vec::with_capacity(parents.len());
            let mut is_whole = true;
            for parent in parents {
                match self.entries(parent)? {
                    Some(entries) => before.push(entries),
                    None => is_whole = false,
                }
            }
            // If a parent's folder is damaged, its unchanged files would be mistaken for new files.
            if !is_whole {
                continue;
            }
            for (name, entry) in entries.iter() {
                let was = before.iter().filter_map(|entries| find_entry(entries, name));
                if was.clone().any(|was| was.same_content(entry)) {
                    continue;
                }
                let path = join(&path, name);
                if file_kind(entry.kind).is_some() {
                    self.found(path, entry.id, commit)?;
                } else if !self.roots.is_empty() || self.folders.contains_key(&path) {
                    let trees = was.filter(|was| was.kind == EntryKind::Tree);
                    folders.push((path, entry.id, trees.map(|was| was.id).collect()));
                }
            }
        }
        Ok(())
    }

    fn found(&mut self, path: Vec<u8>, id: ObjectId, commit: &Commit) -> Result<(), GitError> {
        let is_wanted = self.take(&path, id);
        let file = (path, id);
        if is_wanted || !self.changes.found.contains_key(&file) && self.is_in_roots(&file)? {
            self.keep(file, commit);
        }
        Ok(())
    }

    fn take(&mut self, path: &[u8], id: ObjectId) -> bool {
        let Some(ids) = self.files.get_mut(path) else { return false };
        let Some(at) = ids.iter().position(|other| *other == id) else { return false };
        ids.swap_remove(at);
        if ids.is_empty() {
            self.files.remove(path);
        }
        for folder in folders_of(path) {
            if let Some(count) = self.folders.get_mut(folder) {
                *count -= 1;
                if *count == 0 {
                    self.folders.remove(folder);
                }
            }
        }
        true
    }

    fn keep(&mut self, file: File, commit: &Commit) {
        let author = match self.author_numbers.get(&commit.author) {
            Some(number) => *number,
            None => {
                let number = self.changes.authors.len() as u32;
                self.changes.authors.push(commit.author.clone());
                self.author_numbers.insert(commit.author.clone(), number);
                number
            }
        };
        self.changes.found.insert(file, (commit.seconds, author));
    }

    fn is_in_roots(&mut self, (path, id): &File) -> Result<bool, GitError> {
        for root in self.roots.clone() {
            let mut at = Some(root);
            for name in path.split(|byte| *byte == b'/') {
                let Some(folder) = at else { break };
                let entries = self.entries(folder)?;
                at = entries.and_then(|entries| Some(find_entry(&entries, name)?.id));
            }
            if at == Some(*id) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn entries(&mut self, id: ObjectId) -> Result<Option<Rc<Entries>>, GitError> {
        if let Some(entries) = self.kept.get(&id) {
            return Ok(Some(Rc::clone(entries)));
        }
        let Some(entries) = self.trees.entries(&id)? else { return Ok(None) };
        let entries = Rc::new(entries);
        self.kept.put(id, Rc::clone(&entries));
        if self.kept.len() > MAX_CACHED_TREES {
            self.kept.pop_lru();
        }
        Ok(Some(entries))
    }
}

/// Returns the folders that contain a path, without the root.
fn folders_of(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    let slashes = path.iter().enumerate().filter(|(_, byte)| **byte == b'/');
    slashes.map(|(at, _)| &path[..at])
}
