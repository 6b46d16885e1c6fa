//! Catalog errors, their stable codes, and which of them are transient.

use aeterna_access::audit::BrokenChain;
use time::OffsetDateTime;

use super::RequestState;

/// SQLSTATEs from appendix A of PostgreSQL's manual: 57P01 to 57P03 are a server that stops or starts; 53300 is too many
/// connections; 25P03, 55P03 and 57014 are timeouts; 25006 is a server in recovery, or a replica.
const TRANSIENT: &[&str] =
    &["57P01", "57P02", "57P03", "53300", "25P03", "55P03", "57014", "25006"];

/// An error of the catalog. It never contains the address of the database.
#[derive(Debug, thiserror::Error)]
pub enum CatalogError {
    #[error("the database URL must start with sqlite: or postgres:, it starts with {scheme:?}")]
    UnknownDatabase { scheme: String },
    #[error("{}", describe(.action, .source))]
    Database {
        /// Completes "the catalog failed …", for example with `adding a repository`.
        action: &'static str,
        source: sqlx::Error,
    },
    #[error("the catalog's tables cannot be brought up to date: {}", reason(.0))]
    Migration(#[from] sqlx::migrate::MigrateError),
    #[error(
        "the catalog holds {what} {value:?}, which this version does not know; run the newer version"
    )]
    Unreadable { what: &'static str, value: String },
    #[error(
        "shard {shard} is no longer owned under epoch {epoch}: nothing was changed; ask its owner"
    )]
    Fenced { shard: u32, epoch: u64 },
    #[error(
        "the catalog belongs to the cluster {theirs} with {number} shards, not to {cluster} with \
         {shards}; give this cluster a database of its own, or the number of shards that it was made with"
    )]
    OtherCluster { theirs: uuid::Uuid, number: u32, cluster: uuid::Uuid, shards: u32 },
    #[error(
        "the database has nothing of this cluster, whose index is in cold storage: `database_url` names another \
         database, or its contents were lost; restore them from a backup (`aeterna docs recovery`), or empty cold storage to \
         begin without repositories"
    )]
    Emptied,
    #[error("a repository that is {from} cannot become {to}")]
    Transition {
        from: aeterna_repo_model::repository::State,
        to: aeterna_repo_model::repository::State,
    },
    #[error("{what} {reason}")]
    InvalidText { what: &'static str, reason: &'static str },
    #[error(
        "the policies have version {newest} now, not {expected}: nothing was changed; read them again \
         and repeat the change"
    )]
    PolicyConflict { expected: u64, newest: u64 },
    #[error("the audit log is not intact: {0}; `aeterna audit verify` says more")]
    BrokenAudit(#[from] BrokenChain),
    #[error("no request {id}; list the requests to see their ids")]
    RequestNotFound { id: uuid::Uuid },
    #[error("the request was {state} by {by} already: nothing was changed")]
    AlreadyDecided { state: RequestState, by: String, at: OffsetDateTime },
    #[error(
        "{principal} has {limit} pending requests, which is the limit; cancel one, or wait for a decision"
    )]
    TooManyRequests { principal: String, limit: u32 },
}

fn describe(action: &str, error: &sqlx::Error) -> String {
    let code = error.as_database_error().and_then(|error| error.code());
    let advice = match code.as_deref() {
        Some("3D000") => "create it with `CREATE DATABASE`, or correct the name in `database_url`",
        Some("28P01") => {
            "correct the user and password in `database_url`, or the password in `database_password_file`"
        }
        Some("28000") => {
            "check the user in `database_url`, and the database server's `pg_hba.conf`"
        }
        _ => return format!("the catalog failed {action}: {}", reason(error)),
    };
    format!("PostgreSQL refuses the connection: {}; {advice}", reason(error))
}

/// Returns the text of an error of sqlx, without its preamble and the line of PostgreSQL's source code that it appends.
pub(crate) fn reason(error: &dyn std::fmt::Display) -> String {
    let text = error.to_string().replace("error returned from database: ", "");
    match text.rsplit_once(" at line ") {
        Some((message, line)) if line.parse::<u32>().is_ok() => message.to_owned(),
        _ => text,
    }
}

impl CatalogError {
    pub(crate) fn database(action: &'static str) -> impl FnOnce(sqlx::Error) -> Self {
        move |source| Self::Database { action, source }
    }

    /// Returns a stable identifier for programs: the `code` of a problem document.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Fenced { .. } => "fenced",
            Self::InvalidText { .. } => "invalid-text",
            Self::PolicyConflict { .. } => "policy-conflict",
            Self::BrokenAudit(_) => "broken-audit",
            Self::RequestNotFound { .. } => "request-not-found",
            Self::AlreadyDecided { .. } => "already-decided",
            Self::TooManyRequests { .. } => "too-many-requests",
            Self::Database { .. } if self.is_disk_full() => "disk-full",
            Self::Database { .. } if self.is_unavailable() => "catalog-unavailable",
            Self::Emptied => "catalog-unavailable",
            Self::UnknownDatabase { .. }
            | Self::Database { .. }
            | Self::Migration(_)
            | Self::Unreadable { .. }
            | Self::OtherCluster { .. }
            | Self::Transition { .. } => "catalog-failed",
        }
    }

    pub(crate) fn is_unique_violation(&self) -> bool {
        matches!(self, Self::Database { source: sqlx::Error::Database(error), .. } if error.is_unique_violation())
    }

    pub fn is_fenced(&self) -> bool {
        matches!(self, Self::Fenced { .. })
    }

    /// Returns whether the database is unreachable, refuses connections or has to be restored, so
    /// that a later attempt may succeed.
    pub fn is_unavailable(&self) -> bool {
        let Self::Database { source, .. } = self else { return matches!(self, Self::Emptied) };
        match source {
            // The class 08 is a broken connection, except for 08P01, with which a pooler rejects a request.
            sqlx::Error::Database(error) => error.code().is_some_and(|code| {
                code.len() == 5
                    && (code.starts_with("08") && code != "08P01" || TRANSIENT.contains(&&*code))
            }),
            sqlx::Error::Io(_) => !self.is_disk_full(),
            // A proxy whose server is down closes the connection after the first message, which
            // sqlx reports as a protocol error.
            sqlx::Error::Protocol(_)
            | sqlx::Error::Tls(_)
            | sqlx::Error::PoolTimedOut
            | sqlx::Error::PoolClosed
            | sqlx::Error::WorkerCrashed => true,
            _ => false,
        }
    }

    /// Returns whether this node has closed the catalog, as it does when it stops.
    pub fn is_closed(&self) -> bool {
        matches!(self, Self::Database { source: sqlx::Error::PoolClosed, .. })
    }

    pub fn is_disk_full(&self) -> bool {
        // SQLITE_FULL is 13; 53100 is PostgreSQL's disk_full.
        match self {
            Self::Database { source: sqlx::Error::Database(error), .. } => {
                matches!(error.code().as_deref(), Some("13" | "53100"))
            }
            Self::Database { source: sqlx::Error::Io(error), .. } => {
                aeterna_repo_model::is_disk_full(error)
            }
            _ => false,
        }
    }
}
