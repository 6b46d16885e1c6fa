//! Input of the index: repositories with their revisions and files, and the source of their contents.

use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use xxhash_rust::xxh3::xxh3_64;

use crate::attributes::PathAttributes;

/// Identity of a repository in the catalog and in every index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RepositoryId(pub Uuid);

impl fmt::Display for RepositoryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Identity of a content: a git object id of 20 bytes (SHA-1) or 32 bytes (SHA-256). Equal ids mean equal bytes. A
/// segment stores a content once for all documents that have it in one language; documents of several repositories
/// share it only if each repository supplied it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, derive_more::Debug)]
#[debug("ContentId({self})")]
pub struct ContentId {
    bytes: [u8; 32],
    len: u8,
}

impl ContentId {
    /// Makes an id from the raw bytes of an object id; `None` unless there are 20 or 32.
    pub fn from_bytes(raw: &[u8]) -> Option<Self> {
        if raw.len() != 20 && raw.len() != 32 {
            return None;
        }
        let mut bytes = [0; 32];
        bytes[..raw.len()].copy_from_slice(raw);
        Some(Self { bytes, len: raw.len() as u8 })
    }

    /// The 20 or 32 raw bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.len)]
    }
}

impl fmt::Display for ContentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Every result has an id, and formatting it byte by byte takes ten times as long.
        let mut digits = [0; 64];
        f.write_str(faster_hex::hex_encode(self.as_bytes(), &mut digits).map_err(|_| fmt::Error)?)
    }
}

/// Metadata of a repository. The catalog owns it and passes a copy with each update.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepositoryInfo {
    /// Identity in the catalog.
    pub id: RepositoryId,
    /// Tenant that the repository belongs to.
    pub tenant: String,
    /// `owner/name`; the part before the first `/` is the organisation or user.
    pub name: String,
    /// Name of the default branch, without `refs/heads/`; `None` for an empty repository.
    pub default_branch: Option<String>,
    /// Whether the forge reports the repository as a fork.
    pub fork: bool,
    /// Whether the repository is archived on its forge.
    pub archived: bool,
    /// Whether anyone may read the repository.
    pub public: bool,
    /// SPDX identifier of its licence, if one was detected.
    pub license: Option<String>,
    /// Part number, if the repository is indexed in several parts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<Part>,
}

/// Topics and description of a repository on its forge, and its former names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForgeTexts {
    /// Topics, in lower case.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub topics: Vec<String>,
    /// The one-line description that the forge shows with the repository.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Permissions depend on these, so they change together with the name. Queries do not match them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_names: Vec<String>,
}

/// Some of the files of a repository that is too large for one shard. Each part has a separate shard and identity;
/// searches treat all parts as one repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Id of the whole repository. The first part has the same id.
    pub whole: RepositoryId,
    /// Number of this part, from 0.
    pub number: u32,
    /// Total number of parts of the whole repository.
    pub of: u32,
}

impl Part {
    /// Whether a file belongs to this part. Only its path decides, so the answer is the same in every revision.
    pub fn has(&self, path: &[u8]) -> bool {
        xxh3_64(path) % u64::from(self.of.max(1)) == u64::from(self.number)
    }
}

impl RepositoryInfo {
    /// Start of the names of the branches that hold the files of folders on disk.
    pub const ON_DISK: &str = "on-disk/";

    /// Returns the repository's id or, for a part, the id of the whole repository.
    pub fn whole(&self) -> RepositoryId {
        self.part.map_or(self.id, |part| part.whole)
    }
}

/// What the branches of a repository are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BranchKind {
    /// Branches and tags, all of which a query without `rev:` searches.
    Revisions,
    /// The working trees of one project. A query without `rev:` searches only the default branch.
    WorkingFolders,
}

/// Kind of a tree entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FileKind {
    /// A file, executable or not.
    File,
    /// A symbolic link. Only its path is searchable; its target is not followed.
    Symlink,
    /// A submodule. Only its path is searchable.
    Submodule,
}

/// One path of a revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileEntry {
    /// Path from the repository's root, separated by `/`; any bytes but NUL.
    pub path: Vec<u8>,
    /// Object id of the entry.
    pub content: ContentId,
    /// Whether the entry is a file, a symbolic link or a submodule.
    pub kind: FileKind,
    /// Attributes that the repository sets for the path.
    pub attributes: PathAttributes,
}

/// A revision's name as users type it in `rev:`: a branch or tag without its `refs/…/` prefix.
pub type RevisionName = String;

/// Change of one indexed revision. All changes of a [`RepositoryUpdate`] become visible at once.
#[derive(Clone, Debug)]
pub enum RevisionChange {
    /// Replaces the revision by a complete listing. Files that are not listed are removed from it.
    Replace {
        /// Branch or tag.
        name: RevisionName,
        /// New commit, in hex.
        commit: String,
        /// Every file of the tree.
        files: Vec<FileEntry>,
    },
    /// Applies the difference to the indexed commit. A changed file is in both lists.
    Update {
        /// Branch or tag.
        name: RevisionName,
        /// Commit that the difference starts from. If the index holds another one, the update fails with
        /// [`crate::IndexError::StaleBase`].
        from: String,
        /// New commit, in hex.
        commit: String,
        /// Removed paths with their old content.
        removed: Vec<(Vec<u8>, ContentId)>,
        /// Added paths with their new content.
        added: Vec<FileEntry>,
    },
    /// Removes the revision from the index.
    Remove {
        /// Branch or tag.
        name: RevisionName,
    },
}

/// A change of one repository, which `Shard::apply` applies atomically.
#[derive(Clone, Debug)]
pub struct RepositoryUpdate {
    /// The repository's current metadata from the catalog.
    pub repository: RepositoryInfo,
    /// Changed revisions. All others stay as they are.
    pub revisions: Vec<RevisionChange>,
}

/// Reason why a document's content, or some or all of its definitions, are not indexed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[repr(u8)]
pub enum OmitReason {
    /// Binary content: a NUL byte near the start, and no known text encoding.
    Binary = 1,
    /// Larger than the configured limit.
    TooLarge = 2,
    /// The entry is a symbolic link, whose target is not followed.
    Symlink = 3,
    /// The entry is a submodule, whose files belong to another repository.
    Submodule = 4,
    /// A Git LFS pointer: the content is not in the repository.
    LfsPointer = 5,
    /// The object is not in the object database (shallow or partial clone, or damage).
    Missing = 6,
    /// The object exists but cannot be read.
    Corrupt = 7,
    /// Too large or too complex to parse: text searches find it, `sym:` does not.
    NoDefinitions = 8,
    /// More definitions than are kept for one file: `sym:` finds only the first ones.
    SomeDefinitions = 9,
    /// Binary content in a file whose name indicates source code or other text.
    BinarySource = 10,
}

impl OmitReason {
    /// All variants, for iteration and for [`Self::from_u8`].
    pub const ALL: [Self; 10] = [
        Self::Binary,
        Self::TooLarge,
        Self::Symlink,
        Self::Submodule,
        Self::LfsPointer,
        Self::Missing,
        Self::Corrupt,
        Self::NoDefinitions,
        Self::SomeDefinitions,
        Self::BinarySource,
    ];

    /// Returns the reason stored as this number.
    pub(crate) fn from_u8(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|reason| *reason as u8 == number)
    }

    /// Whether a search may miss text for this reason. Binary content, links, submodules and LFS pointers have no text
    /// in the repository.
    pub(crate) fn may_hide_text(self) -> bool {
        match self {
            Self::TooLarge | Self::Missing | Self::Corrupt => true,
            Self::Binary
            | Self::BinarySource
            | Self::Symlink
            | Self::Submodule
            | Self::LfsPointer
            | Self::NoDefinitions
            | Self::SomeDefinitions => false,
        }
    }

    /// An explanation for users.
    pub fn explain(self) -> &'static str {
        match self {
            Self::Binary => "binary content",
            Self::BinarySource => {
                "binary content in a file whose name indicates text (encrypted, or damaged?)"
            }
            Self::TooLarge => "larger than the limit for one file",
            Self::Symlink => "a symbolic link; its target is not followed",
            Self::Submodule => "a submodule; add its repository to search it",
            Self::LfsPointer => "a Git LFS pointer; the content is not in the repository",
            Self::Missing => {
                "the object is missing (shallow or partial clone, or unreadable file of a folder?)"
            }
            Self::Corrupt => "the object cannot be read; check the mirror",
            Self::NoDefinitions => {
                "too large or too complex to find its definitions; its text can be searched"
            }
            Self::SomeDefinitions => {
                "more definitions than the limit for one file; its text can be searched"
            }
        }
    }
}

/// Why a content could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The source does not have the object.
    #[error("the object is missing")]
    Missing,
    /// The object exists but is damaged.
    #[error("the object is damaged: {0}")]
    Corrupt(String),
    /// The object is larger than the limit.
    #[error("the object has {0} bytes, more than the limit")]
    TooLarge(u64),
    /// The source failed. Indexing stops and commits nothing.
    #[error("the source of contents failed: {0}")]
    Failed(String),
}

/// Reads contents. Each worker thread has one.
pub trait ContentReader: Send {
    /// Replaces `into` with the bytes of `id`.
    ///
    /// # Errors
    /// [`ReadError::Failed`] ends the indexing; each other error only leaves out this content.
    fn read(&mut self, id: &ContentId, limit: u64, into: &mut Vec<u8>) -> Result<(), ReadError>;
}

/// Source of contents: a git object database, or anything else with opaque ids.
pub trait ContentSource: Sync {
    /// Returns a reader for one thread.
    ///
    /// # Errors
    /// When the source cannot be opened.
    fn reader(&self) -> Result<Box<dyn ContentReader + '_>, ReadError>;

    /// Position of the content in the source. Contents are read in ascending order of it: for a pack, the offset makes
    /// reading sequential and keeps delta bases in the cache.
    fn locality(&self, id: &ContentId) -> u64 {
        let _ = id;
        0
    }
}
