//! Deliberate bugs that the simulation must find.

use std::sync::atomic::{AtomicBool, Ordering};

static TAKEN_ALONG: AtomicBool = AtomicBool::new(false);
static DELETED_AT_ONCE: AtomicBool = AtomicBool::new(false);

/// Sets whether nodes of this process stop without waiting until the Raft group can do without their votes.
pub fn take_votes_along(is_made: bool) {
    TAKEN_ALONG.store(is_made, Ordering::SeqCst);
}

pub(super) fn are_votes_taken_along() -> bool {
    TAKEN_ALONG.load(Ordering::SeqCst)
}

/// Sets whether nodes of this process delete a moved shard without waiting until other nodes have it.
pub fn delete_shards_at_once(is_made: bool) {
    DELETED_AT_ONCE.store(is_made, Ordering::SeqCst);
}

pub(super) fn deletes_at_once() -> bool {
    DELETED_AT_ONCE.load(Ordering::SeqCst)
}
