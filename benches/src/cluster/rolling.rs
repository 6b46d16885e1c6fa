//! Restarts every node of a cluster with two copies in turn, while clients search and read.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use aeterna_xtask::children;
use aeterna_xtask::cluster::rotation::Rotation;
use aeterna_xtask::cluster::world::{Backing, Size, World};
use anyhow::{Context, Result};
use serde_json::Value;

use super::results::Served;
use super::{Bench, NODES, load};
use crate::machine;
use crate::measure::to_f64;
use crate::report::{bytes, print_verdict};

const DOWNLOADED: &str = "code_search_cold_storage_bytes_total{direction=\"down\"}";
const UPLOADED: &str = "code_search_cold_storage_bytes_total{direction=\"up\"}";
/// Few enough that unoptimised nodes on two cores hand them over in seconds.
const SHARDS: u32 = 24;
/// Target for the downloads, in percent of one copy of the data.
const MAX_PERCENT: f64 = 5.0;
/// How long clients work before the first stop.
const MARGIN: Duration = Duration::from_secs(3);
/// A green cluster is at rest when its placement and its uploads have not changed for this long.
const REST: Duration = Duration::from_secs(10);
/// Each poll costs every node a request, which must not compete with the clients.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The owner and the replicas of each shard.
type Placement = Vec<(String, BTreeSet<String>)>;

#[derive(Default)]
struct Figures {
    /// Size of one copy of all indexes and mirrors.
    data: u64,
    downloaded: u64,
    /// Number of shards that ended with another owner or other replicas.
    displaced: usize,
    /// From the first stop until the cluster was green after the last start.
    elapsed: Duration,
    served: Served,
}

pub(super) fn run(bench: &Bench) -> Result<()> {
    let version = bench.options.subject.version(&bench.binary)?;
    let machine = machine::with_versions(Vec::new())?;
    let section = children::section(&format!("bench: {NODES} nodes with two copies"));
    let size = Size { nodes: NODES, shards: SHARDS, replicas: 2 };
    let folder = bench.folder.join("rolling");
    let mut world = World::start(&bench.binary, &folder, Backing::servers()?, size)?;
    world.fill(&bench.parts)?;
    world.balance()?;
    world.copied()?;
    section.done();
    let section = children::section("bench: a rolling restart");
    let figures = measure(&mut world, bench)?;
    world.end()?;
    section.done();
    let text = format!(
        "{}, {} cores; {}; {version}. {} of files in {} repositories, {} requests a second.\n\n{}",
        machine.processor,
        machine.cores,
        machine.date,
        bytes(bench.corpus.bytes),
        bench.parts.len(),
        bench.options.rate,
        figures.table()
    );
    println!("\n{text}");
    for (wanted, measured, is_met) in figures.verdicts() {
        print_verdict(&format!("rolling restart: {wanted}"), &measured, is_met);
    }
    Ok(())
}

/// Takes each node out of the load balancer when it is told to stop, as Kubernetes does.
fn measure(world: &mut World, bench: &Bench) -> Result<Figures> {
    let before = rest(world)?;
    let data = data_bytes(world)?;
    let searches = bench.expectations(world)?;
    let reads = load::reads(world, &bench.parts)?;
    let requests = Vec::from_iter(searches.into_iter().zip(reads).flat_map(<[_; 2]>::from));
    let rotation = Rotation::without(world, &[]);
    let mut downloaded = -world.metric(DOWNLOADED)?;
    let ((elapsed, after), served) =
        load::while_asking(&rotation, &requests, bench.options.rate, || {
            std::thread::sleep(MARGIN);
            let begun = Instant::now();
            for place in 0..world.nodes.len() {
                rotation.set(place, false);
                // The node's counter starts again at zero.
                downloaded += world.nodes[place].metric(DOWNLOADED)?;
                let stopping = Instant::now();
                world.nodes[place].shut_down()?;
                let stopped = stopping.elapsed();
                world.start_node(place)?;
                rotation.set(place, true);
                world.wait("green status", |world| Ok(poll_green(world)?.then_some(())))?;
                let name = &world.nodes[place].name;
                let green = stopping.elapsed();
                println!("{name}: stopped after {stopped:.1?}, green after {green:.1?}");
            }
            Ok((begun.elapsed(), rest(world)?))
        })?;
    downloaded += world.metric(DOWNLOADED)?;
    let displaced = before.iter().zip(&after).filter(|(before, after)| before != after).count();
    Ok(Figures { data, downloaded: downloaded as u64, displaced, elapsed, served })
}

/// Pauses, and returns whether every node reports green.
fn poll_green(world: &World) -> Result<bool> {
    std::thread::sleep(POLL_INTERVAL);
    for node in &world.nodes {
        if node.status()?["status"] != "green" {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Waits until the cluster is at rest, so that merges and late moves are counted on the side that caused them.
fn rest(world: &World) -> Result<Placement> {
    let mut last = None;
    let mut since = Instant::now();
    world.wait("cluster at rest", |world| {
        let state = if poll_green(world)? {
            Some((placement(&shards(world)?), world.metric(UPLOADED)?))
        } else {
            None
        };
        if state != last {
            (last, since) = (state.clone(), Instant::now());
        }
        match state {
            Some((placement, _)) if since.elapsed() >= REST => Ok(Some(placement)),
            _ => Ok(None),
        }
    })
}

fn shards(world: &World) -> Result<Vec<Value>> {
    let map = world.nodes[0].client().get("/api/v1/cluster/shards", &[])?.json()?;
    map["shards"].as_array().cloned().context("a list without `shards`")
}

fn placement(shards: &[Value]) -> Placement {
    let holders = |shard: &Value| {
        let replicas = shard["replicas"].as_array().into_iter().flatten();
        (shard["owner"].to_string(), replicas.map(Value::to_string).collect())
    };
    shards.iter().map(holders).collect()
}

/// Returns the size of one copy of the indexes and mirrors.
fn data_bytes(world: &World) -> Result<u64> {
    let indexes = world.metric("code_search_index_bytes")?;
    let indexes = indexes + world.metric("code_search_history_bytes")?;
    let repositories = world.repositories()?;
    let mirrors: u64 = repositories.values().filter_map(|one| one["sizeBytes"].as_u64()).sum();
    Ok(indexes as u64 + mirrors)
}

impl Figures {
    fn percent(&self) -> f64 {
        100.0 * to_f64(self.downloaded) / to_f64(self.data.max(1))
    }

    fn table(&self) -> String {
        let Served { searches, failed, incomplete, different, times, .. } = &self.served;
        format!(
            "| seconds | data | downloaded | shards placed differently | requests | failed | incomplete | other results | p50, ms | p99, ms |\n\
             |---|---|---|---|---|---|---|---|---|---|\n\
             | {:.0} | {} | {}, {:.1} % | {} of {SHARDS} | {searches} | {failed} | {incomplete} | {different} | {:.0} | {:.0} |\n",
            self.elapsed.as_secs_f64(),
            bytes(self.data),
            bytes(self.downloaded),
            self.percent(),
            self.displaced,
            times.p50,
            times.p99
        )
    }

    /// Returns each target, its measurement, and whether it is met.
    fn verdicts(&self) -> [(String, String, bool); 3] {
        let Served { searches, failed, incomplete, different, .. } = &self.served;
        let bad = failed + incomplete + different;
        [
            (
                format!("under {MAX_PERCENT} % of the data is downloaded"),
                format!("{:.1} %", self.percent()),
                self.percent() < MAX_PERCENT,
            ),
            (
                "the placement at the end equals that at the start".to_owned(),
                format!("{} shards differ", self.displaced),
                self.displaced == 0,
            ),
            (
                "no answer fails, is incomplete or differs".to_owned(),
                format!("{bad} of {searches}"),
                bad == 0,
            ),
        ]
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_target_is_missed_by_itself() {
        let met = |downloaded, displaced, incomplete| {
            let served = Served { incomplete, ..Served::default() };
            let figures =
                Figures { data: 1000, downloaded, displaced, served, ..Figures::default() };
            figures.verdicts().map(|(_, _, is_met)| is_met)
        };
        assert_eq!(met(49, 0, 0), [true, true, true]);
        assert_eq!(met(50, 0, 0), [false, true, true]);
        assert_eq!(met(0, 1, 0), [true, false, true]);
        assert_eq!(met(0, 0, 1), [true, true, false]);
    }

    #[test]
    fn a_placement_has_roles_but_no_epochs() {
        let of = |epoch: u32, owner: &str, replicas: [&str; 2]| {
            placement(&[json!({"epoch": epoch, "owner": owner, "replicas": replicas})])
        };
        assert_eq!(of(1, "a", ["b", "c"]), of(3, "a", ["c", "b"]));
        assert_ne!(of(1, "a", ["b", "c"]), of(1, "b", ["a", "c"]));
        assert_ne!(of(1, "a", ["b", "c"]), of(1, "a", ["b", "d"]));
    }
}
