//! The records of repositories, with their jobs, revisions, archives and usage.

pub(crate) mod archives;
mod events;
mod exact_names;
mod exclusions;
pub mod failures;
pub(crate) mod fair_order;
pub(crate) mod family;
pub(crate) mod former_names;
mod history_archives;
pub(crate) mod jobs;
mod locations;
pub(crate) mod memory;
pub(crate) mod memory_refresh;
pub mod naming;
pub(crate) mod paging;
pub(crate) mod parts;
mod pinned_commits;
pub(crate) mod polls;
pub(crate) mod records;
pub(crate) mod requests;
pub(crate) mod revisions;
pub(crate) mod rows;
pub(crate) mod stages;
pub(crate) mod usage;
