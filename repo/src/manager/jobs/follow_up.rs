//! Starts the background work that follows an indexing: definitions, commits and last changes.
//!
//! Each of them is a commit of the shard, and each upload has a fixed cost on the owner and on every replica. So in a
//! cluster, the job of a small push waits briefly for all three, and uploads them with the text.

use std::time::Duration;

use aeterna_index::{Applied, RepositoryId, Shard};
use tokio::time::{Instant, timeout};

use crate::ManagerError;
use crate::manager::background::commit_index;
use crate::manager::state::backlog::WorkQueue;
use crate::manager::state::inner::Inner;

/// Maximum size of the contents of a small push.
const SMALL_BYTES: u64 = 256 << 10;
/// Definitions and last changes are late after this time, or once their thread has been busy for as long. Replicas find
/// a push only after its upload, so it must not wait for the merge of another shard.
const MAX_WAIT: Duration = Duration::from_secs(1);

pub(super) async fn begin(
    inner: &Inner,
    id: RepositoryId,
    applied: &Applied,
) -> Result<(), ManagerError> {
    let backlog = &inner.backlog;
    let shard = inner.index.shard_of(id)?;
    let began = Instant::now();
    if shard.symbols_pending(id) {
        backlog.maintenance.insert(id);
    }
    backlog.maintenance.wake();
    let waits =
        inner.cluster.is_some() && applied.bytes <= SMALL_BYTES && !backlog.bulk.defers_history();
    if waits {
        inner.schedule_history(id);
    }
    commit_index::read_pushed(inner, id).await;
    if waits {
        wait_for(inner, &backlog.maintenance, began, &shard, id, Shard::symbols_pending).await;
        wait_for(inner, &backlog.history, began, &shard, id, Shard::history_pending).await;
    }
    Ok(())
}

async fn wait_for(
    inner: &Inner,
    queue: &WorkQueue,
    began: Instant,
    shard: &Shard,
    id: RepositoryId,
    is_pending: fn(&Shard, RepositoryId) -> bool,
) {
    loop {
        let step = inner.backlog.step_ended.notified();
        let left = MAX_WAIT.saturating_sub(began.elapsed().max(queue.busy_time()));
        if left.is_zero() || !is_pending(shard, id) {
            return;
        }
        _ = timeout(left, step).await;
    }
}
