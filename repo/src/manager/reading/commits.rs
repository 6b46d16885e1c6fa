//! Reads single commits, commit logs and diffs.

use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use gix::hash::ObjectId;

use super::browse::{HISTORY_CACHE_BYTES, tree_entry, unreadable};
use super::revisions::{Revisions, unknown};
use crate::git::{
    CommitDetails, CommitLog, DiffEncodings, Patch, PathDiff, Side, Trees, commit_log, details,
    node, patch, path_diff, path_log,
};
use crate::manager::model::types::TreeEntry;
use crate::manager::requests::operations::Operations;
use crate::{ManagerError, blocking};

const LOG_DEADLINE: Duration = Duration::from_secs(15);
/// A page of a diff ends as soon as one of these limits is reached.
const PAGE_DEADLINE: Duration = Duration::from_secs(5);
const PAGE_TEXT_BYTES: usize = 4 << 20;
const PAGE_LINES: usize = 5_000;

/// Selects a page of the commits or files between two revisions.
#[derive(Clone, Debug, Default)]
pub struct Comparison {
    /// The newer revision; `None` means the default branch.
    pub revision: Option<String>,
    pub base: Option<String>,
    /// The file or folder whose commits or changes are wanted; empty for the whole repository.
    pub path: Vec<u8>,
    pub offset: usize,
    pub limit: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diff {
    pub commit: String,
    /// `None` for a commit without parents.
    pub base: Option<String>,
    /// One page of the files, sorted by path.
    pub files: Vec<ChangedFile>,
    /// Number of files on all pages.
    pub file_count: usize,
    /// Whether the list is incomplete, because there are too many files or a folder is damaged.
    pub lacks_files: bool,
    /// Whether renamed files may be listed as deleted and added, because of a limit.
    pub lacks_renames: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedFile {
    /// `None` for an added file.
    pub old: Option<TreeEntry>,
    /// `None` for a deleted file.
    pub new: Option<TreeEntry>,
    /// Similarity of a renamed file to its old version, in percent.
    pub similarity: Option<u8>,
    pub patch: Option<Patch>,
}

#[boxed]
impl Operations<'_> {
    /// Reads the commit of a revision. See [`Self::file`] for the syntax of revisions.
    pub async fn commit(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
    ) -> Result<CommitDetails, ManagerError> {
        let reading = self.prepare_read(id, revision, b"").await?;
        blocking::run("commit", move || {
            reading.with_trees(1, |trees, revisions, at| {
                let found = details(trees, at.commit)?;
                let mut found = found.ok_or_else(|| {
                    unreadable(&at.commit.to_string(), "it is missing or damaged")
                })?;
                revisions.apply_mailmap(trees, [&mut found.about.author, &mut found.committer])?;
                Ok(found)
            })
        })
        .await
    }

    /// Lists the commits of a revision that are not in the history of the base, newest first.
    pub async fn commit_log(
        &self,
        id: RepositoryId,
        wanted: Comparison,
    ) -> Result<CommitLog, ManagerError> {
        let reading = self.prepare_read(id, wanted.revision.as_deref(), &wanted.path).await?;
        blocking::run("commits", move || {
            reading.with_trees(HISTORY_CACHE_BYTES, |trees, revisions, at| {
                let base = base_of(&wanted, revisions)?;
                let until = Instant::now() + LOG_DEADLINE;
                let Comparison { offset, limit, .. } = wanted;
                let log = match reading.path.as_slice() {
                    [] => commit_log(trees, at.commit, base, offset, limit, until)?,
                    path => path_log(trees, at.commit, base, path, offset, limit, until)?,
                };
                let mut log = log.ok_or(ManagerError::TooManyCommits)?;
                if log.commits.is_empty() && wanted.offset == 0 {
                    reading.require_path(trees, &at, base)?;
                }
                revisions
                    .apply_mailmap(trees, log.commits.iter_mut().map(|one| &mut one.author))?;
                Ok(log)
            })
        })
        .await
    }

    /// Lists the files that differ between a revision and the base, by default its first parent.
    /// With patches, a page may have fewer files than the limit.
    pub async fn diff(
        &self,
        id: RepositoryId,
        wanted: Comparison,
        with_patches: bool,
    ) -> Result<Diff, ManagerError> {
        let reading = self.prepare_read(id, wanted.revision.as_deref(), &wanted.path).await?;
        let diff = blocking::run("diff", move || {
            reading.with_trees(HISTORY_CACHE_BYTES, |trees, revisions, at| {
                let base = match base_of(&wanted, revisions)? {
                    Some(base) => Some(base),
                    None => first_parent(trees, revisions, at.commit)?,
                };
                let diff = diff(trees, at.commit, base, &reading.path, &wanted, with_patches)?;
                if diff.file_count == 0 {
                    reading.require_path(trees, &at, base)?;
                }
                Ok(diff)
            })
        })
        .await?;
        self.manager.inner.usage.read(self.tenant, id);
        Ok(diff)
    }
}

fn base_of(
    wanted: &Comparison,
    revisions: &Revisions<'_>,
) -> Result<Option<ObjectId>, ManagerError> {
    let base = wanted.base.as_deref().map(|base| revisions.resolve(Some(base)));
    Ok(base.transpose()?.map(|base| base.commit))
}

/// Fails if the mirror lacks the parent, as at the end of a shallow clone.
fn first_parent(
    trees: &mut Trees<'_, '_>,
    revisions: &Revisions<'_>,
    commit: ObjectId,
) -> Result<Option<ObjectId>, ManagerError> {
    match node(trees, commit)?.and_then(|node| node.parents.first().copied()) {
        Some(parent) if !revisions.objects.has(&parent) => {
            Err(unknown(revisions.repository, &parent.to_string()))
        }
        parent => Ok(parent),
    }
}

fn diff(
    trees: &mut Trees<'_, '_>,
    commit: ObjectId,
    base: Option<ObjectId>,
    path: &[u8],
    wanted: &Comparison,
    with_patches: bool,
) -> Result<Diff, ManagerError> {
    let old = base.map(|base| trees.tree_of(&base)).transpose()?;
    let new = trees.tree_of(&commit)?;
    let PathDiff { changes, has_all_files, has_all_renames } = path_diff(trees, old, new, path)?;
    let file_count = changes.len();
    let mut encodings = DiffEncodings::new(old, new);
    let until = Instant::now() + PAGE_DEADLINE;
    let mut files = Vec::new();
    let mut bytes = 0;
    let mut lines = 0;
    for change in changes.into_iter().skip(wanted.offset).take(wanted.limit) {
        let patch = with_patches.then(|| patch(trees, &mut encodings, &change)).transpose()?;
        if let Some(Patch::Text { old, new, hunks }) = &patch {
            bytes += old.len() + new.len();
            lines += hunks.iter().map(|hunk| hunk.lines.len()).sum::<usize>();
        }
        let mut entry = |side: Side| tree_entry(trees, side.path, side.kind, side.id);
        let old = change.old.map(&mut entry);
        let new = change.new.map(&mut entry);
        files.push(ChangedFile { old, new, similarity: change.similarity, patch });
        if bytes >= PAGE_TEXT_BYTES || lines >= PAGE_LINES || Instant::now() >= until {
            break;
        }
    }
    Ok(Diff {
        commit: commit.to_string(),
        base: base.map(|base| base.to_string()),
        files,
        file_count,
        lacks_files: !has_all_files,
        lacks_renames: !has_all_renames,
    })
}
