//! Notices a *rewind*: the database may have lost commits that this node has seen, and may use their numbers again.
//!
//! Counters cannot rule that out, since other nodes may have raised them again. But PostgreSQL loses commits only when
//! another server process takes over, or when tables are replaced. Both change the database's *incarnation*, which the
//! check of a connection reads. So a rewind is counted before the first statement runs on another server. A plain
//! restart counts too, because its files may come from a backup. A counter that falls reveals all other rewinds.
//!
//! Whatever is cached under a counter or version of the catalog must also be keyed by [`Catalog::rewinds`].

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use aeterna_macros::boxed;
use parking_lot::Mutex;
use sqlx::postgres::PgConnection;
use sqlx::{Error, Executor, Row};
use time::OffsetDateTime;
use tokio::sync::Notify;

use super::failover;
use super::sql::{Sql, Timestamp};
use crate::{Catalog, CatalogError};

/// Minimum interval of reads on connections that are not new. These outlast a restore, and behind a pooler a failover.
const READ_INTERVAL: Duration = Duration::from_millis(250);

/// Selects whether the server accepts writes, and the incarnation.
///
/// A table's path has the ids of its database and its file. `pg_restore` creates primary keys after the rows, and until
/// then the result is null. The crash of a backend keeps the start time, but resets the statistics; it loses only
/// asynchronous commits.
pub(crate) const INCARNATION: &str = "SELECT current_setting('transaction_read_only') = 'off', \
     pg_relation_filepath(to_regclass('codesearch_repositories')) \
     || ' ' || CAST(to_regclass('codesearch_repositories_pkey') AS OID) \
     || ' ' || CAST(to_regclass('codesearch_policies_pkey') AS OID) \
     || ' ' || EXTRACT(EPOCH FROM pg_postmaster_start_time()) \
     || CONCAT(' ', CASE current_setting('synchronous_commit') \
       WHEN 'off' THEN EXTRACT(EPOCH FROM pg_stat_get_bgwriter_stat_reset_time()) END)";
/// SQLSTATEs of a function that is forbidden, missing or not supported.
const REFUSALS: [&str; 3] = ["42501", "42883", "0A000"];

/// A number in the catalog that only a rewind lowers.
#[derive(Clone, Copy)]
pub(crate) enum Counter {
    Changes,
    PolicyVersion,
}

/// The highest value of a counter before a query began. Concurrent queries may end in any order.
#[derive(Clone, Copy)]
pub(crate) struct Floor {
    counter: Counter,
    value: i64,
    rewinds: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Rewinds {
    /// Changed only under the lock of `seen`.
    count: AtomicU64,
    counted: Notify,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    incarnation: Option<String>,
    read_at: Option<Instant>,
    /// The server is read-only or lacks tables, so it may still catch up.
    is_recovering: bool,
    is_refused: bool,
    /// Indexed by [`Counter`].
    highest: [i64; 2],
    created_at: Option<OffsetDateTime>,
}

impl Rewinds {
    pub(crate) fn count(&self) -> u64 {
        self.count.load(Ordering::Acquire)
    }

    /// Checks a connection to the primary's address with one statement. Returns whether it accepts writes.
    pub(crate) async fn check(
        &self,
        connection: &mut PgConnection,
        is_new: bool,
    ) -> Result<bool, Error> {
        if !self.is_read_due(is_new) {
            return failover::accepts_writes(connection).await;
        }
        match connection.fetch_one(INCARNATION).await {
            Ok(row) => {
                let accepts_writes: bool = row.try_get(0)?;
                let incarnation: Option<String> = row.try_get(1)?;
                self.note_incarnation(if accepts_writes { incarnation } else { None });
                Ok(accepts_writes)
            }
            Err(Error::Database(error))
                if error.code().is_some_and(|code| REFUSALS.contains(&&*code)) =>
            {
                tracing::warn!(
                    error = error.message(),
                    "a failover of the database may go unnoticed; restart this node after one"
                );
                self.note_refusal();
                failover::accepts_writes(connection).await
            }
            Err(error) => Err(error),
        }
    }

    pub(crate) fn is_read_due(&self, is_new: bool) -> bool {
        let seen = self.seen.lock();
        let is_old = seen.read_at.is_none_or(|at| at.elapsed() >= READ_INTERVAL);
        !seen.is_refused && (is_new || is_old || seen.is_recovering)
    }

    fn note_refusal(&self) {
        let mut seen = self.seen.lock();
        (seen.is_refused, seen.is_recovering) = (true, false);
    }

    pub(crate) fn note_incarnation(&self, now: Option<String>) {
        let mut seen = self.seen.lock();
        (seen.read_at, seen.is_recovering) = (Some(Instant::now()), now.is_none());
        if now.is_some()
            && now != seen.incarnation
            && std::mem::replace(&mut seen.incarnation, now).is_some()
        {
            self.add(&mut seen, "it was restarted, restored or replaced");
        }
    }

    pub(crate) fn floor(&self, counter: Counter) -> Floor {
        let seen = self.seen.lock();
        Floor { counter, value: seen.highest[counter as usize], rewinds: self.count() }
    }

    /// Notes the answer of a query that began after `floor` was taken. Zero may come from an emptied table, and is ignored.
    pub(crate) fn note_counter(&self, floor: Floor, now: i64) {
        let mut seen = self.seen.lock();
        if now == 0 || seen.is_recovering || floor.rewinds != self.count() {
            return;
        }
        if now < floor.value {
            self.add(&mut seen, "its counters have fallen");
        }
        let highest = &mut seen.highest[floor.counter as usize];
        *highest = now.max(*highest);
    }

    fn add(&self, seen: &mut Seen, reason: &str) {
        tracing::warn!(
            "the database may have lost recent changes, because {reason}; reading it again"
        );
        seen.highest = Default::default();
        self.count.fetch_add(1, Ordering::AcqRel);
        self.counted.notify_waiters();
    }
}

#[boxed]
impl Catalog {
    /// Returns how often the database may have gone back in time since it was opened. Read it before the query whose
    /// answer is cached under it.
    pub fn rewinds(&self) -> u64 {
        self.rewinds.count()
    }

    /// Waits until [`Self::rewinds`] differs from `known`. Makes no query.
    pub async fn wait_for_rewind(&self, known: u64) {
        loop {
            let counted = self.rewinds.counted.notified();
            if self.rewinds() != known {
                return;
            }
            counted.await;
        }
    }

    /// Returns whether the database was read-only or partly restored at the last check. It may then lack rows that it
    /// has not lost.
    pub fn is_recovering(&self) -> bool {
        self.rewinds.seen.lock().is_recovering
    }

    /// Returns whether the tables were created after those that this node has used. Such a database is no earlier state
    /// of the catalog, so what it lacks was not removed.
    pub async fn is_recreated(&self) -> Result<bool, CatalogError> {
        let sql = "SELECT installed_on FROM codesearch_migrations ORDER BY version LIMIT 1";
        let row: Option<Timestamp> =
            self.optional("reading the age of its tables", sql, &[]).await?;
        let at = row.map(|Timestamp(at)| at);
        let mut seen = self.rewinds.seen.lock();
        seen.created_at = seen.created_at.into_iter().chain(at).min();
        Ok(at != seen.created_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(rewinds: &Rewinds, value: i64) -> u64 {
        rewinds.note_counter(rewinds.floor(Counter::Changes), value);
        rewinds.count()
    }

    #[test]
    fn a_falling_counter_is_one_rewind_and_a_slow_answer_is_none() {
        let rewinds = Rewinds::default();
        let slow = rewinds.floor(Counter::Changes);
        assert_eq!(read(&rewinds, 9), 0);
        rewinds.note_counter(slow, 8);
        assert_eq!([9, 0, 5].map(|value| read(&rewinds, value)), [0, 0, 1]);
        rewinds.note_counter(slow, 9);
        assert_eq!(read(&rewinds, 6), 1);
    }

    #[test]
    fn a_lagging_server_counts_only_once_it_is_promoted() {
        let rewinds = Rewinds::default();
        let answers =
            [(Some("a"), 9), (None, 5), (Some("a"), 9), (None, 5), (Some("b"), 5), (Some("c"), 9)];
        let mut counts = Vec::new();
        for (incarnation, value) in answers {
            rewinds.note_incarnation(incarnation.map(str::to_owned));
            counts.push(read(&rewinds, value));
        }
        assert_eq!(counts, [0, 0, 0, 0, 1, 2]);
    }
}
