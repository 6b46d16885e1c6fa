//! Lists the commits of a revision, optionally without those of a base, like `git log BASE..HEAD`.

use std::cmp::Reverse;
use std::collections::hash_map::Entry;
use std::collections::{BinaryHeap, HashMap, HashSet};
use std::time::Instant;

use gix::hash::ObjectId;

use super::ancestry::COMMITS_PER_CHECK;
use super::commit::{CommitSummary, Node, node, recent_node, summary_of, with_commit};
use crate::GitError;
use crate::trees::tree::Trees;

const MAX_WALKED: usize = 500_000;
/// Number of extra commits that are read to tolerate clock skew in commit times.
const SPARE_COMMITS: usize = 100;

pub(super) const IN_HEAD: u8 = 1;
pub(super) const IN_BASE: u8 = 2;
const IN_BOTH: u8 = IN_HEAD | IN_BASE;
/// Marks the ancestors of a commit that is in both histories.
const BELOW_COMMON: u8 = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommitLog {
    /// The commit that the revision resolved to.
    pub commit: String,
    /// Newest first.
    pub commits: Vec<CommitSummary>,
    pub has_more: bool,
    /// Whether the mirror lacks older commits, as in a shallow clone.
    pub is_cut_off: bool,
    pub divergence: Option<Divergence>,
}

/// How far a revision is ahead of and behind a base.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// The commit that the base resolved to.
    pub base: String,
    /// Newest common ancestor.
    pub merge_base: Option<String>,
    /// Number of commits that only the revision has.
    pub ahead: usize,
    /// Number of commits that only the base has.
    pub behind: usize,
}

/// Lists `limit` commits after the first `offset`. Returns `None` if that takes too long.
pub fn commit_log(
    trees: &mut Trees<'_, '_>,
    head: ObjectId,
    base: Option<ObjectId>,
    offset: usize,
    limit: usize,
    until: Instant,
) -> Result<Option<CommitLog>, GitError> {
    let mut log = CommitLog { commit: head.to_string(), ..CommitLog::default() };
    let mut marks = Marks::default();
    if let Some(base) = base {
        if !marks.spread(trees, head, base, until)? {
            return Ok(None);
        }
        log.divergence = Some(marks.divergence(base));
    }
    // Commits of the same second are listed in the order in which they were found.
    let mut queue = BinaryHeap::new();
    let mut seen = HashSet::new();
    let mut found = vec![head];
    for position in 0.. {
        for id in found {
            if (base.is_none() || marks.of(&id) == IN_HEAD) && seen.insert(id) {
                match node(trees, id)? {
                    Some(one) => queue.push((one.seconds, Reverse(seen.len()), id, one.parents)),
                    None => log.is_cut_off = true,
                }
            }
        }
        let Some((_, _, id, parents)) = queue.pop() else { break };
        if log.commits.len() == limit {
            log.has_more = true;
            break;
        }
        if is_over(position, until) {
            return Ok(None);
        }
        if position >= offset {
            log.commits.extend(with_commit(trees, id, |one, bytes| summary_of(id, one, bytes))?);
        }
        found = parents;
    }
    log.is_cut_off |= marks.is_cut_off;
    Ok(Some(log))
}

pub(super) fn is_over(steps: usize, until: Instant) -> bool {
    steps >= MAX_WALKED || (steps + 1).is_multiple_of(COMMITS_PER_CHECK) && Instant::now() >= until
}

/// Marks each commit as reachable from the head, the base or both, down to the common ancestors.
#[derive(Default)]
pub(super) struct Marks {
    commits: HashMap<ObjectId, (Node, u8)>,
    /// Commits whose marks have not been propagated to their parents yet, each with its marks when it was queued.
    queue: BinaryHeap<(i64, ObjectId, u8)>,
    /// Number of queued commits that are not marked [`BELOW_COMMON`].
    open: usize,
    pub(super) is_cut_off: bool,
}

impl Marks {
    pub(super) fn of(&self, id: &ObjectId) -> u8 {
        self.commits.get(id).map_or(0, |(_, marks)| *marks)
    }

    /// Propagates the marks. Returns `false` if the deadline passes or there are too many commits.
    pub(super) fn spread(
        &mut self,
        trees: &mut Trees<'_, '_>,
        head: ObjectId,
        base: ObjectId,
        until: Instant,
    ) -> Result<bool, GitError> {
        self.add(trees, head, IN_HEAD)?;
        self.add(trees, base, IN_BASE)?;
        let mut oldest = i64::MAX;
        let mut spare = SPARE_COMMITS;
        let mut steps = 0;
        while let Some((seconds, id, queued)) = self.queue.pop() {
            if queued & BELOW_COMMON == 0 {
                self.open -= 1;
                oldest = oldest.min(seconds);
            } else if self.open == 0 && seconds < oldest {
                // Without clock skew, the remaining commits are too old to change the result.
                if spare == 0 {
                    break;
                }
                spare -= 1;
            }
            if is_over(steps, until) {
                return Ok(false);
            }
            steps += 1;
            let Some((commit, marks)) = self.commits.get(&id) else { continue };
            let marks = if *marks == IN_BOTH { IN_BOTH | BELOW_COMMON } else { *marks };
            for parent in commit.parents.clone() {
                self.add(trees, parent, marks)?;
            }
        }
        Ok(true)
    }

    fn add(&mut self, trees: &mut Trees<'_, '_>, id: ObjectId, new: u8) -> Result<(), GitError> {
        let (commit, marks) = match self.commits.entry(id) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => match recent_node(trees, id)? {
                Some(commit) => unknown.insert((commit, 0)),
                None => {
                    self.is_cut_off |= new & BELOW_COMMON == 0;
                    return Ok(());
                }
            },
        };
        if *marks | new != *marks {
            *marks |= new;
            self.open += usize::from(*marks & BELOW_COMMON == 0);
            self.queue.push((commit.seconds, id, *marks));
        }
        Ok(())
    }

    pub(super) fn divergence(&self, base: ObjectId) -> Divergence {
        let with = |wanted: u8| self.commits.iter().filter(move |(_, (_, marks))| *marks == wanted);
        let newest = with(IN_BOTH).max_by_key(|(id, (commit, _))| (commit.seconds, **id));
        Divergence {
            base: base.to_string(),
            merge_base: newest.map(|(id, _)| id.to_string()),
            ahead: with(IN_HEAD).count(),
            behind: with(IN_BASE).count(),
        }
    }
}
