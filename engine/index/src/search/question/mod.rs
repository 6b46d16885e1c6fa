//! Answers a question in plain English with the files that fit it best, and a passage of each.
//!
//! A file need not contain every word, and the index has no data for questions alone. The search has five steps:
//!
//! 1. [`terms`] drops stop words, splits identifiers and reduces words to their stems.
//! 2. [`shortlist`] estimates each document's score from trigram lists, paths and names of definitions, and selects as
//!    many of the best as a fixed budget allows.
//! 3. [`read`] finds the terms in those documents, and cuts their text into passages.
//! 4. [`score`] ranks them, mostly by BM25. All weights are in [`weights`].
//! 5. [`meaning`] raises the best of them by their similarity to the question in the [`embedding`].
//!
//! The weights of a question's terms add up to 1, and no score is relative to that of another document. So the results
//! of several nodes can be merged, although each measures the rarity of words in its own documents.

mod embedding;
mod intent;
mod lookup;
mod meaning;
mod passages;
mod paths;
mod read;
mod scan;
mod score;
mod shortlist;
mod stem;
mod terms;
mod weights;

pub use intent::{Intent, reads_as_sentence};
pub use passages::whole_passages;
pub(super) use shortlist::Shortlist;
pub(super) use terms::Question;
pub use terms::{is_stop_word, stemmed_parts};
