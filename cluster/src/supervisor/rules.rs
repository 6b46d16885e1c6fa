use std::time::Duration;

/// [`Rules::restart_grace`] in heartbeat timeouts.
const RESTART_TIMEOUTS: u32 = 6;

/// The leader's timeouts and limits. The defaults suit a cluster in production.
#[derive(Clone, Debug)]
pub struct Rules {
    /// A member that is silent for longer is dead and loses its shards.
    pub heartbeat_timeout: Duration,
    /// Number of nodes that hold each shard, owner included.
    pub copies: usize,
    /// Number of nodes to wait for before shards get their first owners. Otherwise the first node to start would get
    /// them all.
    pub expected_nodes: usize,
    /// How long the set of live nodes must be stable before shards get their first owners.
    pub settle: Duration,
    /// After this time shards get their first owners even if nodes are missing.
    pub form_timeout: Duration,
    /// How long a node that was dead gets no shards after its return. A node that flaps would cause useless copies.
    pub return_grace: Duration,
    /// How long a voter may be dead or impaired before the group may shrink without it. If another node can vote, the
    /// vote moves earlier, together with the node's copies.
    pub voter_grace: Duration,
    /// How long a voter may be lost for good before it is replaced: its node is back with another disk, or is no longer
    /// a member. This is short because, with three voters, one more failed disk would cost the majority. Also how
    /// long a node may be unable to write before it hands its shards over.
    pub disk_grace: Duration,
    /// Like [`Self::voter_grace`], after an orderly stop.
    pub stop_grace: Duration,
    /// Delay before the votes of stopping voters are handed over, when the remaining voters are not a majority. A
    /// restarted node needs this time to rejoin.
    pub departure_grace: Duration,
    /// How long stopping voters wait for successors to receive the log and take over their votes. After that, they are
    /// removed without successors.
    pub successor_grace: Duration,
    /// After this time a node that has left is removed from the members.
    pub member_grace: Duration,
    pub moves_at_once: usize,
    /// Whether shards are rebalanced automatically.
    pub rebalance: bool,
    pub rebalance_interval: Duration,
}

impl Rules {
    /// Returns how long a node that was stopped keeps its place as a holder of its shards: a minute by default.
    pub fn restart_grace(&self) -> Duration {
        self.heartbeat_timeout.saturating_mul(RESTART_TIMEOUTS).min(self.voter_grace)
    }
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            heartbeat_timeout: Duration::from_secs(10),
            copies: 1,
            expected_nodes: 1,
            settle: Duration::from_secs(3),
            form_timeout: Duration::from_secs(60),
            return_grace: Duration::from_secs(30),
            voter_grace: Duration::from_secs(300),
            disk_grace: Duration::from_secs(5),
            stop_grace: Duration::from_secs(60),
            departure_grace: Duration::from_secs(2),
            successor_grace: Duration::from_secs(10),
            member_grace: Duration::from_secs(900),
            moves_at_once: 64,
            rebalance: false,
            rebalance_interval: Duration::from_secs(60),
        }
    }
}

/// Returns the wanted number of voters for a number of members. It is odd, because an even number tolerates no more
/// failures than the odd one below it.
pub fn wanted_voters(members: usize) -> usize {
    match members {
        0..=2 => 1,
        3..=6 => 3,
        _ => 5,
    }
}
