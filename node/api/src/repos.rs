//! Repositories, their events and their files.

use aeterna_index::{OmitReason, OmittedChange, encoding};
use aeterna_repo as repo;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{bytes_of, encode_cursor, text_of, time_of};

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AddRequest {
    /// `https://`, `ssh://`, `file://` or an absolute path.
    pub url: String,
    /// `owner/name`; taken from the URL when missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Globs of the branches and tags (`tags/…`) to index; the default branch when empty. `!` before a glob
    /// excludes what it matches; exclusions alone index all other branches.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub branches: Vec<String>,
    /// Patterns of paths to leave out of the index, as in `.gitignore`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude_paths: Vec<String>,
}

/// Changes of a repository; missing fields stay unchanged.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ChangeRequest {
    /// `owner/name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Globs of the branches and tags to index, as in the request that adds a repository; the default branch when empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branches: Option<Vec<String>>,
    /// Patterns of paths to leave out of the index, replacing the previous ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exclude_paths: Option<Vec<String>>,
}

impl AddRequest {
    /// Returns the change that applies this request to an earlier addition that failed. Excluded paths stay unless the
    /// request names others.
    #[doc(hidden)]
    pub fn correction_of(&self, earlier: &Repository) -> Option<ChangeRequest> {
        let has_failed = earlier.state == "error"
            && earlier.indexed_at.is_none()
            && earlier.revisions.is_empty();
        let name = self.name.clone().filter(|name| *name != earlier.name);
        let branches = Some(self.branches.clone()).filter(|globs| *globs != earlier.branches);
        let exclude_paths = Some(self.exclude_paths.clone())
            .filter(|paths| !paths.is_empty() && *paths != earlier.exclude_paths);
        let differs = name.is_some() || branches.is_some() || exclude_paths.is_some();
        (has_failed && differs).then_some(ChangeRequest { name, branches, exclude_paths })
    }
}

/// A repository and the state of its index.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Repository {
    /// Stays the same when the repository is renamed.
    pub id: String,
    /// `owner/name`.
    pub name: String,
    /// URL of the remote, without any password.
    pub url: String,
    /// Globs of the branches and tags to index; empty means the default branch.
    pub branches: Vec<String>,
    /// Patterns of paths that are left out of the index, without those of a connection or `.sourcegraph/ignore`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exclude_paths: Vec<String>,
    /// `requested`, `pending`, `approved`, `cloning`, `indexing`, `ready`, `error`, `archiving`, `archived`,
    /// `restoring` or `rejected`.
    pub state: String,
    /// Progress of the running job.
    pub progress: Option<Progress>,
    /// Indexed branches and tags, the default branch first.
    pub revisions: Vec<Revision>,
    /// Name of the default branch.
    pub default_branch: Option<String>,
    /// Whether definitions can be searched yet: `pending` or `ready`. Text becomes searchable
    /// earlier.
    pub symbols: String,
    /// Whether the data for `author:` and `updated:` is complete: `pending` or `ready`.
    pub last_changes: String,
    /// Number of the shard that holds the repository.
    pub shard: u32,
    /// The parts of a repository that is too large for one shard.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<Part>,
    /// Number of failed attempts of the current job.
    pub attempts: u32,
    /// Why the last attempt failed.
    pub last_error: Option<String>,
    /// Stable code of the last error.
    pub last_error_code: Option<String>,
    /// When the next attempt starts.
    pub next_attempt_at: Option<String>,
    /// Number of repositories ahead of this one in the queue.
    pub queue_position: Option<u32>,
    /// SPDX identifier of the licence, if one was detected.
    pub license: Option<String>,
    /// Topics from the forge, in lower case.
    #[serde(default)]
    pub topics: Vec<String>,
    /// The description from the forge.
    #[serde(default)]
    pub description: Option<String>,
    pub fork: bool,
    /// Whether the repository is marked as archived on its forge. Unrelated to `archive`.
    pub archived: bool,
    /// Whether anyone may read the repository at its remote.
    pub public: bool,
    pub created_at: String,
    /// When this record was last changed; not the time of the last commit.
    pub updated_at: String,
    /// When the last sync finished indexing; null before the first.
    pub indexed_at: Option<String>,
    /// Size of the git mirror on disk, in bytes.
    pub size_bytes: u64,
    /// Number of documents in all indexed revisions.
    pub document_count: u64,
    /// The git bundle in cold storage; only while the repository is archived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<Archive>,
    /// Whether the repository is exempt from automatic archiving when unused.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pinned: bool,
}

/// An archived repository in cold storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Archive {
    /// Object key of the git bundle; null if the repository has no commits.
    pub key: Option<String>,
    /// Size of the bundle, in bytes.
    pub size_bytes: u64,
    pub archived_at: String,
}

impl Repository {
    pub fn kept(repository: repo::Repository, keeping: Option<&repo::catalog::Keeping>) -> Self {
        let stage = keeping.map(|keeping| keeping.stage(repository.state));
        let mut shown = Self::from(repository);
        let Some((keeping, stage)) = keeping.zip(stage) else { return shown };
        shown.state = stage.as_str().to_owned();
        shown.pinned = keeping.is_pinned;
        let archive = keeping.archive.as_ref().filter(|_| stage == repo::Stage::Archived);
        shown.archive = archive.map(Archive::of);
        shown
    }
}

impl Archive {
    fn of(archive: &repo::catalog::Archive) -> Self {
        Self {
            key: archive.bundle.clone(),
            size_bytes: archive.bytes,
            archived_at: time_of(archive.since),
        }
    }
}

/// A repository, the state of its index, and its archived history.
#[doc(hidden)]
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RepositoryReport {
    #[serde(flatten)]
    pub repository: Repository,
    /// The git bundle in cold storage; only while the history is archived and the text is still searched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history_archive: Option<Archive>,
}

impl RepositoryReport {
    pub fn new(repository: Repository, archive: Option<&repo::catalog::Archive>) -> Self {
        let history_archive = archive.filter(|archive| archive.keeps_text()).map(Archive::of);
        Self { repository, history_archive }
    }

    /// Returns the archive of the whole repository or of its history.
    pub fn any_archive(&self) -> Option<&Archive> {
        self.archive.as_ref().or(self.history_archive.as_ref())
    }
}

impl std::ops::Deref for RepositoryReport {
    type Target = Repository;

    fn deref(&self) -> &Repository {
        &self.repository
    }
}

/// A page of repositories, by name.
#[doc(hidden)]
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = RepositoryList)]
pub struct RepositoryReports {
    pub repositories: Vec<RepositoryReport>,
    /// Cursor of the next page; null on the last one.
    pub next_cursor: Option<String>,
}

/// A part of a repository, in a shard of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Part {
    pub shard: u32,
    /// State of the part, with the same values as `state` of a repository.
    pub state: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Progress {
    pub phase: Phase,
    /// Units of work done; objects, revisions or file contents, depending on the phase.
    pub done: u64,
    /// Total number of units, if known.
    pub total: Option<u64>,
    /// Bytes received or read.
    pub bytes: u64,
    /// 0 to 100, where `total` is known.
    pub percent: Option<f32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Receiving objects.
    Fetching,
    /// Checking and indexing received objects.
    Resolving,
    /// Listing trees.
    Listing,
    /// Reading contents into the index.
    Indexing,
}

/// An indexed branch or tag.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Revision {
    /// The name to use with `rev:` in a query.
    pub name: String,
    /// Id of the indexed commit.
    pub commit: String,
}

/// A page of repositories, by name.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct RepositoryList {
    pub repositories: Vec<Repository>,
    /// Cursor of the next page; null on the last one.
    pub next_cursor: Option<String>,
}

/// Events of a repository, newest first.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct EventList {
    /// The newest events, up to `limit`.
    pub events: Vec<Event>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Event {
    pub at: String,
    /// Machine-readable kind of the event.
    pub kind: String,
    /// Human-readable description.
    pub message: String,
}

/// Changes of a repository's state, newest first.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct TransitionList {
    /// The newest changes, up to `limit`.
    pub transitions: Vec<Transition>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Transition {
    pub at: String,
    pub from: String,
    pub to: String,
    /// The principal who caused the change; null for the server itself.
    pub principal: Option<String>,
    pub reason: String,
}

impl From<repo::catalog::Transition> for Transition {
    fn from(one: repo::catalog::Transition) -> Self {
        Self {
            at: time_of(one.at),
            from: one.from.as_str().to_owned(),
            to: one.to.as_str().to_owned(),
            principal: one.principal,
            reason: one.reason,
        }
    }
}

/// A page of files whose content or definitions are not in the index, by path.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct NotIndexedList {
    /// The files on this page.
    pub files: Vec<NotIndexedFile>,
    /// Cursor of the next page; null on the last one.
    pub next_cursor: Option<String>,
}

impl NotIndexedList {
    /// Builds a page. An extra file beyond `limit` indicates that another page follows.
    pub fn of(mut files: Vec<repo::NotIndexed>, limit: usize) -> Self {
        let more = files.len() > limit;
        files.truncate(limit);
        let next_cursor = files.last().filter(|_| more).map(|last| encode_cursor(&last.path));
        Self { files: files.into_iter().map(NotIndexedFile::from).collect(), next_cursor }
    }

    /// Like [`NotIndexedList::of`], for changes in the history.
    pub fn of_changes(mut changes: Vec<OmittedChange>, limit: usize) -> Self {
        let more = changes.len() > limit;
        changes.truncate(limit);
        let next_cursor = changes.last().filter(|_| more).map(|last| encode_cursor(&last.position));
        let file = |OmittedChange { commit, path, reason, .. }| {
            let mut file =
                NotIndexedFile::from(repo::NotIndexed { path, reason, revisions: vec![commit] });
            if reason == OmitReason::TooLarge {
                "the change exceeds a size limit of the history".clone_into(&mut file.message);
            }
            file
        };
        Self { files: changes.into_iter().map(file).collect(), next_cursor }
    }

    /// Like [`NotIndexedList::of`], for excluded files.
    pub fn of_excluded(mut files: Vec<repo::manager::ExcludedFile>, limit: usize) -> Self {
        let more = files.len() > limit;
        files.truncate(limit);
        let next_cursor = files.last().filter(|_| more).map(|last| encode_cursor(&last.path));
        let file = |file: repo::manager::ExcludedFile| {
            let (path, path_base64) = text_of(file.path);
            let reason = "excluded".to_owned();
            let message = "excluded by a pattern or by .sourcegraph/ignore".to_owned();
            NotIndexedFile { path, path_base64, reason, message, revisions: file.revisions }
        };
        Self { files: files.into_iter().map(file).collect(), next_cursor }
    }

    /// Merges the pages of a repository's parts into one page, ordered by path.
    pub fn united(mut self, others: Vec<Self>, limit: usize) -> Self {
        let mut more = self.next_cursor.is_some();
        for other in others {
            more |= other.next_cursor.is_some();
            self.files.extend(other.files);
        }
        self.files.sort_by_cached_key(NotIndexedFile::path_bytes);
        more |= self.files.len() > limit;
        self.files.truncate(limit);
        let last = self.files.last().filter(|_| more);
        self.next_cursor = last.map(|last| encode_cursor(&last.path_bytes()));
        self
    }
}

impl NotIndexedFile {
    fn path_bytes(&self) -> Vec<u8> {
        bytes_of(&self.path, self.path_base64.as_deref())
    }
}

/// A file whose content or definitions are not in the index.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct NotIndexedFile {
    /// Path from the repository's root.
    pub path: String,
    /// The path's bytes in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path_base64: Option<String>,
    /// Machine-readable reason.
    pub reason: String,
    /// Human-readable reason.
    pub message: String,
    /// The revisions that contain the file; with `history=true`, the commit that changed the file.
    pub revisions: Vec<String>,
}

/// The content and metadata of a file at a revision.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct File {
    /// Path from the repository's root.
    pub path: String,
    /// The path's bytes in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path_base64: Option<String>,
    /// Revision that was read.
    pub revision: String,
    /// Id of the commit that `revision` points to.
    pub commit: String,
    /// Git object id.
    pub object: String,
    /// `file`, `executable` or `symlink` (the content is the link's target).
    pub kind: String,
    /// Size of the file, in bytes.
    pub size_bytes: u64,
    /// The content; undecodable bytes are replaced by U+FFFD.
    pub content: String,
    /// The exact bytes in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content_base64: Option<String>,
    /// The content's encoding, such as `windows-1252`, if it was decoded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    /// The file's owners, by the `CODEOWNERS` of the default branch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub owners: Vec<String>,
}

/// The listing of a folder at a revision.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Tree {
    /// Folders first, then by name.
    pub entries: Vec<TreeEntry>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct TreeEntry {
    /// The last component of `path`.
    pub name: String,
    /// Path from the repository's root.
    pub path: String,
    /// The path's bytes in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path_base64: Option<String>,
    /// `folder`, `file`, `executable`, `symlink` or `submodule`.
    pub kind: String,
    /// Git object id.
    pub object: String,
    /// Size of a file or symbolic link in bytes; null if the server lacks its object.
    pub size_bytes: Option<u64>,
}

fn readiness(of: repo::Readiness) -> String {
    let word = match of {
        repo::Readiness::Pending => "pending",
        repo::Readiness::Ready => "ready",
    };
    word.to_owned()
}

impl From<repo::Repository> for Repository {
    fn from(repository: repo::Repository) -> Self {
        Self {
            id: repository.id.to_string(),
            name: repository.name,
            url: repository.url,
            branches: repository.branches,
            exclude_paths: Vec::new(),
            state: repository.state.as_str().to_owned(),
            progress: repository.progress.map(Progress::from),
            revisions: repository
                .revisions
                .into_iter()
                .map(|revision| Revision { name: revision.name, commit: revision.commit })
                .collect(),
            default_branch: repository.default_branch,
            symbols: readiness(repository.symbols),
            last_changes: readiness(repository.last_changes),
            shard: repository.shard,
            parts: repository.parts.iter().map(Part::from).collect(),
            attempts: repository.attempts,
            last_error: repository.last_error,
            last_error_code: repository.last_error_code,
            next_attempt_at: repository.next_attempt_at.map(time_of),
            queue_position: repository.queue_position,
            license: repository.license,
            topics: repository.topics,
            description: Some(repository.description).filter(|text| !text.is_empty()),
            fork: repository.fork,
            archived: repository.archived,
            public: repository.public,
            created_at: time_of(repository.created_at),
            updated_at: time_of(repository.updated_at),
            indexed_at: repository.indexed_at.map(time_of),
            size_bytes: repository.size_bytes,
            document_count: repository.document_count,
            archive: None,
            pinned: false,
        }
    }
}

impl From<&repo::PartOfRepository> for Part {
    fn from(part: &repo::PartOfRepository) -> Self {
        Self { shard: part.shard, state: part.state.as_str().to_owned() }
    }
}

impl From<repo::Progress> for Progress {
    fn from(progress: repo::Progress) -> Self {
        Self {
            phase: match progress.phase {
                repo::Phase::Fetching => Phase::Fetching,
                repo::Phase::Resolving => Phase::Resolving,
                repo::Phase::Listing => Phase::Listing,
                repo::Phase::Indexing => Phase::Indexing,
            },
            done: progress.done,
            total: progress.total,
            bytes: progress.bytes,
            percent: progress.percent,
        }
    }
}

impl Phase {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Fetching => "fetching",
            Self::Resolving => "resolving",
            Self::Listing => "listing",
            Self::Indexing => "indexing",
        }
    }
}

impl From<repo::Event> for Event {
    fn from(event: repo::Event) -> Self {
        Self { at: time_of(event.at), kind: event.kind.as_str().to_owned(), message: event.message }
    }
}

impl From<repo::NotIndexed> for NotIndexedFile {
    fn from(file: repo::NotIndexed) -> Self {
        let (path, path_base64) = text_of(file.path);
        let reason = serde_json::to_value(file.reason)
            .ok()
            .and_then(|value| value.as_str().map(str::to_owned))
            .unwrap_or_default();
        Self {
            path,
            path_base64,
            reason,
            message: file.reason.explain().to_owned(),
            revisions: file.revisions,
        }
    }
}

impl From<repo::FileContent> for File {
    fn from(file: repo::FileContent) -> Self {
        let (path, path_base64) = text_of(file.path);
        let size_bytes = file.content.len() as u64;
        let (content, content_base64, encoding) = match encoding::decode(&file.content, None) {
            Some((text, encoding)) => {
                (text, Some(STANDARD.encode(&file.content)), Some(encoding.to_string()))
            }
            None => {
                let (text, exact) = text_of(file.content);
                (text, exact, None)
            }
        };
        Self {
            path,
            path_base64,
            revision: file.revision,
            commit: file.commit,
            object: file.object,
            kind: kind_word(file.kind).to_owned(),
            size_bytes,
            content,
            content_base64,
            encoding,
            owners: Vec::new(),
        }
    }
}

impl From<repo::TreeEntry> for TreeEntry {
    fn from(entry: repo::TreeEntry) -> Self {
        let (path, path_base64) = text_of(entry.path);
        Self {
            name: String::from_utf8_lossy(&entry.name).into_owned(),
            path,
            path_base64,
            kind: kind_word(entry.kind).to_owned(),
            object: entry.object,
            size_bytes: entry.size,
        }
    }
}

fn kind_word(kind: repo::TreeKind) -> &'static str {
    match kind {
        repo::TreeKind::Folder => "folder",
        repo::TreeKind::File => "file",
        repo::TreeKind::Executable => "executable",
        repo::TreeKind::Symlink => "symlink",
        repo::TreeKind::Submodule => "submodule",
    }
}
