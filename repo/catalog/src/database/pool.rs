//! The pool of connections to one PostgreSQL server.
//!
//! Callers wait in one queue, and get the first connection that is returned or opened. A task of the pool opens it, so
//! a slow or refused login delays nobody while another connection works, and a caller that gives up wastes nothing. The
//! connection that was used last is used first, so the others become idle and are closed.
//!
//! sqlx's pool has none of these properties: its callers log in themselves, and it uses its connections in turn.

mod address;
mod login;

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use aeterna_repo_model::DatabaseUrl;
use futures_util::future::join_all;
use parking_lot::Mutex;
use sqlx::postgres::PgConnection;
use sqlx::{Connection, Error, Executor};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use self::login::{Login, is_out_of_slots, is_transient, is_wrong_password};
use super::failover::{self, ConnectionHealth};
use super::rewinds::Rewinds;

/// Shorter than the deadline of a forwarded request, so that the caller learns that the database is unavailable.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(10);
/// Short, because the primary can answer instead.
const REPLICA_ACQUIRE_TIMEOUT: Duration = Duration::from_secs(1);
/// A connection that does not answer a ping within this time is replaced.
pub(crate) const PING_TIMEOUT: Duration = Duration::from_secs(2);
/// For this time after a connection was found to accept writes, a ping shows that it still leads to the same session.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// An answer within this time shows as much as a ping.
const RECENT_ANSWER: Duration = Duration::from_millis(2);
/// How long a caller waits for a busy connection before another is opened.
const GROWTH_DELAY: Duration = Duration::from_millis(10);
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// A login that takes longer may never end, so later callers do not count on it.
const SLOW_LOGIN: Duration = Duration::from_secs(1);
/// Shorter than [`ACQUIRE_TIMEOUT`], so that a node without a connection gets a slot that another node does not use.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Limits the memory that the server's process collects, and follows changes of DNS.
const MAX_LIFETIME: Duration = Duration::from_secs(1800);
/// How long a refusal for lack of slots is reported.
const SHORTAGE_REPORT_TIME: Duration = Duration::from_secs(60);

const MORE_SLOTS: &str = "raise the database's `max_connections` (or the role's or pooler's limit) to \
     `database_connections` for each node, or lower that setting";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Primary,
    Replica,
}

#[derive(Debug)]
pub(crate) struct ConnectionPool {
    pub(crate) login: Login,
    role: Role,
    most: usize,
    pub(crate) rewinds: Arc<Rewinds>,
    /// Dropping a connection takes this lock, so none is dropped under it.
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// With the start of their idleness, the longest idle first.
    idle: Vec<(Instant, Open)>,
    waiters: VecDeque<Waiter>,
    /// Idle and leased connections.
    open: usize,
    opening: usize,
    last_opening: Option<Instant>,
    /// Time and reason of the last login, if it failed.
    failure: Option<(Instant, String)>,
    /// Time of the last refusal for lack of slots.
    refused_at: Option<Instant>,
    /// Whether any login has succeeded. A later refusal is an outage that lasts until the new password arrives.
    was_accepted: bool,
    is_closed: bool,
}

#[derive(Debug)]
struct Waiter {
    since: Instant,
    sender: oneshot::Sender<Result<Pooled, Error>>,
}

#[derive(Debug)]
struct Open {
    connection: PgConnection,
    opened_at: Instant,
    /// When it last came to the pool, which it does only after an answer.
    offered_at: Instant,
    /// When a statement last showed that it accepts writes.
    checked_at: Option<Instant>,
    /// After a later rewind, the connection may lead to a former primary that still accepts writes.
    rewinds: u64,
    _counted: CountedAsOpen,
}

#[derive(Debug)]
struct CountedAsOpen(Weak<ConnectionPool>);

/// A connection that returns to its pool when it is dropped.
#[derive(Debug)]
pub(crate) struct Pooled {
    open: Option<Open>,
    pool: Arc<ConnectionPool>,
    health: ConnectionHealth,
    /// Whether it comes straight from its login, which has checked it.
    is_new: bool,
}

impl State {
    fn first_waiter(&mut self) -> Option<&Waiter> {
        while self.waiters.front().is_some_and(|waiter| waiter.sender.is_closed()) {
            self.waiters.pop_front();
        }
        self.waiters.front()
    }

    fn needs_login(&mut self, most: usize) -> bool {
        if self.first_waiter().is_none() || self.open + self.opening >= most {
            return false;
        }
        let wanted = if self.failure.is_some() { 1 } else { self.waiters.len() };
        self.opening < wanted || self.last_opening.is_some_and(|at| at.elapsed() >= SLOW_LOGIN)
    }

    fn lacks_slots(&self) -> bool {
        self.refused_at.is_some_and(|at| at.elapsed() < SHORTAGE_REPORT_TIME)
    }
}

impl ConnectionPool {
    /// Creates a pool that connects on demand.
    pub(crate) fn new(address: &DatabaseUrl, most: u32, role: Role) -> Result<Arc<Self>, Error> {
        let login = Login::new(address)?;
        let most = usize::try_from(most).unwrap_or(usize::MAX);
        let (rewinds, state) = Default::default();
        let pool = Arc::new(Self { login, role, most, rewinds, state });
        spawn(close_idle_regularly(Arc::downgrade(&pool)));
        Ok(pool)
    }

    /// Takes a connection that has just answered. If there is none in time, the error has the reason.
    pub(crate) async fn acquire(self: &Arc<Self>) -> Result<Pooled, Error> {
        let limit = match self.role {
            Role::Primary => ACQUIRE_TIMEOUT,
            Role::Replica => REPLICA_ACQUIRE_TIMEOUT,
        };
        let checked = async {
            loop {
                let mut pooled = self.next().await?;
                if pooled.is_new || self.is_usable(&mut pooled).await? {
                    return Ok(pooled);
                }
                pooled.health.end();
            }
        };
        timeout(limit, checked).await.unwrap_or_else(|_| {
            let message = format!("no connection within {limit:?}: {}", self.reason_for_waiting());
            Err(Error::Io(io::Error::new(io::ErrorKind::TimedOut, message)))
        })
    }

    /// Takes an idle connection without checking it.
    pub(crate) fn try_acquire(self: &Arc<Self>) -> Option<Pooled> {
        let (_, open) = self.state.lock().idle.pop()?;
        (!self.is_outdated(&open)).then(|| self.pooled(open, false))
    }

    fn is_outdated(&self, open: &Open) -> bool {
        open.rewinds != self.rewinds.count()
    }

    fn pooled(self: &Arc<Self>, open: Open, is_new: bool) -> Pooled {
        let pool = Arc::clone(self);
        let health = ConnectionHealth::default();
        Pooled { open: Some(open), pool, health, is_new }
    }

    async fn next(self: &Arc<Self>) -> Result<Pooled, Error> {
        let receiver = {
            let mut state = self.state.lock();
            if state.is_closed {
                return Err(Error::PoolClosed);
            }
            if let Some((_, open)) = state.idle.pop() {
                return Ok(self.pooled(open, false));
            }
            let (sender, receiver) = oneshot::channel();
            state.waiters.push_back(Waiter { since: Instant::now(), sender });
            receiver
        };
        self.grow();
        receiver.await.unwrap_or(Err(Error::PoolClosed))
    }

    async fn is_usable(&self, pooled: &mut Pooled) -> Result<bool, Error> {
        let Some(open) = pooled.open.as_mut().filter(|open| !self.is_outdated(open)) else {
            return Ok(false);
        };
        let may_be_read_only = open.opened_at.elapsed() < failover::READ_ONLY_LIFETIME;
        let is_checked = open.checked_at.is_some_and(|at| at.elapsed() < CHECK_INTERVAL)
            && !self.rewinds.is_read_due(false);
        if is_checked && open.offered_at.elapsed() < RECENT_ANSWER {
            return Ok(true);
        }
        pooled.health.start();
        let check = async {
            if is_checked {
                return open.connection.ping().await.map(|()| true);
            }
            let began = Instant::now();
            let fits = self.check(&mut open.connection, false).await?;
            open.checked_at = fits.then_some(began);
            Ok(fits)
        };
        match timeout(PING_TIMEOUT, check).await {
            Ok(Ok(fits)) => {
                pooled.health.finish();
                Ok(fits || may_be_read_only)
            }
            Ok(Err(_)) => Ok(false),
            Err(_) => {
                // The others probably lead nowhere too, and each would take as long to show it.
                let idle = std::mem::take(&mut self.state.lock().idle);
                drop(idle);
                Ok(false)
            }
        }
    }

    /// Returns false if the primary's address has led to a read-only server.
    async fn check(&self, connection: &mut PgConnection, is_new: bool) -> Result<bool, Error> {
        if self.role == Role::Replica {
            return connection.ping().await.map(|()| true);
        }
        self.rewinds.check(connection, is_new).await
    }

    fn reason_for_waiting(&self) -> String {
        let state = self.state.lock();
        match &state.failure {
            _ if state.open >= self.most => {
                "all connections of this node are in use (`database_connections`)".to_owned()
            }
            Some((_, reason)) => reason.clone(),
            None => "it does not answer".to_owned(),
        }
    }

    /// Starts the logins that the waiters need.
    fn grow(self: &Arc<Self>) {
        let mut state = self.state.lock();
        let now = Instant::now();
        let mut logins = 0;
        while state.needs_login(self.most) {
            (state.opening, state.last_opening) = (state.opening + 1, Some(Instant::now()));
            logins += 1;
        }
        let start = match &state.failure {
            Some((at, _)) => *at + RETRY_DELAY,
            None if state.open > 0 => now + GROWTH_DELAY,
            None => now,
        };
        drop(state);
        for _ in 0..logins {
            let pool = Arc::clone(self);
            let counted =
                scopeguard::guard(Arc::clone(self), |pool| pool.state.lock().opening -= 1);
            spawn(async move {
                sleep_until(start).await;
                // Later waiters have started logins of their own.
                if pool.state.lock().first_waiter().is_some_and(|waiter| waiter.since <= now) {
                    pool.open_one().await;
                }
                drop(counted);
                pool.grow();
            });
        }
    }

    async fn open_one(self: &Arc<Self>) {
        let opened = async {
            let mut connection = self.login.connect().await.map_err(|error| (error, false))?;
            // A pooler accepts connections without its server.
            self.check(&mut connection, true).await.map_err(|error| (error, true))?;
            Ok::<_, (Error, bool)>(connection)
        };
        match timeout(ACQUIRE_TIMEOUT, opened).await {
            Ok(Ok(connection)) => {
                let mut state = self.state.lock();
                (state.open, state.failure, state.was_accepted) = (state.open + 1, None, true);
                drop(state);
                let counted = CountedAsOpen(Arc::downgrade(self));
                let opened_at = Instant::now();
                let rewinds = self.rewinds.count();
                self.offer(
                    Open {
                        connection,
                        opened_at,
                        offered_at: opened_at,
                        checked_at: None,
                        rewinds,
                        _counted: counted,
                    },
                    true,
                );
            }
            Ok(Err((error, has_logged_in))) => self.login_failed(error, has_logged_in),
            Err(_) => self.state.lock().failure = None,
        }
    }

    /// Fails the first waiter, unless it can expect a connection all the same.
    fn login_failed(&self, error: Error, has_logged_in: bool) {
        let mut reason = match &error {
            Error::Database(error) => error.message().to_owned(),
            Error::Io(error) => error.to_string(),
            error => error.to_string(),
        };
        let mut state = self.state.lock();
        let may_pass = is_transient(&error) || state.was_accepted && is_wrong_password(&error);
        if is_out_of_slots(&error) {
            reason = format!("{reason}; {MORE_SLOTS}");
            if !state.lacks_slots() {
                tracing::warn!(open = state.open, "the database refuses a connection: {reason}");
            }
            state.refused_at = Some(Instant::now());
        } else if state.open > 0 {
            if state.failure.is_none() {
                tracing::warn!("cannot open a further connection to the database: {reason}");
            }
        } else if !has_logged_in && !may_pass {
            state.failure = None;
            if state.first_waiter().is_some()
                && let Some(waiter) = state.waiters.pop_front()
            {
                // A caller that has just given up needs no answer.
                let _ = waiter.sender.send(Err(error));
            }
            return;
        }
        state.failure = Some((Instant::now(), reason));
    }

    /// Gives a connection to the first waiter, or keeps it for later.
    fn offer(self: &Arc<Self>, mut open: Open, is_new: bool) {
        open.offered_at = Instant::now();
        loop {
            let mut state = self.state.lock();
            // Another node might take the slot.
            let is_expired = open.opened_at.elapsed() >= MAX_LIFETIME && !state.lacks_slots();
            if state.is_closed || is_expired {
                drop(state);
                return spawn(open.close());
            }
            let Some(waiter) = state.waiters.pop_front() else {
                return state.idle.push((Instant::now(), open));
            };
            drop(state);
            let refused = waiter.sender.send(Ok(self.pooled(open, is_new))).err();
            match refused.and_then(Result::ok).and_then(|mut pooled| pooled.open.take()) {
                Some(unused) => open = unused,
                None => return,
            }
        }
    }

    /// Takes the connections that have been idle for long. The last one stays, so that the node keeps its slot.
    fn take_unused(&self) -> Vec<Open> {
        let mut state = self.state.lock();
        let unused = state.idle.partition_point(|(since, _)| since.elapsed() >= IDLE_TIMEOUT);
        let unused = unused.min(state.open.saturating_sub(1));
        state.idle.drain(..unused).map(|(_, open)| open).collect()
    }

    /// Checks that the server answers, on a connection outside of the pool.
    pub(crate) async fn probe(&self) -> Result<(), Error> {
        let mut connection = match self.login.connect().await {
            Err(error) if is_out_of_slots(&error) => return Ok(()),
            connected => connected?,
        };
        self.check(&mut connection, true).await?;
        connection.close().await
    }

    pub(crate) fn lacks_slots(&self) -> bool {
        self.state.lock().lacks_slots()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    /// Fails the waiters and closes the idle connections. Leased ones are closed when they return.
    pub(crate) async fn close(&self) {
        let idle = {
            let mut state = self.state.lock();
            state.is_closed = true;
            state.waiters.clear();
            std::mem::take(&mut state.idle)
        };
        join_all(idle.into_iter().map(|(_, open)| open.close())).await;
    }
}

async fn close_idle_regularly(pool: Weak<ConnectionPool>) {
    loop {
        sleep(IDLE_CHECK_INTERVAL).await;
        let Some(pool) = pool.upgrade().filter(|pool| !pool.is_closed()) else { return };
        join_all(pool.take_unused().into_iter().map(Open::close)).await;
    }
}

/// Without a runtime, the task is dropped.
fn spawn(task: impl Future<Output = ()> + Send + 'static) {
    if let Ok(runtime) = Handle::try_current() {
        runtime.spawn(task);
    }
}

impl Open {
    async fn close(self) {
        // The socket is closed in any case.
        let _ = timeout(PING_TIMEOUT, self.connection.close()).await;
    }
}

impl Drop for CountedAsOpen {
    fn drop(&mut self) {
        if let Some(pool) = self.0.upgrade() {
            pool.state.lock().open -= 1;
            pool.grow();
        }
    }
}

impl Pooled {
    /// Notes that a statement, which began at this time, has shown that the connection accepts writes.
    pub(crate) fn note_check(&mut self, began: Instant) {
        if let Some(open) = &mut self.open {
            open.checked_at = Some(began);
        }
    }

    /// Returns the connection for a statement. It counts as busy until [`ConnectionHealth::finish`].
    pub(crate) fn start(&mut self) -> Result<(&mut PgConnection, &ConnectionHealth), Error> {
        let open = self.open.as_mut().ok_or(Error::PoolClosed)?;
        self.health.start();
        Ok((&mut open.connection, &self.health))
    }
}

impl Drop for Pooled {
    fn drop(&mut self) {
        let Some(mut open) = self.open.take() else { return };
        if self.health.is_broken() {
            return;
        }
        if !self.health.is_busy() {
            return self.pool.offer(open, false);
        }
        let pool = Arc::clone(&self.pool);
        let is_in_transaction = self.health.is_in_transaction();
        spawn(async move {
            // Both wait for the interrupted statement. The ping also sends the rollback of a dropped migration.
            let reset = async {
                if is_in_transaction {
                    open.connection.execute("ROLLBACK").await.map(drop)
                } else {
                    open.connection.ping().await
                }
            };
            if matches!(timeout(PING_TIMEOUT, reset).await, Ok(Ok(()))) {
                pool.offer(open, false);
            }
        });
    }
}
