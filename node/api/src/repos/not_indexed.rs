//! The files and changes that are not in the index.

use aeterna_index::{OmitReason, OmittedChange};
use aeterna_repo as repo;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{bytes_of, encode_cursor, text_of};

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
