//! Connections to PostgreSQL with a deadline for each answer.
//!
//! A stopped server, a proxy or a network may stop answering without closing the connection. sqlx
//! would then wait forever, and [`super::pool`] would never get the connection back. Here each answer
//! has a deadline. [`super::failover`] handles failovers.

mod schema;

use std::future::Future;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_repo_model::DatabaseUrl;
use futures_util::future::{BoxFuture, select};
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use parking_lot::Mutex;
use sqlx::error::BoxDynError;
use sqlx::postgres::{
    PgArguments, PgConnection, PgQueryResult, PgRow, PgStatement, PgTypeInfo, Postgres,
};
use sqlx::query::QueryAs;
use sqlx::{AssertSqlSafe, Either, Error, Execute, Executor, FromRow, Row, SqlStr};
use tokio::time::{sleep, timeout};

use super::availability::Availability;
use super::failover::{self, ConnectionHealth};
use super::pool::{ConnectionPool, PING_TIMEOUT, Pooled, Role};
use super::rewinds::INCARNATION;

/// Timeout for each part of an answer. It exceeds the time for which a paused node's transaction can hold locks,
/// because a statement may have to wait for those locks.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a probe waits for the pool, whose connections may all be in use, before it also opens its own.
const PROBE_POOL_PATIENCE: Duration = Duration::from_millis(500);

/// Makes the server end a transaction if its node is paused or has vanished, as its locks would block the shard's next
/// owner. The settings apply only to the transaction, so they work through a pooler.
const LIMITS: &str = "SELECT current_setting('transaction_read_only') = 'off', \
     set_config('idle_in_transaction_session_timeout', '10s', TRUE), set_config('statement_timeout', '15s', TRUE)";

/// URL parameter that turns off prepared statements when it is 0.
const STATEMENTS: &str = "statement-cache-capacity";

#[derive(Clone, Debug)]
pub(crate) struct Connections {
    pub(crate) pool: Arc<ConnectionPool>,
    session: Session,
    /// Time at which a connection was last acquired, which proves that the server was reachable.
    taken: Arc<Mutex<Option<Instant>>>,
    pub(crate) availability: Arc<Availability>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Session {
    Connection,
    /// The session lasts for one transaction, as behind PgBouncer. Every statement then runs in a transaction, and
    /// prepared statements are not reused.
    Transaction,
}

#[derive(Debug)]
pub(crate) struct Lease {
    pooled: Pooled,
    session: Session,
}

/// Rolls back on drop unless it was committed.
#[derive(Debug)]
pub(crate) struct LeasedTransaction {
    lease: Lease,
    accepts_writes: bool,
}

pub(crate) fn timeout_error() -> Error {
    Error::Io(io::Error::new(io::ErrorKind::TimedOut, "the database does not answer"))
}

async fn with_timeout<T>(answer: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    timeout(ANSWER_TIMEOUT, answer).await.unwrap_or_else(|_| Err(timeout_error()))
}

impl Connections {
    pub(crate) async fn open(address: &DatabaseUrl, most: u32) -> Result<Self, Error> {
        let connections = Self::to(address, most, Role::Primary)?;
        connections.pool.acquire().await?;
        Ok(connections)
    }

    /// Creates a pool that connects on demand.
    pub(crate) fn to(address: &DatabaseUrl, most: u32, role: Role) -> Result<Self, Error> {
        let pool = ConnectionPool::new(address, most, role)?;
        let session = match pool.login.parameter(STATEMENTS).as_deref() {
            Some("0") => Session::Transaction,
            _ => Session::Connection,
        };
        Ok(Self { pool, session, taken: Arc::default(), availability: Arc::default() })
    }

    pub(crate) async fn lease(&self) -> Result<Lease, Error> {
        let pooled = self.availability.guard(self.pool.acquire()).await?;
        self.note_answer();
        Ok(Lease { pooled, session: self.session })
    }

    fn note_answer(&self) {
        *self.taken.lock() = Some(Instant::now());
        self.availability.note_answer();
    }

    /// Checks that the server answers. The caller limits the wait.
    pub(crate) async fn probe(&self) -> Result<(), Error> {
        let pooled = pin!(async { self.lease().await.map(drop) });
        let direct = pin!(async {
            sleep(PROBE_POOL_PATIENCE).await;
            self.pool.probe().await
        });
        select(pooled, direct).await.factor_first().0
    }

    /// Takes an idle connection that keeps its session, without a check that it works and accepts changes.
    pub(crate) fn lease_unchecked(&self) -> Option<Lease> {
        let pooled = (self.session == Session::Connection).then(|| self.pool.try_acquire())??;
        Some(Lease { pooled, session: self.session })
    }

    /// Runs a short query for one text as a part of the check of an idle connection. Returns `None` if that fails.
    pub(crate) async fn fetch_with_check(&self, query: &str) -> Option<Option<String>> {
        // As for a new connection, only a server that refuses the functions is not asked.
        let mut lease = self.pool.rewinds.is_read_due(true).then(|| self.lease_unchecked())??;
        let sql = format!(
            "{INCARNATION}, ({query}) WHERE current_setting('transaction_read_only') = 'off'"
        );
        let began = Instant::now();
        let row: (bool, Option<String>, Option<String>) =
            lease.fetch_or_close(sqlx::query_as(AssertSqlSafe(sql))).await?;
        let (_, incarnation, text) = row;
        self.pool.rewinds.note_incarnation(incarnation);
        lease.pooled.note_check(began.into());
        self.note_answer();
        Some(text)
    }

    /// Tries twice, because during a failover the address may still lead to the former primary.
    pub(crate) async fn begin_changes(&self) -> Result<LeasedTransaction, Error> {
        let mut work = self.lease().await?.begin("BEGIN").await?;
        if work.accepts_writes {
            return Ok(work);
        }
        work.lease.pooled.start()?.1.end();
        drop(work);
        sleep(failover::RETRY_AFTER).await;
        self.lease().await?.begin("BEGIN").await
    }

    pub(crate) async fn begin_snapshot(&self) -> Result<LeasedTransaction, Error> {
        self.lease().await?.begin("BEGIN ISOLATION LEVEL REPEATABLE READ").await
    }

    pub(crate) fn have_answered_since(&self, time: Instant) -> bool {
        let taken = *self.taken.lock();
        taken.is_some_and(|taken| taken > time)
    }
}

impl Lease {
    /// Returns the row of a short query. Closes the connection if there is no row in the time of a ping.
    pub(crate) async fn fetch_or_close<T>(
        &mut self,
        query: QueryAs<'_, Postgres, T, PgArguments>,
    ) -> Option<T>
    where
        T: for<'r> FromRow<'r, PgRow> + Send + Unpin,
    {
        let (connection, health) = self.pooled.start().ok()?;
        let answer = timeout(PING_TIMEOUT, query.fetch_optional(connection)).await;
        let row = answer.ok().and_then(Result::ok).flatten();
        match row {
            Some(_) => health.finish(),
            None => health.end(),
        }
        row
    }

    async fn begin(mut self, begin: &'static str) -> Result<LeasedTransaction, Error> {
        let (connection, health) = self.pooled.start()?;
        health.set_in_transaction(true);
        let rows = connection.fetch_all(AssertSqlSafe(format!("{begin}; {LIMITS}")));
        let rows = health.note(with_timeout(rows).await)?;
        let accepts_writes = rows.first().ok_or(Error::RowNotFound)?.try_get(0)?;
        Ok(LeasedTransaction { lease: self, accepts_writes })
    }
}

impl LeasedTransaction {
    pub(crate) async fn commit(mut self) -> Result<(), Error> {
        let (connection, health) = self.lease.pooled.start()?;
        health.note_last(with_timeout(connection.execute("COMMIT")).await)?;
        health.set_in_transaction(false);
        Ok(())
    }
}

#[derive(Clone)]
struct RepeatableQuery {
    sql: SqlStr,
    arguments: Option<PgArguments>,
    is_persistent: bool,
}

impl RepeatableQuery {
    fn new<'q>(mut query: impl Execute<'q, Postgres>) -> Result<Self, Error> {
        let arguments = query.take_arguments().map_err(Error::Encode)?;
        let is_persistent = query.persistent();
        Ok(Self { sql: query.sql(), arguments, is_persistent })
    }
}

impl Execute<'_, Postgres> for RepeatableQuery {
    fn sql(self) -> SqlStr {
        self.sql
    }

    fn statement(&self) -> Option<&PgStatement> {
        None
    }

    fn take_arguments(&mut self) -> Result<Option<PgArguments>, BoxDynError> {
        Ok(self.arguments.take())
    }

    fn persistent(&self) -> bool {
        self.is_persistent
    }
}

pub(crate) type Step = Either<PgQueryResult, PgRow>;

fn steps<'e>(
    connection: &'e mut PgConnection,
    health: &'e ConnectionHealth,
    query: RepeatableQuery,
) -> BoxStream<'e, Result<Step, Error>> {
    let steps = connection.fetch_many(query);
    let next = move |mut steps: BoxStream<'e, Result<Step, Error>>| async move {
        let step = health.note(with_timeout(steps.try_next()).await)?;
        Ok(step.map(|step| (step, steps)))
    };
    stream::try_unfold(steps, next).boxed()
}

impl<'c> Executor<'c> for &'c mut LeasedTransaction {
    type Database = Postgres;

    fn fetch_many<'e, 'q: 'e, E>(self, query: E) -> BoxStream<'e, Result<Step, Error>>
    where
        'c: 'e,
        E: 'q + Execute<'q, Postgres>,
    {
        let keeps_session = self.lease.session == Session::Connection;
        match (self.lease.pooled.start(), RepeatableQuery::new(query)) {
            (Ok((connection, health)), Ok(mut query)) => {
                // A prepared statement ends with its session.
                query.is_persistent &= keeps_session;
                steps(connection, health, query)
            }
            (Err(error), _) | (_, Err(error)) => stream::iter([Err(error)]).boxed(),
        }
    }

    fn fetch_optional<'e, 'q: 'e, E>(self, query: E) -> BoxFuture<'e, Result<Option<PgRow>, Error>>
    where
        'c: 'e,
        E: 'q + Execute<'q, Postgres>,
    {
        let rows = self.fetch_all(query);
        Box::pin(async move { Ok(rows.await?.into_iter().next()) })
    }

    fn prepare_with<'e>(
        self,
        sql: SqlStr,
        parameters: &'e [PgTypeInfo],
    ) -> BoxFuture<'e, Result<PgStatement, Error>>
    where
        'c: 'e,
    {
        Box::pin(async move {
            let (connection, health) = self.lease.pooled.start()?;
            health.note(with_timeout(connection.prepare_with(sql, parameters)).await)
        })
    }
}

impl Connections {
    /// Like [`Executor::fetch_many`], outside of a transaction.
    pub(crate) fn fetch_many<'e, 'q>(
        &'e self,
        query: impl Execute<'q, Postgres>,
    ) -> BoxStream<'e, Result<Step, Error>> {
        let query = RepeatableQuery::new(query);
        let all = async move {
            let all = self.run(query?).await?;
            Ok::<_, Error>(stream::iter(all.into_iter().map(Ok)))
        };
        stream::once(all).try_flatten().boxed()
    }

    pub(crate) async fn fetch_all<T: for<'r> FromRow<'r, PgRow> + Send>(
        &self,
        query: QueryAs<'_, Postgres, T, PgArguments>,
    ) -> Result<Vec<T>, Error> {
        let steps: Vec<Step> = self.fetch_many(query).try_collect().await?;
        steps.into_iter().filter_map(Either::right).map(|row| T::from_row(&row)).collect()
    }

    pub(crate) async fn fetch_one<T: for<'r> FromRow<'r, PgRow> + Send>(
        &self,
        query: QueryAs<'_, Postgres, T, PgArguments>,
    ) -> Result<T, Error> {
        self.fetch_all(query).await?.into_iter().next().ok_or(Error::RowNotFound)
    }

    /// Runs a statement on a pooled connection, and retries it once if a read-only server refused it.
    async fn run(&self, query: RepeatableQuery) -> Result<Vec<Step>, Error> {
        let lease = self.lease().await?;
        match self.availability.guard(fetch_steps(lease, query.clone())).await {
            Err(error) if failover::is_read_only(&error) => {
                sleep(failover::RETRY_AFTER).await;
                fetch_steps(self.lease().await?, query).await
            }
            answer => answer,
        }
    }
}

async fn fetch_steps(mut lease: Lease, query: RepeatableQuery) -> Result<Vec<Step>, Error> {
    match lease.session {
        Session::Connection => {
            let (connection, health) = lease.pooled.start()?;
            health.note_last(steps(connection, health, query).try_collect().await)
        }
        Session::Transaction => {
            let mut work = lease.begin("BEGIN").await?;
            let all = work.fetch_many(query).try_collect().await?;
            work.commit().await?;
            Ok(all)
        }
    }
}
