//! The status of the cluster as this node sees it, computed without calls to other nodes.

mod copies;
mod machines;
mod outside;
mod reasons;
mod rollout;
mod summary;
mod votes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use aeterna_cluster::consensus::{RaftId, Role, Status};
use aeterna_cluster::gossip::{HoldingsView, Liveness, Peer};
use aeterna_cluster::name::{NodeName, ShardId};
use aeterna_cluster::peers::Refusal;
use aeterna_cluster::shard_map::{self, ShardMap};
use aeterna_node_api::cluster::{ClusterStatus, Move, Node, Raft, Restore, Shard, ShardList};
use aeterna_node_api::cluster_events::ClusterFacts;
use aeterna_repo::ShardStatus;

use self::outside::raft_from_gossip;
use self::summary::ShardSummary;
pub(super) use self::summary::SummaryCache;
use super::facts::leads;
use super::metrics::ClusterGauges;
use super::{Cluster, OperationError};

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

    pub(super) fn timeline_facts(&self) -> ClusterFacts {
        let view = self.view();
        let summary = self.summary.get(&view);
        ClusterFacts::new(&self.status_of(&view, &summary), &summary.shards)
    }

    pub fn status(&self) -> ClusterStatus {
        let view = self.view();
        let mut status = self.status_of(&view, &self.summary.get(&view));
        status.holdings = view.node_holdings();
        status.missing_copies = view.missing_copies();
        status.impaired = self.impaired();
        status.notes = reasons::notes(&status.nodes);
        status.notes.extend(votes::note(&status));
        if let Some(mismatch) = self.other_keys()
            && self.hears_leader()
        {
            status.notes.push(mismatch);
        }
        status
    }

    /// Sets the metrics of the cluster's state.
    pub fn measure(&self) {
        self.metrics.set(&self.gauges());
        self.measure_health();
        self.measure_machines();
        let fetched = self.cold.fetched_for_searches();
        self.metrics.search_fetches.inner().store(fetched, Ordering::Relaxed);
        self.metrics.missing_copies.set(self.view().missing_copies().len() as i64);
    }

    /// Fills only the fields that the timeline needs too.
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
            notes: Vec::new(),
            impaired: Vec::new(),
            holdings: Vec::new(),
            missing_copies: Vec::new(),
            last_upkeep: None,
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

    pub(super) fn raft(&self) -> Raft {
        let status = self.consensus.status();
        if !status.is_member() || self.is_removed_from_group(&status) {
            return raft_from_gossip("outside", &self.peers());
        }
        if status.role == Role::Waiting || self.has_hung_disk() {
            return raft_from_gossip("waiting", &self.peers());
        }
        // A leader without the support of a majority cannot decide anything. A follower may still name a dead one.
        let is_alone = status.is_leader() && !leads(&status) || self.lacks_majority();
        let lost_voters = self.lost_voters(&status);
        // The leader's calls may not arrive at an impaired node. A learner holds no elections, so it never forgets a leader.
        // The term of such a node may be out of date too, so both come from gossip.
        let (term, leader) = if self.impairment().is_some() || status.role == Role::Learner {
            let gossiped = raft_from_gossip("", &self.peers());
            (gossiped.term, gossiped.leader)
        } else if is_alone {
            (status.term, None)
        } else {
            (status.term, status.leader_node.map(|node| node.name.to_string()))
        };
        Raft {
            role: format!("{:?}", status.role).to_ascii_lowercase(),
            term,
            leader,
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

    pub(crate) fn gauges(&self) -> ClusterGauges {
        let view = self.view();
        let count = |states: &[&'static str], of: &dyn Fn(&str) -> usize| {
            states.iter().map(|state| (*state, of(state) as u64)).collect::<Vec<_>>()
        };
        let nodes = view.nodes();
        let shards = view.shards();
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
            has_leader: self.raft().leader.is_some(),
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

/// Returns the lower-case name of an enum variant, as a metric label.
fn label(reason: impl std::fmt::Debug) -> String {
    format!("{reason:?}").to_ascii_lowercase()
}

const SHARD_STATES: [&str; 7] =
    ["serving", "suspected", "read-only", "restoring", "ownerless", "unavailable", "unassigned"];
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
        let meanwhile = || {
            let stand_in = self.stand_in_for(id);
            stand_in.map(|node| format!("; meanwhile {node} searches a copy")).unwrap_or_default()
        };
        let is_searched = || self.has_searchable_copy(id) || self.stand_in_for(id).is_some();
        let (state, waits_for) = match (owner, peer, bytes) {
            (None, _, _) => {
                let state = if is_searched() { "ownerless" } else { "unassigned" };
                (state, Some(format!("a leader that gives it an owner{}", meanwhile())))
            }
            (Some(owner), None, _) => {
                let what = format!("{owner}, which is dead, or a leader that replaces it");
                let state = if is_searched() { "ownerless" } else { "unavailable" };
                (state, Some(what + &meanwhile()))
            }
            (Some(owner), Some(_), None) if self.is_searched_while_restoring(owner, id) => {
                ("restoring", Some(format!("{owner} to download it; meanwhile it is searched")))
            }
            (Some(owner), Some(_), None) => ("restoring", Some(format!("{owner} to open it"))),
            (Some(owner), Some(peer), Some(_)) if peer.suspected && *owner != self.me => {
                ("suspected", Some(format!("{owner}, which is slow to answer or gone")))
            }
            (Some(owner), Some(_), Some(_)) if served.is_none() => {
                let what = "to take it over, which needs the database and cold storage; meanwhile it is searched";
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

    /// Returns the progress of a move, as its receiving node gossips it.
    fn moving(&self, shard: &Shard) -> Option<Move> {
        let to = shard.moving_to.clone()?;
        let from = shard.owner.clone()?;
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
