//! Adds the repository that a fault is aimed at, and finds the nodes that hold it.

use std::sync::atomic::Ordering;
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
const PROBE_PREFIX: &str = "chaos/probe-";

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
        push(testbed, &mut client, &mut remote, &call)?;
    }
    Ok(remote)
}

/// Pushes, sends `call` until it is accepted, and waits until the push is reported as indexed.
pub(super) fn push(
    testbed: &Testbed,
    client: &mut Patient<'_>,
    remote: &mut Remote,
    call: &Call,
) -> Result<()> {
    remote.push(testbed)?;
    let answer = client.repeat(call, &remote.repository.url, |one| *one == Answer::Accepted);
    ensure!(answer == Answer::Accepted, "{call:?} is answered with {answer:?}");
    remote.promise();
    ensure!(
        client.wait_until_indexed(remote),
        "{} is not indexed after {PATIENCE:?}",
        remote.name()
    );
    Ok(())
}

/// Lends at least `count` small repositories to a fault, and adds those that earlier faults have not. The readers ask for
/// them too. The writers wait meanwhile, because their additions and pushes make answers incomplete without any fault.
pub(super) fn with_probes<T>(
    testbed: &Testbed,
    count: usize,
    work: impl FnOnce(&mut Vec<Remote>) -> Result<T>,
) -> Result<T> {
    testbed.writers_wait.store(true, Ordering::Release);
    let is_probe = |remote: &mut Remote| remote.name().starts_with(PROBE_PREFIX);
    let mut probes = Vec::from_iter(testbed.survivors.lock().extract_if(.., is_probe));
    while probes.len() < count {
        add_probe(testbed, &mut Patient::new(testbed, "probe", PATIENCE), &mut probes)?;
    }
    let result = work(&mut probes);
    testbed.survivors.lock().append(&mut probes);
    testbed.writers_wait.store(false, Ordering::Release);
    result
}

pub(super) fn add_probe(
    testbed: &Testbed,
    client: &mut Patient<'_>,
    probes: &mut Vec<Remote>,
) -> Result<()> {
    let name = format!("{PROBE_PREFIX}{}", probes.len() + 1);
    let mut remote = Remote::new(testbed, &name, Vec::new())?;
    push(testbed, client, &mut remote, &Call::Add(name.clone()))?;
    testbed.indexed.lock().insert(name, remote.repository.commits.clone());
    probes.push(remote);
    Ok(())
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
