//! The repositories of `cluster dev --demo`: parts of this program's source, compiled in so that no network is needed.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use std::{env, fs, io};

use tokio::process::Command;

const GIT_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Sample {
    pub name: &'static str,
    /// The name and the text of each file.
    files: &'static [(&'static str, &'static str)],
}

macro_rules! samples {
    ($($name:literal in $folder:literal: $($file:literal)+;)+) => {
        &[$(Sample {
            name: concat!("demo/", $name),
            files: &[$(($file, include_str!(concat!("../../../../", $folder, "/", $file))),)+],
        },)+]
    };
}

pub(super) const SAMPLES: &[Sample] = samples![
    "access" in "access/src": "audit.rs" "token.rs";
    "codec" in "cluster/src": "codec.rs" "name.rs";
    "forges" in "repo/forge/src": "gerrit.rs" "pages.rs";
    "git" in "repo/git/src/commits": "commit_graph.rs" "commit_log.rs";
    "gossip" in "cluster/src/gossip": "discovery.rs" "transport.rs";
    "health" in "cluster/src/health": "checks.rs" "diagnosis.rs";
    "index" in "engine/index/src/segment": "contents.rs" "sieve.rs";
    "peers" in "cluster/src/peers": "calls.rs" "channel.rs";
    "placement" in "cluster/src/placement": "balance.rs" "ring.rs";
    "query" in "engine/query/src": "parse.rs" "tree.rs";
    "raft" in "cluster/src/consensus": "members.rs" "network.rs";
    "supervisor" in "cluster/src/supervisor": "drain.rs" "leader.rs";
];

impl Sample {
    /// Creates a git repository with one commit.
    pub(super) async fn write(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        for (name, text) in self.files {
            fs::write(folder.join(name), text)?;
        }
        git(folder, &["init"]).await?;
        git(folder, &["add", "."]).await?;
        git(folder, &["commit", "--message", "Add the sources"]).await
    }
}

/// Runs git without the user's configuration, which may have hooks or ask for a signature.
async fn git(folder: &Path, arguments: &[&str]) -> io::Result<()> {
    let mut git = Command::new("git");
    git.env_clear().envs(env::var_os("PATH").map(|path| ("PATH", path)));
    for setting in ["init.defaultBranch=main", "user.name=Demo", "user.email=demo@example.com"] {
        git.args(["-c", setting]);
    }
    git.env("GIT_CONFIG_NOSYSTEM", "1").args(arguments).current_dir(folder);
    let running = git.stdin(Stdio::null()).kill_on_drop(true).output();
    let output = tokio::time::timeout(GIT_TIMEOUT, running)
        .await?
        .map_err(|error| io::Error::other(format!("cannot run git: {error}; is it installed?")))?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(format!("git failed: {}", message.trim())));
    }
    Ok(())
}
