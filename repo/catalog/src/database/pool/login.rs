//! Opens connections to PostgreSQL. Of several hosts, it chooses the one that accepts writes.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use aeterna_repo_model::DatabaseUrl;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{ConnectOptions, Connection, Error};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::address;
use crate::database::failover::accepts_writes;
use crate::error::reason;

/// How long a host may be silent before the next one is tried too.
const HOST_PATIENCE: Duration = Duration::from_secs(2);

const MOVED: &str = "the login is refused, and `database_url_file` now names another host or database; restart the \
     node to use it";

#[derive(derive_more::Debug)]
#[debug("Login {{ .. }}")]
pub(crate) struct Login {
    address: DatabaseUrl,
    servers: Mutex<Vec<PgConnectOptions>>,
    /// Position of the server that last accepted writes, which is tried first.
    primary: AtomicUsize,
    /// Whether the last login began with a wrong password.
    was_refused: AtomicBool,
}

impl Login {
    pub(super) fn new(address: &DatabaseUrl) -> Result<Self, Error> {
        let servers = Mutex::new(address::servers(address)?);
        let (primary, was_refused) = Default::default();
        Ok(Self { address: address.clone(), servers, primary, was_refused })
    }

    pub(crate) fn awaits_password(&self) -> bool {
        self.address.has_file() && self.was_refused.load(Ordering::Relaxed)
    }

    pub(crate) fn hosts(&self) -> String {
        Vec::from_iter(self.servers.lock().iter().map(address::host_and_port)).join(",")
    }

    pub(crate) fn parameter(&self, name: &str) -> Option<String> {
        address::parameter(self.servers.lock().first()?, name)
    }

    /// The caller limits the wait.
    pub(crate) async fn connect(&self) -> Result<PgConnection, Error> {
        let known = self.servers.lock().clone();
        let connected = self.connect_to_any(&known).await;
        self.was_refused.store(connected.as_ref().is_err_and(is_wrong_password), Ordering::Relaxed);
        match connected {
            Err(error) if is_wrong_password(&error) => {
                // The file with the password may have changed since it was read.
                let servers = address::servers(&self.address)?;
                let logins = servers.iter().map(address::user_and_password);
                if logins.eq(known.iter().map(address::user_and_password)) {
                    return Err(error);
                }
                if !servers.iter().map(place).eq(known.iter().map(place)) {
                    return Err(Error::Io(io::Error::other(MOVED)));
                }
                tracing::info!("the database's password has changed in its file");
                self.servers.lock().clone_from(&servers);
                self.connect_to_any(&servers).await
            }
            connected => connected,
        }
    }

    /// A standby is never chosen among several hosts, because it may lack changes, such as a revoked token.
    async fn connect_to_any(&self, servers: &[PgConnectOptions]) -> Result<PgConnection, Error> {
        if let [only] = servers {
            return connect_on_thread(only.clone()).await;
        }
        let first = self.primary.load(Ordering::Relaxed);
        let mut untried = (first..servers.len()).chain(0..first);
        let (mut attempts, mut reasons, mut refusal) = (FuturesUnordered::new(), Vec::new(), None);
        loop {
            if let Some(at) = untried.next() {
                let options = servers[at].clone();
                attempts.push(async move { (at, connect_to_primary(options).await) });
            }
            let Ok(ended) = timeout(HOST_PATIENCE, attempts.next()).await else { continue };
            let Some((at, outcome)) = ended else { break };
            let host = address::host_and_port(&servers[at]);
            match outcome {
                Ok(Some(connection)) => {
                    if self.primary.swap(at, Ordering::Relaxed) != at {
                        tracing::info!(host, "found the database's primary");
                    }
                    return Ok(connection);
                }
                Ok(None) => reasons.push(format!("{host} is read-only")),
                Err(error @ Error::Database(_)) if !is_transient(&error) => refusal = Some(error),
                Err(Error::Io(error)) => reasons.push(format!("{host}: {error}")),
                Err(error) => reasons.push(format!("{host}: {}", reason(&error))),
            }
        }
        let message = format!("no host accepts writes: {}", reasons.join("; "));
        Err(refusal.unwrap_or(Error::Io(io::Error::new(io::ErrorKind::ConnectionRefused, message))))
    }
}

fn place(options: &PgConnectOptions) -> (String, Option<&str>) {
    (address::host_and_port(options), options.get_database())
}

/// Returns `None` if the server is read-only.
async fn connect_to_primary(options: PgConnectOptions) -> Result<Option<PgConnection>, Error> {
    let mut connection = connect_on_thread(options).await?;
    match accepts_writes(&mut connection).await? {
        true => Ok(Some(connection)),
        false => connection.close().await.map(|()| None),
    }
}

/// sqlx yields to the scheduler 819 times while it hashes a password for SCRAM. In a task, each time would wait for all
/// other tasks that can run, which adds up to many seconds on a busy node. On a thread, a yield returns at once.
async fn connect_on_thread(options: PgConnectOptions) -> Result<PgConnection, Error> {
    let (runtime, (mut sender, receiver)) = (Handle::current(), oneshot::channel());
    tokio::task::spawn_blocking(move || {
        let connected = runtime.block_on(async {
            tokio::select! {
                biased;
                () = sender.closed() => None,
                connected = options.connect() => Some(connected),
            }
        });
        if let Some(connected) = connected {
            // If the caller has just given up, the connection is closed.
            let _ = sender.send(connected);
        }
    });
    receiver.await.unwrap_or(Err(Error::WorkerCrashed))
}

fn has_code(error: &Error, codes: &[&str]) -> bool {
    let code = error.as_database_error().and_then(|error| error.code());
    code.is_some_and(|code| codes.contains(&&*code))
}

/// Matches PostgreSQL's `too_many_connections`, and PgBouncer's refusal, which has no code of its own.
pub(super) fn is_out_of_slots(error: &Error) -> bool {
    has_code(error, &["53300"])
        || has_code(error, &["08P01"]) && error.to_string().contains("connections allowed")
}

/// Matches a server that is starting.
pub(super) fn is_transient(error: &Error) -> bool {
    has_code(error, &["57P03"])
        || matches!(error, Error::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused)
}

/// Matches PostgreSQL's `invalid_password` and `invalid_authorization_specification`, and PgBouncer's refusal.
pub(super) fn is_wrong_password(error: &Error) -> bool {
    has_code(error, &["28P01", "28000"])
        || has_code(error, &["08P01"]) && error.to_string().contains("authentication failed")
}
