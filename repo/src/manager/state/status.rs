//! Runtime status of a repository, beyond its catalog entry: progress, queue position, the state of its parts, events,
//! and updates to watchers.

use std::collections::{HashMap, HashSet};

use aeterna_index::{RepositoryId, Shard};

use super::inner::Inner;
use crate::ManagerError;
use crate::catalog::{Catalog, Job, JobKind, Record};
use crate::manager::model::types::revisions_of;
use crate::repository::{PartOfRepository, Progress, Readiness, Repository, State};

/// With more planned jobs than this, a job missing from the cached list is assumed to be last in the queue. Reloading
/// hundreds of jobs for each added repository would take longer than adding it.
const MAX_EXACT_POSITIONS: usize = 100;

/// Number of jobs that run before the job of each repository.
pub(crate) type QueuePositions = HashMap<RepositoryId, u32>;

impl Inner {
    /// Adds progress, readiness, queue position and parts to a catalog record.
    pub(crate) fn complete(&self, record: Record, queued: &QueuePositions) -> Repository {
        let mut repository = record.repository;
        let id = repository.id;
        let (is_running, progress) = self.running.status(id);
        repository.progress = progress;
        repository.queue_position = if is_running { None } else { queued.get(&id).copied() };
        let readiness = |pending: bool| match repository.indexed_at {
            Some(_) if !pending => Readiness::Ready,
            _ => Readiness::Pending,
        };
        // Only the shard's holders know of pending work. Other nodes report the work as done.
        let shard = match self.index.shard_of(id) {
            Ok(shard) if self.ownership.check_readable(id).is_ok() => Some(shard),
            _ => None,
        };
        let pending = |look: fn(&Shard, RepositoryId) -> bool| {
            shard.as_ref().is_some_and(|shard| look(shard, id))
        };
        repository.symbols = readiness(pending(Shard::symbols_pending));
        repository.last_changes = readiness(pending(Shard::history_pending));
        repository.shard = self.index.number_of(id);
        self.complete_parts(&mut repository, &record.others);
        repository
    }

    pub(crate) fn complete_parts(&self, repository: &mut Repository, others: &[Repository]) {
        let Some(part) = repository.part.filter(|part| part.number == 0) else { return };
        let of = |one: &Repository, shard| PartOfRepository { id: one.id, shard, state: one.state };
        let rest = others.iter().map(|other| of(other, self.index.number_of(other.id)));
        repository.parts = [of(repository, repository.shard)].into_iter().chain(rest).collect();
        repository.document_count += others.iter().map(|other| other.document_count).sum::<u64>();
        if repository.state != State::Ready {
            return;
        }
        let wanted = revisions_of(&repository.revisions);
        // A part's revisions are read after its row, so they may be newer than its state and its count of documents.
        let is_up_to_date = |other: &Repository| {
            other.state == State::Ready
                && other.part.is_some_and(|its| its.of == part.of)
                && revisions_of(&other.revisions) == wanted
        };
        let failed = others.iter().find(|other| other.state == State::Error);
        if let Some(other) = failed {
            let number = other.part.map_or(0, |part| part.number) + 1;
            let error = other.last_error.clone().unwrap_or_default();
            repository.state = State::Error;
            repository.last_error = Some(format!("part {number} of {}: {error}", part.of));
            repository.last_error_code = other.last_error_code.clone();
            repository.attempts = other.attempts;
            repository.next_attempt_at = other.next_attempt_at;
        } else if others.len() + 1 != part.of as usize || !others.iter().all(is_up_to_date) {
            repository.state = State::Indexing;
        }
    }

    pub(crate) async fn queue_positions(
        &self,
        records: &[Record],
    ) -> Result<QueuePositions, ManagerError> {
        let due = self.due(records.iter().map(|record| &record.repository));
        self.queue_positions_among(due, |_| true).await
    }

    pub(crate) fn due<'a>(
        &self,
        repositories: impl Iterator<Item = &'a Repository>,
    ) -> HashSet<RepositoryId> {
        let now = crate::catalog::now();
        let longest = self.longest_wait();
        let is_due = |one: &&Repository| {
            let next = one.next_attempt_at.map(crate::catalog::millis);
            next.is_some_and(|next| next <= now || next - now > longest)
        };
        repositories.filter(is_due).map(|one| one.id).collect()
    }

    /// Returns the queue positions of the repositories in `due` that wait for a worker. Jobs of
    /// other repositories count only if `counts` accepts them.
    pub(crate) async fn queue_positions_among(
        &self,
        due: HashSet<RepositoryId>,
        counts: impl Fn(&RepositoryId) -> bool,
    ) -> Result<QueuePositions, ManagerError> {
        let now = crate::catalog::now();
        let longest = self.longest_wait();
        // Without the database, no job starts.
        if due.is_empty() || !self.catalog.is_available() {
            return Ok(QueuePositions::new());
        }
        let listed = |jobs: &[Job]| -> HashSet<RepositoryId> {
            let ids = jobs.iter().map(|job| job.repository);
            ids.filter(|id| due.contains(id)).collect()
        };
        // The cached list lacks jobs that were planned after it was read.
        let has_all =
            |jobs: &Vec<Job>| jobs.len() > MAX_EXACT_POSITIONS || listed(jobs).len() == due.len();
        let jobs = self.planned_jobs.get(has_all, self.catalog.jobs()).await?;

        let is_due = |job: &&Job| job.delay_millis(now, longest) == Some(0);
        let planned = jobs.iter().filter(is_due).map(|job| job.repository);
        let listed = listed(&jobs);
        let is_last = |id: &RepositoryId| jobs.len() > MAX_EXACT_POSITIONS && !listed.contains(id);
        let last = due.iter().copied().filter(is_last);
        let running = self.running.ids();
        let is_waiting =
            |id: &RepositoryId| !running.contains(id) && (due.contains(id) || counts(id));
        let waiting = planned.chain(last).filter(is_waiting);
        Ok(waiting.zip(0..).filter(|(id, _)| due.contains(id)).collect())
    }

    /// Returns the maximum delay of a job after a failure, in milliseconds.
    pub(crate) fn longest_wait(&self) -> i64 {
        let longest = self.config.retry.longest.max(self.config.disk_full_pause);
        i64::try_from(longest.as_millis()).unwrap_or(i64::MAX)
    }

    pub(crate) fn report(&self, id: RepositoryId, progress: Progress) {
        if self.running.set_progress(id, progress) {
            self.watchers.amend(id, |repository| repository.progress = Some(progress));
        }
    }

    pub(crate) async fn publish(&self, id: RepositoryId) -> Result<(), ManagerError> {
        let Some(reading) = self.watchers.begin(id) else { return Ok(()) };
        let record = self.catalog.record(id).await?;
        match record.filter(|record| !record.removed) {
            Some(record) => {
                let queued = self.queue_positions(std::slice::from_ref(&record)).await?;
                self.watchers.send(id, reading, self.complete(record, &queued));
            }
            None => self.watchers.remove(id),
        }
        Ok(())
    }

    /// Updates the watchers of split repositories, whose other parts may be indexed on other nodes. Returns whether any
    /// split repository is watched.
    pub(crate) async fn publish_parts(&self) -> Result<bool, ManagerError> {
        let watched = self.watchers.find(Repository::is_in_parts);
        for id in &watched {
            self.publish(*id).await?;
        }
        Ok(!watched.is_empty())
    }

    pub(crate) async fn set_state(
        &self,
        id: RepositoryId,
        to: State,
        why: &str,
    ) -> Result<(), ManagerError> {
        self.ownership.catalog_of(id)?.move_to(id, to, why).await?;
        self.publish(id).await
    }

    pub(crate) async fn request(
        &self,
        id: RepositoryId,
        kind: JobKind,
    ) -> Result<(), ManagerError> {
        self.request_in(self.ownership.catalog_of(id)?, id, kind).await
    }

    pub(crate) async fn request_in(
        &self,
        catalog: Catalog,
        id: RepositoryId,
        kind: JobKind,
    ) -> Result<(), ManagerError> {
        catalog.request_job(id, kind).await?;
        self.publish(id).await?;
        self.scheduler.notify_one();
        Ok(())
    }
}
