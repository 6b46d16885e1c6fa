//! Creates and controls the cluster under test: its nodes and servers, and the history of the run.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_xtask::workload::{Forge, Receiver};
use anyhow::{Context, Result, bail};
use parking_lot::{Mutex, RwLock};
use serde_json::Value;

use crate::history::{Entry, History, Micros};
use crate::http::{Request, TOKEN};
use crate::network::{Host, SERVERS};
use crate::node::Node;
use crate::remotes::{PART_BYTES, Remote};
use crate::servers::Server;
use crate::users::Credentials;
use crate::{disks, preload};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
pub(crate) const PEER_PORT: u16 = 8081;
const GOSSIP_PORT: u16 = 8082;
const TOKEN_FILE: &str = "administrator-token";
pub(crate) const SHARDS: u32 = 24;
/// Limit of each node's downloads, so that the restore of a large shard takes seconds.
const DOWNLOAD_KIB_PER_SECOND: u64 = 256;

pub(crate) struct Plan {
    pub(crate) program: PathBuf,
    pub(crate) folder: PathBuf,
    pub(crate) nodes: u8,
    /// Number of nodes that hold each shard.
    pub(crate) replicas: u32,
    pub(crate) heartbeat_seconds: u64,
    /// Environment variables that tell the nodes how to reach the database and the object store.
    pub(crate) servers: Vec<(String, String)>,
}

pub(crate) struct Testbed {
    pub(crate) folder: PathBuf,
    pub(crate) nodes: Vec<Node>,
    pub(crate) heartbeat_timeout: Duration,
    pub(crate) database: Server,
    pub(crate) store: Server,
    pub(crate) forge: Forge,
    pub(crate) receiver: Receiver,
    /// The commits that were reported as indexed, of each repository that exists.
    pub(crate) indexed: Mutex<BTreeMap<String, Vec<String>>>,
    /// Repositories that were added by faults.
    pub(crate) survivors: Mutex<Vec<Remote>>,
    pub(crate) credentials: Credentials,
    pub(crate) history: History,
    pub(crate) is_over: AtomicBool,
    /// Set by a fault that makes its own pushes.
    pub(crate) writers_wait: AtomicBool,
    /// Clients share this lock during each change of a repository or credential, so that a fault can wait for the end of their requests.
    pub(crate) writing: RwLock<()>,
}

impl Testbed {
    /// Creates the hosts and nodes, without starting them.
    pub(crate) fn new(plan: &Plan, database: Server, store: Server) -> Result<Arc<Self>> {
        let history = History::new(&plan.folder.join("history.jsonl"))?;
        let key = write_key(&plan.folder)?;
        std::fs::write(plan.folder.join(TOKEN_FILE), TOKEN)?;
        let hosts = (1..=plan.nodes).map(Host::new).collect::<Result<Vec<_>>>()?;
        let join: Vec<String> =
            hosts.iter().map(|host| format!("{}:{GOSSIP_PORT}", host.address)).collect();
        let join = join.join(",");
        let library = preload::disk(&plan.folder)?;
        let node = |(number, host): (u8, Host)| {
            let name = format!("node-{number}");
            let mut environment = environment(plan, &name, &host, &join, &key);
            environment.push(("LD_PRELOAD".to_owned(), library.clone()));
            Node::new(&name, host, &plan.program, &plan.folder, environment)
        };
        let nodes = (1..).zip(hosts).map(node).collect::<Result<Vec<_>>>()?;
        Ok(Arc::new(Self {
            folder: plan.folder.clone(),
            nodes,
            heartbeat_timeout: Duration::from_secs(plan.heartbeat_seconds),
            database,
            store,
            forge: Forge::start(SERVERS.into(), &plan.folder.join("remotes"))?,
            receiver: Receiver::start(SERVERS.into())?,
            indexed: Mutex::default(),
            survivors: Mutex::default(),
            credentials: Credentials::default(),
            history,
            is_over: AtomicBool::new(false),
            writers_wait: AtomicBool::new(false),
            writing: RwLock::default(),
        }))
    }

    /// Starts the nodes, and creates the alert.
    pub(crate) fn start(&self, within: Duration) -> Result<()> {
        for node in &self.nodes {
            node.start()?;
        }
        for node in &self.nodes {
            node.wait_until_it_answers()?;
        }
        self.settle(within)?;
        let status = self.nodes[0].cluster().context("node-1 does not answer")?;
        let version = status["nodes"][0]["version"].as_str().context("a node without a version")?;
        self.history.add(Entry::Version { version: version.to_owned() });
        let request = Request::new("POST", "/api/v1/alerts").json(&self.receiver.alert());
        let reply = request.send(&self.nodes[0].host, within)?;
        if reply.status != 201 {
            bail!("cannot create an alert: status {}, {}", reply.status, reply.text());
        }
        Ok(())
    }

    /// Waits until every node reports green and no shard moves, and returns that time. Records what the disks then have.
    pub(crate) fn settle(&self, within: Duration) -> Result<Micros> {
        let until = Instant::now() + within;
        loop {
            let mut version = None;
            let unsettled = |node: &Node| {
                let what = match node.cluster() {
                    Some(status) => {
                        version = version.or(status["mapVersion"].as_u64());
                        unsettled(&status, self.nodes.len())?
                    }
                    None => "does not answer".to_owned(),
                };
                Some(format!("{} {what}", node.name))
            };
            let Some(what) = self.nodes.iter().find_map(unsettled) else {
                let green = self.history.now();
                if let Some(disks) = disks::read(self, version) {
                    self.history.add(Entry::Green(disks));
                }
                return Ok(green);
            };
            if Instant::now() >= until {
                bail!("not settled within {within:?}: {what}");
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns the index of the leader, according to the first node that knows one.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leads = |node: &Node| self.index_of(node.cluster()?["raft"]["leader"].as_str()?);
        self.nodes.iter().find_map(leads)
    }

    pub(crate) fn index_of(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node.name == name)
    }

    /// Waits, but returns early at the end of the run.
    pub(crate) fn pause(&self, milliseconds: u64) {
        let until = Instant::now() + Duration::from_millis(milliseconds);
        while !self.is_over() && Instant::now() < until {
            std::thread::sleep(until.saturating_duration_since(Instant::now()).min(POLL_INTERVAL));
        }
    }

    pub(crate) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Acquire)
    }
}

/// Returns why the cluster is not settled according to one node's status; `None` if it is settled.
fn unsettled(status: &Value, nodes: usize) -> Option<String> {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let unhealthy = list(&status["unhealthyShards"]);
    if let Some(first) = unhealthy.first() {
        return Some(format!("sees {} shards that are not served, first {first}", unhealthy.len()));
    }
    let states = list(&status["nodes"]);
    let others: Vec<String> = states
        .iter()
        .filter(|node| node["state"] != "alive")
        .map(|node| format!("{} is {}", node["name"], node["state"]))
        .collect();
    if !others.is_empty() || states.len() != nodes {
        return Some(format!("sees {} nodes; {}", states.len(), others.join(", ")));
    }
    if !status["raft"]["leader"].is_string() {
        return Some("does not know who leads".to_owned());
    }
    // A second disk must not be lost before the first one's vote has moved to another node. That could lose the
    // majority for good.
    let lost = list(&status["raft"]["lostVoters"]);
    if !lost.is_empty() {
        return Some(format!("counts on lost voters: {lost:?}"));
    }
    if status["status"] != "green" {
        return Some(format!("is {}: {}", status["status"], status["reasons"]));
    }
    let is_moving = !list(&status["moves"]).is_empty();
    is_moving.then(|| "sees shards on their way".to_owned())
}

fn write_key(folder: &Path) -> Result<PathBuf> {
    let path = folder.join("cluster.key");
    let random = std::fs::read("/proc/sys/kernel/random/uuid")?;
    let more = std::fs::read("/proc/sys/kernel/random/uuid")?;
    let key = [random.trim_ascii(), more.trim_ascii(), b"\n"].concat();
    std::fs::write(&path, key).with_context(|| format!("cannot write {}", path.display()))?;
    Ok(path)
}

fn environment(
    plan: &Plan,
    name: &str,
    host: &Host,
    join: &str,
    key: &Path,
) -> Vec<(String, String)> {
    let address = host.address;
    let ours = [
        ("SHARD_ID", name.to_owned()),
        ("POD_IP", address.to_string()),
        ("AETERNA_LISTEN", format!("127.0.0.1:{}", crate::http::PORT)),
        ("AETERNA_CLUSTER_JOIN", join.to_owned()),
        ("AETERNA_CLUSTER_LISTEN", format!("{address}:{PEER_PORT}")),
        ("AETERNA_CLUSTER_GOSSIP", format!("{address}:{GOSSIP_PORT}")),
        ("AETERNA_CLUSTER_KEY_FILE", key.display().to_string()),
        ("AETERNA_CLUSTER_SHARDS", SHARDS.to_string()),
        ("AETERNA_CLUSTER_REPLICAS", plan.replicas.to_string()),
        ("AETERNA_CLUSTER_HEARTBEAT_TIMEOUT_SECONDS", plan.heartbeat_seconds.to_string()),
        ("AETERNA_CLUSTER_PART_BYTES", PART_BYTES.to_string()),
        ("AETERNA_COLD_STORAGE_DOWNLOAD_KIB_PER_SECOND", DOWNLOAD_KIB_PER_SECOND.to_string()),
        ("AETERNA_ADMIN_TOKEN_FILE", plan.folder.join(TOKEN_FILE).display().to_string()),
        // With access control, the default would refuse the test's git server.
        ("AETERNA_GIT_ALLOW_PRIVATE_ADDRESSES", "true".to_owned()),
        ("AETERNA_GIT_ALLOW_HTTP", "true".to_owned()),
        ("AETERNA_ALERTS_PRIVATE_HOSTS", SERVERS.to_string()),
        // A long outage must not make a node give up on a repository.
        ("AETERNA_INDEXING_ATTEMPTS", "1000".to_owned()),
        ("AETERNA_LOG_FORMAT", "json".to_owned()),
        ("AETERNA_LOG", "info".to_owned()),
        ("PATH", std::env::var("PATH").unwrap_or_default()),
        // The nodes must not use files of the user who runs this program.
        ("HOME", plan.folder.join("nobody").display().to_string()),
        ("RUST_BACKTRACE", "1".to_owned()),
    ];
    let ours = ours.into_iter().map(|(key, value)| (key.to_owned(), value));
    ours.chain(plan.servers.iter().cloned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_cluster_is_settled_when_its_status_shows_no_problem() {
        let node = |state: &str| json!({"name": "node-1", "state": state});
        let well = json!({
            "status": "green",
            "unhealthyShards": [],
            "nodes": [node("alive"), node("alive")],
            "raft": {"leader": "node-2"},
            "moves": [],
        });
        assert_eq!(unsettled(&well, 2), None);
        for (name, value) in [
            ("status", json!("yellow")),
            ("unhealthyShards", json!([{"shard": 1}])),
            ("nodes", json!([node("alive")])),
            ("nodes", json!([node("alive"), node("dead")])),
            ("raft", json!({"leader": null})),
            ("raft", json!(null)),
            ("raft", json!({"leader": "node-2", "lostVoters": ["node-1"]})),
            ("moves", json!([{"shard": 1}])),
        ] {
            let mut status = well.clone();
            status[name] = value;
            assert!(unsettled(&status, 2).is_some(), "{status}");
        }
    }
}
