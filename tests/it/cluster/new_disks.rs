//! Tests of a recovery through a running node, when all nodes have new disks.

use aeterna_testkit::cluster::storage_settings;

use super::{SOON, found, repositories};
use crate::harness::{Cluster, Ran, run};

const SHARDS: &str = "cluster.shards=3";
const QUERY: &str = "haystack count:all";

fn recover(cluster: &Cluster, node: usize, flags: &[&str]) -> Ran {
    cluster.cli(node, &[&["cluster", "recover", "--yes"], flags].concat())
}

fn replace_disk(cluster: &mut Cluster, node: usize) {
    cluster.kill(node);
    std::fs::remove_dir_all(cluster.data(node)).unwrap();
}

#[test]
fn one_command_recovers_a_cluster_whose_nodes_run_with_new_disks() {
    let mut cluster = Cluster::start(3, &[SOON, SHARDS]);
    cluster.settled(0, 3);
    let gits = repositories(2);
    cluster.add(0, &gits[0].url());
    cluster.wait_for_backups(1);
    let voters = |status: &serde_json::Value| status["raft"]["voters"].as_array().unwrap().len();
    cluster.wait_for(0, "of three voters", |status| voters(status) == 3);
    let lost = ["--lost", "node-1", "--lost", "node-2", "--lost", "node-3"];

    // As long as one voter has its disk, the recovery begins there.
    (1..3).for_each(|node| replace_disk(&mut cluster, node));
    cluster.wait_for(0, "without a leader", |status| status["raft"]["leader"].is_null());
    (1..3).for_each(|node| cluster.start_again(node));
    cluster.wait_until("sent to the voter", || {
        let refused = recover(&cluster, 1, &[&lost[..], &["--dry-run"]].concat());
        refused.code == 2 && refused.stderr.contains("send the command to node-1")
    });
    replace_disk(&mut cluster, 0);
    cluster.start_again(0);
    let locked = run(&mut cluster.command_of(0, &["cluster", "recover", "--yes"]));
    assert_eq!(locked.code, 2, "{locked:?}");
    assert!(locked.stderr.contains("`aeterna cluster recover --lost node-1`"), "{locked:?}");

    // A second node gets the command too, and starts after the first has recovered the group.
    for node in [0, 1] {
        cluster.wait_until("accepted", || recover(&cluster, node, &lost).code == 0);
        cluster.ended(node);
    }
    cluster.start_again(0);
    assert!(cluster.log(0).contains("the Raft group was recovered"), "{}", cluster.log(0));
    cluster.start_again(1);
    assert!(cluster.log(1).contains("has already recovered the group"), "{}", cluster.log(1));

    // The third node joins without a restart.
    cluster.all_settled();
    let status = cluster.wait_for(2, "of three voters", |status| voters(status) == 3);
    assert_eq!(status["mapVersion"].as_u64().unwrap() >> 32, 1, "{status}");
    let again = recover(&cluster, 2, &lost);
    assert_eq!(again.code, 2, "{again:?}");
    cluster.add(2, &gits[1].url());
    cluster.wait_until("complete", || cluster.search(2, QUERY, "").json()["complete"] == true);
    assert_eq!(found(&cluster.search(2, QUERY, "").json()).len(), 2);
}

#[test]
fn a_running_node_of_a_copy_does_not_recover_on_the_database_of_its_original() {
    let folder = tempfile::tempdir().unwrap();
    let [path, copied] = ["original", "copy"].map(|name| folder.path().join(name));
    let original = Cluster::start_in(path.clone(), 1, &[SHARDS]);
    original.settled(0, 1);
    let [_, _, database] = &storage_settings(&path)[..] else { panic!("three settings") };
    // The copy has its own key, network and bucket. Its node has the name of the original's.
    let mut copy = Cluster::prepare(copied.clone(), 1, &[SHARDS, database]);
    std::fs::create_dir_all(copied.join("cold")).unwrap();
    std::fs::copy(path.join("cold/cluster.json"), copied.join("cold/cluster.json")).unwrap();
    copy.start_all();

    let accepted = recover(&copy, 0, &["--lost", "node-1"]);
    assert_eq!(accepted.code, 0, "{accepted:?}");
    copy.ended(0);
    copy.start_again(0);
    assert!(copy.log(0).contains("(node-1) use this database"), "{}", copy.log(0));
    assert!(!copied.join("cold/recoveries").exists());
    original.settled(0, 1);
}
