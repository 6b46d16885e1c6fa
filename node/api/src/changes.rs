//! The fields that only results of `type:diff` and `type:commit` have.

use aeterna_index::search::{FoundChange, FoundHunk, FoundLine};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::history::commit_time;
use super::search::Span;

/// The commit of a result of type `diff` or `commit`. Its id is the result's `commit`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// Author of the commit, such as `Ada Lovelace <ada@example.org>`.
    pub author: String,
    /// Git's author date: when the change was first made.
    pub authored_at: String,
    /// Name and e-mail address of the committer.
    pub committer: String,
    /// Git's committer date. Results are sorted by this time, newest first.
    pub committed_at: String,
    /// The first paragraph of the commit message, as one line.
    pub subject: String,
    /// The first 16 KiB of the commit message, if it has more than the subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// What happened to the file, for `diff`: `added`, `deleted`, `modified` or `renamed`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// The former path of a renamed file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_path: Option<String>,
}

/// Adjacent changed lines, without unchanged ones, as in `git diff --unified=0`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct MatchedHunk {
    /// 1-based number of the first removed line in the parent commit, or of the preceding line if the hunk removes
    /// nothing.
    pub old_start: u32,
    pub old_lines: u32,
    /// 1-based number of the first added line in the commit, or of the preceding line if the hunk adds nothing.
    pub new_start: u32,
    pub new_lines: u32,
    /// The removed lines, then the added ones. A long hunk has only the matching lines and their context.
    pub lines: Vec<ChangedLine>,
}

/// A line that a commit added or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChangedLine {
    pub kind: LineChange,
    /// 1-based line number: in the commit for an added line, in the parent for a removed line.
    pub line: u32,
    /// The line without its line feed; undecodable bytes are replaced by U+FFFD.
    pub content: String,
    /// Matched bytes of `content`, ascending.
    pub ranges: Vec<Span>,
    /// Whether a long line was cut around its match.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LineChange {
    Added,
    Removed,
}

impl From<FoundChange> for Change {
    fn from(change: FoundChange) -> Self {
        Self {
            author: change.author,
            authored_at: commit_time(change.authored),
            committer: change.committer,
            committed_at: commit_time(change.committed),
            subject: change.subject,
            message: change.message,
            status: change.status.map(|status| status.as_str().to_owned()),
            old_path: change.old_path,
        }
    }
}

impl From<FoundHunk> for MatchedHunk {
    fn from(FoundHunk { old, new, lines, .. }: FoundHunk) -> Self {
        let [(old_start, old_lines), (new_start, new_lines)] = [old, new]
            .map(|lines| (lines.start + u32::from(!lines.is_empty()), lines.len() as u32));
        let lines = lines.into_iter().map(ChangedLine::from).collect();
        Self { old_start, old_lines, new_start, new_lines, lines }
    }
}

impl From<FoundLine> for ChangedLine {
    fn from(line: FoundLine) -> Self {
        Self {
            kind: if line.is_added { LineChange::Added } else { LineChange::Removed },
            line: line.line,
            content: line.text,
            ranges: line.ranges.into_iter().map(Span::from).collect(),
            cut: line.is_cut,
        }
    }
}
