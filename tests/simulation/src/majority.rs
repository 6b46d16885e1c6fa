//! Kills a majority of the voters, and checks that the other nodes answer reads until these return.

use std::collections::BTreeSet;
use std::time::Duration;

use aeterna_testkit::Random;

use crate::cluster::Cluster;
use crate::machine::cloned;
use crate::node::HEARTBEAT_TIMEOUT;
use crate::run::{FOREVER, heal, healthy_voters, return_all};
use crate::scenarios::{pass, wait_until};

/// The survivors must answer this soon after the kill.
const READ_TIMEOUT: Duration = HEARTBEAT_TIMEOUT.saturating_add(Duration::from_secs(15));
const MIN_OUTAGE: Duration = HEARTBEAT_TIMEOUT.saturating_mul(3);
/// Time for the last requests of killed nodes to arrive.
const IN_FLIGHT: Duration = Duration::from_secs(1);

/// Kills two or all three voters while documents are added. They return with their disks.
pub(crate) fn kill_majority(cluster: &mut Cluster, rng: &mut Random) -> anyhow::Result<()> {
    let Some((leader, (one, other))) = healthy_voters(cluster) else { return Ok(()) };
    let mut victims = vec![leader, one, other];
    rng.shuffle(&mut victims);
    if cluster.slots.len() == victims.len() || rng.permille(500) {
        victims.pop();
    }
    let adding = cluster.use_everything(victims[0]);
    pass(cluster, rng.millis(0, 1_500))?;
    cluster.checker.log(|| format!("the voters {victims:?} are killed, and {leader} has led"));
    for victim in &victims {
        cluster.crash(*victim, FOREVER, false)?;
    }
    let killed_at = cluster.now;
    pass(cluster, IN_FLIGHT)?;
    let not_uploaded = cluster.not_uploaded();
    expect_reads(cluster, &not_uploaded, killed_at + READ_TIMEOUT)?;
    let rest = (killed_at + MIN_OUTAGE).saturating_sub(cluster.now) + rng.millis(0, 4_000);
    pass(cluster, rest)?;
    let deadline = cluster.now + HEARTBEAT_TIMEOUT;
    expect_reads(cluster, &not_uploaded, deadline)?;
    return_all(cluster);
    wait_until(cluster, "after the voters have returned", |_| cloned(&adding))?;
    heal(cluster)
}

/// Checks that every running node answers for every shard in time. Only the answers for `not_uploaded` may be incomplete.
fn expect_reads(
    cluster: &mut Cluster,
    not_uploaded: &BTreeSet<u32>,
    deadline: Duration,
) -> anyhow::Result<()> {
    let unread = cluster.read_through_survivors(not_uploaded);
    wait_until(cluster, "without a majority", |cluster| {
        (cluster.now < deadline && !unread.lock().is_empty()).then(String::new)
    })?;
    if let Some((node, shard)) = cloned(&unread).pop_first() {
        let what = format!("without a majority, node {node} cannot read all of shard {shard}");
        cluster.checker.fail(what);
    }
    Ok(())
}
