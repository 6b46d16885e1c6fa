//! Tests of `aeterna cluster dev`. The other tests start their nodes themselves.

use std::io::{BufRead, BufReader, Lines};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::Value;

use crate::harness::{Request, aeterna, binary, run, send_signal};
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
        Self::spawn(command.arg("--dir").arg(folder), nodes)
    }

    fn spawn(command: &mut Command, nodes: usize) -> Self {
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

/// Runs the README's demonstration, and the commands that it prints.
#[test]
fn the_demonstration_has_code_on_five_nodes_and_survives_the_kill() {
    let readme = include_str!("../../../README.md");
    assert!(readme.contains("\naeterna cluster dev --demo\n"));
    let folder = tempfile::tempdir().unwrap();
    let mut command = aeterna(&["cluster", "dev", "--demo"]);
    let mut dev = Dev::spawn(command.env("TMPDIR", folder.path()), 5);
    for number in 1..=5 {
        let row = dev.line_with(&format!("node-{number}  "));
        assert!(row.contains(" demo/"), "{row}");
    }
    let printed = ["  export ", " --count-by ", "  kill ", " --count-by ", " --watch"]
        .map(|text| dev.line_with(text));
    let majority = dev.line_with("; sleep ");
    let program = binary().display().to_string();
    let without_numbers = |text: &str| text.replace(|one: char| one.is_ascii_digit(), "");
    for script in [&printed.join("\n"), &majority] {
        let script =
            script.replace(&format!("'{program}'"), "aeterna").replace(&program, "aeterna");
        assert!(
            without_numbers(readme).contains(&without_numbers(&script)),
            "README.md lacks\n{script}"
        );
    }

    let [export, search, kill, ..] = &printed;
    let shell = |line: &str| {
        let mut shell = Command::new("/bin/sh");
        run(shell
            .env_clear()
            .env("HOME", folder.path())
            .args(["-ec", &format!("{export}\n{line}")]))
    };
    // On a busy machine, a node may miss the deadline of a single search.
    let finds_all = || {
        let ran = shell(search);
        assert!(ran.code != 0 || ran.stdout.matches("demo/").count() == 12, "{ran:?}");
        ran.code == 0
    };
    wait_until("a complete answer", finds_all);
    assert_eq!(shell(kill).code, 0);
    wait_until("a complete answer after the kill", finds_all);
    wait_until("green again", || {
        let status = Request::new("GET", "/api/v1/cluster").send(dev.address(0)).json();
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        nodes.any(|node| node["state"] == "dead" && node["voter"] == false)
            && status["status"] == "green"
    });
    assert_eq!(shell(majority.split(';').next().unwrap()).code, 0);
    wait_until("a complete answer without the majority", finds_all);

    send_signal(dev.child.id(), "-INT");
    assert_eq!(dev.child.wait().unwrap().code(), Some(0));
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}

#[test]
fn the_demonstration_refuses_a_cluster_that_would_not_survive() {
    let ran = run(&mut aeterna(&["cluster", "dev", "--demo", "--nodes", "2"]));
    assert!(ran.code == 2 && ran.stderr.contains("needs 3 to 8 nodes"), "{ran:?}");
}
