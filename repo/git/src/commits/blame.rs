//! Finds the commit that last changed each line of a file, like `git blame`.
//!
//! Unlike gix's blame, which either completes or fails, this stops at a deadline, and can be continued.

use std::collections::{BinaryHeap, HashMap, HashSet};
use std::hash::RandomState;
use std::ops::Range;
use std::rc::Rc;
use std::time::Instant;

use aeterna_index::encoding::{Text, decode, depends_on_declaration};
use gix::diff::blob::Algorithm;
use gix::hash::ObjectId;
use lru::LruCache;

use super::commit::CommitSummary;
use super::file_log::{Position, Version, Versions};
use super::ignored_commits::SimilarLines;
use crate::GitError;
use crate::trees::encodings::DeclaredEncodings;
use crate::trees::line_diff::{count_lines, hunks};
use crate::trees::tree::Trees;

const MAX_CACHED_TEXTS: usize = 4;
pub const MAX_BLAMED_BYTES: u64 = 16 << 20;

/// The last change of each line, and the location of the line before that change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blame {
    pub origins: Vec<Origin>,
    pub lines: Vec<BlamedRange>,
    /// Whether the deadline has left lines without an origin that a further attempt may find.
    pub is_unfinished: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    pub commit: CommitSummary,
    /// The first parent that has the file, and the file's path there.
    pub previous: Option<(String, Vec<u8>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlamedRange {
    /// Counted from 0.
    pub lines: Range<u32>,
    /// Index into [`Blame::origins`]; `None` if the commit was not found.
    pub origin: Option<usize>,
    /// Line of the previous version at which the change was made, counted from 0.
    pub previous_line: u32,
}

#[derive(Clone, Copy)]
struct Line {
    /// Line number in the blamed file.
    number: u32,
    /// Line number in the version that is being compared.
    here: u32,
    /// Number of the line that this line replaced, in the first parent that has the file.
    replaced: Option<u32>,
}

/// The state of a blame between two deadlines.
#[derive(Default)]
pub struct BlameWalk {
    /// For each line, the index of its origin and the line that it replaced.
    found: Vec<(Option<usize>, u32)>,
    origins: Vec<Origin>,
    /// The lines without an origin, by the commit and path that they have been followed to.
    open: Vec<(ObjectId, Vec<u8>, Vec<Line>)>,
}

impl BlameWalk {
    pub fn new(trees: &mut Trees<'_, '_>, path: &[u8], commit: ObjectId) -> Result<Self, GitError> {
        let first = Versions::new(trees, true).read((commit, path.into()))?;
        let Some(first) = first.filter(|first| first.object.is_some()) else {
            return Ok(Self::default());
        };
        let count = Texts::default().read(trees, &first)?.map_or(0, |text| count_lines(&text));
        let all = (0..count).map(|number| Line { number, here: number, replaced: None });
        Ok(Self {
            found: vec![(None, 0); count as usize],
            origins: Vec::new(),
            open: vec![(commit, path.to_vec(), all.collect())],
        })
    }

    pub fn line_count(&self) -> usize {
        self.found.len()
    }

    /// Follows the lines until each has its origin, or the deadline passes. A line that an `ignored` commit changed gets
    /// the origin of the line that it resembles, if there is one.
    pub fn advance(
        mut self,
        trees: &mut Trees<'_, '_>,
        ignored: &HashSet<ObjectId>,
        until: Instant,
    ) -> Result<Self, GitError> {
        let mut versions = Versions::new(trees, true);
        let mut texts = Texts::default();
        let mut open = HashMap::<Position, Vec<Line>>::new();
        let mut queue = BinaryHeap::new();
        for (commit, path, lines) in std::mem::take(&mut self.open) {
            if let Some(version) = versions.read((commit, path.into()))? {
                open.insert(version.position(), lines);
                queue.push(version);
            }
        }
        let mut has_advanced = false;
        'walk: while !open.is_empty()
            && Instant::now() < until
            && let Some(version) = queue.pop()
        {
            // Skip a version that was queued twice and has already been compared.
            let Some(mut lines) = open.remove(&version.position()) else { continue };
            let (parents, are_all_there) = versions.parents(&version)?;
            let previous =
                parents.iter().find(|parent| parent.object.is_some()).map(Version::position);
            let mut taken = vec![Vec::new(); parents.len()];
            if let Some(same) = parents.iter().position(|parent| parent.object == version.object) {
                taken[same] = std::mem::take(&mut lines);
            }
            let uncompared = lines.clone();
            // All parents get their unchanged lines before any gets similar ones.
            for with_similar in
                [false].into_iter().chain(ignored.contains(&version.id).then_some(true))
            {
                for (parent, taken) in parents.iter().zip(&mut taken) {
                    let inherited = texts.inherited(
                        versions.trees,
                        parent,
                        &version,
                        &mut lines,
                        with_similar,
                        until,
                    )?;
                    match inherited {
                        Some(inherited) => taken.extend(inherited),
                        // A comparison that had all the time is not repeated, so that every walk ends.
                        None if has_advanced && Instant::now() >= until => {
                            open.insert(version.position(), uncompared);
                            break 'walk;
                        }
                        // The comparison failed, so these lines stay unattributed.
                        None => lines.clear(),
                    }
                }
            }
            has_advanced = true;
            for (parent, taken) in
                parents.into_iter().zip(taken).filter(|(_, taken)| !taken.is_empty())
            {
                let ancestor = versions.skip(parent)?;
                open.entry(ancestor.position()).or_default().extend(taken);
                queue.push(ancestor);
            }
            if are_all_there && !lines.is_empty() {
                for line in lines {
                    self.found[line.number as usize] =
                        (Some(self.origins.len()), line.replaced.unwrap_or(0));
                }
                let previous = previous.map(|(id, path)| (id.to_string(), path.to_vec()));
                self.origins.push(Origin { commit: version.about, previous });
            }
        }
        self.open.extend(open.into_iter().map(|((id, path), lines)| (id, path.to_vec(), lines)));
        Ok(self)
    }

    /// Returns the origins that have been found so far.
    pub fn origins(&self) -> Blame {
        let mut lines: Vec<BlamedRange> = Vec::new();
        for (line, (origin, previous_line)) in (0_u32..).zip(self.found.iter().copied()) {
            match lines.last_mut() {
                Some(last) if last.origin == origin => last.lines.end = line + 1,
                _ => lines.push(BlamedRange { lines: line..line + 1, origin, previous_line }),
            }
        }
        Blame { origins: self.origins.clone(), lines, is_unfinished: !self.open.is_empty() }
    }
}

/// Cached texts of versions, converted to UTF-8 if their encoding is known.
pub(super) struct Texts {
    /// By the id of the content, and of the commit if its attributes can change the text.
    kept: LruCache<(ObjectId, Option<ObjectId>), Rc<Vec<u8>>, RandomState>,
}

impl Default for Texts {
    fn default() -> Self {
        Self { kept: LruCache::unbounded_with_hasher(RandomState::new()) }
    }
}

impl Texts {
    pub(super) fn read(
        &mut self,
        trees: &mut Trees<'_, '_>,
        version: &Version,
    ) -> Result<Option<Rc<Vec<u8>>>, GitError> {
        let Some(id) = version.object else { return Ok(None) };
        for commit in [None, Some(version.id)] {
            if let Some(text) = self.kept.get(&(id, commit)) {
                return Ok(Some(Rc::clone(text)));
            }
        }
        let Some(bytes) = trees.content(&id, MAX_BLAMED_BYTES)? else { return Ok(None) };
        let bytes = bytes.to_vec();
        let commit = depends_on_declaration(&bytes).then_some(version.id);
        let declared = DeclaredEncodings::new(version.tree).lookup(trees, &version.path, &bytes)?;
        let text = match decode(&bytes, declared) {
            Text::Converted(text, _) => text.into_bytes(),
            Text::Unchanged(_) | Text::Binary => bytes,
        };
        let text = Rc::new(text);
        self.kept.put((id, commit), Rc::clone(&text));
        if self.kept.len() > MAX_CACHED_TEXTS {
            self.kept.pop_lru();
        }
        Ok(Some(text))
    }

    /// Removes the lines that are unchanged from a parent, or optionally similar, and returns them with their line
    /// numbers in the parent. Returns `None` if a text cannot be read or the deadline has passed.
    fn inherited(
        &mut self,
        trees: &mut Trees<'_, '_>,
        parent: &Version,
        version: &Version,
        lines: &mut Vec<Line>,
        with_similar: bool,
        until: Instant,
    ) -> Result<Option<Vec<Line>>, GitError> {
        if parent.object.is_none() || version.object.is_none() || lines.is_empty() {
            return Ok(Some(Vec::new()));
        }
        let Some(before) = self.read(trees, parent)? else { return Ok(None) };
        let Some(after) = self.read(trees, version)? else { return Ok(None) };
        let Some(hunks) = hunks(Algorithm::Histogram, &before, &after, until) else {
            return Ok(None);
        };
        let mut taken = Vec::new();
        let last = count_lines(&before).saturating_sub(1);
        let mut similar = with_similar.then(|| SimilarLines::new(&before, &after));
        let mut is_late = false;
        lines.retain_mut(|line| {
            // `next - 1` is the last hunk that begins at or before the line.
            let next = hunks.partition_point(|hunk| hunk.after.start <= line.here);
            let here = match next.checked_sub(1).map(|at| &hunks[at]) {
                Some(hunk) if line.here < hunk.after.end => {
                    let level = hunk.before.start + (line.here - hunk.after.start);
                    let end = hunk.before.end.saturating_sub(1).max(hunk.before.start);
                    line.replaced.get_or_insert(level.min(end).min(last));
                    let Some(similar) = &mut similar else { return true };
                    is_late = is_late || Instant::now() >= until;
                    match (!is_late).then(|| similar.source_of(line.here, hunk)).flatten() {
                        Some(source) => source,
                        None => return true,
                    }
                }
                Some(hunk) => hunk.before.end + (line.here - hunk.after.end),
                None => line.here,
            };
            taken.push(Line { number: line.number, here, replaced: None });
            false
        });
        Ok((!is_late).then_some(taken))
    }
}
