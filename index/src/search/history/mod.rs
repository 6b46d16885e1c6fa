//! What searches of the history do differently from those of code. [`crate::commit`] describes their documents.

mod gaps;
mod matches;
mod order;
mod result;

pub(super) use gaps::reasons;
pub(super) use order::NewestFirst;
pub use result::{FoundChange, FoundHunk, FoundLine};
