//! Tests of pipes that are read while nodes fail.

use super::empty_shards::add_in;
use super::{NEVER_DEAD, PATIENT_PEERS};
use crate::forges::succeeded;
use crate::harness::Cluster;
use crate::long_pipes::{FILES, SMALL_PAGES, SlowPipe, lines, move_files, repository};

#[test]
fn a_pipe_survives_a_killed_node_and_fails_if_it_lacks_a_shard() {
    let settings = [
        NEVER_DEAD,
        PATIENT_PEERS,
        "cluster.replicas=2",
        "cluster.part_bytes=65536",
        "rebalance.auto=false",
    ];
    let mut cluster = Cluster::start(3, &[&settings[..], &SMALL_PAGES[..]].concat());
    cluster.settled(0, 3);
    let gits = [repository("one"), repository("two")];
    gits.iter().for_each(|git| cluster.add_whole(0, &git.url()));
    // Without the other nodes, the first one must lack a repository.
    cluster.copied(12);
    let _origins = add_in(&cluster, "filler", |shard| {
        shard["owner"] != "node-1" && !shard["replicas"].to_string().contains("node-1")
    });
    let before = cluster.cli(0, &["search", "needle"]);
    assert_eq!((before.code, lines(&before).len()), (0, 2 * FILES), "{}", before.stderr);

    let pipe = SlowPipe::start(cluster.client(0, &["search", "needle"]));
    let name = pipe.repository();
    move_files(&gits[usize::from(name == "owner/two")]);
    succeeded(&cluster.cli(0, &["repo", "sync", &name, "--wait"]));
    cluster.copied(12);
    cluster.kill(1);
    let after = pipe.finish();
    assert_eq!((after.code, lines(&after)), (0, lines(&before)), "{}", after.stderr);

    cluster.kill(2);
    for arguments in [
        &["search", "needle path:f0"][..],
        &["search", "needle", "-l", "--limit", "1"],
        &["search", "needle", "--json"],
        &["search", "needle", "--count-by", "repo"],
        &["trend", "needle"],
    ] {
        let ran = cluster.cli(0, arguments);
        assert_eq!(ran.code, 2, "{arguments:?}: {}", ran.stderr);
    }
}
