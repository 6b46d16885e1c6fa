//! Repositories whose files come from folders on disk instead of commits.
//!
//! A plain folder that a user has added is one repository with one branch. The local server puts the working trees and
//! clones of a project into one repository, each as a branch, and makes the one that is searched the default branch.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aeterna_index::search::Visible;
use aeterna_index::{RepositoryId, ShardSet};
use aeterna_repo_folder::{Options, Unlisted};
use gix::hash::Kind as HashKind;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::working_folder::{Version, WorkingFolder};
use crate::git::{self, FetchContext, Fetched, FolderMirror, GitError, MirrorPaths, OwnFiles};
use crate::manager::model::remote_access::RemoteAccess;
use crate::{GitConfig, ManagerConfig, ManagerError, StoredUrl};

const PLAIN_BRANCH: &str = "files";
/// Unused objects are removed by one in this many jobs.
const PRUNE_EVERY: u64 = 32;

pub(crate) struct Folders {
    pub(crate) groups: Mutex<HashMap<RepositoryId, Group>>,
    /// Whether plain folders may be added and read.
    pub(crate) are_allowed: AtomicBool,
    base_path: PathBuf,
    git: GitConfig,
    max_file_bytes: u64,
    own_files: OwnFiles,
}

/// The folders of one repository that were used since the start.
#[derive(Default)]
pub(crate) struct Group {
    pub(crate) folders: Vec<Arc<WorkingFolder>>,
    /// The branch that the next job makes the default one.
    pub(crate) default: Option<String>,
    /// Number of requests for a job.
    pub(crate) requests: u64,
    /// Number of the last request that a job has served, and the job's error.
    pub(crate) served: watch::Sender<(u64, Option<String>)>,
    jobs: u64,
    /// Whether the next job removes unused objects.
    pub(crate) must_prune: bool,
}

impl Folders {
    pub(crate) fn new(config: &ManagerConfig, remotes: &RemoteAccess) -> Self {
        Self {
            groups: Mutex::default(),
            are_allowed: AtomicBool::new(remotes.allow_folders),
            base_path: config.base_path.clone(),
            git: config.git.clone(),
            max_file_bytes: config.index.max_file_bytes,
            own_files: remotes.own_files.clone(),
        }
    }

    /// Returns the folder of a repository with this root, which is added if necessary.
    pub(crate) fn folder(
        &self,
        id: RepositoryId,
        root: &Path,
        branch: String,
        options: Options,
    ) -> Arc<WorkingFolder> {
        let mut groups = self.groups.lock();
        let folders = &mut groups.entry(id).or_default().folders;
        if let Some(known) = folders.iter().find(|known| known.root == root) {
            return Arc::clone(known);
        }
        let folder = Arc::new(WorkingFolder {
            repository: id,
            root: root.to_owned(),
            reads_git: branch != PLAIN_BRANCH,
            branch,
            options,
            files: Mutex::default(),
            versions: Mutex::default(),
        });
        folders.push(Arc::clone(&folder));
        folder
    }

    pub(crate) fn of(&self, id: RepositoryId) -> Vec<Arc<WorkingFolder>> {
        self.groups.lock().get(&id).map(|group| group.folders.clone()).unwrap_or_default()
    }

    pub(crate) fn of_branch(&self, id: RepositoryId, branch: &str) -> Option<Arc<WorkingFolder>> {
        self.of(id).into_iter().find(|folder| folder.branch == branch)
    }

    /// Returns the working folders that the queries of a caller cover.
    pub(crate) fn searched(&self, visible: &Visible) -> Vec<Arc<WorkingFolder>> {
        let default = |group: &Group| {
            let is_default =
                |one: &&Arc<WorkingFolder>| group.default.as_ref() == Some(&one.branch);
            group.folders.iter().find(is_default).cloned()
        };
        let groups = self.groups.lock();
        let visible = groups.iter().filter(|(id, _)| visible.contains(id));
        visible.filter_map(|(_, group)| default(group)).collect()
    }

    pub(crate) fn forget(&self, is_gone: impl Fn(&RepositoryId) -> bool) {
        self.groups.lock().retain(|id, _| !is_gone(id));
    }

    /// Returns the number of the last request that a job which starts now serves.
    pub(crate) fn begin_job(&self, id: RepositoryId) -> u64 {
        self.groups.lock().get(&id).map_or(0, |group| group.requests)
    }

    /// Returns the latest snapshot of each branch, and whether its files must be listed anew.
    pub(crate) fn snapshots(&self, id: RepositoryId) -> BTreeMap<String, (Arc<Version>, bool)> {
        let of = |folder: Arc<WorkingFolder>| {
            let versions = folder.versions.lock();
            Some((folder.branch.clone(), (versions.written.clone()?, versions.needs_listing)))
        };
        self.of(id).into_iter().filter_map(of).collect()
    }

    /// Records which snapshots a job has indexed, and wakes those who wait for it. This blocks.
    pub(crate) fn end_job(
        &self,
        index: &ShardSet,
        id: RepositoryId,
        request: u64,
        error: Option<String>,
    ) {
        let shard = if error.is_none() { index.shard_of(id).ok() } else { None };
        for folder in self.of(id) {
            let mut files = folder.files.lock();
            let mut versions = folder.versions.lock();
            let is_indexed = |written: &Arc<Version>| {
                shard.as_ref().is_some_and(|shard| folder.is_in(shard, written))
            };
            if let Some(written) = versions.written.clone().filter(is_indexed) {
                files.iter_mut().for_each(|files| files.forget_until(written.generation));
                (versions.indexed, versions.needs_listing) = (Some(written), false);
            }
        }
        if let Some(group) = self.groups.lock().get(&id) {
            group.served.send_replace((request, error));
        }
    }

    /// Returns the folder that a plain folder's URL names, if it may still be read.
    fn plain(&self, id: RepositoryId, url: &str) -> Result<Option<Arc<WorkingFolder>>, GitError> {
        let Some(root) = StoredUrl::read(url).folder() else { return Ok(None) };
        if !self.git.allow_local_paths {
            return Err(GitError::LocalPathNotAllowed);
        }
        if !self.are_allowed.load(Ordering::Relaxed) {
            let detail = "it is a plain folder, and `git.allow_folders` is off".to_owned();
            return Err(GitError::NotARepository { location: root.to_owned(), detail });
        }
        let own = &self.own_files;
        own.check_folder(Path::new(root))?;
        let git = &self.git;
        let options = Options {
            max_entries: git.max_files,
            max_bytes: git.max_repository_bytes,
            max_watches: 0,
            skipped: own.skipped(),
        };
        Ok(Some(self.folder(id, Path::new(root), PLAIN_BRANCH.to_owned(), options)))
    }

    /// Returns whether the files of a plain folder differ from the indexed ones. This blocks.
    pub(crate) fn has_changed(&self, id: RepositoryId, url: &str) -> Result<bool, ManagerError> {
        let Some(folder) = self.plain(id, url)? else { return Ok(false) };
        let (now, owners) = folder.state().map_err(|error| folder.unreadable(&error))?;
        let indexed = folder.versions.lock().indexed.clone();
        Ok(indexed.is_none_or(|indexed| indexed.generation < now || indexed.owners != owners))
    }

    /// Writes snapshots of the folders that were asked for. This blocks.
    pub(crate) fn fetch(
        &self,
        id: RepositoryId,
        url: &str,
        from_scratch: bool,
        context: &FetchContext<'_>,
    ) -> Result<Fetched, ManagerError> {
        let home = self.base_path.join(id.to_string());
        let temporary = self.base_path.join(format!("tmp-{id}"));
        let place = MirrorPaths { home: &home, temporary: &temporary };
        let fetched = self.write_snapshots(id, url, place, from_scratch, context);
        if fetched.is_err() {
            git::remove_folder(&temporary)?;
        }
        Ok(fetched?)
    }

    fn write_snapshots(
        &self,
        id: RepositoryId,
        url: &str,
        place: MirrorPaths<'_>,
        from_scratch: bool,
        context: &FetchContext<'_>,
    ) -> Result<Fetched, GitError> {
        let plain = self.plain(id, url)?;
        let is_sha256 = StoredUrl::read(url).has_sha256_folders();
        let hash = if is_sha256 { HashKind::Sha256 } else { HashKind::Sha1 };
        let mut mirror = FolderMirror::open(place, hash, from_scratch)?;
        let (default, prunes) = self.groups.lock().get_mut(&id).map_or((None, false), |group| {
            group.jobs += 1;
            let prunes = std::mem::take(&mut group.must_prune) || group.jobs % PRUNE_EVERY == 1;
            (group.default.clone(), prunes)
        });
        let folders = self.of(id);
        let mut written = Vec::new();
        for folder in &folders {
            let is_wanted = std::mem::take(&mut folder.versions.lock().is_wanted);
            if !(is_wanted || from_scratch || plain.is_some()) {
                continue;
            }
            let git = folder.git();
            match folder.write(&mut mirror, git.as_ref(), self.max_file_bytes, context) {
                Ok(version) => written.push((folder, Arc::new(version))),
                // The other folders of the repository do not depend on this one.
                Err(error @ GitError::Unreadable { .. }) if plain.is_none() => {
                    folder.versions.lock().failure = Some(error.to_string());
                    continue;
                }
                Err(error) => return Err(error),
            }
            if plain.is_some() || default.as_ref() == Some(&folder.branch) || !mirror.has_default()
            {
                mirror.set_default(&folder.branch, git.as_ref())?;
            }
        }
        let earlier = self.snapshots(id).into_values().map(|(version, _)| version);
        let trees = written.iter().map(|(_, version)| Arc::clone(version)).chain(earlier);
        let kept = prunes.then(|| trees.map(|one| one.snapshot.files).collect());
        let fetched =
            mirror.finish(place, kept, plain.as_deref().map(notices).unwrap_or_default())?;
        for (folder, version) in written {
            let mut versions = folder.versions.lock();
            let former = versions.written.replace(Arc::clone(&version));
            versions.needs_listing |= match former {
                Some(former) => former.snapshot.hidden != version.snapshot.hidden,
                None => folder.reads_git,
            };
            versions.failure = None;
        }
        Ok(fetched)
    }
}

fn notices(folder: &WorkingFolder) -> Vec<String> {
    let files = folder.files.lock();
    let unlisted = files.iter().flat_map(|files| files.unlisted());
    let repositories = unlisted.filter(|(_, kind)| *kind == Unlisted::Repository).count();
    let plain = "it is not a git repository: its files are indexed as they are, without hidden and ignored ones";
    let nested =
        format!("{repositories} git repositories in it are left out; add them by themselves");
    [Some(plain.to_owned()), (repositories > 0).then_some(nested)].into_iter().flatten().collect()
}
