//! Tests of repository operations that other nodes forward to the owner.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::{SOON, repositories};
use crate::harness::{Cluster, Git, Request, request_without_end};
use crate::web::page;

/// Starts three nodes with this repository. Returns the owner first, and then the nodes that have to forward requests.
fn with_repository(git: &Git, settings: &[&str]) -> (Cluster, [usize; 3]) {
    let cluster = Cluster::start(3, settings);
    cluster.settled(0, 3);
    cluster.add(0, &git.url());
    let owner = cluster.owner_of(0, "owner/repository0");
    (cluster, [owner, (owner + 1) % 3, (owner + 2) % 3])
}

const TREE: &str = "/api/v1/repos/owner%2Frepository0/tree";

#[test]
fn a_header_that_names_another_repository_changes_nothing() {
    let git = &repositories(1)[0];
    let (cluster, [_, via, _]) = with_repository(git, &[]);
    let wanted = cluster.get(via, TREE);
    assert_eq!(wanted.status, 200, "{}", wanted.text());
    for id in ["00000000-0000-7000-8000-000000000001", "../..", "owner/repository0"] {
        let hinted = Request::new("GET", TREE).header("X-Repo-ID", id);
        assert_eq!(hinted.send(cluster.nodes[via].http).json(), wanted.json(), "{id}");
    }
}

#[test]
fn a_node_whose_map_is_old_asks_the_new_owner() {
    let git = &repositories(1)[0];
    let (cluster, [owner, mut via, mut to]) = with_repository(git, &[]);
    // Stopping the leader would delay all changes of the shard map.
    if cluster.status(owner)["raft"]["leader"] == cluster.nodes[via].name.as_str() {
        (via, to) = (to, via);
    }
    let shard = cluster.get(via, "/api/v1/repos/owner%2Frepository0").json()["shard"].to_string();
    // A stopped node does not learn about the move.
    cluster.signal(via, "-STOP");
    let name = cluster.nodes[to].name.clone();
    let moved = cluster.cli(owner, &["code-search", "shard", "move", &shard, &name]);
    assert_eq!(moved.code, 0, "{moved:?}");
    cluster.wait_until("moved", || {
        let shard = cluster.get(to, &format!("/api/v1/cluster/shards/{shard}")).json();
        shard["owner"] == name.as_str() && shard["state"] == "serving"
    });
    // The mirror arrives after the shard.
    cluster.wait_until("whole", || cluster.get(to, TREE).status == 200);
    let mut client = TcpStream::connect(cluster.nodes[via].http).unwrap();
    let request = format!("GET {TREE} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    client.write_all(request.as_bytes()).unwrap();
    cluster.signal(via, "-CONT");
    let mut answer = Vec::new();
    client.read_to_end(&mut answer).unwrap();
    let answer = Request::parse_reply(&answer).unwrap();
    assert_eq!(answer.status, 200, "{}", answer.text());
    assert_eq!(answer.json(), cluster.get(to, TREE).json());
}

#[test]
fn forwards_beyond_the_limit_are_refused() {
    let git = &repositories(1)[0];
    let (cluster, [_, via, other]) = with_repository(git, &[SOON, "cluster.concurrent_forwards=1"]);
    let sync = "/api/v1/repos/owner%2Frepository0/sync";
    // The request's body never arrives, so the forwarded request stays open.
    let slow = request_without_end(cluster.nodes[via].http, sync);
    let refused = cluster.get(via, TREE);
    refused.assert_problem(429, "too-many-forwards");
    assert!(refused.header("retry-after").is_some());
    assert!(cluster.metric(via, "code_search_forwards_total{outcome=\"shed\"}") > Some(0.0));
    // The node answers this request from the catalog, and other nodes still forward.
    assert_eq!(cluster.get(via, "/api/v1/repos/owner%2Frepository0").status, 200);
    assert_eq!(cluster.get(other, TREE).status, 200);
    let overview = page(cluster.nodes[via].http, "/r/owner/repository0").text();
    assert!(overview.contains("Its files could not be listed"), "{overview}");
    drop(slow);
    cluster.wait_until("free", || cluster.get(via, TREE).status == 200);
}

/// JSON escapes a NUL as six bytes, and content that is not UTF-8 also comes as base64.
#[test]
fn large_files_come_through_any_node() {
    let zeros = vec![0; 12 << 20];
    let git = Git::with_files("repository0", &[("zeros.bin", &zeros), ("a.txt", b"haystack\n")]);
    let (cluster, [owner, via, _]) = with_repository(&git, &[]);
    let file = "/api/v1/repos/owner%2Frepository0/file?path=";
    let answers = [owner, via].map(|node| cluster.get(node, &format!("{file}zeros.bin")));
    for answer in &answers {
        assert_eq!(answer.status, 200, "{}", answer.text());
        assert!(answer.body.len() > 6 * zeros.len());
    }
    assert!(answers[0].body == answers[1].body, "the node that forwards changes the answer");
    // The response for a small file has a `Content-Length`, and the owner's errors are passed on.
    assert!(cluster.get(via, &format!("{file}a.txt")).header("content-length").is_some());
    cluster.get(via, &format!("{file}nothing")).assert_problem(404, "path-not-found");
}
