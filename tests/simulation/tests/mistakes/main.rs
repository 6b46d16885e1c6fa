//! Tests that the simulation finds each deliberate bug within a number of seeds. This is a separate program, because a
//! bug applies to the whole process.
#![allow(clippy::unwrap_used)]

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use aeterna_repo::shards::mistakes::Mistake as OfShards;
use aeterna_simulation::mistakes::{Mistake, make};
use aeterna_simulation::run;
use clap::ValueEnum;

const SEEDS: u64 = 400;

/// Returns substrings of the failure messages that a bug is expected to cause.
fn signs(mistake: Mistake) -> &'static [&'static str] {
    match mistake {
        Mistake::NoEpochCheck => {
            &["says that it is complete, without", "acknowledged and are lost"]
        }
        // openraft may detect this bug before the checker does: a node leads under an outdated vote, or a leader has
        // another entry in place of a committed one.
        Mistake::VoteNotSynced => {
            &["has applied entry", "has another shard map", "vote must be", "<= self.committed()"]
        }
        Mistake::BootstrapFromGossip => &["has applied entry", "has another shard map", "both own"],
        Mistake::VotesTakenAlong => &["left together"],
        Mistake::LateUpload => &["had fenced it off", "were uploaded, and are not there"],
        Mistake::Shards(OfShards::PromotedAsItIs) => {
            &["were uploaded, and are not there", "goes back"]
        }
        Mistake::Shards(OfShards::ServedBeforeWhole) => &["says that it is complete, without"],
        Mistake::Shards(OfShards::OldDiskTrusted) => &["were uploaded, and are not there"],
        Mistake::Shards(OfShards::FailedLookCounts) => &["counts as up to date, without"],
        Mistake::Shards(OfShards::NamesTrusted) => {
            &["counts as up to date, without", "that nobody has uploaded", "are not there"]
        }
    }
}

/// Returns seeds that are known to find a bug, which are tried first. They may stop doing so when the simulation
/// changes; `--nocapture` then shows the new ones.
fn known_seeds(mistake: Mistake) -> &'static [u64] {
    match mistake {
        Mistake::NoEpochCheck => &[35],
        Mistake::VoteNotSynced => &[233],
        Mistake::BootstrapFromGossip => &[15],
        Mistake::LateUpload => &[28],
        Mistake::VotesTakenAlong => &[52],
        Mistake::Shards(OfShards::PromotedAsItIs) => &[17],
        Mistake::Shards(OfShards::ServedBeforeWhole) => &[137],
        Mistake::Shards(OfShards::OldDiskTrusted) => &[3],
        Mistake::Shards(OfShards::FailedLookCounts) => &[106],
        Mistake::Shards(OfShards::NamesTrusted) => &[5],
    }
}

/// Returns the problem that was found, and its seed.
fn find(mistake: Mistake) -> Option<(u64, String)> {
    make(Some(mistake));
    let seeds = Mutex::new(known_seeds(mistake).iter().copied().chain(1..=SEEDS));
    let found = AtomicBool::new(false);
    let look = || {
        while !found.load(Ordering::Relaxed) {
            let seed = seeds.lock().unwrap().next()?;
            let is_sign = |wrong: &String| signs(mistake).iter().any(|sign| wrong.contains(sign));
            if let Some(wrong) = run(seed).unwrap().wrong.filter(is_sign) {
                found.store(true, Ordering::Relaxed);
                return Some((seed, wrong));
            }
        }
        None
    };
    std::thread::scope(|scope| {
        let (one, other) = (scope.spawn(look), scope.spawn(look));
        one.join().unwrap().or(other.join().unwrap())
    })
}

#[test]
fn each_known_mistake_is_found() {
    let found: Vec<_> = Mistake::value_variants()
        .iter()
        .map(|mistake| {
            let found = find(*mistake);
            println!("{mistake:?}: {found:?}");
            (mistake, found)
        })
        .collect();
    make(None);
    for (mistake, found) in found {
        assert!(found.is_some(), "{mistake:?} is not found within {SEEDS} seeds");
    }
}
