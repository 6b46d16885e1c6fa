//! Converts SCIP indexes into the compact blocks that the catalog stores.
//!
//! Positions are not stored. A file is a sequence of [`words`], and most words mean the same as the
//! last word with the same text, so only the changes are stored. Reading them needs the file's
//! content, which is why an index applies to a file for as long as its path and content stay.

mod build;
mod fields;
pub mod format;
pub mod words;

pub use build::{BuildError, Built, build};
