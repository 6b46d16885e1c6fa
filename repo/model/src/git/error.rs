//! Errors of URLs, fetches and mirrors.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, thiserror::Error)]
pub enum GitError {
    #[error("{url:?} is not the URL or path of a git repository: {reason}")]
    InvalidUrl {
        /// URL as given, without possible secrets.
        url: String,
        reason: &'static str,
    },
    #[error(
        "the protocol {protocol} is not allowed; use https://, ssh://, file:// or a path{hint}"
    )]
    ProtocolNotAllowed {
        protocol: String,
        /// Setting that would allow the URL; may be empty.
        hint: &'static str,
    },
    #[error("{location} is not fetched: {reason} (`git.allow_private_addresses`)")]
    AddressNotAllowed {
        location: String,
        /// The address, and a setting that would allow it.
        reason: String,
    },
    #[error("repositories of this machine may not be added here; give an https:// or ssh:// URL")]
    LocalPathNotAllowed,
    #[error(
        "the URL of {host} contains a password or token, which would be stored and shown; remove it from the URL, \
         and store it with `aeterna credential add {host}`"
    )]
    UrlHasPassword {
        /// Host of the URL, with its port unless that is the protocol's default.
        host: String,
    },
    #[error("{location} is not a git repository: {detail}")]
    NotARepository { location: String, detail: String },
    /// The repository exists, but cannot be read.
    #[error("cannot read the repository {location}: {detail}")]
    Unreadable { location: String, detail: String },
    #[error("{location} does not exist; check the URL: {detail}")]
    RemoteNotFound { location: String, detail: String },
    #[error("{location} needs authentication: {detail}")]
    AuthenticationRequired { location: String, detail: String },
    #[error("cannot reach {location}: {detail}")]
    HostUnreachable { location: String, detail: String },
    #[error("{location}: {what} took longer than {limit:?}; it will be retried")]
    TimedOut { location: String, what: &'static str, limit: Duration },
    #[error(
        "{location} has more than {limit} bytes, the limit of one repository; raise it to index this one"
    )]
    TooLarge { location: String, limit: u64 },
    #[error(
        "a revision has more than {limit} files, the limit of one repository; raise it to index this one"
    )]
    TooManyFiles { limit: usize },
    /// The remote has branches or tags, but none matches the globs.
    #[error(
        "no branch or tag of {location} is selected: {detail}; what was indexed before stays. To select \
         others, use `aeterna repo set --branch`"
    )]
    NothingSelected {
        location: String,
        /// Globs without a match.
        detail: String,
    },
    #[error("stopped before it was complete")]
    Cancelled,
    #[error("fetching {location} failed: {detail}")]
    Fetch { location: String, detail: String },
    #[error("the mirror {path} cannot be read ({detail}); it will be cloned again")]
    Mirror { path: PathBuf, detail: String },
    #[error("git cannot make or read the bundle {path}: {detail}")]
    Bundle {
        /// Path of the bundle, or of the mirror that it is made from.
        path: PathBuf,
        detail: String,
    },
    #[error("object {id} cannot be read: {detail}")]
    Object {
        /// Object id, in hex.
        id: String,
        detail: String,
    },
    #[error("{action} {path}: {source}")]
    Io { action: &'static str, path: PathBuf, source: io::Error },
}

/// The source of a [`GitError::Io`] for a call that a rate limit has refused or held back.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the rate limit of its host requires a pause of {} s", .0.as_secs())]
struct Throttled(Duration);

impl GitError {
    pub fn throttled(location: String, wait: Duration) -> Self {
        Self::io("cannot fetch", location)(io::Error::other(Throttled(wait)))
    }

    /// Returns how long to wait, if a rate limit has caused the error. It then says nothing about the repository.
    pub fn retry_after(&self) -> Option<Duration> {
        let Self::Io { source, .. } = self else { return None };
        source.get_ref()?.downcast_ref::<Throttled>().map(|throttled| throttled.0)
    }

    pub fn code(&self) -> &'static str {
        match self {
            Self::InvalidUrl { .. } => "invalid-url",
            Self::ProtocolNotAllowed { .. } => "protocol-not-allowed",
            Self::AddressNotAllowed { .. } => "address-not-allowed",
            Self::LocalPathNotAllowed => "local-path-not-allowed",
            Self::UrlHasPassword { .. } => "url-has-password",
            Self::NotARepository { .. } => "not-a-git-repository",
            Self::Unreadable { .. } => "repository-not-readable",
            Self::RemoteNotFound { .. } => "remote-not-found",
            Self::AuthenticationRequired { .. } => "authentication-required",
            Self::HostUnreachable { .. } => "host-unreachable",
            Self::TimedOut { .. } => "timed-out",
            Self::TooLarge { .. } | Self::TooManyFiles { .. } => "repository-too-large",
            Self::NothingSelected { .. } => "no-branch-selected",
            Self::Cancelled => "cancelled",
            Self::Io { .. } if self.is_disk_full() => "disk-full",
            Self::Io { .. } if self.retry_after().is_some() => "fetch-failed",
            Self::Fetch { .. } => "fetch-failed",
            Self::Bundle { .. } => "bundle-failed",
            Self::Mirror { .. } | Self::Object { .. } | Self::Io { .. } => "mirror-failed",
        }
    }

    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::Io { source, .. } if crate::is_disk_full(source))
    }

    /// Whether a later attempt cannot succeed unless the request, the remote or a setting changes.
    pub fn is_permanent(&self) -> bool {
        match self {
            Self::InvalidUrl { .. }
            | Self::ProtocolNotAllowed { .. }
            | Self::AddressNotAllowed { .. }
            | Self::LocalPathNotAllowed
            | Self::UrlHasPassword { .. }
            | Self::NotARepository { .. }
            | Self::Unreadable { .. }
            | Self::RemoteNotFound { .. }
            | Self::AuthenticationRequired { .. }
            | Self::TooLarge { .. }
            | Self::TooManyFiles { .. }
            | Self::NothingSelected { .. } => true,
            Self::HostUnreachable { .. }
            | Self::TimedOut { .. }
            | Self::Cancelled
            | Self::Fetch { .. }
            | Self::Mirror { .. }
            | Self::Bundle { .. }
            | Self::Object { .. }
            | Self::Io { .. } => false,
        }
    }

    pub fn permission_denied(location: &str, reason: &dyn fmt::Display) -> Self {
        let detail = format!("{reason}; give read access to the user that runs the server");
        Self::Unreadable { location: location.to_owned(), detail }
    }

    pub fn io(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }
}
