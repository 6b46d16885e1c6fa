//! Tests decisions that depend on the nodes' reports: their copies, their space, and the database.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::*;
use crate::gossip::{Holdings, HoldingsView};
use crate::placement::Space;
use crate::shard_map::Shard;
use crate::supervisor::swaps::successors;

const SHARD_BYTES: u64 = 10 << 20;

/// A cluster whose nodes follow the map: they download what it gives them, end moves, swap, and report their disks.
pub(super) struct Disks {
    pub world: TestCluster,
    reports: BTreeMap<NodeName, Holdings>,
    space: BTreeMap<NodeName, Space>,
    /// Number of shards that were copied to a disk without their files.
    pub downloads: usize,
    pub are_downloads_stuck: bool,
    are_hand_overs_stuck: bool,
}

impl Disks {
    /// Returns a balanced cluster in which all copies exist.
    pub(super) fn new(nodes: u64, shards: u32, copies: usize) -> Self {
        let mut world = TestCluster::new(nodes, shards);
        (world.rules.rebalance, world.rules.copies) = (true, copies);
        world.rules.rebalance_interval = secs(10);
        let mut disks = Self {
            world,
            reports: BTreeMap::new(),
            space: BTreeMap::new(),
            downloads: 0,
            are_downloads_stuck: false,
            are_hand_overs_stuck: false,
        };
        disks.run(secs(60));
        assert!(disks.is_green());
        disks.downloads = 0;
        disks
    }

    pub(super) fn peer(&mut self, number: u64) -> &mut PeerView {
        self.world.peers.get_mut(&name(number)).unwrap()
    }

    pub(super) fn report(&mut self, number: u64) -> &mut Holdings {
        self.reports.entry(name(number)).or_default()
    }

    /// Lets time pass, and returns how many commands the leader has proposed.
    pub(super) fn run(&mut self, time: Duration) -> usize {
        let end = self.world.now + time;
        let mut proposed = 0;
        while self.world.now < end {
            self.follow_map();
            let reports = self.reports.clone().into_iter();
            let holdings = reports.map(|(name, report)| (name, Arc::new(report)));
            let holdings: Arc<HoldingsView> = Arc::new(holdings.collect());
            self.world.memory.set_reports(Arc::clone(&holdings), self.space.clone());
            let actions = self.world.run(TICK);
            proposed += commands(&actions).len();
            let TestCluster { map, peers, raft, memory, rules, now, .. } = &mut self.world;
            let situation = Situation { map, peers, raft, memory, rules, now: *now };
            if actions.is_empty() && super::super::checks_balance(&situation) {
                memory.set_balanced(*now);
            }
            self.swap(&holdings);
        }
        proposed
    }

    /// Lets the running owners hand shards over to their replicas.
    fn swap(&mut self, holdings: &HoldingsView) {
        let TestCluster { map, peers, rules, silent, .. } = &mut self.world;
        for (number, successor) in successors(map, peers, holdings) {
            let shard = map.shard(number).unwrap().clone();
            let owner = shard.owner.unwrap();
            if silent.contains(&owner) {
                continue;
            }
            let mut replicas = shard.replicas;
            replicas.retain(|replica| *replica != successor);
            if rules.copies > 1 || map.members()[&owner].leaving {
                replicas.push(owner);
            }
            let assignment =
                Assignment { shard: number, seen: shard.epoch, owner: successor, replicas };
            map.apply(Command::Assign { assignments: vec![assignment] });
        }
    }

    fn follow_map(&mut self) {
        let map = self.world.map.clone();
        let running = self.world.peers.iter_mut();
        for (name, peer) in
            running.filter(|(name, peer)| peer.alive() && !self.world.silent.contains(name))
        {
            let report = self.reports.entry(name.clone()).or_default();
            report.copies.clear();
            peer.shard_bytes.clear();
            for (number, shard) in (0..).map(ShardId).zip(map.shards()) {
                if !holders(shard).contains(name) && shard.moving_to.as_ref() != Some(name) {
                    continue;
                }
                if !report.disk_bytes.contains_key(&number) {
                    if self.are_downloads_stuck || !report.can_write {
                        continue;
                    }
                    report.disk_bytes.insert(number, SHARD_BYTES);
                    self.downloads += 1;
                }
                report.copies.insert(number);
                if shard.owner.as_ref() == Some(name) {
                    peer.shard_bytes.insert(number, SHARD_BYTES);
                }
                if shard.moving_to.as_ref() == Some(name) {
                    let seen = shard.epoch;
                    self.world.map.apply(Command::Copied { shard: number, seen });
                    if !self.are_hand_overs_stuck {
                        self.world.map.apply(Command::EndMove { shard: number, seen });
                    }
                }
            }
            peer.shards_serving = u32::try_from(peer.shard_bytes.len()).unwrap();
        }
    }

    /// Returns the owner and the replicas of each shard.
    pub(super) fn placement(&self) -> Vec<Vec<NodeName>> {
        self.world.map.shards().iter().map(holders).collect()
    }

    pub(super) fn held(&self, number: u64) -> usize {
        self.placement().iter().filter(|holders| holders.contains(&name(number))).count()
    }

    /// Returns for each shard how many of its holders are alive and have a current copy.
    pub(super) fn copies(&self) -> BTreeSet<usize> {
        let copies = (0..).map(ShardId).zip(self.placement()).map(|(number, holders)| {
            let has_copy = |name: &&NodeName| {
                self.world.peers[*name].alive() && self.reports[*name].has_copy(number)
            };
            holders.iter().filter(has_copy).count()
        });
        copies.collect()
    }

    pub(super) fn is_green(&self) -> bool {
        let TestCluster { map, rules, .. } = &self.world;
        self.copies() == [rules.copies].into()
            && self.placement().iter().all(|holders| holders.len() == rules.copies)
            && map.returning().is_empty()
    }
}

fn holders(shard: &Shard) -> Vec<NodeName> {
    shard.owner.iter().chain(&shard.replicas).cloned().collect()
}

#[test]
fn a_drained_node_keeps_its_copies_until_others_have_theirs() {
    let mut disks = Disks::new(4, 12, 2);
    let held = disks.held(1);
    disks.are_downloads_stuck = true;
    disks.world.map.apply(Command::Leave { node: name(1) });
    disks.run(secs(10));
    assert_eq!(disks.run(secs(100)), 0);
    assert_eq!((disks.world.owned(1).len(), disks.held(1)), (0, held));
    assert_eq!(disks.copies(), [2].into());
    disks.are_downloads_stuck = false;
    disks.run(secs(2));
    assert_eq!((disks.held(1), disks.downloads, disks.is_green()), (0, held, true));
}

#[test]
fn a_leaving_node_without_replicas_moves_only_the_shards_whose_mirrors_are_late() {
    let mut disks = Disks::new(3, 24, 1);
    disks.world.rules.rebalance = false;
    let owned = disks.world.owned(1);
    disks.are_downloads_stuck = true;
    disks.world.map.apply(Command::Leave { node: name(1) });
    assert_eq!(disks.run(secs(2)), 1);
    let late = owned[0];
    let next = disks.world.map.shard(late).unwrap().replicas[0].clone();
    disks.reports.get_mut(&next).unwrap().incomplete_copies.insert(late);
    assert_eq!(disks.run(secs(2)), 0);
    assert_eq!(disks.run(secs(10)), 1);
    assert_eq!(disks.world.map.shard(late).unwrap().moving_to, Some(next));
    assert_eq!(disks.world.owned(1), owned);
    disks.are_downloads_stuck = false;
    disks.run(secs(2));
    assert_eq!((disks.world.owned(1), disks.downloads), (Vec::new(), owned.len()));
}

#[test]
fn rebalancing_drops_no_replica_before_its_successor_has_the_data() {
    for has_zones in [false, true] {
        let mut disks = Disks::new(2, 16, 2);
        disks.are_downloads_stuck = true;
        for number in 0..4 {
            disks.world.hear(number);
            disks.peer(number).zone = has_zones.then(|| format!("zone-{}", number / 2));
        }
        for _ in 0..200 {
            disks.run(TICK);
            assert_eq!(disks.copies(), [2].into());
        }
        disks.are_downloads_stuck = false;
        disks.run(secs(200));
        assert!(disks.is_green());
        assert!((0..4).all(|number| disks.held(number) <= 10), "{:?}", disks.placement());
        let is_apart = |holders: &Vec<NodeName>| (holders[0] < name(2)) != (holders[1] < name(2));
        assert!(!has_zones || disks.placement().iter().all(is_apart), "{:?}", disks.placement());
        assert_eq!(disks.run(secs(100)), 0);
    }
}

#[test]
fn a_former_owner_stays_until_the_replica_has_the_data() {
    let mut disks = Disks::new(3, 1, 2);
    let shard = ShardId(0);
    let seen = Epoch(1);
    let before = disks.placement().remove(0);
    let to = (0..3).find(|number| !before.contains(&name(*number))).unwrap();
    disks.report(to).disk_bytes.insert(shard, SHARD_BYTES);
    disks.reports.insert(before[1].clone(), Holdings::default());
    disks.are_downloads_stuck = true;
    disks.world.map.apply(Command::BeginMove { shard, seen, to: name(to) });
    disks.run(secs(100));
    assert_eq!((&disks.placement()[0][0], disks.copies()), (&name(to), [2].into()));
    disks.are_downloads_stuck = false;
    disks.run(secs(2));
    assert!(disks.is_green());
}

#[test]
fn the_next_owner_is_a_replica_that_has_the_data() {
    for lacking in [1, 2] {
        let mut disks = Disks::new(3, 1, 3);
        let before = disks.placement().remove(0);
        disks.are_downloads_stuck = true;
        disks.reports.insert(before[lacking].clone(), Holdings::default());
        disks.world.silent.push(before[0].clone());
        disks.run(secs(12));
        assert_eq!(disks.placement()[0][0], before[3 - lacking]);
    }
}

#[test]
fn no_disk_gets_more_than_it_has_room_for() {
    let mut disks = Disks::new(4, 12, 1);
    let before: Vec<usize> = (0..4).map(|number| disks.held(number)).collect();
    assert!(before[0] >= 2);
    // Only one shard fits below a high watermark.
    for (number, room) in [(1, SHARD_BYTES / 2), (2, SHARD_BYTES * 3 / 2), (3, 0)] {
        disks.space.insert(name(number), Space { free: room + number * (1 << 30), room });
    }
    disks.are_downloads_stuck = true;
    disks.world.map.apply(Command::Leave { node: name(0) });
    disks.run(secs(30));
    let next_owners = disks.world.map.shards().iter().flat_map(|shard| shard.replicas.clone());
    assert_eq!(next_owners.collect::<Vec<_>>(), [name(2)]);
    // Shards that nobody serves may use the space above it.
    disks.world.silence(0);
    disks.run(secs(12));
    assert_eq!((disks.held(0), disks.held(1)), (0, before[1]));
    assert_eq!(Space::new(1_000, 400, 850), Space { free: 400, room: 250 });
}

#[test]
fn a_node_that_cannot_write_hands_everything_over() {
    for (copies, are_hand_overs_stuck) in [(1, false), (2, false), (2, true)] {
        let mut disks = Disks::new(4, 12, copies);
        let before = disks.placement();
        let owned = disks.world.owned(1);
        let held = disks.held(1);
        disks.are_hand_overs_stuck = are_hand_overs_stuck;
        // A short interruption moves nothing.
        for can_write in [false, true, false] {
            disks.report(1).can_write = can_write;
            assert_eq!(disks.run(secs(4)), 0);
        }
        disks.world.rules.rebalance = false;
        disks.run(secs(15));
        assert_eq!((disks.held(1), disks.downloads, disks.is_green()), (0, held, true));
        if copies > 1 {
            for shard in owned.into_iter().map(|shard| shard.0 as usize) {
                assert_eq!(disks.placement()[shard][0], before[shard][1], "not to its replica");
            }
        }
        // The freed space is not filled again at once.
        (disks.world.rules.rebalance, disks.are_hand_overs_stuck) = (true, false);
        disks.report(1).can_write = true;
        disks.run(secs(50));
        assert_eq!(disks.held(1), 0);
        disks.run(secs(60));
        assert!(disks.held(1) > 0);
    }
}

#[test]
fn nothing_moves_while_no_node_can_write() {
    let mut disks = Disks::new(3, 9, 2);
    (0..3).for_each(|number| disks.report(number).can_write = false);
    assert_eq!(disks.run(secs(200)), 0);
    // The replicas of a dead node still take over.
    disks.world.silence(2);
    disks.run(secs(12));
    assert_eq!((disks.world.owned(2), disks.downloads), (Vec::new(), 0));
}

#[test]
fn only_the_shards_of_dead_nodes_change_owners_without_the_database() {
    let mut disks = Disks::new(4, 12, 2);
    let set_database = |disks: &mut Disks, is_up: bool| {
        (0..5).for_each(|number| disks.report(number).reaches_database = is_up);
    };
    set_database(&mut disks, false);
    disks.world.hear(4);
    let shard = disks.world.owned(0)[0];
    let before = disks.placement();
    disks.world.map.apply(Command::Pin { shard, node: Some(name(1)) });
    disks.run(secs(100));
    assert_eq!(disks.placement(), before);

    let owned = disks.world.owned(2);
    disks.world.silence(2);
    disks.run(secs(12));
    disks.world.hear(2);
    assert_eq!(disks.run(secs(100)), 0);
    assert_eq!(disks.world.owned(2), []);

    disks.world.rules.rebalance = false;
    set_database(&mut disks, true);
    disks.run(secs(3));
    assert_eq!(disks.world.owned(2), owned);
    assert!(disks.world.owned(1).contains(&shard) && disks.is_green());
}

#[test]
fn a_node_without_the_database_gets_no_shards_that_others_can_take() {
    for (copies, is_killed) in [(1, false), (2, false), (1, true), (3, true)] {
        let mut disks = Disks::new(4, 24, copies);
        let before = disks.world.owned(2);
        disks.report(2).reaches_database = false;
        match is_killed {
            true => disks.world.silence(1),
            false => _ = disks.world.map.apply(Command::Leave { node: name(1) }),
        }
        disks.run(secs(12));
        assert_eq!((disks.world.owned(1), disks.world.owned(2)), (Vec::new(), before), "{copies}");
    }
}
