//! Breaks a part of one node, or the same part of all, and checks the cluster while that lasts.

use std::time::Duration;

use aeterna_testkit::Random;

use crate::calls::number_of;
use crate::cluster::Cluster;
use crate::machine::cloned;
use crate::network::host_name;
use crate::node::HEARTBEAT_TIMEOUT;
use crate::scenarios::{pass, wait_until};

/// After an outage of most nodes, none is declared impaired for this long.
const COMMON_RECOVERY: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug)]
enum Part {
    IncomingCalls,
    OutgoingCalls,
    CallsOfOneNode,
    IncomingPackets,
    OutgoingPackets,
    Database,
    ColdStorage,
    Disk,
}

impl Part {
    const CONNECTIONS: [Self; 7] = [
        Self::IncomingCalls,
        Self::OutgoingCalls,
        Self::CallsOfOneNode,
        Self::IncomingPackets,
        Self::OutgoingPackets,
        Self::Database,
        Self::ColdStorage,
    ];

    fn set_broken(self, cluster: &mut Cluster, node: usize, is_broken: bool) {
        let nodes = cluster.slots.len();
        match self {
            Self::IncomingCalls => cluster.block_calls(None, Some(node), is_broken),
            Self::OutgoingCalls => cluster.block_calls(Some(node), None, is_broken),
            Self::CallsOfOneNode => {
                cluster.block_calls(Some((node + 1) % nodes), Some(node), is_broken)
            }
            Self::IncomingPackets | Self::OutgoingPackets => {
                for other in (0..nodes).filter(|other| *other != node) {
                    let ends = if matches!(self, Self::IncomingPackets) {
                        [other, node]
                    } else {
                        [node, other]
                    };
                    let [from, to] = ends.map(host_name);
                    if is_broken {
                        cluster.network().partition_oneway(from, to);
                    } else {
                        cluster.network().repair_oneway(from, to);
                    }
                }
            }
            Self::Database => cluster.database.set_cut(node, is_broken),
            Self::ColdStorage => cluster.store.set_cut(node, is_broken),
            Self::Disk => cluster.slots[node].machine.latency.set_hung(is_broken),
        }
    }
}

pub(crate) fn impair(cluster: &mut Cluster, rng: &mut Random) -> anyhow::Result<()> {
    wait_until(cluster, "after the start", Cluster::not_green)?;
    // The first rebalancing.
    pass(cluster, HEARTBEAT_TIMEOUT)?;
    if rng.permille(200) {
        let parts = [Part::IncomingCalls, Part::Database, Part::ColdStorage];
        return impair_all(cluster, parts[rng.index(parts.len())]);
    }
    let owners = owners(cluster);
    let leader = leader(cluster).filter(|leader| owners.contains(leader) && rng.permille(500));
    let Some(node) = leader.or(owners.first().copied()) else { return Ok(()) };
    impair_one(cluster, Part::CONNECTIONS[rng.index(Part::CONNECTIONS.len())], node)
}

/// Makes every access to one node's Raft log wait.
pub(crate) fn hang_disk(cluster: &mut Cluster, rng: &mut Random) -> anyhow::Result<()> {
    pass(cluster, COMMON_RECOVERY)?;
    let any = rng.index(cluster.slots.len());
    let node = match leader(cluster) {
        Some(leader) if rng.permille(500) => leader,
        _ => any,
    };
    impair_one(cluster, Part::Disk, node)
}

fn impair_one(cluster: &mut Cluster, part: Part, node: usize) -> anyhow::Result<()> {
    let when = format!("without the {part:?} of node {node}");
    cluster.checker.log(|| when.clone());
    part.set_broken(cluster, node, true);
    // An idle node would not miss cold storage.
    let early = cluster.use_everything(node);
    pass(cluster, HEARTBEAT_TIMEOUT * 3)?;
    if owners(cluster).contains(&node) {
        cluster.checker.fail(format!("three heartbeat timeouts {when}: it owns shards"));
    }
    let late = cluster.use_everything(node);
    wait_until(cluster, &when, |cluster| {
        let lacks_leader = leader(cluster).is_none_or(|leader| leader == node);
        let lacks_leader = lacks_leader.then(|| "no other node leads".to_owned());
        cloned(&early).or(cloned(&late)).or(lacks_leader)
    })?;
    part.set_broken(cluster, node, false);
    Ok(())
}

fn impair_all(cluster: &mut Cluster, part: Part) -> anyhow::Result<()> {
    cluster.checker.log(|| format!("without the {part:?} of all nodes"));
    let before = owners(cluster);
    for (is_broken, timeouts) in [(true, 3), (false, 1)] {
        (0..cluster.slots.len()).for_each(|node| part.set_broken(cluster, node, is_broken));
        pass(cluster, HEARTBEAT_TIMEOUT * timeouts)?;
        let nodes = cluster.running_nodes();
        let impaired =
            Vec::from_iter(nodes.iter().flat_map(|(_, node)| node.supervisor.impaired()));
        let after = owners(cluster);
        if !impaired.is_empty() || after != before {
            cluster.checker.fail(format!(
                "all nodes lost their {part:?}: the owners {before:?} became {after:?}, and {impaired:?} are impaired"
            ));
        }
    }
    Ok(())
}

fn owners(cluster: &Cluster) -> Vec<usize> {
    let map = cluster.newest_map();
    let shards = map.iter().flat_map(|map| map.shards());
    shards.filter_map(|shard| shard.owner.as_ref()).map(number_of).collect()
}

fn leader(cluster: &Cluster) -> Option<usize> {
    let nodes = cluster.running_nodes().into_iter();
    let statuses = nodes.map(|(number, node)| (number, node.consensus.status()));
    let leaders = statuses.filter(|(_, status)| status.is_leader());
    leaders.max_by_key(|(_, status)| (status.term, status.raft_id)).map(|(number, _)| number)
}
