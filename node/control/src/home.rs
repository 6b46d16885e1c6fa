//! The folder of the local server, and requests through its socket.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::messages::{Build, Envelope, Reply, Request};

const SOCKET: &str = "socket";
/// Longest path of a socket that all systems accept, in bytes.
const MAX_SOCKET_PATH: usize = 100;
const MAX_REPLY_BYTES: u64 = 256 << 20;

#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    #[error("the local server does not run")]
    NotRunning,
    #[error("{0}")]
    Failed(String),
    #[error("the local server does not answer ({0}); `aeterna stop --local` stops it")]
    Broken(io::Error),
    #[error(
        "cannot use {path} for the local server: {source}; set XDG_CACHE_HOME to another folder"
    )]
    Home { path: PathBuf, source: io::Error },
}

#[derive(Clone, Debug)]
pub struct Home(PathBuf);

impl Home {
    /// Returns the folder in the user's cache.
    pub fn of_user() -> Self {
        Self(aeterna_node_system::folders::cache().join("local"))
    }

    pub fn at(path: PathBuf) -> Self {
        Self(path)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn log(&self) -> PathBuf {
        self.0.join("log")
    }

    /// Returns the file that a running server holds a lock on.
    pub fn lock_path(&self) -> PathBuf {
        self.0.join("lock")
    }

    /// Creates the folder if necessary, and opens the file at [`Self::lock_path`].
    pub fn open_lock(&self) -> Result<File, ControlError> {
        let open = || {
            fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
            self.check_private()?;
            File::options().read(true).append(true).create(true).mode(0o600).open(self.lock_path())
        };
        open().map_err(|source| self.unusable(source))
    }

    pub fn unusable(&self, source: io::Error) -> ControlError {
        ControlError::Home { path: self.0.clone(), source }
    }

    /// Anyone who can enter the folder could read the files through the server, or answer in its place.
    fn check_private(&self) -> io::Result<()> {
        let folder = fs::metadata(&self.0)?;
        if folder.uid() != rustix::process::geteuid().as_raw() {
            return Err(io::Error::other("it belongs to another user"));
        }
        match folder.mode() & 0o077 {
            0 => Ok(()),
            _ => Err(io::Error::other(
                "other users can enter it, so its mode must be changed to 700",
            )),
        }
    }

    /// Calls `open` with a path of the socket that is short enough to bind or connect.
    pub fn with_socket<T>(&self, open: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
        let path = self.0.join(SOCKET);
        if path.as_os_str().len() <= MAX_SOCKET_PATH || !cfg!(target_os = "linux") {
            return open(&path);
        }
        let folder = File::open(&self.0)?;
        open(Path::new(&format!("/proc/self/fd/{}/{SOCKET}", folder.as_raw_fd())))
    }

    /// Sends a request, and returns the reply that ends it. `timeout` applies to each reply.
    pub fn ask(
        &self,
        request: &Request,
        timeout: Duration,
        mut progress: impl FnMut(String),
    ) -> Result<Reply, ControlError> {
        match self.check_private() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(ControlError::NotRunning);
            }
            checked => checked.map_err(|source| self.unusable(source))?,
        }
        let stream = self
            .with_socket(|path| UnixStream::connect(path))
            .map_err(|_| ControlError::NotRunning)?;
        let envelope = Envelope { build: Build::current(), request };
        let text = serde_json::to_string(&envelope)
            .map_err(|error| ControlError::Failed(error.to_string()))?;
        let send = || {
            stream.set_read_timeout(Some(timeout))?;
            stream.set_write_timeout(Some(timeout))?;
            (&stream).write_all(format!("{text}\n").as_bytes())
        };
        send().map_err(broken)?;
        let mut replies = BufReader::new(&stream);
        loop {
            let mut line = Vec::new();
            replies.by_ref().take(MAX_REPLY_BYTES).read_until(b'\n', &mut line).map_err(broken)?;
            match serde_json::from_slice(&line).map_err(|error| broken(error.into()))? {
                Reply::Progress(text) => progress(text),
                Reply::Stopping => return Err(ControlError::NotRunning),
                Reply::Failed(reason) => return Err(ControlError::Failed(reason)),
                reply => return Ok(reply),
            }
        }
    }
}

/// A connection that ends early belongs to a server that has stopped or was killed.
fn broken(error: io::Error) -> ControlError {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    match error.kind() {
        BrokenPipe | ConnectionReset | UnexpectedEof => ControlError::NotRunning,
        _ => ControlError::Broken(error),
    }
}
