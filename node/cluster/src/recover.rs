//! Recovery of the Raft group after the majority of its voters was lost for good. It runs on a
//! stopped node, or at the next start of a running node that an operator has asked for it.
//!
//! The new group starts with the newest shard map available, from this disk's log or from a running
//! node. If there is no map, no shard has an owner. Cold storage records which node recovers the
//! group, so that two survivors cannot both recover it. Cold storage and the catalog provide the
//! lowest safe epochs, and must show no running node that gossip has missed.

mod request;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use aeterna_cluster::consensus::{DiskContents, RaftDisk, RaftId, RaftNode};
use aeterna_cluster::gossip::{Facts, Holdings, Membership, Peer};
use aeterna_cluster::name::{Epoch, NodeName, ShardId};
use aeterna_cluster::peers::{Peers, PeersConfig, system_clock};
use aeterna_cluster::shard_map::{Command, ShardMap};
use aeterna_cluster::supervisor::{PeerApi, Proposed};
use aeterna_node_config::Config;
use aeterna_repo::catalog::Catalog;
use aeterna_repo::cold_storage::{ClusterClaim, ColdLimits, ColdStorage, Recovery, RunningNode};
use futures_util::future::join_all;
use time::OffsetDateTime;

pub use self::request::RecoverRefusal;
pub(crate) use self::request::recover_if_requested;
use super::start::{self, SavedIdentity, StartError};
use super::witnesses::Witnesses;
use super::{FOLDER, RAFT_FOLDER, registry, restore_guard};

/// How long to gossip in search of running nodes.
const GOSSIP_TIME: Duration = Duration::from_secs(4);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error(transparent)]
    Start(#[from] StartError),
    #[error("this server is not in a cluster; set `cluster.join` as for `aeterna serve`")]
    Alone,
    #[error("this cold storage has no cluster yet: start the nodes, and the first one creates it")]
    NoCluster,
    #[error(
        "{leader} leads and the voters agree on changes: there is nothing to recover; start this node as usual"
    )]
    Works { leader: NodeName },
    /// A majority of the voters is reachable, so the old group can elect a leader.
    #[error(
        "{reachable} of {voters} voters can be reached, including this node ({names}): that is a majority; start this node as usual"
    )]
    Majority { reachable: usize, voters: usize, names: String },
    #[error(
        "{by} has already recovered the group (recovery {number}): start this node as usual, and it joins"
    )]
    Done { by: String, number: u32 },
    #[error(
        "running nodes that this one cannot reach ({nodes}) use {stores}. A recovery would stop their cluster. Give a copy \
         of a cluster its own database and bucket (`aeterna docs recovery`); to recover the original, first stop those nodes"
    )]
    InUse { nodes: String, stores: String },
    #[error("another `aeterna cluster recover` uses this cold storage; run it on one node only")]
    Concurrent,
    #[error("cannot read the catalog: {0}")]
    Catalog(#[from] aeterna_repo::catalog::CatalogError),
}

impl From<aeterna_cluster::consensus::ConsensusError> for RecoverError {
    fn from(error: aeterna_cluster::consensus::ConsensusError) -> Self {
        Self::Start(error.into())
    }
}

impl From<aeterna_repo::cold_storage::ColdError> for RecoverError {
    fn from(error: aeterna_repo::cold_storage::ColdError) -> Self {
        Self::Start(error.into())
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MapSource {
    /// The log of the old group on this disk.
    Disk,
    Node(NodeName),
    /// No map was found: shards have no owner until nodes take them.
    Nothing,
}

/// A recovery that is prepared. Nothing has been changed yet, and the disk is locked.
pub struct PreparedRecovery {
    disk: RaftDisk,
    remains: Option<DiskContents>,
    folder: PathBuf,
    node: RaftNode,
    cold: ColdStorage,
    claim: ClusterClaim,
    mine: Recovery,
    is_claimed: bool,
    pub source: MapSource,
    pub known: ShardMap,
    /// The map of the new group, with higher epochs.
    pub map: ShardMap,
    /// Voters of the old group, as far as this disk knows.
    pub voters: BTreeMap<RaftId, RaftNode>,
    pub running: BTreeSet<NodeName>,
    /// Running nodes whose disk is not that of a voter.
    without_vote: BTreeSet<NodeName>,
}

impl PreparedRecovery {
    /// Checks whether recovery is necessary and possible, without changing anything.
    pub async fn prepare(config: &Config) -> Result<Self, RecoverError> {
        if config.cluster_join.0.is_empty() {
            return Err(RecoverError::Alone);
        }
        let name = start::name(config)?;
        let cold = ColdStorage::open_shared(&start::cold_config(config)?, ColdLimits::default())?;
        let folder = config.data.join(FOLDER);
        let claim = match start::known_cluster(&folder, &cold, config).await? {
            Some(claim) => claim,
            // Cold storage was lost, and there is no backup of it.
            None => restore_guard::claim_of_database(config, &name, start::token(&folder)?)
                .await?
                .ok_or(RecoverError::NoCluster)?,
        };
        let disk = RaftDisk::open(&folder.join(RAFT_FOLDER)).await?;
        let inspected = async {
            let token = start::token(&folder)?;
            let remains = disk.contents(claim.cluster, claim.shards).await?;
            last_recovery(&cold, remains.as_ref(), token).await?;
            let (around, epochs) = survey(config, &name, &cold, &claim, remains.as_ref()).await?;
            // Another node may have recovered the group meanwhile, and not lead yet.
            let last = last_recovery(&cold, remains.as_ref(), token).await?;
            Ok::<_, RecoverError>((token, remains, around, epochs, last))
        };
        let inspected = inspected.await;
        let (token, remains, around, epochs, (number, begun)) = match inspected {
            Ok(found) => found,
            Err(error) => {
                disk.close().await;
                return Err(error);
            }
        };
        let (source, known) = around.newest_map(remains.as_ref(), &claim);
        let is_claimed = begun.is_some();
        let mine = begun.unwrap_or_else(|| Recovery {
            number: number.max(known.incarnation()) + 1,
            cluster: claim.cluster,
            founder: token,
            founder_name: name.to_string(),
            made_at: OffsetDateTime::now_utc(),
        });
        let map = known.clone().recreated(mine.number, &epochs);
        // The configured address is sufficient: once the node runs, gossip spreads its actual address.
        let address = config.cluster_listen.0.to_string();
        let voters = remains.as_ref().map(|remains| remains.voters.clone()).unwrap_or_default();
        // 0 means that the node has not gossiped its disk's id yet.
        let is_other_disk = |id: RaftId| id.0 != 0 && !voters.contains_key(&id);
        let other_disks = around.answered.iter().filter(|(_, node)| is_other_disk(node.raft_id));
        let without_vote = other_disks.map(|(name, _)| name.clone()).collect();
        Ok(Self {
            disk,
            remains,
            folder,
            node: RaftNode { name, address },
            cold,
            claim,
            mine,
            is_claimed,
            source,
            known,
            map,
            voters,
            running: around.answered.into_keys().collect(),
            without_vote,
        })
    }

    /// Recovers the group. Safe to repeat after an error.
    ///
    /// # Errors
    ///
    /// [`RecoverError::Done`] if another node has recovered the group first; failures of cold storage and the disk.
    pub async fn carry_out(self) -> Result<(), RecoverError> {
        start::same_cluster(&self.claim, &self.cold.claim(&self.claim).await?)?;
        if !self.is_claimed {
            let holds = self.cold.claim_recovery(&self.mine).await?;
            if holds.founder != self.mine.founder {
                self.disk.close().await;
                let by = holds.founder_name;
                let number = holds.number;
                return Err(RecoverError::Done { by, number });
            }
        }
        let number = self.mine.number;
        self.disk.recreate(self.node, number, self.map, self.remains.as_ref()).await?;
        Ok(SavedIdentity { claim: self.claim, recovery: Some(self.mine) }.write(&self.folder)?)
    }

    /// Releases the disk without any change.
    pub async fn abandon(self) {
        self.disk.close().await;
    }
}

/// Returns the running nodes and the highest epoch of each shard.
async fn survey(
    config: &Config,
    name: &NodeName,
    cold: &ColdStorage,
    claim: &ClusterClaim,
    remains: Option<&DiskContents>,
) -> Result<(RunningNodes, BTreeMap<ShardId, Epoch>), RecoverError> {
    let catalog = restore_guard::open_catalog(config).await?;
    let surveyed = async {
        let witnesses = Witnesses::watch(&catalog, cold).await?;
        let found = RunningNodes::find(config, name, claim, remains, &witnesses).await;
        witnesses.end().await;
        Ok::<_, RecoverError>((found?, epochs(&catalog, cold).await?))
    };
    let surveyed = surveyed.await;
    catalog.close().await;
    surveyed
}

/// Returns the number of the last recovery, and that recovery if this disk began it and a crash interrupted it.
///
/// # Errors
///
/// [`RecoverError::Done`] if another node has recovered the group since this disk was last used.
async fn last_recovery(
    cold: &ColdStorage,
    remains: Option<&DiskContents>,
    token: u64,
) -> Result<(u32, Option<Recovery>), RecoverError> {
    let newest = cold.newest_recovery().await?;
    let number = newest.as_ref().map_or(0, |newest| newest.number);
    let incarnation = remains.map_or(0, |remains| remains.incarnation);
    if number <= incarnation {
        return Ok((number, None));
    }
    match newest {
        Some(other) if other.founder != token && remains.is_some() => {
            Err(RecoverError::Done { by: other.founder_name, number })
        }
        later => Ok((number, later.filter(|later| later.founder == token))),
    }
}

/// Returns the highest epoch of each shard in cold storage and the catalog.
async fn epochs(
    catalog: &Catalog,
    cold: &ColdStorage,
) -> Result<BTreeMap<ShardId, Epoch>, RecoverError> {
    let mut epochs: BTreeMap<ShardId, Epoch> = BTreeMap::new();
    for (shard, epoch) in catalog.epochs().await?.into_iter().chain(cold.highest_epochs().await?) {
        let highest = epochs.entry(ShardId(shard)).or_default();
        *highest = (*highest).max(Epoch(epoch));
    }
    Ok(epochs)
}

struct NodeResponse {
    raft_id: RaftId,
    generation: u64,
    map: Option<ShardMap>,
    /// Whether the node is a leader that a majority follows.
    leads: bool,
}

struct RunningNodes {
    answered: BTreeMap<NodeName, NodeResponse>,
}

impl RunningNodes {
    /// Fails unless the old group needs a recovery, and every node that shows a sign of life has answered.
    async fn find(
        config: &Config,
        name: &NodeName,
        claim: &ClusterClaim,
        remains: Option<&DiskContents>,
        witnesses: &Witnesses<'_>,
    ) -> Result<Self, RecoverError> {
        tokio::time::sleep(registry::WRITE_EVERY).await;
        // Gossip under the name of a running node would make that node stop.
        witnesses.rule_out(|node| node.name == name.as_str()).await?;
        let around = Self::inspect(config, name, claim).await?;
        around.check(remains)?;
        witnesses.rule_out(|node| !around.contains(node)).await?;
        Ok(around)
    }

    fn contains(&self, node: &RunningNode) -> bool {
        let mut all = self.answered.iter();
        all.any(|(name, one)| name.as_str() == node.name && one.generation == node.generation)
    }

    /// Gossips for a few seconds, then calls every node that was found.
    async fn inspect(
        config: &Config,
        name: &NodeName,
        claim: &ClusterClaim,
    ) -> Result<Self, RecoverError> {
        let own = PeersConfig {
            cluster: claim.cluster,
            name: name.clone(),
            keys: start::keys(config)?,
            tls: start::tls(config)?,
            connect_timeout: start::CONNECT_TIMEOUT,
            clock: system_clock(),
        };
        let peers = Peers::new(&own).map_err(|error| StartError::Calls(error.to_string()))?;
        let listen = config.cluster_gossip.0.ip();
        let ip = if listen.is_loopback() { listen } else { config.pod_ip.0.unwrap_or(listen) };
        let generation = start::generation(&config.data.join(FOLDER), None)?;
        let gossip = start::gossip(config, &own, generation, ip);
        // The gossiped state is "not ready", so that this node gets no shards and no searches.
        let facts = Facts {
            http: config.listen.0.to_string(),
            grpc: config.cluster_listen.0.to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            ..Facts::default()
        };
        // Without a report, the others would assume that this node searches its shards, and release their stand-ins.
        let report = Holdings::default();
        let membership =
            Membership::start(gossip, facts, Some(&report)).await.map_err(StartError::from)?;
        tokio::time::sleep(GOSSIP_TIME).await;
        peers.admit_previous_release(membership.peers());
        let gossiped = membership.peers().borrow().clone();
        drop(membership);
        let others = gossiped.iter().filter(|(other, peer)| *other != name && !peer.gone());
        let asked = others.map(async |(other, peer)| {
            let node = RaftNode { name: other.clone(), address: peer.facts.grpc.clone() };
            let answered = query_node(&peers, &node, peer).await;
            answered.map(|answered| (other.clone(), answered))
        });
        Ok(Self { answered: join_all(asked).await.into_iter().flatten().collect() })
    }

    /// Fails if the old group works, or would work if this node were started.
    fn check(&self, remains: Option<&DiskContents>) -> Result<(), RecoverError> {
        if let Some((leader, _)) = self.answered.iter().find(|(_, node)| node.leads) {
            return Err(RecoverError::Works { leader: leader.clone() });
        }
        let Some(remains) = remains else { return Ok(()) };
        let is_present = |id: &RaftId| {
            *id == remains.raft_id || self.answered.values().any(|node| node.raft_id == *id)
        };
        let reachable = remains.voters.iter().filter(|(id, _)| is_present(id));
        let names: Vec<&str> = reachable.map(|(_, node)| node.name.as_str()).collect();
        let reachable = names.len();
        let voters = remains.voters.len();
        if reachable * 2 > voters {
            return Err(RecoverError::Majority { reachable, voters, names: names.join(", ") });
        }
        Ok(())
    }

    /// Returns the newest map of this disk and of the running nodes.
    fn newest_map(
        &self,
        remains: Option<&DiskContents>,
        claim: &ClusterClaim,
    ) -> (MapSource, ShardMap) {
        let on_disk =
            remains.and_then(|remains| remains.map.as_ref()).map(|map| (MapSource::Disk, map));
        let fits = |map: &&ShardMap| {
            map.cluster() == claim.cluster && map.shards().len() == claim.shards as usize
        };
        let others = self.answered.iter().filter_map(|(name, node)| {
            Some((MapSource::Node(name.clone()), node.map.as_ref().filter(fits)?))
        });
        let newest = on_disk.into_iter().chain(others).max_by_key(|(_, map)| map.version());
        match newest.filter(|(_, map)| map.version() > 0) {
            Some((source, map)) => (source, map.clone()),
            None => (MapSource::Nothing, ShardMap::new(claim.cluster, claim.shards)),
        }
    }
}

/// Requests a node's map, and finds out whether the node leads by proposing a command that changes nothing. A leader
/// answers that proposal only after a majority has agreed.
async fn query_node(peers: &Arc<Peers>, node: &RaftNode, peer: &Peer) -> Option<NodeResponse> {
    let map = match peers.pull_map(node, 0, ANSWER_TIMEOUT).await {
        Ok(map) => map,
        Err(error) => {
            tracing::debug!(%error, "a node does not answer");
            return None;
        }
    };
    let nothing = Command::AbortMove { shard: ShardId(u32::MAX), seen: Epoch::default() };
    let proposed = peers.propose(node, &nothing, ANSWER_TIMEOUT).await;
    let raft_id = RaftId(peer.facts.raft_id);
    let generation = peer.generation;
    let leads = matches!(proposed, Ok(Proposed::Applied(_)));
    Some(NodeResponse { raft_id, generation, map, leads })
}
