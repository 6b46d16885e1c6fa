//! Search over shards: requests, execution, ranking and responses.

mod ascii;
mod budget;
mod candidates;
mod chunks;
mod collect;
mod compile;
mod containers;
mod context;
mod cursor;
mod definitions;
mod deliver;
mod encoded;
mod event;
mod execute;
mod expression;
mod facets;
mod fetches;
mod file_order;
mod files_left_out;
mod filters;
mod first_window;
mod gather;
mod held;
mod history;
mod interruptible;
mod key;
mod left_out;
mod line_feeds;
mod lines;
mod matches;
mod merge;
mod mode;
mod order;
mod output;
mod owners;
mod pace;
mod pager;
mod parsed;
mod parts;
mod past;
mod pin;
mod position;
mod possible;
mod prepared;
mod question;
mod rank;
mod rank_tickets;
mod reach;
mod read_ahead;
mod repositories;
mod response;
mod rewind;
mod running;
mod scan;
mod selection;
mod serializer;
mod simulation;
mod spans;
mod steps;
mod structure;
mod summary;
mod turns;
mod unindexed;
mod unit_cache;
mod units;
mod verify;
mod weights;
mod window_size;
mod windows;
mod wording;
mod workers;

pub use budget::Cancel;
pub use compile::{
    EachKind, Linguist, about, conditions, depends_on_time, history_kind, interpretations,
    of_each_kind, together,
};
pub use cursor::{cursor_at, place_of, states_of};
pub use event::{Ranked, SearchEvent};
pub use execute::Search;
pub(crate) use execute::Searcher;
pub use files_left_out::CONTENT_ELSEWHERE;
pub use gather::{Ending, Gather, Gathered, Place, Step};
pub use held::Held;
pub use history::{FoundChange, FoundHunk, FoundLine};
pub use key::RankKey;
pub use lines::{FileLines, WriteLines};
pub use mode::page_of;
pub use output::Output;
pub use parsed::ParsedQuery;
pub use parts::SearchedPart;
pub use past::{NO_COMMIT_THAT_OLD, names_past_revision};
pub use pin::is_cursor_of;
pub use position::FilePosition;
pub use possible::PossibleFiles;
pub use prepared::PreparedQuery;
pub use question::{Intent, intent, is_sentence};
pub use response::{
    Alert, Chunk, Count, Counts, Decoded, EVERY_ACCOUNT, Explain, FACET_VALUES, FacetValue, Facets,
    Limits, Match, MatchKind, MatchRange, NotInIndex, Position, Progress, Relation, SearchError,
    SearchRequest, SearchResponse, SkipReason, Skipped, StepTime, SymbolHit, UnindexedRepository,
    Visible,
};
pub use serializer::WriteResult;
pub use structure::values_of;
pub use summary::Summary;
pub use weights::Weights;
