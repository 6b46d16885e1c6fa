//! Background threads that index the commits of repositories, and merge their segments.
//!
//! Each step compares the index with the mirror, reads the newest commits that the index lacks, and stores them
//! atomically, so no other state has to survive a restart. A changed repository first gets a short step for its newest
//! commits. Older commits are read in long steps. The first steps of a shard's new repositories are stored together, in
//! one segment.

pub(crate) mod lanes;
mod reading;
mod step;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::{CommitUpdate, IndexError, Maintenance, RepositoryId, RepositoryInfo, Shard};
use aeterna_repo_model::kind::Kind;

use self::lanes::Turn;
use self::step::{Bases, Listing, Step, is_read};
use crate::ManagerError;
use crate::git::GitError;
use crate::manager::model::document_source::MAX_LISTED_PULL_REQUESTS;
use crate::manager::state::attempts::{Attempt, Work};
use crate::manager::state::backlog::MAX_IDLE_WAIT;
use crate::manager::state::handle::RepoManager;
use crate::manager::state::inner::Inner;
use crate::manager::state::pauses::Pauses;

/// Minimum time for which a step reads commits.
const SHORT_STEP: Duration = Duration::from_millis(250);
const LONG_STEP: Duration = Duration::from_secs(20);
/// Limit on the changed lines of a step, and of a batch of steps.
const STEP_BYTES: usize = 32 << 20;
/// A batch takes no further repository after this time.
const BATCH_TIME: Duration = Duration::from_secs(2);
/// How long a job waits for the pushed commits to be read. Later ones are uploaded after the code.
const PUSH_WAIT: Duration = Duration::from_secs(5);
/// The same for a repository without an indexed history, and the interval at which a longer wait is reconsidered.
const BRIEF_WAIT: Duration = Duration::from_secs(1);

type Updates = (Vec<CommitUpdate>, BTreeMap<RepositoryId, Bases>);

/// Size and progress of the index of commits, in the shards that a node owns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HistoryTotals {
    pub commits: u64,
    pub bytes: u64,
    /// Repositories with commits that are still to be indexed.
    pub pending: u64,
}

impl RepoManager {
    /// Starts to index the newest `max_commits` commits of each repository, for `type:diff` and `type:commit`. With 0,
    /// indexed commits are deleted, and `rev:` finds only indexed revisions. Only the first call has an effect.
    pub fn index_history(&self, max_commits: u64) {
        self.inner.max_commits.get_or_init(|| max_commits);
        self.inner.backlog.wake_commits();
    }

    pub fn history_totals(&self) -> HistoryTotals {
        let mut totals = HistoryTotals::default();
        for shard in self.inner.ownership.owned_shards() {
            let (commits, bytes) = shard.commit_totals();
            totals.commits += commits;
            totals.bytes += bytes;
            totals.pending += pending_in(&self.inner, &shard).len() as u64;
        }
        totals
    }
}

/// Returns the repositories of a shard with commits that are still to be read.
pub(crate) fn pending_in(inner: &Inner, shard: &Shard) -> Vec<RepositoryId> {
    let is_due = |info: &RepositoryInfo| {
        reads_commits(inner, info)
            && !inner.running.attempts.is_set_aside(info.id)
            && !shard.is_text_only(info.id)
    };
    shard.commits_pending().iter().filter(|info| is_due(info)).map(|info| info.id).collect()
}

/// Schedules the reading of a repository's new commits. In a cluster, waits up to [`PUSH_WAIT`] for the first step, so
/// that one upload has both the code and the history of a push.
pub(crate) async fn read_pushed(inner: &Inner, id: RepositoryId) {
    inner.schedule_commits(id);
    if inner.cluster.is_none() {
        return;
    }
    let Ok(shard) = inner.index.shard_of(id) else { return };
    let is_on = shard.repository(id).is_some_and(|info| reads_commits(inner, &info));
    if !is_on {
        return;
    }
    let Some(tips) = shard.revisions(id).filter(|tips| !tips.is_empty()) else { return };
    if inner.backlog.bulk.defers_history() && inner.backlog.first_commits.contains(id) {
        return;
    }
    let began = tokio::time::Instant::now();
    loop {
        let step = inner.backlog.step_ended.notified();
        let read = shard.coverage(id).map(|(read, _)| read);
        let is_coming = read.is_some()
            && inner.ownership.owns_repository(id)
            && !inner.stopping()
            && !inner.running.attempts.is_set_aside(id);
        let limit = if is_coming { PUSH_WAIT } else { BRIEF_WAIT };
        let left = limit.saturating_sub(began.elapsed());
        if left.is_zero() || read.as_ref() == Some(&tips) {
            return;
        }
        _ = tokio::time::timeout(left.min(BRIEF_WAIT), step).await;
    }
}

/// The changed lines of pull requests are indexed even if the history is turned off.
pub(crate) fn reads_commits(inner: &Inner, info: &RepositoryInfo) -> bool {
    let is_on = |limit: &u64| *limit > 0 || Kind::in_index(info).holds_pull_requests();
    inner.max_commits.get().is_some_and(is_on) && Kind::in_index(info).has_history()
}

fn limit_of(inner: &Inner, id: RepositoryId) -> u64 {
    match inner.index.shard_of(id).ok().and_then(|shard| shard.repository(id)) {
        Some(info) if Kind::in_index(&info).holds_pull_requests() => {
            MAX_LISTED_PULL_REQUESTS as u64
        }
        _ => inner.max_commits.get().copied().unwrap_or(0),
    }
}

/// Reads and stores the steps of one attempt. Returns the repositories that need another step.
fn attempt_steps(
    shard: &Shard,
    mut step: Step<'_>,
    turn: &mut Turn<'_>,
    listing: &mut Option<Listing>,
) -> Vec<RepositoryId> {
    let inner = step.inner;
    let id = step.id;
    let attempts = &step.inner.running.attempts;
    if attempts.is_suspect(id, Work::Commits) {
        // A short step that ends before the fatal commit would clear the suspicion after each kill.
        step.longest = LONG_STEP;
    }
    let is_cancelled = || inner.stopping() || !inner.ownership.owns_repository(id);
    let counted = (step.limit > 0).then_some(id);
    let mut attempt = inner.block_on(Attempt::begin(inner, Work::Commits, counted, &is_cancelled));
    let updates = read_steps(&mut attempt, shard, step, turn, listing);
    let unfinished = store(inner, shard, &updates);
    let mut watched = unfinished.clone();
    watched.retain(|id| attempts.is_watched(*id, Work::Commits));
    inner.block_on(attempt.end(|id| updates.0.iter().any(|update| update.repository.id == id)));
    for id in watched {
        attempts.watch(id, Work::Commits);
    }
    unfinished
}

/// Runs a step. For a batch, also runs the first steps of other new repositories of the shard.
fn read_steps(
    attempt: &mut Attempt<'_>,
    shard: &Shard,
    mut step: Step<'_>,
    turn: &mut Turn<'_>,
    listing: &mut Option<Listing>,
) -> Updates {
    let inner = step.inner;
    let started = Instant::now();
    let in_shard = inner.ownership.in_shard(shard.number());
    let (mut updates, mut bases) = Updates::default();
    loop {
        match step.run(shard, listing) {
            Ok(Some((update, its_bases, bytes))) => {
                bases.insert(step.id, its_bases);
                updates.push(update);
                step.room = step.room.saturating_sub(bytes);
            }
            Ok(None) => {}
            Err(error) => handle_failure(&inner.pauses, Some(step.id), &error),
        }
        let has_push = updates.iter().any(|one| inner.backlog.has_new_commits(one.repository.id));
        if !turn.is_batch || has_push || step.room == 0 || started.elapsed() >= BATCH_TIME {
            return (updates, bases);
        }
        match turn.take(&inner.backlog.first_commits, &|id| in_shard(&id) && attempt.admits(id)) {
            Some(id) => (step.id, step.limit) = (id, limit_of(inner, id)),
            None => return (updates, bases),
        }
        if step.limit > 0 {
            inner.block_on(attempt.add(step.id));
        }
    }
}

/// Stores the results of steps, and returns the repositories that need another step.
fn store(inner: &Inner, shard: &Shard, (updates, bases): &Updates) -> Vec<RepositoryId> {
    if updates.is_empty() {
        return Vec::new();
    }
    let ids = updates.iter().map(|update| update.repository.id);
    match shard.apply_commit_batch(updates, bases, inner.config.sharing) {
        Ok(coverages) => {
            inner.backlog.commit_merges.wake();
            ids.zip(coverages).filter(|(_, one)| !is_read(one)).map(|(id, _)| id).collect()
        }
        Err(error) => {
            let only = (updates.len() == 1).then(|| updates[0].repository.id);
            handle_failure(&inner.pauses, only, &error.into());
            // The repositories of a batch are tried again one by one, so that the failure of one spares the others.
            if only.is_some() { Vec::new() } else { ids.collect() }
        }
    }
}

pub(crate) fn merge(inner: &Arc<Inner>) {
    aeterna_index::yield_to_searches(inner.config.background_nice);
    while !inner.stopping() {
        inner.backlog.commit_merges.wait(MAX_IDLE_WAIT);
        for shard in inner.ownership.owned_shards() {
            if inner.stopping() || inner.pauses.current().is_some() {
                break;
            }
            // These segments are small, so their merges are not counted. They only wait for suspects.
            let is_cancelled = || inner.stopping();
            let turn = inner.block_on(Attempt::begin(inner, Work::Merge, None, &is_cancelled));
            let result = shard.maintain_commits(inner.config.sharing, &is_cancelled);
            inner.block_on(turn.end(|_| result.is_ok()));
            match result {
                Ok(Maintenance::Idle) => {}
                Ok(_) => inner.backlog.commit_merges.wake(),
                Err(error) => handle_failure(&inner.pauses, None, &error.into()),
            }
        }
    }
}

fn handle_failure(pauses: &Pauses, id: Option<RepositoryId>, error: &ManagerError) {
    match error {
        // The node is shutting down, or has released the shard.
        ManagerError::Git(GitError::Cancelled)
        | ManagerError::Index(IndexError::Cancelled | IndexError::Closed { .. }) => {}
        _ if error.is_disk_full() => pauses.begin_disk_full(error.to_string()),
        _ => {
            let repository = id.map(tracing::field::display);
            tracing::warn!(repository, %error, "cannot index commits; will retry");
        }
    }
}
