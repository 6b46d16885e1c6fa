//! Attributes the reported failures to nodes, as a pure function of the gossip.

use std::collections::{BTreeMap, BTreeSet};

use super::Impairment;
use crate::gossip::{Holdings, HoldingsView};
use crate::name::NodeName;
use crate::supervisor::view::{PeerView, PeersView};

/// The sound nodes take over only if that multiplies their load by no more than this.
const MAX_LOAD_FACTOR: usize = 3;

pub(super) struct Diagnosis {
    pub blamed: BTreeMap<NodeName, Impairment>,
    /// Whether enough other nodes have just used the database and cold storage with success. That they report no failure
    /// proves little: they may be idle, or still wait for a timeout.
    pub has_witnesses: bool,
}

/// Returns whether a node is expected to make and answer calls.
pub(super) fn takes_part(peer: &PeerView) -> bool {
    peer.alive() && peer.ready && !peer.draining
}

/// Returns `None` if so many nodes fail that the others cannot replace them.
pub(super) fn diagnose(peers: &PeersView, holdings: &HoldingsView) -> Option<Diagnosis> {
    if !holdings.values().any(|report| report.has_failure()) {
        return Some(Diagnosis { blamed: BTreeMap::new(), has_witnesses: false });
    }
    let of_earlier_release = Holdings::default();
    let nodes = peers.iter().filter(|(_, peer)| takes_part(peer));
    let reports: BTreeMap<&NodeName, &Holdings> = nodes
        .map(|(name, _)| (name, holdings.get(name).map_or(&of_earlier_release, |report| &**report)))
        .collect();
    let mut blamed = blame_for_calls(&reports)?;
    let mut witnesses = 0;
    for (&name, report) in &reports {
        // Threads that wait for the disk can cause any of the other failures.
        if report.has_hung_disk {
            blamed.insert(name.clone(), Impairment::Disk);
        }
        if blamed.contains_key(name) {
            continue;
        }
        match (report.reaches_database, report.reaches_cold_storage) {
            (false, _) => _ = blamed.insert(name.clone(), Impairment::Database),
            (true, false) => _ = blamed.insert(name.clone(), Impairment::ColdStorage),
            (true, true) => witnesses += usize::from(report.has_passed_checks),
        }
    }
    let suffice = |nodes: usize| nodes * MAX_LOAD_FACTOR >= reports.len();
    let has_witnesses = suffice(witnesses);
    suffice(reports.len() - blamed.len()).then_some(Diagnosis { blamed, has_witnesses })
}

/// Blames the nodes with the most failed calls until the others all reach each other. These must be a majority. Of a
/// single pair, the called node is blamed.
fn blame_for_calls(
    reports: &BTreeMap<&NodeName, &Holdings>,
) -> Option<BTreeMap<NodeName, Impairment>> {
    let mut blamed: BTreeMap<NodeName, Impairment> = BTreeMap::new();
    let mut failures: Vec<(&NodeName, &NodeName)> = Vec::new();
    for (&from, report) in reports {
        if report.cannot_call_many {
            blamed.insert(from.clone(), Impairment::OutgoingCalls);
        }
        let called = report.cannot_call.iter().filter(|to| reports.contains_key(*to));
        failures.extend(called.map(|to| (from, to)));
    }
    while blamed.len() * 2 < reports.len() {
        failures.retain(|(from, to)| !blamed.contains_key(*from) && !blamed.contains_key(*to));
        // The other ends of each node's failures, and how many of them are callers.
        let mut ends: BTreeMap<&NodeName, (BTreeSet<&NodeName>, usize)> = BTreeMap::new();
        for &(from, to) in &failures {
            ends.entry(from).or_default().0.insert(to);
            let (others, callers) = ends.entry(to).or_default();
            others.insert(from);
            *callers += 1;
        }
        let counts =
            ends.into_iter().map(|(name, (others, callers))| (others.len(), callers, name));
        let Some((others, callers, worst)) = counts.max() else { return Some(blamed) };
        let cause = match callers * 2 > others {
            true => Impairment::IncomingCalls,
            false => Impairment::OutgoingCalls,
        };
        blamed.insert(worst.clone(), cause);
    }
    None
}
