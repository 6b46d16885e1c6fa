//! Step 8: finds what an answer may lack, and why.

pub(super) mod cause;
mod caveats;
pub(super) mod definitions;
pub(super) mod examples;
pub(super) mod files_left_out;
pub(super) mod gap;
mod ignored;
pub(super) mod item;
pub(super) mod ledger;
pub(super) mod left_out;
pub(super) mod parts;
pub(super) mod pull_requests;
pub(super) mod unindexed;
