//! Runs a node: the real Raft group, shard map, router, supervisor and cold storage, connected as in `node/`, but on
//! simulated machines and services.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use aeterna_cluster::consensus::{Consensus, ConsensusConfig, Status};
use aeterna_cluster::copies::Copies;
use aeterna_cluster::health::{Checks, Services, check_interval};
use aeterna_cluster::name::{NodeName, ShardId};
use aeterna_cluster::peers::ControlService;
use aeterna_cluster::router::{Router, Target};
use aeterna_cluster::shard_map::{Command, Member, Shard};
use aeterna_cluster::supervisor::rules::Rules;
use aeterna_cluster::supervisor::{MembershipApi, Supervisor, SupervisorConfig, SupervisorParts};
use aeterna_proto::{ProposeRequest, RaftRequest, ShardMapRequest};
use aeterna_repo::catalog::Fence;
use aeterna_repo::cold_storage::{ClusterClaim, ColdLimits, ColdProbe, ColdStorage};
use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{MissedTickBehavior, interval, sleep};
use uuid::Uuid;

use crate::calls::{Calls, Handler, Method, number_of};
use crate::catalog::{Catalog, Document};
use crate::checker::Checker;
use crate::disk::{Disk, DiskLatency};
use crate::host::{self, Host};
use crate::membership::{CheckResults, DiskReport, Heartbeats, INTERVAL, NodeReport};
use crate::mistakes::{Mistake, is_made};
use crate::network::{Link, host_name};
use crate::shutdown::{self, Shutdown, ShutdownPhase};
use crate::store::Store;

pub(crate) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(4);
/// Number of documents on a page.
pub(crate) const PAGE: usize = 2;
const INDEX_INTERVAL: Duration = Duration::from_millis(300);
const FORWARD_DEADLINE: Duration = Duration::from_secs(3);
const PROPOSE_DEADLINE: Duration = Duration::from_secs(6);
/// A leader has lost its quorum after this many milliseconds without an answer from a majority.
const QUORUM_LOST: u64 = 5_000;
/// Delay between attempts at the steps of a node's start.
const RETRY: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Size {
    pub nodes: usize,
    pub shards: u32,
    /// Number of nodes that hold each shard, owner included.
    pub copies: usize,
}

pub(crate) struct Setup {
    pub number: usize,
    /// Grows with each start.
    pub generation: u64,
    pub size: Size,
    pub disk: Disk,
    pub latency: Arc<DiskLatency>,
    /// How often the Raft group has been recreated, according to cold storage.
    pub incarnation: u32,
    pub folder: PathBuf,
    pub is_full: Arc<AtomicBool>,
    /// The disk's identity and its record of the cluster's claim.
    pub known: Arc<Mutex<KnownClaim>>,
    /// Minimum time without a leader before the node becomes a candidate.
    pub election: Duration,
    pub link: Arc<Link>,
    pub packets: UnboundedReceiver<Bytes>,
    pub store: Arc<Store>,
    pub catalog: Catalog,
    pub checker: Arc<Checker>,
}

#[derive(Clone, Debug)]
pub(crate) struct KnownClaim {
    pub token: u64,
    /// `None` before the node has joined the cluster.
    pub claim: Option<ClusterClaim>,
}

#[derive(Clone)]
pub(crate) struct RunningNode {
    pub consensus: Arc<Consensus>,
    pub router: Arc<Router>,
    pub host: Arc<Host>,
    pub supervisor: Arc<Supervisor>,
    pub ending: Arc<Shutdown>,
    pub heartbeats: Arc<Heartbeats>,
    checks: Arc<Checks>,
    disk: Arc<DiskLatency>,
}

impl RunningNode {
    /// Returns whether the node would report the cluster as green, like `node::cluster::status`. The real code counts
    /// the copies.
    pub(crate) fn is_green(&self, size: Size) -> bool {
        let map = self.router.map();
        let peers = self.heartbeats.last_peers();
        let holdings = self.heartbeats.holdings();
        let is_running = |name: &NodeName| peers.get(name).is_some_and(|peer| !peer.gone());
        let is_well = |(name, member): (&NodeName, &Member)| {
            !member.leaving
                && peers
                    .get(name)
                    .is_some_and(|peer| peer.alive() && !peer.suspected && !peer.draining)
                && holdings.get(name).is_some_and(|disk| disk.can_write && disk.reaches_database)
        };
        let is_complete = |(id, shard): (ShardId, &Shard)| {
            let owner = shard.owner.as_ref().and_then(|owner| peers.get(owner));
            owner.is_some_and(|owner| owner.shard_bytes.contains_key(&id))
                && Copies::for_shard(id, size.copies, &map, &holdings, is_running).is_complete()
        };
        self.supervisor.impaired().is_empty()
            && map.members().iter().all(is_well)
            && (0..).map(ShardId).zip(map.shards()).all(is_complete)
    }

    /// Like `node::cluster::facts`.
    fn leads(&self, status: &Status) -> bool {
        let has_quorum = status.quorum_ack_millis.is_some_and(|millis| millis < QUORUM_LOST);
        status.is_leader()
            && (has_quorum || status.voters.len() == 1)
            && !(status.removed || self.supervisor.is_replaced() || self.disk.is_hung())
    }

    /// Like `node::cluster::majority`, but more willing: a node never learns that the others have excluded it, and one
    /// without a map only has to hear all nodes.
    fn may_stand_in(&self, status: &Status, disk: &DiskReport, nodes: usize) -> bool {
        let has_map = self.router.map().version() > 0 || status.is_member();
        let heard = self.heartbeats.last_peers().values().filter(|peer| peer.alive()).count();
        disk.can_write
            && disk.reaches_database
            && !self.ending.is(ShutdownPhase::Draining)
            && (has_map || heard == nodes)
    }
}

/// Returns limits with short times, because a simulation lasts only minutes.
fn limits() -> ColdLimits {
    ColdLimits {
        call_timeout: Duration::from_secs(1),
        attempts: 3,
        first_wait: Duration::from_millis(100),
        ..ColdLimits::default()
    }
}

fn rules(Size { nodes, copies, .. }: Size) -> Rules {
    let seconds = Duration::from_secs;
    Rules {
        heartbeat_timeout: HEARTBEAT_TIMEOUT,
        copies,
        expected_nodes: nodes,
        settle: seconds(1),
        form_timeout: seconds(6),
        return_grace: seconds(3),
        voter_grace: seconds(15),
        disk_grace: seconds(4),
        stop_grace: seconds(10),
        departure_grace: seconds(1),
        successor_grace: seconds(3),
        member_grace: seconds(40),
        rebalance: true,
        rebalance_interval: seconds(5),
        ..Rules::default()
    }
}

#[expect(clippy::expect_used, reason = "a word and a number make a name")]
fn name_of(number: usize) -> NodeName {
    host_name(number).parse().expect("a node's name")
}

/// Runs a node until it crashes or stops. `begun` is set once the node takes part in the cluster.
pub(crate) async fn run(setup: Setup, begun: Arc<Mutex<Option<RunningNode>>>) {
    let Setup { number, generation, size, checker, .. } = &setup;
    let name = name_of(*number);
    let cold = match ColdStorage::over(Arc::clone(&setup.store) as _, "", limits()) {
        Ok(cold) => cold,
        Err(error) => return checker.fail(format!("cold storage cannot be opened: {error}")),
    };
    let heartbeats = Heartbeats::new(name.clone(), HEARTBEAT_TIMEOUT);
    let calls = Calls::new(*number, *generation, Arc::clone(&setup.link));
    let (claim, is_founder) = claim(&setup, &cold).await;
    // A recreated group already has its map.
    let is_founder = is_founder && setup.incarnation == 0;
    let mut config = ConsensusConfig::new(
        setup.folder.clone(),
        claim.cluster,
        claim.shards,
        name.clone(),
        name.to_string(),
    );
    config.incarnation = setup.incarnation;
    config.heartbeat = Duration::from_millis(200);
    config.election = (setup.election, setup.election + Duration::from_millis(1));
    config.rpc_timeout = Duration::from_millis(1_500);
    let database = match setup.disk.open() {
        Ok(database) => database,
        Err(error) => return checker.fail(format!("{name} cannot open its disk: {error}")),
    };
    let transport = Arc::clone(&calls);
    let latency = Arc::clone(&setup.latency);
    let opened = Consensus::open_paced(config, transport, database, latency as _).await;
    let consensus = match opened {
        Ok(consensus) => Arc::new(consensus),
        Err(error) => return checker.fail(format!("{name} cannot open its log: {error}")),
    };
    let membership: Arc<dyn MembershipApi> = Arc::clone(&heartbeats) as _;
    let peers = Arc::clone(&calls);
    let router = Router::new(
        name.clone(),
        claim.cluster,
        claim.shards,
        Arc::clone(&membership),
        Arc::clone(&peers) as _,
    );
    let checks = Arc::new(Checks::new(
        name.clone(),
        Arc::clone(&membership),
        Arc::clone(&peers) as _,
        HEARTBEAT_TIMEOUT,
    ));
    let services = NodeServices { cold: ColdProbe::new(&cold), catalog: setup.catalog.clone() };
    tokio::spawn(check(Arc::clone(&checks), services));
    let host = Host::new(host::HostSetup {
        node: *number,
        disk: setup.folder.clone(),
        cluster: claim.cluster,
        shards: claim.shards,
        cold,
        catalog: setup.catalog.clone(),
        checker: Arc::clone(checker),
        is_full: Arc::clone(&setup.is_full),
        heartbeats: Arc::clone(&heartbeats),
    });
    let config = SupervisorConfig { rules: rules(*size), ..SupervisorConfig::default() };
    let supervisor = Arc::new(Supervisor::start(
        config,
        SupervisorParts {
            consensus: Arc::clone(&consensus) as _,
            membership,
            host: aeterna_host::shard_host(Arc::clone(&host) as _),
            peers: peers as _,
            router: Arc::clone(&router),
        },
    ));
    let ending = Shutdown::begin();
    let disk = Arc::clone(&setup.latency);
    let running =
        RunningNode { consensus, router, host, supervisor, ending, heartbeats, checks, disk };
    let node = Node {
        answers: ControlService {
            consensus: Arc::clone(&running.consensus),
            router: Arc::clone(&running.router),
            proposals: Arc::clone(running.supervisor.proposals()),
        },
        process: running.clone(),
        calls: Arc::clone(&calls),
    };
    *begun.lock() = Some(running.clone());
    checker.log(|| format!("{name} takes part as disk {}", running.consensus.raft_id()));
    tokio::spawn(beat(*number, *generation, size.nodes, running.clone(), Arc::clone(&calls)));
    tokio::spawn(shutdown::run(running.clone(), *number, Arc::clone(checker)));
    tokio::spawn(work(Arc::clone(&running.host)));
    tokio::spawn(track_epochs(Arc::clone(&running.supervisor), setup.catalog.clone()));
    running.host.start();
    if is_made(Mistake::BootstrapFromGossip) {
        tokio::spawn(found_if_first(running.clone()));
    } else if is_founder {
        tokio::spawn(found(Arc::clone(&running.consensus)));
    }
    calls.serve(setup.packets, Arc::new(node)).await;
}

/// Returns the cluster's claim, as `node::cluster::start` does, and whether this disk founded the cluster.
async fn claim(setup: &Setup, cold: &ColdStorage) -> (ClusterClaim, bool) {
    let known = || setup.known.lock();
    let KnownClaim { token, claim } = known().clone();
    if let Some(claim) = claim {
        let is_founder = claim.founder == token;
        return (claim, is_founder);
    }
    let is_claimed = !is_made(Mistake::BootstrapFromGossip);
    let mine = ClusterClaim {
        cluster: if is_claimed { Uuid::new_v4() } else { Uuid::from_u128(1) },
        shards: setup.size.shards,
        founder: token,
        founder_name: host_name(setup.number),
        made_at: time::OffsetDateTime::UNIX_EPOCH,
    };
    if !is_claimed {
        return (mine, false);
    }
    loop {
        match cold.claim(&mine).await {
            Ok(claim) => {
                let is_founder = claim.founder == token;
                known().claim = Some(claim.clone());
                return (claim, is_founder);
            }
            Err(_) => sleep(RETRY).await,
        }
    }
}

/// Deliberate bug: founds the Raft group based on the gossip view.
async fn found_if_first(process: RunningNode) {
    sleep(4 * INTERVAL).await;
    if process.heartbeats.peers().keys().next() == Some(process.router.me()) {
        found(process.consensus).await;
    }
}

async fn found(consensus: Arc<Consensus>) {
    while consensus.initialize().await.is_err() {
        sleep(RETRY).await;
    }
}

async fn beat(
    number: usize,
    generation: u64,
    nodes: usize,
    process: RunningNode,
    calls: Arc<Calls>,
) {
    let mut heartbeat = 0;
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        heartbeat += 1;
        let serving = process.host.serving().into_keys().map(|shard| (shard, 1)).collect();
        let status = process.consensus.status();
        let disk = process.host.report();
        let leads = process.leads(&status);
        let may_stand_in = process.may_stand_in(&status, &disk, nodes);
        let mut stand_ins = Vec::from_iter(process.supervisor.stand_ins().iter().map(|id| id.0));
        stand_ins.retain(|id| disk.copies.contains(id) || disk.incomplete_copies.contains(id));
        let message = process.heartbeats.beat(NodeReport {
            generation,
            heartbeat,
            raft_id: process.consensus.raft_id().0,
            electorate: Some(status.electorate).filter(|known| known.is_settled),
            leads,
            ready: true,
            draining: process.ending.is(ShutdownPhase::Draining),
            left: process.ending.is(ShutdownPhase::Left),
            map_version: process.router.map().version(),
            serving,
            disk,
            checks: CheckResults::of(&process.checks, process.disk.is_hung()),
            may_stand_in,
            stand_ins,
        });
        for other in (0..nodes).filter(|other| *other != number) {
            calls.send_heartbeat(other, &message);
        }
    }
}

/// Tells a node without a leader which of its shards have later owners, like `node::cluster::majority`.
async fn track_epochs(supervisor: Arc<Supervisor>, catalog: Catalog) {
    loop {
        sleep(check_interval(HEARTBEAT_TIMEOUT)).await;
        if supervisor.lacks_leader()
            && let Ok(epochs) = catalog.epochs().await
        {
            supervisor.note_recorded_epochs(Arc::new(epochs));
        }
    }
}

struct NodeServices {
    cold: ColdProbe,
    catalog: Catalog,
}

#[async_trait]
impl Services for NodeServices {
    fn doubts_cold_storage(&self) -> bool {
        self.cold.has_new_failures()
    }

    async fn check_cold_storage(&self, deadline: Duration) -> bool {
        self.cold.passes(deadline).await
    }

    async fn check_database(&self) -> bool {
        self.catalog.answers().await
    }
}

async fn check(checks: Arc<Checks>, services: NodeServices) {
    checks.run(&services).await;
}

async fn work(host: Arc<Host>) {
    loop {
        host.work().await;
        sleep(INDEX_INTERVAL).await;
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct ShardRequest {
    pub shard: u32,
    /// The document to add; `None` to read.
    pub document: Option<Document>,
    /// The owner's epoch in the map of the forwarding node.
    pub epoch: Option<u64>,
    /// Whether copies are asked before the owner, as searches do when the owner is slow.
    pub hedges: bool,
    /// Limits the answer to one page of the documents after this one.
    pub after: Option<Document>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ShardResponse {
    /// The epoch under which the shard was served; `None` from a copy.
    pub epoch: Option<u64>,
    pub documents: Vec<Document>,
    pub is_complete: bool,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Move {
    pub shard: u32,
    pub to: usize,
}

struct Node {
    answers: ControlService,
    process: RunningNode,
    calls: Arc<Calls>,
}

impl Node {
    /// Forwards a request to the shard's owner. If the owner has changed, tries again with a newer map.
    async fn route(&self, asked: ShardRequest) -> Result<ShardResponse, String> {
        let version = self.process.router.map().version();
        match self.route_once(asked).await {
            Err(why) if why.contains("stale epoch") => {
                let newer = self.process.router.refresh(version + 1, FORWARD_DEADLINE).await;
                newer.map_err(|error| error.to_string())?;
                self.route_once(asked).await
            }
            answered => answered,
        }
    }

    async fn route_once(&self, asked: ShardRequest) -> Result<ShardResponse, String> {
        let owner = self.process.router.owner(ShardId(asked.shard));
        if asked.document.is_some() {
            let owner = owner.map_err(|error| error.to_string())?;
            return self
                .ask(&owner.target, ShardRequest { epoch: Some(owner.epoch.0), ..asked })
                .await;
        }
        let (mut holders, epoch) = self.process.router.holders(ShardId(asked.shard));
        if asked.hedges {
            let is_owner = |target: &Target| {
                owner.as_ref().is_ok_and(|owner| owner.target.name == target.name)
            };
            holders.sort_by_key(is_owner);
        }
        let mut why = owner.err().map(|error| error.to_string());
        for holder in holders {
            match self.ask(&holder, ShardRequest { epoch: Some(epoch.0), ..asked }).await {
                Ok(answered) => return Ok(answered),
                // Keep the first error: the first holder should have had the shard.
                Err(error) => _ = why.get_or_insert(error),
            }
        }
        Err(why.unwrap_or_else(|| "nobody holds it".to_owned()))
    }

    async fn ask(&self, target: &Target, asked: ShardRequest) -> Result<ShardResponse, String> {
        if target.name == *self.process.router.me() {
            return self.own(asked).await;
        }
        let method = match asked.document {
            Some(_) => Method::ForwardedAdd,
            None => Method::ForwardedRead,
        };
        let body = serde_json::to_vec(&asked).map_err(|error| error.to_string())?;
        match self.calls.call(number_of(&target.name), method, &body, FORWARD_DEADLINE).await {
            Ok(answer) => serde_json::from_slice(&answer).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn own(&self, asked: ShardRequest) -> Result<ShardResponse, String> {
        let epoch = asked.epoch.ok_or("no epoch is named")?;
        if let Some(document) = asked.document {
            self.process.host.add(Fence { shard: asked.shard, epoch }, document).await?;
            return Ok(ShardResponse {
                epoch: Some(epoch),
                documents: Vec::new(),
                is_complete: true,
            });
        }
        let map = self.process.router.map();
        let newest = map.shard(ShardId(asked.shard)).map_or(0, |shard| shard.epoch.0).max(epoch);
        let found = self.process.host.read(asked.shard, newest).await?;
        let documents = match asked.after {
            Some(after) => found.documents.range(after + 1..).take(PAGE).copied().collect(),
            None => found.documents.into_iter().collect(),
        };
        Ok(ShardResponse { epoch: found.epoch, documents, is_complete: found.is_complete })
    }
}

impl Node {
    /// Moves a shard, like `node::cluster::operations`. A move to the current owner cancels the one in progress.
    async fn move_shard(&self, Move { shard, to }: Move) -> Result<String, String> {
        let map = self.process.router.map();
        let shard = ShardId(shard);
        let to = name_of(to);
        let now = map.shard(shard).ok_or("there is no such shard")?;
        let stays = now.moving_to.is_some() && now.owner.as_ref() == Some(&to);
        let seen = now.epoch;
        let command = if stays {
            Command::AbortMove { shard, seen }
        } else {
            Command::BeginMove { shard, seen, to }
        };
        let outcome = self.answers.proposals.propose(&command, PROPOSE_DEADLINE).await;
        outcome.map(|outcome| format!("{outcome:?}")).map_err(|error| error.to_string())
    }
}

fn encoded<E: std::fmt::Display>(answer: Result<impl Message, E>) -> Result<Vec<u8>, String> {
    answer.map(|answer| answer.encode_to_vec()).map_err(|error| error.to_string())
}

#[async_trait]
impl Handler for Node {
    async fn answer(&self, _from: usize, method: Method, body: Bytes) -> Result<Vec<u8>, String> {
        let unreadable = |error: prost::DecodeError| error.to_string();
        match method {
            Method::Raft => {
                let request = RaftRequest::decode(body).map_err(unreadable)?;
                encoded(self.answers.raft(request).await)
            }
            Method::ShardMap => {
                let request = ShardMapRequest::decode(body).map_err(unreadable)?;
                encoded(self.answers.shard_map(&request))
            }
            Method::Propose => {
                let request = ProposeRequest::decode(body).map_err(unreadable)?;
                encoded(self.answers.propose(request).await)
            }
            Method::Beat => Ok(Vec::new()),
            Method::Move => {
                let wanted = serde_json::from_slice(&body).map_err(|error| error.to_string())?;
                self.move_shard(wanted).await.map(String::into_bytes)
            }
            Method::Add | Method::Read | Method::ForwardedAdd | Method::ForwardedRead => {
                let asked: ShardRequest =
                    serde_json::from_slice(&body).map_err(|e| e.to_string())?;
                let answered = match method {
                    Method::ForwardedAdd | Method::ForwardedRead => self.own(asked).await?,
                    _ => self.route(asked).await?,
                };
                serde_json::to_vec(&answered).map_err(|error| error.to_string())
            }
        }
    }

    fn on_heartbeat(&self, _from: usize, body: &[u8]) {
        self.process.heartbeats.on_heartbeat(body);
    }
}
