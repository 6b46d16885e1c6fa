//! The status of the cluster as this node sees it, computed without calls to other nodes.

mod copies;
mod outside;
mod rollout;
mod summary;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use aeterna_cluster::consensus::{RaftId, Role, Status};
use aeterna_cluster::gossip::{HoldingsView, Liveness, Peer};
use aeterna_cluster::name::{NodeName, ShardId};
use aeterna_cluster::peers::Refusal;
use aeterna_cluster::shard_map::{self, ShardMap};
use aeterna_node_api::cluster::{
    ClusterReport, ClusterStatus, Health, Move, Node, Raft, Restore, Shard, ShardList,
};
use aeterna_node_api::cluster_events::ClusterFacts;
use aeterna_repo::{DiskSpace, ShardStatus};

use self::outside::raft_from_gossip;
use self::summary::ShardSummary;
pub(super) use self::summary::SummaryCache;
use super::facts::leads;
use super::metrics::ClusterGauges;
use super::{Cluster, OperationError};
use crate::certificates;

#[derive(Clone, Copy, Default)]
struct Counts {
    owned: u32,
    replicated: u32,
}

/// A consistent snapshot of the inputs of a status report.
#[derive(Clone)]
struct StatusInputs {
    map: std::sync::Arc<ShardMap>,
    peers: std::sync::Arc<BTreeMap<NodeName, Peer>>,
    holdings: std::sync::Arc<HoldingsView>,
    voters: BTreeSet<String>,
    me: NodeName,
    /// Number of nodes that should hold each shard, the owner included.
    copies: usize,
}

impl Cluster {
    fn view(&self) -> StatusInputs {
        StatusInputs {
            map: self.map(),
            peers: self.peers(),
            // After the peers, so that no node lacks its report.
            holdings: self.membership.holdings(),
            voters: self.raft().voters.into_iter().collect(),
            me: self.name().clone(),
            copies: self.copies,
        }
    }

    pub fn status(&self) -> ClusterStatus {
        let view = self.view();
        self.status_of(&view, &self.summary.get(&view))
    }

    pub(super) fn timeline_facts(&self) -> ClusterFacts {
        let view = self.view();
        let summary = self.summary.get(&view);
        ClusterFacts::new(&self.status_of(&view, &summary), &summary.shards)
    }

    pub fn report(&self) -> ClusterReport {
        let view = self.view();
        let status = self.status_of(&view, &self.summary.get(&view));
        ClusterReport::new(status, view.node_holdings(), view.missing_copies())
    }

    /// Sets the metrics of the cluster's state.
    pub fn measure(&self) {
        self.metrics.set(&self.gauges());
        self.metrics.set_search_fetches(self.cold.fetched_for_searches());
        self.metrics.set_missing_copies(self.view().missing_copies().len());
    }

    fn status_of(&self, view: &StatusInputs, summary: &ShardSummary) -> ClusterStatus {
        let raft = self.raft();
        let nodes = view.nodes();
        let shards = &summary.shards;
        let (status, reasons) = self.health(view, &nodes, summary, &raft);
        ClusterStatus {
            cluster_id: self.id().to_string(),
            node: self.name().to_string(),
            status,
            reasons,
            map_version: view.map.version(),
            // The HTTP handler fills this in.
            policy_version: None,
            raft,
            shards: u32::try_from(shards.len()).unwrap_or(u32::MAX),
            nodes,
            moves: shards.iter().filter_map(|shard| view.moving(shard)).collect(),
            unhealthy_shards: summary.unhealthy.clone(),
            restores: view.restores(),
            last_failure: self.last_failure(),
        }
    }

    pub fn nodes(&self) -> Vec<Node> {
        self.view().nodes()
    }

    pub fn shards(&self) -> ShardList {
        let view = self.view();
        ShardList { map_version: view.map.version(), shards: view.shards() }
    }

    pub fn shard(&self, number: u32) -> Result<Shard, OperationError> {
        let view = self.view();
        let shard = view.map.shards().get(number as usize);
        let shards = view.map.shards().len();
        shard
            .map(|shard| view.shard(number, shard))
            .ok_or(OperationError::NoSuchShard { shard: number, shards })
    }

    pub(super) fn leader_name(&self) -> Option<String> {
        self.raft().leader
    }

    fn raft(&self) -> Raft {
        let status = self.consensus.status();
        if !status.is_member() || status.removed {
            return raft_from_gossip("outside", &self.peers());
        }
        if status.role == Role::Waiting {
            return raft_from_gossip("waiting", &self.peers());
        }
        // A leader without the support of a majority cannot decide anything.
        let is_alone = status.is_leader() && !leads(&status);
        let lost_voters = self.lost_voters(&status);
        let leader = status.leader_node.filter(|_| !is_alone);
        Raft {
            role: format!("{:?}", status.role).to_ascii_lowercase(),
            term: status.term,
            leader: leader.map(|node| node.name.to_string()),
            voters: status.voters.values().map(|node| node.name.to_string()).collect(),
            lost_voters,
            last_log: status.last_log.unwrap_or(0),
            committed: status.committed.unwrap_or(0),
            applied: status.applied.unwrap_or(0),
        }
    }

    /// Returns the voters whose node runs with a new disk, which has another Raft id.
    pub(super) fn lost_voters(&self, status: &Status) -> Vec<String> {
        let peers = self.peers();
        let has_other_disk = |id: &RaftId, name: &NodeName| {
            let peer = peers.get(name).filter(|peer| peer.alive());
            // 0 means that the node has not gossiped its disk's id yet.
            peer.is_some_and(|peer| ![0, id.0].contains(&peer.facts.raft_id))
        };
        let lost = status.voters.iter().filter(|(id, node)| has_other_disk(id, &node.name));
        lost.map(|(_, node)| node.name.to_string()).collect()
    }

    pub fn gauges(&self) -> ClusterGauges {
        let view = self.view();
        let count = |states: &[&'static str], of: &dyn Fn(&str) -> usize| {
            states.iter().map(|state| (*state, of(state) as u64)).collect::<Vec<_>>()
        };
        let (nodes, shards) = (view.nodes(), view.shards());
        let raft = self.consensus.status();
        let alive = view.peers.values().filter(|peer| peer.alive());
        let held = self.manager.shard_states();
        let whole = self.whole_copies(&held);
        let copies = || whole.iter().filter_map(|held| held.following);
        let is_ahead = |held: &&ShardStatus| {
            held.following.is_none() && held.uploaded_generation.unwrap_or(0) != held.generation
                || self.manager.has_commits_to_upload(held.shard)
        };
        ClusterGauges {
            not_uploaded: held.iter().filter(is_ahead).count() as u64,
            oldest_upload: Duration::from_millis(
                held.iter().filter_map(|held| held.upload_waits_ms).max().unwrap_or(0),
            ),
            cold: self.cold.counts(),
            replicas: copies().count() as u64,
            oldest_replica: Duration::from_millis(
                copies().map(|copy| copy.behind_ms).max().unwrap_or(0),
            ),
            shards: count(&SHARD_STATES, &|state| {
                shards.iter().filter(|shard| shard.state == state).count()
            }),
            nodes: count(&NODE_STATES, &|state| {
                nodes.iter().filter(|node| node.state == state).count()
            }),
            highest_phi: alive.clone().filter_map(|peer| peer.phi).fold(0.0, f64::max),
            has_leader: self.leader_name().is_some(),
            unreachable: self.unreachable().len() as u64,
            moves: shards.iter().filter(|shard| shard.moving_to.is_some()).count() as u64,
            mirrors: self.manager.restored_mirrors(),
            oldest_heartbeat: alive.map(|peer| peer.heartbeat_age).max().unwrap_or_default(),
            term: raft.term,
            applied: raft.applied.unwrap_or(0),
            lag: raft.last_log.unwrap_or(0).saturating_sub(raft.applied.unwrap_or(0)),
            map_version: view.map.version(),
            refused_calls: Refusal::ALL
                .into_iter()
                .map(|reason| (label(reason), self.guard.refused(reason)))
                .collect(),
            refused_packets: self
                .membership
                .counters()
                .refused
                .into_iter()
                .map(|(reason, count)| (label(reason), count))
                .collect(),
        }
    }

    pub fn alive(&self) -> u64 {
        self.peers().values().filter(|peer| peer.alive()).count() as u64
    }
}

/// Explains the consequences of a missing leader, and the remedy.
fn no_leader_warning(nodes: &[Node], raft: &Raft) -> String {
    let runs = |name: &String| {
        let mut named = nodes.iter().filter(|node| node.name == *name);
        !raft.lost_voters.contains(name)
            && named.any(|node| !matches!(node.state.as_str(), "dead" | "left"))
    };
    let silent: Vec<&str> =
        raft.voters.iter().filter(|name| !runs(name)).map(String::as_str).collect();
    let what = "no leader: no shard changes its owner, and nodes cannot be drained or removed";
    if silent.len() * 2 < raft.voters.len() || silent.is_empty() {
        return format!("{what}; the voters elect one within seconds if they reach each other");
    }
    let lost: Vec<String> = silent.iter().map(|name| format!(" --lost {name}")).collect();
    format!(
        "{what}. Start {} with the former disks, which the Raft group needs; only if these are lost for ever, run \
         `aeterna cluster recover{}`",
        silent.join(", "),
        lost.concat()
    )
}

fn lost_disk_warning(raft: &Raft) -> Option<String> {
    (!raft.lost_voters.is_empty()).then(|| {
        format!(
            "{}: this Raft voter has lost its disk; until another node replaces it as a voter, no other voter \
             must lose its disk",
            raft.lost_voters.join(", ")
        )
    })
}

/// Returns the lower-case name of an enum variant, as a metric label.
fn label(reason: impl std::fmt::Debug) -> String {
    format!("{reason:?}").to_ascii_lowercase()
}

const SHARD_STATES: [&str; 6] =
    ["serving", "suspected", "read-only", "restoring", "unavailable", "unassigned"];
const NODE_STATES: [&str; 6] = ["alive", "suspected", "joining", "draining", "left", "dead"];

/// Returns one of [`NODE_STATES`]. `gossip` has the node's liveness, and whether it is suspected.
fn node_state(gossip: Option<(Liveness, bool)>, is_leaving: bool) -> &'static str {
    match gossip {
        // Gossip forgets a node that has left before the leader removes it from the members.
        None if is_leaving => "left",
        None | Some((Liveness::Dead, _)) => "dead",
        Some((Liveness::Left, _)) => "left",
        Some((Liveness::HeardOf, _)) => "joining",
        Some((Liveness::Alive, _)) if is_leaving => "draining",
        Some((Liveness::Alive, true)) => "suspected",
        Some((Liveness::Alive, false)) => "alive",
    }
}

impl StatusInputs {
    fn nodes(&self) -> Vec<Node> {
        let members = self.map.members().keys();
        let mut counts: BTreeMap<&NodeName, Counts> =
            members.chain(self.peers.keys()).map(|name| (name, Counts::default())).collect();
        for shard in self.map.shards() {
            if let Some(owner) = &shard.owner {
                counts.entry(owner).or_default().owned += 1;
            }
            for replica in &shard.replicas {
                counts.entry(replica).or_default().replicated += 1;
            }
        }
        counts
            .retain(|name, counts| counts.owned + counts.replicated > 0 || !self.is_removed(name));
        counts.into_iter().map(|(name, counts)| self.node(name, counts)).collect()
    }

    /// Returns whether a node is gone, and only gossip still remembers it.
    fn is_removed(&self, name: &NodeName) -> bool {
        let members = self.map.members();
        self.peers.get(name).is_some_and(Peer::gone)
            && !members.is_empty()
            && !members.contains_key(name)
            && !self.voters.contains(name.as_str())
    }

    fn node(&self, name: &NodeName, counts: Counts) -> Node {
        let peer = self.peers.get(name);
        let facts = peer.map(|peer| (*peer.facts).clone()).unwrap_or_default();
        let leaving = self.map.members().get(name).is_some_and(|member| member.leaving);
        let gossip = peer.map(|peer| (peer.liveness, peer.suspected));
        let state = node_state(gossip, facts.draining || leaving);
        Node {
            name: name.to_string(),
            state: state.to_owned(),
            generation: peer.map_or(0, |peer| peer.generation),
            http: facts.http,
            grpc: facts.grpc,
            gossip: peer.map(|peer| peer.gossip.to_string()).unwrap_or_default(),
            version: facts.version,
            heartbeat_age_ms: peer
                .map(|peer| u64::try_from(peer.heartbeat_age.as_millis()).unwrap_or(u64::MAX)),
            phi: peer.and_then(|peer| peer.phi),
            load_permille: facts.load_permille,
            disk_total: facts.disk_total,
            disk_free: facts.disk_free,
            shards_owned: counts.owned,
            shards_replicated: counts.replicated,
            shards_serving: if matches!(state, "dead" | "left") { 0 } else { facts.shards_serving },
            voter: self.voters.contains(name.as_str()),
        }
    }

    fn shards(&self) -> Vec<Shard> {
        (0..).zip(self.map.shards()).map(|(number, shard)| self.shard(number, shard)).collect()
    }

    fn shard(&self, number: u32, shard: &shard_map::Shard) -> Shard {
        let owner = shard.owner.as_ref();
        let peer = owner.and_then(|owner| self.peers.get(owner)).filter(|peer| !peer.gone());
        let id = ShardId(number);
        let served = peer.and_then(|peer| peer.facts.shard_bytes.get(&id)).copied();
        let bytes = served.or_else(|| peer?.facts.read_only_bytes.get(&id).copied());
        let (state, waits_for) = match (owner, peer, bytes) {
            (None, _, _) => ("unassigned", Some("a leader that gives it an owner".to_owned())),
            (Some(owner), None, _) => {
                ("unavailable", Some(format!("{owner} is dead; another node is to take over")))
            }
            (Some(owner), Some(_), None) if self.is_searched_while_restoring(owner, id) => {
                ("restoring", Some(format!("{owner} to download it; meanwhile it is searched")))
            }
            (Some(owner), Some(_), None) => ("restoring", Some(format!("{owner} to open it"))),
            (Some(owner), Some(peer), Some(_)) if peer.suspected && *owner != self.me => {
                ("suspected", Some(format!("{owner}, which is slow to answer or gone")))
            }
            (Some(owner), Some(_), Some(_)) if served.is_none() => {
                let what = "to take it over, which needs the database; meanwhile it is searched";
                ("read-only", Some(format!("{owner} {what}")))
            }
            (Some(_), Some(_), Some(_)) => ("serving", copies::awaited(&self.copies_of(number))),
        };
        let text = |name: &Option<NodeName>| name.as_ref().map(NodeName::to_string);
        Shard {
            shard: number,
            epoch: shard.epoch.0,
            owner: text(&shard.owner),
            replicas: shard.replicas.iter().map(NodeName::to_string).collect(),
            pin: text(&shard.pin),
            moving_to: text(&shard.moving_to),
            state: state.to_owned(),
            waits_for,
            bytes: bytes.unwrap_or(0),
        }
    }
}

impl StatusInputs {
    /// Returns the progress of a move, as its receiving node gossips it.
    fn moving(&self, shard: &Shard) -> Option<Move> {
        let (to, from) = (shard.moving_to.clone()?, shard.owner.clone()?);
        let id = ShardId(shard.shard);
        let is_copied = self.map.shard(id).is_some_and(|shard| shard.copied);
        let target = to.parse::<NodeName>().ok().and_then(|to| self.peers.get(&to));
        let progress =
            target.and_then(|peer| peer.facts.restores.get(&id)).copied().unwrap_or_default();
        Some(Move {
            shard: shard.shard,
            from,
            to,
            bytes: shard.bytes,
            bytes_done: if is_copied { shard.bytes } else { progress.done },
            remaining_ms: if is_copied { Some(0) } else { progress.remaining_ms() },
        })
    }

    fn restores(&self) -> Vec<Restore> {
        let present = self.peers.iter().filter(|(_, peer)| !peer.gone());
        let restores = present.flat_map(|(name, peer)| {
            peer.facts.restores.iter().map(|(shard, progress)| Restore {
                shard: shard.0,
                node: name.to_string(),
                bytes_done: progress.done,
                bytes_total: progress.total,
                remaining_ms: progress.remaining_ms(),
            })
        });
        restores.collect()
    }
}

impl Cluster {
    /// Returns red if no node can search some shard, yellow for all other problems, and the reasons.
    fn health(
        &self,
        view: &StatusInputs,
        nodes: &[Node],
        summary: &ShardSummary,
        raft: &Raft,
    ) -> (Health, Vec<String>) {
        let shards = view.map.shards().len();
        let unhealthy = &summary.unhealthy;
        let mut reasons = Vec::new();
        let mut health = Health::Green;
        let of = |state: &str| unhealthy.iter().filter(|shard| shard.state == state).count();
        let (with_replica, not_served): (Vec<&Shard>, Vec<&Shard>) = unhealthy
            .iter()
            .filter(|shard| matches!(&*shard.state, "restoring" | "unavailable" | "unassigned"))
            .partition(|shard| !view.copies_of(shard.shard).holders.is_empty());
        let is_searched = |shard: &&&Shard| {
            let id = ShardId(shard.shard);
            let owner = view.map.shard(id).and_then(|entry| entry.owner.as_ref());
            owner.is_some_and(|owner| view.is_searched_while_restoring(owner, id))
        };
        let from_cold_storage = not_served.iter().filter(is_searched).count();
        let not_served = not_served.len() - from_cold_storage;
        if not_served > 0 {
            health = Health::Red;
            reasons.push(format!("{not_served} of {shards} shards are not served"));
            reasons.extend(self.missing_map_reason());
        }
        let mut yellow = |reason: String| {
            health = health.max(Health::Yellow);
            reasons.push(reason);
        };
        self.database_warning(view).into_iter().for_each(&mut yellow);
        self.connections_warning(view).into_iter().for_each(&mut yellow);
        for (count, what) in [
            (from_cold_storage, "are searched from cold storage while they are restored"),
            (with_replica.len(), "are searched in replicas until an owner has opened them"),
            (of("suspected"), "are owned by nodes that are slow to answer or gone"),
            (of("read-only"), "are read-only until their owners can reach the database"),
        ] {
            if count > 0 {
                yellow(format!("{count} of {shards} shards {what}"));
            }
        }
        summary.copy_warnings.iter().cloned().for_each(&mut yellow);
        if raft.leader.is_none() {
            yellow(no_leader_warning(nodes, raft));
        }
        lost_disk_warning(raft).into_iter().for_each(&mut yellow);
        let used =
            |node: &Node| DiskSpace { total: node.disk_total, free: node.disk_free }.used_percent();
        let critical = |node: &&Node| used(node) >= self.disk_critical_percent;
        let full = |node: &&Node| used(node) >= self.disk_high_percent && !critical(node);
        let cannot_write = |node: &&Node| {
            let mut reports = view.reports();
            !critical(node)
                && reports.any(|(name, held)| name.as_str() == node.name && !held.can_write)
        };
        let state = |state: &'static str| move |node: &&Node| node.state == state;
        let kinds: [(&str, Vec<&Node>); 6] = [
            ("dead", nodes.iter().filter(state("dead")).collect()),
            ("slow to answer", nodes.iter().filter(state("suspected")).collect()),
            ("draining, gets no shards", nodes.iter().filter(state("draining")).collect()),
            ("short of disk space: it gets no more shards", nodes.iter().filter(full).collect()),
            (
                "out of disk space: it neither fetches nor indexes, and gets no more shards",
                nodes.iter().filter(critical).collect(),
            ),
            (
                "cannot write to its disk, which is full, out of inodes or read-only: it neither fetches nor indexes",
                nodes.iter().filter(cannot_write).collect(),
            ),
        ];
        for (what, of) in kinds {
            if !of.is_empty() {
                let names: Vec<&str> = of.iter().map(|node| node.name.as_str()).collect();
                yellow(format!("{}: {what}", names.join(", ")));
            }
        }
        for (name, why) in self.unreachable() {
            yellow(format!(
                "{name} does not answer calls of {}, whose searches lack its shards: {why}",
                self.name
            ));
        }
        certificates::warnings().into_iter().for_each(&mut yellow);
        let troubles =
            [self.uploads_waiting(), self.cold_storage_warning(), self.clock_skew_warning()];
        troubles.into_iter().flatten().for_each(yellow);
        (health, reasons)
    }

    fn database_warning(&self, view: &StatusInputs) -> Option<String> {
        let cut_off = view.reports().filter(|(_, held)| !held.reaches_database);
        let mut names: BTreeSet<&str> = cut_off.map(|(name, _)| name.as_str()).collect();
        // This node's own report is a moment older.
        if !self.manager.catalog().is_available() {
            names.insert(self.name.as_str());
        }
        (!names.is_empty()).then(|| {
            format!(
                "{} cannot reach the database: searches and reads go on, but changes are refused and pushes are not \
                 indexed",
                Vec::from_iter(names).join(", ")
            )
        })
    }

    fn connections_warning(&self, view: &StatusInputs) -> Option<String> {
        let refused = view.reports().filter(|(_, held)| held.lacks_connections);
        let mut names: BTreeSet<&str> = refused.map(|(name, _)| name.as_str()).collect();
        if self.manager.catalog().lacks_connections() {
            names.insert(self.name.as_str());
        }
        (!names.is_empty()).then(|| {
            format!(
                "the database refuses further connections of {}, so requests wait or fail: raise its \
                 `max_connections` (or the role's or pooler's limit) to `database_connections` for each node, or \
                 lower that setting",
                Vec::from_iter(names).join(", ")
            )
        })
    }

    /// Returns a warning about nodes whose clocks differ too much: they refuse each other's gossip,
    /// and count as dead to each other.
    fn clock_skew_warning(&self) -> Option<String> {
        let from: Vec<String> =
            self.membership.counters().clocks_off.iter().map(ToString::to_string).collect();
        (!from.is_empty()).then(|| {
            format!(
                "the clocks of {} and of the nodes that gossip from {} are more than two minutes apart: they refuse \
                 each other's packets; set the clock that is off",
                self.name,
                from.join(", ")
            )
        })
    }

    fn uploads_waiting(&self) -> Option<String> {
        let held = self.manager.shard_states();
        let failing = || held.iter().filter(|held| held.upload_error.is_some());
        let shard = failing().max_by_key(|held| held.upload_waits_ms)?;
        let error = shard.upload_error.as_deref().unwrap_or_default();
        Some(format!(
            "{} shards of {} wait to be uploaded, shard {} for {} s: {error}",
            failing().count(),
            self.name,
            shard.shard,
            shard.upload_waits_ms.unwrap_or(0) / 1000,
        ))
    }

    fn cold_storage_warning(&self) -> Option<String> {
        let failure = self.cold.ongoing_failure()?;
        let (verb, seconds) = (failure.action.verb(), failure.lasts.as_secs());
        Some(format!(
            "cold storage fails {} in {verb}, for {seconds} s: {}",
            self.name, failure.reason
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_gossip_has_forgotten_is_dead_unless_it_was_leaving() {
        assert_eq!(node_state(None, true), "left");
        assert_eq!(node_state(None, false), "dead");
        assert_eq!(node_state(Some((Liveness::Dead, false)), true), "dead");
    }
}
