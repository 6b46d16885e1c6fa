//! Tests of several nodes that stop together, as when a StatefulSet is scaled down.

use serde_json::Value;

use super::SOON;
use crate::harness::Cluster;

fn voters(status: &Value) -> Vec<String> {
    let voters = status["raft"]["voters"].as_array().unwrap().iter();
    voters.map(|name| name.as_str().unwrap().to_owned()).collect()
}

/// Stops several nodes at once. The remaining nodes need a leader to remove them from the Raft group.
fn leave(cluster: &mut Cluster, leaving: &[usize], witness: usize) {
    leaving.iter().for_each(|node| cluster.signal(*node, "-TERM"));
    for node in leaving {
        assert_eq!(cluster.ended(*node), "exit status: 0", "{}", cluster.log(*node));
    }
    cluster.wait_for(witness, "without those that left", |status| {
        let served = status["unhealthyShards"].as_array().unwrap().is_empty();
        let leader = status["raft"]["leader"].as_str();
        let is_gone = |name: &str| leaving.iter().any(|node| cluster.nodes[*node].name == name);
        served && leader.is_some_and(|leader| !is_gone(leader))
    });
    for node in leaving {
        super::wait_until_gone(cluster, witness, *node);
        let removed = cluster.cli(witness, &["node", "remove", &cluster.nodes[*node].name]);
        assert_eq!(removed.code, 0, "{removed:?}\n{:#}", cluster.status(witness));
    }
}

#[test]
fn five_nodes_become_three_and_one_though_voters_stop_in_the_same_moment() {
    let mut cluster = Cluster::start(5, &[SOON]);
    cluster.settled(0, 5);
    let status = cluster.wait_for(0, "of three voters", |status| voters(status).len() == 3);
    let (voting, others): (Vec<usize>, Vec<usize>) =
        (0..5).partition(|node| voters(&status).contains(&cluster.nodes[*node].name));
    // Stops two of three voters, and then two of the remaining ones.
    leave(&mut cluster, &voting[..2], voting[2]);
    let status = cluster.wait_for(voting[2], "of three voters", |status| voters(status).len() == 3);
    assert!(others.iter().all(|node| voters(&status).contains(&cluster.nodes[*node].name)));
    leave(&mut cluster, &[voting[2], others[0]], others[1]);

    for node in [voting[0], voting[1], voting[2], others[0]] {
        cluster.start_again(node);
    }
    cluster.settled(others[1], 5);
    cluster.wait_for(others[1], "of three voters", |status| voters(status).len() == 3);
}
