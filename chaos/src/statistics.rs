//! Computes the durations and counts of a run from its history.

use std::collections::BTreeMap;

use crate::check::JUDGE;
use crate::history::{Answer, Entry, FaultRecord, Micros, Operation};

/// The searches during and after a fault.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Recovery {
    pub(crate) fault: String,
    /// Number of searches through nodes that should have answered.
    pub(crate) searches: usize,
    /// Number of `searches` that got no complete answer.
    pub(crate) bad: usize,
    /// Seconds from the start of the fault to the end of the last search without a complete answer; 0 if there was
    /// none.
    pub(crate) seconds: f64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) all: usize,
    /// Calls that got a complete answer or were carried out.
    pub(crate) done: usize,
    /// Calls with an answer that reported missing results.
    pub(crate) incomplete: usize,
    /// Calls that were answered with an error other than missing results.
    pub(crate) refused: usize,
    pub(crate) failed: usize,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Distribution {
    pub(crate) p50: f64,
    pub(crate) p95: f64,
    pub(crate) max: f64,
}

impl Distribution {
    /// Returns the percentiles; all are 0 if `numbers` is empty.
    pub(crate) fn of(mut numbers: Vec<f64>) -> Self {
        numbers.sort_by(f64::total_cmp);
        let last = numbers.len().saturating_sub(1);
        let at = |percent: usize| {
            let place = (last * percent).div_ceil(100);
            numbers.get(place).copied().unwrap_or_default()
        };
        Self { p50: at(50), p95: at(95), max: at(100) }
    }
}

pub(crate) fn recoveries(entries: &[Entry]) -> Vec<Recovery> {
    let faults: Vec<&FaultRecord> = entries
        .iter()
        .filter_map(|entry| match entry {
            Entry::Fault(fault) => Some(fault),
            _ => None,
        })
        .collect();
    let ends = faults.iter().skip(1).map(|fault| fault.span.begun).chain([Micros::MAX]);
    let searches: Vec<&Operation> = operations(entries)
        .filter(|operation| operation.client != JUDGE && operation.call.kind_name() == "search")
        .collect();
    faults.iter().zip(ends).map(|(fault, end)| recovery(fault, end, &searches)).collect()
}

fn recovery(fault: &FaultRecord, end: Micros, searches: &[&Operation]) -> Recovery {
    let begun = fault.span.begun;
    let counts = |operation: &&&Operation| {
        let span = operation.span;
        let is_expected = !fault.nodes.contains(&operation.node) || span.begun > fault.span.ended;
        span.ended >= begun && span.begun < end && is_expected
    };
    let searches: Vec<&&Operation> = searches.iter().filter(counts).collect();
    let is_bad = |operation: &&&&Operation| {
        !matches!(operation.answer, Answer::Found { complete: true, .. })
    };
    let last = searches.iter().filter(is_bad).map(|operation| operation.span.ended).max();
    let micros = last.map_or(0, |last| last.saturating_sub(begun));
    Recovery {
        fault: fault.fault.clone(),
        searches: searches.len(),
        bad: searches.iter().filter(is_bad).count(),
        seconds: micros as f64 / 1e6,
    }
}

fn operations(entries: &[Entry]) -> impl Iterator<Item = &Operation> {
    entries.iter().filter_map(|entry| match entry {
        Entry::Operation(operation) => Some(operation),
        _ => None,
    })
}

pub(crate) fn counts(entries: &[Entry]) -> BTreeMap<&'static str, Counts> {
    let mut counts: BTreeMap<&'static str, Counts> = BTreeMap::new();
    for operation in operations(entries).filter(|operation| operation.client != JUDGE) {
        let counts = counts.entry(operation.call.kind_name()).or_default();
        counts.all += 1;
        let (Counts { done, incomplete, refused, failed, .. }, answer) =
            (counts, &operation.answer);
        *match answer {
            Answer::Found { complete: false, .. } => incomplete,
            Answer::Refused { code, .. } if code == "incomplete" => incomplete,
            Answer::Refused { .. } => refused,
            Answer::Failed(_) => failed,
            _ => done,
        } += 1;
    }
    counts
}

/// Returns how often each error occurred, by kind of call.
pub(crate) fn refusals(entries: &[Entry]) -> BTreeMap<(&'static str, String), usize> {
    let mut refusals = BTreeMap::new();
    for operation in operations(entries).filter(|operation| operation.client != JUDGE) {
        let why = match &operation.answer {
            Answer::Refused { status, code } => format!("{status} {code}"),
            Answer::Failed(error) => format!("no answer: {error}"),
            _ => continue,
        };
        *refusals.entry((operation.call.kind_name(), why)).or_default() += 1;
    }
    refusals
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Call, Span};

    fn search(node: &str, begun: Micros, complete: bool) -> Entry {
        let span = Span { begun, ended: begun + 500_000 };
        let (skipped, repositories) = (Vec::new(), BTreeMap::new());
        Entry::Operation(Operation {
            client: "searcher".to_owned(),
            node: node.to_owned(),
            span,
            call: Call::Search { require_complete: false },
            answer: Answer::Found { complete, skipped, repositories },
        })
    }

    fn fault(number: u32, begun: Micros, ended: Micros) -> Entry {
        Entry::Fault(FaultRecord {
            number,
            fault: "pause".to_owned(),
            detail: String::new(),
            nodes: vec!["node-1".to_owned()],
            span: Span { begun, ended },
            settled: ended,
        })
    }

    #[test]
    fn a_fault_lasts_until_the_last_incomplete_search() {
        let second = 1_000_000;
        let history = [
            search("node-2", 5 * second, false),
            fault(1, 10 * second, 15 * second),
            search("node-2", 11 * second, false),
            search("node-2", 13 * second, false),
            search("node-2", 14 * second, true),
            // This node was paused, so it does not count.
            search("node-1", 14 * second, false),
            search("node-1", 16 * second, true),
            fault(2, 20 * second, 21 * second),
            search("node-2", 22 * second, true),
        ];
        let recoveries = recoveries(&history);
        let numbers: Vec<_> =
            recoveries.iter().map(|one| (one.searches, one.bad, one.seconds)).collect();
        assert_eq!(numbers, [(4, 2, 3.5), (1, 0, 0.0)]);
    }

    #[test]
    fn percentiles_are_taken_from_the_samples() {
        let hundred = (0..=100).map(f64::from).collect();
        assert_eq!(Distribution::of(hundred), Distribution { p50: 50.0, p95: 95.0, max: 100.0 });
        assert_eq!(Distribution::of(vec![2.0]), Distribution { p50: 2.0, p95: 2.0, max: 2.0 });
        assert_eq!(Distribution::of(Vec::new()).max, 0.0);
    }
}
