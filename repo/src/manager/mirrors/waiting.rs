//! Waiting for passes: reads wait for a download, jobs and handovers for an upload.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use gix::hash::ObjectId;

use super::{recorded_commits, role_for};
use crate::git::{GitError, Mirror, ObjectDb};
use crate::manager::state::inner::Inner;
use crate::manager::state::mirror_queue::{MirrorLock, Outcome};
use crate::repository::Repository;
use crate::{ManagerError, blocking, shards};

const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Replaces [`READ_TIMEOUT`] while the shard's index is being downloaded. For a large mirror, it counts from the start
/// of the download.
const BRIEF_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a read of a file waits for the mirror before it asks the index.
const FILE_TIMEOUT: Duration = Duration::from_millis(250);
/// How long a replica that has all indexed commits waits for newer refs, such as tags.
const REFS_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a job waits for cold storage. After that, a new owner fetches what cold storage lacks.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Inner {
    /// Opens a mirror that has these commits. Waits for its download if necessary. Blocks.
    ///
    /// # Errors
    /// [`ManagerError::MirrorPending`] if cold storage lacks a commit too, or after [`READ_TIMEOUT`]. The download or
    /// the owner's fetch continues.
    pub(crate) fn open_mirror(
        &self,
        id: RepositoryId,
        name: &str,
        commits: &[ObjectId],
    ) -> Result<(Mirror, ObjectDb), ManagerError> {
        let began = Instant::now();
        if !self.ownership.owns_repository(id) && self.mirrors.status(id) == (true, false) {
            self.wait_for_pass(id, began, REFS_TIMEOUT);
        }
        if let Some(opened) = self.open_complete(id, commits)? {
            return Ok(opened);
        }
        self.wait_for_pass(id, began, READ_TIMEOUT);
        let opened = self.open_complete(id, commits)?;
        opened.ok_or_else(|| ManagerError::MirrorPending { name: name.to_owned() })
    }

    /// Like [`Self::open_mirror`], but in a cluster also opens a mirror that still lacks some of the commits.
    pub(crate) fn open_partial_mirror(
        &self,
        id: RepositoryId,
        name: &str,
        commits: &[ObjectId],
    ) -> Result<(Mirror, ObjectDb), ManagerError> {
        match self.open_mirror(id, name, commits) {
            Err(error @ ManagerError::MirrorPending { .. }) if self.cluster.is_some() => {
                self.open_complete(id, &[])?.ok_or(error)
            }
            opened => opened,
        }
    }

    /// Opens a mirror that has these commits, for work in the background. Otherwise requests it, and does not wait.
    pub(crate) fn open_or_request_mirror(
        &self,
        id: RepositoryId,
        commits: &[ObjectId],
    ) -> Result<Option<(Mirror, ObjectDb)>, GitError> {
        let opened = self.open_complete(id, commits)?;
        // After a fetch was requested, further passes would only repeat their calls to the catalog and cold storage.
        if opened.is_none()
            && self.history_archive(id).is_none()
            && !self.mirrors.notes(id).has_requested_fetch
        {
            self.mirrors.request_unless_pending(id);
        }
        Ok(opened)
    }

    fn wait_for_pass(&self, id: RepositoryId, began: Instant, timeout: Duration) {
        if let Some(asked) = self.mirrors.request_for_read(id) {
            let stop = || began.elapsed() >= timeout || self.is_mirror_far_off(id, began);
            self.mirrors.wait(id, asked, stop);
        }
    }

    /// Returns whether a read that began at `began` should give up, because the mirror will take long.
    fn is_mirror_far_off(&self, id: RepositoryId, began: Instant) -> bool {
        let large = self.mirrors.large_downloads.lock().get(&id).copied();
        large.is_some_and(|since| since.elapsed() >= BRIEF_TIMEOUT)
            || began.elapsed() >= BRIEF_TIMEOUT && self.is_index_downloading(id)
    }

    fn is_index_downloading(&self, id: RepositoryId) -> bool {
        let shard = self.index.number_of(id);
        self.cluster.as_ref().is_some_and(|cluster| cluster.is_searched_while_restoring(shard))
    }

    /// Returns false if the mirror is known to have the revisions that the catalog names.
    pub(crate) fn may_lack_mirror(&self, repository: &Repository) -> bool {
        let id = repository.id;
        let indexed_at = repository.indexed_at;
        self.history_archive(id).is_some()
            || self.cluster.is_some()
                && indexed_at.is_some()
                && (self.mirrors.notes(id).complete_at < indexed_at
                    || !self.config.mirror_path(id).exists())
    }

    /// Returns whether the mirror has the revisions that the catalog names, after at most [`FILE_TIMEOUT`]. Starts no
    /// download that would compete with that of the index. Blocks.
    pub(crate) fn has_mirror_soon(&self, repository: &Repository) -> Result<bool, GitError> {
        let id = repository.id;
        let commits = recorded_commits(repository);
        if self.open_complete(id, &commits)?.is_some() {
            return Ok(true);
        }
        if self.is_index_downloading(id) || self.history_archive(id).is_some() {
            return Ok(false);
        }
        self.wait_for_pass(id, Instant::now(), FILE_TIMEOUT);
        Ok(self.open_complete(id, &commits)?.is_some())
    }

    /// Waits until the mirror has the revisions that the catalog names, by a download or by a fetch.
    /// After a failed fetch, it waits only for the download. An archived history is restored.
    ///
    /// # Errors
    /// Fails with [`ManagerError::MirrorPending`] if there is no mirror after [`READ_TIMEOUT`], or earlier if it will
    /// take long. One that lacks commits still serves the others.
    pub(crate) async fn wait_for_mirror(
        self: &Arc<Self>,
        repository: &Repository,
    ) -> Result<(), ManagerError> {
        let id = repository.id;
        let indexed_at = repository.indexed_at;
        if !self.may_lack_mirror(repository) {
            return Ok(());
        }
        if self.history_archive(id).is_some() {
            self.restore_history(id).await?;
        }
        let inner = self.clone();
        let commits = recorded_commits(repository);
        let has_failed = repository.last_error.is_some();
        blocking::run("wait-for-mirror", move || {
            let began = Instant::now();
            if !inner.ownership.owns_repository(id) && !inner.mirrors.status(id).1 {
                inner.wait_for_pass(id, began, REFS_TIMEOUT);
            }
            while inner.open_complete(id, &commits)?.is_none() {
                if began.elapsed() >= READ_TIMEOUT
                    || inner.is_mirror_far_off(id, began)
                    || inner.stopping()
                {
                    return Ok(());
                }
                inner.wait_for_pass(id, began, READ_TIMEOUT);
                if has_failed {
                    return Ok(());
                }
                if inner.open_complete(id, &commits)?.is_none() {
                    std::thread::sleep(POLL_INTERVAL);
                }
            }
            if inner.ownership.owns_repository(id) {
                inner.mirrors.note(id, |notes| notes.complete_at = indexed_at);
            }
            Ok(())
        })
        .await?;
        if self.config.mirror_path(id).exists() {
            Ok(())
        } else {
            Err(ManagerError::MirrorPending { name: repository.name.clone() })
        }
    }

    /// Takes a mirror's lock for a job. Only a download that the job needs too holds it for long.
    pub(crate) async fn lock_mirror(
        &self,
        id: RepositoryId,
        cancel: &AtomicBool,
    ) -> Result<MirrorLock, ManagerError> {
        loop {
            match self.mirrors.try_lock(id) {
                Some(lock) => return Ok(lock),
                None if cancel.load(Ordering::Acquire) => return Err(GitError::Cancelled.into()),
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }
}

/// Waits until cold storage has the index of a repository, and the mirror whose upload was requested at `asked`. Ends
/// early if an upload fails, so that indexing continues during an outage.
pub(crate) async fn wait_until_stored(
    inner: &Arc<Inner>,
    id: RepositoryId,
    asked: Option<Instant>,
    cancel: &Arc<AtomicBool>,
) -> Result<(), ManagerError> {
    let Some(cluster) = &inner.cluster else { return Ok(()) };
    let shard = inner.index.number_of(id);
    let Some(held) = cluster.held(shard) else { return Ok(()) };
    let shared = inner.clone();
    let cancel = cancel.clone();
    let began = Instant::now();
    let stop = move || {
        began.elapsed() >= STORE_TIMEOUT
            || cancel.load(Ordering::Acquire)
            || held.upload_error().is_some()
            || shared.pauses.current().is_some()
    };
    let mirror = async {
        let Some(asked) = asked else { return Ok(None) };
        let queue = inner.mirrors.clone();
        let stop = stop.clone();
        blocking::run("wait-for-upload", move || Ok(queue.wait(id, asked, stop))).await
    };
    let stopped = async {
        while !stop() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let index = async {
        tokio::select! {
            biased;
            () = stopped => Ok(()),
            uploaded = shards::upload_now(inner, cluster, shard) => match uploaded {
                Err(error) if error.is_fenced() => Err(error),
                // The shard's uploads report their failures, and are retried.
                _ => Ok(()),
            },
        }
    };
    let (mirror, index) = tokio::join!(mirror, index);
    mirror.and(index)
}

/// Finishes the uploads of a shard's mirrors before the node gives it up. A failure is only logged, as the next owner
/// can fetch the missing commits from their remotes.
pub(crate) async fn flush(inner: &Inner, shard: u32) {
    let ids = inner.mirrors.exchanging(inner.ownership.in_shard(shard));
    if ids.is_empty() {
        return;
    }
    let Some(held) = inner.cluster.as_ref().and_then(|cluster| cluster.held(shard)) else { return };
    let queue = inner.mirrors.clone();
    let pauses = inner.pauses.clone();
    let waiter = Arc::new(());
    // The thread outlives a cancelled caller.
    let waiters = Arc::downgrade(&waiter);
    let catalog = inner.catalog.clone();
    let flushed = blocking::run("flush-mirrors", move || {
        // The shard may be fenced, or the disk may fill, at any time. No pass runs then, and none succeeds without the
        // catalog.
        let stop = || {
            role_for(&held).is_none()
                || pauses.current().is_some()
                || !catalog.is_available()
                || waiters.strong_count() == 0
        };
        let requests: Vec<_> = ids.into_iter().map(|id| (id, queue.request_now(id))).collect();
        let mut has_all = true;
        for (id, asked) in requests {
            match queue.wait(id, asked, stop) {
                Some(Outcome::Unavailable) => return Ok(false),
                None | Some(Outcome::Failed) => has_all = false,
                Some(Outcome::Done | Outcome::Behind | Outcome::Deferred) => {}
            }
        }
        Ok(has_all)
    });
    if !matches!(flushed.await, Ok(true)) {
        tracing::warn!(
            shard,
            "some mirrors were not uploaded; the next owner fetches the missing commits"
        );
    }
}
