//! Runs whole nodes in one process, with Raft on disk, and gossip and gRPC over loopback. Only the shards are
//! simulated.

use std::collections::BTreeMap;
use std::future::Future;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use aeterna_cluster::consensus::{Consensus, ConsensusConfig};
use aeterna_cluster::copies::Copies;
use aeterna_cluster::gossip::seal::{ClusterKey, ClusterKeys};
use aeterna_cluster::gossip::{Facts, GossipConfig, Holdings, Membership};
use aeterna_cluster::name::{Epoch, NodeName, ShardId};
use aeterna_cluster::peers::{
    ControlService, Guard, Listener, Peers, PeersConfig, serve, system_clock,
};
use aeterna_cluster::router::Router;
use aeterna_cluster::shard_map::ShardMap;
use aeterna_cluster::supervisor::rules::Rules;
use aeterna_cluster::supervisor::{
    GossipAdapter, ShardHost, Supervisor, SupervisorConfig, SupervisorParts,
};
use aeterna_proto::node_server::Node as NodeService;
use aeterna_proto::{
    ForwardRequest, ForwardResponse, ProposeRequest, ProposeResponse, RaftRequest, RaftResponse,
    ResumeRequest, ResumeResponse, SearchPart, SearchRequest, ShardMapRequest, ShardMapResponse,
};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status};
use uuid::Uuid;

use super::host::{FakeColdStorage, Host};
use crate::services::Empty;

pub(super) const CLUSTER: Uuid = Uuid::from_u128(0x5e1f);
pub(super) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);
/// Far longer than any wait of a passing test.
const PATIENCE: Duration = Duration::from_secs(60);

/// The node's gRPC service without searches.
pub(super) struct Service(pub ControlService);

#[tonic::async_trait]
impl NodeService for Service {
    async fn raft(&self, request: Request<RaftRequest>) -> Result<Response<RaftResponse>, Status> {
        self.0.raft(request.into_inner()).await.map(Response::new)
    }

    async fn shard_map(
        &self,
        request: Request<ShardMapRequest>,
    ) -> Result<Response<ShardMapResponse>, Status> {
        self.0.shard_map(request.get_ref()).map(Response::new)
    }

    async fn propose(
        &self,
        request: Request<ProposeRequest>,
    ) -> Result<Response<ProposeResponse>, Status> {
        self.0.propose(request.into_inner()).await.map(Response::new)
    }

    type SearchStream = BoxStream<SearchPart>;

    async fn search(
        &self,
        _request: Request<SearchRequest>,
    ) -> Result<Response<Self::SearchStream>, Status> {
        Err(Status::unimplemented("no searches here"))
    }

    async fn resume(
        &self,
        _request: Request<ResumeRequest>,
    ) -> Result<Response<ResumeResponse>, Status> {
        Err(Status::unimplemented("no searches here"))
    }

    async fn forward(
        &self,
        _request: Request<ForwardRequest>,
    ) -> Result<Response<ForwardResponse>, Status> {
        Err(Status::unimplemented("no requests here"))
    }

    type ForwardInPartsStream = BoxStream<ForwardResponse>;

    async fn forward_in_parts(
        &self,
        _request: Request<ForwardRequest>,
    ) -> Result<Response<Self::ForwardInPartsStream>, Status> {
        Err(Status::unimplemented("no requests here"))
    }
}

pub(super) struct Node {
    pub name: NodeName,
    pub consensus: Arc<Consensus>,
    pub membership: Arc<Membership>,
    pub router: Arc<Router>,
    pub host: Arc<Host>,
    pub supervisor: Option<Supervisor>,
    facts: tokio::sync::watch::Sender<Facts>,
    tasks: Vec<AbortHandle>,
    /// Stops the server and its connections.
    stop: CancellationToken,
}

pub(super) struct Nodes {
    folder: TempDir,
    pub cold: Arc<FakeColdStorage>,
    pub nodes: BTreeMap<usize, Node>,
    shards: u32,
    seed: Option<SocketAddr>,
    generation: u64,
    pub rules: Rules,
    /// Without reports of their disks, the nodes are taken for those of an earlier release.
    pub reports_holdings: bool,
}

pub(super) fn name(number: usize) -> NodeName {
    format!("node-{number}").parse().unwrap()
}

fn loopback() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, 0).into()
}

pub(super) fn keys() -> ClusterKeys {
    ClusterKeys { current: ClusterKey::new(&[7; 32]).unwrap(), other: None }
}

impl Nodes {
    pub(super) fn new(shards: u32) -> Self {
        let rules = Rules {
            heartbeat_timeout: HEARTBEAT_TIMEOUT,
            settle: Duration::from_millis(500),
            ..Rules::default()
        };
        let (cold, nodes) = Default::default();
        let folder = tempfile::tempdir().unwrap();
        Self {
            folder,
            cold,
            nodes,
            shards,
            seed: None,
            generation: 0,
            rules,
            reports_holdings: false,
        }
    }

    /// Starts nodes and waits until every shard is served.
    pub(super) async fn settled(nodes: usize, shards: u32) -> Self {
        let mut all = Self::new(shards);
        all.rules.expected_nodes = nodes;
        for number in 0..nodes {
            all.start(number).await;
        }
        all.until("every shard is served", Nodes::all_served).await;
        all
    }

    /// Starts a node. The first one claims the cluster.
    pub(super) async fn start(&mut self, number: usize) {
        self.generation += 1;
        let listener = TcpListener::bind(loopback()).await.unwrap();
        let grpc = listener.local_addr().unwrap().to_string();
        let peers_config = PeersConfig {
            cluster: CLUSTER,
            name: name(number),
            keys: Some(keys()),
            tls: None,
            connect_timeout: Duration::from_secs(1),
            clock: system_clock(),
        };
        let peers = Peers::new(&peers_config).unwrap();
        let consensus = self.consensus(number, &grpc, Arc::clone(&peers)).await;
        if self.seed.is_none() {
            consensus.initialize().await.unwrap();
        }
        let facts = Facts {
            http: grpc.clone(),
            grpc,
            raft_id: consensus.raft_id().0,
            version: "1.0.0".into(),
            capacity: 100,
            ready: true,
            ..Facts::default()
        };
        let gossip = self.gossip(number);
        let report = self.reports_holdings.then(|| holdings([]));
        let membership = Membership::start(gossip, facts.clone(), report.as_ref()).await;
        let membership = Arc::new(membership.unwrap());
        self.seed.get_or_insert(membership.address());
        let view = GossipAdapter::new(&membership, 900);
        let router = Router::new(name(number), CLUSTER, self.shards, view.clone(), peers.clone());
        let host = Arc::new(Host::new(name(number), &self.cold).with_replicas());
        let config = SupervisorConfig {
            rules: self.rules.clone(),
            tick: Duration::from_millis(50),
            ..SupervisorConfig::default()
        };
        let parts = SupervisorParts {
            consensus: consensus.clone(),
            membership: view,
            host: host.clone(),
            peers: peers.clone(),
            router: router.clone(),
        };
        let supervisor = Supervisor::start(config, parts);
        let answers = ControlService {
            consensus: consensus.clone(),
            router: router.clone(),
            proposals: Arc::clone(supervisor.proposals()),
        };
        let guard = Guard::new(&peers_config).unwrap();
        let stop = CancellationToken::new();
        let listener = Listener { socket: listener, peers, guard, gate: None };
        let served = serve(Service(answers), Empty, Empty, listener, stop.clone());
        tokio::spawn(async move { served.await.unwrap() });
        let facts = tokio::sync::watch::Sender::new(facts);
        let publishing = publish_facts(
            membership.clone(),
            consensus.clone(),
            router.clone(),
            host.clone(),
            facts.subscribe(),
            self.reports_holdings,
        );
        let tasks = vec![tokio::spawn(publishing).abort_handle()];
        let supervisor = Some(supervisor);
        let name = name(number);
        let node =
            Node { name, consensus, membership, router, host, supervisor, facts, tasks, stop };
        self.nodes.insert(number, node);
    }

    async fn consensus(&self, number: usize, grpc: &str, peers: Arc<Peers>) -> Arc<Consensus> {
        let folder = self.folder.path().join(number.to_string());
        let config = ConsensusConfig {
            heartbeat: Duration::from_millis(100),
            election: (Duration::from_millis(400), Duration::from_millis(800)),
            ..ConsensusConfig::new(folder, CLUSTER, self.shards, name(number), grpc.to_owned())
        };
        Arc::new(Consensus::open(config, peers).await.unwrap())
    }

    fn gossip(&self, number: usize) -> GossipConfig {
        GossipConfig {
            cluster: CLUSTER,
            name: name(number),
            generation: self.generation,
            listen: loopback(),
            advertise: loopback(),
            join: self.seed.iter().map(SocketAddr::to_string).collect(),
            keys: Some(keys()),
            interval: Duration::from_millis(50),
            heartbeat_timeout: self.rules.heartbeat_timeout,
            grace: self.rules.heartbeat_timeout * 30,
        }
    }

    /// Stops a node in order, like SIGTERM.
    pub(super) async fn stop(&mut self, number: usize) {
        self.update_facts(number, |facts| facts.draining = true).await;
        let node = self.node(number);
        let drained = node.supervisor.as_ref().unwrap().drain(PATIENCE).await;
        assert!(drained.left.is_empty() && drained.closed, "{drained:?}");
        node.membership.leave().await;
        self.kill(number).await;
        self.seed = self.nodes.values().next().map(|node| node.membership.address());
    }

    /// Stops a node abruptly, like SIGKILL.
    pub(super) async fn kill(&mut self, number: usize) {
        let node = self.nodes.remove(&number).unwrap();
        node.stop.cancel();
        node.tasks.iter().for_each(AbortHandle::abort);
        let Node { consensus, membership, supervisor, .. } = node;
        drop((supervisor, membership));
        consensus.shutdown().await;
    }

    pub(super) fn lose_disk(&self, number: usize) {
        std::fs::remove_dir_all(self.folder.path().join(number.to_string())).unwrap();
    }

    pub(super) fn node(&self, number: usize) -> &Node {
        &self.nodes[&number]
    }

    /// Returns the node that believes it leads and has recently been confirmed.
    pub(super) fn leader(&self) -> Option<usize> {
        let mut leaders = self.nodes.iter().filter(|(_, node)| {
            let status = node.consensus.status();
            status.is_leader() && status.quorum_ack_millis.is_none_or(|millis| millis < 1_000)
        });
        leaders.next().map(|(number, _)| *number)
    }

    /// Returns whether this many nodes vote and all of them know it. While the group grows from two voters to three,
    /// the loss of one of the two would be the loss of a majority.
    pub(super) fn vote(&self, voters: usize) -> bool {
        let knows = |number: &usize| {
            let status = self.node(*number).consensus.status();
            status.voters.len() == voters && !status.changing
        };
        self.voters().len() == voters && self.voters().iter().all(knows)
    }

    pub(super) fn voters(&self) -> Vec<usize> {
        let voters = self.nodes.iter().filter(|(_, node)| {
            let status = node.consensus.status();
            status.voters.contains_key(&status.raft_id)
        });
        voters.map(|(number, _)| *number).collect()
    }

    pub(super) fn map(&self) -> Arc<ShardMap> {
        let maps = self.nodes.values().map(|node| node.router.map());
        maps.max_by_key(|map| map.version()).unwrap()
    }

    /// Returns whether every shard is served by its owner only, under its epoch, every replica has its copy, and all
    /// nodes know this.
    pub(super) fn all_served(&self) -> bool {
        let map = self.map();
        let shards = (0u32..).map(ShardId).zip(map.shards());
        let owned = |name: &NodeName| -> BTreeMap<ShardId, Epoch> {
            let owned = shards.clone().filter(|(_, shard)| shard.owner.as_ref() == Some(name));
            owned.map(|(number, shard)| (number, shard.epoch)).collect()
        };
        let copied = |name: &NodeName| -> BTreeMap<ShardId, Epoch> {
            let copied = shards.clone().filter(|(_, shard)| shard.replicas.contains(name));
            copied.map(|(number, shard)| (number, shard.epoch)).collect()
        };
        let is_right = |node: &Node| {
            node.host.serving() == owned(&node.name)
                && node.host.copies() == copied(&node.name)
                && node.host.held().len() == node.host.serving().len() + node.host.copies().len()
                && node.router.map() == map
        };
        map.shards().iter().all(|shard| shard.owner.is_some() && shard.moving_to.is_none())
            && self.nodes.values().all(is_right)
            && self.nodes.values().map(|node| node.host.serving().len()).sum::<usize>()
                == map.shards().len()
    }

    /// Returns whether all nodes vote, and have heard that every shard has its copies and is back with its owner.
    pub(super) fn is_green(&self) -> bool {
        let map = self.map();
        let has_all_copies = |node: &Node| {
            let holdings = node.membership.holdings();
            let peers = node.membership.peers();
            let peers = Arc::clone(&peers.borrow());
            let is_running = |name: &NodeName| peers.get(name).is_some_and(|peer| !peer.suspected);
            (0..self.shards).map(ShardId).all(|shard| {
                Copies::for_shard(shard, self.rules.copies, &map, &holdings, is_running)
                    .is_complete()
            })
        };
        self.vote(self.nodes.len()) && self.all_served() && self.nodes.values().all(has_all_copies)
    }

    pub(super) fn owned(&self, number: usize) -> Vec<ShardId> {
        let map = self.map();
        let shards = (0u32..).map(ShardId).zip(map.shards());
        let mine = shards.filter(|(_, shard)| shard.owner == Some(name(number)));
        mine.map(|(number, _)| number).collect()
    }

    pub(super) async fn until(&self, what: &str, condition: impl Fn(&Self) -> bool) {
        let waited = timeout(PATIENCE, async {
            while !condition(self) {
                sleep(Duration::from_millis(20)).await;
            }
        });
        if waited.await.is_err() {
            let states = self.nodes.values().map(|node| {
                let supervisor = node.supervisor.as_ref().map(Supervisor::status);
                format!("{}: {supervisor:#?} {:#?}", node.name, node.consensus.status())
            });
            let states: Vec<String> = states.collect();
            panic!("not within {PATIENCE:?}: {what}; {:#?}; {}", self.map(), states.join("\n"));
        }
    }

    pub(super) async fn update_facts(&self, number: usize, change: impl FnOnce(&mut Facts)) {
        self.node(number).facts.send_modify(change);
    }
}

pub(super) async fn with_timeout<F: Future>(what: &str, future: F) -> F::Output {
    timeout(PATIENCE, future).await.unwrap_or_else(|_| panic!("not within {PATIENCE:?}: {what}"))
}

fn holdings(copies: impl IntoIterator<Item = ShardId>) -> Holdings {
    Holdings { copies: copies.into_iter().collect(), ..Holdings::default() }
}

async fn publish_facts(
    membership: Arc<Membership>,
    consensus: Arc<Consensus>,
    router: Arc<Router>,
    host: Arc<Host>,
    mut facts: tokio::sync::watch::Receiver<Facts>,
    reports_holdings: bool,
) {
    let mut maps = router.watch();
    loop {
        let map_version = maps.borrow_and_update().version();
        let shards_serving = u32::try_from(host.serving().len()).unwrap();
        let mut current = facts.borrow_and_update().clone();
        if reports_holdings {
            current.group.leads = consensus.status().is_leader();
            let held = host.held().into_iter().map(|held| held.shard);
            membership.update_holdings(&holdings(held)).await;
        }
        membership.update(Facts { map_version, shards_serving, ..current }).await;
        tokio::select! {
            changed = maps.changed() => if changed.is_err() { return },
            changed = facts.changed() => if changed.is_err() { return },
            () = sleep(Duration::from_millis(100)) => {}
        }
    }
}
