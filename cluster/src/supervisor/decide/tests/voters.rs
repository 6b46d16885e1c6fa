use super::super::{Fitness, fitness};
use super::*;
use crate::consensus::Electorate;

fn votes(add: &[u64], remove: &[u64]) -> Action {
    let ids = |ids: &[u64]| ids.iter().copied().map(RaftId).collect();
    Action::ChangeVoters { add: ids(add), remove: ids(remove) }
}

#[test]
fn voters_grow_from_one_to_three_to_five() {
    let mut world = TestCluster::settled(1, 4);
    assert_eq!(world.voters(), [100]);
    world.hear(1);
    world.run(secs(60));
    assert_eq!(world.voters(), [100], "two are no better than one");
    world.hear(2);
    let actions = world.run(secs(10));
    let changes: Vec<&Action> =
        actions.iter().filter(|action| !matches!(action, Action::Propose(_))).collect();
    assert_eq!(
        changes,
        [
            &Action::AddLearner { id: RaftId(101), member: member(1) },
            &Action::AddLearner { id: RaftId(102), member: member(2) },
            &votes(&[101, 102], &[]),
        ]
    );
    for number in 3..6 {
        world.hear(number);
    }
    world.run(secs(60));
    assert_eq!(world.voters(), [100, 101, 102]);
    world.hear(6);
    world.run(secs(60));
    assert_eq!((world.voters().len(), world.raft.learners.len()), (5, 0));
}

#[test]
fn one_change_of_the_voters_at_a_time() {
    let mut world = TestCluster::new(7, 4);
    world.run(TICK);
    let actions = world.tick();
    let changes = actions.iter().filter(|action| !matches!(action, Action::Propose(_)));
    assert_eq!(changes.count(), 1);
}

#[test]
fn voters_are_chosen_from_different_zones() {
    let mut world = TestCluster::new(6, 4);
    for (number, zone) in ["a", "a", "a", "b", "b", "c"].into_iter().enumerate() {
        world.peers.get_mut(&name(number as u64)).unwrap().zone = Some(zone.to_owned());
    }
    world.run(secs(20));
    assert_eq!(world.voters(), [100, 103, 105]);
}

/// Returns a settled cluster with a node for each letter, which is its zone.
fn in_zones(zones: &str) -> TestCluster {
    let mut world = TestCluster::new(0, 0);
    add_in_zones(&mut world, zones);
    world.run(secs(20));
    world
}

fn add_in_zones(world: &mut TestCluster, zones: &str) {
    for zone in zones.chars() {
        let number = world.peers.len() as u64;
        world.hear(number);
        world.peers.get_mut(&name(number)).unwrap().zone = Some(zone.to_string());
    }
}

fn zones_of_voters(world: &TestCluster) -> String {
    let zone = |voter: &RaftNode| world.peers[&voter.name].zone.clone().unwrap();
    let mut zones: Vec<String> = world.raft.voters.values().map(zone).collect();
    zones.sort();
    zones.concat()
}

#[test]
fn zones_that_are_added_later_get_voters() {
    for (first, later, expected, count) in [
        ("aab", "bcc", "abc", 1),
        ("aaa", "bc", "abc", 2),
        ("aaaaaaa", "bbcc", "aabbc", 3),
        // With two zones, one always has the majority.
        ("aaa", "bbb", "aab", 1),
        ("aab", "bbb", "aab", 0),
        // Of five voters, three would be in one zone.
        ("aaaaaaa", "bc", "abc", 3),
    ] {
        let mut world = in_zones(first);
        add_in_zones(&mut world, later);
        let actions = world.run(secs(15));
        assert_eq!(zones_of_voters(&world), expected, "{first} and {later}: {actions:?}");
        assert_eq!(changes(&actions).len(), count, "{first} and {later}: {actions:?}");
        assert!(world.voters().contains(&100), "the leader keeps its vote");
        assert_eq!((world.run(secs(600)), world.raft.learners.len()), (Vec::new(), 0));
    }
}

#[test]
fn votes_move_between_zones_only_while_all_voters_are_steady() {
    let mut world = in_zones("aab");
    world.silence(2);
    world.run(secs(15));
    world.hear(2);
    add_in_zones(&mut world, "c");
    assert_eq!(changes(&world.run(secs(25))), [] as [&Action; 0]);
    assert_eq!(changes(&world.run(secs(10))), [&votes(&[103], &[101])]);
}

#[test]
fn a_zone_gets_its_vote_back_after_an_outage() {
    let mut world = in_zones("abca");
    world.silence(2);
    world.run(secs(400));
    assert_eq!(zones_of_voters(&world), "aab");
    world.hear(2);
    assert_eq!(changes(&world.run(secs(25))), [] as [&Action; 0]);
    world.run(secs(10));
    assert_eq!(zones_of_voters(&world), "abc");
}

#[test]
fn the_vote_of_a_dead_node_moves_when_its_copies_do() {
    for (copies, waited) in [(1, 9), (2, 19)] {
        let mut disks = disks::Disks::new(5, 24, copies);
        for (dead, voters) in [(1, [100, 102, 103]), (2, [100, 103, 104])] {
            disks.world.silence(dead);
            disks.run(secs(waited));
            assert!(disks.held(dead) > 0 && disks.world.voters().contains(&(100 + dead)));
            disks.run(secs(4));
            assert_eq!((disks.held(dead), disks.world.voters()), (0, voters.to_vec()));
        }
        disks.world.hear(1);
        disks.run(secs(60));
        assert_eq!(disks.world.voters(), [100, 103, 104]);
    }
}

fn electorate(since: u64, ids: [u64; 3]) -> Electorate {
    Electorate { since, sets: vec![ids.map(RaftId).into()], is_settled: true }
}

#[test]
fn a_voter_learns_from_gossip_that_it_was_replaced() {
    let mut world = TestCluster::settled(4, 8);
    (world.raft.leads, world.raft.electorate) = (false, electorate(5, [100, 101, 102]));
    let current = world.map.version();
    for (gossiped, map_version, expected) in [
        (electorate(9, [101, 102, 103]), current, Fitness::Replaced),
        (electorate(9, [100, 102, 103]), current, Fitness::Fit),
        (electorate(2, [101, 102, 103]), current, Fitness::Fit),
        // The peer belongs to the group from before a recovery.
        (electorate(9, [101, 102, 103]), current - 1, Fitness::Fit),
    ] {
        let peer = world.peers.get_mut(&name(3)).unwrap();
        (peer.electorate, peer.map_version) = (Some(gossiped), map_version);
        let TestCluster { map, peers, raft, memory, rules, now, .. } = &world;
        assert_eq!(fitness(&Situation { map, peers, raft, memory, rules, now: *now }), expected);
    }
}

#[test]
fn a_learner_learns_from_gossip_that_it_was_removed() {
    let mut world = TestCluster::settled(4, 8);
    assert_eq!(world.voters(), [100, 101, 102]);
    (world.raft.id, world.raft.electorate) = (RaftId(103), electorate(5, [100, 101, 102]));
    world.raft.learners.insert(RaftId(103), member(3));
    for (gossiped, is_removed) in [
        (electorate(5, [100, 101, 102]), false),
        (electorate(6, [100, 101, 102]), true),
        (electorate(7, [100, 101, 103]), false),
    ] {
        let peer = world.peers.get_mut(&name(1)).unwrap();
        (peer.electorate, peer.map_version) = (Some(gossiped), world.map.version());
        assert_eq!(world.raft.is_replaced(&world.peers, world.map.version()), is_removed);
    }
}

#[test]
fn two_lost_voters_with_one_replacement_leave_no_even_number() {
    let mut world = TestCluster::settled(8, 8);
    let voters = world.voters();
    assert_eq!(voters.len(), 5);
    let lost: Vec<u64> = voters.iter().copied().filter(|id| *id != 100).take(2).collect();
    // Only one of the other three nodes could vote.
    let others: Vec<u64> = (101..108).filter(|id| !voters.contains(id)).collect();
    for id in lost.iter().chain(&others[1..]) {
        world.silence(id - 100);
    }
    let actions = world.run(secs(400));
    let changes = actions.iter().filter(|action| matches!(action, Action::ChangeVoters { .. }));
    // One lost voter is replaced. The other keeps its vote, because no node can replace it.
    let changes: Vec<&Action> = changes.collect();
    assert_eq!(changes, [&votes(&others[..1], &lost[..1])], "{actions:?}");
}

#[test]
fn a_dead_voter_without_replacement_stays() {
    let mut world = TestCluster::settled(3, 8);
    world.silence(1);
    world.run(secs(3_000));
    assert_eq!(world.voters(), [100, 101, 102]);
}

#[test]
fn a_node_with_a_new_disk_votes_soon_if_no_other_can() {
    for (nodes, next) in [(3, 201), (4, 103)] {
        let mut world = TestCluster::settled(nodes, 0);
        world.rules.copies = 2;
        world.silence(1);
        world.run(secs(15));
        world.hear(1);
        world.peers.get_mut(&name(1)).unwrap().raft_id = Some(RaftId(201));
        let actions = world.run(secs(7));
        let changes = actions.iter().filter(|action| matches!(action, Action::ChangeVoters { .. }));
        assert_eq!(changes.collect::<Vec<_>>(), [&votes(&[next], &[101])], "{actions:?}");
    }
}

#[test]
fn a_voter_whose_disk_is_lost_is_replaced_soon() {
    let mut world = TestCluster::settled(3, 8);
    world.peers.get_mut(&name(1)).unwrap().raft_id = Some(RaftId(201));
    assert_eq!(world.run(secs(4)), []);
    let actions = world.run(secs(3));
    assert_eq!(
        actions,
        [Action::AddLearner { id: RaftId(201), member: member(1) }, votes(&[201], &[101]),]
    );
}

#[test]
fn voters_shrink_with_the_cluster() {
    let mut world = TestCluster::settled(7, 0);
    assert_eq!(world.voters().len(), 5);
    let gone: Vec<u64> = world.voters().into_iter().filter(|id| *id != 100).take(2).collect();
    for id in &gone {
        let number = id - 100;
        world.peers.remove(&name(number));
        world.map.apply(Command::Remove { node: name(number) });
    }
    let actions = world.run(secs(60));
    assert_eq!(world.voters().len(), 3);
    assert!(actions.contains(&votes(&[], &gone)), "{actions:?}");
    // The leader's own vote is removed last.
    for number in 1..7 {
        world.map.apply(Command::Leave { node: name(number) });
        world.peers.remove(&name(number));
        world.map.apply(Command::Remove { node: name(number) });
    }
    assert_eq!(world.map.members().len(), 1);
    world.run(secs(120));
    // Two of three voters are gone at once. Nothing can be decided without them, so nothing is tried.
    assert_eq!(world.voters().len(), 3);
}

#[test]
fn live_voters_shrink_in_one_change() {
    let mut world = TestCluster::settled(7, 0);
    let others: Vec<u64> =
        (1..7).filter(|number| !world.voters().contains(&(100 + number))).collect();
    for number in &others {
        world.peers.remove(&name(*number));
        world.map.apply(Command::Remove { node: name(*number) });
    }
    world.run(secs(60));
    assert_eq!(world.voters().len(), 3);
    assert!(world.voters().contains(&100));
    assert_eq!(world.raft.learners.len(), 0);
}

#[test]
fn silent_voters_are_removed_first() {
    let mut world = TestCluster::settled(7, 0);
    let voters = world.voters();
    let silent = voters.iter().copied().find(|id| *id != 100).unwrap();
    world.rules.copies = 2;
    world.silence(silent - 100);
    world.run(secs(12));
    assert_eq!(world.voters(), voters);
    for number in (101..107).filter(|id| !voters.contains(id)).map(|id| id - 100) {
        world.peers.remove(&name(number));
        world.map.apply(Command::Remove { node: name(number) });
    }
    world.run(secs(5));
    assert_eq!(world.voters().len(), 3);
    assert!(!world.voters().contains(&silent), "{silent} of {:?}", world.voters());
}

#[test]
fn a_change_that_was_not_finished_comes_first() {
    let mut world = TestCluster::settled(3, 0);
    world.raft.changing = true;
    world.peers.get_mut(&name(1)).unwrap().grpc = "127.0.0.1:9".to_owned();
    let member = RaftNode { name: name(1), address: "127.0.0.1:9".to_owned() };
    assert_eq!(world.run(TICK), [Action::Settle]);
    assert_eq!(world.run(secs(5)), [Action::AddLearner { id: RaftId(101), member }]);
}

#[test]
fn dead_learners_are_removed() {
    let mut world = TestCluster::settled(2, 0);
    world.hear(2);
    world.run(TICK);
    world.carry_out(&Action::AddLearner { id: RaftId(109), member: member(9) });
    world.run(secs(60));
    assert_eq!(world.voters(), [100, 101, 102]);
    assert_eq!(world.raft.learners.len(), 0);
}

fn stop(world: &mut TestCluster, number: u64) {
    world.peers.get_mut(&name(number)).unwrap().draining = true;
    world.map.apply(Command::Leave { node: name(number) });
}

fn changes(actions: &[Action]) -> Vec<&Action> {
    actions.iter().filter(|action| matches!(action, Action::ChangeVoters { .. })).collect()
}

#[test]
fn voters_that_stop_together_hand_over_their_votes_where_too_few_stay() {
    for (nodes, stopping, voters) in [
        // One of three stops, as in a restart: nothing changes.
        (3, &[1][..], &[100, 101, 102][..]),
        (5, &[1], &[100, 101, 102]),
        // Three of five nodes stay, or one of three.
        (5, &[1, 2], &[100, 103, 104]),
        (3, &[1, 2], &[100]),
        // The leader stops as well.
        (5, &[0, 1], &[102, 103, 104]),
        (2, &[0], &[101]),
        // Two voters would tolerate no failure either, so one stopping voter keeps its vote.
        (5, &[0, 1, 2], &[100, 103, 104]),
        // All nodes stop, so all keep their votes.
        (3, &[0, 1, 2], &[100, 101, 102]),
    ] {
        let mut world = TestCluster::settled(nodes, 8);
        stopping.iter().for_each(|number| stop(&mut world, *number));
        let actions = world.run(secs(8));
        assert_eq!(world.voters(), voters, "{stopping:?} of {nodes}: {actions:?}");
        assert!(changes(&actions).len() <= 1, "{actions:?}");
    }
}

#[test]
fn voters_that_stop_do_not_wait_long_for_successors_that_get_no_log() {
    let mut world = TestCluster::settled(5, 8);
    [1, 2].into_iter().for_each(|number| stop(&mut world, number));
    let mut decided = Vec::new();
    for _ in 0..30 {
        world.pass(TICK);
        decided = world.tick();
        // The log does not reach the learners, so none of them can be promoted.
        for action in decided.iter().filter(|action| matches!(action, Action::AddLearner { .. })) {
            world.carry_out(action);
        }
    }
    assert!(decided.contains(&votes(&[], &[101, 102])), "{decided:?}");
}

#[test]
fn a_voter_that_stopped_gracefully_is_replaced_after_a_minute() {
    let mut world = TestCluster::settled(4, 0);
    world.rules.copies = 2;
    stop(&mut world, 1);
    world.run(secs(5));
    world.peers.get_mut(&name(1)).unwrap().liveness = Liveness::Left;
    assert_eq!(changes(&world.run(secs(55))), [] as [&Action; 0]);
    assert_eq!(changes(&world.run(secs(10))), [&votes(&[103], &[101])]);
}

#[test]
fn a_drained_node_that_keeps_running_loses_its_vote() {
    let mut world = TestCluster::settled(4, 8);
    world.map.apply(Command::Leave { node: name(1) });
    // A restarted node is still marked as leaving until it has rejoined.
    assert_eq!(changes(&world.run(secs(25))), [] as [&Action; 0]);
    assert_eq!(changes(&world.run(secs(10))), [&votes(&[103], &[101])]);
}
