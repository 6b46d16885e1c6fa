//! Reads a commit with its changed lines, for the index of commits.

use std::time::Instant;

use aeterna_index::{ContentId, FileDiff, FileStatus, NewCommit, OmitReason};
use gix::diff::blob::Algorithm;
use gix::hash::ObjectId;

use super::commit::details;
use crate::GitError;
use crate::trees::changes::{Change, changed_files};
use crate::trees::encodings::DiffEncodings;
use crate::trees::line_diff::hunks;
use crate::trees::patch::{COMPARISON_DEADLINE, Patch, text};
use crate::trees::remerge::{Changes, Text, resolution};
use crate::trees::renames::find_renames;
use crate::trees::tree::{Trees, unreadable};

/// Limits on the size of a commit's changed lines: per vendored or generated file, and in total.
const DERIVED_FILE_BYTES: usize = 32 << 10;
const COMMIT_BYTES: usize = 16 << 20;
/// Endings of the paths of lock files. People search them for the versions of dependencies, so only the limits of
/// whole files and commits apply.
const LOCK_FILES: [&str; 10] = [
    ".lock",
    ".lockfile",
    "-lock.json",
    ".lock.json",
    "-lock.yaml",
    ".lock.hcl",
    "npm-shrinkwrap.json",
    "go.sum",
    "Package.resolved",
    "Manifest.toml",
];

/// Returns the commit and its size. The changes of a merge are those that were made while it was resolved.
pub fn read_commit(
    trees: &mut Trees<'_, '_>,
    id: ObjectId,
) -> Result<(NewCommit, usize), GitError> {
    let (commit, parents) = without_changes(trees, id)?;
    let (files, bytes) = changes_of(trees, id, &parents, commit.message.len())?;
    Ok((NewCommit { files, ..commit }, bytes))
}

/// Returns the commit and its parents.
pub(crate) fn without_changes(
    trees: &mut Trees<'_, '_>,
    id: ObjectId,
) -> Result<(NewCommit, Vec<ObjectId>), GitError> {
    let lost = || unreadable(&id, "it is missing or damaged");
    let commit = details(trees, id)?.ok_or_else(lost)?;
    let parents = commit.parents.iter().map(|parent| ObjectId::from_hex(parent.as_bytes()));
    let parents: Vec<ObjectId> = parents.collect::<Result<_, _>>().map_err(|_| lost())?;
    let commit = NewCommit {
        id: ContentId::from_bytes(id.as_bytes()).ok_or_else(lost)?,
        author: commit.about.author,
        authored: commit.authored,
        committer: commit.committer,
        committed: commit.about.seconds,
        message: commit.message,
        files: Vec::new(),
    };
    Ok((commit, parents))
}

/// Returns the changes of a commit, and its size. `bytes` is the size of its message.
pub(crate) fn changes_of(
    trees: &mut Trees<'_, '_>,
    id: ObjectId,
    parents: &[ObjectId],
    mut bytes: usize,
) -> Result<(Vec<FileDiff>, usize), GitError> {
    let tree = trees.tree_of(&id)?;
    let mut encodings = DiffEncodings::new(None, tree);
    let mut changes = match parents {
        [] | [_] => {
            let old = parents.first().map(|parent| trees.tree_of(parent)).transpose()?;
            encodings = DiffEncodings::new(old, tree);
            let (files, is_complete) = changed_files(trees, old, tree)?;
            Changes { files, is_complete, ..Changes::default() }
        }
        [first, others @ ..] => resolution(trees, tree, *first, others)?,
    };
    find_renames(trees, &mut changes.files)?;
    let mut files = Vec::new();
    for change in &changes.files {
        let merged = change.old.as_ref().and_then(|old| changes.merged.remove(&old.path));
        let file = file_diff(trees, &mut encodings, change, merged, bytes < COMMIT_BYTES)?;
        bytes += file.bytes() + change.path().len();
        // A change without lines does not store its former path, which must still be found.
        if let (Some(old), Some(_), Some(reason)) =
            (&change.old, change.similarity, file.omission())
        {
            files.push(FileDiff::omitted(&old.path, FileStatus::Deleted, reason));
        }
        files.push(file);
    }
    // A change with an empty path is a placeholder for the files that are not listed.
    if !changes.is_complete {
        files.push(FileDiff::omitted(b"", FileStatus::Modified, OmitReason::Missing));
    }
    Ok((files, bytes))
}

/// `merged` replaces the old text.
fn file_diff(
    trees: &mut Trees<'_, '_>,
    encodings: &mut DiffEncodings,
    change: &Change,
    merged: Option<Text>,
    has_room: bool,
) -> Result<FileDiff, GitError> {
    let old = change.old.as_ref();
    let new = change.new.as_ref();
    let path = change.path();
    let (status, old_path) = match (old, new) {
        (None, _) => (FileStatus::Added, &[][..]),
        (_, None) => (FileStatus::Deleted, &[][..]),
        (Some(old), _) if change.similarity.is_some() => (FileStatus::Renamed, &old.path[..]),
        _ => (FileStatus::Modified, &[][..]),
    };
    let omitted = |reason| Ok(FileDiff::omitted(path, status, reason));
    if merged.is_none() && old.map(|side| side.id) == new.map(|side| side.id) {
        return Ok(FileDiff::new(old_path, path, status, "", "", &[]));
    }
    if !has_room {
        return omitted(OmitReason::TooLarge);
    }
    let old = merged.map_or_else(|| text(trees, &mut encodings.old, old), Ok)?;
    if old == Err(Patch::Binary) {
        return omitted(OmitReason::Binary);
    }
    let (old, new) = match (old, text(trees, &mut encodings.new, new)?) {
        (Ok(old), Ok(new)) => (old, new),
        (_, Err(Patch::Binary)) => return omitted(OmitReason::Binary),
        (Err(Patch::TooLarge), _) | (_, Err(Patch::TooLarge)) => {
            return omitted(OmitReason::TooLarge);
        }
        _ => return omitted(OmitReason::Missing),
    };
    let until = Instant::now() + COMPARISON_DEADLINE;
    // `git log -G` uses this algorithm by default.
    let Some(hunks) = hunks(Algorithm::Myers, old.as_bytes(), new.as_bytes(), until) else {
        return omitted(OmitReason::TooLarge);
    };
    let hunks: Vec<_> = hunks.into_iter().map(|hunk| (hunk.before, hunk.after)).collect();
    let mut file = FileDiff::new(old_path, path, status, &old, &new, &hunks);
    let is_lock_file = LOCK_FILES.iter().any(|end| path.ends_with(end.as_bytes()));
    if file.is_derived() && !is_lock_file && file.bytes() > DERIVED_FILE_BYTES {
        file.omit_lines();
    }
    Ok(file)
}
