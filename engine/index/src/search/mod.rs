//! Search over shards: requests, execution, ranking and responses.
//!
//! Each step has a folder: `compile`, `snapshots`, `candidates`, `verify`, `rank`, `paging`, `results` and `gaps`.
//! `running` drives a search through them. `history`, `question`, `dependencies` and `counting` have the steps in which
//! those searches differ.

mod candidates;
mod compile;
mod counting;
mod dependencies;
mod gaps;
mod history;
mod paging;
mod question;
mod rank;
mod results;
mod running;
mod snapshots;
mod submodules;
mod verify;

pub use candidates::possible::PossibleFiles;
pub use candidates::versions::{is_demoted, newest_revision_first};
pub use compile::mode::results_per_page;
pub use compile::prepared::PreparedQuery;
pub use compile::query::{Linguist, new_query};
pub use compile::wording::is_definition_keyword;
pub use counting::CountMethod;
pub use dependencies::{affects_dependencies, decides_dependencies};
pub use gaps::cause::GapCause;
pub use gaps::files_left_out::CONTENT_ELSEWHERE;
pub use gaps::gap::{Gap, GapReason};
pub use gaps::item::{GapItem, GapSubject};
pub use gaps::ledger::CatalogFacts;
pub use gaps::parts::{CoveredPart, PartSelection};
pub use history::OmittedKind;
pub use history::{FoundChange, FoundHunk, FoundLine};
pub use paging::cursor::{cursor_at, place_of, states_of};
pub use paging::gather::{GatheredPage, Gatherer, Place, SourceEnd, Step};
pub use paging::position::FilePosition;
pub use question::{Intent, is_stop_word, reads_as_sentence, stemmed_parts, whole_passages};
pub use rank::key::RankKey;
pub use rank::lines::LineWorth;
pub use rank::weights::Weights;
pub use results::chunks::ChunkView;
pub use results::event::{Ranked, SearchEvent};
pub use results::finding::Finding;
pub use results::held::Held;
pub use results::lines::{FileLines, WriteLines};
pub use results::response::{
    Alert, Chunk, Count, Counts, Decoded, EVERY_ACCOUNT, Explain, FACET_VALUES, FacetValue, Facets,
    Limits, MatchKind, MatchRange, NotInIndex, Position, Progress, Relation, SearchFailure,
    SearchOutcome, SearchRequest, StepTime, SymbolHit, UnindexedRepository, Visible,
};
pub use results::serializer::ResultWriter;
pub use results::summary::SourceSummary;
pub use running::budget::Cancel;
pub use running::execute::SearchRun;
pub(crate) use running::execute::Searcher;
pub use submodules::{
    FoundSubmodule, Gitlinks, Mount, Parent, SELECTS_SUBMODULES, SubmoduleReport, SubmoduleScope,
    SubmoduleStep,
};
pub use verify::structure::captures;
