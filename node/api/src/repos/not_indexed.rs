//! The files and changes that are not in the index.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{bytes_of, encode_cursor};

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
        let last = if more { self.files.last() } else { None };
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
