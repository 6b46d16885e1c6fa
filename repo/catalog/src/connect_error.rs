//! Finds out why PostgreSQL refuses connections. sqlx's pool retries until its timeout, and does not report the reason.

use std::time::{Duration, Instant};

use sqlx::ConnectOptions;
use sqlx::postgres::PgConnectOptions;
use tokio::sync::Mutex;
use tokio::time::timeout;

pub(super) const TIMEOUT: Duration = Duration::from_secs(2);
const CACHE_TIME: Duration = Duration::from_secs(2);

/// Caches the last connection error. The mutex allows one probe at a time, because the server may already have too many
/// connections.
#[derive(Debug, Default)]
pub(super) struct ConnectErrorProbe(Mutex<Option<(Instant, String)>>);

impl ConnectErrorProbe {
    pub(super) async fn ask(&self, options: &PgConnectOptions) -> String {
        let mut last = self.0.lock().await;
        if let Some((at, reason)) = &*last
            && at.elapsed() < CACHE_TIME
        {
            return reason.clone();
        }
        let reason = match timeout(TIMEOUT, options.connect()).await {
            Ok(Err(sqlx::Error::Database(error))) => error.message().to_owned(),
            Ok(Err(sqlx::Error::Io(error))) => error.to_string(),
            Ok(Err(error)) => error.to_string(),
            Ok(Ok(_)) => {
                "all connections of this node are in use (`database_connections`)".to_owned()
            }
            Err(_) => "it does not answer".to_owned(),
        };
        *last = Some((Instant::now(), reason.clone()));
        reason
    }
}
