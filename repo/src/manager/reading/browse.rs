//! Reads files, folders and their history from the mirror, and files from the index while the mirror is missing.

use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::{ReadError, Snapshot};
use gix::hash::ObjectId;
use gix::objs::Kind;
use gix::objs::tree::EntryKind;

use super::revisions::{Resolved, Revisions, indexed, unknown};
use crate::git::{
    Blame, BlameWalk, DeclaredEncodings, FileLog, FollowedLines, GitError, LastCommits,
    MAX_BLAMED_BYTES, Mirror, Trees, file_log, ignored_commits, last_commits, line_log,
    parse_cursor,
};
use crate::manager::model::types::{FileContent, FolderWithParents, TreeEntry, TreeKind};
use crate::manager::model::validation::{check_path, shortened};
use crate::manager::state::blames::BlameKey;
use crate::manager::state::inner::Inner;
use crate::repository::{Repository, State};
use crate::{ManagerError, blocking};

const HISTORY_DEADLINE: Duration = Duration::from_secs(5);
/// Maximum wait for another request that reads the changed paths of the same repository.
const PATH_INDEX_WAIT: Duration = Duration::from_secs(1);
/// Time for which a path's last commit is searched before the changed paths are loaded, which takes several times as long.
const PLAIN_WALK_TIME: Duration = Duration::from_millis(10);
pub(super) const HISTORY_CACHE_BYTES: usize = 64 << 20;
/// Maximum number of folders that are listed above another.
const MAX_PARENTS: usize = 32;

pub(crate) struct ReadRequest {
    inner: Arc<Inner>,
    pub(super) repository: Repository,
    revision: Option<String>,
    pub(super) path: Vec<u8>,
}

impl ReadRequest {
    pub(crate) fn new(
        inner: &Arc<Inner>,
        repository: Repository,
        wanted: Option<&str>,
        path: &[u8],
    ) -> Result<Self, ManagerError> {
        let path = check_path(path)?.to_vec();
        if repository.state == State::Archived {
            return Err(ManagerError::Archived { name: repository.name });
        }
        if repository.revisions.is_empty() {
            return Err(unknown((&repository).into(), wanted.unwrap_or("HEAD")));
        }
        let only = match repository.revisions.as_slice() {
            [only] if indexed((&repository).into(), "HEAD").is_none() => Some(only.name.as_str()),
            _ => None,
        };
        let revision = wanted.filter(|wanted| !wanted.is_empty()).or(only).map(str::to_owned);
        Ok(Self { inner: Arc::clone(inner), repository, revision, path })
    }

    /// For a read that needs no revision, as the default branch may not be indexed.
    pub(super) fn at_first_revision(mut self) -> Self {
        self.revision = self.repository.revisions.first().map(|first| first.name.clone());
        self
    }

    fn display_path(&self) -> String {
        shortened(&String::from_utf8_lossy(&self.path))
    }

    pub(super) fn with_trees<T>(
        &self,
        cache_bytes: usize,
        read: impl FnOnce(&mut Trees<'_, '_>, &Revisions<'_>, Resolved) -> Result<T, ManagerError>,
    ) -> Result<T, ManagerError> {
        let result = self.read_mirror(cache_bytes, read);
        result.inspect_err(|error| self.inner.mirrors.report(self.repository.id, error))
    }

    /// Like [`Self::with_trees`], for walks of a path, which skip commits if the history is indexed.
    pub(super) fn with_history<T>(
        &self,
        read: impl FnOnce(&mut Trees<'_, '_>, &Revisions<'_>, Resolved) -> Result<T, ManagerError>,
    ) -> Result<T, ManagerError> {
        self.with_trees(HISTORY_CACHE_BYTES, |trees, revisions, at| {
            self.load_path_index(trees);
            read(trees, revisions, at)
        })
    }

    fn load_path_index(&self, trees: &mut Trees<'_, '_>) {
        let id = self.repository.id;
        if let Ok(shard) = self.inner.index.shard_of(id) {
            let until = Instant::now() + PATH_INDEX_WAIT;
            trees.path_index = self.inner.path_indexes.path_index(&shard, id, until);
        }
    }

    fn read_mirror<T>(
        &self,
        cache_bytes: usize,
        read: impl FnOnce(&mut Trees<'_, '_>, &Revisions<'_>, Resolved) -> Result<T, ManagerError>,
    ) -> Result<T, ManagerError> {
        let Some(mirror) = Mirror::open(&self.inner.config.mirror_path(self.repository.id))? else {
            return Err(ManagerError::NotCloned {
                name: self.repository.name.clone(),
                state: self.repository.state,
            });
        };
        let objects = mirror.objects(cache_bytes)?.with_commit_table(&mirror);
        let revisions = Revisions {
            repository: (&self.repository).into(),
            mirror: &mirror,
            objects: &objects,
            inner: &self.inner,
        };
        let at = revisions.resolve(self.revision.as_deref())?;
        let mut reader = objects.reader();
        let max_files = self.inner.config.git.max_files;
        read(&mut Trees::new(&mut reader, max_files, &|| false), &revisions, at)
    }

    fn entry(
        &self,
        trees: &mut Trees<'_, '_>,
        at: &Resolved,
    ) -> Result<(TreeKind, ObjectId), ManagerError> {
        let root = trees.tree_of(&at.commit)?;
        let found = trees.lookup(&root, &self.path)?.map(|(kind, id)| (tree_kind(kind), id));
        found.ok_or_else(|| self.not_found(&at.name))
    }

    /// Fails if neither the revision nor the base has the path, so that a mistyped path does not pass for unchanged.
    pub(super) fn require_path(
        &self,
        trees: &mut Trees<'_, '_>,
        at: &Resolved,
        base: Option<ObjectId>,
    ) -> Result<(), ManagerError> {
        for commit in [at.commit].into_iter().chain(base) {
            let root = trees.tree_of(&commit)?;
            if trees.lookup(&root, &self.path)?.is_some() {
                return Ok(());
            }
        }
        Err(self.not_found(&at.name))
    }

    fn not_found(&self, revision: &str) -> ManagerError {
        ManagerError::PathNotFound {
            repository: self.repository.name.clone(),
            revision: revision.to_owned(),
            path: self.display_path(),
        }
    }

    fn file_entry(
        &self,
        trees: &mut Trees<'_, '_>,
        at: &Resolved,
    ) -> Result<(TreeKind, ObjectId), ManagerError> {
        let (kind, id) = self.entry(trees, at)?;
        match kind {
            TreeKind::File | TreeKind::Executable | TreeKind::Symlink => Ok((kind, id)),
            TreeKind::Folder | TreeKind::Submodule => Err(ManagerError::NotAFile {
                path: self.display_path(),
                found: describe_kind(kind),
            }),
        }
    }

    fn folder_entry(
        &self,
        trees: &mut Trees<'_, '_>,
        at: &Resolved,
    ) -> Result<ObjectId, ManagerError> {
        let (kind, id) = self.entry(trees, at)?;
        if kind != TreeKind::Folder {
            let found = describe_kind(kind);
            return Err(ManagerError::NotAFolder { path: self.display_path(), found });
        }
        Ok(id)
    }

    fn too_large(&self, size: u64, limit: u64) -> ManagerError {
        ManagerError::FileTooLarge { path: self.display_path(), size, limit }
    }

    pub(crate) fn file(&self) -> Result<FileContent, ManagerError> {
        self.with_trees(1, |trees, revisions, at| {
            let (kind, id) = self.file_entry(trees, &at)?;
            let mut content = Vec::new();
            let limit = self.inner.config.git.max_file_bytes;
            match revisions.objects.reader().read(&id, limit, &mut content) {
                Ok(_) => {}
                Err(ReadError::TooLarge(size)) => return Err(self.too_large(size, limit)),
                Err(error) => return Err(unreadable(&id.to_string(), error)),
            }
            let mut encodings = DeclaredEncodings::new(trees.tree_of(&at.commit)?);
            let declared_encoding = encodings.lookup(trees, &self.path, &content)?;
            Ok(FileContent {
                path: self.path.clone(),
                revision: at.name,
                commit: at.commit.to_string(),
                object: id.to_string(),
                kind,
                content,
                declared_encoding,
            })
        })
    }

    /// Reads a file of an indexed revision from the index. Returns `None` if only the mirror can answer. The index does
    /// not know which files are executable.
    fn indexed_file(&self, index: &Snapshot) -> Result<Option<FileContent>, ManagerError> {
        let repository = self.repository.id;
        let path = self.path.as_slice();
        let wanted = self.revision.as_deref().unwrap_or("HEAD");
        let Some(revision) = indexed((&self.repository).into(), wanted) else { return Ok(None) };
        let Some(file) = index.file(repository, &revision.commit, path)? else {
            return if index.lacks_path(repository, &revision.commit, path)? {
                Err(self.not_found(&revision.name))
            } else {
                Ok(None)
            };
        };
        let content = file.bytes;
        let is_exact = |id: &ObjectId| {
            gix::objs::compute_hash(id.kind(), Kind::Blob, &content).is_ok_and(|hash| hash == *id)
        };
        let Some(id) = ObjectId::try_from(file.id.as_bytes()).ok().filter(is_exact) else {
            return Ok(None);
        };
        let limit = self.inner.config.git.max_file_bytes;
        if content.len() as u64 > limit {
            return Err(self.too_large(content.len() as u64, limit));
        }
        Ok(Some(FileContent {
            path: self.path.clone(),
            revision: revision.name.clone(),
            commit: revision.commit.clone(),
            object: id.to_string(),
            kind: TreeKind::File,
            content,
            declared_encoding: file.encoding,
        }))
    }

    /// Lists at most `limit` commits that changed the path, starting at the cursor, or else at the revision's commit.
    pub(crate) fn log(
        &self,
        follows_renames: bool,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<FileLog, ManagerError> {
        self.with_trees(HISTORY_CACHE_BYTES, |trees, revisions, at| {
            let from = match cursor {
                Some(cursor) => {
                    let from =
                        parse_cursor(cursor, &self.path).ok_or(ManagerError::InvalidCursor)?;
                    check_cursor(revisions, from.iter().map(|(id, _)| *id).collect())?;
                    from
                }
                None => {
                    self.entry(trees, &at)?;
                    vec![(at.commit, self.path.as_slice().into())]
                }
            };
            let mut log = self.walk_log(trees, follows_renames, from, limit)?;
            revisions
                .apply_mailmap(trees, log.commits.iter_mut().map(|one| &mut one.commit.author))?;
            Ok(log)
        })
    }

    fn walk_log(
        &self,
        trees: &mut Trees<'_, '_>,
        follows_renames: bool,
        from: Vec<(ObjectId, Rc<[u8]>)>,
        limit: usize,
    ) -> Result<FileLog, GitError> {
        let path = self.path.as_slice();
        if limit == 1 && !self.inner.path_indexes.is_loaded(self.repository.id) {
            let until = Instant::now() + PLAIN_WALK_TIME;
            let log = file_log(trees, path, follows_renames, from.clone(), limit, until)?;
            if !log.commits.is_empty() {
                return Ok(log);
            }
        }
        self.load_path_index(trees);
        file_log(trees, path, follows_renames, from, limit, Instant::now() + HISTORY_DEADLINE)
    }

    /// Like [`Self::log`], for lines of a file, counted from 0.
    pub(crate) fn line_log(
        &self,
        lines: Range<u32>,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<FileLog, ManagerError> {
        self.with_history(|trees, revisions, at| {
            let from = match cursor {
                Some(cursor) => {
                    let from = FollowedLines::from_cursor(cursor, &self.path)
                        .ok_or(ManagerError::InvalidCursor)?;
                    check_cursor(revisions, from.iter().map(|lines| lines.commit).collect())?;
                    from
                }
                None => {
                    self.require_comparable_file(trees, &at)?;
                    let line = lines.start.saturating_add(1);
                    let missing = || ManagerError::LineNotFound { path: self.display_path(), line };
                    let start = FollowedLines::new(trees, at.commit, &self.path, lines)?;
                    vec![start.ok_or_else(missing)?]
                }
            };
            let until = Instant::now() + HISTORY_DEADLINE;
            let mut log = line_log(trees, &self.path, from, limit, until)?;
            revisions
                .apply_mailmap(trees, log.commits.iter_mut().map(|one| &mut one.commit.author))?;
            Ok(log)
        })
    }

    fn require_comparable_file(
        &self,
        trees: &mut Trees<'_, '_>,
        at: &Resolved,
    ) -> Result<(), ManagerError> {
        let (_, id) = self.file_entry(trees, at)?;
        match trees.size(&id) {
            Some(size) if size > MAX_BLAMED_BYTES => Err(self.too_large(size, MAX_BLAMED_BYTES)),
            _ => Ok(()),
        }
    }

    pub(crate) fn blame(&self) -> Result<Blame, ManagerError> {
        self.with_history(|trees, revisions, at| {
            self.require_comparable_file(trees, &at)?;
            let until = Instant::now() + HISTORY_DEADLINE;
            let lists: Vec<ObjectId> =
                revisions.main_commit().into_iter().chain([at.commit]).collect();
            let ignored = ignored_commits(trees, &lists)?;
            let repository = self.repository.id;
            let path = self.path.clone();
            let key = BlameKey { repository, commit: at.commit, path, ignored };
            let walk = match self.inner.blames.take(&key) {
                Some(walk) => walk,
                None => BlameWalk::new(trees, &self.path, at.commit)?,
            };
            let walk = walk.advance(trees, &key.ignored, until)?;
            let mut blame = walk.origins();
            blame.is_unfinished = blame.is_unfinished && self.inner.blames.keep(key, walk);
            revisions
                .apply_mailmap(trees, blame.origins.iter_mut().map(|one| &mut one.commit.author))?;
            Ok(blame)
        })
    }

    pub(crate) fn last_commits(&self) -> Result<LastCommits, ManagerError> {
        self.with_history(|trees, revisions, at| {
            self.folder_entry(trees, &at)?;
            let until = Instant::now() + HISTORY_DEADLINE;
            let mut found = last_commits(trees, &self.path, at.commit, until)?;
            revisions.apply_mailmap(trees, found.commits.iter_mut().map(|one| &mut one.author))?;
            Ok(found)
        })
    }

    pub(crate) fn tree(&self) -> Result<Vec<TreeEntry>, ManagerError> {
        self.with_trees(1, |trees, _, at| {
            let id = self.folder_entry(trees, &at)?;
            folder_entries(trees, &self.path, id)
        })
    }

    pub(crate) fn tree_with_parents(&self) -> Result<FolderWithParents, ManagerError> {
        self.with_trees(1, |trees, _, at| {
            let id = self.folder_entry(trees, &at)?;
            let entries = folder_entries(trees, &self.path, id)?;
            let root = trees.tree_of(&at.commit)?;
            let mut parents = Vec::new();
            for path in parent_paths(&self.path).take(MAX_PARENTS) {
                let (_, id) = trees.lookup(&root, path)?.ok_or_else(|| self.not_found(&at.name))?;
                parents.push(folder_entries(trees, path, id)?);
            }
            Ok(FolderWithParents { entries, parents })
        })
    }
}

/// Returns the paths of the folders above a path, from the root down.
fn parent_paths(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    let ends = (0..path.len()).filter(move |at| *at == 0 || path[*at] == b'/');
    ends.map(move |end| &path[..end])
}

fn folder_entries(
    trees: &mut Trees<'_, '_>,
    folder: &[u8],
    id: ObjectId,
) -> Result<Vec<TreeEntry>, ManagerError> {
    let entries = trees.children(&id)?.into_iter().map(|(name, kind, id)| {
        let mut path = folder.to_vec();
        if !path.is_empty() {
            path.push(b'/');
        }
        path.extend_from_slice(&name);
        tree_entry(trees, path, kind, id)
    });
    Ok(entries.collect())
}

/// Cursors come from callers, so this checks that their commits may be read.
fn check_cursor(revisions: &Revisions<'_>, commits: Vec<ObjectId>) -> Result<(), ManagerError> {
    let count = commits.len();
    let stored = commits.into_iter().filter(|id| revisions.objects.has(id));
    if revisions.readable(stored.collect())?.len() < count {
        return Err(ManagerError::InvalidCursor);
    }
    Ok(())
}

/// Reads a file from the mirror, or from the index if the mirror has not arrived.
pub(super) async fn read_file(reading: ReadRequest) -> Result<FileContent, ManagerError> {
    let reading = Arc::new(reading);
    if reading.inner.may_lack_mirror(&reading.repository) {
        let reading = Arc::clone(&reading);
        let indexed = blocking::run("indexed-file", move || {
            if reading.inner.has_mirror_soon(&reading.repository)? {
                return Ok(None);
            }
            reading.indexed_file(&reading.inner.index.shard_of(reading.repository.id)?.snapshot())
        });
        match indexed.await {
            Ok(Some(file)) => return Ok(file),
            Ok(None) => {}
            // The mirror may still arrive.
            Err(ManagerError::Index(error)) => {
                tracing::warn!(%error, "cannot read a file from the index");
            }
            Err(error) => return Err(error),
        }
    }
    reading.inner.wait_for_mirror(&reading.repository).await?;
    blocking::run("file", move || reading.file()).await
}

pub(super) fn tree_entry(
    trees: &mut Trees<'_, '_>,
    path: Vec<u8>,
    kind: EntryKind,
    id: ObjectId,
) -> TreeEntry {
    let kind = tree_kind(kind);
    let size = match kind {
        TreeKind::Folder | TreeKind::Submodule => None,
        TreeKind::File | TreeKind::Executable | TreeKind::Symlink => trees.size(&id),
    };
    let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or_default().to_vec();
    TreeEntry { name, path, kind, object: id.to_string(), size }
}

pub(super) fn unreadable(id: &str, detail: impl ToString) -> ManagerError {
    GitError::Object { id: id.to_owned(), detail: detail.to_string() }.into()
}

fn tree_kind(kind: EntryKind) -> TreeKind {
    match kind {
        EntryKind::Tree => TreeKind::Folder,
        EntryKind::Blob => TreeKind::File,
        EntryKind::BlobExecutable => TreeKind::Executable,
        EntryKind::Link => TreeKind::Symlink,
        EntryKind::Commit => TreeKind::Submodule,
    }
}

fn describe_kind(kind: TreeKind) -> &'static str {
    match kind {
        TreeKind::Folder => "a folder",
        TreeKind::File | TreeKind::Executable => "a file",
        TreeKind::Symlink => "a symbolic link",
        TreeKind::Submodule => "a submodule",
    }
}
