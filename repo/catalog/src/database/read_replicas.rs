//! Read replicas of a PostgreSQL database.
//!
//! A replica serves a read only after replaying everything that the primary had committed when the read began, so
//! callers see their own writes on any node. While the primary is unavailable, replicas serve possibly stale data.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use aeterna_repo_model::DatabaseUrl;
use parking_lot::Mutex;
use sqlx::Error;
use tokio::time::{sleep, timeout};

use super::pool::Role;
use super::postgres::{Connections, timeout_error};
use crate::CatalogError;
use crate::error::reason;

const POSITION_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for which a server is skipped after a failure.
const BACKOFF: Duration = Duration::from_secs(5);
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(20);
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(4);

/// Selects an identifier of the database, and the WAL position up to which commits are acknowledged.
const COMMITTED: &str = "SELECT CONCAT((SELECT system_identifier FROM pg_control_system()), '/', current_database()), \
     CAST(pg_wal_lsn_diff(CASE current_setting('synchronous_commit') \
       WHEN 'off' THEN pg_current_wal_insert_lsn() ELSE pg_current_wal_flush_lsn() END, '0/0') AS BIGINT)";
/// Selects a replica's database identifier and replayed WAL position. A promoted replica reports the position of its
/// own WAL instead.
const REPLAYED: &str = "SELECT CONCAT((SELECT system_identifier FROM pg_control_system()), '/', current_database()), \
     CAST(pg_wal_lsn_diff(CASE WHEN pg_is_in_recovery() \
       THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END, '0/0') AS BIGINT)";

#[derive(Debug)]
pub(crate) struct ReadReplicas {
    database: Connections,
    identity: String,
    /// Newest known WAL position of the primary.
    committed: AtomicI64,
    database_pause: Backoff,
    all: Vec<ReadReplica>,
    /// Counter for round robin among the replicas.
    reads: AtomicUsize,
}

#[derive(Debug)]
pub(crate) struct ReadReplica {
    /// Host and port, without credentials.
    address: String,
    pub(super) connections: Connections,
    pause: Backoff,
    /// The number of rewinds at which it was last seen to follow the primary.
    rewinds: AtomicU64,
}

#[derive(Debug, Default)]
struct Backoff(Mutex<Option<Instant>>);

impl Backoff {
    fn begin(&self) {
        *self.0.lock() = Some(Instant::now());
    }

    fn is_over(&self) -> bool {
        self.is_over_if(|_| false)
    }

    /// Returns whether the backoff has expired, or the server has answered since the backoff began.
    fn is_over_if(&self, has_answered_since: impl FnOnce(Instant) -> bool) -> bool {
        let began = *self.0.lock();
        began.is_none_or(|began| began.elapsed() >= BACKOFF || has_answered_since(began))
    }
}

impl ReadReplicas {
    /// Creates pools for the replicas at `addresses`, with at most `most` connections each. The replicas need not be
    /// running yet.
    pub(crate) async fn new(
        database: &Connections,
        addresses: &[DatabaseUrl],
        most: u32,
    ) -> Result<Option<Arc<Self>>, CatalogError> {
        if addresses.is_empty() {
            return Ok(None);
        }
        let failed = || CatalogError::database("preparing reads from its replicas");
        let replica = |address: &DatabaseUrl| {
            let connections = Connections::to(address, most, Role::Replica)?;
            Ok(ReadReplica {
                address: connections.pool.login.hosts(),
                connections,
                pause: Backoff::default(),
                rewinds: AtomicU64::new(0),
            })
        };
        let all = addresses.iter().map(replica).collect::<Result<_, Error>>().map_err(failed())?;
        let (identity, committed) = match position(database, COMMITTED).await {
            Ok(position) => position,
            Err(error) => {
                let error = failed()(error);
                if error.is_unavailable() {
                    return Err(error);
                }
                // Amazon Aurora and some other managed services refuse these functions.
                tracing::warn!(
                    %error,
                    "`database_replica_urls` has no effect: the database does not tell its position in the \
                     write-ahead log, by which up-to-date replicas are known, so everything is read from the database"
                );
                return Ok(None);
            }
        };
        Ok(Some(Arc::new(Self {
            database: database.clone(),
            identity,
            committed: AtomicI64::new(committed),
            database_pause: Backoff::default(),
            all,
            reads: AtomicUsize::new(0),
        })))
    }

    /// Returns a replica that has replayed everything committed before this call.
    pub(crate) async fn current(&self) -> Option<&ReadReplica> {
        let committed = self.committed().await;
        let first = self.reads.fetch_add(1, Ordering::Relaxed) % self.all.len().max(1);
        for replica in self.all.iter().cycle().skip(first).take(self.all.len()) {
            if replica.pause.is_over()
                && replica.catches_up(&self.identity, committed).await
                && self.is_followed_by(replica).await
            {
                return Some(replica);
            }
        }
        None
    }

    /// Returns false for a replica that is ahead of the primary after a rewind, as it has the commits that were lost.
    async fn is_followed_by(&self, replica: &ReadReplica) -> bool {
        let rewinds = self.database.pool.rewinds.count();
        if replica.rewinds.load(Ordering::Relaxed) == rewinds {
            return true;
        }
        let Ok((_, replayed)) = position(&replica.connections, REPLAYED).await else {
            return false;
        };
        if replayed > self.committed().await {
            tracing::warn!(
                replica = replica.address,
                "a replica of the database is ahead of the primary, and is not used"
            );
            replica.pause.begin();
            return false;
        }
        replica.rewinds.store(rewinds, Ordering::Relaxed);
        true
    }

    /// Returns the primary's WAL position, or the newest known position while the primary is unavailable.
    async fn committed(&self) -> i64 {
        // Any answer from the primary ends the backoff, so that writes after an outage are visible at once.
        if self.database_pause.is_over_if(|began| self.database.have_answered_since(began)) {
            match position(&self.database, COMMITTED).await {
                Ok((_, committed)) => {
                    self.committed.store(committed, Ordering::Relaxed);
                    return committed;
                }
                Err(error) => {
                    tracing::warn!(
                        error = reason(&error),
                        "the database does not answer: reading from its replicas"
                    );
                    self.database_pause.begin();
                }
            }
        }
        self.committed.load(Ordering::Relaxed)
    }

    pub(crate) async fn close(&self) {
        for replica in &self.all {
            replica.connections.pool.close().await;
        }
    }
}

impl ReadReplica {
    /// Records a failed read on this replica. The caller retries the read on the primary.
    pub(crate) fn failed(&self, error: &Error) {
        // A replica cancels statements that delay replay for too long. Such errors start no backoff, as the next
        // statement may be faster.
        if !matches!(error, Error::Database(_)) {
            self.pause.begin();
        }
        tracing::warn!(
            error = reason(error),
            replica = self.address,
            "a replica of the database failed to answer a read"
        );
    }

    /// Returns whether the replica has replayed everything up to `committed`, after a short wait if
    /// necessary.
    async fn catches_up(&self, identity: &str, committed: i64) -> bool {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        loop {
            match position(&self.connections, REPLAYED).await {
                Ok((own, _)) if own != identity => {
                    tracing::error!(
                        replica = self.address,
                        "not a replica of the database: correct `database_replica_urls`"
                    );
                    self.pause.begin();
                    return false;
                }
                Ok((_, replayed)) if replayed >= committed => return true,
                Ok(_) if Instant::now() >= deadline => return false,
                Ok(_) => sleep(CATCH_UP_INTERVAL).await,
                Err(error) => {
                    self.failed(&error);
                    self.pause.begin();
                    return false;
                }
            }
        }
    }
}

async fn position(server: &Connections, statement: &'static str) -> Result<(String, i64), Error> {
    let position = server.fetch_one(sqlx::query_as(statement));
    timeout(POSITION_TIMEOUT, position).await.unwrap_or_else(|_| Err(timeout_error()))
}
