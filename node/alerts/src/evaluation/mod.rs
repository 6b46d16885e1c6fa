//! Evaluates alerts: takes the queued pushes of this node's shards, and records their new matches.
//!
//! The files or commits of a push go into a temporary index, which the usual engine searches. The
//! pushes of one repository are evaluated in order.

mod erasure;
mod matches;
mod push;
mod query;

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_common::backoff::Backoff;
use aeterna_index::RepositoryId;
use aeterna_index::search::SearchFailure;
use aeterna_node_access::PermissionsUnavailable;
use aeterna_node_http::state::ServerState;
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::{CatalogError, Fence, Work};
use time::OffsetDateTime;
use tokio::sync::Notify;
use tokio::task::{self, JoinError, JoinSet};

use self::query::Queries;
pub use self::query::{can_watch, check_paths, check_query};

/// Number of repositories that are evaluated at once, so that a large push does not hold up others.
const MAX_RUNNING: usize = 4;
/// Interval at which the queue is polled when no push is signalled.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
const RETRIES: Backoff = Backoff::new(POLL_INTERVAL, Duration::from_secs(60));

/// Reasons why a push stays queued.
#[derive(Debug, thiserror::Error)]
enum EvaluationError {
    #[error(transparent)]
    Manager(#[from] ManagerError),
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    #[error(transparent)]
    Permissions(#[from] PermissionsUnavailable),
    #[error(transparent)]
    Search(#[from] SearchFailure),
    #[error("cannot resolve a set: {0}")]
    Set(String),
    #[error(transparent)]
    Panic(#[from] JoinError),
}

pub async fn run(state: Arc<ServerState>) {
    let changed = Notify::new();
    tokio::select! {
        () = evaluate_pushes(Arc::clone(&state), &changed) => {}
        () = erasure::run(&state.manager, &changed) => {}
    }
}

/// Runs until the node stops. Notifies `changed` when there may be new revisions or events.
async fn evaluate_pushes(state: Arc<ServerState>, changed: &Notify) {
    let mut scheduler = Scheduler::default();
    let mut tasks = JoinSet::new();
    let queries = Arc::new(Queries::default());
    loop {
        if let Some(cluster) = &state.cluster {
            let right_clock = cluster.wait_for_right_clock("evaluate alerts");
            let Some(()) = state.stop.asked.run_until_cancelled(right_clock).await else { return };
        }
        if scheduler.waiting.is_empty() {
            scheduler.refill(&state).await;
        }
        while tasks.len() < MAX_RUNNING
            && let Some(id) = scheduler.waiting.pop_front()
        {
            let task = tasks.spawn(evaluate_all(Arc::clone(&state), Arc::clone(&queries), id));
            scheduler.running.insert(task.id(), id);
        }
        tokio::select! {
            biased;
            () = state.stop.asked.cancelled() => return,
            Some(ended) = tasks.join_next_with_id() => {
                let (task, result) = ended.unwrap_or_else(|error| (error.id(), Err(error.into())));
                scheduler.end(&state, task, result);
                changed.notify_one();
            }
            () = state.manager.pushed() => changed.notify_one(),
            () = scheduler.wait(&state) => {}
        }
    }
}

#[derive(Default)]
struct Scheduler {
    waiting: VecDeque<RepositoryId>,
    running: HashMap<task::Id, RepositoryId>,
    /// Time of the last failure of a repository, and the delay until its next attempt.
    failed: HashMap<RepositoryId, (Instant, Duration)>,
    /// Shards for which `queue_missed_pushes` has run under the current epoch.
    caught_up: Vec<Option<Fence>>,
    /// Whether the last read of the queue failed, so that an outage is logged only once.
    is_failing: bool,
}

impl Scheduler {
    /// Waits until `refill` may have something to do.
    async fn wait(&self, state: &ServerState) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let is_new = |fence: &Option<Fence>| !self.caught_up.contains(fence);
            if self.is_failing
                || state.metrics.evaluation.pending.get() > 0
                || state.manager.fences().iter().any(is_new)
                || state.manager.catalog().may_have(Work::Pushes).await
            {
                return;
            }
        }
    }

    async fn refill(&mut self, state: &ServerState) {
        let caught_up = self.catch_up(state).await.map_err(ManagerError::from);
        let listed = state.manager.repositories_with_pushes().await;
        let error = caught_up.as_ref().err().or(listed.as_ref().err());
        if let Some(error) = error
            && !self.is_failing
        {
            tracing::warn!(%error, "cannot read the pushes for alerts; they stay queued");
        }
        self.is_failing = error.is_some();
        let Ok(ids) = listed else { return };
        state.metrics.evaluation.pending.set(i64::try_from(ids.len()).unwrap_or(i64::MAX));
        let mut failed = std::mem::take(&mut self.failed);
        self.failed.extend(ids.iter().filter_map(|id| failed.remove_entry(id)));
        let is_due = |id: &RepositoryId| {
            !self.running.values().any(|running| running == id)
                && self.failed.get(id).is_none_or(|(at, delay)| at.elapsed() >= *delay)
        };
        self.waiting = ids.into_iter().filter(is_due).collect();
    }

    async fn catch_up(&mut self, state: &ServerState) -> Result<(), CatalogError> {
        let catalog = state.manager.catalog();
        let fences = state.manager.fences();
        self.caught_up.retain(|fence| fences.contains(fence));
        for fence in fences {
            if !self.caught_up.contains(&fence) {
                let catalog = fence.map_or_else(|| catalog.clone(), |fence| catalog.under(fence));
                catalog.queue_missed_pushes().await?;
                self.caught_up.push(fence);
            }
        }
        Ok(())
    }

    fn end(&mut self, state: &ServerState, task: task::Id, result: Result<(), EvaluationError>) {
        let Some(id) = self.running.remove(&task) else { return };
        let before = self.failed.remove(&id);
        let Err(error) = result else { return };
        let delay = RETRIES.after(before.map(|(_, delay)| delay));
        self.failed.insert(id, (Instant::now(), delay));
        state.metrics.evaluation.failures.inc();
        tracing::warn!(repository = %id, %error, ?delay, "cannot evaluate alerts; the push stays queued");
    }
}

async fn evaluate_all(
    state: Arc<ServerState>,
    queries: Arc<Queries>,
    repository: RepositoryId,
) -> Result<(), EvaluationError> {
    while let Some(mut push) = state.manager.catalog().oldest_push(repository).await? {
        let evaluation = push::evaluate(&state, &queries, &mut push);
        let events = state.manager.attempt_evaluation(repository, evaluation).await?;
        state.manager.finish_push(&push, &events).await?;
        let metrics = &state.metrics.evaluation;
        metrics
            .cut
            .inc_by(events.iter().filter(|event| event.content.cut.is_some()).count() as u64);
        metrics
            .delay
            .observe((OffsetDateTime::now_utc() - push.indexed_at).as_seconds_f64().max(0.0));
    }
    Ok(())
}
