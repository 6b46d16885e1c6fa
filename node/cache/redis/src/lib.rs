//! The cache's client of Redis, for a single server or a cluster.
//!
//! It instantiates much generic code, so this is a cold crate. The methods of [`Redis`] are not generic, which keeps that
//! code here.
//!
//! Requests use Redis only while it responds. After a failure they skip it, and a background task
//! probes it until it responds again. So an outage delays only the requests in progress, each by
//! one timeout.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use redis::aio::{ConnectionManager, ConnectionManagerConfig};
use redis::cluster::ClusterClient;
use redis::cluster_async::ClusterConnection;
use redis::{AsyncConnectionConfig, Client, Cmd, FromRedisValue, RedisError, RedisResult, cmd};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use url::Url;

/// Time limit of a read, which delays a request.
const READ_DEADLINE: Duration = Duration::from_millis(50);
/// Time limit of a write, which happens in the background.
const WRITE_DEADLINE: Duration = Duration::from_millis(500);
/// Time limit of a connection attempt, which happens in the background.
const CONNECT_DEADLINE: Duration = Duration::from_secs(2);
/// Pause after a failure, and between attempts to reconnect.
const PAUSE: Duration = Duration::from_secs(1);
/// Limit of concurrent writes; further values are not stored.
const CONCURRENT_WRITES: usize = 16;
/// Minimal time between two log lines about the same problem.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

pub struct Redis {
    shared: Arc<Shared>,
}

/// Redis does not respond at the moment.
#[derive(Debug)]
pub struct Down;

struct Shared {
    runtime: Handle,
    /// URLs with credentials.
    servers: Vec<Url>,
    /// File with a password that replaces the passwords in the URLs.
    password: Option<PathBuf>,
    state: Mutex<ConnectionState>,
    writes: Arc<Semaphore>,
    /// When a refused command was last logged.
    refused: Mutex<Option<Instant>>,
}

#[derive(Default)]
struct ConnectionState {
    connection: Option<Connection>,
    is_up: bool,
    /// When an outage was last logged.
    logged_at: Option<Instant>,
    /// Whether to log the next successful connection.
    log_next_connection: bool,
}

#[derive(Clone)]
enum Connection {
    Server(ConnectionManager),
    /// Follows redirections and failovers automatically.
    Cluster(ClusterConnection),
}

enum Failure {
    /// The server responded with an error.
    Refused(RedisError),
    Lost(String),
}

impl Redis {
    /// Connects in the background to a server, or to the cluster that it belongs to.
    ///
    /// # Panics
    ///
    /// Outside of a Tokio runtime.
    pub fn connect(servers: Vec<Url>, password: Option<PathBuf>) -> Self {
        let state = ConnectionState { log_next_connection: true, ..ConnectionState::default() };
        let shared = Arc::new(Shared {
            runtime: Handle::current(),
            servers,
            password,
            state: Mutex::new(state),
            writes: Arc::new(Semaphore::new(CONCURRENT_WRITES)),
            refused: Mutex::default(),
        });
        tokio::spawn(Arc::clone(&shared).recover());
        Self { shared }
    }

    /// Blocks for a short time. `max_bytes` protects against larger values that other programs have stored.
    pub fn read(&self, key: &str, max_bytes: usize) -> Result<Option<Vec<u8>>, Down> {
        let connection = self.shared.connection().ok_or(Down)?;
        let mut command = cmd("GETRANGE");
        command.arg(key).arg(0).arg(max_bytes);
        let asked = connection.ask::<Vec<u8>>(command, READ_DEADLINE);
        match self.shared.runtime.block_on(asked) {
            Ok(value) => Ok(Some(value).filter(|value| !value.is_empty())),
            Err(Failure::Refused(error)) => {
                self.shared.log_refusal("read", &error);
                Ok(None)
            }
            Err(Failure::Lost(reason)) => {
                self.shared.mark_down(&reason);
                Err(Down)
            }
        }
    }

    /// Stores a value in the background, if possible.
    pub fn write(&self, key: &str, value: &[u8], expires_after: Duration) {
        let Some(connection) = self.shared.connection() else { return };
        let Ok(permit) = Arc::clone(&self.shared.writes).try_acquire_owned() else { return };
        let mut command = cmd("SET");
        command.arg(key).arg(value).arg("EX").arg(expires_after.as_secs());
        let shared = Arc::clone(&self.shared);
        self.shared.runtime.spawn(async move {
            let _permit = permit;
            match connection.ask::<()>(command, WRITE_DEADLINE).await {
                Ok(()) => {}
                Err(Failure::Refused(error)) => shared.log_refusal("store", &error),
                Err(Failure::Lost(reason)) => shared.mark_down(&reason),
            }
        });
    }
}

impl Shared {
    fn connection(&self) -> Option<Connection> {
        let state = self.state.lock();
        if state.is_up { state.connection.clone() } else { None }
    }

    /// Marks Redis as down, and starts to reconnect.
    fn mark_down(self: &Arc<Self>, reason: &str) {
        // Many requests may notice an outage; only the first one starts the task.
        if std::mem::replace(&mut self.state.lock().is_up, false) {
            self.log_outage(reason);
            let shared = Arc::clone(self);
            self.runtime.spawn(async {
                sleep(PAUSE).await;
                shared.recover().await;
            });
        }
    }

    /// Logs an outage, at most once per [`LOG_INTERVAL`].
    fn log_outage(&self, reason: &str) {
        let mut state = self.state.lock();
        if is_due(&mut state.logged_at) {
            state.log_next_connection = true;
            tracing::warn!(reason, "Redis is unavailable; requests continue without it");
        }
    }

    /// Logs a refused command, at most once per [`LOG_INTERVAL`].
    fn log_refusal(&self, what: &str, error: &RedisError) {
        if is_due(&mut self.refused.lock()) {
            tracing::warn!(%error, "Redis refuses to {what} a value; requests continue without it");
        }
    }

    /// Reconnects, with pauses, until Redis responds.
    async fn recover(self: Arc<Self>) {
        loop {
            match self.reconnect().await {
                Ok(connection) => {
                    let mut state = self.state.lock();
                    (state.connection, state.is_up) = (Some(connection), true);
                    if std::mem::take(&mut state.log_next_connection) {
                        tracing::info!("Redis is available");
                    }
                    return;
                }
                Err(reason) => self.log_outage(&reason),
            }
            sleep(PAUSE).await;
        }
    }

    /// Checks the last connection, and opens a new one if it does not respond.
    async fn reconnect(&self) -> Result<Connection, String> {
        let last = self.state.lock().connection.clone();
        if let Some(last) = last
            && last.answers().await.is_ok()
        {
            return Ok(last);
        }
        let servers = self.servers_now()?;
        let mut reason = String::new();
        for server in &servers {
            let connected = timeout(CONNECT_DEADLINE, connect(server, &servers)).await;
            let connected = connected.map_err(|_| "no connection in time".to_owned());
            match connected.and_then(|connected| connected.map_err(|error| error.to_string())) {
                Ok(connection) => return connection.answers().await.map(|()| connection),
                Err(error) => reason = format!("{}: {error}", address_of(server)),
            }
        }
        Err(reason)
    }

    /// Returns the URLs with the current password from its file.
    fn servers_now(&self) -> Result<Vec<Url>, String> {
        let mut servers = self.servers.clone();
        if let Some(path) = &self.password {
            let password = aeterna_common::text::read_secret(path)
                .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            for server in &mut servers {
                // This fails only for URLs without a host, which the configuration rejects.
                let _ = server.set_password(Some(&password));
            }
        }
        Ok(servers)
    }
}

/// Returns host and port, without credentials.
fn address_of(server: &Url) -> String {
    let host = server.host_str().unwrap_or_default();
    server.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
}

async fn connect(server: &Url, all: &[Url]) -> RedisResult<Connection> {
    let trusted = (server.scheme() == "rediss").then(aeterna_access::trusted::bundle).flatten();
    let trusted =
        trusted.map(|pem| redis::TlsCertificates { client_tls: None, root_cert: Some(pem) });
    let client = match trusted.clone() {
        Some(certificates) => Client::build_with_tls(server.as_str(), certificates)?,
        None => Client::open(server.as_str())?,
    };
    let config = AsyncConnectionConfig::new()
        .set_connection_timeout(Some(CONNECT_DEADLINE))
        .set_response_timeout(Some(CONNECT_DEADLINE));
    let mut connection = client.get_multiplexed_async_connection_with_config(&config).await?;
    let about: String = cmd("INFO").arg("cluster").query_async(&mut connection).await?;
    if about.contains("cluster_enabled:1") {
        let cluster = ClusterClient::builder(all.iter().map(Url::as_str))
            .connection_timeout(CONNECT_DEADLINE)
            .response_timeout(WRITE_DEADLINE);
        let cluster =
            trusted.into_iter().fold(cluster, |cluster, trusted| cluster.certs(trusted)).build()?;
        return cluster.get_async_connection().await.map(Connection::Cluster);
    }
    let config = ConnectionManagerConfig::new()
        .set_connection_timeout(Some(CONNECT_DEADLINE))
        .set_response_timeout(Some(WRITE_DEADLINE));
    ConnectionManager::new_with_config(client, config).await.map(Connection::Server)
}

impl Connection {
    async fn ask<T: FromRedisValue>(self, command: Cmd, within: Duration) -> Result<T, Failure> {
        let asked = async {
            match self {
                Self::Server(mut server) => command.query_async(&mut server).await,
                Self::Cluster(mut cluster) => command.query_async(&mut cluster).await,
            }
        };
        match timeout(within, asked).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error)) if is_refusal(&error) => Err(Failure::Refused(error)),
            Ok(Err(error)) => Err(Failure::Lost(error.to_string())),
            Err(_) => Err(Failure::Lost(format!("no answer within {} ms", within.as_millis()))),
        }
    }

    /// Checks that the connection responds within the time limit of reads.
    async fn answers(&self) -> Result<(), String> {
        match self.clone().ask::<()>(cmd("PING"), READ_DEADLINE).await {
            Ok(()) => Ok(()),
            Err(Failure::Refused(error)) => Err(error.to_string()),
            Err(Failure::Lost(reason)) => Err(reason),
        }
    }
}

/// Returns whether the server itself responded with an error, such as being out of memory.
fn is_refusal(error: &RedisError) -> bool {
    error.code().is_some() && !error.is_cluster_error() && !error.is_unrecoverable_error()
}

/// Returns whether a problem should be logged again, and if so, records the time.
fn is_due(logged_at: &mut Option<Instant>) -> bool {
    let is_due = logged_at.is_none_or(|logged_at| logged_at.elapsed() >= LOG_INTERVAL);
    if is_due {
        *logged_at = Some(Instant::now());
    }
    is_due
}
