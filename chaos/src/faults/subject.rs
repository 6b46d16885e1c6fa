//! Adds the repository that a fault is aimed at, and finds the nodes that hold it.

use std::time::Duration;

use aeterna_xtask::http::escape;
use anyhow::{Context, Result, ensure};

use crate::history::{Answer, Call};
use crate::node::Node;
use crate::patient::Patient;
use crate::remotes::Remote;
use crate::testbed::Testbed;

/// Time limit for indexing the repository, and again for answers about it.
pub(super) const PATIENCE: Duration = Duration::from_secs(90);

pub(super) struct Placement {
    pub(super) shard: u64,
    pub(super) owner: usize,
    pub(super) replicas: Vec<usize>,
}

/// Adds a repository, pushes to it, and returns as soon as the push is reported as indexed.
pub(super) fn add(
    testbed: &Testbed,
    client: &str,
    name: &str,
    ballast: Vec<(String, String)>,
) -> Result<Remote> {
    let mut client = Patient::new(testbed, client, PATIENCE);
    let mut remote = Remote::new(testbed, name, ballast)?;
    for call in [Call::Add(remote.name()), Call::Sync(remote.name())] {
        remote.push(testbed)?;
        let answer = client.repeat(&call, &remote.repository.url, |one| *one == Answer::Accepted);
        ensure!(answer == Answer::Accepted, "{call:?} is answered with {answer:?}");
        remote.promise();
        ensure!(client.wait_until_indexed(&remote), "{name} is not indexed after {PATIENCE:?}");
    }
    Ok(remote)
}

pub(super) fn placement(testbed: &Testbed, name: &str) -> Result<Placement> {
    let according_to = |node: &Node| {
        let shard =
            node.get(&format!("/api/v1/repos/{}", escape(name)))?.json()["shard"].as_u64()?;
        let map = node.get("/api/v1/cluster/shards")?.json();
        let entry = &map["shards"][usize::try_from(shard).ok()?];
        let owner = testbed.index_of(entry["owner"].as_str()?)?;
        let replicas = entry["replicas"].as_array().into_iter().flatten();
        let replicas = replicas.filter_map(|name| testbed.index_of(name.as_str()?)).collect();
        Some(Placement { shard, owner, replicas })
    };
    testbed.nodes.iter().find_map(according_to).with_context(|| format!("{name} has no owner"))
}
