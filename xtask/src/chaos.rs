//! `cargo xtask chaos`: provides a network, a database and an object store for `aeterna-chaos`, which injects faults
//! into a cluster of real nodes and checks the answers that its clients get.

use std::fs;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use nix::unistd::Pid;

use crate::children::{self, Running};
use crate::postgres::Postgres;
use crate::s3::S3;
use crate::servers::{Folder, as_account};
use crate::tools::{self, DebianProgram};
use crate::{build, paths};

pub(crate) const PROGRAM: &str = "aeterna-chaos";
/// Name of the bridge that connects the nodes' network namespaces. It has no route to other networks.
const BRIDGE: &str = "chaos";
/// The bridge's address, on which PostgreSQL and the S3 server listen.
const SERVERS: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 1);
const NETWORK: &str = "10.77.0.0/24";
const FOLDER_PREFIX: &str = "aeterna-chaos-";
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The short run of `cargo xtask test`, which is long enough to inject most kinds of faults.
const SHORT_RUN: [&str; 8] =
    ["--seed", "4", "--minutes", "1.9", "--replicas", "1", "--first", "no-calls-in,stop-database"];
/// The run of the soak's stage `chaos`.
pub(crate) const RUN_WITH_COPIES: [&str; 5] = [
    "chaos",
    "--seed=9",
    "--minutes=2",
    "--replicas=2",
    "--first=no-fragments,no-calls-in,no-calls-out,no-database,no-bucket,no-peers,no-peers-in,no-peers-out,failover,\
     hung-disk,hung-leader-disk,wrong-clock,kills-in-a-row,kill-majority,stop-database",
];

const IP: DebianProgram = DebianProgram {
    program: "ip",
    package: "iproute2",
    needed_for: "the nodes' network namespaces",
};

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Seed of all random choices
    #[arg(long)]
    pub(crate) seed: u64,
    /// Minutes with faults; the start and the final checks take longer
    #[arg(long)]
    pub(crate) minutes: f64,
    /// Nodes of the cluster
    #[arg(long, default_value_t = 5)]
    pub(crate) nodes: u8,
    /// Nodes that hold a shard
    #[arg(long, default_value_t = 1)]
    pub(crate) replicas: u32,
    /// Only these faults, separated by commas; `aeterna-chaos run --help` lists them
    #[arg(long)]
    pub(crate) only: Option<String>,
    /// Faults that are injected in this order before the minutes begin, separated by commas
    #[arg(long)]
    first: Option<String>,
    /// Seconds without a heartbeat after which a node is dead
    #[arg(long, default_value_t = 3)]
    heartbeat_seconds: u64,
    /// File for the report's summary; its plot is written beside it
    #[arg(long)]
    pub(crate) report: Option<PathBuf>,
    /// Built `aeterna` and `aeterna-chaos`, instead of a new build
    #[arg(long, num_args = 2, value_name = "FILE", hide = true)]
    programs: Vec<PathBuf>,
}

/// Checks in advance that the needed programs exist, and that network namespaces can be created.
pub(crate) fn prepare() -> Result<()> {
    tools::debian_program(&IP)?;
    check_privileges()
}

/// Fails unless this process may create network namespaces.
pub(crate) fn check_privileges() -> Result<()> {
    // The trial namespace is destroyed when its thread exits.
    let tried = std::thread::spawn(new_network).join();
    tried.map_err(|_| anyhow!("the test of network namespaces panicked"))?
}

/// Returns the command for the short run of the test suite. A run needs its own process, because it never leaves its
/// network namespace.
pub(crate) fn short_run(xtask: &Path, aeterna: &Path, chaos: &Path) -> Command {
    let mut command = as_account(None, xtask);
    command.arg("chaos").args(SHORT_RUN).arg("--programs").args([aeterna, chaos]);
    command
}

/// Only the current thread enters the new network namespace. Processes that it starts afterwards inherit the namespace.
pub(crate) fn run(options: &Options) -> Result<()> {
    let root = paths::workspace()?;
    let section = children::section("preparing chaos");
    prepare()?;
    Postgres::prepare()?;
    S3::prepare()?;
    section.done();
    let (aeterna, chaos) = match options.programs.as_slice() {
        [aeterna, chaos] => (aeterna.clone(), chaos.clone()),
        _ => {
            let built = build::everything(&root)?;
            (built.program(build::AETERNA)?, built.program(PROGRAM)?)
        }
    };
    let report = options.report.as_ref().map(std::path::absolute).transpose()?;
    let folder = folder(&aeterna, options.seed)?;
    make_network()?;
    let section = children::section(&format!("chaos, seed {}", options.seed));
    let postgres = Postgres::start_at(IpAddr::V4(SERVERS), Some(NETWORK))?;
    let s3 = S3::start_at(IpAddr::V4(SERVERS))?;
    println!("{}, {}", postgres.version(), s3.version());
    let mut servers = Supervised { postgres, s3, folder: Folder::new(FOLDER_PREFIX)? };
    servers.write_pids()?;
    let mut command = as_account(None, &chaos);
    command.arg("run").args(["--seed", &options.seed.to_string()]);
    command.args(["--minutes", &options.minutes.to_string()]);
    command.args(["--nodes", &options.nodes.to_string()]);
    command.args(["--replicas", &options.replicas.to_string()]);
    command.arg("--program").arg(&aeterna).arg("--folder").arg(&folder);
    command.args(["--heartbeat-seconds", &options.heartbeat_seconds.to_string()]);
    if let Some(first) = &options.first {
        command.args(["--first", first]);
    }
    if let Some(only) = &options.only {
        command.args(["--only", only]);
    }
    if let Some(report) = report {
        command.arg("--report").arg(report);
    }
    servers.describe(&mut command);
    let running = Running::start(&mut command)?;
    let status = servers.supervise(running)?;
    children::succeeded(&command, status)?;
    section.done();
    Ok(())
}

/// Returns an empty folder for the history and logs of a seed.
fn folder(program: &Path, seed: u64) -> Result<PathBuf> {
    let profile = program.parent().context("a program without a folder")?;
    let folder = profile.join("chaos").join(format!("seed-{seed}"));
    if folder.exists() {
        fs::remove_dir_all(&folder)
            .with_context(|| format!("cannot remove {}", folder.display()))?;
    }
    Ok(folder)
}

/// Moves this thread into a new network namespace that only has a bridge. The namespace ends with its last process.
fn make_network() -> Result<()> {
    new_network()?;
    let address = format!("{SERVERS}/24");
    for arguments in [
        &["link", "set", "lo", "up"][..],
        &["link", "add", BRIDGE, "type", "bridge"],
        &["addr", "add", &address, "dev", BRIDGE],
        &["link", "set", BRIDGE, "up"],
    ] {
        children::run(Command::new("ip").args(arguments))?;
    }
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn new_network() -> Result<()> {
    bail!("chaos needs network namespaces, to isolate nodes: run it on Linux")
}

#[cfg(target_os = "linux")]
fn new_network() -> Result<()> {
    use nix::sched::{CloneFlags, unshare};
    unshare(CloneFlags::CLONE_NEWNET).context(
        "chaos needs network namespaces, to isolate nodes: run it as root on Linux \
         (CAP_SYS_ADMIN and CAP_NET_ADMIN), where creating them is allowed",
    )
}

/// PostgreSQL and the S3 server, which are restarted whenever they exit.
struct Supervised {
    postgres: Postgres,
    s3: S3,
    folder: Folder,
}

impl Supervised {
    fn postgres_pid(&self) -> PathBuf {
        self.folder.join("postgres")
    }

    fn s3_pid(&self) -> PathBuf {
        self.folder.join("s3")
    }

    fn describe(&self, command: &mut Command) {
        let address = self.postgres.address().to_string();
        command.args(["--database", &address]).arg("--database-pid").arg(self.postgres_pid());
        let address = self.s3.endpoint().to_string();
        command.args(["--store", &address]).arg("--store-pid").arg(self.s3_pid());
        command.env("DATABASE_URL", self.postgres.url()).envs(self.s3.environment());
    }

    fn write_pids(&self) -> Result<()> {
        write_atomically(&self.postgres_pid(), self.postgres.pid()?)?;
        write_atomically(&self.s3_pid(), self.s3.pid()?)
    }

    /// Restarts PostgreSQL if it has exited. A file beside that of its process id can ask for a change of its data first,
    /// or keep it down.
    fn revive_postgres(&mut self) -> Result<bool> {
        if !self.postgres.has_ended()? || self.postgres_pid().with_extension("stay-down").exists() {
            return Ok(false);
        }
        let take_request =
            |name: &str| fs::remove_file(self.postgres_pid().with_extension(name)).is_ok();
        if take_request("snapshot") {
            self.postgres.snapshot()?;
        }
        if take_request("go-back") {
            self.postgres.go_back()?;
        }
        self.postgres.revive()
    }

    /// Restarts any server that exits, until `running` exits.
    fn supervise(&mut self, mut running: Running) -> Result<std::process::ExitStatus> {
        loop {
            if running.has_ended()? {
                return running.wait();
            }
            if children::interrupted().is_some() {
                bail!("interrupted");
            }
            // `|` instead of `||`, so that both servers are checked.
            if self.revive_postgres()? | self.s3.revive()? {
                self.write_pids()?;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

fn write_atomically(path: &Path, pid: Pid) -> Result<()> {
    let new = path.with_extension("new");
    fs::write(&new, pid.to_string())?;
    fs::rename(&new, path).with_context(|| format!("cannot write {}", path.display()))
}
