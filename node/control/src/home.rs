//! The folder of the local server, and requests through its socket.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::calls::{Call, Outcome};
use crate::messages::{Build, Envelope};
use crate::selection::{Select, Selected};
use crate::socket::SocketPath;

const SOCKET: &str = "socket";
const HTTP_SOCKET: &str = "http";
/// This file exists from the time that a [`Select`] got no answer until the server has answered one in time.
const STUCK_FILE: &str = "stuck";
/// Time after which files are searched without the server's answer, usually and while the server is stuck.
const SELECT_TIMEOUT: Duration = Duration::from_secs(2);
const STUCK_TIMEOUT: Duration = Duration::from_millis(30);
/// The same for an answer that waits for the stamps of all files, which may have to be read from disk.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_REPLY_BYTES: u64 = 256 << 20;
/// The bit of a folder's mode that marks it as shared, like `/tmp`.
const STICKY: u32 = 0o1000;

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

/// The space on a file system that this user may still take.
#[derive(Clone, Copy, Debug)]
pub struct FreeSpace {
    pub bytes: u64,
    pub files: u64,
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
            self.check_not_borrowed()?;
            fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
            self.check_private()?;
            File::options().read(true).append(true).create(true).mode(0o600).open(self.lock_path())
        };
        open().map_err(|source| self.unusable(source))
    }

    pub fn unusable(&self, source: io::Error) -> ControlError {
        ControlError::Home { path: self.0.clone(), source }
    }

    /// Returns the free space where the folder is, or would be created.
    pub fn free_space(&self) -> io::Result<FreeSpace> {
        let existing = self.0.ancestors().find(|path| path.exists());
        let system = rustix::fs::statvfs(existing.unwrap_or(&self.0))?;
        Ok(FreeSpace {
            bytes: system.f_bavail.saturating_mul(system.f_frsize),
            // Some file systems have no fixed number of inodes.
            files: if system.f_files == 0 { u64::MAX } else { system.f_favail },
        })
    }

    /// Under `sudo -E`, root has the home folder of a user, who could neither use nor delete what root creates there.
    fn check_not_borrowed(&self) -> io::Result<()> {
        let existing = self.0.ancestors().find_map(|path| Some((path, path.metadata().ok()?)));
        if let Some((path, folder)) = existing
            && rustix::process::geteuid().is_root()
            && folder.uid() != 0
            && folder.mode() & STICKY == 0
        {
            return Err(io::Error::other(format!("{} belongs to another user", path.display())));
        }
        Ok(())
    }

    /// Anyone who can enter the folder could read the files through the server, or answer in its place.
    pub(crate) fn check_private(&self) -> io::Result<()> {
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
        open(SocketPath::new(&self.0, SOCKET)?.path())
    }

    /// Returns the socket at which the server answers HTTP requests.
    pub fn http_socket(&self) -> io::Result<SocketPath> {
        SocketPath::new(&self.0, HTTP_SOCKET)
    }

    /// Asks which files must be searched. After a server has missed the time limit, later commands hardly wait for it.
    pub fn select(&self, select: &Select) -> Result<Selected, ControlError> {
        let stuck = self.0.join(STUCK_FILE);
        let was_stuck = stuck.exists();
        let timeout = if was_stuck { STUCK_TIMEOUT } else { SELECT_TIMEOUT };
        let selected = self.exchange(&Call::Select(select), timeout, |_| {});
        if !was_stuck && matches!(selected, Err(ControlError::Broken(_))) {
            // Without the file, the next command only waits longer.
            let _ = File::create(stuck);
        }
        selected
    }

    /// Repeats a request that the server has just answered, now without trusting the watcher.
    pub fn select_again(&self, select: Select) -> Result<Selected, ControlError> {
        let select = Select { trusts_watcher: false, ..select };
        self.exchange(&Call::Select(&select), COMPARISON_TIMEOUT, |_| {})
    }

    /// Lets commands wait for the server again if it has answered in time. The server calls this, because the command
    /// may have left already.
    pub fn note_answer(&self, took: Duration) {
        if took < SELECT_TIMEOUT {
            // The removal usually fails, because only a missed time limit creates the file.
            let _ = fs::remove_file(self.0.join(STUCK_FILE));
        }
    }

    /// Sends a call, and returns its answer. `timeout` applies to each reply.
    pub fn call<T: DeserializeOwned>(
        &self,
        call: &Call,
        timeout: Duration,
        progress: impl FnMut(String),
    ) -> Result<T, ControlError> {
        self.exchange(call, timeout, progress)
    }

    fn exchange<T: DeserializeOwned>(
        &self,
        request: &impl Serialize,
        timeout: Duration,
        mut progress: impl FnMut(String),
    ) -> Result<T, ControlError> {
        let stream = self.connect(timeout)?;
        let envelope = Envelope { build: Build::current(), request };
        let text = serde_json::to_string(&envelope)
            .map_err(|error| ControlError::Failed(error.to_string()))?;
        let send = || {
            stream.set_read_timeout(Some(timeout))?;
            stream.set_write_timeout(Some(timeout))?;
            (&stream).write_all(format!("{text}\n").as_bytes())
        };
        send().map_err(broken)?;
        let unreadable = |error: serde_json::Error| broken(error.into());
        let mut replies = BufReader::new(&stream);
        loop {
            let mut line = Vec::new();
            replies.by_ref().take(MAX_REPLY_BYTES).read_until(b'\n', &mut line).map_err(broken)?;
            match serde_json::from_slice::<Outcome<T>>(&line).map_err(unreadable)? {
                Outcome::Progress(text) => progress(text),
                Outcome::Stopping => return Err(ControlError::NotRunning),
                Outcome::Failed(reason) => return Err(ControlError::Failed(reason)),
                Outcome::Answer(answer) => return Ok(answer),
                Outcome::Done => return serde_json::from_value(Value::Null).map_err(unreadable),
            }
        }
    }

    fn connect(&self, timeout: Duration) -> Result<UnixStream, ControlError> {
        let socket = match self.check_private().and_then(|()| SocketPath::new(&self.0, SOCKET)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(ControlError::NotRunning);
            }
            socket => socket.map_err(|source| self.unusable(source))?,
        };
        socket.connect(timeout).map_err(|error| match error.kind() {
            io::ErrorKind::TimedOut => ControlError::Broken(error),
            io::ErrorKind::PermissionDenied => ControlError::Failed(format!(
                "cannot connect to the local server ({error}); a sandbox must allow the Unix sockets in {}",
                self.0.display()
            )),
            _ => ControlError::NotRunning,
        })
    }
}

/// A connection that ends early belongs to a server that has stopped or was killed.
fn broken(error: io::Error) -> ControlError {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, TimedOut, UnexpectedEof, WouldBlock};
    match error.kind() {
        BrokenPipe | ConnectionReset | UnexpectedEof => ControlError::NotRunning,
        WouldBlock => ControlError::Broken(TimedOut.into()),
        _ => ControlError::Broken(error),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn a_server_counts_as_stuck_until_it_has_answered_in_time() {
        let cache = tempfile::tempdir().unwrap();
        let home = Home::at(cache.path().join("local"));
        home.open_lock().unwrap();
        let is_stuck = || home.path().join(STUCK_FILE).exists();
        let select = || home.select(&Select::default());
        assert!(matches!(select(), Err(ControlError::NotRunning)) && !is_stuck());
        let _silent = home.with_socket(|path| UnixListener::bind(path)).unwrap();
        for _ in 0..2 {
            assert!(matches!(select(), Err(ControlError::Broken(_))) && is_stuck());
        }
        home.note_answer(SELECT_TIMEOUT);
        assert!(is_stuck());
        home.note_answer(Duration::ZERO);
        assert!(!is_stuck());
    }
}
