//! Tests of `aeterna cluster dev`. The other tests start their nodes themselves.

use std::io::{BufRead, BufReader, Lines};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::Value;

use crate::harness::{Request, aeterna, run, send_signal};
use crate::requests::wait_until;

struct Dev {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// The first line of each node.
    nodes: Vec<Value>,
}

impl Dev {
    fn start(folder: &Path, nodes: usize) -> Self {
        let mut command =
            aeterna(&["cluster", "dev", "--shards", "2", "--nodes", &nodes.to_string()]);
        command.arg("--dir").arg(folder);
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut dev = Self { child, lines, nodes: Vec::new() };
        dev.nodes = (0..nodes).map(|_| dev.line_with("\"pid\"").parse().unwrap()).collect();
        dev
    }

    #[track_caller]
    fn line_with(&mut self, text: &str) -> String {
        let found = self.lines.by_ref().map(Result::unwrap).find(|line| line.contains(text));
        found.unwrap_or_else(|| panic!("the command has ended without printing `{text}`"))
    }

    fn address(&self, node: usize) -> SocketAddr {
        self.nodes[node]["http"].as_str().unwrap().trim_start_matches("http://").parse().unwrap()
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        // The nodes stop when their standard input closes.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn one_command_runs_a_cluster_and_keeps_its_folder_to_itself() {
    let folder = tempfile::tempdir().unwrap();
    let mut dev = Dev::start(folder.path(), 2);
    assert_eq!([&dev.nodes[0]["name"], &dev.nodes[1]["name"]], ["node-1", "node-2"]);
    wait_until("one cluster", || {
        let status = Request::new("GET", "/api/v1/cluster").send(dev.address(1)).json();
        let alive = status["nodes"].as_array().into_iter().flatten();
        alive.filter(|node| node["state"] == "alive").count() == 2 && status["status"] == "green"
    });

    let second = run(aeterna(&["cluster", "dev", "--nodes", "1", "--dir"]).arg(folder.path()));
    assert_eq!(second.code, 2, "{second:?}");
    assert!(second.stderr.contains("is in use") && second.stderr.contains("--dir"), "{second:?}");
    assert!(folder.path().join("node-1/server.json").exists());

    send_signal(dev.child.id(), "-INT");
    assert_eq!(dev.child.wait().unwrap().code(), Some(0));
    for node in &dev.nodes {
        let probe = format!("kill -0 {}", node["pid"]);
        assert_ne!(run(Command::new("sh").args(["-c", &probe])).code, 0, "{node} still runs");
    }
}

#[test]
fn the_command_reports_the_end_of_a_node_and_fails_without_any() {
    let folder = tempfile::tempdir().unwrap();
    let mut dev = Dev::start(folder.path(), 1);
    send_signal(dev.nodes[0]["pid"].as_u64().unwrap(), "-KILL");
    assert!(dev.line_with(" ended: ").starts_with("node-1 ended: signal: 9"));
    assert_eq!(dev.child.wait().unwrap().code(), Some(2));
}
