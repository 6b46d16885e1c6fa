//! Reads the files of a repository and their history on behalf of a caller.

use std::ops::Range;

use aeterna_index::{OmittedChange, RepositoryId, StoredSymbol};
use aeterna_macros::boxed;

use super::browse::{ReadRequest, read_file};
use super::copies;
use crate::git::{Blame, FileLog, LastCommits};
use crate::manager::model::types::{FileContent, FolderWithParents, NotIndexed, TreeEntry};
use crate::manager::requests::operations::Operations;
use crate::repository::{Revision, State};
use crate::{ManagerError, blocking};

#[boxed]
impl Operations<'_> {
    /// Lists files whose content or symbols are not in the index, by path, starting after the path `after`.
    pub async fn not_indexed(
        &self,
        id: RepositoryId,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Result<Vec<NotIndexed>, ManagerError> {
        self.existing(id).await?;
        copies::check_current(&self.manager.inner, id).await?;
        let index = self.manager.inner.index.clone();
        blocking::run("not-indexed", move || {
            let files = index.shard_of(id)?.omitted(id, after.as_deref(), limit)?;
            let files = files.into_iter().map(|file| NotIndexed {
                path: file.path,
                reason: file.reason,
                revisions: file.revisions,
            });
            Ok(files.collect())
        })
        .await
    }

    /// Lists file changes whose diffs are missing from the commit index, newest first, starting after the position
    /// `after`.
    pub async fn changes_not_indexed(
        &self,
        id: RepositoryId,
        after: Option<Vec<u8>>,
        limit: usize,
    ) -> Result<Vec<OmittedChange>, ManagerError> {
        self.existing(id).await?;
        copies::check_current(&self.manager.inner, id).await?;
        let index = self.manager.inner.index.clone();
        blocking::run("not-indexed", move || {
            Ok(index.shard_of(id)?.omitted_changes(id, after.as_deref(), limit)?)
        })
        .await
    }

    /// Reads a file. `revision` is an indexed branch or tag, or a tag or commit in the history of
    /// one, and may end in steps such as `~3` and `^2`. Seven digits of a commit id are enough.
    /// `None` means the default branch. While the mirror is being restored, an indexed text is read
    /// from the index, and an executable one has the kind of a plain file.
    pub async fn file(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<FileContent, ManagerError> {
        let reading = self.read_request(id, revision, path).await?;
        let file = read_file(reading).await?;
        self.manager.inner.usage.read(self.tenant, id);
        Ok(file)
    }

    /// Returns the definitions of a file whose content has the id `object`, if the index can give them.
    pub async fn file_symbols(
        &self,
        id: RepositoryId,
        path: Vec<u8>,
        object: String,
    ) -> Result<Option<Vec<StoredSymbol>>, ManagerError> {
        let index = self.manager.inner.index.clone();
        let tenant = self.tenant.to_owned();
        blocking::run("file-symbols", move || {
            let shard = index.shard_of(id)?;
            if shard.repository(id).is_none_or(|info| info.tenant != tenant) {
                return Ok(None);
            }
            Ok(shard.snapshot().file_symbols(id, &path, &object).unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot read the definitions of a file from the index");
                None
            }))
        })
        .await
    }

    /// Returns the owners of a file, by the `CODEOWNERS` of the default branch.
    pub async fn owners(
        &self,
        id: RepositoryId,
        path: Vec<u8>,
    ) -> Result<Vec<String>, ManagerError> {
        let index = self.manager.inner.index.clone();
        let tenant = self.tenant.to_owned();
        blocking::run("owners", move || {
            let shard = index.shard_of(id)?;
            if shard.repository(id).is_some_and(|info| info.tenant == tenant) {
                Ok(shard.snapshot().owners_of(id, &path)?)
            } else {
                Ok(Vec::new())
            }
        })
        .await
    }

    /// Lists at most `limit` commits that changed a file or folder, newest first. The history walk stops after a few
    /// seconds. To continue, join the result's `next` with dots and pass it as `cursor`.
    pub async fn file_log(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
        follows_renames: bool,
        cursor: Option<String>,
        limit: usize,
    ) -> Result<FileLog, ManagerError> {
        let reading = self.prepare_read(id, revision, path).await?;
        blocking::run("history", move || reading.log(follows_renames, cursor.as_deref(), limit))
            .await
    }

    /// Like [`Self::file_log`], for the commits that changed some lines of a file. The lines are counted from 0.
    pub async fn line_log(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
        lines: Range<u32>,
        cursor: Option<String>,
        limit: usize,
    ) -> Result<FileLog, ManagerError> {
        let reading = self.prepare_read(id, revision, path).await?;
        blocking::run("history", move || reading.line_log(lines, cursor.as_deref(), limit)).await
    }

    /// Returns the commit that last changed each line of a file. The history walk stops after a few seconds, so the
    /// result may be partial; the next call then continues it.
    pub async fn blame(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<Blame, ManagerError> {
        let reading = self.prepare_read(id, revision, path).await?;
        blocking::run("blame", move || reading.blame()).await
    }

    /// Lists the entries of a folder, by name. `revision` is as in [`Self::file`]; the empty
    /// path is the root.
    pub async fn tree(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<Vec<TreeEntry>, ManagerError> {
        let reading = self.prepare_read(id, revision, path).await?;
        blocking::run("tree", move || reading.tree()).await
    }

    /// Like [`Self::tree`], and lists the folders above it too.
    pub async fn tree_with_parents(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<FolderWithParents, ManagerError> {
        let reading = self.prepare_read(id, revision, path).await?;
        blocking::run("tree", move || reading.tree_with_parents()).await
    }

    /// Finds the commit that last changed each entry of a folder. The history walk stops after a few seconds, so some
    /// entries may have none.
    pub async fn last_commits(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<LastCommits, ManagerError> {
        let reading = self.prepare_read(id, revision, path).await?;
        blocking::run("history", move || reading.last_commits()).await
    }

    /// Like [`Self::read_request`], and waits for the mirror if it is being restored.
    pub(super) async fn prepare_read(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<ReadRequest, ManagerError> {
        let reading = self.read_request(id, revision, path).await?;
        self.manager.inner.wait_for_mirror(&reading.repository).await?;
        self.manager.inner.usage.touch(self.tenant, id);
        Ok(reading)
    }

    /// Prepares reading `path` at a revision. The revisions come from the catalog, so a copy that is behind allows the
    /// same commits as the owner. A running job's commit can be read by its id as soon as searches return it. If the
    /// catalog has lost a push, the owner goes by its index.
    pub(super) async fn read_request(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        path: &[u8],
    ) -> Result<ReadRequest, ManagerError> {
        let inner = &self.manager.inner;
        inner.ownership.check_readable(id)?;
        let mut repository = match self.record {
            Some(record) if record.id == id => record.clone(),
            _ => self.existing(id).await?.repository,
        };
        let held = || inner.index.shard_of(id).ok().and_then(|shard| shard.revisions(id));
        if inner.reconciler.lacks_last_job(&repository)
            && inner.ownership.owns_repository(id)
            && let Some(held) = held()
        {
            repository.revisions =
                held.into_iter().map(|(name, commit)| Revision { name, commit }).collect();
        } else if let Some(commit) = revision
            && repository.state == State::Indexing
            && !repository.revisions.iter().any(|recorded| recorded.commit == commit)
            && let Some(held) = held()
            && let Some((name, commit)) = held.into_iter().find(|(_, held)| held == commit)
        {
            repository.revisions.push(Revision { name, commit });
        }
        ReadRequest::new(inner, repository, revision, path)
    }
}
