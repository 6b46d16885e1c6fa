//! Tests of nodes that rejoin a cluster with an outdated or empty disk, and of two nodes with the same name.

use std::time::Duration;

use serde_json::{Value, json};

use super::empty_shards::add_apart;
use super::{PATIENT_PEERS, SOON, found, give, repositories};
use crate::harness::{Cluster, ExtraNode, Request, comparable_answer, run};

const QUERY: &str = "(needle_0 OR changed_meanwhile) count:all";

/// A node waits only two seconds for gossip. If a busy machine has let these pass, its readiness promises no routes,
/// so the test waits for them.
fn restart_until_ready(cluster: &mut Cluster, node: usize) {
    let timeouts =
        |cluster: &Cluster| cluster.log(node).matches("stopped waiting for gossip").count();
    let before = timeouts(cluster);
    cluster.start_again(node);
    cluster.wait_until("ready", || cluster.get(node, "/readyz").status == 200);
    if timeouts(cluster) > before {
        cluster.all_settled();
    }
}

#[test]
fn a_node_comes_back_with_its_old_disk_and_then_with_an_empty_one() {
    let repositories = repositories(2);
    let mut cluster = Cluster::start(3, &[SOON, "rebalance.auto=false"]);
    cluster.settled(0, 3);
    for git in &repositories {
        cluster.add(0, &git.url());
    }
    let gone = cluster.owner_of(0, "owner/repository0");
    let via = (gone + 1) % 3;
    let shard = cluster.get(via, "/api/v1/repos/owner%2Frepository0").json()["shard"].to_string();
    cluster.kill(gone);
    cluster.settled(via, 2);
    repositories[0].write("src/lib.rs", b"fn changed_meanwhile() {} // haystack\n");
    repositories[0].commit("second");
    let synced = cluster.cli(via, &["repo", "sync", "owner/repository0", "--wait"]);
    assert_eq!(synced.code, 0, "{synced:?}");
    cluster.uploaded(via);
    let answer = cluster.search(via, QUERY, "").json();
    assert_eq!(answer["complete"], true, "{answer}");

    for disk in ["old", "empty"] {
        if disk == "empty" {
            cluster.kill(gone);
            cluster.settled(via, 2);
            std::fs::remove_dir_all(cluster.data(gone)).unwrap();
        }
        cluster.start_again(gone);
        if disk == "empty" {
            // The node was a voter before it lost its disk, and becomes a voter again with the new disk.
            cluster.wait_for(via, "missed", |status| {
                status["status"] == "yellow"
                    && status["raft"]["lostVoters"] == json!([cluster.nodes[gone].name])
                    && status["reasons"].to_string().contains("Raft voter has lost its disk")
            });
            cluster.wait_for(via, "replaced", |status| {
                status["raft"]["lostVoters"] == json!([])
                    && status["raft"]["voters"].as_array().unwrap().len() == 3
            });
        }
        cluster.settled(gone, 3);
        let status = cluster.status(gone);
        assert_eq!(status["nodes"][gone]["shardsOwned"], 0, "it took something: {status}");
        let on_node = cluster.search(gone, QUERY, "").json();
        assert_eq!(found(&on_node), found(&answer), "with its {disk} disk");

        // The node serves the current state of a shard that it receives, even if its disk has an older one.
        let name = cluster.nodes[gone].name.clone();
        let moved = cluster.cli(via, &["code-search", "shard", "move", &shard, &name]);
        assert_eq!(moved.code, 0, "{moved:?}");
        cluster.wait_for(via, "moved", |status| {
            status["moves"].as_array().unwrap().is_empty()
                && status["unhealthyShards"].as_array().unwrap().is_empty()
                && status["nodes"][gone]["shardsServing"] == 1
        });
        let on_node = cluster.search(via, QUERY, "").json();
        assert_eq!(found(&on_node), found(&answer), "with its {disk} disk");
    }
}

#[test]
fn all_nodes_have_their_share_of_shards_after_a_rolling_restart() {
    let repositories = repositories(4);
    let mut cluster = Cluster::start(3, &[SOON, PATIENT_PEERS, "cluster.replicas=2"]);
    cluster.settled(0, 3);
    for git in &repositories {
        cluster.add(0, &git.url());
    }
    cluster.copied(12);
    let wanted = found(&cluster.search(0, QUERY, "").json());
    for node in [2, 1, 0] {
        cluster.signal(node, "-TERM");
        assert_eq!(cluster.ended(node), "exit status: 0");
        restart_until_ready(&mut cluster, node);
    }
    let owned = |status: &Value| -> Vec<u64> {
        let nodes = status["nodes"].as_array().unwrap().iter();
        nodes.map(|node| node["shardsOwned"].as_u64().unwrap()).collect()
    };
    // No restart has waited for green. Searches stay complete while the shards go back.
    cluster.wait_for(1, "balanced", |status| {
        for node in 0..3 {
            let answer = comparable_answer(&cluster.search(node, QUERY, "").json());
            assert_eq!(found(&answer), wanted);
        }
        owned(status).iter().all(|owned| (3..=5).contains(owned))
    });
}

#[test]
fn a_restarted_node_is_ready_once_it_can_route_searches() {
    let repositories = repositories(6);
    let mut cluster = Cluster::start(3, &[SOON, PATIENT_PEERS, "cluster.replicas=2"]);
    cluster.settled(0, 3);
    for git in &repositories {
        cluster.add(0, &git.url());
    }
    cluster.copied(12);
    let wanted = found(&cluster.search(0, QUERY, "").json());
    cluster.kill(1);
    cluster.wait_for(0, "taken over", |status| status["nodes"][1]["shardsOwned"] == 0);
    // The disk has an outdated shard map, in which this node owns most shards.
    restart_until_ready(&mut cluster, 1);
    let answer = comparable_answer(&cluster.search(1, QUERY, "").json());
    assert_eq!(found(&answer), wanted);
}

/// Kubernetes starts each pod of a StatefulSet only after the previous one is ready.
#[test]
fn a_node_that_does_not_vote_is_ready_before_the_others_are_there() {
    let repositories = repositories(6);
    let mut cluster = Cluster::start(2, &["cluster.heartbeat_timeout_seconds=120"]);
    cluster.settled(0, 2);
    let status = cluster.settled(1, 2);
    for git in &repositories {
        cluster.add(0, &git.url());
    }
    let voter = usize::from(status["raft"]["voters"].to_string().contains("node-2"));
    let alone = 1 - voter;
    let owns = |number: &usize| cluster.owner_of(0, &format!("owner/repository{number}")) == alone;
    let own = (0..6).find(owns).unwrap_or_else(|| {
        give(&cluster, 0, "owner/repository0", alone);
        0
    });
    let _origins = add_apart(&cluster, "filler", &format!("owner/repository{own}"), voter);
    let kept = cluster.data(alone).join("cluster/shard-map");
    cluster.wait_until("kept", || {
        let version = cluster.status(alone)["mapVersion"].clone();
        std::fs::read_to_string(&kept)
            .is_ok_and(|map| map.contains(&format!("\"version\":{version},")))
    });
    let wanted = found(&cluster.search(0, QUERY, "").json());
    (0..2).for_each(|node| cluster.uploaded(node));
    cluster.kill(0);
    cluster.kill(1);

    cluster.set_for_restarts(SOON);
    cluster.start_again(alone);
    cluster.wait_until("ready", || cluster.get(alone, "/readyz").status == 200);
    let ready = cluster.get(alone, "/readyz").json();
    assert!(ready["alone"].as_str().is_some_and(|why| why.contains("no other node")), "{ready}");
    // The node owns its former shards, and searches copies of the others.
    assert_eq!(found(&comparable_answer(&cluster.search(alone, QUERY, "").json())), wanted);
    let synced = cluster.cli(alone, &["repo", "sync", &format!("owner/repository{own}"), "--wait"]);
    assert_eq!(synced.code, 0, "{synced:?}");
    cluster.start_again(voter);
    cluster.settled(alone, 2);
    assert_eq!(found(&cluster.search(alone, QUERY, "").json()), wanted);
    assert!(cluster.get(alone, "/readyz").json()["alone"].is_null());
}

#[test]
fn of_two_nodes_with_one_name_the_later_one_stays() {
    let mut cluster = Cluster::start(3, &[SOON]);
    cluster.settled(0, 3);
    // Simulates a machine to which the configuration was copied.
    let later = ExtraNode::start(&cluster, 1, &[]);
    let ended = cluster.ended(1);
    assert_eq!(ended, "exit status: 0", "{}", cluster.log(1));
    let log = cluster.log(1);
    assert!(log.contains("another node with this name has started later"), "{log}");
    let status = cluster.settled(0, 3);
    assert_eq!(status["nodes"][1]["gossip"], later.facts()["gossip"], "{status}");
}

#[test]
fn a_superseded_node_does_not_drain_its_successor() {
    let mut cluster = Cluster::start(3, &[SOON]);
    cluster.settled(0, 3);
    cluster.signal(1, "-STOP");
    let later = ExtraNode::start(&cluster, 1, &[]);
    let gossip = &later.facts()["gossip"];
    let is_later = |node: &Value| node["gossip"] == *gossip && node["shardsOwned"] != 0;
    cluster.wait_until("a member", || is_later(&cluster.status(0)["nodes"][1]));
    // The new node repeats its announcement for a while, and no event marks the last repetition.
    std::thread::sleep(Duration::from_secs(3));
    cluster.signal(1, "-CONT");
    let ended = cluster.ended(1);
    assert_eq!(ended, "exit status: 0", "{}", cluster.log(1));
    cluster.settled(0, 3);
}

#[test]
fn a_second_cluster_on_the_same_cold_storage_says_so_and_changes_nothing() {
    let cluster = Cluster::start(1, &[]);
    cluster.settled(0, 1);
    let before = cluster.status(0);
    let folder = tempfile::tempdir().unwrap();
    let database = format!("database_url=sqlite://{}/catalog.db", folder.path().display());
    let settings = ["node_name=other-1", "cluster.join=127.0.0.1:9", &database];
    let extra_node = ExtraNode::start(&cluster, 0, &settings);
    let http = extra_node.facts()["address"].as_str().unwrap().parse().unwrap();
    let why = format!(
        "cold storage belongs to cluster {}, which node-1 created at",
        before["clusterId"].as_str().unwrap()
    );
    cluster.wait_until("told", || {
        let ready = Request::new("GET", "/readyz").send(http);
        assert_eq!(ready.status, 503, "{}", ready.text());
        ready.text().contains(&why)
    });
    let status = Request::new("GET", "/api/v1/cluster").send(http).json();
    assert_eq!(status["status"], "red", "{status}");
    assert!(status["reasons"].to_string().contains(&why), "{status}");
    let git = &repositories(1)[0];
    let add = Request::new("POST", "/api/v1/repos").json(&json!({"url": git.url()}));
    assert_eq!(add.send(http).status, 503);
    assert_eq!(cluster.status(0)["mapVersion"], before["mapVersion"]);
    assert_eq!(cluster.get(0, "/readyz").status, 200);
}

#[test]
fn disks_keys_and_names_that_do_not_fit_are_refused_at_the_start() {
    let mut cluster = Cluster::start(2, &[SOON]);
    cluster.settled(0, 2);
    let version = cluster.status(0)["mapVersion"].clone();
    cluster.kill(1);
    let start = |cluster: &Cluster, setting: &str| {
        let mut command = cluster.command_of(1, &["serve"]);
        run(command.args(["--set", setting]))
    };
    let other = tempfile::tempdir().unwrap();
    let short_key = other.path().join("key");
    std::fs::write(&short_key, "abc\n").unwrap();
    let long = format!("node_name={}", "n".repeat(300));
    for (setting, why) in [
        ("cluster.shards=13", "the cluster has 12 shards, and that cannot change"),
        ("node_name=../../etc", "SHARD_ID"),
        ("node_name=a b", "SHARD_ID"),
        ("node_name=a\u{7}", "control characters"),
        (&long, "SHARD_ID"),
        ("cluster.join=not an address", "cluster.join"),
        ("cluster.join=a:b:c:99999", "cluster.join"),
        (&format!("cluster.key_file={}", short_key.display()), "has no cluster key"),
    ] {
        let ran = start(&cluster, setting);
        assert_eq!(ran.code, 2, "{setting}: {ran:?}");
        assert!(ran.stderr.contains(why), "{setting}: {ran:?}");
        assert!(!ran.stderr.contains('\u{7}'), "{ran:?}");
    }

    // Combines the disk of this cluster with the cold storage of another one.
    let founded = Cluster::start(1, &[]);
    founded.settled(0, 1);
    let cold = founded.data(0).parent().unwrap().join("cold");
    let ran = start(&cluster, &format!("cold_storage.path={}", cold.display()));
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.stderr.contains("this node's data belongs to cluster"), "{ran:?}");

    cluster.start_again(1);
    let status = cluster.settled(0, 2);
    assert!(status["mapVersion"].as_u64() >= version.as_u64(), "{status}");
}
