//! Configures and starts the nodes of a cluster on this machine. Settings have the form `KEY=VALUE`.

use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Returns the settings that make a server a node, which gossips at `gossip` and finds the others at `join`.
pub fn node_settings(
    name: &str,
    gossip: SocketAddr,
    join: &[SocketAddr],
    shards: usize,
) -> Vec<String> {
    let join: Vec<String> = join.iter().map(SocketAddr::to_string).collect();
    vec![
        format!("node_name={name}"),
        "cluster.listen=127.0.0.1:0".to_owned(),
        format!("cluster.gossip={gossip}"),
        format!("cluster.join={}", join.join(",")),
        format!("cluster.shards={shards}"),
        // The nodes share a disk that may be nearly full, which must not block placement.
        "cluster.disk_high_percent=100".to_owned(),
    ]
}

/// Returns the settings that put the catalog and cold storage in a folder, where `aeterna cluster dev` has them.
pub fn storage_settings(folder: &Path) -> Vec<String> {
    vec![
        "cold_storage.provider=local".to_owned(),
        format!("cold_storage.path={}", folder.join("cold").display()),
        format!("database_url=sqlite://{}", folder.join("catalog.db").display()),
    ]
}

/// Gives a command of the program a node's data folder and settings. Of two values for a key, the later one applies.
pub fn configure<'a>(
    command: &mut Command,
    data: &Path,
    settings: impl IntoIterator<Item = &'a String>,
) {
    command.arg("--data").arg(data);
    for setting in settings {
        command.arg("--set").arg(setting);
    }
}

/// The process of one node through all of its starts. Threads may share it, and dropping it kills the process.
pub struct NodeProcess {
    /// Both outputs of every start are appended to this file.
    log: PathBuf,
    running: Mutex<Option<Running>>,
}

struct Running {
    child: Child,
    is_told_to_end: bool,
}

impl NodeProcess {
    /// Returns a node that does not run yet.
    pub fn new(log: PathBuf) -> Self {
        Self { log, running: Mutex::new(None) }
    }

    /// Starts the node, without waiting until it listens.
    pub fn start(&self, command: &mut Command) -> io::Result<()> {
        let mut running = self.lock();
        if running.is_some() {
            return Err(self.error("runs already"));
        }
        let log = File::options().create(true).append(true).open(&self.log)?;
        let child = command.stdout(log.try_clone()?).stderr(log).spawn()?;
        *running = Some(Running { child, is_told_to_end: false });
        Ok(())
    }

    /// Polls until `is_ready` holds. Fails if the process ends first, or the time is up.
    pub fn wait_until(
        &self,
        within: Duration,
        mut is_ready: impl FnMut() -> bool,
    ) -> io::Result<()> {
        let until = Instant::now() + within;
        while !is_ready() {
            let ended = self.lock().as_mut().ok_or_else(|| self.not_running())?.child.try_wait()?;
            if let Some(status) = ended {
                return Err(self.error(&format!("has ended with {status}")));
            }
            if Instant::now() >= until {
                return Err(self.error(&format!("is not ready after {within:?}")));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// Fails unless the node was started, and nobody has seen its end yet.
    pub fn id(&self) -> io::Result<u32> {
        self.lock().as_ref().map(|running| running.child.id()).ok_or_else(|| self.not_running())
    }

    /// Call this before a signal that ends the process, so that [`Self::unexpected_end`] does not report it.
    pub fn expect_end(&self) {
        if let Some(running) = self.lock().as_mut() {
            running.is_told_to_end = true;
        }
    }

    /// Kills the process, and waits until it has exited.
    pub fn kill(&self) -> io::Result<()> {
        let mut running = self.lock();
        let Running { mut child, .. } = running.take().ok_or_else(|| self.not_running())?;
        child.kill()?;
        child.wait().map(drop)
    }

    /// Closes the standard input of the process, and waits for it to end; `None` if it does not end in time.
    pub fn wait(&self, within: Duration) -> io::Result<Option<ExitStatus>> {
        let until = Instant::now() + within;
        loop {
            let mut running = self.lock();
            let child = &mut running.as_mut().ok_or_else(|| self.not_running())?.child;
            drop(child.stdin.take());
            if let Some(status) = child.try_wait()? {
                *running = None;
                return Ok(Some(status));
            }
            drop(running);
            if Instant::now() >= until {
                return Ok(None);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns the exit status if the process has ended without being told to. The node can then be started again.
    pub fn unexpected_end(&self) -> Option<ExitStatus> {
        let mut running = self.lock();
        let wanted = running.as_mut().filter(|running| !running.is_told_to_end)?;
        let status = wanted.child.try_wait().ok()??;
        *running = None;
        Some(status)
    }

    /// Returns the output of all starts.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    fn lock(&self) -> MutexGuard<'_, Option<Running>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn not_running(&self) -> io::Error {
        self.error("does not run")
    }

    fn error(&self, fault: &str) -> io::Error {
        io::Error::other(format!("the node {fault}; its log is {}", self.log.display()))
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.kill();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_end_that_nobody_asked_for_is_unexpected() {
        const LONG: Duration = Duration::from_secs(600);
        let node = NodeProcess::new(PathBuf::from("/dev/null"));
        node.start(Command::new("sh").args(["-c", "exit 3"])).unwrap();
        assert!(node.wait_until(LONG, || false).unwrap_err().to_string().contains("has ended"));
        assert_eq!(node.unexpected_end().unwrap().code(), Some(3));

        node.start(&mut Command::new("true")).unwrap();
        node.expect_end();
        assert!(node.wait_until(LONG, || false).is_err() && node.unexpected_end().is_none());
        assert!(node.wait(LONG).unwrap().unwrap().success());

        node.start(Command::new("sleep").arg("600")).unwrap();
        assert!(node.start(&mut Command::new("true")).is_err());
        assert_eq!(node.wait(Duration::ZERO).unwrap(), None);
        node.kill().unwrap();
        assert!(node.id().is_err());
    }
}
