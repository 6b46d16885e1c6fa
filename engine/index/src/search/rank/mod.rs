//! Step 5: scores and orders the documents that match, and counts their matches and facets.

pub(super) mod collect;
pub(super) mod facets;
pub(super) mod key;
pub(super) mod lines;
pub(super) mod score;
mod standing;
pub(super) mod tickets;
pub(super) mod weights;
pub(super) mod words;
