//! Converts SCIP indexes into the compact blocks that the catalog stores.
//!
//! Positions are not stored. A file is a sequence of [`words`], and most words refer to the same
//! symbols as the previous word with the same text, so only the exceptions are stored. Decoding
//! needs the file's content, so an index applies to a file as long as its path and content are
//! unchanged.

pub mod build;
mod fields;
pub(crate) mod format;
mod messages;
mod occurrences;
pub(crate) mod words;

pub use build::{BuildError, Built, build};
