//! The pages of a repository's files, commits and pull requests, and the panel of a name.

mod branches;
mod commit_message;
mod commits;
mod diff;
pub(crate) mod files;
mod finder;
pub(crate) mod forge_paths;
mod history;
pub(crate) mod location;
mod matches;
mod names;
pub(crate) mod overview;
mod places;
pub(crate) mod preview;
pub(crate) mod pull_requests;
mod releases;
mod removed;
mod scope;
mod signature;
mod submodules;
mod tree;
mod upstream;
