//! The commits that a file comes from.

use aeterna_repo::git::{Blame, CommitSummary, FileLog};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use utoipa::ToSchema;

use super::time_of;

/// A commit.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Commit {
    /// Its id.
    pub id: String,
    /// Who wrote it, such as `Ada Lovelace <ada@example.org>`.
    pub author: String,
    /// When it was committed.
    pub committed_at: String,
    /// The first line of its message.
    pub summary: String,
}

impl From<CommitSummary> for Commit {
    fn from(commit: CommitSummary) -> Self {
        let time = OffsetDateTime::from_unix_timestamp(commit.seconds);
        Self {
            id: commit.id,
            author: commit.author,
            // A commit can name a year that no calendar has.
            committed_at: time_of(time.unwrap_or(OffsetDateTime::UNIX_EPOCH)),
            summary: commit.summary,
        }
    }
}

/// Commits that changed a file or folder.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct FileHistory {
    /// The commits, the newest first.
    pub commits: Vec<Commit>,
    /// Cursor of the next page; null on the last one.
    pub next_cursor: Option<String>,
    /// Whether the server lacks older commits, as in a shallow clone.
    pub cut_off: bool,
}

impl From<FileLog> for FileHistory {
    fn from(log: FileLog) -> Self {
        Self {
            next_cursor: (!log.next.is_empty()).then(|| log.next.join(".")),
            cut_off: log.is_cut_off,
            commits: log.commits.into_iter().map(Commit::from).collect(),
        }
    }
}

/// Consecutive lines from one commit.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct BlamedLines {
    /// Number of the first line, from 1.
    pub first: u32,
    /// Number of the last line.
    pub last: u32,
    /// Id of the commit; null where it was not found in time, or the server does not have it.
    pub commit: Option<String>,
}

/// The commits that the lines of a file are from.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct FileBlame {
    /// The lines, from the first to the last.
    pub lines: Vec<BlamedLines>,
    /// The commits, each once.
    pub commits: Vec<Commit>,
}

impl From<Blame> for FileBlame {
    fn from(blame: Blame) -> Self {
        let lines = blame.lines.into_iter().map(|(range, commit)| BlamedLines {
            first: range.start + 1,
            last: range.end,
            commit: commit.and_then(|at| blame.commits.get(at)).map(|commit| commit.id.clone()),
        });
        let lines = lines.collect();
        Self { lines, commits: blame.commits.into_iter().map(Commit::from).collect() }
    }
}
