//! Released types and encodings of searches, as adapters on the current ones.

#![allow(deprecated)]

mod gather;
mod output;
pub(super) mod query;
mod results;
pub(super) mod run;
pub(super) mod wire;

pub use gather::{Ending, Gather, Gathered};
pub use output::Output;
pub use query::{
    EachKind, ParsedQuery, about, conditions, depends_on_time, history_kind, intent,
    interpretations, is_cursor_of, is_sentence, names_past_revision, of_each_kind, page_of,
    together,
};
pub use results::{Match, SearchError, SearchResponse, values_of};
pub use run::{Search, WriteResult};
pub use wire::{NO_COMMIT_THAT_OLD, SearchedPart, SkipReason, Skipped, Summary};

fn convert_all<A, B: From<A>>(all: Vec<A>) -> Vec<B> {
    all.into_iter().map(B::from).collect()
}
