//! The thread that gives each shard its daily upkeep: it erases removed text, uploads what cold storage has lost, and
//! deletes what cold storage no longer needs.
//!
//! One upkeep rewrites the files that have removed text, and the next deletes them from cold storage. So the grace
//! period must be shorter than the interval.
//!
//! An upload's grace period begins with its successor. That of a whole mirror or archive begins when a job retires it.

mod schedule;
mod steps;

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use aeterna_macros::boxed;
use time::OffsetDateTime;

use self::schedule::Schedule;
use self::steps::{Upkeep, UpkeepError};
use crate::ManagerError;
use crate::catalog::without_waiting;
use crate::config::UPKEEP_INTERVAL;
use crate::manager::state::handle::RepoManager;
use crate::manager::state::inner::Inner;
use crate::manager::state::mirror_queue::Needs;

/// Bounds of the wait between two looks at the schedule.
const MIN_WAIT: Duration = Duration::from_millis(100);
const MAX_WAIT: Duration = Duration::from_secs(600);
/// The status must answer while the database is silent.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

#[boxed]
impl RepoManager {
    /// Returns the time since which the shard that has waited longest, on any node, has had no upkeep. The flag says
    /// whether an upkeep ended then; otherwise the shard has never had one.
    pub async fn without_upkeep_since(&self) -> Result<(OffsetDateTime, bool), ManagerError> {
        let catalog = &self.inner.catalog;
        let shards = self.inner.index.count();
        let read = without_waiting(async {
            match catalog.last_upkeep(0..shards).await? {
                Some(ended) => Ok((ended, true)),
                None => catalog.upkeep_introduced_at().await.map(|at| (at, false)),
            }
        });
        let read = tokio::time::timeout(STATUS_TIMEOUT, read).await;
        Ok(read.map_err(|_| ManagerError::CatalogAway)??)
    }

    /// Starts to upload what cold storage has lost of an owned shard, because another node is about to download it.
    pub fn request_repair(&self, number: u32) {
        let inner = &self.inner;
        let Some(cluster) = &inner.cluster else { return };
        if !inner.ownership.owns_shard(number) {
            return;
        }
        let Some((held, shard)) = cluster.held(number).zip(inner.index.shard(number)) else {
            return;
        };
        held.check_after(Duration::ZERO);
        cluster.upload.notify_one();
        for repository in shard.repositories() {
            inner.mirrors.request(repository.id, Needs::REPAIR);
        }
    }
}

pub(crate) fn run(inner: &Arc<Inner>) {
    aeterna_index::yield_to_searches(inner.config.background_nice);
    let every = inner.cluster.as_ref().map_or(UPKEEP_INTERVAL, |all| all.config.garbage_every);
    let mut schedule = Schedule::new(every, SystemTime::now());
    while !inner.stopping() {
        inner.backlog.upkeep.wait(every.clamp(MIN_WAIT, MAX_WAIT));
        for number in 0..inner.index.count() {
            let Some(upkeep) = Upkeep::of(inner, number) else { continue };
            let key = (number, upkeep.is_owner);
            if !schedule.is_due(key, SystemTime::now()) {
                continue;
            }
            match run_unless_recent(&upkeep, every) {
                Ok(ended) => schedule.ended(key, ended),
                Err(_) if upkeep.is_interrupted() => {}
                Err(error) => {
                    let retry_seconds = schedule.failed(key, SystemTime::now()).as_secs();
                    tracing::warn!(shard = number, %error, retry_seconds, "cannot finish the upkeep of a shard");
                }
            }
        }
    }
}

/// Returns the end of the shard's last upkeep, which a former owner may have run.
fn run_unless_recent(upkeep: &Upkeep<'_>, every: Duration) -> Result<SystemTime, UpkeepError> {
    let catalog = &upkeep.inner.catalog;
    let number = upkeep.shard.number();
    if upkeep.is_owner {
        let last = upkeep.wait(catalog.last_upkeep(number..number + 1))?.map(SystemTime::from);
        if let Some(last) = last.filter(|last| schedule::is_within(*last, every, SystemTime::now()))
        {
            return Ok(last);
        }
    }
    upkeep.run()?;
    if upkeep.is_owner {
        upkeep.wait(catalog.record_upkeep(number))?;
    }
    Ok(SystemTime::now())
}
