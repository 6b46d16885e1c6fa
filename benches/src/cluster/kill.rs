//! Kills owners of shards without replicas, and measures the time until all shards are assigned, restored and searched
//! again.

use std::time::Instant;

use aeterna_xtask::cluster::world::{Shard, World, shards};
use anyhow::{Context, Result};
use serde_json::Value;

use super::load::parse_answer;
use super::results::Killed;
use crate::engines::Want;
use crate::engines::aeterna;
use crate::patterns::Pattern;

const RESTORED_BYTES: &str = "code_search_restored_bytes_total";
/// Larger answers are not compared: on a slow machine they reach the time limit while the new owner catches up.
const MAX_COMPARED_BYTES: usize = 64 << 20;

/// The results of a search, and the other fields of its response.
type Answer = (Vec<u8>, Value);

/// Kills the owner of the repository `large`, and restarts the node afterwards.
pub(super) fn measure(
    world: &mut World,
    large: &str,
    patterns: &[Pattern],
    cold_storage: &str,
) -> Result<Killed> {
    world.quiet()?;
    world.settled(0)?;
    world.uploaded()?;
    let number = shard_of(world, large)?;
    let before = world.shards(0)?;
    let owner = before[number].owner.clone().context("the large repository has no owner")?;
    let victim = world.index_of(&owner)?;
    let via = (victim + 1) % world.nodes.len();
    let all = patterns.iter().cloned().zip(answers(world, via, patterns)?);
    let is_small = |(results, _): &Answer| results.len() <= MAX_COMPARED_BYTES;
    let (patterns, answers): (Vec<_>, Vec<_>) =
        all.filter(|(_, answer)| answer.as_ref().is_some_and(is_small)).unzip();
    let restored = restored(world, victim)?;

    let killed = Instant::now();
    world.nodes[victim].kill()?;
    let (owned, large_owned) = reassigned(world, via, &owner, number, killed)?;
    let pattern = patterns.first().context("nothing to search for")?;
    let large_served = searched(world, via, pattern, Some(large))?;
    let served = searched(world, via, pattern, None)?;

    let after = self::answers(world, via, &patterns)?;
    let same = answers.iter().zip(&after).filter(|(before, after)| before == after).count();
    let bytes = self::restored(world, victim)? - restored;
    world.start_node(victim)?;
    world.settled(via)?;
    let result = Killed {
        cold_storage: cold_storage.to_owned(),
        shards: before.iter().filter(|shard| shard.owner.as_ref() == Some(&owner)).count(),
        owned: (owned - killed).as_secs_f64(),
        served: (served - owned).as_secs_f64(),
        bytes: bytes as u64,
        large_bytes: before[number].bytes,
        large: (large_served - large_owned).as_secs_f64(),
        patterns: patterns.len(),
        same,
    };
    println!("{owner} killed: {result:?}");
    Ok(result)
}

fn shard_of(world: &World, repository: &str) -> Result<usize> {
    let repositories = world.repositories()?;
    let shard = repositories.get(repository).and_then(|one| one["shard"].as_u64());
    usize::try_from(shard.context("the large repository is not listed")?).context("invalid shard")
}

/// Waits until every shard has a live owner. Returns how long that took for shard `number`, and for all shards.
fn reassigned(
    world: &World,
    via: usize,
    dead: &str,
    number: usize,
    killed: Instant,
) -> Result<(Instant, Instant)> {
    let node = &world.nodes[via];
    let is_owned = |shard: &Shard| shard.owner.as_deref().is_some_and(|owner| owner != dead);
    let mut one = None;
    let all = world.wait("owned again", |_| {
        let shards = shards(node)?;
        if shards.get(number).is_some_and(is_owned) {
            one.get_or_insert_with(Instant::now);
        }
        Ok(shards.iter().all(is_owned).then(Instant::now))
    })?;
    println!("owned again {:.2} s after the kill", (all - killed).as_secs_f64());
    Ok((all, one.unwrap_or(all)))
}

/// Waits until a search in one or all repositories is complete and finds something, and returns the time.
fn searched(
    world: &World,
    via: usize,
    pattern: &Pattern,
    repository: Option<&str>,
) -> Result<Instant> {
    let client = world.nodes[via].client();
    world.wait("searched again", |_| {
        let parsed = parse_answer(&aeterna::search(client, pattern, Want::FirstPage, repository)?)?;
        let found = parsed.about["stats"]["documentCount"]["value"].as_u64().unwrap_or_default();
        Ok((parsed.is_complete() && found > 0).then(Instant::now))
    })
}

/// Returns the answer for each pattern, or `None` if it is incomplete.
fn answers(world: &World, via: usize, patterns: &[Pattern]) -> Result<Vec<Option<Answer>>> {
    let client = world.nodes[via].client();
    let answer = |pattern: &Pattern| -> Result<Option<Answer>> {
        let parsed = parse_answer(&aeterna::search(client, pattern, Want::Every, None)?)?;
        if !parsed.is_complete() {
            println!("an incomplete answer for {}: {}", pattern.text, parsed.about["skipped"]);
            return Ok(None);
        }
        Ok(Some(parsed.comparable()))
    };
    patterns.iter().map(answer).collect()
}

/// Returns the bytes that the nodes other than `but` have restored since they started.
fn restored(world: &World, but: usize) -> Result<f64> {
    let others = world.nodes.iter().enumerate().filter(|(place, _)| *place != but);
    others.map(|(_, node)| node.metric(RESTORED_BYTES)).sum()
}
