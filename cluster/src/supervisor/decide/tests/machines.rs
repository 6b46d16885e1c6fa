//! Tests that copies and votes avoid sharing a machine.

use std::collections::BTreeSet;

use super::disks::Disks;
use super::*;

impl Disks {
    /// Each letter is the machine of one node.
    fn set_machines(&mut self, machines: &str) {
        for (number, machine) in (0..).zip(machines.chars()) {
            self.report(number).machine = Some(machine.to_string());
        }
    }

    fn machines_of_voters(&mut self) -> String {
        let voters = self.world.voters().into_iter();
        let mut machines =
            Vec::from_iter(voters.map(|id| self.report(id - 100).machine.clone().unwrap()));
        machines.sort();
        machines.concat()
    }
}

#[test]
fn copies_and_votes_leave_a_machine_that_a_node_has_moved_to() {
    let mut disks = Disks::new(4, 12, 2);
    disks.set_machines("abcd");
    assert_eq!((disks.run(secs(30)), disks.world.voters()), (0, vec![100, 101, 102]));
    for machines in ["aacd", "abad", "abca"] {
        disks.set_machines(machines);
        disks.run(secs(60));
        for holders in disks.placement() {
            let held =
                (0..).zip(machines.chars()).filter(|(node, _)| holders.contains(&name(*node)));
            let spanned = BTreeSet::from_iter(held.map(|(_, machine)| machine));
            assert_eq!(spanned.len(), 2, "{machines}: {holders:?}");
        }
        assert_eq!(BTreeSet::from_iter(disks.machines_of_voters().chars()).len(), 3, "{machines}");
        let voters = disks.world.voters();
        assert_eq!((disks.run(secs(60)), disks.world.voters()), (0, voters));
        assert!(disks.is_green() && disks.world.raft.learners.is_empty());
    }
}

#[test]
fn votes_are_spread_over_zones_and_then_over_machines() {
    for (zones, machines, expected) in [
        ("", "aaaa", "aaa"),
        ("", "aaabc", "abc"),
        // With two machines, one always has the majority.
        ("", "aaabb", "aab"),
        // Of five voters, three would be on one machine.
        ("", "aaaaabc", "abc"),
        // The vote moves within its zone, and not to the other voter's machine.
        ("xxyyx", "aabbc", "abc"),
        // A third zone outweighs a third machine.
        ("xyzx", "aabc", "aab"),
    ] {
        let mut disks = Disks::new(machines.len() as u64, 8, 1);
        for (number, zone) in (0..).zip(zones.chars()) {
            disks.peer(number).zone = Some(zone.to_string());
        }
        disks.set_machines(machines);
        disks.run(secs(15));
        assert_eq!(disks.machines_of_voters(), expected, "{zones} and {machines}");
        assert_eq!((disks.world.run(secs(5)), disks.world.raft.learners.len()), (Vec::new(), 0));
    }
}
