//! Parses the author, times, parents and message of a commit.

use aeterna_index::commit_subject;
use aeterna_index::encoding::decode_in;
use gix::hash::ObjectId;
use gix::objs::{CommitRef, Kind};

use crate::GitError;
use crate::trees::tree::Trees;

const MAX_MESSAGE_BYTES: usize = 1 << 20;
const MAX_RECENT_NODES: usize = 7_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitSummary {
    pub id: String,
    /// Name and address, such as `Ada Lovelace <ada@example.org>`.
    pub author: String,
    /// Commit time, in seconds since 1970.
    pub seconds: i64,
    pub summary: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitDetails {
    pub about: CommitSummary,
    /// Author time, in seconds since 1970.
    pub authored: i64,
    /// Name and address, formatted like `author`.
    pub committer: String,
    /// The first mebibyte of the message.
    pub message: String,
    pub parents: Vec<String>,
}

#[derive(Clone)]
pub struct Node {
    pub seconds: i64,
    pub parents: Vec<ObjectId>,
}

/// Passes a commit and its bytes to `read`. Returns `None` if the object is missing, damaged or not a commit.
pub(crate) fn with_commit<T>(
    trees: &mut Trees<'_, '_>,
    id: ObjectId,
    read: impl FnOnce(&CommitRef<'_>, &[u8]) -> T,
) -> Result<Option<T>, GitError> {
    let Some((Kind::Commit, bytes)) = trees.object(&id)? else { return Ok(None) };
    Ok(CommitRef::from_bytes(bytes, id.kind()).ok().map(|commit| read(&commit, bytes)))
}

pub fn node(trees: &mut Trees<'_, '_>, id: ObjectId) -> Result<Option<Node>, GitError> {
    if let Some(listed) = trees.listed_commit(&id)? {
        return Ok(Some(listed.node));
    }
    with_commit(trees, id, |commit, _| Node {
        seconds: seconds_of(commit),
        parents: commit.parents().collect(),
    })
}

/// Like [`node`], with a cache. The searches for the bases of successive merges pass mostly the same commits.
pub(crate) fn recent_node(
    trees: &mut Trees<'_, '_>,
    id: ObjectId,
) -> Result<Option<Node>, GitError> {
    if let Some(known) = trees.nodes.get(&id) {
        return Ok(Some(known.clone()));
    }
    let Some(read) = node(trees, id)? else { return Ok(None) };
    trees.nodes.put(id, read.clone());
    if trees.nodes.len() > MAX_RECENT_NODES {
        trees.nodes.pop_lru();
    }
    Ok(Some(read))
}

pub fn details(trees: &mut Trees<'_, '_>, id: ObjectId) -> Result<Option<CommitDetails>, GitError> {
    with_commit(trees, id, |commit, bytes| {
        let mut message = text_of(commit.message, commit, bytes);
        message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
        CommitDetails {
            about: summary_of(id, commit, bytes),
            authored: commit.author().map_or(0, |author| author.seconds()),
            committer: commit.committer().map_or_else(
                |_| String::new(),
                |committer| person(committer.name, committer.email, commit, bytes),
            ),
            message,
            parents: commit.parents().map(|parent| parent.to_string()).collect(),
        }
    })
}

pub(crate) fn summary_of(id: ObjectId, commit: &CommitRef<'_>, bytes: &[u8]) -> CommitSummary {
    // Decoding the whole message would slow down walks of the history.
    let start = commit.message.len() - commit.message.trim_ascii_start().len();
    let end = memchr::memmem::find(&commit.message[start..], b"\n\n");
    let first = &commit.message[..end.map_or(commit.message.len(), |end| start + end)];
    CommitSummary {
        id: id.to_string(),
        author: author_of(commit, bytes),
        seconds: seconds_of(commit),
        summary: commit_subject(&text_of(first, commit, bytes)),
    }
}

pub(crate) fn author_of(commit: &CommitRef<'_>, bytes: &[u8]) -> String {
    let author = commit.author();
    author.map_or_else(|_| String::new(), |one| person(one.name, one.email, commit, bytes))
}

fn person(name: &[u8], address: &[u8], commit: &CommitRef<'_>, bytes: &[u8]) -> String {
    text_of(&[name, b" <", address, b">"].concat(), commit, bytes)
}

fn text_of(part: &[u8], commit: &CommitRef<'_>, bytes: &[u8]) -> String {
    decode_in(part, commit.encoding.map(|label| &**label), bytes)
}

pub(crate) fn seconds_of(commit: &CommitRef<'_>) -> i64 {
    commit.committer().map_or(0, |committer| committer.seconds())
}
