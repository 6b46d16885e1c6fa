//! Tests of nodes that share a machine.

use serde_json::Value;

use crate::harness::Cluster;

const CRITICAL: &str =
    r#"code_search_cluster_critical_machine{machine="worker-a",loss="majority"}"#;

fn start_on(cluster: &mut Cluster, node: usize, machine: &str) {
    cluster.environment = vec![("AETERNA_CLUSTER_MACHINE".to_owned(), machine.to_owned())];
    cluster.begin_again(node, "127.0.0.1:0");
}

#[test]
fn copies_avoid_a_shared_machine_and_the_status_names_it() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::prepare(folder.path().to_owned(), 3, &["cluster.replicas=2"]);
    for (node, machine) in ["worker-a", "worker-a", "worker-b"].into_iter().enumerate() {
        start_on(&mut cluster, node, machine);
    }
    (0..3).for_each(|node| cluster.opened(node));
    let status = cluster.wait_for(2, "a copy of each shard on worker-b", |status| {
        let shards = |key: &str| status["nodes"][2][key].as_u64().unwrap_or(0);
        let warns = |reason: &Value| reason.to_string().contains("worker-a runs 2 of 3 voters");
        shards("shardsOwned") + shards("shardsReplicated") == 12
            && matches!(&status["reasons"].as_array().unwrap()[..], [reason] if warns(reason))
    });
    assert_eq!(status["status"], "yellow", "{status}");
    assert_eq!(cluster.metric(2, CRITICAL), Some(1.0));

    cluster.kill(1);
    start_on(&mut cluster, 1, "worker-c");
    cluster.opened(1);
    cluster.wait_for(2, "green", |status| status["status"] == "green");
    assert_eq!(cluster.metric(2, CRITICAL), None);
}
