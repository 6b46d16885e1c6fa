//! Describes what an answer may lack.

use std::fmt;

use crate::search::history::gaps::HISTORY_ARCHIVED;
use crate::search::results::response::SKIPPED_ITEMS;

/// Reason why an answer may lack results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum GapReason {
    /// A part of the index is being restored, or was damaged and is being rebuilt.
    ShardRestoring,
    /// A part of the index cannot be read.
    ShardUnavailable,
    /// The deadline passed.
    ShardTimeout,
    /// A limit on matches, bytes or results was reached.
    MatchLimit,
    /// A revision named in the query is not indexed.
    RevisionNotIndexed,
    /// The text or the definitions of some files are not in the index. Binary files do not count.
    FileNotIndexed,
    /// The index lags behind: symbols, for example, are still being read.
    IndexStale,
    /// A repository is not in the index.
    RepositoryNotIndexed,
    /// A date in `rev:` precedes the first commit of every selected repository.
    NoCommitThatOld,
    /// `CODEOWNERS` is too large, or may be in another part of the repository.
    OwnersUnknown,
    /// Older commits are not indexed, because of a limit, a shallow clone or an archived history.
    HistoryCut,
    /// Parts of a repository are missing, or were searched at different commits.
    UnevenParts,
    /// `author:` or `updated:` cannot be tested for some files, since their last change was not read.
    LastChangeUnknown,
    /// `path:` selects submodules or files in Git LFS.
    TextElsewhere,
    /// A file that may list a package of `type:dependency` is damaged, of an unsupported format, or not in the index.
    ManifestUnread,
}

impl GapReason {
    /// Returns the reason under which the API reports this one.
    pub fn broad(self) -> Self {
        match self {
            Self::NoCommitThatOld => Self::RevisionNotIndexed,
            Self::OwnersUnknown | Self::HistoryCut | Self::UnevenParts => Self::IndexStale,
            Self::LastChangeUnknown | Self::TextElsewhere | Self::ManifestUnread => {
                Self::FileNotIndexed
            }
            broad => broad,
        }
    }

    /// Returns the name of the [broad](Self::broad) reason in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ShardRestoring => "shardRestoring",
            Self::ShardUnavailable => "shardUnavailable",
            Self::ShardTimeout => "shardTimeout",
            Self::MatchLimit => "matchLimit",
            Self::RevisionNotIndexed | Self::NoCommitThatOld => "revisionNotIndexed",
            Self::FileNotIndexed
            | Self::LastChangeUnknown
            | Self::TextElsewhere
            | Self::ManifestUnread => "fileNotIndexed",
            Self::IndexStale | Self::OwnersUnknown | Self::HistoryCut | Self::UnevenParts => {
                "indexStale"
            }
            Self::RepositoryNotIndexed => "repositoryNotIndexed",
        }
    }
}

/// One of the things that a [`Gap`] lists. It is displayed as the API lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum GapItem {
    /// A shard, by its number.
    Shard(u32),
    /// Files whose text, definitions or last change the index lacks.
    Files {
        /// Number of files.
        count: u64,
        /// Explanation for people.
        cause: String,
    },
    /// Files that a structural search could not parse.
    Unparsed {
        /// Number of files.
        count: u64,
        /// Explanation for people.
        cause: String,
    },
    /// A repository, revision or changed file, named for people.
    Name(String),
}

impl fmt::Display for GapItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shard(number) => write!(f, "shard {number}"),
            Self::Files { count, cause } => write!(f, "{count}: {cause}"),
            Self::Unparsed { count, cause } => write!(f, "{count} {cause}"),
            Self::Name(name) => f.write_str(name),
        }
    }
}

/// Something that is missing from an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Gap {
    /// Reason why it is missing.
    pub reason: GapReason,
    /// Explanation for people.
    pub message: String,
    /// All missing shards, or at most ten other items.
    pub items: Vec<GapItem>,
}

impl Gap {
    /// Returns a gap without items.
    pub fn new(reason: GapReason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), items: Vec::new() }
    }

    /// Returns the gap of an answer that may not leave out archived repositories, if there are any.
    #[doc(hidden)]
    pub fn of_archived(names: &[String]) -> Option<Self> {
        let message = "these repositories are archived; restore them with `aeterna repo restore`, or \
            exclude them with `-repo:`";
        let gap = || Self::new(GapReason::RepositoryNotIndexed, message);
        (!names.is_empty()).then(|| gap().with_names(names.iter().take(SKIPPED_ITEMS)))
    }

    /// Returns whether a gap with this message names repositories whose history is archived.
    #[doc(hidden)]
    pub fn is_of_archived_history(message: &str) -> bool {
        message.ends_with(HISTORY_ARCHIVED)
    }

    /// Adds shards to the items.
    #[must_use]
    pub fn with_shards(mut self, shards: impl IntoIterator<Item = u32>) -> Self {
        self.items.extend(shards.into_iter().map(GapItem::Shard));
        self
    }

    /// Adds names to the items.
    #[must_use]
    pub fn with_names(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.items.extend(names.into_iter().map(|name| GapItem::Name(name.into())));
        self
    }

    /// Returns the shards among the items.
    pub fn shards(&self) -> impl Iterator<Item = u32> {
        self.items.iter().filter_map(|item| match item {
            GapItem::Shard(number) => Some(*number),
            _ => None,
        })
    }

    /// Returns the names among the items.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.items.iter().filter_map(|item| match item {
            GapItem::Name(name) => Some(name.as_str()),
            _ => None,
        })
    }

    /// Returns whether the answer lacks an unknown number of documents even if every candidate was verified.
    pub(crate) fn hides_documents(&self) -> bool {
        match self.reason {
            GapReason::ShardRestoring
            | GapReason::ShardUnavailable
            | GapReason::RepositoryNotIndexed => true,
            // Either the number of verified candidates shows these, or they concern text that is not in the index.
            GapReason::ShardTimeout
            | GapReason::MatchLimit
            | GapReason::RevisionNotIndexed
            | GapReason::NoCommitThatOld
            | GapReason::FileNotIndexed
            | GapReason::LastChangeUnknown
            | GapReason::TextElsewhere
            | GapReason::ManifestUnread
            | GapReason::IndexStale
            | GapReason::OwnersUnknown
            | GapReason::HistoryCut
            | GapReason::UnevenParts => false,
        }
    }
}
