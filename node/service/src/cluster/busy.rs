//! Nodes that have refused a search because of overload. Such a node gets no further searches of that caller until
//! its retry delay has passed.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use aeterna_cluster::name::NodeName;
use parking_lot::Mutex;

/// A node with a caller, or with `None` for all callers.
type Key = (NodeName, Option<u64>);

#[derive(Debug, Default)]
pub struct Busy(Mutex<HashMap<Key, Instant>>);

impl Busy {
    /// Pauses the searches of all callers.
    pub fn pause(&self, node: &NodeName, again_after: Duration) {
        self.insert((node.clone(), None), again_after);
    }

    pub fn pause_for(&self, node: &NodeName, caller: u64, again_after: Duration) {
        self.insert((node.clone(), Some(caller)), again_after);
    }

    /// Returns the time until a node accepts searches again.
    pub fn left(&self, node: &NodeName) -> Option<Duration> {
        self.get(&(node.clone(), None))
    }

    pub fn left_for(&self, node: &NodeName, caller: u64) -> Option<Duration> {
        self.get(&(node.clone(), Some(caller))).max(self.left(node))
    }

    fn insert(&self, key: Key, again_after: Duration) {
        let (mut until, now) = (self.0.lock(), Instant::now());
        until.retain(|_, until| *until > now);
        until.insert(key, now + again_after);
    }

    fn get(&self, key: &Key) -> Option<Duration> {
        let left = self.0.lock().get(key)?.saturating_duration_since(Instant::now());
        (!left.is_zero()).then_some(left)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_pauses_only_its_caller() {
        let (busy, name) = (Busy::default(), "node-1".parse().unwrap());
        busy.pause_for(&name, 1, Duration::from_secs(3600));
        assert!(busy.left_for(&name, 1).is_some());
        assert_eq!(busy.left_for(&name, 2), None);
    }

    #[test]
    fn a_node_is_busy_until_its_pause_ends() {
        let (busy, name) = (Busy::default(), "node-1".parse().unwrap());
        assert_eq!(busy.left(&name), None);
        busy.pause(&name, Duration::from_secs(60));
        assert!(busy.left(&name).is_some_and(|left| left > Duration::from_secs(50)));
        busy.pause(&name, Duration::ZERO);
        assert_eq!(busy.left(&name), None);
    }
}
