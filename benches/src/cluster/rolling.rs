//! Restarts every node, one after another, under load.

use std::time::{Duration, Instant};

use aeterna_xtask::cluster::rotation::Rotation;
use aeterna_xtask::cluster::world::World;
use anyhow::Result;

use super::load::{self, Expectation};
use super::results::Rolling;

/// How long clients search before the first stop and after the last restart.
const MARGIN: Duration = Duration::from_secs(3);

/// Takes each node out of the load balancer when it is told to stop, as Kubernetes does. The next node follows once
/// `aeterna cluster status` would succeed: the node is back, and every shard has its copies.
pub(super) fn measure(world: &mut World, expectations: &[Expectation]) -> Result<Rolling> {
    world.quiet()?;
    world.settled(0)?;
    world.copied()?;
    let rotation = Rotation::without(world, &[]);
    let begun = Instant::now();
    let (longest_stop, served) = load::while_searching(&rotation, expectations, || {
        std::thread::sleep(MARGIN);
        let mut longest = Duration::ZERO;
        for place in 0..world.nodes.len() {
            rotation.set(place, false);
            let stopping = Instant::now();
            world.nodes[place].shut_down()?;
            let stopped = stopping.elapsed();
            longest = longest.max(stopped);
            world.start_node(place)?;
            rotation.set(place, true);
            world.settled(place)?;
            world.copied()?;
            let back = stopping.elapsed();
            println!("node-{}: stopped after {stopped:.1?}, back after {back:.1?}", place + 1);
        }
        std::thread::sleep(MARGIN);
        Ok(longest)
    })?;
    Ok(Rolling {
        nodes: world.nodes.len(),
        replicas: world.replicas(),
        seconds: begun.elapsed().as_secs_f64(),
        longest_stop: longest_stop.as_secs_f64(),
        served,
    })
}
