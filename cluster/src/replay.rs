//! Recognises replayed gossip packets and calls. Each sending process numbers its messages with a counter.

use std::collections::{HashMap, VecDeque};

/// Maximum number of sending processes that are remembered. Only authenticated senders get an entry.
pub(crate) const MAX_SESSIONS: usize = 4_096;

pub(crate) type KeyId = [u8; 4];
/// The random number of a sending process.
pub(crate) type SessionId = [u8; 16];

/// The state of each sending process. The oldest one is forgotten first.
pub(crate) struct Sessions<T> {
    pub states: HashMap<(KeyId, SessionId), T>,
    /// The keys of `states`, oldest first.
    pub known: VecDeque<(KeyId, SessionId)>,
}

impl<T> Sessions<T> {
    pub(crate) fn new() -> Self {
        Self { states: HashMap::new(), known: VecDeque::new() }
    }

    pub(crate) fn get_or_insert(
        &mut self,
        id: (KeyId, SessionId),
        new: impl FnOnce() -> T,
    ) -> &mut T {
        if !self.states.contains_key(&id) {
            if self.known.len() == MAX_SESSIONS
                && let Some(oldest) = self.known.pop_front()
            {
                self.states.remove(&oldest);
            }
            self.known.push_back(id);
        }
        self.states.entry(id).or_insert_with(new)
    }
}

/// Records which of a process's recent messages have arrived.
pub(crate) struct ReplayWindow {
    pub highest: u64,
    /// A ring: bit `counter % size` for each of the last `size` counters.
    seen: Vec<u64>,
}

impl ReplayWindow {
    /// Returns a window in which a message may arrive up to `size` messages late. `size` is a multiple of 64.
    pub(crate) fn new(size: u64) -> Self {
        Self { highest: 0, seen: vec![0; (size / 64) as usize] }
    }

    /// Records a message, and returns whether it is new. One from before the window counts as replayed.
    pub(crate) fn record(&mut self, counter: u64) -> bool {
        let size = 64 * self.seen.len() as u64;
        let place = |counter: u64| ((counter % size / 64) as usize, 1_u64 << (counter % 64));
        if counter > self.highest {
            for (word, bit) in (self.highest + 1..=counter).take(size as usize).map(place) {
                self.seen[word] &= !bit;
            }
            self.highest = counter;
        }
        let (word, bit) = place(counter);
        let is_new = self.highest - counter < size && self.seen[word] & bit == 0;
        if is_new {
            self.seen[word] |= bit;
        }
        is_new
    }
}
