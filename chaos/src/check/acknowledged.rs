//! Checks the final state, after the cluster has recovered: no acknowledged change may be lost, every node must
//! find exactly the existing repositories, and every kind of request must be answered.

use std::collections::{BTreeMap, BTreeSet};

use aeterna_xtask::workload::Found;

use super::model::{Model, Repository};
use super::{JUDGE, Verdict};
use crate::history::{Answer, Call, Entry, Operation};

pub(super) fn check(entries: &[Entry], facts: &Model, verdict: &mut Verdict) {
    let asked = entries.iter().filter_map(|entry| match entry {
        Entry::Operation(operation) if operation.client == JUDGE => Some(operation),
        _ => None,
    });
    let asked: Vec<&Operation> = asked.collect();
    // A run that was interrupted has no final state.
    if asked.is_empty() {
        return;
    }
    let mut last: BTreeMap<&str, &Operation> = BTreeMap::new();
    let mut unasked: BTreeMap<&str, &Operation> = BTreeMap::new();
    let mut synced: BTreeSet<&str> = BTreeSet::new();
    for operation in &asked {
        match (&operation.call, &operation.answer) {
            (Call::Show(name), Answer::Shown { .. } | Answer::Unknown) => {
                last.insert(name, operation);
                if !synced.contains(name.as_str()) {
                    unasked.insert(name, operation);
                }
            }
            (Call::Sync(name), _) => _ = synced.insert(name),
            _ => {}
        }
    }
    for (name, repository) in facts {
        if repository.add_begun.is_some() {
            check_existence(name, repository, last.get(name.as_str()).copied(), verdict);
            if let Some(unasked) = unasked.get(name.as_str()) {
                check_promised_commits(name, repository, unasked, verdict);
            }
        }
    }
    let present: BTreeSet<&str> = last
        .iter()
        .filter(|(_, operation)| matches!(operation.answer, Answer::Shown { .. }))
        .map(|(name, _)| *name)
        .collect();
    check_final_searches(&asked, &present, facts, verdict);
}

/// Checks that an added repository exists unless its removal was requested, and that a removed one does not exist.
fn check_existence(
    name: &str,
    repository: &Repository,
    last: Option<&Operation>,
    verdict: &mut Verdict,
) {
    let Some(last) = last else {
        return verdict.violation(0, format!("at the end nobody could be asked about {name}"));
    };
    let at = last.span.ended;
    match &last.answer {
        Answer::Unknown if repository.added.is_some() && repository.remove_begun.is_none() => {
            verdict.violation(at, format!("at the end {name} is lost, which was added"));
        }
        Answer::Shown { .. } if repository.removed.is_some() => {
            verdict.violation(at, format!("at the end {name} is there, which was removed"));
        }
        Answer::Shown { state, .. } if state != "ready" => {
            verdict.violation(at, format!("at the end {name} is `{state}`"));
        }
        _ => {}
    }
}

/// Checks that commits whose sync was acknowledged were indexed before the final requests asked for another sync.
fn check_promised_commits(
    name: &str,
    repository: &Repository,
    unasked: &Operation,
    verdict: &mut Verdict,
) {
    let Answer::Shown { commit, .. } = &unasked.answer else { return };
    let place = |id: &String| repository.commits.iter().position(|(commit, _)| commit == id);
    let number = commit.as_ref().and_then(place).map_or(0, |place| place + 1);
    if (number as u64) < u64::from(repository.promised) {
        let promised = repository.promised;
        let what = format!("at the end {name} is at commit {number}, {promised} was promised");
        verdict.violation(unasked.span.ended, what);
    }
}

/// Checks that each final request was answered completely, with the newest or the requested commit: those for all
/// repositories by each node, and the others by any node.
fn check_final_searches(
    asked: &[&Operation],
    present: &BTreeSet<&str>,
    facts: &Model,
    verdict: &mut Verdict,
) {
    let mut last: BTreeMap<(&str, &str), &Operation> = BTreeMap::new();
    for operation in asked {
        let call = &operation.call;
        if matches!(call, Call::Search { .. } | Call::Read(_)) {
            last.insert(
                (call.kind_name(), call.repository().unwrap_or(&operation.node)),
                operation,
            );
        }
    }
    if last.is_empty() {
        verdict.violation(0, "at the end no node was searched through");
    }
    for ((kind, _), Operation { node, span, call, answer, .. }) in last {
        let mut violation = |what: String| {
            let about = call.repository().unwrap_or("all repositories");
            verdict.violation(span.ended, format!("at the end {node} {what} ({kind} of {about})"));
        };
        let Answer::Found { complete: true, repositories, .. } = answer else {
            violation(format!("answers {answer:?}"));
            continue;
        };
        let names: BTreeSet<&str> = repositories.keys().map(String::as_str).collect();
        let wanted = call.repository().map_or_else(|| present.clone(), |name| [name].into());
        for name in names.symmetric_difference(&wanted) {
            let how = if names.contains(name) { "finds" } else { "does not find" };
            violation(format!("{how} {name}"));
        }
        for (name, seen) in repositories {
            let newest = facts.get(name).map_or(0, |repository| repository.newest(span.begun));
            let wanted = call.past_commit().unwrap_or(newest);
            if !matches!(seen, Found::Commit { number, .. } if *number == wanted) {
                violation(format!("finds {name} as {seen:?}, not {wanted}"));
            }
        }
    }
}
