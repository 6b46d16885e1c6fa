//! Metrics of the cluster and of cold storage.

use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use aeterna_repo::RestoredMirrors;
use aeterna_repo::cold_storage::{ColdCounts, ColdOutcome, LastBackups};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

/// In seconds. Restores take from milliseconds (an empty shard) to minutes.
const RESTORE_BUCKETS: [f64; 11] = [0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 15.0, 60.0, 300.0];
/// In nodes per search.
const WIDTH_BUCKETS: [f64; 8] = [1.0, 2.0, 3.0, 5.0, 10.0, 25.0, 100.0, 500.0];

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct SourceLabels {
    source: &'static str,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OutcomeLabels {
    outcome: &'static str,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct StateLabels {
    state: &'static str,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct ReasonLabels {
    reason: String,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct NodeLabels {
    node: String,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OperationLabels {
    operation: &'static str,
    outcome: &'static str,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct KindLabels {
    kind: &'static str,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct DirectionLabels {
    direction: &'static str,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct MachineLabels {
    machine: String,
    loss: &'static str,
}

#[derive(Debug)]
pub struct ClusterMetrics {
    forwards: Family<OutcomeLabels, Counter>,
    scatter_width: Histogram,
    parts: Family<OutcomeLabels, Counter>,
    hedges: Family<OutcomeLabels, Counter>,
    part_wait: Family<NodeLabels, Histogram>,
    resumed: Counter,
    parts_running: Gauge,
    restores: Family<SourceLabels, Counter>,
    restored_bytes: Family<SourceLabels, Counter>,
    restore_duration: Family<SourceLabels, Histogram>,
    restore_failures: Counter,
    restored_mirrors: Family<SourceLabels, Counter>,
    restored_mirror_bytes: Counter,
    owner_changes: Counter,
    has_leader: Gauge,
    unreachable: Gauge,
    moves: Gauge,
    moves_ended: Family<OutcomeLabels, Counter>,
    elections: Counter,
    shards: Family<StateLabels, Gauge>,
    nodes: Family<StateLabels, Gauge>,
    oldest_heartbeat: Gauge<f64, std::sync::atomic::AtomicU64>,
    highest_phi: Gauge<f64, std::sync::atomic::AtomicU64>,
    term: Gauge,
    applied: Gauge,
    lag: Gauge,
    map_version: Gauge,
    not_uploaded: Gauge,
    oldest_upload: Gauge<f64, std::sync::atomic::AtomicU64>,
    cold_operations: Family<OperationLabels, Counter>,
    cold_bytes: Family<DirectionLabels, Counter>,
    cold_retries: Counter,
    search_fetches: Counter,
    backups: Family<KindLabels, Gauge<f64, std::sync::atomic::AtomicU64>>,
    drill: Gauge<f64, std::sync::atomic::AtomicU64>,
    missing_copies: Gauge,
    critical_machines: Family<MachineLabels, Gauge>,
    impaired: Family<ReasonLabels, Gauge>,
    replicas: Gauge,
    oldest_replica: Gauge<f64, std::sync::atomic::AtomicU64>,
    refused_packets: Family<ReasonLabels, Gauge>,
    refused_calls: Family<ReasonLabels, Gauge>,
}

/// Creates a histogram without buckets. Each node has one such histogram per peer, so buckets would
/// make too many time series.
fn sum_and_count() -> Histogram {
    Histogram::new([])
}

fn restore_histogram() -> Histogram {
    Histogram::new(RESTORE_BUCKETS)
}

impl Default for ClusterMetrics {
    fn default() -> Self {
        Self {
            forwards: Family::default(),
            scatter_width: Histogram::new(WIDTH_BUCKETS),
            parts: Family::default(),
            hedges: Family::default(),
            part_wait: Family::new_with_constructor(sum_and_count),
            resumed: Counter::default(),
            parts_running: Gauge::default(),
            restores: Family::default(),
            restored_bytes: Family::default(),
            restore_duration: Family::new_with_constructor(restore_histogram),
            restore_failures: Counter::default(),
            restored_mirrors: Family::default(),
            restored_mirror_bytes: Counter::default(),
            owner_changes: Counter::default(),
            has_leader: Gauge::default(),
            unreachable: Gauge::default(),
            moves: Gauge::default(),
            moves_ended: Family::default(),
            elections: Counter::default(),
            shards: Family::default(),
            nodes: Family::default(),
            oldest_heartbeat: Gauge::default(),
            highest_phi: Gauge::default(),
            term: Gauge::default(),
            applied: Gauge::default(),
            lag: Gauge::default(),
            map_version: Gauge::default(),
            not_uploaded: Gauge::default(),
            oldest_upload: Gauge::default(),
            cold_operations: Family::default(),
            cold_bytes: Family::default(),
            cold_retries: Counter::default(),
            search_fetches: Counter::default(),
            backups: Family::default(),
            drill: Gauge::default(),
            missing_copies: Gauge::default(),
            critical_machines: Family::default(),
            impaired: Family::default(),
            replicas: Gauge::default(),
            oldest_replica: Gauge::default(),
            refused_packets: Family::default(),
            refused_calls: Family::default(),
        }
    }
}

/// Decrements the gauge of running parts on drop.
#[derive(Debug)]
pub struct PartRunning(Gauge);

impl Drop for PartRunning {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// Values measured at each scrape.
#[derive(Clone, Debug, Default)]
pub struct ClusterGauges {
    pub shards: Vec<(&'static str, u64)>,
    pub nodes: Vec<(&'static str, u64)>,
    pub oldest_heartbeat: Duration,
    /// Highest phi among live nodes: the failure detector's suspicion that a node is dead.
    pub highest_phi: f64,
    pub has_leader: bool,
    /// Live nodes that do not answer this node's calls.
    pub unreachable: u64,
    pub moves: u64,
    pub mirrors: RestoredMirrors,
    pub term: u64,
    /// Index of the last applied log entry.
    pub applied: u64,
    /// Log entries that are not applied yet.
    pub lag: u64,
    pub map_version: u64,
    /// Shards with commits that are not in cold storage yet.
    pub not_uploaded: u64,
    /// Longest time that a commit has waited for its upload.
    pub oldest_upload: Duration,
    pub cold: ColdCounts,
    /// Copies of other nodes' shards on this node.
    pub replicas: u64,
    /// Longest time since any of the copies was known to be up to date.
    pub oldest_replica: Duration,
    pub refused_packets: Vec<(String, u64)>,
    pub refused_calls: Vec<(String, u64)>,
}

impl ClusterMetrics {
    pub fn register(&self, to: &mut Registry) {
        to.register(
            "code_search_forwards",
            "Repository operations sent to the owner",
            self.forwards.clone(),
        );
        to.register(
            "code_search_scatter_width",
            "Nodes that a search asks",
            self.scatter_width.clone(),
        );
        to.register(
            "code_search_search_parts",
            "Per-node parts of searches, by outcome",
            self.parts.clone(),
        );
        to.register_with_unit(
            "code_search_search_part_wait",
            "Time that searches waited for the first results of another node, by that node",
            Unit::Seconds,
            self.part_wait.clone(),
        );
        to.register(
            "code_search_parts_running",
            "Parts of other nodes' searches that run on this node",
            self.parts_running.clone(),
        );
        to.register(
            "code_search_hedges",
            "Hedged calls for slow nodes, by outcome",
            self.hedges.clone(),
        );
        to.register(
            "code_search_search_parts_resumed",
            "Requests to a node for more results than its initial share of a page",
            self.resumed.clone(),
        );
        to.register("code_search_restores", "Shards restored, by source", self.restores.clone());
        to.register_with_unit(
            "code_search_restored",
            "Bytes of restored shards, by source",
            Unit::Bytes,
            self.restored_bytes.clone(),
        );
        to.register_with_unit(
            "code_search_restore_duration",
            "Time to restore a shard, by source",
            Unit::Seconds,
            self.restore_duration.clone(),
        );
        to.register(
            "code_search_restore_failures",
            "Failed attempts to restore a shard",
            self.restore_failures.clone(),
        );
        self.register_changes(to);
        to.register(
            "code_search_shards",
            "Shards by state, as this node sees them",
            self.shards.clone(),
        );
        to.register(
            "code_search_nodes",
            "Nodes by state, as this node sees them",
            self.nodes.clone(),
        );
        to.register_with_unit(
            "code_search_oldest_heartbeat",
            "Age of the oldest heartbeat of a node that is alive",
            Unit::Seconds,
            self.oldest_heartbeat.clone(),
        );
        to.register(
            "code_search_highest_phi",
            "Highest phi (the failure detector's suspicion level) among live nodes",
            self.highest_phi.clone(),
        );
        to.register(
            "code_search_raft_has_leader",
            "1 while this node knows a leader of the Raft group",
            self.has_leader.clone(),
        );
        to.register(
            "code_search_nodes_impaired",
            "Running nodes that have stepped aside because they fail where others succeed",
            self.impaired.clone(),
        );
        to.register(
            "code_search_nodes_unreachable",
            "Nodes that are alive and do not answer this node's calls",
            self.unreachable.clone(),
        );
        to.register("code_search_raft_term", "Raft's term", self.term.clone());
        to.register(
            "code_search_raft_elections",
            "Leaders that this node has seen elected",
            self.elections.clone(),
        );
        to.register(
            "code_search_raft_applied",
            "Index of the last Raft log entry that this node has applied",
            self.applied.clone(),
        );
        to.register(
            "code_search_raft_lag",
            "Entries of this node's log that it has not applied",
            self.lag.clone(),
        );
        to.register(
            "code_search_map_version",
            "Version of the shard map",
            self.map_version.clone(),
        );
        to.register(
            "code_search_shards_not_uploaded",
            "Shards of this node with a commit that cold storage lacks",
            self.not_uploaded.clone(),
        );
        self.register_cold(to);
        to.register(
            "code_search_cluster_missing_copies",
            "Copies of shards that `cluster.replicas` asks for and that no running node has",
            self.missing_copies.clone(),
        );
        to.register(
            "code_search_cluster_critical_machine",
            "1 for each machine with several nodes whose loss would take the majority of voters, or all copies of a shard",
            self.critical_machines.clone(),
        );
        to.register(
            "code_search_replicas",
            "Copies that this node has of other nodes' shards",
            self.replicas.clone(),
        );
        to.register_with_unit(
            "code_search_oldest_replica",
            "Longest time since a shard copy on this node was last known to be up to date with cold storage",
            Unit::Seconds,
            self.oldest_replica.clone(),
        );
        to.register(
            "code_search_gossip_refused",
            "Gossip packets that were refused",
            self.refused_packets.clone(),
        );
        to.register(
            "code_search_calls_refused",
            "Calls of other nodes that were refused",
            self.refused_calls.clone(),
        );
    }

    fn register_changes(&self, to: &mut Registry) {
        to.register(
            "code_search_mirrors_restored",
            "Mirrors restored on this node: from bundles in cold storage, or cloned from the remote",
            self.restored_mirrors.clone(),
        );
        to.register_with_unit(
            "code_search_mirrors_restored",
            "Bytes of bundles that mirrors were restored from",
            Unit::Bytes,
            self.restored_mirror_bytes.clone(),
        );
        to.register(
            "code_search_epoch_changes",
            "Times that this node has seen a shard get an owner under a new epoch",
            self.owner_changes.clone(),
        );
        to.register(
            "code_search_moves",
            "Shards that are being moved to another node",
            self.moves.clone(),
        );
        to.register(
            "code_search_moves_ended",
            "Shard moves that this node has seen end, by outcome",
            self.moves_ended.clone(),
        );
    }

    fn register_cold(&self, to: &mut Registry) {
        to.register_with_unit(
            "code_search_oldest_upload",
            "Longest time that cold storage has lacked a commit of this node's shards",
            Unit::Seconds,
            self.oldest_upload.clone(),
        );
        to.register(
            "code_search_cold_storage_operations",
            "Cold storage operations, by outcome",
            self.cold_operations.clone(),
        );
        to.register_with_unit(
            "code_search_cold_storage",
            "Bytes of objects that were sent to cold storage (up) and fetched from it (down)",
            Unit::Bytes,
            self.cold_bytes.clone(),
        );
        to.register_with_unit(
            "code_search_cold_storage_search",
            "Bytes that were fetched from cold storage for searches of shards that were being restored",
            Unit::Bytes,
            self.search_fetches.clone(),
        );
        to.register(
            "code_search_cold_storage_retries",
            "Retries of failed cold storage operations",
            self.cold_retries.clone(),
        );
        to.register_with_unit(
            "code_search_last_backup_timestamp",
            "Time of the last backup, since 1970; 0 if there is none",
            Unit::Seconds,
            self.backups.clone(),
        );
        to.register_with_unit(
            "code_search_last_restore_drill_timestamp",
            "Time of the last successful restore drill, since 1970; 0 if there is none",
            Unit::Seconds,
            self.drill.clone(),
        );
    }

    pub fn backed_up(&self, last: &LastBackups) {
        let seconds = |at: Option<SystemTime>| {
            let since = at.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
            since.unwrap_or_default().as_secs_f64()
        };
        for one in &last.backups {
            self.backups.get_or_create(&KindLabels { kind: one.kind }).set(seconds(one.at));
        }
        self.drill.set(seconds(last.drill));
    }

    pub fn forwarded(&self) {
        self.forwards.get_or_create(&OutcomeLabels { outcome: "answered" }).inc();
    }

    /// Counts an operation that was refused because too many operations are being forwarded to other nodes.
    pub fn forward_shed(&self) {
        self.forwards.get_or_create(&OutcomeLabels { outcome: "shed" }).inc();
    }

    pub fn forward_failed(&self) {
        self.forwards.get_or_create(&OutcomeLabels { outcome: "failed" }).inc();
    }

    pub fn scattered(&self, nodes: usize) {
        self.scatter_width.observe(nodes as f64);
    }

    #[inline]
    pub fn part(&self, outcome: &'static str) {
        self.parts.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    #[inline]
    pub fn waited_for(&self, node: &str, elapsed: Duration) {
        let labels = NodeLabels { node: node.to_owned() };
        self.part_wait.get_or_create(&labels).observe(elapsed.as_secs_f64());
    }

    /// Counts a running part of another node's search until the returned value is dropped.
    pub fn part_running(&self) -> PartRunning {
        self.parts_running.inc();
        PartRunning(self.parts_running.clone())
    }

    /// Counts the outcome of a hedged call: `won`, `lost`, `failed`, or `refused` if the budget was
    /// spent.
    pub fn hedged(&self, outcome: &'static str) {
        self.hedges.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    /// Counts a request for more results to a node that has sent its initial share of the page.
    pub fn resumed(&self) {
        self.resumed.inc();
    }

    pub fn restored(&self, source: &'static str, bytes: u64, elapsed: Duration) {
        let labels = SourceLabels { source };
        self.restores.get_or_create(&labels).inc();
        self.restored_bytes.get_or_create(&labels).inc_by(bytes);
        self.restore_duration.get_or_create(&labels).observe(elapsed.as_secs_f64());
    }

    pub fn restore_failed(&self) {
        self.restore_failures.inc();
    }

    pub fn owners_changed(&self, changes: u64) {
        self.owner_changes.inc_by(changes);
    }

    pub fn move_ended(&self, outcome: &'static str) {
        self.moves_ended.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    pub fn elected(&self) {
        self.elections.inc();
    }

    pub(super) fn set_search_fetches(&self, bytes: u64) {
        self.search_fetches.inner().store(bytes, Ordering::Relaxed);
    }

    pub(super) fn set_impaired(&self, cause: &str, count: usize) {
        let labels = ReasonLabels { reason: cause.to_owned() };
        self.impaired.get_or_create(&labels).set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    pub(super) fn set_missing_copies(&self, count: usize) {
        self.missing_copies.set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    pub(super) fn set_critical_machines(
        &self,
        machines: impl Iterator<Item = (String, &'static str)>,
    ) {
        self.critical_machines.clear();
        for (machine, loss) in machines {
            self.critical_machines.get_or_create(&MachineLabels { machine, loss }).set(1);
        }
    }

    pub fn set(&self, now: &ClusterGauges) {
        let set = |gauge: &Gauge, value: u64| gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
        for (state, count) in &now.shards {
            set(&self.shards.get_or_create(&StateLabels { state }), *count);
        }
        for (state, count) in &now.nodes {
            set(&self.nodes.get_or_create(&StateLabels { state }), *count);
        }
        for (refused, counts) in [
            (&self.refused_packets, &now.refused_packets),
            (&self.refused_calls, &now.refused_calls),
        ] {
            for (reason, count) in counts {
                let labels = ReasonLabels { reason: reason.clone() };
                set(&refused.get_or_create(&labels), *count);
            }
        }
        self.oldest_heartbeat.set(now.oldest_heartbeat.as_secs_f64());
        self.highest_phi.set(now.highest_phi);
        set(&self.has_leader, now.has_leader.into());
        set(&self.unreachable, now.unreachable);
        set(&self.moves, now.moves);
        self.set_mirrors(now.mirrors);
        set(&self.term, now.term);
        set(&self.applied, now.applied);
        set(&self.lag, now.lag);
        set(&self.map_version, now.map_version);
        set(&self.not_uploaded, now.not_uploaded);
        self.oldest_upload.set(now.oldest_upload.as_secs_f64());
        self.set_cold(&now.cold);
        set(&self.replicas, now.replicas);
        self.oldest_replica.set(now.oldest_replica.as_secs_f64());
    }

    fn set_mirrors(&self, now: RestoredMirrors) {
        for (source, count) in [("bundle", now.from_bundles), ("clone", now.cloned_again)] {
            let counter = self.restored_mirrors.get_or_create(&SourceLabels { source });
            counter.inner().store(count, Ordering::Relaxed);
        }
        self.restored_mirror_bytes.inner().store(now.bundle_bytes, Ordering::Relaxed);
    }

    fn set_cold(&self, counts: &ColdCounts) {
        let store = |counter: &Counter, value| counter.inner().store(value, Ordering::Relaxed);
        let mut retries = 0;
        for (action, outcome, count) in &counts.calls {
            if *outcome == ColdOutcome::Retried {
                retries += count;
                continue;
            }
            let labels = OperationLabels { operation: action.as_str(), outcome: outcome.as_str() };
            store(&self.cold_operations.get_or_create(&labels), *count);
        }
        store(&self.cold_retries, retries);
        for (direction, bytes) in [("up", counts.sent), ("down", counts.fetched)] {
            store(&self.cold_bytes.get_or_create(&DirectionLabels { direction }), bytes);
        }
    }
}
