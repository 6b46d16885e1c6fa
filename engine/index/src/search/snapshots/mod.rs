//! Step 2: selects the states of the shards and the commits that a search sees, from its first step to its last.

pub(super) mod past;
pub(super) mod pin;
pub(super) mod rewind;
pub(super) mod selection;
mod tags;
