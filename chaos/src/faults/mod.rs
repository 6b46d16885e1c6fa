//! Defines the kinds of faults and their schedule.

mod clock;
mod failover;
mod forge;
mod inject;
mod lasting;
mod majority;
mod outage;
mod restore;
mod sequence;
mod subject;

use aeterna_testkit::Random;
use clap::ValueEnum;

pub(crate) use inject::inject;

/// A run of at least this length has time for [`Kind::StopDatabaseLong`].
const LONG_RUN_MINUTES: f64 = 30.0;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Kind {
    /// SIGKILL of a node
    KillOne,
    /// SIGKILL of two nodes at once
    KillTwo,
    /// SIGKILL of the leader
    KillLeader,
    /// SIGKILL during a shard move: of the owner, the next owner or the leader
    KillDuringMove,
    /// SIGKILL of all holders of a large shard, then of the node that searches it while restoring it
    KillDuringRestore,
    /// SIGKILL of a node with pending uploads
    KillDuringUpload,
    /// SIGTERM, and SIGKILL before the node has handed everything over
    KillDuringDrain,
    /// SIGKILL of a node, which comes back with an empty disk
    LoseDisk,
    /// SIGSTOP and SIGCONT of a node
    Pause,
    /// SIGSTOP and SIGCONT of the leader
    PauseLeader,
    /// Packets between one node and the others are dropped in both directions
    CutOff,
    /// Packets between one node and the others are dropped in one direction
    CutOneWay,
    /// The network is partitioned into two groups of nodes
    Split,
    /// A node reaches neither database nor object store
    CutFromServers,
    /// A node's disk is full
    FillDisk,
    /// SIGKILL of the object store, which is started again
    RestartStore,
    /// SIGSTOP and SIGCONT of the object store
    PauseStore,
    /// The database is stopped (SIGINT) and started again
    RestartDatabase,
    /// The database stops without a clean shutdown (SIGQUIT), and is started again
    CrashDatabase,
    /// Every node in turn is stopped (SIGTERM) and started again
    RollingRestart,
    /// The forge goes away after a push, and the repository's owner is killed and loses its disk
    LoseForge,
    /// SIGKILL of all holders of a large shard; the object store is paused or killed while the shard is searched from it
    BreakStoreDuringRestore,
    /// Lasting: a node gossips, but cannot be called
    NoCallsIn,
    /// Lasting: a node gossips, but cannot call the others
    NoCallsOut,
    /// Lasting: a node does not reach the database
    NoDatabase,
    /// Lasting: a node does not reach the object store
    NoBucket,
    /// Lasting: packets between one node and the others are dropped in both directions
    NoPeers,
    /// Lasting: packets from the other nodes to one are dropped
    NoPeersIn,
    /// Lasting: packets from one node to the others are dropped
    NoPeersOut,
    /// Lasting: a node that receives no IP fragments is killed and started again
    NoFragments,
    /// SIGKILL of a node and SIGSTOP of its partner 35 s later, with a push each second; counts the spoiled answers
    KillThenPause,
    /// A repository is removed while its owner is cut off, and is then searched through that node
    RemoveWhileCutOff,
    /// The database loses its last commits: an addition, a push and a removal
    Failover,
    /// Lasting: a node's disk completes no sync
    HungDisk,
    /// Lasting: the leader's disk completes no sync
    HungLeaderDisk,
    /// A node starts with a clock that is two years ahead, and then behind; the audit log and other data must survive
    WrongClock,
    /// SIGKILL of one voter after another, each as soon as a node reports green
    KillsInARow,
    /// SIGKILL of a majority of the voters at once; they return when the other nodes answer completely
    KillMajority,
    /// The database is down for some seconds, while users search with credentials that they have never used
    StopDatabase,
    /// The same for eleven minutes; a run of at least 30 minutes has this once
    StopDatabaseLong,
}

impl Kind {
    /// This kind and all after it take long.
    const FIRST_SLOW: Self = Self::NoCallsIn;

    /// Returns the name that `--only` accepts.
    pub(crate) fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Returns whether the kind of this name ends one node at a time, and leaves the network and the servers alone.
    pub(crate) fn loses_one_node(name: &str) -> bool {
        let kinds = [
            Self::KillOne,
            Self::KillLeader,
            Self::KillDuringMove,
            Self::KillDuringUpload,
            Self::KillDuringDrain,
            Self::LoseDisk,
            Self::RollingRestart,
        ];
        kinds.iter().any(|kind| kind.name() == name)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub(crate) kind: Kind,
    /// Milliseconds without a fault before this one.
    pub(crate) gap: u64,
    /// Duration of the fault in milliseconds.
    pub(crate) hold: u64,
    /// Chooses the affected nodes.
    pub(crate) random: Random,
}

impl Step {
    pub(crate) fn new(kind: Kind, random: &mut Random) -> Self {
        let gap = random.between(500, 3000);
        // Some faults end before any node counts as dead.
        let hold = random.between(500, 9000);
        Self { kind, gap, hold, random: Random::new(random.below(u64::MAX)) }
    }
}

/// An endless schedule: the quick kinds in random order, then the slow ones, and so on. A short run thus has many kinds.
pub(crate) struct Schedule {
    random: Random,
    /// The next deck is the first.
    groups: [Vec<Kind>; 2],
    deck: Vec<Kind>,
    /// Whether the long outage of the database has yet to be put at the end of the first deck.
    is_long_outage_due: bool,
}

impl Schedule {
    /// Returns the schedule for a seed. An empty `only` selects all kinds, but the long outage only once in a long run.
    pub(crate) fn new(seed: u64, only: &[Kind], minutes: f64) -> Self {
        let mut kinds = only.to_vec();
        if only.is_empty() {
            kinds.extend(Kind::value_variants());
            kinds.retain(|kind| *kind != Kind::StopDatabaseLong);
        }
        let (quick, slow) = kinds.into_iter().partition(|kind| *kind < Kind::FIRST_SLOW);
        Self {
            random: Random::named(seed, "schedule"),
            groups: [quick, slow],
            deck: Vec::new(),
            is_long_outage_due: only.is_empty() && minutes >= LONG_RUN_MINUTES,
        }
    }
}

impl Iterator for Schedule {
    type Item = Step;

    fn next(&mut self) -> Option<Step> {
        while self.deck.is_empty() {
            self.deck.clone_from(&self.groups[0]);
            self.groups.reverse();
            self.random.shuffle(&mut self.deck);
        }
        if std::mem::take(&mut self.is_long_outage_due) {
            self.deck.insert(0, Kind::StopDatabaseLong);
        }
        Some(Step::new(self.deck.pop()?, &mut self.random))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_gives_one_schedule_in_which_every_kind_has_its_turn() {
        let mut repeated = Kind::value_variants().to_vec();
        repeated.retain(|kind| *kind != Kind::StopDatabaseLong);
        let all = repeated.len();
        let take = |seed| {
            let steps = Schedule::new(seed, &[], 5.0).take(2 * all);
            steps.map(|step| (step.kind, step.gap, step.hold)).collect::<Vec<_>>()
        };
        assert_eq!(take(1), take(1));
        assert_ne!(take(1), take(2));
        for round in take(1).chunks(all) {
            let mut kinds: Vec<Kind> = round.iter().map(|(kind, ..)| *kind).collect();
            kinds.sort_unstable();
            assert_eq!(kinds, repeated);
        }
    }

    #[test]
    fn a_long_run_has_one_long_outage_before_the_slow_faults() {
        for minutes in [30.0, 60.0] {
            let mut kinds = Schedule::new(1, &[], minutes).take(500).map(|step| step.kind);
            assert_eq!(kinds.find(|kind| *kind >= Kind::FIRST_SLOW), Some(Kind::StopDatabaseLong));
            assert!(kinds.all(|kind| kind != Kind::StopDatabaseLong));
        }
    }

    #[test]
    fn only_selected_faults_are_scheduled() {
        let kinds: Vec<Kind> =
            Schedule::new(1, &[Kind::Pause], 60.0).take(3).map(|step| step.kind).collect();
        assert_eq!(kinds, [Kind::Pause; 3]);
    }
}
