//! Simulates the network and the gossip of the model.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use aeterna_cluster::consensus::{Consensus, RaftId, RaftNode, RaftTransport, TransportError};
use aeterna_cluster::name::{Epoch, NodeName, ShardId};
use aeterna_cluster::shard_map::{Command, ShardMap};
use aeterna_cluster::supervisor::view::PeersView;
use aeterna_cluster::supervisor::{
    HostError, HostedShard, HostedState, MembershipApi, PeerApi, PeerFailure, Proposed, ShardHost,
};
use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

/// One-way latency, as within a data centre.
const LATENCY: Duration = Duration::from_millis(1);

#[derive(Default)]
pub(crate) struct FakeNetwork {
    listeners: Mutex<BTreeMap<NodeName, Arc<Consensus>>>,
}

impl FakeNetwork {
    pub(crate) fn listen(&self, name: NodeName, consensus: Arc<Consensus>) {
        let mut listeners = self.listeners.lock();
        listeners.insert(name, consensus);
    }

    fn at(&self, name: &NodeName) -> Option<Arc<Consensus>> {
        self.listeners.lock().get(name).cloned()
    }
}

pub(crate) struct FakeTransport(pub Arc<FakeNetwork>);

#[async_trait]
impl RaftTransport for FakeTransport {
    async fn call(
        &self,
        target: RaftId,
        node: &RaftNode,
        kind: &'static str,
        payload: Vec<u8>,
        deadline: Duration,
    ) -> Result<Vec<u8>, TransportError> {
        let unreachable = |why: String| TransportError::Unreachable(why);
        let listener = self.0.at(&node.name);
        let listener = listener.ok_or_else(|| unreachable("nobody listens".to_owned()))?;
        // The receiver handles a message even if the caller stops waiting.
        let answer = tokio::spawn(async move {
            sleep(LATENCY).await;
            let answer = listener.receive(kind, target, &payload).await;
            sleep(LATENCY).await;
            answer
        });
        match timeout(deadline, answer).await {
            Err(_) => Err(TransportError::Timeout(deadline)),
            Ok(Err(error)) => Err(unreachable(error.to_string())),
            Ok(Ok(answer)) => answer.map_err(|error| unreachable(error.to_string())),
        }
    }
}

#[async_trait]
impl PeerApi for FakeTransport {
    async fn pull_map(
        &self,
        from: &RaftNode,
        newer_than: u64,
        _: Duration,
    ) -> Result<Option<ShardMap>, PeerFailure> {
        sleep(2 * LATENCY).await;
        let map = self.0.at(&from.name).map(|listener| listener.map());
        Ok(map.filter(|map| map.version() > newer_than).map(|map| (*map).clone()))
    }

    async fn propose(
        &self,
        to: &RaftNode,
        command: &Command,
        _: Duration,
    ) -> Result<Proposed, PeerFailure> {
        let failed = |detail: String| PeerFailure::of(to, detail);
        sleep(2 * LATENCY).await;
        let listener = self.0.at(&to.name).ok_or_else(|| failed("nobody listens".to_owned()))?;
        let outcome = listener.propose(command.clone()).await;
        outcome.map(Proposed::Applied).map_err(|error| failed(error.to_string()))
    }

    fn set_addresses(&self, _: BTreeMap<NodeName, String>) {}
}

/// The simulated gossip, identical for all nodes.
#[derive(Default)]
pub(crate) struct FakeGossip(Mutex<Arc<PeersView>>);

impl FakeGossip {
    pub(crate) fn set(&self, view: PeersView) {
        *self.0.lock() = Arc::new(view);
    }
}

impl MembershipApi for FakeGossip {
    fn peers(&self) -> Arc<PeersView> {
        Arc::clone(&self.0.lock())
    }
}

#[derive(Default)]
pub(crate) struct EmptyHost(Mutex<BTreeMap<ShardId, Epoch>>);

#[async_trait]
impl ShardHost for EmptyHost {
    async fn activate(&self, shard: ShardId, epoch: Epoch) -> Result<(), HostError> {
        self.0.lock().insert(shard, epoch);
        Ok(())
    }

    async fn release(&self, shard: ShardId, _: bool) -> Result<(), HostError> {
        self.0.lock().remove(&shard);
        Ok(())
    }

    fn held(&self) -> Vec<HostedShard> {
        let held = self.0.lock().clone().into_iter();
        held.map(|(shard, epoch)| HostedShard {
            shard,
            epoch,
            state: HostedState::Serving,
            bytes: 0,
        })
        .collect()
    }
}
