//! Nodes that have refused a search because of overload. Such a node gets no further searches until
//! its retry delay has passed.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use aeterna_cluster::name::NodeName;
use parking_lot::Mutex;

#[derive(Debug, Default)]
pub struct Busy(Mutex<HashMap<NodeName, Instant>>);

impl Busy {
    pub fn pause(&self, node: &NodeName, again_after: Duration) {
        let mut until = self.0.lock();
        until.retain(|_, until| *until > Instant::now());
        until.insert(node.clone(), Instant::now() + again_after);
    }

    /// Returns the time until a node accepts searches again.
    pub fn left(&self, node: &NodeName) -> Option<Duration> {
        let left = self.0.lock().get(node)?.saturating_duration_since(Instant::now());
        (!left.is_zero()).then_some(left)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
