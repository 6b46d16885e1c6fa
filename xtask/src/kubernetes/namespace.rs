//! Runs kubectl and helm in one namespace.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::Value;

use crate::children;
use crate::servers::Folder;

/// Timeout for the recovery from a change, such as a rolling update in which each pod takes two minutes to stop.
const WAIT_TIMEOUT: Duration = Duration::from_secs(600);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct Namespace {
    name: String,
    folder: Folder,
}

impl Namespace {
    pub(super) fn new(name: &str) -> Result<Self> {
        Ok(Self { name: name.to_owned(), folder: Folder::new("aeterna-kubernetes-")? })
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Writes a temporary file, and returns its path.
    pub(super) fn write(&self, file: &str, contents: &str) -> Result<PathBuf> {
        let path = self.folder.join(file);
        fs::write(&path, contents)?;
        Ok(path)
    }

    pub(super) fn helm(&self, arguments: &[&str]) -> Command {
        self.command("helm", arguments)
    }

    pub(super) fn kubectl(&self, arguments: &[&str]) -> Command {
        self.command("kubectl", arguments)
    }

    fn command(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command.args(["--namespace", &self.name]).args(arguments);
        command
    }

    /// Runs kubectl, and returns its output.
    pub(super) fn output(&self, arguments: &[&str]) -> Result<String> {
        children::output(&mut self.kubectl(arguments))
    }

    /// Returns a command that runs `aeterna` in a pod.
    pub(super) fn aeterna(&self, pod: &str, arguments: &[&str]) -> Command {
        let mut command = self.kubectl(&["exec", pod, "--", "aeterna"]);
        command.args(arguments);
        command
    }

    pub(super) fn apply(&self, object: &Value) -> Result<()> {
        let path = self.write("object.json", &object.to_string())?;
        children::output(self.kubectl(&["apply", "--filename"]).arg(path)).map(drop)
    }

    /// Returns the objects of a YAML file, without creating them.
    pub(super) fn read(&self, file: &Path) -> Result<Vec<Value>> {
        let words = ["create", "--dry-run=client", "--output=json", "--filename"];
        let objects = children::output(self.kubectl(&words).arg(file))?;
        let objects = serde_json::Deserializer::from_str(&objects).into_iter::<Value>();
        Ok(objects.collect::<serde_json::Result<_>>()?)
    }

    /// Returns an object by its name, or a list for an option such as `--selector=…`.
    pub(super) fn get(&self, kind: &str, name: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.output(&["get", kind, name, "--output=json"])?)?)
    }

    pub(super) fn wait_for(&self, condition: &str, object: &str) -> Result<()> {
        self.output(&["wait", &format!("--for={condition}"), &timeout(), object]).map(drop)
    }

    /// Waits until all pods of a StatefulSet are up to date and ready.
    pub(super) fn wait_for_rollout(&self, set: &str) -> Result<()> {
        self.output(&["rollout", "status", &format!("statefulset/{set}"), &timeout()]).map(drop)
    }
}

fn timeout() -> String {
    format!("--timeout={}s", WAIT_TIMEOUT.as_secs())
}

/// Returns the elements of a JSON array, or none for another value.
pub(super) fn elements(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

pub(super) fn shell(command: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", command]);
    shell
}

/// Retries until an attempt succeeds, and returns the last error after a timeout.
pub(super) fn eventually<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let until = Instant::now() + WAIT_TIMEOUT;
    loop {
        match attempt() {
            Ok(value) => return Ok(value),
            Err(error) if children::interrupted().is_some() => return Err(error),
            Err(error) if Instant::now() > until => {
                return Err(error.context(format!("it still fails after {WAIT_TIMEOUT:?}")));
            }
            Err(_) => std::thread::sleep(POLL_INTERVAL),
        }
    }
}
