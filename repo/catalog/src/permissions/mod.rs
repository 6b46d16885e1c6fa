//! Access policies, public repositories, and the restrictions and readers that forges report.

pub mod open_repositories;
pub(crate) mod policies;
pub(crate) mod readers;
pub mod readings;
pub(crate) mod restrictions;
