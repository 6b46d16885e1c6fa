//! Tests that replicas follow their owners without polling cold storage.

use std::cell::Cell;
use std::time::{Duration, Instant};

use super::repositories;
use crate::harness::Cluster;

/// Many times the longest polling interval of the test's replicas.
const QUIET: Duration = Duration::from_secs(3);

fn requests(cluster: &Cluster) -> u64 {
    let of = |node: usize| -> u64 {
        let metrics = cluster.get(node, "/metrics").text();
        let lines = metrics
            .lines()
            .filter(|line| line.starts_with("code_search_cold_storage_operations_total{"));
        // Voters look for the roll call of a recovery.
        let lines = lines.filter(|line| !line.contains("\"head\""));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
    };
    (0..cluster.nodes.len()).map(of).sum()
}

#[test]
fn idle_replicas_stay_current_without_requests_to_cold_storage() {
    let cluster = Cluster::start(2, &["cluster.replicas=2", "cluster.follow_every_ms=200"]);
    cluster.settled(0, 2);
    let git = repositories(1).remove(0);
    cluster.add_whole(0, &git.url());
    cluster.copied(12);
    assert!(requests(&cluster) > 0);

    let last_change = Cell::new((requests(&cluster), Instant::now()));
    cluster.wait_until("quiet", || {
        let now = requests(&cluster);
        if now != last_change.get().0 {
            last_change.set((now, Instant::now()));
        }
        let (_, since) = last_change.get();
        let is_current = |node| {
            let age = cluster.metric(node, "code_search_oldest_replica_seconds").unwrap();
            age < QUIET.as_secs_f64()
        };
        since.elapsed() >= QUIET && (0..2).all(is_current)
    });
}
