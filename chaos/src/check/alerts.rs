//! Checks the messages of the alert: each is about a real push, and each push after the first indexing gets one event.

use std::collections::BTreeMap;

use aeterna_xtask::workload::{Message, unreported, wrong_messages};

use super::model::{self, Model, Repository};
use super::{JUDGE, Verdict};
use crate::history::Entry;

/// Returns the number of the commit after which the alert must report all commits, for each repository that stays.
pub(crate) fn watched_since(entries: &[Entry]) -> BTreeMap<String, u32> {
    let facts = model::gather(entries).into_iter();
    facts.filter_map(|(name, repository)| Some((name, first_watched(&repository)?))).collect()
}

/// The first indexing causes no event, and a removal cancels the pending ones.
fn first_watched(repository: &Repository) -> Option<u32> {
    if repository.remove_begun.is_some() {
        return None;
    }
    repository.shown.first()
}

pub(super) fn check(entries: &[Entry], facts: &Model, verdict: &mut Verdict) {
    let mut messages: Vec<Message> = Vec::new();
    let mut lost_events: Vec<&String> = Vec::new();
    let mut end = None;
    for entry in entries {
        match entry {
            Entry::Alert(message) => messages.push(message.clone()),
            Entry::Failover(failover) => lost_events.extend(&failover.events),
            Entry::Operation(one) if one.client == JUDGE => end = Some(one.span.ended),
            _ => {}
        }
    }
    verdict.alerts = messages.len();
    for message in messages.iter().filter(|message| !facts.contains_key(&message.repository)) {
        verdict.violations.push(format!("an alert about an unknown repository: {message:?}"));
    }
    // The push of an event that the database has lost may get a second one.
    let (lost, kept): (Vec<Message>, Vec<Message>) =
        messages.iter().cloned().partition(|message| lost_events.contains(&&message.id));
    for (name, repository) in facts {
        let commits: Vec<String> = repository.commits.iter().map(|(id, _)| id.clone()).collect();
        for messages in lost.chunks(1).chain([kept.as_slice()]) {
            verdict.violations.extend(wrong_messages(messages, name, &commits));
        }
        // A run that was interrupted has no final state.
        let Some((end, first)) = end.zip(first_watched(repository)) else { continue };
        let open = unreported(&messages, &commits, first);
        if !open.is_empty() {
            verdict.violation(end, format!("at the end no alert has commits {open:?} of {name}"));
        }
    }
}
