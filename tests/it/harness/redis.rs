//! Redis servers that the tests start, and stop by process id.

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use aeterna_testkit::services;
use tempfile::TempDir;

use super::{free_address, send_signal};

const START: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// Milliseconds after which a cluster considers an unresponsive node dead.
const NODE_TIMEOUT: &str = "1000";

/// A Redis server without persistence.
pub(crate) struct Redis {
    child: Child,
    port: u16,
    arguments: Vec<String>,
    folder: TempDir,
}

impl Redis {
    pub(crate) fn start(arguments: &[&str]) -> Self {
        let port = free_address().port();
        let folder = tempfile::tempdir().unwrap();
        let arguments: Vec<String> = arguments.iter().map(|text| (*text).to_owned()).collect();
        let child = command(port, &arguments, &folder).spawn().unwrap();
        let redis = Self { child, port, arguments, folder };
        redis.wait_until("PONG", &["PING"]);
        redis
    }

    pub(crate) fn address(&self) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], self.port))
    }

    pub(crate) fn url(&self) -> String {
        format!("redis://{}", self.address())
    }

    /// Runs a command of `redis-cli`, and returns its output including errors.
    pub(crate) fn run(&self, arguments: &[&str]) -> String {
        let port = self.port.to_string();
        let client = Path::new(&services::require(services::REDIS)).with_file_name("redis-cli");
        let output = Command::new(client).args(["-p", &port]).args(arguments).output();
        let output = output.expect("redis-cli comes with redis-server");
        let text = [output.stdout, output.stderr].concat();
        String::from_utf8_lossy(&text).trim().to_owned()
    }

    pub(crate) fn keys(&self) -> Vec<String> {
        self.run(&["KEYS", "*"]).lines().map(str::to_owned).collect()
    }

    /// Waits until a command's output contains a text.
    #[track_caller]
    pub(crate) fn wait_until(&self, text: &str, arguments: &[&str]) {
        let deadline = Instant::now() + START;
        loop {
            let output = self.run(arguments);
            if output.contains(text) {
                return;
            }
            assert!(Instant::now() < deadline, "{arguments:?} has no {text:?}: {output}");
            std::thread::sleep(LOOK_EVERY);
        }
    }

    pub(crate) fn signal(&self, signal: &str) {
        send_signal(self.child.id(), signal);
    }

    pub(crate) fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Restarts the server, empty, at the same address.
    pub(crate) fn start_again(&mut self) {
        self.child = command(self.port, &self.arguments, &self.folder).spawn().unwrap();
        self.wait_until("PONG", &["PING"]);
    }
}

fn command(port: u16, arguments: &[String], folder: &TempDir) -> Command {
    let mut command = Command::new(services::require(services::REDIS));
    command.args(["--port", &port.to_string(), "--bind", "127.0.0.1", "--save", ""]);
    command.arg("--dir").arg(folder.path()).args(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

impl Drop for Redis {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

const MASTERS: usize = 3;

/// A Redis Cluster of three masters with one replica each. No replica replaces its master before
/// [`RedisCluster::fail_over`].
pub(crate) struct RedisCluster {
    pub nodes: Vec<Redis>,
}

impl RedisCluster {
    pub(crate) fn start() -> Self {
        let node = |_| {
            let bus = free_address().port().to_string();
            let cluster = ["--cluster-enabled", "yes", "--cluster-port", &bus];
            let timing =
                ["--cluster-node-timeout", NODE_TIMEOUT, "--repl-diskless-sync-delay", "0"];
            let failover =
                ["--cluster-replica-no-failover", "yes", "--cluster-replica-validity-factor", "0"];
            Redis::start(&[cluster, timing, failover].concat())
        };
        let nodes: Vec<Redis> = (0..2 * MASTERS).map(node).collect();
        let addresses: Vec<String> = nodes.iter().map(|node| node.address().to_string()).collect();
        let addresses = addresses.iter().map(String::as_str);
        let create = ["--cluster", "create"].into_iter().chain(addresses);
        let create = create.chain(["--cluster-replicas", "1", "--cluster-yes"]);
        let created = nodes[0].run(&create.collect::<Vec<_>>());
        assert!(created.contains("All 16384 slots covered"), "{created}");
        for node in &nodes {
            node.wait_until("cluster_state:ok", &["CLUSTER", "INFO"]);
            if !node.is_master() {
                // A replica can only replace its master after the first replication.
                node.wait_until("master_link_status:up", &["INFO", "replication"]);
            }
        }
        Self { nodes }
    }

    pub(crate) fn urls(&self) -> String {
        self.nodes.iter().map(Redis::url).collect::<Vec<_>>().join(",")
    }

    /// Kills a master that holds values.
    pub(crate) fn kill_master(&mut self) {
        let holds = |node: &&mut Redis| node.is_master() && !node.keys().is_empty();
        self.nodes.iter_mut().find(holds).expect("a master with values").kill();
    }

    /// Lets a replica replace a killed master, and waits until it has.
    #[track_caller]
    pub(crate) fn fail_over(&self) {
        for node in &self.nodes {
            node.run(&["CONFIG", "SET", "cluster-replica-no-failover", "no"]);
        }
        let deadline = Instant::now() + START;
        while self.nodes.iter().filter(|node| node.is_master()).count() < MASTERS {
            assert!(Instant::now() < deadline, "no replica became a master");
            std::thread::sleep(LOOK_EVERY);
        }
    }
}

impl Redis {
    fn is_master(&self) -> bool {
        self.run(&["INFO", "replication"]).contains("role:master")
    }
}
