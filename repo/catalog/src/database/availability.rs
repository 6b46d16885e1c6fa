//! Tracks whether PostgreSQL answers, so that reads do not wait for a database that is down.
//!
//! Changes and background work keep waiting for their timeouts, which lets them outlast a failover. A database that is
//! merely slow must not count as down: that takes a refusal or a long silence, with no answer to anything on this node.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aeterna_index::RepositoryId;
use futures_util::future::{BoxFuture, join};
use sqlx::Error;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::postgres::{Connections, timeout_error};
use crate::error::reason;
use crate::{Catalog, Pool};

const PROBE_INTERVAL: Duration = Duration::from_millis(500);
/// Silence is counted in steps, so that the time in which this process is paused or starved does not count.
const SILENCE_STEP: Duration = Duration::from_millis(100);
const SILENCE_STEPS: u32 = 50;
/// How long a read that has lost its connection waits for the next probe to confirm an outage.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(3);

tokio::task_local! {
    static IN_READ: ();
}

/// Runs a caller's read. While the database is down, its statements fail at once, also those that are under way, and
/// repositories are looked up in this node's memory. Tasks that the read spawns are not covered.
pub fn without_waiting<F: Future>(read: F) -> impl Future<Output = F::Output> {
    IN_READ.scope((), read)
}

pub(crate) fn is_in_read() -> bool {
    IN_READ.try_with(|()| ()).is_ok()
}

#[derive(Debug, Default)]
pub(crate) struct Availability {
    is_down: watch::Sender<bool>,
    answers: AtomicU64,
}

impl Availability {
    fn is_down(&self) -> bool {
        *self.is_down.borrow()
    }

    pub(crate) fn note_answer(&self) {
        self.answers.fetch_add(1, Ordering::Relaxed);
        if self.is_down() && self.is_down.send_replace(false) {
            tracing::info!("the database answers again");
        }
    }

    /// Waits for one interval. If the database has answered nothing in it, runs `probe` and records the outcome.
    async fn check(&self, probe: impl Future<Output = Result<(), Error>>) {
        let before = self.answers.load(Ordering::Relaxed);
        let has_answered = || self.answers.load(Ordering::Relaxed) != before;
        sleep(PROBE_INTERVAL).await;
        let silence = async {
            for _ in 0..SILENCE_STEPS {
                if has_answered() {
                    break;
                }
                sleep(SILENCE_STEP).await;
            }
        };
        let probed = tokio::select! {
            biased;
            () = silence => Err(timeout_error()),
            probed = probe => probed,
        };
        match probed {
            Ok(()) => self.note_answer(),
            Err(Error::PoolClosed) => {}
            Err(_) if has_answered() => {}
            Err(error) => {
                if !self.is_down.send_replace(true) {
                    tracing::warn!(
                        error = reason(&error),
                        "the database is unavailable; reads are answered from memory"
                    );
                }
            }
        }
    }

    async fn outage(&self) {
        // This cannot fail, as `self` has the sender.
        let _ = self.is_down.subscribe().wait_for(|is_down| *is_down).await;
    }

    /// Returns whether the database is down, or is found to be so by the next probe.
    pub(crate) async fn confirms_outage(&self) -> bool {
        timeout(CONFIRMATION_TIMEOUT, self.outage()).await.is_ok()
    }

    /// Runs `work`. Inside [`without_waiting`], an outage ends it.
    pub(crate) async fn guard<T>(
        &self,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        if !is_in_read() {
            return work.await;
        }
        tokio::select! {
            biased;
            () = self.outage() => {
                Err(Error::Io(io::Error::new(io::ErrorKind::NotConnected, "the database is unavailable")))
            }
            answer = work => answer,
        }
    }
}

impl Catalog {
    /// Returns false while [`Self::monitor`] finds that PostgreSQL refuses connections or is silent.
    pub fn is_available(&self) -> bool {
        match &self.pool {
            Pool::Sqlite(_) => true,
            Pool::Postgres(connections) => !connections.availability.is_down(),
        }
    }

    /// Returns whether PostgreSQL has refused a connection for lack of slots within the last minute.
    pub fn lacks_connections(&self) -> bool {
        match &self.pool {
            Pool::Sqlite(_) => false,
            Pool::Postgres(connections) => connections.pool.lacks_slots(),
        }
    }

    /// Returns whether PostgreSQL is unavailable because it refuses a password that comes from a file.
    pub fn awaits_password(&self) -> bool {
        match &self.pool {
            Pool::Sqlite(_) => false,
            Pool::Postgres(connections) => {
                connections.pool.login.awaits_password() && !self.is_available()
            }
        }
    }

    /// Probes PostgreSQL, and keeps its repositories in memory for [`without_waiting`], until the catalog is closed.
    /// `shard_of` returns a repository's shard. Returns at once for SQLite.
    pub fn monitor(
        &self,
        shard_of: Box<dyn Fn(RepositoryId) -> u32 + Send + Sync>,
    ) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Pool::Postgres(connections) = &self.pool {
                let refreshing = without_waiting(self.refresh_memory(connections, &*shard_of));
                join(probe_regularly(connections), refreshing).await;
            }
        })
    }
}

async fn probe_regularly(connections: &Connections) {
    while !connections.pool.is_closed() {
        connections.availability.check(connections.probe()).await;
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    #[tokio::test]
    async fn a_failed_probe_is_no_outage_while_other_statements_are_answered() {
        let availability = Availability::default();
        let answered = async |is_silent: bool| {
            availability.note_answer();
            if is_silent { pending().await } else { Err(timeout_error()) }
        };
        for is_silent in [true, false] {
            availability.check(answered(is_silent)).await;
            assert!(!availability.is_down());
        }
        availability.check(async { Err(timeout_error()) }).await;
        assert!(availability.is_down());
        availability.check(async { Ok(()) }).await;
        assert!(!availability.is_down());
    }
}
