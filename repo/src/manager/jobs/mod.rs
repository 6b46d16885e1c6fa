//! Jobs, which fetch, index, archive or remove one repository.

mod archiving;
mod batches;
mod fetching;
mod follow_up;
mod history_archive;
mod ignored_files;
mod indexing;
mod job;
mod parts;
pub(super) mod scheduler;
mod step;
mod sync;
