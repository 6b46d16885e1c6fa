//! Kills nodes while other nodes have copies of their shards.

use std::time::{Duration, Instant};

use aeterna_xtask::cluster::rotation::Rotation;
use aeterna_xtask::cluster::world::{World, shards};
use anyhow::{Context, Result};

use super::load::{self, Expectation};
use super::results::{KilledCopy, Replicas};

/// How long clients search before a kill and after the recovery.
const MARGIN: Duration = Duration::from_secs(3);

/// Kills the Raft leader, and then another node. Clients only use the remaining nodes, because a dying node cannot
/// answer its open requests.
pub(super) fn measure(world: &mut World, expectations: &[Expectation]) -> Result<Replicas> {
    let mut kills = Vec::new();
    for victim in ["the leader", "another node"] {
        world.quiet()?;
        world.settled(0)?;
        world.copied()?;
        let leader = world.leader()?;
        let place = match victim {
            "the leader" => leader,
            _ => other_than(world, leader)?,
        };
        let via = (place + 1) % world.nodes.len();
        let rotation = Rotation::without(world, &[place]);
        let name = world.nodes[place].name.clone();
        println!("killing {name}, {victim}");
        let (owned, served) = load::while_searching(&rotation, expectations, || {
            std::thread::sleep(MARGIN);
            let killed = Instant::now();
            world.nodes[place].kill()?;
            let owned = world.wait("owned again", |world| {
                let shards = shards(&world.nodes[via])?;
                let all =
                    shards.iter().all(|shard| shard.owner.as_ref().is_some_and(|n| *n != name));
                Ok(all.then(|| killed.elapsed()))
            })?;
            world.settled(via)?;
            std::thread::sleep(MARGIN);
            Ok(owned)
        })?;
        kills.push(KilledCopy { victim: victim.to_owned(), owned: owned.as_secs_f64(), served });
        world.start_node(place)?;
    }
    world.settled(0)?;
    Ok(Replicas { kills })
}

/// Returns the follower that owns the most shards. A node that has just restarted may own none.
fn other_than(world: &World, leader: usize) -> Result<usize> {
    let shards = world.shards(leader)?;
    let owned = |place: &usize| {
        let name = world.nodes[*place].name.as_str();
        shards.iter().filter(|shard| shard.owner.as_deref() == Some(name)).count()
    };
    let others = (0..world.nodes.len()).filter(|place| *place != leader);
    others.max_by_key(owned).context("there is no other node")
}
