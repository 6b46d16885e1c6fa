//! Keeps the blames that ran out of time, so that the next request continues them.

use std::collections::{HashSet, VecDeque};

use aeterna_index::RepositoryId;
use gix::hash::ObjectId;
use parking_lot::Mutex;

use crate::git::BlameWalk;

const MAX_BLAMES: usize = 32;
/// Maximum number of lines in all kept blames. A line takes about 40 bytes.
const MAX_KEPT_LINES: usize = 1_000_000;

/// Everything that a blame depends on.
#[derive(PartialEq, Eq)]
pub(crate) struct BlameKey {
    pub(crate) repository: RepositoryId,
    pub(crate) commit: ObjectId,
    pub(crate) path: Vec<u8>,
    pub(crate) ignored: HashSet<ObjectId>,
}

/// The most recent one is first.
#[derive(Default)]
pub(crate) struct UnfinishedBlames(Mutex<VecDeque<(BlameKey, BlameWalk)>>);

impl UnfinishedBlames {
    pub(crate) fn take(&self, key: &BlameKey) -> Option<BlameWalk> {
        let mut all = self.0.lock();
        let at = all.iter().position(|(other, _)| other == key)?;
        all.remove(at).map(|(_, walk)| walk)
    }

    /// Returns false if the blame is too large to be kept.
    pub(crate) fn keep(&self, key: BlameKey, walk: BlameWalk) -> bool {
        let mut lines = walk.line_count();
        if lines > MAX_KEPT_LINES {
            return false;
        }
        let mut all = self.0.lock();
        // Of two concurrent requests, the earlier one has taken the progress so far.
        if all.iter().all(|(other, _)| *other != key) {
            all.truncate(MAX_BLAMES - 1);
            all.retain(|(_, other)| {
                lines += other.line_count();
                lines <= MAX_KEPT_LINES
            });
            all.push_front((key, walk));
        }
        true
    }
}
