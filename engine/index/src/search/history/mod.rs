//! The steps in which searches of the history differ from searches of code. [`crate::commit`] describes their documents.

pub(super) mod gaps;
mod matches;
mod order;
mod result;
mod scanned;

pub use gaps::OmittedKind;
pub(super) use gaps::reasons;
pub(super) use order::ByTime;
pub use result::{FoundChange, FoundHunk, FoundLine};
pub(super) use scanned::ScannedUnits;
