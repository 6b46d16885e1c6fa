//! A node of a test cluster: an `aeterna` process that listens on loopback and has its own data folder.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use aeterna_testkit::cluster::{configure, log_to};
use anyhow::{Context, Result, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::children::{self, Running};
use crate::http::Client;
use crate::{metrics, processes, servers};

const START_DEADLINE: Duration = Duration::from_secs(60);
/// Longer than the default of `http.shutdown_timeout_seconds`.
const STOP_DEADLINE: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A node of a cluster, running or not. It keeps its addresses when its process ends.
pub struct Node {
    pub name: String,
    pub address: SocketAddr,
    client: Client,
    gossip: SocketAddr,
    data: PathBuf,
    process: Option<Running>,
}

pub struct Launch<'a> {
    pub binary: &'a Path,
    /// Settings other than the HTTP address, as `KEY=VALUE`.
    pub settings: &'a [String],
    /// Environment variables for secrets, because other users can see a process's arguments.
    pub environment: &'a [(&'static str, String)],
}

impl Node {
    pub fn new(number: usize, folder: &Path) -> Result<Self> {
        let name = format!("node-{number}");
        let [http, gossip] = aeterna_testkit::free_ports::<2>()?;
        let address = SocketAddr::from(([127, 0, 0, 1], http));
        let gossip = SocketAddr::from(([127, 0, 0, 1], gossip));
        let data = folder.join(&name);
        Ok(Self { name, address, client: Client::new(address), gossip, data, process: None })
    }

    pub fn gossip(&self) -> SocketAddr {
        self.gossip
    }

    pub fn data(&self) -> &Path {
        &self.data
    }

    pub fn pid(&self) -> Result<Pid> {
        Ok(self.process.as_ref().context("the node does not run")?.pid())
    }

    pub(crate) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Starts the process, and waits until it listens.
    pub fn start(&mut self, launch: &Launch) -> Result<()> {
        fs::create_dir_all(&self.data)?;
        let log = self.data.with_extension("log");
        let mut command = self.command(launch, &["serve"]);
        let mut process = Running::start(log_to(&mut command, &log)?)?;
        let until = Instant::now() + START_DEADLINE;
        while !self.is_ready() {
            let ended = process.child().try_wait()?;
            if ended.is_some() || Instant::now() > until {
                bail!("{} does not start; its log is {}", self.name, log.display());
            }
            poll_pause()?;
        }
        self.process = Some(process);
        Ok(())
    }

    /// Returns a command with this node's configuration.
    pub(crate) fn command(&self, launch: &Launch, words: &[&str]) -> Command {
        let mut command = servers::as_account(None, launch.binary);
        let listen = [format!("listen={}", self.address)];
        configure(command.args(words), &self.data, listen.iter().chain(launch.settings));
        // Queries repeat, and must not be answered from the cache.
        command.env("AETERNA_CACHE_BYTES", "0");
        // The forge of the workload is on loopback.
        command.env("no_proxy", "127.0.0.1");
        command.envs(launch.environment.iter().map(|(name, value)| (name, value)));
        command
    }

    /// Deletes all data of a stopped node.
    pub(crate) fn lose_disk(&self) -> Result<()> {
        fs::remove_dir_all(&self.data)
            .with_context(|| format!("cannot remove {}", self.data.display()))
    }

    fn is_ready(&self) -> bool {
        self.client.get("/readyz", &[]).is_ok_and(|answer| answer.status == 200)
    }

    pub fn kill(&mut self) -> Result<()> {
        let mut process = self.process.take().context("the node does not run")?;
        process.stop(Signal::SIGKILL, STOP_DEADLINE)
    }

    /// Stops the node as an operator would, so that it first hands over its shards.
    pub fn shut_down(&mut self) -> Result<()> {
        let mut process = self.process.take().context("the node does not run")?;
        let asked = self.client.post("/internal/shutdown", &json!({}))?;
        if asked.status != 204 {
            bail!("{}: status {} for a shutdown", self.name, asked.status);
        }
        process.stop(Signal::SIGTERM, STOP_DEADLINE)
    }

    /// Stops the node with SIGTERM. Use this to stop several nodes at once, which cannot hand over their shards.
    pub fn terminate(&mut self) -> Result<()> {
        match self.process.take() {
            Some(mut process) => process.stop(Signal::SIGTERM, STOP_DEADLINE),
            None => Ok(()),
        }
    }

    /// Sends a signal if the node runs, without waiting.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        if let Some(process) = &self.process {
            kill(process.pid(), signal)?;
        }
        Ok(())
    }

    /// Returns the processor time that the node has used, in seconds of user and system time.
    pub fn cpu(&self) -> Result<f64> {
        match &self.process {
            Some(process) => Ok(processes::process_state(process.pid())?.cpu),
            None => Ok(0.0),
        }
    }

    pub fn status(&self) -> Result<Value> {
        self.client.get("/api/v1/cluster", &[])?.json()
    }

    /// Returns the sum of a metric over all labels, or 0 if it does not exist.
    pub fn metric(&self, name: &str) -> Result<f64> {
        let answer = self.client.get("/metrics", &[])?;
        Ok(metrics::sum_of(name, &answer.body).unwrap_or(0.0))
    }
}

/// Sleeps between two polls. Returns an error if this program has received a signal.
pub(crate) fn poll_pause() -> Result<()> {
    if let Some(signal) = children::interrupted() {
        bail!("stopped by signal {signal}");
    }
    std::thread::sleep(POLL_INTERVAL);
    Ok(())
}
