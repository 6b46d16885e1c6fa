//! Tests the leader's decisions in small clusters.

mod balance;
mod covers;
mod disks;
mod health;
mod machines;
mod restarts;
mod voters;

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Action, Situation, decide};
use crate::consensus::{RaftId, RaftNode};
use crate::gossip::Liveness;
use crate::name::{Epoch, NodeName, ShardId};
use crate::shard_map::{Assignment, Command, ShardMap};
use crate::supervisor::observations::Observations;
use crate::supervisor::rules::Rules;
use crate::supervisor::view::{PeerView, PeersView, RaftView};

const TICK: Duration = Duration::from_millis(500);

fn name(number: u64) -> NodeName {
    format!("node-{number}").parse().unwrap()
}

fn member(number: u64) -> RaftNode {
    RaftNode { name: name(number), address: address(number) }
}

fn address(number: u64) -> String {
    format!("127.0.0.1:{}", 7_000 + number)
}

fn peer(number: u64) -> PeerView {
    PeerView {
        generation: 1,
        grpc: address(number),
        raft_id: Some(RaftId(100 + number)),
        electorate: None,
        zone: None,
        capacity: 100,
        ready: true,
        draining: false,
        full: false,
        map_version: 0,
        shards_serving: 0,
        shard_bytes: BTreeMap::new(),
        heartbeat_age: Duration::ZERO,
        suspected: false,
        liveness: Liveness::Alive,
    }
}

/// A simulated cluster that has its own clock and applies each of the leader's decisions.
struct TestCluster {
    map: ShardMap,
    peers: PeersView,
    raft: RaftView,
    memory: Observations,
    rules: Rules,
    now: Duration,
    silent: Vec<NodeName>,
}

impl TestCluster {
    /// Returns a cluster in which node 0 leads and is the only voter, and no node is a member yet.
    fn new(nodes: u64, shards: u32) -> Self {
        let voters = BTreeMap::from([(RaftId(100), member(0))]);
        let raft = RaftView {
            id: RaftId(100),
            term: 1,
            leads: true,
            leader: None,
            voters,
            ..RaftView::default()
        };
        Self {
            map: ShardMap::new(uuid::Uuid::from_u128(1), shards),
            peers: (0..nodes).map(|number| (name(number), peer(number))).collect(),
            raft,
            memory: Observations::default(),
            rules: Rules::default(),
            now: Duration::from_secs(1_000),
            silent: Vec::new(),
        }
    }

    /// Returns a cluster in which nothing is left to decide.
    fn settled(nodes: u64, shards: u32) -> Self {
        let mut world = Self::new(nodes, shards);
        world.run(Duration::from_secs(20));
        assert_eq!(world.tick(), []);
        assert!(world.map.shards().iter().all(|shard| shard.owner.is_some()));
        world
    }

    fn tick(&mut self) -> Vec<Action> {
        for name in &self.silent {
            let peer = self.peers.get_mut(name);
            let silent = peer.filter(|peer| peer.heartbeat_age > self.rules.heartbeat_timeout);
            if let Some(peer) = silent {
                peer.liveness = Liveness::Dead;
            }
        }
        self.memory.observe(&self.map, &self.peers, &self.raft, self.now, &self.rules);
        let Self { map, peers, raft, memory, rules, now, .. } = self;
        decide(&Situation { map, peers, raft, memory, rules, now: *now })
    }

    fn pass(&mut self, time: Duration) {
        self.now += time;
        for name in &self.silent {
            if let Some(peer) = self.peers.get_mut(name) {
                peer.heartbeat_age += time;
            }
        }
    }

    /// Lets time pass, carries out the decisions of each tick, and returns them in order.
    fn run(&mut self, time: Duration) -> Vec<Action> {
        let mut done = Vec::new();
        let end = self.now + time;
        while self.now < end {
            self.pass(TICK);
            for action in self.tick() {
                self.carry_out(&action);
                done.push(action);
            }
        }
        done
    }

    fn carry_out(&mut self, action: &Action) {
        match action.clone() {
            Action::Propose(command) => {
                let outcome = self.map.apply(command);
                assert!(outcome.iter().all(Result::is_ok), "{action:?}: {outcome:?}");
            }
            Action::AddLearner { id, member } => {
                let voter = self.raft.voters.get_mut(&id);
                match voter.or(self.raft.learners.get_mut(&id)) {
                    Some(known) => assert_ne!(std::mem::replace(known, member.clone()), member),
                    None => _ = self.raft.learners.insert(id, member),
                }
            }
            Action::ChangeVoters { add, remove } => {
                for id in &add {
                    let member = self.raft.learners.remove(id).unwrap();
                    self.raft.voters.insert(*id, member);
                }
                assert!(remove.iter().all(|id| self.raft.voters.remove(id).is_some()));
                assert_eq!(self.raft.voters.len() % 2, 1, "{action:?}: {:?}", self.raft.voters);
            }
            Action::Settle => self.raft.changing = false,
            Action::RemoveLearner(id) => assert!(self.raft.learners.remove(&id).is_some()),
        }
    }

    fn silence(&mut self, number: u64) {
        self.silent.push(name(number));
    }

    fn hear(&mut self, number: u64) {
        self.silent.retain(|silent| *silent != name(number));
        let peer = self.peers.entry(name(number)).or_insert_with(|| peer(number));
        (peer.heartbeat_age, peer.liveness) = (Duration::ZERO, Liveness::Alive);
    }

    fn owned(&self, number: u64) -> Vec<ShardId> {
        let shards = (0u32..).map(ShardId).zip(self.map.shards());
        shards
            .filter(|(_, shard)| shard.owner == Some(name(number)))
            .map(|(number, _)| number)
            .collect()
    }

    fn voters(&self) -> Vec<u64> {
        self.raft.voters.keys().map(|id| id.0).collect()
    }
}

fn commands(actions: &[Action]) -> Vec<&Command> {
    fn command(action: &Action) -> Option<&Command> {
        match action {
            Action::Propose(command) => Some(command),
            _ => None,
        }
    }
    actions.iter().filter_map(command).collect()
}

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

#[test]
fn a_new_cluster_waits_for_its_nodes() {
    let mut world = TestCluster::new(1, 8);
    world.rules.expected_nodes = 3;
    let first = world.run(secs(10));
    let joined = Command::Join { node: name(0), zone: None, capacity: 100 };
    assert_eq!(first, [Action::Propose(joined)]);
    world.hear(1);
    world.run(secs(10));
    assert!(world.owned(0).is_empty() && world.owned(1).is_empty());
    world.hear(2);
    // The leader waits a little, because more nodes may be starting.
    let actions = world.run(secs(2));
    assert!(commands(&actions).iter().all(|command| matches!(command, Command::Join { .. })));
    let actions = world.run(secs(5));
    let commands = commands(&actions);
    let [Command::Assign { assignments }] = commands[..] else { panic!("{commands:?}") };
    assert_eq!(assignments.len(), 8);
    assert!((0..3).all(|number| world.owned(number).len() >= 2));
    assert!(world.map.shards().iter().all(|shard| shard.epoch == Epoch(1)));
}

#[test]
fn a_new_cluster_waits_a_limited_time_for_live_nodes_to_join() {
    for joins in [true, false] {
        let mut world = TestCluster::new(2, 8);
        world.peers.get_mut(&name(1)).unwrap().ready = false;
        world.run(secs(10));
        assert!(world.owned(0).is_empty());
        world.peers.get_mut(&name(1)).unwrap().ready = joins;
        world.run(secs(if joins { 1 } else { 6 }));
        assert_eq!(world.owned(0).len() + world.owned(1).len(), 8);
        assert_eq!(world.owned(1).is_empty(), !joins);
    }
}

#[test]
fn the_wait_for_expected_nodes_times_out() {
    let mut world = TestCluster::new(2, 4);
    world.rules.expected_nodes = 3;
    world.run(secs(59));
    assert!(world.map.shards().iter().all(|shard| shard.owner.is_none()));
    world.run(secs(3));
    assert!(world.map.shards().iter().all(|shard| shard.owner.is_some()));
}

#[test]
fn new_nodes_join_without_taking_shards() {
    let mut world = TestCluster::settled(1, 4);
    assert_eq!(world.owned(0).len(), 4);
    world.hear(1);
    world.peers.get_mut(&name(1)).unwrap().zone = Some("b".to_owned());
    let joined = Command::Join { node: name(1), zone: Some("b".to_owned()), capacity: 100 };
    assert_eq!(world.run(secs(60)), [Action::Propose(joined)]);
    // A change of a member is proposed once.
    world.peers.get_mut(&name(1)).unwrap().capacity = 50;
    let changed = Command::Join { node: name(1), zone: Some("b".to_owned()), capacity: 50 };
    assert_eq!(world.run(secs(60)), [Action::Propose(changed)]);
    // Nodes that are draining or not ready do not join.
    world.hear(2);
    world.peers.get_mut(&name(2)).unwrap().ready = false;
    world.hear(3);
    world.peers.get_mut(&name(3)).unwrap().draining = true;
    assert_eq!(world.run(secs(60)), []);
}

#[test]
fn dead_nodes_lose_their_shards_after_the_timeout() {
    let mut world = TestCluster::settled(3, 9);
    let lost = world.owned(1);
    assert!(lost.len() >= 2);
    world.silence(1);
    assert_eq!(world.run(secs(10)), []);
    let actions = world.run(2 * TICK);
    let [Action::Propose(Command::Assign { assignments })] = &actions[..] else {
        panic!("{actions:?}")
    };
    assert_eq!(assignments.iter().map(|assignment| assignment.shard).collect::<Vec<_>>(), lost);
    for Assignment { seen, owner, .. } in assignments {
        assert_eq!(*seen, Epoch(1));
        assert_ne!(*owner, name(1));
    }
    for shard in lost {
        assert_eq!(world.map.shard(shard).unwrap().epoch, Epoch(2));
    }
    assert_eq!(world.run(secs(60)), []);
}

#[test]
fn a_node_missing_from_gossip_is_dead() {
    let mut world = TestCluster::settled(3, 9);
    world.peers.remove(&name(2));
    assert_eq!(world.run(secs(10)), []);
    world.run(2 * TICK);
    assert!(world.owned(2).is_empty());
}

#[test]
fn a_departed_node_loses_its_shards_at_once() {
    let mut world = TestCluster::settled(3, 9);
    world.peers.get_mut(&name(2)).unwrap().liveness = Liveness::Left;
    world.run(2 * TICK);
    assert!(world.owned(2).is_empty());
    // The node is treated as restarted, not as flapping.
    world.hear(2);
    world.run(TICK);
    world.silence(1);
    world.run(secs(12));
    assert!(!world.owned(2).is_empty());
}

#[test]
fn a_node_without_an_observed_heartbeat_is_neither_dead_nor_alive() {
    let mut world = TestCluster::settled(2, 4);
    world.hear(2);
    world.peers.get_mut(&name(2)).unwrap().liveness = Liveness::HeardOf;
    world.silence(1);
    world.peers.get_mut(&name(1)).unwrap().liveness = Liveness::HeardOf;
    let before = world.map.clone();
    assert_eq!(world.run(secs(5)), []);
    assert_eq!(world.map, before);
}

#[test]
fn a_paused_leader_treats_no_node_as_dead() {
    let mut world = TestCluster::settled(3, 9);
    world.silence(1);
    world.silence(2);
    // After a minute of SIGSTOP, all others seem to have been silent for as long.
    world.pass(secs(60));
    assert_eq!(world.tick(), []);
    world.hear(1);
    assert_eq!(world.run(secs(10)), []);
    // A node that stays silent for a whole timeout is dead.
    world.run(2 * TICK);
    assert!(world.owned(2).is_empty() && !world.owned(1).is_empty());
}

#[test]
fn only_the_leader_decides() {
    let mut world = TestCluster::settled(3, 9);
    world.raft.leads = false;
    world.silence(1);
    world.hear(7);
    assert_eq!(world.run(secs(60)), []);
}

#[test]
fn a_flapping_node_causes_only_one_copy() {
    let mut world = TestCluster::settled(3, 9);
    let mut assigned = 0;
    for _ in 0..4 {
        world.silence(1);
        let actions = world.run(secs(12));
        assigned += commands(&actions).len();
        world.hear(1);
        assert_eq!(world.run(secs(8)), []);
    }
    assert_eq!(assigned, 1);
    // A node that has just returned gets none of a dead node's shards; after the grace period it does.
    world.silence(2);
    world.run(secs(12));
    assert!(world.owned(1).is_empty());
    world.run(secs(30));
    world.hear(2);
    world.run(secs(1));
    world.silence(0);
    world.run(secs(12));
    assert!(!world.owned(1).is_empty() && world.owned(2).is_empty());
}

#[test]
fn a_returned_node_gets_shards_if_no_other_can() {
    let mut world = TestCluster::settled(2, 4);
    world.silence(1);
    world.run(secs(12));
    world.hear(1);
    world.run(secs(1));
    world.silence(0);
    world.run(secs(12));
    assert_eq!(world.owned(1).len(), 4);
}

#[test]
fn full_nodes_keep_their_shards() {
    let mut world = TestCluster::settled(3, 9);
    let before = world.owned(0);
    world.peers.get_mut(&name(0)).unwrap().full = true;
    world.silence(1);
    world.run(secs(12));
    assert_eq!(world.owned(0), before);
    assert_eq!(world.owned(2).len(), 9 - before.len());
}

#[test]
fn shards_of_a_node_that_leaves_are_moved_and_not_taken() {
    let mut world = TestCluster::settled(3, 9);
    let owned = world.owned(1);
    world.map.apply(Command::Leave { node: name(1) });
    world.rules.moves_at_once = 2;
    let actions = world.run(TICK);
    let begun =
        |command: &&Command| matches!(command, Command::BeginMove { to, .. } if *to != name(1));
    let begun_now = commands(&actions);
    assert_eq!((begun_now.len(), begun_now.iter().all(begun)), (2, true), "{actions:?}");
    assert_eq!(world.run(secs(5)), []);
    assert_eq!(world.owned(1), owned);
    // The next owner dies, so the shard moves to another node instead.
    let moving = owned.iter().find_map(|shard| world.map.shard(*shard).unwrap().moving_to.clone());
    let target = moving.unwrap();
    let (gone, other) = if target == name(0) { (0, 2) } else { (2, 0) };
    world.raft.id = RaftId(100 + other);
    world.silence(gone);
    let actions = world.run(secs(12));
    assert!(commands(&actions).iter().any(|command| matches!(command, Command::AbortMove { .. })));
    for shard in owned {
        let moving_to = &world.map.shard(shard).unwrap().moving_to;
        assert!(moving_to.is_none() || *moving_to == Some(name(other)), "{moving_to:?}");
    }
    // The leaving node dies too, so its shards are assigned without a copy.
    world.silence(1);
    world.run(secs(12));
    assert!(world.owned(1).is_empty());
    assert_eq!(world.map.broken_invariant(), None);
}

#[test]
fn pinned_shards_move_to_their_place() {
    let mut world = TestCluster::settled(2, 4);
    let shard = world.owned(0)[0];
    world.map.apply(Command::Pin { shard, node: Some(name(1)) });
    let begin = Command::BeginMove { shard, seen: Epoch(1), to: name(1) };
    assert_eq!(world.run(secs(5)), [Action::Propose(begin)]);
}

#[test]
fn departed_members_are_removed() {
    let mut world = TestCluster::settled(3, 0);
    world.map.apply(Command::Leave { node: name(2) });
    world.peers.remove(&name(2));
    world.run(secs(900));
    assert!(world.map.members().contains_key(&name(2)));
    world.run(secs(20));
    assert!(!world.map.members().contains_key(&name(2)));
    // A dead node that has not left stays a member.
    world.silence(1);
    world.run(secs(3_000));
    assert!(world.map.members().contains_key(&name(1)));
}

#[test]
fn the_owner_reports_the_size_of_a_shard() {
    let mut world = TestCluster::settled(3, 2);
    let owner = world.map.shard(ShardId(0)).unwrap().owner.clone().unwrap();
    // Other nodes report outdated sizes, and their names sort both before and after the owner's.
    for (name, peer) in &mut world.peers {
        let bytes = if *name == owner { 100 } else { 7 };
        peer.shard_bytes = [(ShardId(0), bytes)].into();
    }
    world.tick();
    assert_eq!(world.memory.bytes(ShardId(0)), 100);
    assert_eq!(world.memory.bytes(ShardId(1)), 0);
    world.peers.remove(&owner);
    world.tick();
    assert_eq!(world.memory.bytes(ShardId(0)), 100, "a dead owner's word is forgotten");

    let owner = world.map.shard(ShardId(1)).unwrap().owner.clone().unwrap();
    let (_, other) = world.peers.iter_mut().find(|(name, _)| **name != owner).unwrap();
    other.shard_bytes.insert(ShardId(1), 9);
    world.tick();
    assert_eq!(world.memory.bytes(ShardId(1)), 9, "the word of a former owner is better than none");
}
