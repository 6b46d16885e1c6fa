//! Prints the notes of an answer, and what the search left out.

use aeterna_index::search::GapReason;
use aeterna_node_api::notes::{FLAG_DEFINITION, Note};
use aeterna_node_api::search::{LISTED_ITEMS, SearchAnswer, Skipped};

use crate::terminal::printable;

/// Prints the notes to standard error, so that they do not end up in a pipe.
pub(super) fn print_notices(answer: &SearchAnswer) {
    print_first_notices(answer, usize::MAX).iter().for_each(|note| eprintln!("{note}"));
}

/// Prints `most` notes, and returns the others.
pub(super) fn print_first_notices(answer: &SearchAnswer, most: usize) -> Vec<String> {
    print_unexplained_gap(answer);
    let mut notes = printed_notes(answer);
    notes.drain(..most.min(notes.len())).for_each(|note| eprintln!("{note}"));
    notes
}

fn printed_notes(answer: &SearchAnswer) -> Vec<String> {
    let (of_shards, others): (Vec<_>, Vec<_>) =
        answer.skipped.iter().cloned().partition(is_of_failed_shards);
    let mut notes = Note::all(&answer.alerts, &others, LISTED_ITEMS);
    Note::put_first(&mut notes);
    let printed = notes.iter().enumerate().map(|(index, note)| {
        let label = if note.is_gap { "incomplete" } else { "note" };
        let mut text = format!("{label}: {}", printable(note.to_string().as_bytes()));
        // A rewrite that several notes share is printed after the last of them.
        if let Some(rewrite) = &note.rewrite
            && answer.corrected.is_none()
            // That note already shows the line which its rewrite would find.
            && note.code != FLAG_DEFINITION
            && notes[index + 1..].iter().all(|later| later.rewrite != note.rewrite)
        {
            text.extend(["\n  try: ", printable(rewrite.as_bytes()).as_str()]);
        }
        text
    });
    of_shards.iter().map(skipped_line).chain(printed).collect()
}

pub(super) fn print_unexplained_gap(answer: &SearchAnswer) {
    if !answer.complete && answer.skipped.is_empty() {
        eprintln!("incomplete: some files that may match were not searched");
    }
}

fn is_of_failed_shards(skipped: &Skipped) -> bool {
    repositories_of_failed_shards(skipped).is_some()
}

fn repositories_of_failed_shards(skipped: &Skipped) -> Option<String> {
    let repositories = skipped.repositories.as_ref()?;
    let has_failed = skipped.is_of_shards() && skipped.reason != GapReason::IndexStale.as_str();
    (has_failed && !repositories.names.is_empty()).then(|| repositories.list())
}

pub(crate) fn skipped_line(skipped: &Skipped) -> String {
    let line = match repositories_of_failed_shards(skipped) {
        Some(names) => {
            // Only the JSON output has the full reason.
            let reason = skipped.brief.as_ref().unwrap_or(&skipped.message);
            format!("not searched: {names} ({reason})")
        }
        None => format!("incomplete: {}", skipped.sentence()),
    };
    printable(line.as_bytes())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn answer(reasons: &[&str]) -> SearchAnswer {
        let count = json!({"value": 0, "relation": "gte"});
        let shards = json!({"total": 2, "answered": 1, "failed": 1});
        let skipped = reasons.iter().map(|reason| {
            json!({
                "reason": reason, "cause": reason, "subjects": [{"shard": 4}, {"shard": 5}],
                "message": "node-4 does not answer: why", "brief": "node-4 does not answer",
                "items": ["shard 4", "shard 5"],
            })
        });
        serde_json::from_value(json!({
            "results": [], "complete": false, "skipped": skipped.collect::<Vec<_>>(), "alerts": [], "nextCursor": null,
            "stats": {
                "matchCount": count, "lineCount": count, "documentCount": count, "durationMs": 1, "shards": shards,
            },
        }))
        .unwrap()
    }

    #[test]
    fn repositories_that_were_not_searched_are_named() {
        let mut skipped = answer(&["shardUnavailable"]).skipped.remove(0);
        assert_eq!(skipped_line(&skipped), "incomplete: node-4 does not answer: why");
        let named = json!({"names": ["a/b", "a/c"], "count": {"value": 5, "relation": "eq"}});
        skipped.repositories = serde_json::from_value(named).unwrap();
        let line = skipped_line(&skipped);
        assert_eq!(line, "not searched: a/b, a/c and 3 more (node-4 does not answer)");
    }
}
