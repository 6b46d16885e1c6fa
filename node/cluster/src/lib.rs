//! This node's membership in a cluster: starts the components, connects them and shuts them down.
//!
//! A Raft group (`consensus`) agrees on the owner of each shard, gossip (`membership`) detects
//! which nodes are alive, and the supervisor opens and closes shards on this node accordingly.
//!
//! - [`Opening`] finds the cluster's identity at the start, before the node's repositories are opened.
//! - [`Cluster`] is the running membership; a single server has none. It gives the [`Location`] of the shard that a request
//!   needs, and reports the cluster's status.
//! - [`credentials`] asks other nodes for tokens and sessions while the database is down.
//! - [`recover`] recreates the Raft group after the loss of its majority.

mod backups;
mod busy;
mod certificates;
mod changes;
mod clock;
pub mod credentials;
mod disk_owner;
mod disk_probe;
mod drain;
mod error;
mod exclusion;
mod facts;
mod health;
mod hedging;
mod host;
mod isolation;
mod join;
mod majority;
pub mod metrics;
mod operations;
mod parts;
mod readiness;
pub mod recover;
mod registry;
mod releases;
mod repairs;
mod restore_guard;
mod saved_map;
mod start;
mod status;
mod timeline;
mod unreachable;
mod uploads;
mod witnesses;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_cluster::consensus::Consensus;
use aeterna_cluster::gossip::seal::ClusterKeys;
use aeterna_cluster::gossip::{Facts, Liveness, Membership, Peer};
use aeterna_cluster::health::Checks;
use aeterna_cluster::name::{NodeName, ShardId};
use aeterna_cluster::peers::{ControlService, Guard, NodeClient, PeerTls, Peers, SubmodulesClient};
use aeterna_cluster::router::{Router, Target};
use aeterna_cluster::shard_map::ShardMap;
use aeterna_cluster::supervisor::{MembershipApi, Supervisor};
use aeterna_index::RepositoryId;
use aeterna_macros::SendSync;
use aeterna_node_api::cluster::Failure;
use aeterna_node_api::cluster_events::ClusterEvent;
use aeterna_node_api::time_of;
use aeterna_node_config::Config;
use aeterna_node_system::starting::Starting;
use aeterna_proto as proto;
use aeterna_repo::RepoManager;
use aeterna_repo::cold_storage::{ClusterClaim, ColdStorage};
use aeterna_repo::manager::ShardChoice;
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tonic::Status;
use uuid::Uuid;

use self::busy::Busy;
pub use self::error::OperationError;
use self::hedging::Hedging;
use self::majority::NO_MAJORITY;
use self::metrics::ClusterMetrics;
pub use self::releases::Release;
pub use self::start::{StartError, cold_config};

/// Folder of the cluster's files, inside the data folder.
const FOLDER: &str = "cluster";
/// Folder of the Raft group's files, inside [`FOLDER`].
const RAFT_FOLDER: &str = "raft";
/// How long adding a repository waits for a shard that is served.
const FIRST_SHARD_TIMEOUT: Duration = Duration::from_secs(15);
const SHARD_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum number of ids that are tried for a new repository, in search of a shard that is served.
const ID_TRIES: usize = 64;
/// If the shard map was not checked for this long, the process was paused or is overloaded.
const MAX_MAP_CHECK_AGE: Duration = Duration::from_secs(2);
/// How long a request waits for a shard map that may have holders for its unavailable shards.
const GAP_REFRESH_TIMEOUT: Duration = Duration::from_secs(2);
pub const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);
/// gRPC metadata key under which a node that refuses a call sends the version of its shard map.
const MAP_VERSION: &str = "aeterna-map-version";

/// The cluster's identity and connections, as needed to open the node's repositories.
pub struct Opening {
    folder: PathBuf,
    claimed: start::ClusterIdentity,
    name: NodeName,
    keys: Option<ClusterKeys>,
    tls: Option<PeerTls>,
    listener: TcpListener,
    restart_grace: Option<Duration>,
    machine: Option<String>,
    pub cold: Arc<ColdStorage>,
}

/// Returns a random id for a new repository whose shard this node serves, or `None` if this node
/// serves no shard. Without a cluster, any id will do.
pub fn local_repository_id(cluster: Option<&Cluster>) -> Option<RepositoryId> {
    let mut ids = std::iter::repeat_with(|| RepositoryId(Uuid::now_v7())).take(ID_TRIES);
    match cluster {
        Some(cluster) => ids.find(|id| matches!(cluster.location_of(*id), Location::Here)),
        None => ids.next(),
    }
}

impl Opening {
    /// Determines the cluster's identity and binds the address for calls of other nodes. If the
    /// identity is not on the disk, this waits for cold storage, and reports the wait to
    /// `starting`.
    pub async fn start(config: &Config, starting: &Starting) -> Result<Self, StartError> {
        let name = start::name(config)?;
        recover::recover_if_requested(config).await.map_err(StartError::recover)?;
        let keys = start::keys(config)?;
        let tls = start::tls(config)?;
        let listen = config.cluster_listen.0;
        let leaves = |address: &&SocketAddr| !address.ip().is_loopback();
        if let (None, Some(address)) =
            (&keys, [listen, config.cluster_gossip.0].iter().find(leaves))
        {
            return Err(StartError::NoKey(*address));
        }
        let cold = ColdStorage::open_shared(&start::cold_config(config)?, config.cold_limits())?;
        let cold = Arc::new(cold);
        let folder = config.data.join(FOLDER);
        let claimed = start::claim(&folder, &cold, &name, config, starting).await?;
        let listener = TcpListener::bind(listen)
            .await
            .map_err(|source| StartError::Listen { address: listen, source })?;
        let grace_seconds = config.restart_grace_seconds;
        Ok(Self {
            folder,
            claimed,
            name,
            keys,
            tls,
            listener,
            restart_grace: (grace_seconds > 0).then(|| Duration::from_secs(grace_seconds)),
            machine: config.cluster_machine.0.clone(),
            cold,
        })
    }

    pub fn id(&self) -> Uuid {
        self.claimed.claim.cluster
    }

    pub fn shards(&self) -> u32 {
        self.claimed.claim.shards
    }
}

#[derive(SendSync)]
pub struct Cluster {
    claim: ClusterClaim,
    name: NodeName,
    config: Config,
    folder: PathBuf,
    /// Version of the shard map that was on the disk at the start, or the reason why it had no usable one.
    saved_version: Result<u64, String>,
    grpc: SocketAddr,
    constant_facts: Facts,
    machine: Option<String>,
    draining: AtomicBool,
    manager: Arc<RepoManager>,
    consensus: Arc<Consensus>,
    membership: Arc<Membership>,
    gossip_view: Arc<dyn MembershipApi>,
    peers: Arc<Peers>,
    guard: Arc<Guard>,
    router: Arc<Router>,
    supervisor: Supervisor,
    had_complete_routing: AtomicBool,
    /// Whether this node has been able to answer for all shards since its start, or has stopped waiting for that.
    could_answer: AtomicBool,
    /// Whether the database shows that a node without a shard map is among the last of its cluster.
    is_survivor: AtomicBool,
    /// Whether any other node has gossiped with this node's key since its start.
    has_heard_others: AtomicBool,
    heartbeat_timeout: Duration,
    joined: Instant,
    generation: u64,
    cold: Arc<ColdStorage>,
    /// Number of nodes that should hold each shard, the owner included.
    copies: usize,
    metrics: Arc<ClusterMetrics>,
    hedging: Hedging,
    busy: Busy,
    /// Nodes for which a task of [`Self::probe`] runs.
    probed: Mutex<BTreeSet<NodeName>>,
    checks: Checks,
    check_interval: Duration,
    /// Whether a leader has lately marked this node as dead or impaired.
    is_marked: AtomicBool,
    is_disk_hung: AtomicBool,
    /// When this node last had the database or a leader.
    last_contact: Mutex<Instant>,
    /// The longest wait of an upload, as of the last gossiped facts.
    oldest_upload: Mutex<Duration>,
    summary: status::SummaryCache,
    /// The newest event is first.
    events: Mutex<VecDeque<ClusterEvent>>,
}

/// The bound listener for calls from other nodes, not yet accepting connections.
pub struct Calls {
    listener: TcpListener,
}

/// The node that serves a repository.
#[derive(Debug)]
pub enum Location {
    Here,
    There {
        node: NodeName,
        address: String,
        shard: proto::ShardAt,
    },
    /// No node serves the repository now. The text gives the reason.
    Nowhere(String),
}

impl Cluster {
    pub fn id(&self) -> Uuid {
        self.claim.cluster
    }

    pub fn name(&self) -> &NodeName {
        &self.name
    }

    pub fn grpc(&self) -> SocketAddr {
        self.grpc
    }

    pub fn gossip(&self) -> SocketAddr {
        self.membership.address()
    }

    pub fn map(&self) -> Arc<ShardMap> {
        self.router.map()
    }

    pub fn router(&self) -> &Router {
        &self.router
    }

    pub fn metrics(&self) -> &Arc<ClusterMetrics> {
        &self.metrics
    }

    pub fn hedging(&self) -> &Hedging {
        &self.hedging
    }

    pub fn busy(&self) -> &Busy {
        &self.busy
    }

    pub fn manager(&self) -> &Arc<RepoManager> {
        &self.manager
    }

    /// Returns how long a call to another node may go without any response.
    pub fn peer_timeout(&self) -> Duration {
        Duration::from_millis(self.config.peer_timeout_ms)
    }

    pub fn control_service(&self) -> ControlService {
        ControlService {
            consensus: Arc::clone(&self.consensus),
            router: Arc::clone(&self.router),
            proposals: Arc::clone(self.supervisor.proposals()),
        }
    }

    pub fn client(&self, node: &NodeName, address: &str) -> Result<NodeClient, Status> {
        self.peers.node(node, address).map_err(|error| Status::unavailable(error.to_string()))
    }

    pub fn submodules_client(
        &self,
        node: &NodeName,
        address: &str,
    ) -> Result<SubmodulesClient, Status> {
        self.peers.submodules(node, address).map_err(|error| Status::unavailable(error.to_string()))
    }

    /// Fetches the newest shard map if it was not checked for a while, or if this one leaves shards
    /// unavailable. After a pause of the process, other nodes may own this node's former shards.
    pub async fn refresh_stale_map(&self) {
        if self.router.time_since_map_check() > MAX_MAP_CHECK_AGE
            && let Err(error) = self.router.refresh(self.map().version() + 1, REFRESH_TIMEOUT).await
        {
            tracing::debug!(%error, "no newer shard map after a pause");
        }
        self.refresh_map_with_gaps().await;
    }

    /// Fetches a newer shard map if gossip reports one, and this one has shards without a running holder. The news
    /// that a node has left may arrive before the map in which it handed over its shards.
    pub async fn refresh_map_with_gaps(&self) {
        let plan = self.router.plan_search();
        if plan.unavailable.is_empty() {
            return;
        }
        let peers = self.peers();
        let reporting = peers.values().filter(|peer| peer.liveness != Liveness::Dead);
        let newest = reporting.map(|peer| peer.facts.map_version).max().unwrap_or(0);
        if newest > plan.map_version
            && let Err(error) = self.router.refresh(newest, GAP_REFRESH_TIMEOUT).await
        {
            tracing::debug!(%error, "no newer shard map for the unavailable shards");
        }
    }

    /// Returns the nodes that gossip has discovered. The watch channel must not stay borrowed: a
    /// second borrow would wait for the sender, which waits for the first borrow.
    fn peers(&self) -> Arc<BTreeMap<NodeName, Peer>> {
        let peers = self.membership.peers();
        Arc::clone(&peers.borrow())
    }

    fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Acquire)
    }

    fn last_failure(&self) -> Option<Failure> {
        let failure = self.supervisor.status().failures.into_iter().next()?;
        Some(Failure { at: time_of(failure.at.into()), message: failure.what })
    }

    pub fn location_of(&self, id: RepositoryId) -> Location {
        let number = self.manager.index().number_of(id);
        let again = "try again in a moment";
        let owner = match self.router.owner(ShardId(number)) {
            Ok(owner) => owner,
            Err(why) => {
                let outlook = if self.lacks_majority() { NO_MAJORITY } else { again };
                return Location::Nowhere(format!(
                    "shard {number} of the repository: {why}; {outlook}"
                ));
            }
        };
        let shard = proto::ShardAt { shard: number, epoch: owner.epoch.0 };
        let Target { name: node, address, .. } = owner.target;
        if node != self.name {
            return Location::There { node, address, shard };
        }
        match self.manager.holds(number) {
            Some(epoch) if epoch == owner.epoch.0 => Location::Here,
            _ => Location::Nowhere(format!(
                "shard {number} of the repository is being restored on {node}; {again}"
            )),
        }
    }

    /// Like [`Self::location_of`], but waits until `deadline` while this node opens the shard or hands it over.
    pub async fn wait_for_location(&self, id: RepositoryId, deadline: Instant) -> Location {
        let shard = ShardId(self.manager.index().number_of(id));
        if self.router.owner(shard).is_err() {
            self.refresh_map_with_gaps().await;
        }
        loop {
            match self.location_of(id) {
                Location::Nowhere(_)
                    if self.router.owner(shard).is_ok() && Instant::now() < deadline =>
                {
                    tokio::time::sleep(SHARD_CHECK_INTERVAL).await;
                }
                location => return location,
            }
        }
    }

    /// Returns an id for a new repository whose shard is served, if possible in the chosen shard. A new cluster serves no
    /// shard in its first seconds, so this waits up to `FIRST_SHARD_TIMEOUT`.
    pub async fn id_in(&self, choice: &ShardChoice) -> RepositoryId {
        let until = Instant::now() + FIRST_SHARD_TIMEOUT;
        loop {
            if let Some((id, _)) = self.served_location(choice) {
                return id;
            }
            if Instant::now() >= until || self.lacks_majority() && !self.has_map() {
                return choice.id(self.manager.index());
            }
            tokio::time::sleep(SHARD_CHECK_INTERVAL).await;
        }
    }

    /// Like [`Self::id_in`], but with the location, and returns `None` instead of waiting.
    pub fn served_location(&self, choice: &ShardChoice) -> Option<(RepositoryId, Location)> {
        let ids = choice.ids(self.manager.index()).take(ID_TRIES);
        ids.map(|id| (id, self.location_of(id))).find(|(_, location)| match location {
            Location::Here => true,
            Location::There { node, shard, .. } => self.gossips_serving(node, shard.shard),
            Location::Nowhere(_) => false,
        })
    }

    fn gossips_serving(&self, node: &NodeName, shard: u32) -> bool {
        let of = |peer: &Peer| peer.facts.shard_bytes.contains_key(&ShardId(shard));
        self.peers().get(node).is_some_and(of)
    }

    /// Refuses an operation on a shard that this node does not own under the given epoch.
    ///
    /// # Errors
    ///
    /// [`tonic::Code::FailedPrecondition`], with the version of this node's shard map.
    pub fn check_owned(&self, shard: proto::ShardAt) -> Result<(), Status> {
        if self.manager.holds(shard.shard) == Some(shard.epoch) {
            return Ok(());
        }
        Err(self.refusal(shard))
    }

    /// Refuses a read of a shard of which this node has no copy, and which it does not own under the newest epoch.
    ///
    /// # Errors
    ///
    /// As [`Self::check_owned`].
    pub fn check_readable(&self, shard: proto::ShardAt) -> Result<(), Status> {
        let known = self.map().shard(ShardId(shard.shard)).map_or(0, |shard| shard.epoch.0);
        let is_newest = |epoch: u64| epoch >= known.max(shard.epoch);
        // In this order, a copy that becomes an owned shard passes one of the checks.
        if self.manager.searched_copy(shard.shard).is_some()
            || self.manager.searches(shard.shard).is_some_and(is_newest)
        {
            return Ok(());
        }
        Err(self.refusal(shard))
    }

    fn refusal(&self, shard: proto::ShardAt) -> Status {
        let mut status = Status::failed_precondition(format!(
            "{} does not serve shard {} under epoch {}",
            self.name, shard.shard, shard.epoch
        ));
        if let Ok(version) = self.map().version().to_string().parse() {
            status.metadata_mut().insert(MAP_VERSION, version);
        }
        status
    }
}

/// Returns the version of the refusing node's shard map; 0 if the refusal does not name it.
pub fn map_version_of(status: &Status) -> u64 {
    let version = status.metadata().get(MAP_VERSION).and_then(|value| value.to_str().ok());
    version.and_then(|version| version.parse().ok()).unwrap_or(0)
}

/// Returns why a call to another node failed, in words for clients. Details of the transport are only logged.
pub fn reason_of(status: &Status) -> &str {
    // Only errors of the transport have a source.
    if std::error::Error::source(status).is_none() {
        return status.message();
    }
    tracing::debug!(%status, "a call to another node failed");
    "the connection failed"
}
