//! Configures and starts the nodes of a cluster on this machine. Settings have the form `KEY=VALUE`.

use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};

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

/// Appends both outputs of a command to a file, which therefore has the logs of all starts of a node.
pub fn log_to<'a>(command: &'a mut Command, log: &Path) -> io::Result<&'a mut Command> {
    let log = File::options().create(true).append(true).open(log)?;
    Ok(command.stdout(log.try_clone()?).stderr(log))
}

/// The process of a node, which is killed when this is dropped.
pub struct NodeProcess(Child);

impl NodeProcess {
    /// Starts a node, without waiting until it listens.
    pub fn start(command: &mut Command, log: &Path) -> io::Result<Self> {
        log_to(command, log)?.spawn().map(Self)
    }

    pub fn id(&self) -> u32 {
        self.0.id()
    }

    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        self.0.wait()
    }

    /// Returns `None` while the node runs.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.0.try_wait()
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
