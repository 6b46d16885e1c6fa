//! The folders that the server follows, and their updates.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo::ManagerError;
use aeterna_repo::manager::{UpdateError, WorkingFolder, project_name};
use aeterna_repo_folder::{FolderError, Options, Unlisted, project_of};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::{OwnedRwLockReadGuard, RwLock, Semaphore};
use tokio::task::spawn_blocking;

use crate::server::LocalServer;

/// Maximum number of working trees in one project.
const MAX_TREES: usize = 1_000;
/// Maximum number of followed folders. Those that were unused the longest are dropped.
const MAX_FOLLOWED: usize = 2 * MAX_TREES;
/// After an update in the background, the next one waits this many times as long as it took, up to [`LONGEST_REST`].
const REST_FACTOR: u32 = 10;
const LONGEST_REST: Duration = Duration::from_secs(30);
/// Time for which a directory is not tried again after a failure, if listing it was slow.
const FAILURE_REST: Duration = Duration::from_secs(600);

/// Folders by root and name of their repository, with the time of their last use.
type Followed = BTreeMap<(PathBuf, String), (Arc<WorkingFolder>, Instant)>;

pub(crate) struct Projects {
    followed: Mutex<Followed>,
    /// A request holds a repository's lock for reading, and for writing while it changes the default folder.
    locks: Mutex<HashMap<RepositoryId, Arc<RwLock<()>>>>,
    /// Earliest time of a directory's next update in the background; `None` while one is due.
    resting: Mutex<HashMap<PathBuf, Option<Instant>>>,
    /// Updates in the background take turns.
    background: Semaphore,
    /// Time of the last check of the cache's size.
    pub(crate) space: tokio::sync::Mutex<Option<Instant>>,
}

impl Default for Projects {
    fn default() -> Self {
        Self {
            followed: Mutex::default(),
            locks: Mutex::default(),
            resting: Mutex::default(),
            background: Semaphore::new(1),
            space: tokio::sync::Mutex::default(),
        }
    }
}

/// The working trees of a project, as the default branches of their repositories until this is dropped.
pub(crate) struct OpenProject {
    pub(crate) folders: Vec<(String, Arc<WorkingFolder>)>,
    _locks: Vec<OwnedRwLockReadGuard<()>>,
}

impl Projects {
    /// Returns the followed folders with this root.
    pub(crate) fn at(&self, root: &Path) -> Vec<(String, Arc<WorkingFolder>)> {
        let mut followed = self.followed.lock();
        let same = followed
            .range_mut((root.to_owned(), String::new())..)
            .take_while(|((other, _), _)| other == root);
        same.map(|((_, name), (folder, used_at))| {
            *used_at = Instant::now();
            (name.clone(), Arc::clone(folder))
        })
        .collect()
    }

    /// Returns when each repository was last used, if it was since the start.
    pub(crate) fn uses(&self) -> HashMap<RepositoryId, Instant> {
        let mut all = Vec::from_iter(
            self.followed.lock().values().map(|(folder, at)| (folder.repository(), *at)),
        );
        all.sort_by_key(|(_, at)| *at);
        all.into_iter().collect()
    }

    pub(crate) fn lock_of(&self, id: RepositoryId) -> Arc<RwLock<()>> {
        Arc::clone(self.locks.lock().entry(id).or_default())
    }

    pub(crate) fn forget_repository(&self, id: RepositoryId) {
        self.followed.lock().retain(|_, (folder, _)| folder.repository() != id);
        self.locks.lock().remove(&id);
    }
}

impl LocalServer {
    /// Waits until the index has the text of a project as it is now. `started` gets each folder before it is indexed.
    pub(crate) async fn open_project(
        &self,
        root: &Path,
        started: impl Fn(&Arc<WorkingFolder>),
    ) -> Result<OpenProject, String> {
        let mut folders = self.folders_of(root).await?;
        // All requests take the locks in the same order.
        folders.sort_by_key(|(_, folder)| folder.repository());
        let (mut reading, mut writing) = (Vec::new(), Vec::new());
        for (_, folder) in &folders {
            started(folder);
            let lock = self.projects.lock_of(folder.repository());
            let shared = Arc::clone(&lock).read_owned().await;
            if self.state.manager.is_default_folder(folder) {
                reading.push(shared);
            } else {
                drop(shared);
                writing.push(lock.write_owned().await);
            }
        }
        let updated = join_all(folders.iter().map(|(_, folder)| self.update(folder, true))).await;
        updated.into_iter().collect::<Result<(), String>>()?;
        reading.extend(writing.into_iter().map(|lock| lock.downgrade()));
        Ok(OpenProject { folders, _locks: reading })
    }

    /// Returns the folder at `root` and the working trees below it, each in a repository of its own.
    async fn folders_of(&self, root: &Path) -> Result<Vec<(String, Arc<WorkingFolder>)>, String> {
        let (mut next, mut folders, mut names) =
            (vec![root.to_owned()], Vec::new(), HashSet::new());
        while let Some(tree) = next.pop() {
            if folders.len() == MAX_TREES {
                return Err(cannot_index(
                    root,
                    &format!("it has more than {MAX_TREES} repositories"),
                ));
            }
            let (name, folder) = self.folder(&tree, &names).await?;
            let listed = Arc::clone(&folder);
            let nested = spawn_blocking(move || {
                listed.with_files(|files, _| {
                    let trees = files.unlisted().filter(|(_, kind)| *kind == Unlisted::Repository);
                    let trees = trees.map(|(path, _)| listed.root().join(OsStr::from_bytes(&path)));
                    (Vec::from_iter(trees), files.file_count())
                })
            });
            let nested = nested.await.map_err(|error| cannot_index(&tree, &error))?;
            let (nested, files) = nested.map_err(|error| cannot_list(&tree, &error))?;
            // A folder of nothing but clones is no repository itself.
            if files > 0 || nested.is_empty() {
                names.insert(name.clone());
                folders.push((name, folder));
            }
            next.extend(nested.into_iter().rev());
        }
        Ok(folders)
    }

    /// Returns a followed folder with its name. Only one folder of a repository is searched at a time, so a folder gets
    /// another repository if its own is `taken`.
    async fn folder(
        &self,
        root: &Path,
        taken: &HashSet<String>,
    ) -> Result<(String, Arc<WorkingFolder>), String> {
        if let Some(known) =
            self.projects.at(root).into_iter().find(|(name, _)| !taken.contains(name))
        {
            return Ok(known);
        }
        if root.to_str().is_none() {
            return Err(cannot_index(root, &"its path is not UTF-8"));
        }
        let place = root.to_owned();
        let usual = spawn_blocking(move || project_name(&place))
            .await
            .map_err(|error| cannot_index(root, &error))?;
        let numbered = (2..).map(|number| usual.replacen('/', &format!("-{number}/"), 1));
        let name = [usual.clone()]
            .into_iter()
            .chain(numbered)
            .find(|name| !taken.contains(name))
            .unwrap_or_default();
        let config = &self.state.config;
        let options = Options {
            // The index and the copies of the files together are about as large as the files.
            max_bytes: config.local_cache_bytes / 2,
            max_watches: usize::try_from(config.local_max_watches).unwrap_or(usize::MAX),
            skipped: self.claim.data().parent().map(Path::to_owned).into_iter().collect(),
            ..Options::default()
        };
        let folder = self.state.manager.working_folder(&name, root, options).await;
        let folder = folder.map_err(|error| self.failure(root, error.into()))?;
        let mut followed = self.projects.followed.lock();
        followed.insert((root.to_owned(), name.clone()), (Arc::clone(&folder), Instant::now()));
        if followed.len() > MAX_FOLLOWED
            && let Some(oldest) =
                followed.iter().min_by_key(|(_, (_, at))| *at).map(|(key, _)| key.clone())
            && let Some((oldest, _)) = followed.remove(&oldest)
        {
            self.state.manager.forget_folder(&oldest);
        }
        Ok((name, folder))
    }

    async fn update(&self, folder: &Arc<WorkingFolder>, as_default: bool) -> Result<(), String> {
        let manager = &self.state.manager;
        let is_new = !manager.has_folder(folder);
        self.make_room(folder, is_new)
            .await
            .map_err(|reason| cannot_index(folder.root(), &reason))?;
        manager
            .update_folder(folder, as_default)
            .await
            .map_err(|error| self.failure(folder.root(), error))
    }

    /// Describes an error. If the catalog is damaged, the server stops, and the next one starts with an empty cache.
    fn failure(&self, root: &Path, error: UpdateError) -> String {
        if let UpdateError::Manager(cause @ ManagerError::Catalog(_)) = &error
            && !cause.is_disk_full()
            && !self.state.stop.asked.is_cancelled()
            && self.claim.mark_damaged().is_ok()
        {
            self.state.stop.fail(format!("the cache is damaged, and is discarded: {error}"));
        }
        cannot_index(root, &error)
    }

    /// Updates the index of a directory in the background, unless that is due already or was done just now.
    pub(crate) fn index_later(self: &Arc<Self>, directory: PathBuf) {
        let mut resting = self.projects.resting.lock();
        resting.retain(|_, until| until.is_none_or(|until| until > Instant::now()));
        if resting.contains_key(&directory) || resting.len() >= MAX_FOLLOWED {
            return;
        }
        resting.insert(directory.clone(), None);
        let (server, busy) = (Arc::clone(self), self.busy());
        tokio::spawn(async move {
            let _turn = server.projects.background.acquire().await;
            let started = Instant::now();
            let indexed = server.index(&directory).await;
            let rest = started.elapsed() * REST_FACTOR;
            let rest = match indexed {
                Ok(()) => rest.min(LONGEST_REST),
                Err(reason) => {
                    tracing::warn!("{reason}");
                    (rest * REST_FACTOR).min(FAILURE_REST)
                }
            };
            server.projects.resting.lock().insert(directory, Some(Instant::now() + rest));
            drop(busy);
        });
    }

    async fn index(&self, directory: &Path) -> Result<(), String> {
        let place = directory.to_owned();
        let root = match self.projects.at(directory).is_empty() {
            true => spawn_blocking(move || project_of(&place).to_owned()).await,
            false => Ok(place),
        };
        let root = root.map_err(|error| cannot_index(directory, &error))?;
        let (_, folder) = self.folder(&root, &HashSet::new()).await?;
        self.update(&folder, false).await
    }
}

fn cannot_list(root: &Path, error: &FolderError) -> String {
    let advice = match error {
        FolderError::TooLarge(_) => "; raise `local.cache_bytes`, or exclude files in `.ignore`",
        FolderError::TooManyEntries(_) => "; exclude some in `.ignore`",
        FolderError::Unreadable(_) | FolderError::Generated(_) => "",
    };
    cannot_index(root, &format_args!("{error}{advice}"))
}

fn cannot_index(root: &Path, reason: &dyn std::fmt::Display) -> String {
    format!("cannot index {}: {reason}", root.display())
}
