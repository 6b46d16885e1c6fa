//! Takes the forge away, and checks that a repository survives its owner without it.

use std::time::Duration;

use aeterna_xtask::http::escape;
use aeterna_xtask::workload::Kind;
use anyhow::{Context, Result, ensure};

use crate::history::{Answer, Call};
use crate::patient::Patient;
use crate::remotes::Remote;
use crate::testbed::Testbed;

const CLIENT: &str = "forge";
/// Time limit for indexing the repository, and again for answering without the forge.
const PATIENCE: Duration = Duration::from_secs(90);

/// Adds a repository and pushes to it. As soon as the push is reported as indexed, the forge goes away and `destroy` is
/// called with the repository's owner. `recover` runs beside requests of every kind, and the forge returns when they have
/// been answered.
pub(super) fn without_forge<T>(
    testbed: &Testbed,
    destroy: impl FnOnce(usize) -> Result<T>,
    recover: impl FnOnce(&T) -> Result<()>,
) -> Result<T> {
    let name = format!("chaos/{CLIENT}-{}", testbed.survivors.lock().len() + 1);
    let remote = indexed_repository(testbed, &name)?;
    let owner = owner_of(testbed, &name).with_context(|| format!("{name} has no owner"))?;
    testbed.forge.set_away(true);
    let destroyed = destroy(owner)?;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            read_everything(testbed, &remote);
            testbed.forge.set_away(false);
        });
        recover(&destroyed)
    })?;
    testbed.survivors.lock().push(remote);
    Ok(destroyed)
}

fn read_everything(testbed: &Testbed, remote: &Remote) {
    let mut client = Patient::new(testbed, CLIENT, PATIENCE);
    for kind in Kind::ALL {
        if let Some(answer) = client.read(remote, kind) {
            let (kind, name) = (kind.name(), remote.name());
            testbed.history.wrong(format!("without the forge, {kind} of {name} stays {answer:?}"));
        }
    }
}

fn indexed_repository(testbed: &Testbed, name: &str) -> Result<Remote> {
    let mut client = Patient::new(testbed, CLIENT, PATIENCE);
    let mut remote = Remote::new(testbed, name, Vec::new())?;
    for call in [Call::Add(remote.name()), Call::Sync(remote.name())] {
        remote.push(testbed)?;
        let answer = client.repeat(&call, &remote.repository.url, |one| *one == Answer::Accepted);
        ensure!(answer == Answer::Accepted, "{call:?} is answered with {answer:?}");
        remote.promise();
        ensure!(client.wait_until_indexed(&remote), "{name} is not indexed after {PATIENCE:?}");
    }
    Ok(remote)
}

fn owner_of(testbed: &Testbed, name: &str) -> Option<usize> {
    testbed.nodes.iter().find_map(|node| {
        let shard =
            node.get(&format!("/api/v1/repos/{}", escape(name)))?.json()["shard"].as_u64()?;
        let map = node.get("/api/v1/cluster/shards")?.json();
        testbed.index_of(map["shards"][usize::try_from(shard).ok()?]["owner"].as_str()?)
    })
}
