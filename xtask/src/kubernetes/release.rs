//! A release of the chart, managed with kubectl and helm.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use super::repositories::Repositories;
use super::searches::{search_completely, wait_for_proxies};
use crate::servers::Folder;
use crate::{children, paths};

const NAME: &str = "xtask";
/// Name that the chart gives to all objects of the release.
const FULL_NAME: &str = "xtask-aeterna";
/// Name of the pod that runs client commands through the Service. It is not a member of the search cluster.
const CLIENT: &str = "xtask-client";
const REPOSITORIES: &str = "xtask-repositories";
/// Timeout for the cluster's recovery from a change.
const WAIT_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct Release {
    namespace: String,
    values: PathBuf,
    chart: PathBuf,
    folder: Folder,
}

impl Release {
    /// Creates the objects that the release needs besides the operator's values.
    pub(super) fn new(namespace: &str, values: &Path) -> Result<Self> {
        let folder = Folder::new("aeterna-kubernetes-")?;
        let release = Self {
            namespace: namespace.to_owned(),
            values: values.to_owned(),
            chart: paths::workspace()?.join("deploy/helm/aeterna"),
            folder,
        };
        let repositories = Repositories::new(REPOSITORIES, &release.folder)?;
        fs::write(release.own_values(), repositories.values().to_string())?;
        release.create("repositories.json", &repositories.config_map())?;
        Ok(release)
    }

    fn own_values(&self) -> PathBuf {
        self.folder.join("values.json")
    }

    fn kubectl(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command.args(["--namespace", &self.namespace]).args(arguments);
        command
    }

    fn create(&self, file: &str, object: &Value) -> Result<()> {
        let path = self.folder.join(file);
        fs::write(&path, object.to_string())?;
        children::output(self.kubectl(&["apply", "--filename"]).arg(path)).map(drop)
    }

    /// Installs the release. Without `tag`, the image tag comes from the values.
    pub(super) fn install(&self, nodes: usize, tag: Option<&str>) -> Result<()> {
        let tag = tag.map(|tag| format!("image.tag={tag}"));
        self.apply(nodes, tag.as_deref().unwrap_or("podAnnotations.mark=installed"))
    }

    /// Upgrades the release. The first upgrade replaces every pod.
    pub(super) fn upgrade(&self, nodes: usize) -> Result<()> {
        self.apply(nodes, "podAnnotations.mark=upgraded")
    }

    fn apply(&self, nodes: usize, value: &str) -> Result<()> {
        let mut command = Command::new("helm");
        command.args(["upgrade", "--install", NAME]).arg(&self.chart);
        command.args(["--namespace", &self.namespace]).arg("--values").arg(&self.values);
        command.arg("--values").arg(self.own_values());
        command.args(["--set", &format!("replicas={nodes},{value}")]);
        children::output(&mut command).map(drop)
    }

    /// Waits until this many pods are up to date and ready, and every node is serving.
    pub(super) fn wait_until_ready(&self, nodes: usize) -> Result<()> {
        let timeout = format!("--timeout={}s", WAIT_TIMEOUT.as_secs());
        let set = format!("statefulset/{FULL_NAME}");
        children::output(&mut self.kubectl(&["rollout", "status", &set, &timeout]))?;
        eventually(|| {
            let first = format!("{FULL_NAME}-0");
            let words = ["exec", &first, "--", "aeterna", "cluster", "status", "--json"];
            // The command fails while a node is missing, but still prints the status.
            let output = children::any_output(&mut self.kubectl(&words))?;
            let output = String::from_utf8_lossy(&output.stdout).into_owned();
            let status: Value = serde_json::from_str(&output).unwrap_or_default();
            let states =
                status["nodes"].as_array().into_iter().flatten().map(|node| &node["state"]);
            let alive = states.filter(|state| *state == "alive").count();
            // Pods may have to share a machine, which keeps the status yellow.
            let names_machine =
                |reason: &Value| reason.as_str().is_some_and(|text| text.starts_with("machine "));
            let reasons = status["reasons"].as_array();
            match alive == nodes && reasons.is_some_and(|all| all.iter().all(names_machine)) {
                true => Ok(()),
                false => bail!("{alive} of {nodes} nodes are alive: {output}"),
            }
        })
    }

    /// Removes permanently stopped nodes from the cluster.
    pub(super) fn forget(&self, numbers: Range<usize>) -> Result<()> {
        numbers.into_iter().try_for_each(|number| {
            let name = format!("{FULL_NAME}-{number}");
            children::output(&mut self.client(&["node", "remove", &name])).map(drop)
        })
    }

    /// Starts a pod from the nodes' image, with their token.
    pub(super) fn start_client(&self) -> Result<()> {
        let set = self.get("statefulset", FULL_NAME)?;
        let service = self.get("service", FULL_NAME)?;
        let port = &service["spec"]["ports"][0]["port"];
        let spec = &set["spec"]["template"]["spec"];
        let node = &spec["containers"][0];
        let token = node["env"].as_array().into_iter().flatten();
        let token = token.filter(|variable| variable["name"] == "AETERNA_TOKEN");
        let mut environment: Vec<Value> = token.cloned().collect();
        let url = format!("http://{FULL_NAME}:{port}");
        environment.push(json!({"name": "AETERNA_SERVER", "value": url}));
        let pod = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": CLIENT},
            "spec": {
                "securityContext": spec["securityContext"],
                "imagePullSecrets": spec["imagePullSecrets"],
                "terminationGracePeriodSeconds": 1,
                "volumes": [{"name": "data", "emptyDir": {}}, {"name": "tmp", "emptyDir": {}}],
                "containers": [{
                    "name": "aeterna",
                    "image": node["image"],
                    "imagePullPolicy": node["imagePullPolicy"],
                    "securityContext": node["securityContext"],
                    "env": environment,
                    "volumeMounts": [
                        {"name": "data", "mountPath": "/data"},
                        {"name": "tmp", "mountPath": "/tmp"},
                    ],
                }],
            },
        });
        self.create("client.json", &pod)?;
        self.wait_for("condition=Ready", &format!("pod/{CLIENT}"))
    }

    /// Returns a command that runs `aeterna` in the client pod.
    pub(super) fn client(&self, arguments: &[&str]) -> Command {
        let mut command = self.kubectl(&["exec", CLIENT, "--", "aeterna"]);
        command.args(arguments);
        command
    }

    /// Adds the repositories, and waits until searches find all of them.
    pub(super) fn add_repositories(&self) -> Result<()> {
        for (path, name) in Repositories::paths().zip(Repositories::names()) {
            children::output(&mut self.client(&["repo", "add", &path, "--name", &name]))?;
        }
        eventually(|| search_completely(self))
    }

    /// Deletes a pod, and waits until it is replaced.
    pub(super) fn replace_pod(&self, number: usize) -> Result<()> {
        let name = format!("{FULL_NAME}-{number}");
        children::output(&mut self.kubectl(&["delete", "pod", &name]))?;
        eventually(|| self.get("pod", &name).map(drop))
    }

    /// Kills a Kubernetes node that hosts a search node but not the client pod. Returns its name once no searches are
    /// routed to it.
    pub(super) fn lose_node(&self, kill: &str) -> Result<String> {
        let place = |pod: &str| {
            let name = self.get("pod", pod)?["spec"]["nodeName"].as_str().map(str::to_owned);
            name.with_context(|| format!("{pod} is on no node"))
        };
        let client = place(CLIENT)?;
        let nodes: Result<Vec<String>> =
            (0..super::NODES).map(|number| place(&format!("{FULL_NAME}-{number}"))).collect();
        let node = nodes?.into_iter().find(|node| *node != client);
        let node = node.context("all pods are on one Kubernetes node, so it cannot be killed")?;
        shell(kill, &node)?;
        self.wait_for("condition=Ready=Unknown", &format!("node/{node}"))?;
        wait_for_proxies(self)?;
        Ok(node)
    }

    pub(super) fn return_node(&self, node: &str, start: &str) -> Result<()> {
        shell(start, node)?;
        self.wait_for("condition=Ready", &format!("node/{node}"))
    }

    /// Uninstalls the release. The chart keeps its volumes and its Secret.
    pub(super) fn remove(&self) -> Result<()> {
        let helm = ["uninstall", NAME, "--wait", "--namespace", &self.namespace];
        children::output(Command::new("helm").args(helm))?;
        let (pod, map) = (format!("pod/{CLIENT}"), format!("configmap/{REPOSITORIES}"));
        children::output(&mut self.kubectl(&["delete", &pod, &map])).map(drop)
    }

    fn get(&self, kind: &str, name: &str) -> Result<Value> {
        let object = children::output(&mut self.kubectl(&["get", kind, name, "--output=json"]))?;
        Ok(serde_json::from_str(&object)?)
    }

    fn wait_for(&self, what: &str, object: &str) -> Result<()> {
        let (what, timeout) =
            (format!("--for={what}"), format!("--timeout={}s", WAIT_TIMEOUT.as_secs()));
        children::output(&mut self.kubectl(&["wait", &what, &timeout, object])).map(drop)
    }
}

fn shell(command: &str, node: &str) -> Result<()> {
    children::run(Command::new("sh").args(["-c", command]).env("NODE", node))
}

/// Retries until an attempt succeeds, and returns the last error after a timeout.
pub(super) fn eventually(mut attempt: impl FnMut() -> Result<()>) -> Result<()> {
    let until = Instant::now() + WAIT_TIMEOUT;
    loop {
        match attempt() {
            Ok(()) => return Ok(()),
            Err(error) if children::interrupted().is_some() => return Err(error),
            Err(error) if Instant::now() > until => {
                return Err(error.context(format!("it still fails after {WAIT_TIMEOUT:?}")));
            }
            Err(_) => std::thread::sleep(POLL_INTERVAL),
        }
    }
}
