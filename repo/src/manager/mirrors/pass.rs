//! One pass over a repository's mirror: verification, download, fetch request, compaction, upload, erasure and the table of
//! commits, as needed.

use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo_model::kind::Kind;

use super::marks::{self, Stored};
use super::{MirrorBackup, Role, ancestors, compaction, erasure, recorded_commits, role, upload};
use crate::ManagerError;
use crate::catalog::{JobKind, millis};
use crate::git::{GitError, Mirror, remove_folder};
use crate::manager::state::inner::Inner;
use crate::manager::state::mirror_queue::{Outcome, Turn};
use crate::repository::{EventKind, Repository, State};

/// After a verification, failed reads start no other for this long, and for [`VERIFY_PAUSE_FACTOR`] times its duration.
const MIN_VERIFY_PAUSE: Duration = Duration::from_secs(60);
const VERIFY_PAUSE_FACTOR: u32 = 100;

pub(super) struct Pass<'a> {
    pub(super) inner: &'a Inner,
    pub(super) turn: &'a Turn<'a>,
    pub(super) role: Role,
}

impl Pass<'_> {
    pub(super) fn run(&self) -> Result<Outcome, ManagerError> {
        let inner = self.inner;
        let id = self.turn.id;
        if self.role == Role::Leaving && !self.turn.needs.exchange {
            return Ok(Outcome::Deferred);
        }
        let Some(repository) = self.repository()? else {
            inner.mirrors.note(id, |notes| *notes = Default::default());
            return Ok(Outcome::Done);
        };
        let is_interrupted = || self.is_interrupted();
        if self.turn.needs.verify
            && self.role != Role::Leaving
            && find_new_damage(inner, id, &is_interrupted)?.is_some()
        {
            // A job may have marked or replaced the mirror while it was read without the lock.
            let Some(_lock) = inner.mirrors.try_lock(id) else { return Ok(Outcome::Deferred) };
            verify(inner, id, &is_interrupted)?;
        }
        let stop = || self.is_cancelled();
        let cold = match &inner.cluster {
            Some(cluster) if inner.has_git() => Some(&*cluster.config.cold),
            _ => None,
        };
        let backup = cold.map(|cold| MirrorBackup { inner, cold, id, stop: &stop });
        if self.turn.needs.repair {
            inner.mirrors.note(id, |notes| notes.unchecked_uploads = 0);
        }
        let mut outcome = Ok(Outcome::Done);
        let mut is_complete = self.is_complete(&repository)?;
        let exchanges = backup.is_some() && (!is_complete || self.needs_exchange(&repository)?);
        if exchanges && let Some(backup) = &backup {
            outcome = self.exchange(backup, &repository, &mut is_complete);
        }
        if !is_complete && inner.cluster.is_some() {
            ancestors::adopt(inner, &repository)?;
        }
        let outcome = outcome?;
        if !is_complete {
            self.request_fetch(&repository)?;
            return Ok(Outcome::Behind);
        }
        if outcome != Outcome::Done {
            return Ok(outcome);
        }
        inner.mirrors.note(id, |notes| {
            notes.complete_at = notes.complete_at.max(repository.indexed_at);
            notes.has_requested_fetch = false;
        });
        if backup.is_some() {
            self.mark_current(&repository, exchanges)?;
        }
        if self.turn.needs.erase && inner.has_git() && !self.is_interrupted() {
            let outcome = self.erase(backup.as_ref(), &repository)?;
            if outcome != Outcome::Done {
                return Ok(outcome);
            }
        }
        if self.role == Role::Owner && self.turn.needs.compact && inner.has_git() {
            let outcome = compaction::compact(self, &repository, false)?;
            if outcome != Outcome::Done {
                return Ok(outcome);
            }
        }
        match self.update_commit_table(&repository) {
            Ok(()) | Err(GitError::Cancelled) => {}
            Err(error) => {
                tracing::warn!(repository = %id, %error, "cannot write the table of commits; history is read more slowly");
            }
        }
        Ok(Outcome::Done)
    }

    /// Reads work without the table, so nobody has to wait for it.
    fn update_commit_table(&self, repository: &Repository) -> Result<(), GitError> {
        let is_wanted = matches!(self.role, Role::Owner | Role::Replica)
            && !self.turn.is_awaited()
            && Kind::of(repository) == Kind::Git;
        if is_wanted
            && let Some(mirror) = Mirror::open(&self.inner.config.mirror_path(repository.id))?
            && mirror.is_commit_table_due()?
        {
            mirror.write_commit_table(&|| self.is_interrupted())?;
        }
        Ok(())
    }

    /// Whether a complete mirror must be compared with cold storage. Every sync changes the time of the last indexing, so
    /// the same time means that no other node has uploaded other refs.
    fn needs_exchange(&self, repository: &Repository) -> Result<bool, ManagerError> {
        let needs = self.turn.needs;
        if !needs.exchange || needs.repair || self.turn.is_awaited() {
            return Ok(needs.exchange || needs.repair);
        }
        let home = self.inner.config.mirror_path(repository.id);
        let indexed_at = repository.indexed_at.map(millis);
        let is_current = |stored: &Stored| indexed_at.is_some() && stored.indexed_at == indexed_at;
        let Some(stored) = marks::STORED.read(&home).filter(is_current) else { return Ok(true) };
        // A kill may have come between a fetch and its upload.
        Ok(self.role != Role::Replica && !upload::is_unchanged(&home, &stored)?)
    }

    /// Records that cold storage has nothing newer than the mirror, if that is known.
    fn mark_current(&self, repository: &Repository, has_exchanged: bool) -> Result<(), GitError> {
        let home = self.inner.config.mirror_path(repository.id);
        let indexed_at = repository.indexed_at.map(millis);
        let stored = marks::STORED.read(&home).filter(|stored| stored.indexed_at != indexed_at);
        let Some(stored) = stored else { return Ok(()) };
        // The lease rules out that the record is that of a later owner.
        let has_fetched_last = || {
            let Some(fetched) = marks::FETCHED.read(&home) else { return false };
            let leased = self.inner.block_on(self.inner.catalog.leased_epochs());
            let shard = self.inner.index.number_of(repository.id);
            leased.is_valid && leased.by_shard.get(&shard) == Some(&fetched)
        };
        if has_exchanged || has_fetched_last() {
            marks::STORED.write(&home, &Stored { indexed_at, ..stored })
        } else {
            Ok(())
        }
    }

    fn erase(
        &self,
        backup: Option<&MirrorBackup<'_>>,
        repository: &Repository,
    ) -> Result<Outcome, ManagerError> {
        let erased = erasure::run(self, repository);
        let Some(backup) = backup else { return erased };
        if self.role != Role::Owner {
            return erased;
        }
        if marks::needs_full_bundle(&self.inner.config.mirror_path(repository.id))
            && self.exchange(backup, repository, &mut true)? != Outcome::Done
        {
            return Ok(Outcome::Deferred);
        }
        let stop = || self.is_interrupted();
        MirrorBackup { stop: &stop, ..*backup }.collect_garbage(repository)?;
        erased
    }

    fn is_cancelled(&self) -> bool {
        self.inner.stopping()
            || self.turn.is_cancelled()
            || role(self.inner, self.turn.id).is_none()
    }

    /// Stops all work but an upload, which a node that gives up the shard waits for.
    pub(super) fn is_interrupted(&self) -> bool {
        self.is_cancelled() || role(self.inner, self.turn.id) == Some(Role::Leaving)
    }

    /// Returns the repository unless it is removed or archived. A replica then removes its mirror, as the owner's job
    /// does on the owner.
    fn repository(&self) -> Result<Option<Repository>, ManagerError> {
        let catalog = &self.inner.catalog;
        let id = self.turn.id;
        let record = self.inner.block_on(catalog.record(id))?;
        let repository =
            record.filter(|record| !record.is_erased()).map(|record| record.repository);
        let mut repository = repository.filter(|repository| repository.state != State::Archived);
        if let Some(found) = &repository
            && self.inner.block_on(self.inner.reconcile_history_archive(found))?
        {
            repository = None;
        }
        // An emptied catalog knows no repository.
        if repository.is_none()
            && self.role == Role::Replica
            && self.inner.block_on(catalog.has_cluster())?
            && let Some(_lock) = self.inner.mirrors.try_lock(id)
        {
            remove_folder(&self.inner.config.mirror_path(id))?;
            remove_folder(&self.inner.archived_refs_path(id))?;
        }
        Ok(repository)
    }

    /// Whether the mirror is intact and has the indexed commits.
    fn is_complete(&self, repository: &Repository) -> Result<bool, GitError> {
        let commits = match self.role {
            Role::Owner | Role::Leaving => self.inner.indexed_commits(repository),
            // A copy of the index may still name commits that cold storage has dropped.
            Role::Replica | Role::Successor => recorded_commits(repository),
        };
        Ok(!marks::is_damaged(&self.inner.config.mirror_path(repository.id))
            && self.inner.open_complete(repository.id, &commits)?.is_some())
    }

    fn exchange(
        &self,
        backup: &MirrorBackup<'_>,
        repository: &Repository,
        is_complete: &mut bool,
    ) -> Result<Outcome, ManagerError> {
        let inner = self.inner;
        let id = repository.id;
        let home = inner.config.mirror_path(id);
        let is_owner = matches!(self.role, Role::Owner | Role::Leaving);
        let held = inner.cluster.as_ref().and_then(|all| all.held(inner.index.number_of(id)));
        let epoch = held.ok_or(GitError::Cancelled)?.epoch;
        // A complete copy needs the manifest only if there is a newer one.
        if !is_owner
            && *is_complete
            && let Some(stored) = marks::STORED.read(&home)
            && !backup.has_newer(repository, stored.position)?
        {
            return Ok(Outcome::Done);
        }
        // After a fetch by this owner, cold storage has nothing newer, even if a forced push has dropped commits.
        let is_fetched =
            || is_owner && marks::FETCHED.read(&home) == Some(epoch) && !marks::is_damaged(&home);
        let uploads = is_owner && !repository.is_further_part();
        let (newest, has_files) = if uploads {
            backup.checked_newest(repository)?
        } else {
            (backup.newest(repository)?, true)
        };
        let is_older = |is_complete: bool| {
            let stored = marks::STORED.read(&home).map(|stored| stored.position);
            let fetched = marks::FETCHED.read(&home);
            match newest.as_ref().map(|newest| newest.position) {
                _ if is_fetched() => false,
                _ if marks::is_damaged(&home) => true,
                newest if !is_complete => newest.is_none() || newest != stored,
                None => false,
                // An earlier release has written the mirror, and may not have uploaded it.
                Some(_) if stored.is_none() && fetched.is_none() => !is_owner,
                Some(newest) => {
                    Some(newest) > stored && fetched.is_none_or(|epoch| newest.epoch > epoch)
                }
            }
        };
        if is_older(*is_complete) {
            let Some(_lock) = inner.mirrors.try_lock(id) else { return Ok(Outcome::Deferred) };
            if self.role == Role::Leaving {
                return Ok(Outcome::Deferred);
            }
            // A job may have fetched before the lock was taken.
            let stop = || self.is_interrupted();
            let downloading = MirrorBackup { stop: &stop, ..*backup };
            if !is_fetched() && downloading.download(repository, newest.as_ref())? {
                *is_complete = self.is_complete(repository)?;
                // A replica may have become the owner during the download.
                if inner.ownership.owns_repository(id) {
                    inner.schedule_history_gaps(id);
                    inner.schedule_commits(id);
                }
            }
        }
        if uploads && (*is_complete || is_fetched()) {
            let before = if has_files { newest.as_ref() } else { None };
            let uploaded = backup.upload(repository, epoch, before);
            if let (Err(ManagerError::Git(GitError::Bundle { .. })), 0) =
                (&uploaded, self.turn.failures)
            {
                inner.mirrors.suspect(id);
            }
            uploaded?;
        }
        Ok(Outcome::Done)
    }

    /// Requests one fetch for an incomplete mirror. If it fails, the job is retried like any other.
    fn request_fetch(&self, repository: &Repository) -> Result<(), ManagerError> {
        let inner = self.inner;
        let id = repository.id;
        if self.role == Role::Owner
            && repository.indexed_at.is_some()
            && repository.next_attempt_at.is_none()
            && !inner.mirrors.notes(id).has_requested_fetch
        {
            let message = "its mirror is damaged or lacks indexed commits; it is fetched again";
            inner.block_on(inner.ownership.event(id, EventKind::Recovered, message));
            inner.block_on(inner.request(id, JobKind::Sync))?;
            inner.mirrors.note(id, |notes| notes.has_requested_fetch = true);
        }
        Ok(())
    }
}

/// Reads a whole mirror unless it is marked as damaged, and describes the first damage. Blocks.
fn find_new_damage(
    inner: &Inner,
    id: RepositoryId,
    stop: &dyn Fn() -> bool,
) -> Result<Option<String>, ManagerError> {
    let home = inner.config.mirror_path(id);
    let began = Instant::now();
    if marks::is_damaged(&home) {
        return Ok(None);
    }
    let damage = match Mirror::open(&home) {
        Ok(Some(mirror)) => mirror.find_damage(stop)?,
        Ok(None) => None,
        Err(GitError::Mirror { detail, .. }) => Some(detail),
        Err(error) => return Err(error.into()),
    };
    let pause = MIN_VERIFY_PAUSE.max(began.elapsed() * VERIFY_PAUSE_FACTOR);
    inner.mirrors.note(id, |notes| notes.verify_after = Some(Instant::now() + pause));
    Ok(damage)
}

/// Marks a mirror if it is damaged. A marked mirror is read until it has been replaced. The caller must hold the mirror's
/// lock. Blocks.
pub(crate) fn verify(
    inner: &Inner,
    id: RepositoryId,
    stop: &dyn Fn() -> bool,
) -> Result<(), ManagerError> {
    let Some(damage) = find_new_damage(inner, id, stop)? else { return Ok(()) };
    marks::DAMAGED.write(&inner.config.mirror_path(id), &damage)?;
    tracing::warn!(repository = %id, damage, "a mirror is damaged, and will be replaced");
    if inner.ownership.owns_repository(id) {
        let message = format!("its mirror is damaged, and will be replaced: {damage}");
        inner.block_on(inner.ownership.event(id, EventKind::Damaged, &message));
    }
    Ok(())
}
