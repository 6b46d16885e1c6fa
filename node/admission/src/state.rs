//! Counts the slots of each caller, and orders the waiting requests.

use std::collections::{BTreeMap, HashMap};
use std::iter;

use tokio::sync::oneshot;

use crate::Permit;

type Waiter = oneshot::Sender<Permit>;

/// Between calls, no waiting caller may take a slot. So a new request overtakes only callers that hold more slots.
#[derive(Debug)]
pub(crate) struct State {
    limit: usize,
    running: usize,
    /// Slots by caller; never 0.
    held: HashMap<u64, usize>,
    /// Number of callers that hold more slots than the index. There is one entry for each assured slot.
    levels: Vec<usize>,
    /// No queue is empty.
    queues: HashMap<u64, Queue>,
    free_places: usize,
    /// Numbers the tickets and turns.
    clock: u64,
}

#[derive(Debug)]
struct Queue {
    /// When the caller began to wait, or last released a slot.
    since: u64,
    tickets: BTreeMap<u64, Waiter>,
}

impl State {
    pub(crate) fn new(limit: usize, assured: usize, free_places: usize) -> Self {
        let (held, queues) = Default::default();
        Self { limit, running: 0, held, levels: vec![0; assured], queues, free_places, clock: 0 }
    }

    pub(crate) fn running(&self) -> usize {
        self.running
    }

    fn held_by(&self, caller: u64) -> usize {
        self.held.get(&caller).copied().unwrap_or(0)
    }

    /// Gives the caller a slot if it may have one. Against its `n`th slot, if that is assured, only the first `n` slots of
    /// each caller count.
    pub(crate) fn take(&mut self, caller: u64) -> bool {
        let held = self.held_by(caller);
        let counted = self.levels.get(..=held).map_or(self.running, |levels| levels.iter().sum());
        if counted >= self.limit {
            return false;
        }
        self.running += 1;
        self.held.insert(caller, held + 1);
        if let Some(level) = self.levels.get_mut(held) {
            *level += 1;
        }
        true
    }

    /// Frees a slot of the caller. Returns the waiting requests that have now got one, with their callers.
    pub(crate) fn release(&mut self, caller: u64) -> Vec<(u64, Waiter)> {
        let held = self.held_by(caller) - 1;
        self.running -= 1;
        match held {
            0 => self.held.remove(&caller),
            _ => self.held.insert(caller, held),
        };
        if let Some(level) = self.levels.get_mut(held) {
            *level -= 1;
        }
        if let Some(queue) = self.queues.get_mut(&caller) {
            self.clock += 1;
            queue.since = self.clock;
        }
        iter::from_fn(|| self.admit_next()).collect()
    }

    fn admit_next(&mut self) -> Option<(u64, Waiter)> {
        let queues = self.queues.iter();
        let (&caller, queue) =
            queues.min_by_key(|(caller, queue)| (self.held_by(**caller), queue.since))?;
        let oldest = *queue.tickets.first_key_value()?.0;
        if !self.take(caller) {
            return None;
        }
        Some((caller, self.dequeue(caller, oldest)?))
    }

    /// Returns the number of the ticket, or `None` if there is no place for it.
    pub(crate) fn enqueue(&mut self, caller: u64, waiter: Waiter) -> Option<u64> {
        if self.free_places == 0 {
            let own = self.queues.get(&caller).map_or(0, |queue| queue.tickets.len());
            let longest = self.queues.iter().max_by_key(|(_, queue)| queue.tickets.len());
            let (&other, queue) = longest.filter(|(_, queue)| queue.tickets.len() > own + 1)?;
            let newest = *queue.tickets.last_key_value()?.0;
            self.dequeue(other, newest)?;
        }
        self.free_places -= 1;
        self.clock += 1;
        let new = Queue { since: self.clock, tickets: BTreeMap::new() };
        self.queues.entry(caller).or_insert(new).tickets.insert(self.clock, waiter);
        Some(self.clock)
    }

    pub(crate) fn dequeue(&mut self, caller: u64, ticket: u64) -> Option<Waiter> {
        let queue = self.queues.get_mut(&caller)?;
        let waiter = queue.tickets.remove(&ticket)?;
        if queue.tickets.is_empty() {
            self.queues.remove(&caller);
        }
        self.free_places += 1;
        Some(waiter)
    }

    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        let slots = self.running + self.levels.iter().sum::<usize>();
        slots == 0 && self.held.is_empty() && self.queues.is_empty()
    }
}
