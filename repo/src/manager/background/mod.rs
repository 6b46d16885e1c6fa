//! The loops that find their work in stored data, each with its own priority.

pub(super) mod commit_index;
mod forgotten;
pub(super) mod history;
mod idle;
pub(super) mod maintenance;
pub(super) mod moves;
pub(super) mod polling;
pub(super) mod progress;
mod staleness;
pub(super) mod sweep;
pub(super) mod upkeep;
pub(super) mod usage;
pub(super) mod watermark;
