//! Lists and counts the commits that changed a file or folder, like `git log BASE..HEAD -- PATH`.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::Instant;

use gix::hash::ObjectId;

use super::commit::CommitSummary;
use super::commit_log::{CommitLog, Divergence, IN_BASE, IN_HEAD, Marks, is_over};
use super::file_log::{Version, Versions};
use crate::GitError;
use crate::trees::tree::Trees;

/// Lists `limit` commits after the first `offset`. The divergence counts only commits that changed the path, which must
/// not be empty. Returns `None` if that takes too long.
pub fn path_log(
    trees: &mut Trees<'_, '_>,
    head: ObjectId,
    base: Option<ObjectId>,
    path: &[u8],
    offset: usize,
    limit: usize,
    until: Instant,
) -> Result<Option<CommitLog>, GitError> {
    let mut marks = Marks::default();
    if let Some(base) = base
        && !marks.spread(trees, head, base, until)?
    {
        return Ok(None);
    }
    let mut walk = Walk { versions: Versions::new(trees, false), path: path.into(), until };
    let page = offset..offset.saturating_add(limit);
    let boundary = base.map(|base| Boundary { marks: &marks, side: IN_HEAD, other: base });
    let Some(ahead) = walk.run(head, boundary, &page)? else { return Ok(None) };
    let mut log = CommitLog {
        commit: head.to_string(),
        commits: ahead.page,
        has_more: ahead.count > page.end,
        is_cut_off: ahead.is_cut_off || marks.is_cut_off,
        divergence: None,
    };
    if let Some(base) = base {
        let boundary = Boundary { marks: &marks, side: IN_BASE, other: head };
        let Some(behind) = walk.run(base, Some(boundary), &(0..0))? else { return Ok(None) };
        log.divergence =
            Some(Divergence { ahead: ahead.count, behind: behind.count, ..marks.divergence(base) });
    }
    Ok(Some(log))
}

/// Restricts a walk to the commits that only one of two revisions has.
#[derive(Clone, Copy)]
struct Boundary<'m> {
    marks: &'m Marks,
    side: u8,
    /// The commit of the other revision.
    other: ObjectId,
}

#[derive(Default)]
struct PathCommits {
    page: Vec<CommitSummary>,
    /// Without a boundary, counting stops at the first commit after the page.
    count: usize,
    is_cut_off: bool,
}

struct Walk<'t, 'r, 'a> {
    versions: Versions<'t, 'r, 'a>,
    path: Rc<[u8]>,
    until: Instant,
}

impl Walk<'_, '_, '_> {
    /// Simplifies the history as git does: a merge that has the path of one parent is replaced by that parent. Parents
    /// beyond the boundary count only if the commit has no others.
    fn run(
        &mut self,
        tip: ObjectId,
        boundary: Option<Boundary<'_>>,
        page: &Range<usize>,
    ) -> Result<Option<PathCommits>, GitError> {
        let is_inside = |id: ObjectId| boundary.is_none_or(|one| one.marks.of(&id) == one.side);
        let is_relevant =
            |id: ObjectId| is_inside(id) || boundary.is_some_and(|one| one.other == id);
        let mut found = PathCommits::default();
        let mut queue = BinaryHeap::<(i64, Reverse<usize>, Version)>::new();
        let mut seen = HashSet::new();
        let mut next = Vec::from_iter(self.versions.read((tip, Rc::clone(&self.path)))?);
        for steps in 0.. {
            for version in next {
                if is_inside(version.id) && seen.insert(version.id) {
                    queue.push((version.about.seconds, Reverse(seen.len()), version));
                }
            }
            let Some((_, _, version)) = queue.pop() else { break };
            if boundary.is_none() && found.count > page.end {
                break;
            }
            if is_over(steps, self.until) {
                return Ok(None);
            }
            let (mut parents, are_all_there) = self.versions.parents(&version)?;
            if parents.iter().any(|parent| is_relevant(parent.id)) {
                parents.retain(|parent| is_relevant(parent.id));
            }
            let is_same = |parent: &Version| parent.has_same_entry(&version);
            if let Some(same) = parents.iter().position(|one| is_relevant(one.id) && is_same(one)) {
                parents = vec![parents.swap_remove(same)];
            } else if !are_all_there {
                found.is_cut_off = true;
            } else if !parents.iter().all(is_same) || parents.is_empty() && version.object.is_some()
            {
                if page.contains(&found.count) {
                    found.page.push(version.about);
                }
                found.count += 1;
            }
            next = parents;
        }
        Ok(Some(found))
    }
}
