//! Regularly queues the work that the index of an owned shard lacks: definitions, last changes, commits, and the
//! reindexing after damage.
//!
//! Pushes, takeovers and downloads of mirrors queue the same work, but only to start it sooner. So a thread may drop
//! work that fails or cannot run yet. A sweep that finds no work reads only memory.

use std::collections::HashSet;
use std::sync::Arc;

use aeterna_index::{RepositoryId, Shard};

use super::commit_index;
use crate::catalog::JobKind;
use crate::manager::state::inner::Inner;
use crate::repository::State;
use crate::{ManagerError, blocking};

pub(crate) async fn run(inner: Arc<Inner>) {
    let mut planned = HashSet::new();
    loop {
        inner.shutdown.sleep(inner.config.sweep_interval).await;
        if inner.stopping() {
            return;
        }
        if let Err(error) = sweep(&inner, &mut planned).await {
            tracing::warn!(%error, "cannot start pending work; will retry");
        }
    }
}

/// `planned` has the damaged repositories that an earlier sweep has dealt with. Their jobs have retries of their own.
async fn sweep(
    inner: &Arc<Inner>,
    planned: &mut HashSet<RepositoryId>,
) -> Result<(), ManagerError> {
    let shared = Arc::clone(inner);
    let damaged = blocking::run("sweep", move || {
        aeterna_index::yield_to_searches(shared.config.background_nice);
        let mut damaged = HashSet::new();
        for shard in shared.ownership.owned_shards() {
            damaged.extend(queue_pending(&shared, &shard));
        }
        Ok(damaged)
    })
    .await?;
    // The maintenance finds pending definitions in the segments themselves.
    inner.backlog.maintenance.wake();
    inner.backlog.wake_commits();
    planned.retain(|id| damaged.contains(id));
    for id in damaged {
        if !planned.contains(&id) {
            plan_reindexing(inner, id).await?;
            planned.insert(id);
        }
    }
    Ok(())
}

/// Queues the last changes and commits that a shard lacks. Returns its damaged repositories, which need a job first.
fn queue_pending(inner: &Inner, shard: &Shard) -> Vec<RepositoryId> {
    let mut damaged = Vec::new();
    let snapshot = shard.snapshot();
    for id in snapshot.repositories().map(|info| info.id) {
        if inner.running.attempts.is_set_aside(id) {
            continue;
        }
        if shard.is_indexed(id) {
            inner.schedule_history(id);
        } else {
            damaged.push(id);
        }
    }
    for id in commit_index::pending_in(inner, shard) {
        // The lanes for pushes and new repositories would interrupt a long step that is under way.
        if !inner.backlog.has_new_commits(id) {
            inner.backlog.older_commits.insert(id);
        }
    }
    damaged
}

/// Requests a job for a damaged repository that has none, as when the catalog was unavailable at the time of the damage.
async fn plan_reindexing(inner: &Inner, id: RepositoryId) -> Result<(), ManagerError> {
    let Some(record) = inner.catalog.record(id).await? else { return Ok(()) };
    let is_at_rest = !record.removed
        && matches!(record.repository.state, State::Ready | State::Error)
        && record.repository.next_attempt_at.is_none();
    // A job may have ended since the damage was listed.
    if is_at_rest && !inner.index.shard_of(id)?.is_indexed(id) {
        inner.request(id, JobKind::Reindex).await?;
    }
    Ok(())
}
