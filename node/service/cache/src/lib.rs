//! The parts of the caches of first pages and of visible repositories.
//!
//! Every search consults both, so it is a hot crate. `aeterna_node_service::cache` puts these parts together with the
//! settings and the client of Redis.
//!
//! - A [`key::Key`] is a digest of all inputs of a [`value::Value`]; [`sets`] digests sets of repositories for it.
//! - A [`store::Store`], such as [`memory::Memory`], keeps the values, and [`flights`] merges concurrent misses.
//! - [`visible::VisibleSets`] computes and keeps the repositories that each caller may find.

pub mod flights;
pub mod key;
pub mod memory;
pub mod sets;
pub mod store;
pub mod value;
pub mod visible;
