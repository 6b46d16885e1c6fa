//! Finds the commit of each line of a file, like `git blame`.
//!
//! The blame of gix either completes or fails. This one returns what it found before the deadline.

use std::collections::{BinaryHeap, HashMap};
use std::ops::Range;
use std::rc::Rc;
use std::time::Instant;

use aeterna_index::encoding::decode;
use gix::hash::ObjectId;

use super::GitError;
use super::file_log::{CommitSummary, Version, Versions};
use super::line_diff::hunks;
use super::tree::Trees;

const MAX_CACHED_TEXTS: usize = 4;
/// Size of the largest version that is compared.
pub const MAX_BLAMED_BYTES: u64 = 16 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blame {
    pub commits: Vec<CommitSummary>,
    /// Ranges of lines, counted from 0, with the index of their commit; `None` if it was not found.
    pub lines: Vec<(Range<u32>, Option<usize>)>,
}

/// Line number in the file, and in the version that is being compared.
type Line = (u32, u32);

pub fn blame(
    trees: &mut Trees<'_, '_>,
    path: &[u8],
    commit: ObjectId,
    until: Instant,
) -> Result<Blame, GitError> {
    let mut versions = Versions::new(trees, path);
    let Some(first) = versions.read(commit)? else { return Ok(Blame::default()) };
    let mut texts = Texts::default();
    let count = match first.object {
        Some(id) => texts.read(versions.trees, id)?.map_or(0, |text| line_count(&text)),
        None => 0,
    };
    let mut origins: Vec<Option<usize>> = vec![None; count as usize];
    let mut commits = Vec::new();
    let mut open =
        HashMap::from([(commit, (0..count).map(|line| (line, line)).collect::<Vec<Line>>())]);
    let mut queue = BinaryHeap::from([first]);
    while !open.is_empty()
        && Instant::now() < until
        && let Some(version) = queue.pop()
    {
        // The version was already compared after another commit led to it.
        let Some(mut lines) = open.remove(&version.id) else { continue };
        let (parents, are_all_there) = versions.parents(&version)?;
        let same = parents.iter().position(|parent| parent.object == version.object);
        for (at, parent) in parents.into_iter().enumerate() {
            let taken = match same {
                Some(same) if same == at => std::mem::take(&mut lines),
                Some(_) => Vec::new(),
                None => {
                    let both = (&parent, &version);
                    match texts.unchanged(versions.trees, both, &mut lines, until)? {
                        Some(taken) => taken,
                        None => {
                            // It is unknown whether the parent has these lines.
                            lines.clear();
                            break;
                        }
                    }
                }
            };
            if !taken.is_empty() {
                open.entry(parent.id).or_default().extend(taken);
                queue.push(parent);
            }
        }
        if are_all_there && !lines.is_empty() {
            for (line, _) in lines {
                origins[line as usize] = Some(commits.len());
            }
            commits.push(version.about);
        }
    }
    let mut lines: Vec<(Range<u32>, Option<usize>)> = Vec::new();
    for (line, origin) in (0..count).zip(origins) {
        match lines.last_mut() {
            Some((range, last)) if *last == origin => range.end = line + 1,
            _ => lines.push((line..line + 1, origin)),
        }
    }
    Ok(Blame { commits, lines })
}

fn line_count(text: &[u8]) -> u32 {
    let feeds = text.iter().filter(|byte| **byte == b'\n').count();
    let has_rest = text.last().is_some_and(|byte| *byte != b'\n');
    u32::try_from(feeds + usize::from(has_rest)).unwrap_or(u32::MAX)
}

/// Cached texts of versions, converted to UTF-8 if their encoding is known.
#[derive(Default)]
struct Texts {
    kept: HashMap<ObjectId, Rc<Vec<u8>>>,
}

impl Texts {
    fn read(
        &mut self,
        trees: &mut Trees<'_, '_>,
        id: ObjectId,
    ) -> Result<Option<Rc<Vec<u8>>>, GitError> {
        if let Some(text) = self.kept.get(&id) {
            return Ok(Some(Rc::clone(text)));
        }
        let Some(bytes) = trees.content(&id, MAX_BLAMED_BYTES)? else { return Ok(None) };
        let text =
            decode(bytes, None).map_or_else(|| bytes.to_vec(), |(text, _)| text.into_bytes());
        if self.kept.len() == MAX_CACHED_TEXTS {
            self.kept.clear();
        }
        let text = Rc::new(text);
        self.kept.insert(id, Rc::clone(&text));
        Ok(Some(text))
    }

    /// Removes the lines that a parent has too, and returns them with their numbers there. Returns
    /// `None` if a text cannot be read or the time is over.
    fn unchanged(
        &mut self,
        trees: &mut Trees<'_, '_>,
        (parent, version): (&Version, &Version),
        lines: &mut Vec<Line>,
        until: Instant,
    ) -> Result<Option<Vec<Line>>, GitError> {
        let (Some(before), Some(after)) = (parent.object, version.object) else {
            return Ok(Some(Vec::new()));
        };
        let (Some(before), Some(after)) = (self.read(trees, before)?, self.read(trees, after)?)
        else {
            return Ok(None);
        };
        let Some(hunks) = hunks(&before, &after, until) else { return Ok(None) };
        let mut taken = Vec::new();
        lines.retain(|(line, here)| {
            // The last hunk that begins at or before the line.
            let next = hunks.partition_point(|hunk| hunk.after.start <= *here);
            let there = match next.checked_sub(1).map(|at| &hunks[at]) {
                Some(hunk) if *here < hunk.after.end => return true,
                Some(hunk) => hunk.before.end + (here - hunk.after.end),
                None => *here,
            };
            taken.push((*line, there));
            false
        });
        Ok(Some(taken))
    }
}
