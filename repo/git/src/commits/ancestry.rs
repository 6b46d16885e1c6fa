//! Decides whether a commit is reachable from a set of branch or tag tips.
//!
//! The walk is lazy: it goes from the newest commits to the oldest, stops when a query is answered, and resumes there
//! for the next query.

use std::collections::{BinaryHeap, HashSet};
use std::time::Instant;

use gix::hash::ObjectId;

use super::commit::node;
use crate::GitError;
use crate::trees::tree::Trees;

/// The walk stops after this many commits; commits that it has not reached count as unreachable.
pub const MAX_ANCESTORS: usize = 3_500_000;
/// Maximum number of new commits that are read in search of the former tips.
const MAX_NEW_COMMITS: usize = 20_000;
pub(crate) const COMMITS_PER_CHECK: usize = 1_024;

/// The first 160 bits of an object id, which take less memory than an `ObjectId`.
type Key = [u8; 20];

#[derive(Default)]
pub struct Ancestry {
    tips: Vec<ObjectId>,
    /// Invariant: each commit in this set is in `queue`, is in `missing`, or has all of its parents in this set.
    seen: HashSet<Key>,
    /// Unread commits, each prioritised by the commit time of one of its children.
    queue: BinaryHeap<(i64, ObjectId)>,
    /// Commits that the mirror lacked, and may get later.
    missing: Vec<ObjectId>,
}

impl Ancestry {
    pub fn commits(&self) -> usize {
        self.seen.len()
    }

    /// Replaces the tips. The walk so far is kept if the former tips are ancestors of the new ones.
    pub fn set_tips(
        &mut self,
        trees: &mut Trees<'_, '_>,
        tips: &[ObjectId],
    ) -> Result<(), GitError> {
        if self.tips == tips {
            return Ok(());
        }
        let mut former = std::mem::take(self);
        self.tips = tips.to_vec();
        self.seen.extend(tips.iter().map(key));
        self.queue.extend(tips.iter().map(|tip| (i64::MAX, *tip)));
        let mut steps = 0..tips.len() + MAX_NEW_COMMITS;
        for tip in &former.tips {
            while !self.seen.contains(&key(tip)) {
                if steps.next().is_none() || !self.step(trees)? {
                    return Ok(());
                }
            }
        }
        self.queue.retain(|(_, id)| !former.seen.contains(&key(id)));
        self.missing.retain(|id| !former.seen.contains(&key(id)));
        self.queue.append(&mut former.queue);
        self.missing.append(&mut former.missing);
        former.seen.extend(self.seen.drain());
        self.seen = former.seen;
        Ok(())
    }

    /// Returns `None` if the deadline passes before the answer is known.
    pub fn contains(
        &mut self,
        trees: &mut Trees<'_, '_>,
        commit: &ObjectId,
        until: Instant,
    ) -> Result<Option<bool>, GitError> {
        self.queue.extend(self.missing.drain(..).map(|id| (i64::MIN, id)));
        loop {
            for _ in 0..COMMITS_PER_CHECK {
                if self.seen.contains(&key(commit)) {
                    return Ok(Some(true));
                }
                if !self.step(trees)? {
                    return Ok(Some(false));
                }
            }
            if Instant::now() >= until {
                return Ok(None);
            }
        }
    }

    /// Reads one commit. Returns `false` at the end of the walk.
    fn step(&mut self, trees: &mut Trees<'_, '_>) -> Result<bool, GitError> {
        if self.seen.len() >= MAX_ANCESTORS {
            return Ok(false);
        }
        let Some(&(_, id)) = self.queue.peek() else { return Ok(false) };
        // Pop only after the read succeeds, so that a later query retries the commit.
        let read = node(trees, id)?;
        self.queue.pop();
        match read {
            Some(commit) => {
                let new = commit.parents.iter().filter(|parent| self.seen.insert(key(parent)));
                self.queue.extend(new.map(|parent| (commit.seconds, *parent)));
            }
            None => self.missing.push(id),
        }
        Ok(true)
    }
}

fn key(id: &ObjectId) -> Key {
    id.as_bytes().first_chunk().copied().unwrap_or_default()
}
