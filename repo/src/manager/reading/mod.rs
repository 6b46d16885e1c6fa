//! Reads files, commits and pushes from mirrors and from the index.

mod browse;
pub(super) mod commits;
mod copies;
mod files;
pub(super) mod past;
pub(super) mod pushes;
mod releases;
mod removal;
mod revisions;
pub(super) mod scip;
pub(super) mod submodules;
mod tag_list;
mod unindexed_files;
