//! The parts of calls and of their answers. All paths are absolute and without symbolic links, unless a field says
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
