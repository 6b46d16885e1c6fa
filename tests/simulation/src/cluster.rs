//! Simulates one cluster with its clients and faults, as determined by a seed.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::{Arc, Once};
use std::time::Duration;

use aeterna_cluster::consensus::{Electorate, RaftNode, Role, Status};
use aeterna_cluster::name::{NodeName, ShardId};
use aeterna_cluster::shard_map::{Shard, ShardMap};
use aeterna_testkit::Random;
use anyhow::Context;
use object_store::memory::InMemory;
use parking_lot::Mutex;
use tempfile::TempDir;

use crate::catalog::{Catalog, Database};
use crate::checker::Checker;
use crate::client::Clients;
use crate::disk::Disk;
use crate::machine::{Clock, Machine, MachineState, cloned, shared};
use crate::network;
use crate::node::{self, KnownClaim, RunningNode, Setup, Size};
use crate::recovery::Survivor;
use crate::remote::Remote;
use crate::shutdown::ShutdownPhase;
use crate::store::{Bucket, Store};

pub(crate) const TICK: Duration = Duration::from_millis(20);
const GREEN_INTERVAL: Duration = Duration::from_millis(200);
const RESTART: Duration = Duration::from_millis(500);
pub(crate) const NORMAL_NETWORK_LATENCY: Duration = Duration::from_millis(40);

thread_local! {
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

pub(crate) const THREAD_PREFIX: &str = "seed-";

/// Records panics of simulated nodes. Otherwise these would only end a task and go unnoticed.
pub(crate) fn record_panics() {
    static NOTING: Once = Once::new();
    NOTING.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            let thread = std::thread::current();
            if thread.name().is_some_and(|name| name.starts_with(THREAD_PREFIX)) {
                PANIC.with_borrow_mut(|noted| _ = noted.get_or_insert_with(|| info.to_string()));
            } else {
                before(info);
            }
        }));
    });
}

pub(crate) fn take_panic() -> Option<String> {
    PANIC.take()
}

/// A node's machine, and the state that survives the node's crashes.
pub(crate) struct NodeSlot {
    pub machine: Machine,
    /// The running node, once it takes part in the cluster.
    pub process: Arc<Mutex<Option<RunningNode>>>,
    known: Arc<Mutex<KnownClaim>>,
    /// How long the node stays down after an orderly stop, if one was requested.
    pub ending: Option<Duration>,
    /// The incarnation of the Raft group on the node's disk.
    group: u32,
    pub term: u64,
    /// The node's role, term and voters, as last logged.
    standing: Option<(Role, u64, Electorate)>,
    /// The shard maps last seen in the node's router and in its Raft log.
    maps: Option<[Arc<ShardMap>; 2]>,
}

pub(crate) struct Cluster {
    network: turmoil::Sim<'static>,
    pub now: Duration,
    pub slots: Vec<NodeSlot>,
    pub store: Arc<Remote>,
    pub database: Arc<Remote>,
    pub checker: Arc<Checker>,
    pub clients: Arc<Clients>,
    pub size: Size,
    pub rng: Random,
    recoveries: u32,
    client_clock: Clock,
    tables: Arc<Database>,
    bucket: Bucket,
    _folder: TempDir,
}

fn folder() -> anyhow::Result<TempDir> {
    let builder = || {
        let mut builder = tempfile::Builder::new();
        builder.prefix("aeterna-simulation-");
        builder
    };
    // The files need not survive this process, so a RAM disk is preferred.
    let made = builder().tempdir_in("/dev/shm").or_else(|_| builder().tempdir());
    made.context("cannot make a folder for simulated disks")
}

impl Cluster {
    /// Creates a cluster whose nodes start immediately.
    ///
    /// # Errors
    /// When the real machine cannot run the simulation.
    pub(crate) fn new(seed: u64) -> anyhow::Result<Self> {
        let mut rng = Random::new(seed);
        let size = Size {
            nodes: usize::try_from(rng.between(3, 5))?,
            shards: u32::try_from(rng.between(2, 6))?,
            // Replicas slow a cluster down, which hides some bugs, so most clusters have none.
            copies: if rng.permille(333) { 2 } else { 1 },
        };
        let folder = folder()?;
        let mut network = turmoil::Builder::new()
            .rng_seed(rng.next_u64())
            .tick_duration(TICK)
            .simulation_duration(Duration::from_secs(100_000))
            .min_message_latency(Duration::from_millis(1))
            .max_message_latency(NORMAL_NETWORK_LATENCY)
            .repair_rate(0.4)
            .udp_capacity(1 << 16)
            .build();
        let links = network::connect(&mut network, size.nodes + 1);
        let checker = Arc::new(Checker::default());
        let client_clock = Clock::new()?;
        let link = &links[size.nodes];
        let clients = Clients::start(link, size, &checker, &client_clock, &mut rng);
        let slots = links.into_iter().take(size.nodes).enumerate().map(|(number, link)| {
            let path = folder.path().join(network::host_name(number));
            let token = rng.next_u64();
            NodeSlot {
                machine: Machine::new(link, path, rng.fork()),
                process: shared(None),
                known: shared(KnownClaim { token, claim: None }),
                ending: None,
                group: 0,
                term: 0,
                standing: None,
                maps: None,
            }
        });
        let slots = slots.collect();
        Ok(Self {
            network,
            now: Duration::ZERO,
            slots,
            store: Arc::new(Remote::new(rng.fork())),
            database: Arc::new(Remote::new(rng.fork())),
            checker,
            clients,
            size,
            rng,
            recoveries: 0,
            client_clock,
            tables: Arc::default(),
            bucket: Arc::new(InMemory::new()),
            _folder: folder,
        })
    }

    pub(crate) fn network(&mut self) -> &mut turmoil::Sim<'static> {
        &mut self.network
    }

    /// Advances the cluster by one tick.
    ///
    /// # Errors
    /// When the real machine cannot continue the simulation.
    pub(crate) fn step(&mut self) -> anyhow::Result<()> {
        self.now += TICK;
        self.checker.set_now(self.now);
        let stepped = self.network.step();
        stepped.map_err(|error| anyhow::anyhow!("the simulated network: {error}"))?;
        self.store.arrive(self.now);
        self.database.arrive(self.now);
        for number in 0..self.slots.len() {
            if let MachineState::Down { until } = self.slots[number].machine.state
                && self.now >= until
            {
                self.start(number)?;
            }
            self.slots[number].machine.tick(self.now, TICK);
            let has_ended = |process: RunningNode| process.ending.is(ShutdownPhase::Ended);
            if let Some(down) = self.slots[number].ending
                && cloned(&self.slots[number].process).is_some_and(has_ended)
            {
                self.checker.log(|| format!("node {number} has ended"));
                self.crash(number, down, false)?;
            }
        }
        for (number, process) in self.running_nodes() {
            let is_past = process.router.map().incarnation() > process.consensus.incarnation();
            if is_past
                && process.consensus.has_been_member()
                && self.slots[number].machine.is_running()
            {
                self.checker.log(|| format!("node {number} hears of a newer group, and restarts"));
                self.crash(number, RESTART, false)?;
            }
        }
        self.client_clock.advance(TICK);
        if let Some(panic) = take_panic() {
            self.checker.fail(panic);
        }
        self.check_invariants();
        if self.now.as_millis().is_multiple_of(GREEN_INTERVAL.as_millis()) {
            self.check_green();
        }
        Ok(())
    }

    fn start(&mut self, number: usize) -> anyhow::Result<()> {
        let election = self.rng.millis(600, 1_200);
        let slot = &mut self.slots[number];
        let machine = &mut slot.machine;
        machine.generation += 1;
        // A node discards the Raft state of an earlier group.
        if slot.group < self.recoveries {
            (slot.group, machine.disk) = (self.recoveries, Disk::default());
        }
        let generation = machine.generation;
        let latency = Arc::clone(&machine.latency);
        self.checker.log(|| format!("node {number} starts, life {generation}"));
        let setup = Setup {
            number,
            generation,
            size: self.size,
            disk: machine.disk.clone(),
            latency,
            incarnation: self.recoveries,
            folder: machine.folder.clone(),
            is_full: Arc::clone(&machine.is_full),
            known: Arc::clone(&slot.known),
            election,
            packets: machine.link.listen(),
            link: Arc::clone(&machine.link),
            store: Store::new(
                number,
                Arc::clone(&self.bucket),
                Arc::clone(&self.store),
                Arc::clone(&self.checker),
            ),
            catalog: Catalog::new(
                number,
                Arc::clone(&self.tables),
                Arc::clone(&self.database),
                Arc::clone(&self.checker),
            ),
            checker: Arc::clone(&self.checker),
        };
        machine.start(node::run(setup, Arc::clone(&slot.process)))
    }

    /// Cuts a node's power for some time, and erases its disks if `with_disks` is set.
    ///
    /// # Errors
    /// When the real machine cannot continue the simulation.
    pub(crate) fn crash(
        &mut self,
        number: usize,
        down: Duration,
        with_disks: bool,
    ) -> anyhow::Result<()> {
        let slot = &mut self.slots[number];
        slot.machine.crash(self.now + down);
        (slot.maps, slot.ending) = (None, None);
        let process = slot.process.lock().take();
        drop(process);
        if with_disks {
            slot.machine.lose_disks()?;
            let token = self.rng.next_u64();
            *slot.known.lock() = KnownClaim { token, claim: None };
        }
        Ok(())
    }

    /// Recreates the Raft group from one node's disk, as an operator would after the loss of a majority.
    pub(crate) fn recover(&mut self, number: usize) -> anyhow::Result<()> {
        self.crash(number, RESTART, false)?;
        let slot = &self.slots[number];
        let claim = slot.known.lock().claim.clone();
        let name = network::host_name(number);
        let survivor = Survivor {
            node: RaftNode { name: name.parse()?, address: name.clone() },
            disk: slot.machine.disk.clone(),
            claim: claim.context("the node knows no cluster")?,
            newest_map: self.newest_map(),
            number: self.recoveries + 1,
            epochs: self.tables.epochs(),
            bucket: Arc::clone(&self.bucket),
        };
        let disk = survivor.recover()?;
        self.recoveries += 1;
        self.checker.log(|| format!("{name} makes the Raft group anew"));
        let slot = &mut self.slots[number];
        (slot.machine.disk, slot.group) = (disk, self.recoveries);
        Ok(())
    }

    /// Asks a node to stop. It is started again `down` after it has stopped.
    pub(crate) fn end(&mut self, number: usize, down: Duration) {
        let slot = &mut self.slots[number];
        if let Some(process) = cloned(&slot.process) {
            process.ending.ask();
            slot.ending = Some(down);
        }
    }

    pub(crate) fn running_nodes(&self) -> Vec<(usize, RunningNode)> {
        let processes = self.slots.iter().enumerate();
        processes.filter_map(|(number, slot)| Some((number, cloned(&slot.process)?))).collect()
    }

    fn check_invariants(&mut self) {
        for (number, process) in self.running_nodes() {
            if !self.slots[number].machine.is_running() {
                continue;
            }
            let name = network::host_name(number);
            let maps = [process.router.map(), process.consensus.map()];
            let slot = &mut self.slots[number];
            for (at, map) in maps.iter().enumerate() {
                if slot.maps.as_ref().is_none_or(|seen| !Arc::ptr_eq(&seen[at], map)) {
                    self.checker.observe_map(&name, map);
                }
            }
            if let Some([older, _]) = &slot.maps
                && older.version() > maps[0].version()
            {
                self.checker.fail(format!("{name} goes by an older shard map than before"));
            }
            slot.maps = Some(maps);
            let status = process.consensus.status();
            slot.term = status.term;
            let standing = (status.role, status.term, status.electorate.clone());
            if slot.standing.replace(standing.clone()).as_ref() != Some(&standing) {
                self.checker
                    .log(|| format!("{name} with {:?} entries: {standing:?}", status.last_log));
            }
            if status.is_leader() {
                self.checker.observe_leader(status.term, status.raft_id.0);
            }
            if let Some((index, term, disk)) = process.consensus.last_applied() {
                let group = process.consensus.incarnation();
                self.checker.observe_applied(&name, group, index, (term, disk.0));
            }
            if let Some(why) = status.stopped {
                self.checker.fail(format!("the Raft group of {name} has stopped: {why}"));
            }
        }
    }

    /// Checks that every copy exists for each node that would report the cluster as green.
    fn check_green(&self) {
        for (number, process) in self.running_nodes() {
            if !self.slots[number].machine.is_running() || !process.is_green(self.size) {
                continue;
            }
            let name = network::host_name(number);
            for shard in 0..self.size.shards {
                let holders = process.heartbeats.real_holders(shard);
                self.checker.check_green(&name, shard, &holders, self.size.copies);
            }
        }
    }

    /// Returns a node that does not take part or would not report the cluster as green, if there is one.
    pub(crate) fn not_green(&self) -> Option<String> {
        let is_green = |slot: &NodeSlot| {
            cloned(&slot.process).is_some_and(|process| process.is_green(self.size))
        };
        let number = self.slots.iter().position(|slot| slot.ending.is_some() || !is_green(slot))?;
        Some(format!("node {number} does not report green"))
    }

    /// Describes a shard that a node has on its disk although the map does not name the node for it, if there is one.
    pub(crate) fn undeleted(&self) -> Option<String> {
        self.running_nodes().into_iter().find_map(|(number, process)| {
            let map = process.router.map();
            let me = process.router.me();
            let is_named =
                |shard: &Shard| shard.owner.as_ref() == Some(me) || shard.replicas.contains(me);
            let mut on_disk = process.host.on_disk().into_iter();
            let shard = on_disk.find(|shard| !map.shard(ShardId(*shard)).is_some_and(is_named))?;
            Some(format!("node {number} has not deleted shard {shard}"))
        })
    }

    pub(crate) fn newest_map(&self) -> Option<Arc<ShardMap>> {
        let maps = self.running_nodes().into_iter().map(|(_, process)| process.router.map());
        maps.max_by_key(|map| map.version())
    }

    /// `None` stands for all nodes.
    pub(crate) fn block_calls(&self, from: Option<usize>, to: Option<usize>, is_blocked: bool) {
        let nodes = |one: Option<usize>| one.map_or(0..self.slots.len(), |one| one..one + 1);
        for slot in &self.slots[nodes(from)] {
            let mut blocked = slot.machine.link.blocked.lock();
            if is_blocked {
                blocked.extend(nodes(to));
            } else {
                blocked.retain(|node| !nodes(to).contains(node));
            }
        }
    }

    /// Starts [`Clients::add_and_find_everywhere`]. The result becomes `None` when that has ended.
    pub(crate) fn use_everything(&self, except: usize) -> Arc<Mutex<Option<String>>> {
        let left = shared(Some("a document is not added, or not found".to_owned()));
        let clients = Arc::clone(&self.clients);
        let message = Arc::clone(&left);
        self.client_clock.spawn(async move {
            clients.add_and_find_everywhere(except).await;
            *message.lock() = None;
        });
        left
    }

    /// Returns the shards with indexed documents that cold storage lacks.
    pub(crate) fn not_uploaded(&self) -> BTreeSet<u32> {
        let is_ahead = |shard: &u32| {
            !self.tables.rows(*shard).indexed.is_subset(&self.checker.uploads_of(*shard, u64::MAX))
        };
        (0..self.size.shards).filter(is_ahead).collect()
    }

    /// Starts [`Clients::read_until_answered`] for every running node and shard. The result has the pairs that are left.
    pub(crate) fn read_through_survivors(
        &self,
        may_be_incomplete: &BTreeSet<u32>,
    ) -> Arc<Mutex<BTreeSet<(usize, u32)>>> {
        let unread = shared(BTreeSet::new());
        for (node, _) in self.running_nodes() {
            for shard in 0..self.size.shards {
                unread.lock().insert((node, shard));
                let clients = Arc::clone(&self.clients);
                let unread = Arc::clone(&unread);
                let may_be_incomplete = may_be_incomplete.contains(&shard);
                self.client_clock.spawn(async move {
                    clients.read_until_answered(node, shard, may_be_incomplete).await;
                    unread.lock().remove(&(node, shard));
                });
            }
        }
        unread
    }

    pub(crate) fn cut_database(&self, is_cut: bool) {
        (0..self.slots.len()).for_each(|node| self.database.set_cut(node, is_cut));
    }

    /// Returns why the cluster has not settled yet; `None` if it has.
    pub(crate) fn unsettled(&self) -> Option<String> {
        let processes = self.running_nodes();
        if processes.len() < self.slots.len() {
            return Some("not all nodes take part".to_owned());
        }
        if self.slots.iter().any(|slot| slot.ending.is_some()) {
            return Some("a node has not ended".to_owned());
        }
        if self.clients.are_busy() {
            return Some("clients wait for answers".to_owned());
        }
        for (number, process) in &processes {
            if let Some(shard) = process.supervisor.stand_ins().pop_first() {
                return Some(format!("node {number} still stands in for shard {shard}"));
            }
        }
        let maps: Vec<_> = processes.iter().map(|(_, process)| process.router.map()).collect();
        let versions: Vec<u64> = maps.iter().map(|map| map.version()).collect();
        let map = maps.first()?;
        if versions.iter().any(|version| *version != map.version()) {
            return Some(format!("nodes have shard maps of versions {versions:?}"));
        }
        let mut members = map.members().iter();
        if let Some((name, _)) = members.find(|(_, member)| member.leaving) {
            return Some(format!("{name} is back, and leaves by the shard map"));
        }
        for (number, shard) in (0u32..).zip(map.shards()) {
            let owner = shard.owner.as_ref().map(crate::calls::number_of);
            let process =
                owner.and_then(|owner| processes.iter().find(|(number, _)| *number == owner));
            let served = process.and_then(|(_, process)| process.host.writes(number));
            if served != Some(shard.epoch.0) {
                return Some(format!("shard {number} is not served: {shard:?}"));
            }
            if let Some(former) = map.returns_to(ShardId(number)) {
                return Some(format!("shard {number} has not returned to {former}"));
            }
            if let Some(left) = self.unsettled_copies(number, shard, &processes) {
                return Some(left);
            }
            let planned = self.tables.rows(number).planned;
            if !planned.is_empty() {
                return Some(format!("{planned:?} of shard {number} are not indexed"));
            }
        }
        if let Some(left) = self.unbalanced(map) {
            return Some(left);
        }
        let statuses: Vec<_> =
            processes.iter().map(|(_, process)| process.consensus.status()).collect();
        let leads = statuses.iter().filter(|status| status.is_leader());
        match leads.max_by_key(|status| status.term) {
            None => {
                let sees = |status: &Status| (status.raft_id, status.term, status.voters.clone());
                let seen: Vec<_> = statuses.iter().map(sees).collect();
                Some(format!("nobody leads the Raft group; disks, terms and voters are {seen:?}"))
            }
            Some(status) if status.changing || status.voters.len() != 3 => {
                Some(format!("the Raft group has these voters: {:?}", status.voters))
            }
            Some(_) => self.not_green(),
        }
    }

    /// Describes what is still pending after `count` nodes were asked to stop. These nodes must have stopped, and the
    /// others must serve all shards and have a leader.
    pub(crate) fn pending_takeover(&self, count: usize) -> Option<String> {
        let processes = self.running_nodes();
        if processes.len() + count > self.slots.len() {
            return Some("they have not ended".to_owned());
        }
        let leads = processes.iter().map(|(_, process)| process.consensus.status()).any(|status| {
            let is_confirmed = status.quorum_ack_millis.is_some_and(|millis| millis < 1_000);
            status.is_leader() && (is_confirmed || status.voters.len() == 1)
        });
        if !leads {
            return Some("the others have no leader".to_owned());
        }
        let map = self.newest_map()?;
        (0u32..).zip(map.shards()).find_map(|(number, shard)| {
            let owner = shard.owner.as_ref().map(crate::calls::number_of);
            let process =
                owner.and_then(|owner| processes.iter().find(|(number, _)| *number == owner));
            let served = process.and_then(|(_, process)| process.host.writes(number));
            (served != Some(shard.epoch.0))
                .then(|| format!("shard {number} is not served: {shard:?}"))
        })
    }

    /// Describes a node whose number of shards differs from its share by more than a quarter and more than one shard,
    /// if there is one. All shards are small here.
    fn unbalanced(&self, map: &ShardMap) -> Option<String> {
        let share = map.shards().len() as f64 / self.slots.len() as f64;
        let owned = |name: &NodeName| {
            map.shards().iter().filter(|shard| shard.owner.as_ref() == Some(name)).count()
        };
        let mut members = map.members().keys().map(|name| (name, owned(name)));
        let is_off = |owned: usize| (owned as f64 - share).abs() > (share / 4.0).max(1.0);
        let (name, owned) = members.find(|(_, owned)| is_off(*owned))?;
        Some(format!("{name} owns {owned} shards, and its share is {share:.1}"))
    }

    fn unsettled_copies(
        &self,
        number: u32,
        shard: &Shard,
        processes: &[(usize, RunningNode)],
    ) -> Option<String> {
        if shard.replicas.len() + 1 != self.size.copies {
            return Some(format!(
                "shard {number} is to be on {} nodes: {shard:?}",
                self.size.copies
            ));
        }
        let process_of = |name: &NodeName| {
            let wanted = crate::calls::number_of(name);
            processes.iter().find(|(number, _)| *number == wanted).map(|(_, process)| process)
        };
        let owned = shard.owner.as_ref().and_then(process_of)?.host.documents(number);
        let is_behind = |name: &&NodeName| {
            let copy = process_of(name).and_then(|process| process.host.copy_of(number));
            copy != owned.clone().map(|documents| (shard.epoch.0, documents))
        };
        let behind = shard.replicas.iter().find(is_behind)?;
        Some(format!("the copy of shard {number} on {behind} is behind"))
    }

    /// Starts reading every shard through every node. The result describes the pending read or its first problem, and
    /// becomes `None` on success.
    pub(crate) fn read_everything(&self) -> Arc<Mutex<Option<String>>> {
        let left = shared(Some("clients read everything".to_owned()));
        let clients = Arc::clone(&self.clients);
        let message = Arc::clone(&left);
        self.client_clock.spawn(async move {
            let left = clients.read_all().await;
            *message.lock() = left;
        });
        left
    }
}
