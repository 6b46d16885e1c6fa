//! Answers the requests of tests for servers and programs. [`aeterna_testkit::services`] is the other side.

mod base_programs;
mod on_demand;
mod provider;
mod shared;

use std::ffi::OsString;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use aeterna_testkit::services::{READY, SHARED_SERVER, SOCKET};
use anyhow::{Context, Result, bail};

use self::provider::Provider;
use self::shared::SharedServers;
use crate::children;
use crate::servers::Folder;
use crate::tools::{self, DebianProgram};

/// Variable with the path of the built `aeterna`, for tests in other packages.
const BINARY: &str = "AETERNA_BIN";
/// Limit for reading a request, and for writing its response.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_REQUEST_BYTES: u64 = 256;
/// The oldest supported git, which Debian 11 has.
const OLDEST_GIT: (u32, u32) = (2, 30);
const GIT: DebianProgram = DebianProgram {
    program: "git",
    package: "git",
    needed_for: "the tests that make repositories",
};

/// Dropping this stops all servers that tests have asked for.
pub(super) struct Services {
    socket: PathBuf,
    aeterna: Option<PathBuf>,
    /// `PATH` with the installed programs that tests start by name.
    path: OsString,
    stopping: Arc<AtomicBool>,
    listening: Option<JoinHandle<()>>,
    _folder: Folder,
    /// `TMPDIR` of the tests.
    temporary: Folder,
}

impl Services {
    /// Installs all missing programs and starts none, so that no test has to wait for a download.
    pub(super) fn install() -> Result<()> {
        provider::install()
    }

    /// Listens for requests. No server starts before a test asks for it.
    pub(super) fn start(aeterna: Option<&Path>) -> Result<Self> {
        Self::start_with(aeterna, |_| provider::path())
    }

    /// Like [`Self::start`], but installs nothing, and hides all optional programs from the tests.
    pub(super) fn start_with_base_programs(aeterna: &Path) -> Result<Self> {
        Self::start_with(Some(aeterna), |folder| base_programs::link_into(&folder.join("bin")))
    }

    /// `path` gets the temporary folder, and returns the tests' `PATH`.
    fn start_with(
        aeterna: Option<&Path>,
        path: impl FnOnce(&Path) -> Result<OsString>,
    ) -> Result<Self> {
        // The name is short, because tests make sockets below it. Some run programs as other users.
        let temporary = Folder::in_memory("aeterna-")?;
        fs::set_permissions(&*temporary, fs::Permissions::from_mode(0o1777))?;
        let path = path(&temporary)?;
        check_git()?;
        // Tests move their repositories to the shared servers, which only works within a file system.
        let folder = Folder::below(&temporary, "services-")?;
        // Responses contain passwords.
        fs::set_permissions(&*folder, fs::Permissions::from_mode(0o700))?;
        let socket = folder.join("socket");
        let listener = UnixListener::bind(&socket)
            .with_context(|| format!("cannot listen at {}", socket.display()))?;
        let stopping = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&stopping);
        let shared = SharedServers::new(aeterna, &folder);
        let listening = Some(std::thread::spawn(move || listen(listener, &shared, &flag)));
        let aeterna = aeterna.map(Path::to_owned);
        Ok(Self { socket, aeterna, path, stopping, listening, _folder: folder, temporary })
    }

    pub(super) fn set_variables(&self, command: &mut Command) {
        command
            .env(SOCKET, &self.socket)
            .env("PATH", &self.path)
            .env("TMPDIR", &*self.temporary)
            .envs(self.aeterna.iter().map(|path| (BINARY, path)))
            // Tests must not depend on the user's environment.
            .env_remove("DATABASE_URL")
            .env_remove("REDIS_URL")
            .env_remove("CODE_SEARCH_BASE_PATH");
    }
}

impl Drop for Services {
    fn drop(&mut self) {
        self.stopping.store(true, Ordering::SeqCst);
        // The connection wakes the listener, which then stops the servers.
        let woken = UnixStream::connect(&self.socket).is_ok();
        let stopped = woken && self.listening.take().is_some_and(|thread| thread.join().is_ok());
        if !stopped {
            eprintln!("warning: the servers of the tests may still be running");
        }
    }
}

/// Answers each request on its own thread, so that a slow start delays only the tests that need that server.
fn listen(listener: UnixListener, shared: &SharedServers, stopping: &AtomicBool) {
    let provider = &Provider::default();
    std::thread::scope(move |scope| {
        for stream in listener.incoming().take_while(|_| !stopping.load(Ordering::SeqCst)) {
            let stream = match stream {
                Ok(stream) => stream,
                Err(error) => {
                    eprintln!("error: cannot accept the requests of tests for servers: {error}");
                    break;
                }
            };
            scope.spawn(move || {
                if let Err(error) = answer(&stream, provider, shared) {
                    eprintln!("warning: a test's request for a server is unanswered: {error}");
                }
            });
        }
        // Later requests fail at once, instead of waiting for a response.
        drop(listener);
    });
}

fn answer(
    mut stream: &UnixStream,
    provider: &Provider,
    shared: &SharedServers,
) -> std::io::Result<()> {
    stream.set_read_timeout(Some(TRANSFER_TIMEOUT))?;
    stream.set_write_timeout(Some(TRANSFER_TIMEOUT))?;
    let mut service = String::new();
    BufReader::new(Read::take(stream, MAX_REQUEST_BYTES)).read_line(&mut service)?;
    let provided = match service.trim_end().split_once(' ') {
        Some((SHARED_SERVER, name)) => shared.provide(name),
        _ => provider.provide(service.trim_end()),
    };
    let response = match provided {
        Ok(value) => format!("{READY}{value}"),
        Err(error) => format!("{error:#}"),
    };
    stream.write_all(response.as_bytes())
}

fn check_git() -> Result<()> {
    let output = children::output(Command::new(tools::debian_program(&GIT)?).arg("--version"))?;
    let line = output.trim();
    let numbers: Vec<u32> = line
        .split_whitespace()
        .nth(2)
        .unwrap_or_default()
        .split('.')
        .map_while(|number| number.parse().ok())
        .collect();
    let (major, minor) = OLDEST_GIT;
    if numbers.as_slice() < [major, minor].as_slice() {
        bail!("git {major}.{minor} or newer is needed; this is: {line}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use aeterna_testkit::services::{OPENID, request};

    use super::*;

    #[test]
    fn a_server_is_shared_by_all_requests_and_stops_with_the_run() {
        let services = Services::start(None).unwrap();
        let socket = services.socket.clone();
        let unknown = request(&socket, "NO_SUCH_SERVICE").unwrap_err();
        assert_eq!(unknown.to_string(), "there is no service `NO_SUCH_SERVICE`");

        let ask = || request(&socket, OPENID).unwrap();
        let (first, second) = std::thread::scope(|scope| {
            let first = scope.spawn(ask);
            let second = ask();
            (first.join().unwrap(), second)
        });
        assert_eq!(first, second);
        let discovery = format!("{first}/.well-known/openid-configuration");
        crate::http::call("GET", &discovery, &[]).unwrap();

        drop(services);
        assert!(crate::http::call("GET", &discovery, &[]).is_err());
        assert!(!socket.exists());
    }
}
