//! The search engine of Aeterna Code Search: documents in, ranked exact matches out.
//!
//! The crate does not depend on git, networks or tenants. A caller passes repositories as lists of files with opaque
//! content ids, a [`ContentSource`] that reads the contents and, for a search, the set of visible repositories.
//!
//! Layers, lowest first: [`document`] (what goes in), `segment` (immutable files of content and
//! trigram lists), `shard` (segments under one manifest, replaced atomically), `search`
//! (candidates, verification, ranking, pages).

#![warn(missing_docs)]

mod attributes;
mod bits;
mod commit;
pub mod document;
pub mod encoding;
pub mod error;
mod fourgram;
#[cfg(fuzzing)]
pub mod fuzzing;
mod options;
mod parallel;
pub mod plan;
pub mod query;
pub mod search;
mod segment;
mod shard;
mod ticket;
pub mod trigram;

/// Detects languages, and recognizes vendored and generated files, documentation and tests.
pub mod languages {
    pub use aeterna_syntax::languages::{
        Language, LanguageType, detect, is_documentation, is_example, is_generated, is_test,
        is_vendored,
    };

    pub use crate::attributes::{Attributes, PathAttributes};
}

/// Finds definitions in source code.
pub mod symbols {
    pub(crate) use aeterna_syntax::package;
    pub use aeterna_syntax::{Extractor, Limits, Symbol, SymbolError, SymbolKind};
}

pub use commit::{CommitKey, FileDiff, FileStatus, NewCommit};
pub use document::{
    ContentId, ContentReader, ContentSource, FileEntry, FileKind, ForgeTexts, OmitReason, Part,
    PathAttributes, ReadError, RepositoryId, RepositoryInfo, RepositoryUpdate, RevisionChange,
    RevisionName,
};
pub use error::IndexError;
pub use options::{NoProgress, ProgressSink, ShardOptions, release_memory, yield_to_searches};
pub use shard::{
    Applied, Changed, CommitNode, CommitUpdate, Coverage, Damage, Exported, ExportedFile, History,
    HistoryCut, HistoryGaps, HistoryUpdate, LastChange, MANIFEST_FILE, Maintenance, OmittedChange,
    OmittedContent, OmittedFile, Shard, ShardSet, ShardStats, Sharing, Snapshot, StoredCommits,
};
pub use shard::{CommitSource, RevisionSource, Scratch};
pub use ticket::{Ticket, TicketKind};
