//! Repositories whose files come from folders on disk instead of commits.
//!
//! A plain folder that a user has added is one repository with one branch. The local server puts the working trees and
//! clones of a project into one repository, each as a branch, and makes the one that is searched the default branch.

use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use aeterna_index::search::Visible;
use aeterna_index::{RepositoryId, Shard};
use aeterna_repo_folder::{Options, Unlisted};
use gix::hash::Kind as HashKind;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::inner::Inner;
use super::working_folder::{Version, WorkingFolder};
use crate::git::{self, FetchContext, Fetched, FolderMirror, GitError, MirrorPaths};
use crate::{ManagerError, StoredUrl};

const PLAIN_BRANCH: &str = "files";
/// Unused objects are removed by one in this many jobs.
const PRUNE_EVERY: u64 = 32;

pub(crate) struct Folders {
    pub(super) groups: Mutex<HashMap<RepositoryId, Group>>,
    /// Whether plain folders may be added and read.
    pub(super) are_allowed: AtomicBool,
}

/// The folders of one repository that were used since the start.
#[derive(Default)]
pub(super) struct Group {
    pub(super) folders: Vec<Arc<WorkingFolder>>,
    /// The branch that the next job makes the default one.
    pub(super) default: Option<String>,
    /// Number of requests for a job.
    pub(super) requests: u64,
    /// Number of the last request that a job has served, and the job's error.
    pub(super) served: watch::Sender<(u64, Option<String>)>,
    jobs: u64,
}

impl Folders {
    pub(super) fn new(are_allowed: bool) -> Self {
        Self { groups: Mutex::default(), are_allowed: AtomicBool::new(are_allowed) }
    }

    /// Returns the folder of a repository with this root, which is added if necessary.
    pub(super) fn folder(
        &self,
        id: RepositoryId,
        (root, branch): (&Path, String),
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

    fn of(&self, id: RepositoryId) -> Vec<Arc<WorkingFolder>> {
        self.groups.lock().get(&id).map(|group| group.folders.clone()).unwrap_or_default()
    }

    pub(super) fn of_branch(&self, id: RepositoryId, branch: &str) -> Option<Arc<WorkingFolder>> {
        self.of(id).into_iter().find(|folder| folder.branch == branch)
    }

    /// Returns the working folders that the queries of a caller cover.
    pub(super) fn searched(&self, visible: &Visible) -> Vec<Arc<WorkingFolder>> {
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
    pub(super) fn begin_job(&self, id: RepositoryId) -> u64 {
        self.groups.lock().get(&id).map_or(0, |group| group.requests)
    }

    /// Returns the latest snapshot of each branch, and whether its files must be listed anew.
    pub(super) fn snapshots(&self, id: RepositoryId) -> BTreeMap<String, (Arc<Version>, bool)> {
        let of = |folder: Arc<WorkingFolder>| {
            let versions = folder.versions.lock();
            Some((folder.branch.clone(), (versions.written.clone()?, versions.needs_listing)))
        };
        self.of(id).into_iter().filter_map(of).collect()
    }
}

/// Starts the work that waits for a repository's first query.
pub(super) fn complete_index(inner: &Inner, shard: &Shard, id: RepositoryId) {
    // A job that has not reached the index yet starts this work at its end.
    if shard.expect_queries(id) && shard.is_indexed(id) {
        inner.schedule_history_gaps(id);
        inner.schedule_commits(id);
        inner.backlog.maintenance.wake();
    }
}

/// Records which snapshots a job has indexed, and wakes those who wait for it. This blocks.
pub(super) fn end_job(inner: &Inner, (id, request): (RepositoryId, u64), error: Option<String>) {
    let shard = inner.index.shard_of(id).ok().filter(|_| error.is_none());
    for folder in inner.folders.of(id) {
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
    if let Some(group) = inner.folders.groups.lock().get(&id) {
        group.served.send_replace((request, error));
    }
}

/// Returns the folder that a plain folder's URL names, if it may still be read.
fn plain(
    inner: &Inner,
    id: RepositoryId,
    url: &str,
) -> Result<Option<Arc<WorkingFolder>>, GitError> {
    let Some(root) = StoredUrl::read(url).folder() else { return Ok(None) };
    if !inner.config.git.allow_local_paths {
        return Err(GitError::LocalPathNotAllowed);
    }
    if !inner.folders.are_allowed.load(Ordering::Relaxed) {
        let detail = "it is a plain folder, and `git.allow_folders` is off".to_owned();
        return Err(GitError::NotARepository { location: root.to_owned(), detail });
    }
    let own = &inner.remotes.own_files;
    own.check_folder(Path::new(root))?;
    let git = &inner.config.git;
    let options = Options {
        max_entries: git.max_files,
        max_bytes: git.max_repository_bytes,
        max_watches: 0,
        skipped: own.skipped(),
    };
    Ok(Some(inner.folders.folder(id, (Path::new(root), PLAIN_BRANCH.to_owned()), options)))
}

/// Returns whether the files of a plain folder differ from the indexed ones. This blocks.
pub(super) fn has_changed(
    inner: &Inner,
    id: RepositoryId,
    url: &str,
) -> Result<bool, ManagerError> {
    let Some(folder) = plain(inner, id, url)? else { return Ok(false) };
    let (now, owners) = folder.state().map_err(|error| folder.unreadable(&error))?;
    let indexed = folder.versions.lock().indexed.clone();
    Ok(indexed.is_none_or(|indexed| indexed.generation < now || indexed.owners != owners))
}

/// Writes snapshots of the folders that were asked for. This blocks.
pub(super) fn fetch(
    inner: &Inner,
    (id, url): (RepositoryId, &str),
    from_scratch: bool,
    cancel: &AtomicBool,
) -> Result<Fetched, ManagerError> {
    let (home, temporary) =
        (inner.mirror_path(id), inner.config.base_path.join(format!("tmp-{id}")));
    let context = FetchContext {
        config: &inner.config.git,
        stop: &|| cancel.load(Ordering::Acquire),
        report: &|progress| inner.report(id, progress),
        location: StoredUrl::read(url).folder().unwrap_or(url).to_owned(),
        started: Instant::now(),
    };
    let place = MirrorPaths { home: &home, temporary: &temporary };
    let fetched = write_snapshots(inner, (id, url), (place, from_scratch), &context);
    if fetched.is_err() {
        git::remove_folder(&temporary)?;
    }
    Ok(fetched?)
}

fn write_snapshots(
    inner: &Inner,
    (id, url): (RepositoryId, &str),
    (place, from_scratch): (MirrorPaths<'_>, bool),
    context: &FetchContext<'_>,
) -> Result<Fetched, GitError> {
    let plain = plain(inner, id, url)?;
    let is_sha256 = StoredUrl::read(url).has_sha256_folders();
    let hash = if is_sha256 { HashKind::Sha256 } else { HashKind::Sha1 };
    let mut mirror = FolderMirror::open(place, hash, from_scratch)?;
    let (default, jobs) = inner.folders.groups.lock().get_mut(&id).map_or((None, 0), |group| {
        group.jobs += 1;
        (group.default.clone(), group.jobs)
    });
    let (folders, mut written) = (inner.folders.of(id), Vec::new());
    for folder in &folders {
        let is_wanted = std::mem::take(&mut folder.versions.lock().is_wanted);
        if !(is_wanted || from_scratch || plain.is_some()) {
            continue;
        }
        let git = folder.git();
        match folder.write((&mut mirror, git.as_ref()), inner.config.index.max_file_bytes, context)
        {
            Ok(version) => written.push((folder, Arc::new(version))),
            // The other folders of the repository do not depend on this one.
            Err(error @ GitError::Unreadable { .. }) if plain.is_none() => {
                folder.versions.lock().failure = Some(error.to_string());
                continue;
            }
            Err(error) => return Err(error),
        }
        if plain.is_some() || default.as_ref() == Some(&folder.branch) || !mirror.has_default() {
            mirror.set_default(&folder.branch, git.as_ref())?;
        }
    }
    let earlier = inner.folders.snapshots(id).into_values().map(|(version, _)| version);
    let trees = written.iter().map(|(_, version)| Arc::clone(version)).chain(earlier);
    let kept = (jobs % PRUNE_EVERY == 1).then(|| trees.map(|one| one.snapshot.files).collect());
    let fetched = mirror.finish(place, kept, plain.as_deref().map(notices).unwrap_or_default())?;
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

fn notices(folder: &WorkingFolder) -> Vec<String> {
    let files = folder.files.lock();
    let unlisted = files.iter().flat_map(|files| files.unlisted());
    let repositories = unlisted.filter(|(_, kind)| *kind == Unlisted::Repository).count();
    let plain = "it is not a git repository: its files are indexed as they are, without hidden and ignored ones";
    let nested =
        format!("{repositories} git repositories in it are left out; add them by themselves");
    [Some(plain.to_owned()), (repositories > 0).then_some(nested)].into_iter().flatten().collect()
}
