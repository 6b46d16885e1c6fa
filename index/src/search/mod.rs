//! Search over shards: requests, execution, ranking and responses.
//!
//! Each step has a folder: `compile`, `snapshots`, `candidates`, `verify`, `rank`, `paging`, `results` and `gaps`.
//! `running` drives a search through them. `history` and `question` have the steps in which those searches differ.

mod candidates;
mod compile;
mod gaps;
mod history;
mod paging;
mod question;
mod rank;
mod results;
mod running;
mod snapshots;
mod verify;

pub use candidates::possible::PossibleFiles;
pub use compile::mode::page_of;
pub use compile::parsed::ParsedQuery;
pub use compile::prepared::PreparedQuery;
pub use compile::query::{
    EachKind, Linguist, about, conditions, depends_on_time, history_kind, interpretations,
    of_each_kind, together,
};
pub use gaps::files_left_out::CONTENT_ELSEWHERE;
pub use gaps::parts::SearchedPart;
pub use history::{FoundChange, FoundHunk, FoundLine};
pub use paging::cursor::{cursor_at, place_of, states_of};
pub use paging::gather::{Ending, Gather, Gathered, Place, Step};
pub use paging::position::FilePosition;
pub use question::{Intent, intent, is_sentence};
pub use rank::key::RankKey;
pub use rank::weights::Weights;
pub use results::event::{Ranked, SearchEvent};
pub use results::held::Held;
pub use results::lines::{FileLines, WriteLines};
pub use results::output::Output;
pub use results::response::{
    Alert, Chunk, Count, Counts, Decoded, EVERY_ACCOUNT, Explain, FACET_VALUES, FacetValue, Facets,
    Limits, Match, MatchKind, MatchRange, NotInIndex, Position, Progress, Relation, SearchError,
    SearchRequest, SearchResponse, SkipReason, Skipped, StepTime, SymbolHit, UnindexedRepository,
    Visible,
};
pub use results::serializer::WriteResult;
pub use results::summary::Summary;
pub use running::budget::Cancel;
pub use running::execute::Search;
pub(crate) use running::execute::Searcher;
pub use snapshots::past::{NO_COMMIT_THAT_OLD, names_past_revision};
pub use snapshots::pin::is_cursor_of;
pub use verify::structure::values_of;
