//! Counts sent, received and refused packets, and limits the log messages about them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};

use super::seal::Rejection;

/// Minimum interval between log messages of one kind.
const LOG_EVERY: Duration = Duration::from_secs(60);

/// How long the address of a node with a wrong clock or key is remembered.
const SENDER_MEMORY: Duration = Duration::from_secs(60);
const MAX_SENDERS: usize = 16;

/// Packet counts since the node started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Number of refused packets by reason. Every reason has an entry, even if its count is 0.
    pub refused: BTreeMap<Rejection, u64>,
    /// Senders of authentic packets whose clocks were wrong in the last minute; at most 16 addresses.
    pub clocks_off: Vec<SocketAddr>,
    /// Number of invalid values that other nodes have gossiped.
    pub hostile_values: u64,
    /// Packets dropped because the receive queue was full.
    pub overrun: u64,
    pub send_failures: u64,
    pub packets_sent: u64,
    /// Excludes the UDP and IP headers.
    pub bytes_sent: u64,
    pub packets_received: u64,
    /// Excludes the UDP and IP headers.
    pub bytes_received: u64,
}

#[derive(Debug, Default)]
pub(super) struct AtomicCounters {
    refused: [(AtomicU64, LogThrottle); Rejection::ALL.len()],
    clocks_off: RecentSenders,
    other_keys: RecentSenders,
    hostile_values: (AtomicU64, LogThrottle),
    overrun: (AtomicU64, LogThrottle),
    send_failures: (AtomicU64, LogThrottle),
    packets_sent: AtomicU64,
    bytes_sent: AtomicU64,
    packets_received: AtomicU64,
    bytes_received: AtomicU64,
}

impl AtomicCounters {
    pub(super) fn refused(&self, reason: Rejection, from: SocketAddr) {
        let (count, throttle) = &self.refused[reason as usize];
        let count = add(count, 1);
        if throttle.allow() {
            tracing::warn!(%from, count, "gossip packets are refused: {reason}");
        }
        match reason {
            Rejection::Clock => self.clocks_off.add(from),
            Rejection::Key => self.other_keys.add(from),
            _ => {}
        }
    }

    pub(super) fn other_keys(&self) -> Vec<SocketAddr> {
        self.other_keys.addresses()
    }

    pub(crate) fn hostile_value(&self, node: &str, error: &dyn std::fmt::Display) {
        let count = add(&self.hostile_values.0, 1);
        if self.hostile_values.1.allow() {
            let node: String = node.escape_debug().take(80).collect();
            tracing::warn!(node, count, "invalid gossip state ignored: {error}");
        }
    }

    pub(crate) fn overrun(&self) {
        let count = add(&self.overrun.0, 1);
        if self.overrun.1.allow() {
            tracing::warn!(count, "gossip packets dropped: the receive queue is full");
        }
    }

    pub(crate) fn send_failed(&self, to: SocketAddr, error: &dyn std::fmt::Display) {
        let count = add(&self.send_failures.0, 1);
        if self.send_failures.1.allow() {
            tracing::warn!(%to, count, "gossip cannot be sent: {error}");
        }
    }

    pub(super) fn sent(&self, bytes: usize) {
        add(&self.packets_sent, 1);
        add(&self.bytes_sent, bytes as u64);
    }

    pub(super) fn received(&self, bytes: usize) {
        add(&self.packets_received, 1);
        add(&self.bytes_received, bytes as u64);
    }

    pub(super) fn read(&self) -> Counters {
        let of = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let refused = Rejection::ALL.map(|reason| (reason, of(&self.refused[reason as usize].0)));
        Counters {
            refused: refused.into(),
            clocks_off: self.clocks_off.addresses(),
            hostile_values: of(&self.hostile_values.0),
            overrun: of(&self.overrun.0),
            send_failures: of(&self.send_failures.0),
            packets_sent: of(&self.packets_sent),
            bytes_sent: of(&self.bytes_sent),
            packets_received: of(&self.packets_received),
            bytes_received: of(&self.bytes_received),
        }
    }
}

/// The senders of refused packets within [`SENDER_MEMORY`].
#[derive(Debug, Default)]
struct RecentSenders(Mutex<BTreeMap<SocketAddr, Instant>>);

impl RecentSenders {
    fn add(&self, from: SocketAddr) {
        let mut senders = self.current();
        if senders.len() < MAX_SENDERS || senders.contains_key(&from) {
            senders.insert(from, Instant::now());
        }
    }

    fn addresses(&self) -> Vec<SocketAddr> {
        self.current().keys().copied().collect()
    }

    fn current(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, Instant>> {
        let mut senders = self.0.lock();
        senders.retain(|_, at| at.elapsed() < SENDER_MEMORY);
        senders
    }
}

fn add(count: &AtomicU64, more: u64) -> u64 {
    count.fetch_add(more, Ordering::Relaxed).wrapping_add(more)
}

#[derive(Debug, Default)]
pub(super) struct LogThrottle(Mutex<Option<Instant>>);

impl LogThrottle {
    /// Returns whether a message may be logged now. If so, the next interval starts.
    pub(crate) fn allow(&self) -> bool {
        let mut last = self.0.lock();
        let due = last.is_none_or(|last| last.elapsed() >= LOG_EVERY);
        if due {
            *last = Some(Instant::now());
        }
        due
    }
}
