//! Clusters that the tests start with `aeterna cluster dev`, as a user would.

use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use aeterna_testkit::cluster::{NodeProcess, configure, node_settings, storage_settings};
use serde_json::Value;
use tempfile::TempDir;

use super::http::escape;
use super::server::wait_until_whole;
use super::{Ran, Reply, Request, aeterna, back_off, run, send_signal};

const START: Duration = Duration::from_secs(120);
pub(super) const SETTLE: Duration = Duration::from_secs(120);
const NOT_UPLOADED: &str = "code_search_shards_not_uploaded";

#[derive(Clone, Debug)]
pub struct ClusterNode {
    pub name: String,
    pub pid: u64,
    pub http: SocketAddr,
    pub gossip: String,
}

pub struct Cluster {
    child: Child,
    pub nodes: Vec<ClusterNode>,
    folder: Option<TempDir>,
    path: PathBuf,
    settings: Vec<String>,
    /// Nodes that were restarted separately from `cluster dev`.
    again: Vec<NodeProcess>,
    /// Output lines of `cluster dev` that have not been read yet.
    lines: Mutex<Receiver<String>>,
    /// Output lines about exited nodes that [`Self::ended`] has not consumed yet.
    endings: Vec<String>,
}

impl Cluster {
    pub fn start(nodes: usize, settings: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut cluster = Self::start_in(folder.path().to_owned(), nodes, settings);
        cluster.folder = Some(folder);
        cluster
    }

    pub fn start_in(path: PathBuf, nodes: usize, settings: &[&str]) -> Self {
        let mut command = aeterna(&["cluster", "dev", "--shards", "12", "--nodes"]);
        command.arg(nodes.to_string()).arg("--dir").arg(&path);
        for setting in settings {
            command.args(["--set", setting]);
        }
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::inherit()).spawn().unwrap();
        let stdout = child.stdout.take().unwrap();
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                // At the end of a test, the receiver may be gone.
                let _ = sender.send(line);
            }
        });
        let settings = settings.iter().map(|setting| (*setting).to_owned()).collect();
        let mut cluster = Self {
            child,
            nodes: Vec::new(),
            folder: None,
            path,
            settings,
            again: Vec::new(),
            lines: Mutex::new(lines),
            endings: Vec::new(),
        };
        let deadline = Instant::now() + START;
        while cluster.nodes.len() < nodes {
            let left = deadline.saturating_duration_since(Instant::now());
            let line = cluster.lines.lock().unwrap().recv_timeout(left);
            let line = line.unwrap_or_else(|_| {
                panic!("the cluster did not start:\n{}", cluster.logs(nodes));
            });
            let Ok(node) = serde_json::from_str::<Value>(&line) else { continue };
            let address = |key: &str| {
                let text = node[key].as_str().unwrap().trim_start_matches("http://").to_owned();
                text.parse().unwrap_or_else(|_| panic!("{text} is no address: {line}"))
            };
            cluster.nodes.push(ClusterNode {
                name: node["name"].as_str().unwrap().to_owned(),
                pid: node["pid"].as_u64().unwrap(),
                http: address("http"),
                gossip: node["gossip"].as_str().unwrap().to_owned(),
            });
        }
        cluster
    }

    pub fn data(&self, node: usize) -> PathBuf {
        self.path.join(format!("node-{}", node + 1))
    }

    /// Returns a command with the same configuration that `cluster dev` gives to a node.
    pub fn command_of(&self, node: usize, arguments: &[&str]) -> Command {
        let gossip: Vec<SocketAddr> =
            self.nodes.iter().map(|node| node.gossip.parse().unwrap()).collect();
        let mut own = node_settings(&format!("node-{}", node + 1), gossip[node], &gossip, 12);
        own.extend(storage_settings(&self.path));
        own.push("listen=127.0.0.1:0".to_owned());
        own.push(format!("cluster.key_file={}", self.path.join("cluster.key").display()));
        let mut command = aeterna(arguments);
        configure(&mut command, &self.data(node), own.iter().chain(&self.settings));
        command
    }

    /// Adds a setting for the nodes that are restarted from now on.
    pub fn set_for_restarts(&mut self, setting: &str) {
        self.settings.push(setting.to_owned());
    }

    /// Restarts a node with the same gossip address.
    pub fn start_again(&mut self, node: usize) {
        self.begin_again(node, "127.0.0.1:0");
        self.opened(node);
    }

    /// Restarts a node without waiting until it listens at `http`.
    pub fn begin_again(&mut self, node: usize, http: &str) {
        let _ = std::fs::remove_file(self.data(node).join("server.json"));
        let mut command = self.command_of(node, &["serve", "--stop-with-stdin"]);
        command.arg("--set").arg(format!("listen={http}"));
        std::fs::create_dir_all(self.data(node)).unwrap();
        let child = NodeProcess::new(self.data(node).join("log"));
        child.start(command.stdin(Stdio::piped())).unwrap();
        self.nodes[node].pid = u64::from(child.id().unwrap());
        self.nodes[node].http = http.parse().unwrap();
        self.again.push(child);
    }

    /// Waits until a restarted node listens.
    pub fn opened(&mut self, node: usize) {
        let facts = self.data(node).join("server.json");
        let deadline = Instant::now() + START;
        let facts = loop {
            let text = std::fs::read(&facts).unwrap_or_default();
            match serde_json::from_slice::<Value>(&text) {
                Ok(facts) if facts["pid"] == self.nodes[node].pid => break facts,
                _ => assert!(Instant::now() < deadline, "{}", self.logs(self.nodes.len())),
            }
            std::thread::sleep(Duration::from_millis(20));
        };
        self.nodes[node].http = facts["address"].as_str().unwrap().parse().unwrap();
    }

    /// Kills a node, and waits until the system has released its files and ports.
    pub fn kill(&mut self, node: usize) {
        self.signal(node, "-KILL");
        self.ended(node);
    }

    /// Waits until a node has exited, and returns its exit status.
    #[track_caller]
    pub fn ended(&mut self, node: usize) -> String {
        let (name, pid) = (self.nodes[node].name.clone(), self.nodes[node].pid);
        let has_pid = |child: &&NodeProcess| child.id().is_ok_and(|id| u64::from(id) == pid);
        if let Some(child) = self.again.iter().find(has_pid) {
            let status = child.wait(SETTLE).unwrap();
            return status.unwrap_or_else(|| panic!("{name} has not ended")).to_string();
        }
        let (deadline, ended) = (Instant::now() + SETTLE, format!("{name} ended: "));
        loop {
            if let Some(at) = self.endings.iter().position(|line| line.starts_with(&ended)) {
                return self.endings.remove(at)[ended.len()..].to_owned();
            }
            let left = deadline.saturating_duration_since(Instant::now());
            let line = self.lines.lock().unwrap().recv_timeout(left);
            let line = line.unwrap_or_else(|error| {
                panic!("{name} has not ended ({error}):\n{}", self.logs(self.nodes.len()))
            });
            if line.contains(" ended: ") {
                self.endings.push(line);
            }
        }
    }

    /// Waits until a node has uploaded all changes of its shards to cold storage.
    #[track_caller]
    pub fn uploaded(&self, node: usize) {
        self.wait_until("uploaded", || self.metric(node, NOT_UPLOADED) == Some(0.0));
    }

    /// Waits until cold storage has this many mirrors, and all changes of all shards.
    #[track_caller]
    pub fn wait_for_backups(&self, repositories: usize) {
        let mirrors = self.path.join("cold/mirrors");
        let has_manifest = |mirror: std::fs::DirEntry| {
            let manifests = std::fs::read_dir(mirror.path().join("manifests"));
            let mut names =
                manifests.into_iter().flatten().flatten().map(|entry| entry.file_name());
            names.any(|name| name.to_string_lossy().ends_with(".json"))
        };
        self.wait_until("mirrored", || {
            let mirrors = std::fs::read_dir(&mirrors).into_iter().flatten().flatten();
            mirrors.filter_map(|mirror| has_manifest(mirror).then_some(())).count() == repositories
        });
        (0..self.nodes.len()).for_each(|node| self.uploaded(node));
    }

    /// Waits until this many replicas exist and have everything that was committed before the call.
    #[track_caller]
    pub fn copied(&self, copies: u64) {
        let all = |name: &str| -> Vec<f64> {
            let of = |node| self.metric(node, name).unwrap_or_else(|| panic!("no {name}"));
            (0..self.nodes.len()).map(of).collect()
        };
        let sum = |name: &str| all(name).into_iter().sum::<f64>();
        self.wait_until("copied", || sum("code_search_replicas") == copies as f64);
        self.wait_until("uploaded", || sum(NOT_UPLOADED) == 0.0);
        let uploaded = Instant::now();
        self.wait_until("up to date", || {
            let since = uploaded.elapsed().as_secs_f64();
            all("code_search_oldest_replica_seconds").into_iter().all(|age| age < since)
        });
    }

    /// Returns a metric of a node; `name` includes the labels.
    pub fn metric(&self, node: usize, name: &str) -> Option<f64> {
        let text = self.get(node, "/metrics").text();
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.map(|value| value.parse().unwrap())
    }

    #[track_caller]
    pub fn wait_until(&self, what: &str, holds: impl Fn() -> bool) {
        let begun = Instant::now();
        while !holds() {
            assert!(begun.elapsed() < SETTLE, "not {what}:\n{}", self.logs(self.nodes.len()));
            back_off(begun);
        }
    }

    pub fn log(&self, node: usize) -> String {
        let path = self.path.join(format!("node-{}/log", node + 1));
        std::fs::read_to_string(path).unwrap_or_default()
    }

    fn logs(&self, nodes: usize) -> String {
        let log = |number: usize| {
            let text = self.log(number - 1);
            let tail: Vec<&str> = text.lines().rev().take(25).collect();
            let tail: Vec<&str> = tail.into_iter().rev().collect();
            format!("--- node-{number}\n{}\n", tail.join("\n"))
        };
        (1..=nodes).map(log).collect()
    }

    pub fn get(&self, node: usize, target: &str) -> Reply {
        Request::new("GET", target).send(self.nodes[node].http)
    }

    pub fn search(&self, node: usize, query: &str, parameters: &str) -> Reply {
        self.get(node, &format!("/api/v1/search?q={}{parameters}", escape(query)))
    }

    pub fn client(&self, node: usize, arguments: &[&str]) -> Command {
        let mut command = aeterna(arguments);
        command.env("AETERNA_SERVER", format!("http://{}", self.nodes[node].http));
        command
    }

    pub fn cli(&self, node: usize, arguments: &[&str]) -> Ran {
        run(&mut self.client(node, arguments))
    }

    /// Adds a repository through a node and waits until it can be searched.
    #[track_caller]
    pub fn add(&self, node: usize, url: &str) -> Value {
        let ran = self.cli(node, &["repo", "add", url, "--wait", "--json"]);
        assert_eq!(ran.code, 0, "{ran:?}\n{}", self.logs(self.nodes.len()));
        serde_json::from_str(&ran.stdout).unwrap()
    }

    /// Adds a repository and waits until its symbols and authors are indexed, after which answers no longer change.
    #[track_caller]
    pub fn add_whole(&self, node: usize, url: &str) {
        let id = self.add(node, url)["id"].as_str().unwrap().to_owned();
        wait_until_whole(&id, |target| self.get(node, target));
    }

    pub fn status(&self, node: usize) -> Value {
        self.get(node, "/api/v1/cluster").json()
    }

    /// Polls the cluster's status on a node until `wanted` accepts it, and returns it.
    #[track_caller]
    pub fn wait_for(&self, node: usize, what: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        let begun = Instant::now();
        loop {
            let status = self.status(node);
            if wanted(&status) {
                return status;
            }
            assert!(
                begun.elapsed() < SETTLE,
                "not {what}: {status:#}\n{}",
                self.logs(self.nodes.len())
            );
            back_off(begun);
        }
    }

    /// Waits until every shard is served, this many nodes are alive, and all others are known to be dead.
    #[track_caller]
    pub fn settled(&self, node: usize, alive: usize) -> Value {
        self.wait_for(node, "settled", |status| {
            let nodes = status["nodes"].as_array().unwrap();
            let of = |state: &str| nodes.iter().filter(|node| node["state"] == state).count();
            status["unhealthyShards"].as_array().unwrap().is_empty()
                && of("alive") == alive
                && of("alive") + of("dead") == nodes.len()
                && !status["raft"]["leader"].is_null()
        })
    }

    /// Waits until every node is settled, and knows the newest shard map and the last start of each other node. What
    /// one node has heard by gossip may be from before a move or a restart.
    #[track_caller]
    pub fn all_settled(&self) {
        let count = self.nodes.len();
        for (node, ClusterNode { name, .. }) in self.nodes.iter().enumerate() {
            let known = |status: &Value| {
                let mut nodes = status["nodes"].as_array().unwrap().iter();
                let entry = nodes.find(|entry| entry["name"] == name.as_str());
                (
                    entry.and_then(|entry| entry["generation"].as_u64()),
                    status["mapVersion"].as_u64(),
                )
            };
            let own = known(&self.settled(node, count));
            for other in 0..count {
                self.wait_for(other, &format!("up to date with {name}"), |status| {
                    let (generation, map_version) = known(status);
                    generation >= own.0 && map_version >= own.1
                });
            }
        }
        (0..count).for_each(|node| _ = self.settled(node, count));
    }

    pub fn signal(&self, node: usize, signal: &str) {
        send_signal(self.nodes[node].pid, signal);
    }

    /// Returns the index of the node that owns a repository's shard.
    pub fn owner_of(&self, via: usize, repository: &str) -> usize {
        let text = "the map names an owner";
        let reply = self.get(via, &format!("/api/v1/repos/{}", escape(repository)));
        let shard = reply.json()["shard"].as_u64().expect("the shard of a repository");
        let shard = self.get(via, &format!("/api/v1/cluster/shards/{shard}")).json();
        let owner = shard["owner"].as_str().expect(text).to_owned();
        self.nodes.iter().position(|node| node.name == owner).expect(text)
    }

    /// Returns the exit code of `cluster dev`.
    pub fn stop(&mut self) -> i32 {
        send_signal(self.child.id(), "-INT");
        self.child.wait().unwrap().code().unwrap_or(-1)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.again.clear();
        // Otherwise the nodes would drain when `cluster dev` ends, which takes processor time from the next tests.
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ =
                Command::new("pkill").args(["-KILL", "-P", &self.child.id().to_string()]).status();
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the response to a search without its duration and the number of shards, which differ between nodes.
///
/// On a busy machine, the catalog may be too slow to report the state of new copies. The note about that is removed,
/// too.
pub fn comparable_answer(answer: &Value) -> Value {
    let mut answer = answer.clone();
    let stats = answer["stats"].as_object_mut().unwrap();
    stats.remove("durationMs");
    stats.remove("shards");
    let skipped = answer["skipped"].as_array_mut().unwrap();
    let all = skipped.len();
    skipped.retain(|one| !one["message"].as_str().unwrap().ends_with("copies that may be old"));
    if skipped.is_empty() && all > 0 {
        answer["complete"] = true.into();
    }
    answer
}
