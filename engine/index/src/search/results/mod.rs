//! Step 7: builds the results of a page, with their lines, and hands them to the caller.

pub(super) mod chunks;
pub(super) mod deliver;
pub(super) mod encoded;
pub(super) mod event;
pub(super) mod finding;
pub(super) mod held;
pub(super) mod lines;
pub(super) mod reach;
pub(super) mod repositories;
pub(super) mod response;
mod revision;
pub(super) mod serializer;
pub(super) mod summary;
pub(super) mod unit_cache;
mod wire;
