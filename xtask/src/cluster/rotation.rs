//! Spreads requests over the nodes of a cluster.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use super::world::World;

/// The nodes to which clients send requests. As with a load balancer, a node is removed before it stops.
pub struct Rotation {
    /// Each node's address, and whether it gets requests.
    pub nodes: Vec<(SocketAddr, AtomicBool)>,
    next: AtomicUsize,
}

impl Rotation {
    pub fn without(world: &World, out: &[usize]) -> Self {
        let nodes = world.nodes.iter().enumerate();
        let nodes =
            nodes.map(|(place, node)| (node.address, AtomicBool::new(!out.contains(&place))));
        Self { nodes: nodes.collect(), next: AtomicUsize::new(0) }
    }

    pub fn set(&self, place: usize, is_in: bool) {
        self.nodes[place].1.store(is_in, Ordering::SeqCst);
    }

    pub fn take(&self) -> usize {
        loop {
            let place = self.next.fetch_add(1, Ordering::Relaxed) % self.nodes.len();
            if self.nodes[place].1.load(Ordering::SeqCst) {
                return place;
            }
        }
    }
}
