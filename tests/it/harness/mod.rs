//! Test harness: the built binary, the servers that it runs, fake services and git repositories.

mod api_host;
mod catalog;
mod cluster;
mod collector;
mod evidence;
mod extra_node;
mod git;
mod git_host;
mod http;
mod receivers;
mod redis;
mod remote;
mod server;
mod servers;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

pub(crate) use api_host::ApiHost;
pub(crate) use cluster::{Cluster, comparable_answer};
pub(crate) use collector::{Collector, Span};
pub(crate) use extra_node::ExtraNode;
pub(crate) use git::Git;
pub(crate) use git_host::{GitHost, SshHost};
pub(crate) use http::{Reply, Request, connection, escape, request_without_end};
pub(crate) use receivers::{MailServer, Posted, WebhookReceiver, python};
pub(crate) use redis::{Redis, RedisCluster};
pub(crate) use remote::Remote;
pub(crate) use server::{SETTLED, Server, ServerOptions, wait_until_whole};
pub(crate) use servers::{AWS, Database, POSTGRES, S3, TcpProxy, VAULT, free_address, server};

/// Returns the path of the binary: `AETERNA_BIN`, or the one that `cargo build` puts beside the tests.
pub(crate) fn binary() -> PathBuf {
    let path = std::env::var_os("AETERNA_BIN").map_or_else(
        || {
            let tests = std::env::current_exe().expect("path of the tests");
            let profile = tests.parent().and_then(Path::parent).expect("folder of the profile");
            profile.join(format!("aeterna{}", std::env::consts::EXE_SUFFIX))
        },
        PathBuf::from,
    );
    assert!(
        path.is_file(),
        "{} does not exist: run `cargo build -p aeterna-node` first, or set AETERNA_BIN",
        path.display()
    );
    path
}

/// Returns a command for the binary that ignores the user's configuration.
pub(crate) fn aeterna(arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    isolate(&mut command);
    command.args(arguments).stdin(Stdio::null());
    command
}

/// Many tests delete a repository's folder once it is indexed. A poll would then make their answers incomplete at a random time.
const NEVER_STALE: (&str, &str) = ("AETERNA_SEARCH_STALE_AFTER_SECONDS", "0");

/// Removes the user's settings: variables and files in the home folder.
fn isolate(command: &mut Command) {
    let ours = |name: &str| {
        name.starts_with("AETERNA_")
            || name.starts_with("XDG_")
            || name.starts_with("OTEL_")
            || name.to_ascii_lowercase().ends_with("_proxy")
            || ["DATABASE_URL", "REDIS_URL", "CODE_SEARCH_BASE_PATH", "SHARD_ID", "NO_COLOR"]
                .contains(&name)
    };
    for (name, _) in std::env::vars_os() {
        if name.to_str().is_some_and(ours) {
            command.env_remove(name);
        }
    }
    let nowhere = std::env::temp_dir().join("aeterna-tests-no-such-folder");
    command.env("HOME", &nowhere).env("XDG_CONFIG_HOME", &nowhere).env("XDG_DATA_HOME", nowhere);
}

#[derive(Debug)]
pub(crate) struct Ran {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

pub(crate) fn run(command: &mut Command) -> Ran {
    let Output { status, stdout, stderr } = command.output().expect("the binary runs");
    let code = status.code().unwrap_or(-1);
    let arguments = Vec::from_iter(command.get_args().map(OsStr::to_string_lossy));
    evidence::record_answer(&arguments.join(" "), code, &[&stdout, &stderr]);
    Ran {
        code,
        stdout: String::from_utf8_lossy(&stdout).into_owned(),
        stderr: String::from_utf8_lossy(&stderr).into_owned(),
    }
}

/// Returns a folder on the disk of the build, of which more than 1 % is in use. The usual temporary folder may be in
/// memory, and nearly empty.
pub(crate) fn folder_on_used_disk() -> tempfile::TempDir {
    std::fs::create_dir_all(env!("CARGO_TARGET_TMPDIR")).unwrap();
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap()
}

/// Returns all files below a folder that contain the text.
pub(crate) fn files_with(folder: &Path, text: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).into_iter().flatten().flatten() {
            let path = entry.path();
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                folders.push(path);
            } else if std::fs::read(&path).is_ok_and(|bytes| {
                bytes.windows(text.len()).any(|window| window == text.as_bytes())
            }) {
                found.push(path);
            }
        }
    }
    found
}

/// Sleeps between two looks at a condition, for longer as the wait goes on. Each look takes processor time from the
/// servers that are awaited.
pub(crate) fn back_off(waiting_since: Instant) {
    let pause = waiting_since.elapsed() / 5;
    std::thread::sleep(pause.clamp(Duration::from_millis(20), Duration::from_millis(250)));
}

/// Sends a signal such as `-TERM` to a process of the tests. After `-STOP`, waits until the process has stopped.
pub(crate) fn send_signal(pid: impl Into<u64>, signal: &str) {
    let pid = pid.into();
    // Minimal systems only have the shell's built-in `kill`.
    let sent = Command::new("sh").args(["-c", &format!("kill {signal} {pid}")]).status().unwrap();
    assert!(sent.success());
    // Linux gives the signal to one thread. Until that thread gets a processor, the others still answer requests.
    let begun = Instant::now();
    while signal == "-STOP" && has_unstopped_thread(pid) {
        assert!(begun.elapsed() < SETTLED, "process {pid} has not stopped");
        back_off(begun);
    }
}

/// Returns false on systems without `/proc`.
fn has_unstopped_thread(pid: u64) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task"));
    threads.into_iter().flatten().flatten().any(|thread| {
        let status = std::fs::read_to_string(thread.path().join("status")).unwrap_or_default();
        let state = status.lines().find_map(|line| line.strip_prefix("State:"));
        state.is_some_and(|state| state.trim_start().starts_with(['R', 'S', 'D']))
    })
}
