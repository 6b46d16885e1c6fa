//! Tests that owners hand shards over to their replicas in batches.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use aeterna_cluster::gossip::{Holdings, Liveness};
use aeterna_cluster::name::{Epoch, ShardId};
use aeterna_cluster::shard_map::{Assignment, Command, ShardMap};
use aeterna_cluster::supervisor::rules::Rules;
use aeterna_cluster::supervisor::{HostedState, ShardHost};
use tokio::time::sleep;

use super::fakes::{Fake, name};
use super::host::{Event, Host};
use super::nodes::{self, Nodes};
use super::tasks::{Node, start_with};

const SHARDS: u32 = 100;
const MINUTE: Duration = Duration::from_secs(60);

fn assignments(epoch: u64, owner: u64, replica: u64) -> Vec<Assignment> {
    let assignment = |shard| Assignment {
        shard: ShardId(shard),
        seen: Epoch(epoch),
        owner: name(owner),
        replicas: vec![name(replica)],
    };
    (0..SHARDS).map(assignment).collect()
}

/// Makes a node report current copies of all shards.
fn report(fake: &Fake, node: u64, change: impl FnOnce(&mut Holdings)) {
    let mut report = Holdings::default();
    report.copies.extend((0..SHARDS).map(ShardId));
    change(&mut report);
    fake.holdings.lock().unwrap().insert(name(node), Arc::new(report));
    fake.see(node, |_| {});
}

fn start(fake: Arc<Fake>) -> Node {
    start_with(fake, Host::with_replicas, Rules { copies: 2, ..Rules::default() })
}

/// Starts node 0 as the owner of all shards, with node 1 as their replica and the leader.
async fn owner() -> Node {
    let fake = Fake::with_other_leader(2, SHARDS);
    fake.apply(Command::Assign { assignments: assignments(0, 0, 1) });
    (0..2).for_each(|node| report(&fake, node, |_| {}));
    let node = start(fake);
    node.until("all are served", serves_all).await;
    // A later mark is not taken for one from before the start.
    sleep(MINUTE).await;
    node
}

fn serves_all(node: &Node) -> bool {
    node.host.serving().len() == SHARDS as usize
}

fn has_only_copies(node: &Node) -> bool {
    node.host.copies().len() == SHARDS as usize
}

fn commands(node: &Node) -> Vec<Command> {
    node.fake.commands.lock().unwrap().clone()
}

#[tokio::test(start_paused = true)]
async fn a_leaving_owner_uploads_its_shards_and_gives_them_away_in_one_command() {
    let node = owner().await;
    node.host.write(ShardId(7));
    node.fake.apply(Command::Leave { node: name(0) });
    node.until("all are handed over", has_only_copies).await;
    assert_eq!(commands(&node), [Command::Assign { assignments: assignments(1, 1, 0) }]);
    // The copy was made from cold storage.
    assert_eq!(node.host.writes(ShardId(7)), Some(1));
    assert_eq!(node.fake.map.borrow().returns_to(ShardId(7)), Some(&name(0)));
}

#[tokio::test(start_paused = true)]
async fn a_failing_upload_keeps_only_its_own_shard() {
    let node = owner().await;
    // All uploads fail once, and some of them several times.
    node.host.fail(3 * SHARDS + 1);
    node.fake.apply(Command::Leave { node: name(0) });
    node.until("a batch is proposed", |node| !commands(node).is_empty()).await;
    let Command::Assign { assignments } = commands(&node).remove(0) else { panic!() };
    assert_eq!(assignments.len(), SHARDS as usize - 1);
    let events = node.events();
    assert!(assignments.iter().all(|one| events.contains(&Event::HandedOver(one.shard))));
    node.until("the last one follows", has_only_copies).await;
}

#[tokio::test(start_paused = true)]
async fn shards_return_once_their_former_owner_has_current_copies() {
    let fake = Fake::with_other_leader(2, SHARDS);
    fake.apply(Command::Assign { assignments: assignments(0, 1, 0) });
    fake.apply(Command::Assign { assignments: assignments(1, 0, 1) });
    (0..2).for_each(|node| report(&fake, node, |_| {}));
    // The leader has declared node 1 dead, which this node's gossip does not show yet.
    fake.see(1, |peer| peer.shard_bytes.extend((0..SHARDS).map(|shard| (ShardId(shard), 1))));
    let node = start(fake);
    sleep(MINUTE).await;
    assert!(serves_all(&node));

    report(&node.fake, 1, |report| report.copies.clear());
    node.fake.see(1, |peer| peer.shard_bytes.clear());
    sleep(MINUTE).await;
    assert!(serves_all(&node));

    report(&node.fake, 1, |_| {});
    node.until("all have returned", has_only_copies).await;
    assert_eq!(commands(&node), [Command::Assign { assignments: assignments(2, 1, 0) }]);
    assert_eq!(node.fake.map.borrow().returns_to(ShardId(0)), None);
}

#[tokio::test(start_paused = true)]
async fn the_leader_has_time_to_keep_shards_from_a_node_whose_drain_was_undone() {
    for has_restarted in [true, false] {
        let fake = Fake::with_other_leader(2, SHARDS);
        fake.apply(Command::Assign { assignments: assignments(0, 1, 0) });
        fake.apply(Command::Leave { node: name(1) });
        fake.apply(Command::Assign { assignments: assignments(1, 0, 1) });
        (0..2).for_each(|node| report(&fake, node, |_| {}));
        let node = start(fake);
        sleep(MINUTE).await;
        node.fake.see(1, |peer| peer.generation += u64::from(has_restarted));
        node.fake.apply(Command::Join { node: name(1), zone: None, capacity: 100 });
        sleep(Duration::from_secs(5)).await;
        assert_eq!(has_only_copies(&node), has_restarted);
        // A leader that has not seen the drain waits for the return.
        node.until("all have returned", has_only_copies).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_owner_keeps_writing_unless_its_replica_is_fit_and_a_leader_is_heard() {
    let obstacles: [fn(&Fake); 6] = [
        |fake| fake.hears_leader.store(false, Ordering::Relaxed),
        |fake| fake.see(1, |peer| peer.suspected = true),
        |fake| fake.see(1, |peer| peer.draining = true),
        |fake| report(fake, 1, |report| report.can_write = false),
        |fake| report(fake, 1, |report| report.reaches_database = false),
        |fake| report(fake, 0, |report| report.reaches_cold_storage = false),
    ];
    for (number, obstacle) in obstacles.into_iter().enumerate() {
        let node = owner().await;
        obstacle(&node.fake);
        node.fake.apply(Command::Leave { node: name(0) });
        sleep(MINUTE).await;
        assert!(serves_all(&node) && commands(&node).is_empty(), "obstacle {number}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_owner_never_resumes_writing_after_a_proposal_without_an_answer() {
    let node = owner().await;
    *node.fake.leader.lock().unwrap() = None;
    node.fake.apply(Command::Leave { node: name(0) });
    sleep(MINUTE).await;
    node.fake.see(1, |peer| peer.liveness = Liveness::Dead);
    node.fake.apply(Command::Join { node: name(0), zone: None, capacity: 100 });
    sleep(MINUTE).await;
    let held = node.host.held();
    assert_eq!(held.len(), SHARDS as usize);
    assert!(held.iter().all(|held| held.state == HostedState::HandedOver));

    node.fake.see(1, |peer| peer.liveness = Liveness::Alive);
    *node.fake.leader.lock().unwrap() = Some(name(1));
    node.until("the proposal is repeated", has_only_copies).await;
}

#[tokio::test(start_paused = true)]
async fn the_leader_moves_the_shards_of_an_owner_that_cannot_write() {
    let fake = Fake::new(2, SHARDS);
    fake.apply(Command::Assign { assignments: assignments(0, 1, 0) });
    (0..2).for_each(|node| report(&fake, node, |_| {}));
    fake.see(1, |peer| peer.draining = true);
    fake.apply(Command::Leave { node: name(1) });
    let node = start(fake);
    let has_begun_moves = |node: &Node| {
        commands(node).iter().any(|command| matches!(command, Command::BeginMove { .. }))
    };
    sleep(Duration::from_secs(5)).await;
    assert!(!has_begun_moves(&node));
    report(&node.fake, 1, |report| report.can_write = false);
    node.until("moves are begun", has_begun_moves).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_changes_the_map_a_few_times() {
    restart_all(2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_without_replicas_changes_the_map_a_few_times() {
    restart_all(1).await;
}

async fn restart_all(copies: usize) {
    let mut nodes = Nodes::new(256);
    // No node may be taken for dead on a busy machine.
    nodes.rules.heartbeat_timeout = MINUTE;
    (nodes.rules.copies, nodes.rules.expected_nodes, nodes.reports_holdings) = (copies, 3, true);
    for number in 0..3 {
        nodes.start(number).await;
    }
    nodes.until("the cluster is green", Nodes::is_green).await;
    let before = nodes.map();
    for number in 0..3 {
        nodes.stop(number).await;
        nodes.start(number).await;
        nodes.until("the node has its shards back", Nodes::is_green).await;
        assert!(!nodes.owned(number).is_empty(), "{}", nodes::name(number));
    }
    let holders = |map: &ShardMap| {
        Vec::from_iter(
            map.shards().iter().map(|shard| (shard.owner.clone(), shard.replicas.clone())),
        )
    };
    assert_eq!(holders(&nodes.map()), holders(&before));
    let versions = nodes.map().version() - before.version();
    assert!(versions <= 100, "{versions} versions");
}
