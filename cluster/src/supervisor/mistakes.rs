//! A deliberate bug that the simulation must find.

use std::sync::atomic::{AtomicBool, Ordering};

static TAKEN_ALONG: AtomicBool = AtomicBool::new(false);

/// Sets whether nodes of this process stop without waiting until the Raft group can do without their votes.
pub fn take_votes_along(is_made: bool) {
    TAKEN_ALONG.store(is_made, Ordering::SeqCst);
}

pub(super) fn are_votes_taken_along() -> bool {
    TAKEN_ALONG.load(Ordering::SeqCst)
}
