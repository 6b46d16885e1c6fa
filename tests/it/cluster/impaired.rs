//! Tests of the status and the readiness of a node that fails alone. The simulation has the other faults.

use std::process::Command;

use serde_json::json;

use super::database::database;
use super::{SOON, repositories, results};
use crate::access::{ADMINISTRATOR, LOCAL_PATHS, signed, token_file};
use crate::harness::{Cluster, POSTGRES, TcpProxy, run, server};

fn wait_until_unready(cluster: &Cluster, node: usize, reason: &str) {
    cluster.wait_until("unready", || {
        let ready = cluster.get(node, "/readyz");
        ready.status == 503 && ready.text().contains(reason)
    });
}

#[test]
fn a_node_without_the_database_steps_aside_until_it_has_it_again() {
    let (database, _shared, setting) = database();
    let [.., address, _] = server(POSTGRES);
    let own = TcpProxy::to(address.parse().unwrap());
    let mut cluster = Cluster::start(2, &[SOON, "cluster.shards=2", &setting]);
    cluster.settled(0, 2);
    let git = repositories(1).remove(0);
    cluster.add(0, &git.url());
    let victim = cluster.owner_of(0, "owner/repository0");
    let via = 1 - victim;
    cluster.kill(victim);
    cluster.set_for_restarts(&format!("database_url={}", database.behind(&own)));
    cluster.start_again(victim);
    cluster.all_settled();

    own.cut();
    let status = cluster.wait_for(via, "stepped aside", |status| {
        status["impaired"][0]["cause"] == "database"
            && status["nodes"][via]["shardsServing"] == 2
            && status["reasons"].to_string().contains("has stepped aside")
    });
    assert_ne!(status["status"], "green", "{status}");
    wait_until_unready(&cluster, victim, "cannot reach the database");
    let metric = "code_search_nodes_impaired{reason=\"database\"}";
    cluster.wait_until("counted", || cluster.metric(via, metric) == Some(1.0));
    git.write("src/new.rs", b"fn pushed_meanwhile() {}\n");
    git.commit("second");
    cluster.wait_until("synced", || {
        cluster.cli(via, &["repo", "sync", "owner/repository0"]).code == 0
    });
    cluster.wait_until("found", || {
        results(&cluster.search(via, "pushed_meanwhile", "").json()).len() == 1
    });

    own.reconnect();
    cluster.wait_until("ready", || cluster.get(victim, "/readyz").status == 200);
}

#[test]
fn a_former_owner_stops_answering_without_a_newer_shard_map() {
    let (database, _proxy, setting) = database();
    let cluster = Cluster::start(1, &["cluster.shards=1", &setting]);
    cluster.settled(0, 1);
    let git = repositories(1).remove(0);
    cluster.add(0, &git.url());
    let ask = || cluster.search(0, "haystack", "").json();
    let omitted = || cluster.get(0, "/api/v1/repos/owner%2Frepository0/not-indexed").status;
    assert_eq!((results(&ask()).len(), omitted()), (1, 200));

    // This is all that a node which is cut off can see of a takeover.
    database.session().execute("UPDATE codesearch_shard_epochs SET epoch = epoch + 1".to_owned());
    cluster.wait_until("left to the next owner", || results(&ask()).is_empty());
    assert_eq!(ask()["complete"], false);
    assert_eq!(omitted(), 503);
}

#[test]
fn an_owner_without_the_database_and_a_leader_doubts_its_shards() {
    let (_database, proxy, setting) = database();
    let mut cluster = Cluster::start(2, &[SOON, "cluster.shards=2", &setting]);
    cluster.settled(0, 2);
    let status = cluster.wait_for(0, "a leader", |status| status["raft"]["leader"].is_string());
    let leader = usize::from(status["raft"]["leader"] != cluster.nodes[0].name.as_str());
    cluster.kill(leader);
    let reports = |reason: &str| {
        cluster.search(1 - leader, "haystack", "").json()["skipped"].to_string().contains(reason)
    };
    proxy.cut();
    cluster.wait_until("in doubt", || reports("indexStale"));
    proxy.reconnect();
    // The shards of the leader are empty, so the doubt was the only gap.
    cluster.wait_until("confirmed", || {
        cluster.search(1 - leader, "haystack", "").json()["complete"] == true
    });
}

#[test]
fn a_dead_node_is_a_note_and_one_that_is_cut_off_is_not_ready() {
    let mut cluster = Cluster::start(3, &[SOON, "cluster.shards=3", "cluster.replicas=2"]);
    for node in 0..3 {
        cluster.wait_for(node, "a voter", |status| {
            status["status"] == "green" && status["raft"]["voters"].as_array().unwrap().len() == 3
        });
    }
    cluster.kill(2);
    let note = "node-3 is dead and holds no shards";
    cluster.wait_for(0, "short of a voter", |status| {
        status["reasons"].to_string().contains("only 2 of 3 voters run")
            && status["notes"].to_string().contains(note)
    });
    assert!(cluster.cli(0, &["cluster", "status"]).stdout.contains(note));
    assert!(cluster.get(0, "/cluster").text().contains(note));

    // With another key, no packet or call passes in either direction.
    let key = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(key.path(), "0123456789abcdef".repeat(4)).unwrap();
    cluster.set_for_restarts(&format!("cluster.key_file={}", key.path().display()));
    cluster.start_again(2);
    let is_stranger = |cluster: &Cluster| {
        wait_until_unready(cluster, 2, "which have another cluster key");
        let status = cluster.cli(2, &["cluster", "status"]).stdout;
        assert!(status.contains("different cluster keys"), "{status}");
        assert!(!status.contains("cluster recover"), "{status}");
    };
    is_stranger(&cluster);
    for node in 0..2 {
        cluster.wait_for(node, "aware of the other key", |status| {
            status["notes"].to_string().contains("different cluster keys")
        });
        cluster.wait_until("ready", || cluster.get(node, "/readyz").status == 200);
    }

    // Now no leader tells which of the two nodes belongs to the cluster.
    cluster.kill(1);
    cluster.kill(2);
    cluster.start_again(2);
    is_stranger(&cluster);
    cluster.wait_for(0, "without a leader", |status| {
        status["reasons"].to_string().contains("different cluster keys")
    });
    cluster.wait_until("ready", || cluster.get(0, "/readyz").status == 200);

    cluster.kill(2);
    std::fs::remove_dir_all(cluster.data(2)).unwrap();
    cluster.start_again(2);
    is_stranger(&cluster);
}

#[test]
fn a_leader_whose_disk_hangs_steps_aside() {
    let cluster = Cluster::start(3, &[SOON, "cluster.shards=3"]);
    cluster.all_settled();
    let status = cluster.wait_for(0, "green", |status| status["status"] == "green");
    let leader = &status["raft"]["leader"];
    let victim = cluster.nodes.iter().position(|node| *leader == node.name).unwrap();
    // Opening a pipe for writing blocks until it has a reader.
    let [pipe, probe] = ["pipe", "cluster/.disk-probe"].map(|name| cluster.data(victim).join(name));
    assert_eq!(run(Command::new("/usr/bin/mkfifo").arg(&pipe)).code, 0);
    std::fs::rename(pipe, &probe).unwrap();
    wait_until_unready(&cluster, victim, "its disk does not complete writes");
    cluster.wait_for((victim + 1) % 3, "taken over", |status| {
        status["impaired"][0]["cause"] == "disk" && status["nodes"][victim]["shardsOwned"] == 0
    });

    let _reader = std::fs::File::open(&probe).unwrap();
    cluster.wait_until("ready", || cluster.get(victim, "/readyz").status == 200);
}

#[test]
fn a_node_without_the_database_and_a_leader_stops_showing_code() {
    let (_database, proxy, setting) = database();
    let folder = tempfile::tempdir().unwrap();
    let token = token_file(folder.path());
    let mut cluster = Cluster::start(
        2,
        &[SOON, "cluster.shards=1", "cluster.replicas=2", LOCAL_PATHS, &setting, &token],
    );
    let address = cluster.nodes[0].http;
    let get = |target: &str| signed("GET", target, ADMINISTRATOR).send(address);
    let is_green = || get("/api/v1/cluster").json()["status"] == "green";
    cluster.wait_until("green", is_green);
    let git = repositories(1).remove(0);
    let mut add = cluster.client(0, &["repo", "add", &git.url(), "--wait"]);
    assert_eq!(run(add.env("AETERNA_TOKEN", ADMINISTRATOR)).code, 0);
    let search = "/api/v1/search?q=haystack";
    let finds = || get(search).text().contains("shared haystack");

    proxy.cut();
    cluster.wait_until("found without the database", || !is_green() && finds());
    cluster.kill(1);
    wait_until_unready(&cluster, 0, "neither the database nor");
    for target in [
        search,
        "/api/v1/repos/owner%2Frepository0/file?path=src/lib.rs",
        "/.api/search/stream?q=haystack",
        "/r/owner/repository0",
    ] {
        let reply = get(target);
        assert!(
            reply.status == 503 && reply.text().contains("neither the database nor"),
            "{target}: {}",
            reply.text()
        );
    }
    let call = json!({"name": "read", "arguments": {"file": "owner/repository0:src/lib.rs"}});
    let tool = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": call});
    let answer = signed("POST", "/mcp", ADMINISTRATOR).json(&tool).send(address).text();
    assert!(answer.contains("neither the database nor"), "{answer}");
    assert_eq!(get("/api/v1/cluster").status, 200);

    proxy.reconnect();
    cluster.wait_until("found again", finds);
}

#[test]
fn a_node_on_a_copied_disk_names_the_original() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::prepare(folder.path().to_owned(), 2, &["cluster.shards=1"]);
    cluster.start_again(0);
    cluster.kill(0);
    let [original, copy] = [0, 1].map(|node| cluster.data(node).join("cluster"));
    std::fs::create_dir_all(copy.join("raft")).unwrap();
    for file in ["claim.json", "token", "owner.json", "raft/raft.redb"] {
        std::fs::copy(original.join(file), copy.join(file)).unwrap();
    }
    cluster.start_again(0);
    cluster.begin_again(1, "127.0.0.1:0");
    assert_ne!(cluster.ended(1), "exit status: 0");
    assert!(cluster.log(1).contains("a copy of the disk of node-1"), "{}", cluster.log(1));

    // A disk of an earlier release does not name its node.
    std::fs::remove_file(copy.join("owner.json")).unwrap();
    cluster.start_again(1);
    cluster.wait_for(0, "warned", |status| {
        status["reasons"].to_string().contains("node-1, node-2 run on copies of one disk")
    });
}
