//! Requests to the local server, and its replies. All paths are absolute and without symbolic links, unless a field says
//! otherwise.

use std::fmt;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

pub const MAX_REQUEST_BYTES: u64 = 1 << 20;

/// Orders programs by version, and those of one version by the time of their file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Build {
    version: [u64; 3],
    modified: u64,
}

impl Build {
    /// Returns this program's build. A server calls this at its start, as its file may be replaced later.
    pub fn current() -> Self {
        static CURRENT: LazyLock<Build> = LazyLock::new(|| {
            let version = [
                env!("CARGO_PKG_VERSION_MAJOR"),
                env!("CARGO_PKG_VERSION_MINOR"),
                env!("CARGO_PKG_VERSION_PATCH"),
            ];
            let modified =
                std::env::current_exe().and_then(|file| file.metadata()?.modified()).ok();
            let modified =
                modified.and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
            Build {
                version: version.map(|number| number.parse().unwrap_or_default()),
                modified: modified.map_or(0, |time| time.as_secs()),
            }
        });
        *CURRENT
    }
}

/// A request with its sender. Every version must be able to read `build`, even of an unknown request.
#[derive(Debug, Serialize, Deserialize)]
pub struct Envelope<R> {
    pub build: Build,
    pub request: R,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// Answered with [`Reply::Places`]. An index that is behind is updated afterwards.
    Lookup(Lookup),
    /// Indexes directories in the background. Answered with [`Reply::Done`].
    Index(Vec<PathBuf>),
    /// Indexes the project of a directory. Answered with any number of [`Reply::Progress`], and a [`Reply::Session`].
    Open { directory: PathBuf, needs: Needs, for_browser: bool },
    /// Answered with [`Reply::Done`].
    Stop,
}

/// Asks in which files ripgrep may find a match.
#[derive(Debug, Serialize, Deserialize)]
pub struct Lookup {
    pub directories: Vec<Directory>,
    /// Regular expressions; every match satisfies at least one.
    pub alternatives: Vec<String>,
    /// ripgrep's working directory, and its file of rules for all repositories.
    pub start: PathBuf,
    pub global_rules: Option<PathBuf>,
    /// Whether flags may select files that are skipped by default.
    pub wants_excluded: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Directory {
    pub path: PathBuf,
    /// Device and inode. A container that shares the cache may have other files at the same path.
    pub identity: (u64, u64),
}

/// The entries below a directory that may have a match, by relative path. A directory stands for everything in it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Places {
    pub candidates: Vec<String>,
    /// Entries that ripgrep skips by default, if they were asked for.
    pub excluded: Vec<String>,
}

/// What must be indexed besides the text.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Needs {
    pub symbols: bool,
    pub history: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// One entry for each directory; `None` if all its files must be searched.
    Places(Vec<Option<Places>>),
    Progress(String),
    Session(Session),
    Done,
    Failed(String),
    /// The server is stopping, and has done nothing.
    Stopping,
}

/// Access to the HTTP API for the files of one project.
#[derive(Clone, Serialize, Deserialize)]
pub struct Session {
    pub url: String,
    pub token: String,
    /// For a browser, a URL that signs it in once.
    pub page: Option<String>,
    pub repositories: Vec<SessionRepository>,
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("url", &self.url).finish_non_exhaustive()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SessionRepository {
    pub name: String,
    pub root: PathBuf,
}
