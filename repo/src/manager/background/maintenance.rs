//! Low-priority background thread for index maintenance: extracts symbols, merges segments, requests reindexing after
//! damage is detected, and returns free memory to the system.

mod schedule;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use aeterna_index::{IndexError, Maintenance, Shard, ShardSet};

use self::schedule::MergeSchedule;
use crate::ManagerError;
use crate::catalog::JobKind;
use crate::manager::reconcile::content_check;
use crate::manager::state::attempts::{Attempt, Work};
use crate::manager::state::backlog::Backlog;
use crate::manager::state::bulk::{CHECK_INTERVAL, Deferral, MAINTENANCE_DELAY, MAX_NEW_SEGMENTS};
use crate::manager::state::inner::Inner;
use crate::manager::state::ownership::Ownership;
use crate::manager::state::pauses::Pauses;
use crate::manager::state::shutdown::Shutdown;
use crate::repository::EventKind;

const DAMAGE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const UPKEEP_WAKE_INTERVAL: Duration = Duration::from_secs(60);
const MEMORY_RELEASE_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// Number of successive steps for one shard during bulk indexing, so that it catches up before its next segment arrives.
const BULK_STEPS: usize = 16;

/// The deferrals of the shards that may have work, by number.
type Deferrals = BTreeMap<u32, Deferral>;

pub(crate) fn run(inner: &Arc<Inner>) {
    aeterna_index::yield_to_searches(inner.config.background_nice);
    let mut swept = None::<Instant>;
    let mut released = Instant::now();
    let mut deferrals = Deferrals::new();
    let mut schedule = MergeSchedule::default();
    let mut next_merge = Instant::now();
    let mut timeout = Duration::ZERO;
    let mut upkeep_woken = SystemTime::now();
    while !inner.stopping() {
        let woken = inner.backlog.maintenance.wait(timeout);
        if inner.stopping() {
            return;
        }
        // The upkeep follows the wall clock, for which no thread can wait.
        if !upkeep_woken.elapsed().is_ok_and(|time| time < UPKEEP_WAKE_INTERVAL) {
            inner.backlog.upkeep.wake();
            upkeep_woken = SystemTime::now();
        }
        let is_older = |age| swept.is_none_or(|swept| swept.elapsed() >= age);
        let is_due = if deferrals.values().any(Deferral::has_waited) {
            is_older(CHECK_INTERVAL) || !inner.backlog.bulk.is_running()
        } else {
            woken || swept.is_none()
        };
        let started = Instant::now();
        let is_merging = started >= next_merge && request_quiet_merge(inner, &mut schedule);
        if is_due || is_merging {
            if let Err(error) = sweep(inner, &mut deferrals) {
                deferrals.clear();
                publish_deferrals(&inner.backlog, &deferrals);
                handle_failure(&inner.backlog, &inner.pauses, &inner.shutdown, &error);
            }
            update_schedule(&inner.index, &inner.ownership, &mut schedule);
            swept = Some(Instant::now());
        }
        timeout = DAMAGE_CHECK_INTERVAL;
        if is_merging {
            // Quiet merges take at most half of the time, so that uploads and copies keep up.
            let pause = started.elapsed();
            (next_merge, timeout) = (Instant::now() + pause, timeout.min(pause));
        }
        if let Err(error) = reindex_damaged(inner) {
            tracing::error!(%error, "cannot record damage to the index");
        }
        if released.elapsed() >= MEMORY_RELEASE_INTERVAL {
            aeterna_index::release_memory();
            released = Instant::now();
        }
    }
}

fn update_schedule(index: &ShardSet, ownership: &Ownership, schedule: &mut MergeSchedule) {
    let shards = ownership.owned_shards();
    let owned = shards.iter().map(|shard| (shard.number(), shard.generation()));
    let due_time = |number| index.shard(number)?.next_quiet_merge();
    schedule.update(owned, due_time, SystemTime::now());
}

/// Returns whether the merge of a quiet shard is due. The next sweep runs it.
fn request_quiet_merge(inner: &Inner, schedule: &mut MergeSchedule) -> bool {
    if inner.backlog.bulk.is_running() || inner.pauses.current().is_some() {
        return false;
    }
    let now = SystemTime::now();
    let Some(number) = schedule.take_due(now) else { return false };
    if let Some(shard) = inner.index.shard(number)
        && inner.ownership.owns_shard(number)
    {
        // If the merge kills the node, it is not yet pending at the next start, and so would never be counted.
        inner.running.attempts.watch_maintenance(number);
        shard.request_quiet_merge(now);
    }
    true
}

/// The errors of the shards that a sweep goes on without, by number.
#[derive(Default)]
struct Failures(BTreeMap<u32, ManagerError>);

impl Failures {
    /// Returns whether the shard's step was due and has succeeded. Only a full disk concerns the other shards too.
    fn record(
        &mut self,
        shard: u32,
        step: Result<bool, ManagerError>,
    ) -> Result<bool, ManagerError> {
        match step {
            Err(error) if !error.is_disk_full() => {
                self.0.insert(shard, error);
                Ok(false)
            }
            step => step,
        }
    }
}

fn sweep(inner: &Arc<Inner>, deferrals: &mut Deferrals) -> Result<(), ManagerError> {
    let mut failures = Failures::default();
    for shard in inner.ownership.owned_shards() {
        failures.record(shard.number(), content_check::complete(inner, &shard).map(|()| false))?;
    }
    let mut busy = true;
    let mut behind_symbols = Deferral::new(MAINTENANCE_DELAY);
    while busy && !inner.stopping() {
        busy = false;
        let mut shards = inner.ownership.owned_shards();
        shards.retain(|shard| !failures.0.contains_key(&shard.number()));
        deferrals.retain(|number, _| shards.iter().any(|shard| shard.number() == *number));
        let crowded = inner.backlog.bulk.is_running().then(|| most_crowded(&shards)).flatten();
        let urgent = lacking_symbols(&inner.backlog, &inner.index);
        shards.sort_by_key(|shard| !urgent.contains(&shard.number()));
        let mut is_urgent_busy = false;
        for shard in shards {
            let number = shard.number();
            let is_bulk = inner.backlog.bulk.is_running();
            let deferral =
                deferrals.entry(number).or_insert_with(|| Deferral::new(MAINTENANCE_DELAY));
            if deferral.waits(is_bulk && crowded != Some(number), Instant::now()) {
                inner.backlog.bulk.set_deferred_maintenance(true);
                if urgent.contains(&number) && inner.pauses.current().is_none() {
                    let result = extract_lasting_symbols(inner, &shard);
                    busy |= failures.record(number, finish_step(inner, result))?;
                }
                continue;
            }
            // While other shards get their symbols, this one's merges and compression wait.
            if behind_symbols.waits(is_urgent_busy && !urgent.contains(&number), Instant::now()) {
                continue;
            }
            let steps = if is_bulk { BULK_STEPS } else { 1 };
            for _ in 0..steps {
                if inner.stopping() || inner.pauses.current().is_some() {
                    return Ok(());
                }
                let result = maintain(inner, &shard);
                if !failures.record(number, finish_step(inner, result))? {
                    deferrals.remove(&number);
                    break;
                }
                busy = true;
                is_urgent_busy |= urgent.contains(&number);
            }
        }
        publish_deferrals(&inner.backlog, deferrals);
    }
    report_ready_symbols(inner)?;
    failures.0.into_values().next().map_or(Ok(()), Err)
}

/// Runs one step, leaving out the segments of repositories that are set aside.
fn maintain(inner: &Inner, shard: &Shard) -> Result<Maintenance, IndexError> {
    let attempts = &inner.running.attempts;
    let number = shard.number();
    let except = attempts.set_aside();
    let due = if attempts.watches_maintenance(number) {
        // The step meets the same error, and reports damage.
        shard.due_maintenance(inner.config.sharing, &except).unwrap_or_default()
    } else {
        None
    };
    let work = match due {
        Some((Maintenance::Symbols, _)) => Work::Symbols,
        _ => Work::Merge,
    };
    let id = due.map(|(_, id)| id).inspect(|id| attempts.watch(*id, work));
    let is_cancelled = || inner.stopping() || !inner.ownership.owns_shard(number);
    let attempt = inner.block_on(Attempt::begin(inner, work, id, &is_cancelled));
    if id.is_none() {
        attempt.watch_shard(number);
    }
    let result = shard.maintain_except(inner.config.sharing, &except, &|| inner.stopping());
    inner.block_on(attempt.end(|_| result.is_ok()));
    if matches!(result, Ok(Maintenance::Idle)) {
        attempts.maintenance_done(number);
    }
    result
}

/// This step is neither counted nor leaves out segments, so it yields to [`maintain`] where that matters.
fn extract_lasting_symbols(inner: &Inner, shard: &Shard) -> Result<Maintenance, IndexError> {
    let attempts = &inner.running.attempts;
    let number = shard.number();
    if attempts.watches_maintenance(number)
        || attempts.set_aside().iter().any(inner.ownership.in_shard(number))
    {
        return Ok(Maintenance::Idle);
    }
    let is_cancelled = || inner.stopping() || !inner.ownership.owns_shard(number);
    let attempt = inner.block_on(Attempt::begin(inner, Work::Symbols, None, &is_cancelled));
    let result = shard.extract_lasting_symbols(inner.config.sharing, &|| inner.stopping());
    inner.block_on(attempt.end(|_| result.is_ok()));
    result
}

/// Returns the shards with repositories whose symbols are not searchable yet.
fn lacking_symbols(backlog: &Backlog, index: &ShardSet) -> BTreeSet<u32> {
    backlog.maintenance.ids().into_iter().map(|id| index.number_of(id)).collect()
}

/// Reports what a step of maintenance has made searchable. Returns whether a step was due.
fn finish_step(
    inner: &Arc<Inner>,
    result: Result<Maintenance, IndexError>,
) -> Result<bool, ManagerError> {
    match result {
        // `Closed` means that this node released the shard during the sweep.
        Err(IndexError::Closed { .. }) | Ok(Maintenance::Idle) => Ok(false),
        Err(error) => Err(error.into()),
        Ok(_) => {
            inner.backlog.step_ended.notify_waiters();
            report_ready_symbols(inner).map(|()| true)
        }
    }
}

fn publish_deferrals(backlog: &Backlog, deferrals: &Deferrals) {
    backlog.bulk.set_deferred_maintenance(deferrals.values().any(Deferral::has_waited));
}

/// Returns the shard with the most new segments, if the node has too many.
fn most_crowded(shards: &[Arc<Shard>]) -> Option<u32> {
    let count = |shard: &Arc<Shard>| (shard.stats().segments_without_symbols, shard.number());
    let counts: Vec<(u64, u32)> = shards.iter().map(count).collect();
    let total: u64 = counts.iter().map(|(count, _)| count).sum();
    if total < MAX_NEW_SEGMENTS {
        return None;
    }
    counts.into_iter().max().map(|(_, number)| number)
}

fn handle_failure(backlog: &Backlog, pauses: &Pauses, shutdown: &Shutdown, error: &ManagerError) {
    if shutdown.is_requested() || matches!(error, ManagerError::Index(IndexError::Cancelled)) {
        return;
    }
    if error.is_disk_full() {
        pauses.begin_disk_full(error.to_string());
    } else {
        tracing::error!(%error, "maintenance of the index failed");
    }
    backlog.maintenance.wait(RETRY_DELAY);
    backlog.maintenance.wake();
}

fn report_ready_symbols(inner: &Arc<Inner>) -> Result<(), ManagerError> {
    let mut ready: BTreeMap<u32, Vec<_>> = BTreeMap::new();
    for id in inner.backlog.maintenance.ids() {
        if !inner.index.shard_of(id).is_ok_and(|shard| shard.symbols_pending(id)) {
            inner.backlog.maintenance.remove(id);
            let event = (id, "definitions can be searched");
            ready.entry(inner.index.number_of(id)).or_default().push(event);
        }
    }
    inner.block_on(async {
        let mut published = Ok(());
        for events in ready.values() {
            inner.ownership.events(EventKind::SymbolsReady, events).await;
            for (id, _) in events {
                published = published.and(inner.publish(*id).await);
            }
        }
        published
    })
}

fn reindex_damaged(inner: &Arc<Inner>) -> Result<(), ManagerError> {
    for shard in inner.ownership.owned_shards() {
        for damage in shard.take_damage() {
            let file = damage.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            tracing::error!(file, detail = damage.detail, "a file of the index is damaged");
            let message = format!(
                "a part of the index was damaged ({file}: {}); it was set aside, and the \
                 repository is indexed again",
                damage.detail
            );
            // Skip repositories whose shard has moved. The new owner checks its own files.
            for id in
                damage.repositories.into_iter().filter(|id| inner.ownership.owns_repository(*id))
            {
                inner.block_on(async {
                    inner.ownership.event(id, EventKind::Damaged, &message).await;
                    if inner.catalog.record(id).await?.is_some_and(|record| !record.removed) {
                        inner.request(id, JobKind::Reindex).await?;
                    }
                    Ok::<(), ManagerError>(())
                })?;
            }
        }
    }
    Ok(())
}
