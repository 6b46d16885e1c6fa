//! Controls the database and the object store. The caller of this program restarts them whenever they exit, as a
//! platform would.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

const RESTART_TIMEOUT: Duration = Duration::from_secs(60);
const CONNECT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct Server {
    name: &'static str,
    pub(crate) address: SocketAddr,
    pid_file: PathBuf,
}

impl Server {
    /// Returns a server whose process id is in a file. The file is updated with each restart.
    pub(crate) fn new(name: &'static str, address: SocketAddr, pid_file: PathBuf) -> Self {
        Self { name, address, pid_file }
    }

    fn pid(&self) -> Result<Pid> {
        let text = fs::read_to_string(&self.pid_file)
            .with_context(|| format!("cannot read {}", self.pid_file.display()))?;
        let pid = text.trim().parse().with_context(|| format!("{text:?} is no process id"))?;
        Ok(Pid::from_raw(pid))
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        kill(self.pid()?, signal).with_context(|| format!("{signal} to {}", self.name))
    }

    /// Restarts the database, and has its data copied in between.
    pub(crate) fn snapshot(&self) -> Result<()> {
        fs::write(self.pid_file.with_extension("snapshot"), "")?;
        self.restart(Signal::SIGINT)
    }

    /// Crashes the database, and has it restarted with the data of its snapshot.
    pub(crate) fn go_back(&self) -> Result<()> {
        fs::write(self.pid_file.with_extension("go-back"), "")?;
        self.restart(Signal::SIGQUIT)
    }

    /// Sends the server a signal, and waits until its restarted process accepts connections.
    pub(crate) fn restart(&self, signal: Signal) -> Result<()> {
        let before = self.pid()?;
        self.signal(signal)?;
        self.wait_for_successor(before, signal)
    }

    /// Stops the database, and has it started again only after `work`.
    pub(crate) fn without(&self, work: impl FnOnce()) -> Result<()> {
        let request = self.pid_file.with_extension("stay-down");
        let before = self.pid()?;
        fs::write(&request, "")?;
        self.signal(Signal::SIGINT)?;
        work();
        fs::remove_file(&request)?;
        self.wait_for_successor(before, Signal::SIGINT)
    }

    fn wait_for_successor(&self, before: Pid, signal: Signal) -> Result<()> {
        let until = Instant::now() + RESTART_TIMEOUT;
        while self.pid()? == before || TcpStream::connect_timeout(&self.address, CONNECT).is_err() {
            if Instant::now() >= until {
                bail!("{} is not back {RESTART_TIMEOUT:?} after {signal}", self.name);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}
