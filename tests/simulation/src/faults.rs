//! The faults of a simulation, as determined by its seed.

use std::fmt;
use std::time::Duration;

use aeterna_testkit::Random;

use crate::remote::LinkQuality;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Partition(usize, usize),
    OneWayPartition {
        from: usize,
        to: usize,
    },
    Isolation(usize),
    /// Calls are lost, while gossip passes. `None` stands for all nodes.
    BlockedCalls {
        from: Option<usize>,
        to: Option<usize>,
    },
    /// This many messages in a thousand are lost.
    Loss(u64),
    /// Messages take up to this long, and may overtake each other.
    Delay(Duration),
    Crash(usize),
    CrashWithDisks(usize),
    /// A node is down until it has lost its shards, and returns while no other node can restore them from cold storage.
    CrashWithoutSuccessor(usize),
    /// A node stops in an orderly way, and starts again later with its disks.
    Drain(usize),
    /// A node's process is paused for some time, as by SIGSTOP.
    Pause(usize),
    /// A node is paused while it indexes or uploads, for longer than the heartbeat timeout.
    PauseAtWork(usize),
    /// Each access to a node's disk takes up to this long.
    SlowDisk(usize, Duration),
    /// A node's disk for shards has no space, so that it can neither index nor download.
    FullDisk(usize),
    /// A node's clock runs at this rate, in thousandths.
    Clock(usize, u64),
    NoStore(usize),
    NoDatabase(usize),
    /// No node reaches the database.
    LostDatabase,
    BadStore,
    BadDatabase,
    /// The leader crashes, and crashes again after each vote that it grants. The other two voters cannot reach each
    /// other.
    CrashAtVotes {
        leader: usize,
        others: (usize, usize),
    },
}

pub(crate) const BAD_STORE: LinkQuality = LinkQuality {
    latency: Duration::from_millis(200),
    refused: 60,
    lost: 60,
    unanswered: 80,
    delayed: 120,
    delay: Duration::from_secs(6),
};

/// The link to the database during [`Fault::BadDatabase`]. Requests arrive either in time or never.
pub(crate) const BAD_DATABASE: LinkQuality = LinkQuality {
    latency: Duration::from_millis(150),
    refused: 60,
    lost: 60,
    unanswered: 60,
    delayed: 0,
    delay: Duration::ZERO,
};

#[derive(Clone, Copy)]
struct Kind {
    name: &'static str,
    make: fn(usize, usize, &mut Random) -> Fault,
}

impl fmt::Debug for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

const fn kind(name: &'static str, make: fn(usize, usize, &mut Random) -> Fault) -> Kind {
    Kind { name, make }
}

const KINDS: [Kind; 21] = [
    kind("BlockedCalls", |one, other, rng| {
        let ends = [(None, Some(one)), (Some(one), None), (Some(one), Some(other))];
        let (from, to) = ends[rng.index(ends.len())];
        Fault::BlockedCalls { from, to }
    }),
    kind("Partition", |one, other, _| Fault::Partition(one, other)),
    kind("OneWayPartition", |from, to, _| Fault::OneWayPartition { from, to }),
    kind("Isolation", |one, _, _| Fault::Isolation(one)),
    kind("Loss", |_, _, rng| Fault::Loss(rng.between(20, 300))),
    kind("Delay", |_, _, rng| Fault::Delay(rng.millis(100, 1_500))),
    kind("Crash", |one, _, _| Fault::Crash(one)),
    kind("CrashWithDisks", |one, _, _| Fault::CrashWithDisks(one)),
    kind("CrashWithoutSuccessor", |one, _, _| Fault::CrashWithoutSuccessor(one)),
    kind("Drain", |one, _, _| Fault::Drain(one)),
    kind("Pause", |one, _, _| Fault::Pause(one)),
    kind("PauseAtWork", |one, _, _| Fault::PauseAtWork(one)),
    kind("SlowDisk", |one, _, rng| Fault::SlowDisk(one, rng.millis(50, 800))),
    kind("Clock", |one, _, rng| Fault::Clock(one, rng.between(850, 1_150))),
    kind("NoStore", |one, _, _| Fault::NoStore(one)),
    kind("NoDatabase", |one, _, _| Fault::NoDatabase(one)),
    kind("FullDisk", |one, _, _| Fault::FullDisk(one)),
    kind("LostDatabase", |_, _, _| Fault::LostDatabase),
    kind("BadStore", |_, _, _| Fault::BadStore),
    kind("BadDatabase", |_, _, _| Fault::BadDatabase),
    // These nodes are placeholders: the leader and the other voters replace them when the fault begins.
    kind("CrashAtVotes", |one, other, _| Fault::CrashAtVotes { leader: one, others: (one, other) }),
];

/// How often each kind of fault occurs in a simulation.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    nodes: usize,
    weights: Vec<(u64, Kind)>,
    pub pause: Duration,
    pub lasts: Duration,
}

impl Plan {
    pub(crate) fn new(rng: &mut Random, nodes: usize) -> Self {
        // Each seed favours a few kinds of faults, because that finds more bugs than an even mix of all kinds.
        let weights = KINDS.map(|kind| {
            let weight = match rng.below(4) {
                0 => 0,
                1 => 1,
                2 => 3,
                _ => 8,
            };
            (weight, kind)
        });
        let pause = rng.millis(1_000, 4_000);
        let lasts = rng.millis(2_000, 9_000);
        Self { nodes, weights: weights.to_vec(), pause, lasts }
    }

    pub(crate) fn next(&self, rng: &mut Random) -> Option<Fault> {
        let all: u64 = self.weights.iter().map(|(weight, _)| weight).sum();
        if all == 0 {
            return None;
        }
        let mut drawn = rng.below(all);
        for (weight, kind) in &self.weights {
            if drawn < *weight {
                let one = rng.index(self.nodes);
                let other = (one + 1 + rng.index(self.nodes - 1)) % self.nodes;
                return Some((kind.make)(one, other, rng));
            }
            drawn -= weight;
        }
        None
    }
}
