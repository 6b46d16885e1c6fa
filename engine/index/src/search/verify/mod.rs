//! Step 4: reads candidates, one window at a time, and finds their matches.

mod caseless;
pub(super) mod containers;
mod definitions;
pub(super) mod expression;
pub(super) mod interruptible;
mod leaders;
pub(super) mod line_feeds;
mod long_lines;
pub(super) mod matches;
pub(super) mod merge;
pub(super) mod read_ahead;
pub(super) mod scan;
pub(super) mod simulation;
pub(super) mod spans;
pub(super) mod structure;
pub(super) mod verifier;
pub(super) mod window_size;
pub(super) mod windows;
