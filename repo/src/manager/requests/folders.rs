//! Adds folders on disk, and brings their index up to date.

mod former_files;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aeterna_index::{RepositoryId, RepositoryInfo, Shard};
use aeterna_macros::boxed;
use aeterna_repo_folder::Options;
use gix::hash::Kind as HashKind;
use xxhash_rust::xxh3::xxh3_64;

use crate::catalog::JobKind;
use crate::git::{GitError, LocalSource, RemoteUrl};
use crate::manager::background::commit_index;
use crate::manager::folders::working_folder::WorkingFolder;
use crate::manager::state::handle::RepoManager;
use crate::manager::state::inner::Inner;
use crate::repository::DEFAULT_TENANT;
use crate::{ManagerError, StoredUrl, blocking};

/// Prefix of the branches of working folders.
const ON_DISK: &str = RepositoryInfo::ON_DISK;
/// The indexed branches of working folders. Others can be searched if they are in the history of these.
const BRANCHES: [&str; 3] = ["on-disk/*", "main", "master"];
/// Interval at which a waiting request checks whether jobs are paused.
const PAUSE_CHECK: Duration = Duration::from_millis(250);

/// What a path or URL that a user has typed names.
pub(super) enum Source {
    Git(RemoteUrl),
    /// A folder that belongs to no repository, and the error for callers that cannot use one.
    Plain {
        url: String,
        name: String,
        refusal: GitError,
    },
}

impl Source {
    /// This blocks, because it checks local paths on disk.
    pub(super) fn parse(inner: &Inner, typed: &str) -> Result<Self, GitError> {
        let typed = StoredUrl::read(typed.trim()).folder().unwrap_or(typed);
        let parsed = RemoteUrl::parse(typed, &inner.config.git);
        let path = Path::new(typed.trim().strip_prefix("file://").unwrap_or(typed.trim()));
        let folder = || path.canonicalize().ok().filter(|path| path.is_dir());
        if let Ok(RemoteUrl::Local(repository)) = &parsed {
            inner.remotes.access.own_files.check_repository(repository)?;
        }
        let (folder, refusal) = match parsed {
            Ok(RemoteUrl::Local(above)) => match folder()
                .filter(|folder| is_foreign(folder, &above))
            {
                Some(folder) => {
                    let detail = format!(
                        "the repository above it, {}, has none of its files",
                        above.display()
                    );
                    (
                        Some(folder),
                        GitError::NotARepository { location: path.display().to_string(), detail },
                    )
                }
                None => return Ok(Self::Git(RemoteUrl::Local(above))),
            },
            Err(refusal @ GitError::NotARepository { .. }) => (folder(), refusal),
            other => return other.map(Self::Git),
        };
        let Some(text) = folder.as_deref().and_then(Path::to_str) else { return Err(refusal) };
        inner.remotes.access.own_files.check_folder(Path::new(text))?;
        let url = StoredUrl::Folder { root: text }.to_string();
        let name = RemoteUrl::Local(text.into()).default_name();
        Ok(Self::Plain { url, name, refusal })
    }

    /// Returns the URL, its key in the catalog, and the default name.
    pub(super) fn names(self, inner: &Inner) -> Result<(String, String, String), GitError> {
        match self {
            Self::Git(url) => Ok((url.to_string(), url.key(), url.default_name())),
            Self::Plain { url, name, .. } if inner.folders.are_allowed.load(Ordering::Relaxed) => {
                Ok((url.clone(), url, name))
            }
            Self::Plain { refusal: GitError::NotARepository { location, detail }, .. } => {
                let detail = format!("{detail}; `git.allow_folders` lets other folders be added");
                Err(GitError::NotARepository { location, detail })
            }
            Self::Plain { refusal, .. } => Err(refusal),
        }
    }
}

/// Returns whether a folder lies in a working tree without being a part of it.
fn is_foreign(folder: &Path, tree: &Path) -> bool {
    let inner = folder.strip_prefix(tree).ok().filter(|inner| !inner.as_os_str().is_empty());
    inner.is_some_and(|inner| !inner.starts_with(".git") && LocalSource::lacks(tree, inner))
}

/// Work that follows the indexing of a folder's text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PendingWork {
    pub symbols: bool,
    /// The commits, and the last change of each file.
    pub history: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum UpdateError {
    #[error(transparent)]
    Manager(#[from] ManagerError),
    /// The folder cannot be read, or is too large.
    #[error("{0}")]
    Folder(String),
    #[error("{0}")]
    Job(String),
}

/// Returns a name that the working trees and clones of a project have in common, such as `local/shop`. This blocks.
pub fn project_name(root: &Path) -> String {
    let (place, hash) = LocalSource::origin(root).unwrap_or((root.to_owned(), HashKind::Sha1));
    let name = RemoteUrl::Local(place).default_name();
    let project = name.rsplit('/').next().unwrap_or_default();
    StoredUrl::working_folders_name(project, hash == HashKind::Sha256)
}

#[boxed]
impl RepoManager {
    /// Lets users add folders that are not git repositories.
    pub fn allow_folders(&self) {
        self.inner.folders.are_allowed.store(true, Ordering::Relaxed);
    }

    /// Returns a folder as a branch of the repository with this name, which is added if necessary. Nothing is indexed
    /// before [`Self::update_folder`]. The root must be an absolute path without symbolic links.
    pub async fn working_folder(
        &self,
        name: &str,
        root: &Path,
        options: Options,
    ) -> Result<Arc<WorkingFolder>, ManagerError> {
        let url = StoredUrl::WorkingFolders { name }.to_string();
        let id = self.index().new_id(DEFAULT_TENANT, name);
        let id = self.for_tenant(DEFAULT_TENANT).add_internal(id, name, url, &BRANCHES).await?;
        let label = root.file_name().unwrap_or_default().to_string_lossy();
        let label: String =
            label.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).take(40).collect();
        let hash = xxh3_64(root.as_os_str().as_encoded_bytes()) >> 24;
        Ok(self.inner.folders.folder(id, root, format!("{ON_DISK}{label}-{hash:010x}"), options))
    }

    /// Returns whether searches and reads of a folder's repository get this folder, also after the jobs that are due.
    pub fn is_default_folder(&self, folder: &WorkingFolder) -> bool {
        let id = folder.repository;
        let branch = Some(&folder.branch);
        let indexed = self.inner.index.shard_of(id).ok().and_then(|shard| shard.repository(id));
        indexed.is_some_and(|indexed| indexed.default_branch.as_ref() == branch)
            && self
                .inner
                .folders
                .groups
                .lock()
                .get(&id)
                .is_some_and(|group| group.default.as_ref() == branch)
    }

    /// Returns whether the index has a snapshot of the folder, which may be outdated.
    pub fn has_folder(&self, folder: &WorkingFolder) -> bool {
        self.inner
            .index
            .shard_of(folder.repository)
            .is_ok_and(|shard| folder.indexed_in(&shard).is_some())
    }

    /// Waits until the text of every change that was finished before this call is indexed. With `as_default`, the folder
    /// also becomes the default branch, and the history is that of its repository now. Symbols and history are only
    /// built after the first such call, as `aeterna grep` does not need them. Writes that the watcher misses count only
    /// after [`WorkingFolder::compare_stamps`].
    pub async fn update_folder(
        &self,
        folder: &Arc<WorkingFolder>,
        as_default: bool,
    ) -> Result<(), UpdateError> {
        let shard = self.inner.index.shard_of(folder.repository).map_err(ManagerError::from)?;
        if as_default {
            complete_index(&self.inner, &shard, folder.repository);
        }
        let shared = Arc::clone(folder);
        let (state, refs, unchanged) = blocking::run("list-folder", move || {
            let refs = as_default.then(|| shared.git().map(|git| git.refs().clone()));
            Ok((shared.state(), refs, shared.indexed_with_same_committed_files()))
        })
        .await?;
        let (generation, owners) = state.map_err(|error| UpdateError::Folder(error.to_string()))?;
        let current = || {
            let indexed =
                folder.indexed_in(&shard).filter(|indexed| indexed.generation >= generation)?;
            if as_default && !self.is_default_folder(folder) {
                return None;
            }
            Some(indexed)
        };
        if current().is_some_and(|indexed| {
            unchanged.is_some_and(|unchanged| Arc::ptr_eq(&unchanged, &indexed))
                && indexed.owners == owners
                && refs.is_none_or(|refs| refs == indexed.refs)
        }) {
            return Ok(());
        }
        let mut failure = None;
        // The second job starts anew, in case the mirror or the index is damaged.
        for kind in [JobKind::Sync, JobKind::Reindex] {
            folder.versions.lock().is_wanted = true;
            let default = as_default.then(|| folder.branch.clone());
            failure = self.serve_request(folder.repository, kind, default).await?;
            if let Some(failure) = folder.versions.lock().failure.take() {
                return Err(UpdateError::Folder(failure));
            }
            if failure.is_none() && current().is_some() {
                return Ok(());
            }
        }
        Err(UpdateError::Job(
            failure.unwrap_or_else(|| "the index did not take its files".to_owned()),
        ))
    }

    /// Requests a job, and returns its error. `default` is the branch that becomes the default one.
    async fn serve_request(
        &self,
        id: RepositoryId,
        kind: JobKind,
        default: Option<String>,
    ) -> Result<Option<String>, UpdateError> {
        let gone = || ManagerError::NotFound { what: id.to_string() };
        let check = || {
            self.check_running()?;
            self.inner.pauses.current().map_or(Ok(()), |pause| Err(UpdateError::Job(pause.reason)))
        };
        check()?;
        let (request, mut served) = {
            let mut groups = self.inner.folders.groups.lock();
            let group = groups.get_mut(&id).ok_or_else(gone)?;
            group.default = default.or(group.default.take());
            group.requests += 1;
            (group.requests, group.served.subscribe())
        };
        self.inner.request(id, kind).await?;
        loop {
            match tokio::time::timeout(PAUSE_CHECK, served.wait_for(|(last, _)| *last >= request))
                .await
            {
                Ok(ended) => return Ok(ended.map_err(|_| gone())?.1.clone()),
                Err(_) => check()?,
            }
        }
    }

    /// Stops following a folder, which frees its memory and its watches once it is dropped. Its branch stays in the index.
    pub fn forget_folder(&self, folder: &WorkingFolder) {
        if let Some(group) = self.inner.folders.groups.lock().get_mut(&folder.repository) {
            group.folders.retain(|other| other.root != folder.root);
        }
    }

    pub fn pending_work(&self, id: RepositoryId) -> PendingWork {
        let Ok(shard) = self.inner.index.shard_of(id) else { return PendingWork::default() };
        let history = shard.history_pending(id)
            || commit_index::pending_in(&self.inner, &shard).contains(&id);
        PendingWork { symbols: shard.symbols_pending(id), history }
    }
}

/// Starts the work that waits for a repository's first query.
fn complete_index(inner: &Inner, shard: &Shard, id: RepositoryId) {
    // A job that has not reached the index yet starts this work at its end.
    if shard.expect_queries(id) && shard.is_indexed(id) {
        inner.schedule_history_gaps(id);
        inner.schedule_commits(id);
        inner.backlog.maintenance.wake();
    }
}
