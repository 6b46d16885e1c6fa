//! Opens connections to PostgreSQL.

use std::io;
use std::str::FromStr;

use aeterna_repo_model::DatabaseUrl;
use parking_lot::Mutex;
use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{ConnectOptions, Error};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

pub(super) struct Login {
    address: DatabaseUrl,
    options: Mutex<PgConnectOptions>,
}

impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Login").finish_non_exhaustive()
    }
}

impl Login {
    pub(super) fn new(address: &DatabaseUrl) -> Result<Self, Error> {
        Ok(Self { address: address.clone(), options: Mutex::new(options(address)?) })
    }

    /// The caller limits the wait.
    pub(super) async fn connect(&self) -> Result<PgConnection, Error> {
        let known = self.options.lock().clone();
        match connect_on_thread(known.clone()).await {
            Err(error) if is_wrong_password(&error) => {
                // The file with the password may have changed since it was read.
                let options = options(&self.address)?;
                if options.to_url_lossy() == known.to_url_lossy() {
                    return Err(error);
                }
                *self.options.lock() = options.clone();
                connect_on_thread(options).await
            }
            connected => connected,
        }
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

/// Returns the connection options. The password may be in a file, which is read each time.
fn options(address: &DatabaseUrl) -> Result<PgConnectOptions, Error> {
    let options = PgConnectOptions::from_str(address.expose())?;
    let options = match address.password().map_err(Error::Io)? {
        Some(password) => options.password(&password),
        None => options,
    };
    // PgBouncer refuses connections with this setting, and the catalog has no floating-point
    // numbers.
    Ok(options.extra_float_digits(None))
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

/// Matches PostgreSQL's `invalid_password` and `invalid_authorization_specification`.
fn is_wrong_password(error: &Error) -> bool {
    has_code(error, &["28P01", "28000"])
}
