//! Simulates shards, whose only content is a count of writes, and a cold storage with fences.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use aeterna_cluster::name::{Epoch, NodeName, ShardId};
use aeterna_cluster::supervisor::{HostError, HostedShard, HostedState, ShardHost};
use async_trait::async_trait;
use tokio::sync::watch;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Activated(ShardId, Epoch),
    Copied(ShardId, Epoch),
    HandedOver(ShardId),
    Released(ShardId, bool),
}

#[derive(Default)]
pub(super) struct FakeColdStorage {
    shards: Mutex<BTreeMap<ShardId, Stored>>,
    events: Mutex<Vec<(NodeName, Event)>>,
}

#[derive(Clone, Copy, Default)]
struct Stored {
    fence: Epoch,
    writes: u64,
}

impl FakeColdStorage {
    pub(super) fn events(&self) -> Vec<(NodeName, Event)> {
        self.events.lock().unwrap().clone()
    }

    pub(super) fn of(&self, shard: ShardId) -> Vec<(NodeName, Event)> {
        let is_of = |event: &Event| match event {
            Event::Activated(number, _)
            | Event::Copied(number, _)
            | Event::HandedOver(number)
            | Event::Released(number, _) => *number == shard,
        };
        self.events().into_iter().filter(|(_, event)| is_of(event)).collect()
    }
}

pub(super) struct Host {
    name: NodeName,
    cold: Arc<FakeColdStorage>,
    held: Mutex<BTreeMap<ShardId, Open>>,
    /// While false, activations wait.
    gate: watch::Sender<bool>,
    /// Number of calls that will fail.
    failures: Mutex<u32>,
    at_once: Mutex<(usize, usize)>,
    has_replicas: bool,
    searches_while_restoring: bool,
    /// The shards that are being handed over, if that only ends by an interruption.
    endless_uploads: Option<watch::Sender<BTreeSet<ShardId>>>,
}

#[derive(Clone, Copy)]
struct Open {
    epoch: Epoch,
    state: HostedState,
    writes: u64,
}

impl Host {
    pub(super) fn new(name: NodeName, cold: &Arc<FakeColdStorage>) -> Self {
        Self {
            name,
            cold: Arc::clone(cold),
            held: Mutex::default(),
            gate: watch::Sender::new(true),
            failures: Mutex::default(),
            at_once: Mutex::default(),
            has_replicas: false,
            searches_while_restoring: false,
            endless_uploads: None,
        }
    }

    /// Makes the host keep replicas, and serve a handed-over shard until it is released.
    pub(super) fn with_replicas(mut self) -> Self {
        self.has_replicas = true;
        self
    }

    /// Makes the host hold a shard from the start of its activation, which a release interrupts.
    pub(super) fn searching_while_restoring(mut self) -> Self {
        self.searches_while_restoring = true;
        self
    }

    pub(super) fn with_endless_uploads(mut self) -> Self {
        self.endless_uploads = Some(watch::Sender::default());
        self
    }

    pub(super) fn uploading(&self) -> usize {
        self.endless_uploads.as_ref().map_or(0, |uploads| uploads.borrow().len())
    }

    pub(super) fn set_gate(&self, is_open: bool) {
        self.gate.send_replace(is_open);
    }

    pub(super) fn fail(&self, times: u32) {
        *self.failures.lock().unwrap() = times;
    }

    pub(super) fn failures_left(&self) -> u32 {
        *self.failures.lock().unwrap()
    }

    pub(super) fn most_at_once(&self) -> usize {
        self.at_once.lock().unwrap().1
    }

    pub(super) fn copies(&self) -> BTreeMap<ShardId, Epoch> {
        let held = self.held.lock().unwrap();
        let copies = held.iter().filter(|(_, open)| open.state == HostedState::Replica);
        copies.map(|(shard, open)| (*shard, open.epoch)).collect()
    }

    pub(super) fn serving(&self) -> BTreeMap<ShardId, Epoch> {
        let held = self.held.lock().unwrap();
        let serving = held.iter().filter(|(_, open)| open.state == HostedState::Serving);
        serving.map(|(shard, open)| (*shard, open.epoch)).collect()
    }

    /// Changes a shard, like a sync of a repository.
    pub(super) fn write(&self, shard: ShardId) {
        let mut held = self.held.lock().unwrap();
        let open = held.get_mut(&shard).unwrap();
        assert_eq!(open.state, HostedState::Serving);
        open.writes += 1;
    }

    pub(super) fn writes(&self, shard: ShardId) -> Option<u64> {
        self.held.lock().unwrap().get(&shard).map(|open| open.writes)
    }

    pub(super) fn lose(&self, shard: ShardId) {
        self.held.lock().unwrap().get_mut(&shard).unwrap().state = HostedState::Failed;
    }

    fn note(&self, event: Event) {
        self.cold.events.lock().unwrap().push((self.name.clone(), event));
    }

    fn may_fail(&self) -> Result<(), HostError> {
        let mut failures = self.failures.lock().unwrap();
        match failures.checked_sub(1) {
            Some(left) => {
                *failures = left;
                Err(HostError::Failed("cold storage does not answer".to_owned()))
            }
            None => Ok(()),
        }
    }

    fn upload(&self, shard: ShardId) -> Result<(), HostError> {
        let held = self.held.lock().unwrap();
        let Some(open) = held.get(&shard) else { return Ok(()) };
        let mut shards = self.cold.shards.lock().unwrap();
        let stored = shards.entry(shard).or_default();
        if stored.fence > open.epoch {
            return Err(HostError::Fenced { shard, by: stored.fence });
        }
        stored.writes = open.writes;
        Ok(())
    }
}

#[async_trait]
impl ShardHost for Host {
    async fn activate(&self, shard: ShardId, epoch: Epoch) -> Result<(), HostError> {
        {
            let mut at_once = self.at_once.lock().unwrap();
            at_once.0 += 1;
            at_once.1 = at_once.1.max(at_once.0);
        }
        if self.searches_while_restoring {
            let opening = Open { epoch, state: HostedState::Opening, writes: 0 };
            self.held.lock().unwrap().insert(shard, opening);
        }
        let is_released =
            || self.searches_while_restoring && !self.held.lock().unwrap().contains_key(&shard);
        let _ = self.gate.subscribe().wait_for(|is_open| *is_open || is_released()).await;
        self.at_once.lock().unwrap().0 -= 1;
        if is_released() {
            return Err(HostError::Failed("interrupted".to_owned()));
        }
        self.may_fail()?;
        let stored = {
            let mut shards = self.cold.shards.lock().unwrap();
            let stored = shards.entry(shard).or_default();
            if stored.fence > epoch {
                return Err(HostError::Fenced { shard, by: stored.fence });
            }
            stored.fence = epoch;
            *stored
        };
        let mut held = self.held.lock().unwrap();
        let before = held
            .get(&shard)
            .filter(|open| open.epoch == epoch && open.state != HostedState::Replica);
        let before = before.map(|open| open.writes);
        let writes = before.unwrap_or(stored.writes);
        held.insert(shard, Open { epoch, state: HostedState::Serving, writes });
        drop(held);
        self.note(Event::Activated(shard, epoch));
        Ok(())
    }

    async fn replicate(&self, shard: ShardId, epoch: Epoch) -> Result<(), HostError> {
        self.may_fail()?;
        if self.searches_while_restoring {
            let opening = Open { epoch, state: HostedState::Opening, writes: 0 };
            self.held.lock().unwrap().insert(shard, opening);
            let held_under = || self.held.lock().unwrap().get(&shard).map(|open| open.epoch);
            let has_ended = |is_open: &bool| *is_open || held_under() != Some(epoch);
            let _ = self.gate.subscribe().wait_for(has_ended).await;
            if held_under() != Some(epoch) {
                return Err(HostError::Failed("interrupted".to_owned()));
            }
        }
        if self.has_replicas {
            let stored = self.cold.shards.lock().unwrap().get(&shard).copied().unwrap_or_default();
            let copy = Open { epoch, state: HostedState::Replica, writes: stored.writes };
            self.held.lock().unwrap().insert(shard, copy);
            self.note(Event::Copied(shard, epoch));
        }
        Ok(())
    }

    fn interrupt_hand_over(&self, shard: ShardId) {
        self.endless_uploads.iter().for_each(|all| all.send_modify(|all| _ = all.remove(&shard)));
    }

    async fn hand_over(&self, shard: ShardId) -> Result<(), HostError> {
        if let Some(uploads) = &self.endless_uploads {
            uploads.send_modify(|all| _ = all.insert(shard));
            let _ = uploads.subscribe().wait_for(|all| !all.contains(&shard)).await;
            return Err(HostError::Failed("interrupted".to_owned()));
        }
        if !self.has_replicas {
            return self.release(shard, true).await;
        }
        self.may_fail()?;
        self.upload(shard)?;
        if let Some(open) = self.held.lock().unwrap().get_mut(&shard) {
            open.state = HostedState::HandedOver;
        }
        self.note(Event::HandedOver(shard));
        Ok(())
    }

    async fn release(&self, shard: ShardId, upload: bool) -> Result<(), HostError> {
        self.may_fail()?;
        if upload {
            self.upload(shard)?;
        }
        if self.held.lock().unwrap().remove(&shard).is_some() {
            self.note(Event::Released(shard, upload));
        }
        // Wakes an activation of the shard.
        self.gate.send_modify(|_| {});
        Ok(())
    }

    fn searches_while_restoring(&self) -> bool {
        self.searches_while_restoring
    }

    fn held(&self) -> Vec<HostedShard> {
        let held = self.held.lock().unwrap();
        held.iter()
            .map(|(shard, open)| HostedShard {
                shard: *shard,
                epoch: open.epoch,
                state: open.state,
                bytes: 0,
            })
            .collect()
    }
}
