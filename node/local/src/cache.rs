//! The list of the folders in the cache, and their removal. The cache has copies of their files, so it keeps nothing
//! of a folder that is not listed.

use std::collections::HashSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::{RepositoryId, Sharing};
use aeterna_node_control::{FolderSize, IndexedFolder};
use aeterna_repo::manager::{UpdateError, WorkingFolder};
use aeterna_repo::{DEFAULT_TENANT, ListFilter, ManagerError, Repository};
use aeterna_repo_folder::project_of;
use parking_lot::Mutex;
use tokio::sync::MutexGuard;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::names;
use crate::server::LocalServer;
use crate::space::Amount;

/// Maximum number of listed folders. Those that were added first are removed.
const MAX_LISTED: usize = 10_000;
/// Time limit for the removal of one repository, and the interval at which its end is checked.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);
const REMOVAL_CHECK: Duration = Duration::from_millis(20);
/// The check for deleted folders gives up after this time, because a file system may hang.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);
/// A repository of up to this size is rebuilt when one of its folders is deleted, which erases that folder's files. A
/// larger one keeps them until the server stops.
const MAX_REMADE_BYTES: u64 = 64 << 20;

pub(crate) struct Cache {
    listed: Mutex<Arc<Vec<IndexedFolder>>>,
    /// Held while folders are added or removed. The value says whether the leftovers of earlier servers are gone.
    turn: tokio::sync::Mutex<bool>,
}

pub(crate) struct Turn<'a>(MutexGuard<'a, bool>);

impl Cache {
    pub(crate) fn new(listed: Vec<IndexedFolder>) -> Self {
        Self { listed: Mutex::new(Arc::new(listed)), turn: false.into() }
    }

    pub(crate) fn listed(&self) -> Arc<Vec<IndexedFolder>> {
        Arc::clone(&self.listed.lock())
    }
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, UpdateError> {
    spawn_blocking(work).await.map_err(|error| UpdateError::Job(error.to_string()))
}

impl LocalServer {
    /// The first turn removes the repositories that are not listed, before a new folder can get the name of one.
    pub(crate) async fn take_turn(&self) -> Turn<'_> {
        let mut turn = Turn(self.cache.turn.lock().await);
        if !*turn.0 {
            let removed = self.remove_unlisted(&turn).await;
            self.log_failure(removed);
            *turn.0 = true;
        }
        turn
    }

    async fn remove_unlisted(&self, turn: &Turn<'_>) -> Result<(), UpdateError> {
        let listed = self.cache.listed();
        let names: HashSet<&String> = listed.iter().map(|folder| &folder.repository).collect();
        let mut unlisted = self.repositories().await?;
        unlisted.retain(|one| !names.contains(&one.name));
        self.remove(turn, &unlisted, |_| false).await
    }

    pub(crate) fn log_failure(&self, outcome: Result<(), UpdateError>) {
        if let Err(error) = outcome
            && !self.state.stop.asked.is_cancelled()
        {
            self.stop_if_damaged(&error);
            tracing::warn!(%error, "cannot remove folders from the cache");
        }
    }

    pub(crate) async fn repositories(&self) -> Result<Vec<Repository>, ManagerError> {
        let limit = 2 * MAX_LISTED as u32;
        let all = ListFilter {
            tenant: String::new(),
            name: None,
            state: None,
            stage: None,
            after: None,
            limit,
        };
        self.state.manager.for_tenant(DEFAULT_TENANT).list(all).await
    }

    /// Lists a folder. Nothing of it may be written to the cache before.
    pub(crate) async fn add_to_list(
        &self,
        turn: &Turn<'_>,
        folder: IndexedFolder,
    ) -> Result<(), UpdateError> {
        let listed = self.cache.listed();
        if listed.contains(&folder) {
            return Ok(());
        }
        if listed.len() >= MAX_LISTED
            && let Some(first) = listed.first()
        {
            self.forget_whole(turn, |other| other.root == first.root).await?;
        }
        let listed = Vec::from_iter(self.cache.listed().iter().cloned().chain([folder]));
        self.store_list(&listed)?;
        *self.cache.listed.lock() = Arc::new(listed);
        Ok(())
    }

    fn store_list(&self, listed: &[IndexedFolder]) -> Result<(), UpdateError> {
        let stored = self.claim.home().store_indexed_folders(listed);
        stored.map_err(|error| UpdateError::Job(self.claim.home().unusable(error).to_string()))
    }

    /// Cancels the job of a repository, and has it removed in the background.
    pub(crate) async fn begin_removal(&self, id: RepositoryId) -> Result<(), ManagerError> {
        self.unfollow(|folder| folder.repository() == id);
        #[expect(clippy::disallowed_methods, reason = "the server removes it, not a caller")]
        let marked = self.state.manager.for_tenant(DEFAULT_TENANT).remove(id).await;
        match marked {
            Err(ManagerError::NotFound { .. }) => Ok(()),
            marked => marked,
        }
    }

    /// Removes repositories, and then takes the `dropped` folders off the list. Their other folders are indexed again
    /// at their next use.
    pub(crate) async fn remove(
        &self,
        _turn: &Turn<'_>,
        repositories: &[Repository],
        dropped: impl Fn(&IndexedFolder) -> bool,
    ) -> Result<(), UpdateError> {
        for repository in repositories {
            self.begin_removal(repository.id).await?;
        }
        for Repository { id, name, .. } in repositories {
            let until = Instant::now() + REMOVAL_TIMEOUT;
            while self
                .state
                .manager
                .catalog()
                .record(*id)
                .await
                .map_err(ManagerError::from)?
                .is_some()
            {
                if Instant::now() > until || self.state.stop.asked.is_cancelled() {
                    return Err(UpdateError::Job(format!("{name} is still being removed")));
                }
                sleep(REMOVAL_CHECK).await;
            }
            self.projects.drop_lock(*id);
        }
        let before = self.cache.listed();
        let kept = Arc::new(Vec::from_iter(before.iter().filter(|one| !dropped(one)).cloned()));
        if kept.len() < before.len() {
            *self.cache.listed.lock() = Arc::clone(&kept);
            self.store_list(&kept)?;
        }
        let state = Arc::clone(&self.state);
        let erased = blocking(move || {
            let shards = state.manager.index().shards();
            let is_stopping = || state.stop.asked.is_cancelled();
            // A local server has no access control, so all its repositories share contents.
            shards.iter().try_for_each(|shard| shard.erase_removed(Sharing::All, &is_stopping))
        });
        Ok(erased.await?.map_err(ManagerError::from)?)
    }

    /// Removes the chosen folders together with their repositories. Returns their roots.
    async fn forget_whole(
        &self,
        turn: &Turn<'_>,
        is_chosen: impl Fn(&IndexedFolder) -> bool,
    ) -> Result<Vec<PathBuf>, UpdateError> {
        let chosen =
            Vec::from_iter(self.cache.listed().iter().filter(|one| is_chosen(one)).cloned());
        let mut repositories = self.repositories().await?;
        repositories.retain(|one| chosen.iter().any(|folder| folder.repository == one.name));
        self.remove(turn, &repositories, is_chosen).await?;
        let mut roots = Vec::from_iter(chosen.into_iter().map(|folder| folder.root));
        roots.sort();
        roots.dedup();
        Ok(roots)
    }

    /// Removes the folders at and below a path, or else those of the project that it lies in. Returns their roots.
    pub(crate) async fn forget_below(&self, path: PathBuf) -> Result<Vec<PathBuf>, UpdateError> {
        let turn = self.take_turn().await;
        let top = if self.cache.listed().iter().any(|folder| folder.root.starts_with(&path)) {
            path
        } else {
            blocking(move || project_of(&path).to_owned()).await?
        };
        self.forget_whole(&turn, |folder| folder.root.starts_with(&top)).await
    }

    /// Removes a folder from the cache if it has become another project than the others in its repository.
    pub(crate) async fn forget_if_misplaced(&self, root: &Path) -> Result<(), UpdateError> {
        let place = root.to_owned();
        let listed = self.cache.listed();
        if blocking(move || names::is_misplaced(&place, &listed)).await? {
            self.forget_whole(&self.take_turn().await, |folder| folder.root == root).await?;
        }
        Ok(())
    }

    /// Removes what a failed attempt to index a folder has written, unless its repository is of use without it.
    pub(crate) async fn forget_if_useless(
        &self,
        folder: &WorkingFolder,
    ) -> Result<(), UpdateError> {
        let turn = self.take_turn().await;
        let Some(name) = self.projects.name_of(folder) else { return Ok(()) };
        let is_shared = |one: &IndexedFolder| one.repository == name && one.root != folder.root();
        if !self.has_index(folder.repository()) && !self.cache.listed().iter().any(is_shared) {
            self.forget_whole(&turn, |one| one.repository == name).await?;
        }
        Ok(())
    }

    pub(crate) fn has_index(&self, id: RepositoryId) -> bool {
        let shard = self.state.manager.index().shard_of(id).ok();
        shard.and_then(|shard| shard.revisions(id)).is_some_and(|all| !all.is_empty())
    }

    /// Removes the folders that no longer exist. Those whose repository is being searched stay until the next call.
    pub(crate) async fn forget_deleted(&self) -> Result<(), UpdateError> {
        let listed = self.cache.listed();
        let deleted = blocking(move || {
            let roots = listed.iter().map(|folder| &folder.root);
            HashSet::<PathBuf>::from_iter(roots.filter(|root| is_deleted(root)).cloned())
        });
        let Ok(deleted) = timeout(SEARCH_TIMEOUT, deleted).await else { return Ok(()) };
        let deleted = deleted?;
        if deleted.is_empty() {
            return Ok(());
        }
        let turn = self.take_turn().await;
        let listed = self.cache.listed();
        let mut removed = Vec::new();
        let mut locks = Vec::new();
        let mut in_use = HashSet::new();
        for repository in self.repositories().await? {
            let folders = listed.iter().filter(|folder| folder.repository == repository.name);
            let (gone, left): (Vec<&IndexedFolder>, Vec<_>) =
                folders.partition(|folder| deleted.contains(&folder.root));
            if gone.is_empty() {
                continue;
            }
            let Ok(lock) = self.projects.lock_of(repository.id).try_write_owned() else {
                in_use.insert(repository.name);
                continue;
            };
            locks.push(lock);
            self.unfollow(|one| one.repository() == repository.id && deleted.contains(one.root()));
            if left.is_empty() || self.index_bytes(repository.id) <= MAX_REMADE_BYTES {
                removed.push(repository);
            } else {
                let manager = Arc::clone(&self.state.manager);
                blocking(move || manager.expect_former_files(repository.id)).await??;
            }
        }
        let dropped =
            |one: &IndexedFolder| deleted.contains(&one.root) && !in_use.contains(&one.repository);
        self.remove(&turn, &removed, dropped).await
    }

    /// Erases the copies of deleted and overwritten files.
    pub(crate) async fn erase_former_files(&self) {
        if let Err(error) = self.state.manager.erase_former_files().await {
            tracing::warn!(%error, "cannot erase deleted files from the cache; the next start tries again");
        }
    }

    fn index_bytes(&self, id: RepositoryId) -> u64 {
        self.state.manager.index().shard_of(id).map_or(0, |shard| shard.repository_bytes(id))
    }

    /// Returns the listed folders, sorted by path.
    pub(crate) async fn sizes(self: &Arc<Self>) -> Result<Vec<FolderSize>, UpdateError> {
        self.forget_deleted().await?;
        let server = Arc::clone(self);
        let repositories = self.repositories().await?;
        blocking(move || {
            let size = |folder: &IndexedFolder| {
                let mut size = FolderSize {
                    root: folder.root.clone(),
                    repository: folder.repository.clone(),
                    bytes: 0,
                };
                if let Some(one) = repositories.iter().find(|one| one.name == folder.repository) {
                    let mirror = server.state.config.base_path.join(one.id.to_string());
                    size.bytes = Amount::in_folder(&mirror).bytes + server.index_bytes(one.id);
                }
                size
            };
            let mut sizes = Vec::from_iter(server.cache.listed().iter().map(size));
            sizes.sort_by(|a, b| a.root.cmp(&b.root));
            sizes
        })
        .await
    }
}

fn is_deleted(root: &Path) -> bool {
    use io::ErrorKind::{NotADirectory, NotFound};
    match root.symlink_metadata() {
        Ok(file) => !file.is_dir(),
        Err(error) => matches!(error.kind(), NotFound | NotADirectory),
    }
}
