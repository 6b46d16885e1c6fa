//! Additional nodes that are not among those of a [`Cluster`].

use std::process::Stdio;

use aeterna_testkit::cluster::NodeProcess;
use serde_json::Value;
use tempfile::TempDir;

use super::cluster::SETTLE;
use super::{Cluster, evidence, send_signal};

pub(crate) struct ExtraNode {
    /// Declared first, so that the node ends before its folder is removed.
    child: NodeProcess,
    folder: TempDir,
}

impl ExtraNode {
    /// Starts a node with the configuration of a node of the cluster, but with another disk and address, and waits
    /// until it listens.
    pub(crate) fn start(cluster: &Cluster, node: usize, settings: &[&str]) -> Self {
        // Without a key, the node would send no requests to cold storage.
        let extra_node = Self::begin(cluster, node, settings, "some", "one");
        cluster.wait_until("open", || !extra_node.facts().is_null());
        extra_node
    }

    /// Starts a node with a key and a secret for cold storage, without waiting until it listens.
    pub(crate) fn begin(
        cluster: &Cluster,
        node: usize,
        settings: &[&str],
        key: &str,
        secret: &str,
    ) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut command = cluster.command_of(node, &["serve", "--stop-with-stdin"]);
        command.args(["--set", "cluster.gossip=127.0.0.1:0"]);
        command.arg("--set").arg(format!("data={}", folder.path().display()));
        settings.iter().for_each(|setting| _ = command.args(["--set", setting]));
        command.env("AWS_ACCESS_KEY_ID", key).env("AWS_SECRET_ACCESS_KEY", secret);
        evidence::record_log(folder.path().join("log"));
        let child = NodeProcess::new(folder.path().join("log"));
        child.start(command.stdin(Stdio::piped())).unwrap();
        Self { child, folder }
    }

    pub(crate) fn log(&self) -> String {
        self.child.log()
    }

    pub(crate) fn signal(&self, signal: &str) {
        send_signal(self.child.id().unwrap(), signal);
    }

    pub(crate) fn ended(&mut self) -> Option<i32> {
        self.child.wait(SETTLE).unwrap().expect("the node ends").code()
    }

    /// Returns the content of `server.json`, or null until the node listens.
    pub(crate) fn facts(&self) -> Value {
        let text = std::fs::read(self.folder.path().join("server.json")).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }
}
