//! Tests that a node which fails where others succeed steps aside, and that no other node does.

use super::super::{Fitness, fitness};
use super::disks::Disks;
use super::*;
use crate::health::Impairment;

type Fault = fn(&mut Disks, u64);

const FAULTS: [(Fault, Impairment); 5] = [
    (|disks, node| disks.block(|_, to| to == node), Impairment::IncomingCalls),
    (|disks, node| disks.block(|from, _| from == node), Impairment::OutgoingCalls),
    (
        |disks, node| disks.block(|from, to| (from, to) == ((node + 1) % 3, node)),
        Impairment::IncomingCalls,
    ),
    (|disks, node| disks.report(node).reaches_database = false, Impairment::Database),
    (|disks, node| disks.report(node).reaches_cold_storage = false, Impairment::ColdStorage),
];

impl Disks {
    fn checked(nodes: u64, copies: usize) -> Self {
        let mut disks = Self::new(nodes, 24, copies);
        disks.heal();
        disks
    }

    fn block(&mut self, is_blocked: impl Fn(u64, u64) -> bool) {
        let nodes = self.world.peers.len() as u64;
        for from in 0..nodes {
            let mut failing = self.report(from).cannot_call.clone();
            failing.extend((0..nodes).filter(|to| *to != from && is_blocked(from, *to)).map(name));
            self.report(from).set_cannot_call(failing);
        }
    }

    fn heal(&mut self) {
        for node in 0..self.world.peers.len() as u64 {
            let report = self.report(node);
            report.set_cannot_call([].into());
            (report.reaches_database, report.reaches_cold_storage) = (true, true);
            report.has_passed_checks = true;
        }
    }

    fn impaired(&self) -> Vec<(NodeName, Impairment)> {
        self.world.memory.health.impaired().into_iter().collect()
    }

    fn fitness(&self) -> Fitness {
        let TestCluster { map, peers, raft, memory, rules, now, .. } = &self.world;
        fitness(&Situation { map, peers, raft, memory, rules, now: *now })
    }
}

#[test]
fn a_node_that_fails_alone_loses_its_shards_and_the_leadership() {
    for (fault, cause) in FAULTS {
        for (nodes, copies) in [(3, 1), (3, 2), (20, 1)] {
            let mut disks = Disks::checked(nodes, copies);
            fault(&mut disks, 0);
            assert_eq!((disks.run(secs(9)), disks.fitness()), (0, Fitness::Fit));
            disks.run(secs(4));
            assert_eq!(disks.impaired(), [(name(0), cause)]);
            assert_eq!((disks.held(0), disks.fitness()), (0, Fitness::Impaired), "{cause:?}");
            assert!(disks.is_green());
            disks.heal();
            disks.run(secs(90));
            assert!(disks.held(0) > 0 && disks.fitness() == Fitness::Fit, "{cause:?}");
        }
    }
}

#[test]
fn a_node_keeps_its_shards_while_its_new_password_may_arrive() {
    let mut disks = Disks::checked(3, 2);
    let report = disks.report(0);
    (report.reaches_database, report.awaits_password) = (false, true);
    assert_eq!((disks.run(secs(110)), disks.impaired()), (0, Vec::new()));
    disks.run(secs(15));
    assert_eq!(disks.impaired(), [(name(0), Impairment::Database)]);
}

#[test]
fn nothing_moves_when_all_nodes_fail_alike_and_one_recovers_late() {
    for (fault, cause) in FAULTS {
        let mut disks = Disks::checked(3, 2);
        (0..3).for_each(|node| fault(&mut disks, node));
        assert_eq!(disks.run(secs(60)), 0, "{cause:?}");
        disks.heal();
        fault(&mut disks, 1);
        assert_eq!((disks.run(secs(13)), disks.impaired()), (0, Vec::new()), "{cause:?}");
    }
    let mut disks = Disks::checked(40, 1);
    disks.block(|_, _| true);
    assert_eq!((disks.run(secs(20)), disks.impaired()), (0, Vec::new()));
}

#[test]
fn nodes_that_have_not_checked_cold_storage_prove_nothing() {
    let mut disks = Disks::new(3, 24, 1);
    disks.report(1).reaches_cold_storage = false;
    assert_eq!(disks.run(secs(60)), 0);
}

#[test]
fn a_dead_node_keeps_its_shards_until_another_can_fetch_them() {
    for copies in [1, 2] {
        let mut disks = Disks::checked(3, copies);
        let before = disks.placement();
        (0..3).for_each(|node| disks.report(node).reaches_cold_storage = false);
        disks.world.silence(1);
        disks.run(secs(60));
        // This is the report of a node that has just started.
        let report = disks.report(2);
        (report.reaches_cold_storage, report.has_passed_checks) = (true, false);
        disks.run(secs(2));
        assert_eq!(disks.placement(), before);
        disks.heal();
        disks.run(secs(60));
        assert!(disks.world.owned(1).is_empty());
    }
}

#[test]
fn a_failing_node_gets_no_shards_of_a_dead_one() {
    let mut disks = Disks::checked(4, 1);
    let before = disks.world.owned(2);
    disks.world.silence(1);
    disks.run(secs(8));
    disks.report(2).reaches_cold_storage = false;
    disks.run(secs(4));
    assert_eq!((disks.held(1), disks.world.owned(2)), (0, before));
}

#[test]
fn a_fault_that_comes_and_goes_moves_shards_at_most_once() {
    for (fault, cause) in FAULTS {
        let mut disks = Disks::checked(3, 2);
        for (round, lasts) in [8, 8, 15, 15, 15, 15].into_iter().enumerate() {
            fault(&mut disks, 1);
            let mut commands = disks.run(secs(lasts));
            disks.heal();
            commands += disks.run(secs(35));
            assert_eq!(commands > 0, round == 2, "{cause:?}, round {round}");
        }
    }
}

#[test]
fn an_impaired_node_leads_while_the_others_are_no_majority() {
    let mut disks = Disks::checked(3, 1);
    disks.report(0).reaches_database = false;
    disks.world.silence(1);
    disks.run(secs(13));
    assert_eq!((disks.held(2), disks.fitness()), (24, Fitness::Fit));
    disks.peer(2).suspected = true;
    assert_eq!(disks.fitness(), Fitness::Unsure);
    disks.world.silence(2);
    disks.run(secs(13));
    assert_eq!(disks.fitness(), Fitness::Deaf);
}

#[test]
fn a_node_whose_disk_hangs_loses_its_shards_and_its_vote() {
    let mut disks = Disks::new(4, 24, 2);
    for (hangs, lasts) in [(true, 8), (false, 1), (true, 8)] {
        disks.report(1).has_hung_disk = hangs;
        assert_eq!(disks.run(secs(lasts)), 0);
    }
    disks.run(secs(5));
    assert_eq!(disks.impaired(), [(name(1), Impairment::Disk)]);
    assert_eq!((disks.held(1), disks.world.voters()), (0, vec![100, 102, 103]));
}

#[test]
fn a_leader_whose_disk_hangs_yields_unless_all_disks_do() {
    for (hung, fitness) in [(1, Fitness::Impaired), (3, Fitness::Fit)] {
        let mut disks = Disks::new(3, 24, 2);
        (0..hung).for_each(|node| disks.report(node).has_hung_disk = true);
        assert_eq!((disks.run(secs(30)), disks.fitness()), (0, fitness));
    }
}

#[test]
fn a_dead_and_an_impaired_voter_do_not_leave_all_votes_to_one_disk() {
    for (nodes, voters) in [(3, [100, 101, 102]), (4, [100, 101, 103])] {
        let mut disks = Disks::checked(nodes, 1);
        disks.world.silence(2);
        disks.report(1).reaches_database = false;
        disks.run(secs(60));
        assert_eq!(disks.world.voters(), voters);
    }
}
