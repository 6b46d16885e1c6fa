//! Tests the JSON in which nodes exchange summaries.

use std::collections::BTreeSet;

use aeterna_index::search::{
    Gap, GapCause, GapItem, GapReason, GapSubject, PartSelection, SourceSummary,
};
use serde_json::{Value, json};

fn gap(reason: &str, items: &[&str]) -> Value {
    json!({"reason": reason, "message": "some words", "items": items})
}

fn details(cause: Option<&str>, unlisted: u64) -> Value {
    json!({"cause": cause, "unlisted": unlisted, "mayHaveMore": false})
}

/// Returns a summary as 0.6.0 sends it.
fn released_summary() -> Value {
    let count = json!({"value": 0, "relation": "equal"});
    let id = "00000000-0000-0000-0000-000000000001";
    json!({
        "counts": {"matches": count, "lines": count, "documents": count},
        "complete": false,
        "skipped": [
            gap("indexStale", &["acme/new"]),
            gap("indexStale", &["acme/shop"]),
            gap("revisionNotIndexed", &["at.time(1990-01-01)"]),
            gap("shardUnavailable", &["shard 3", "shard 03"]),
            gap("fileNotIndexed", &["2: too large", "1 too deep"]),
        ],
        "unindexed": [0],
        "alerts": [],
        "archived": ["acme/old"],
        "facets": null,
        "explain": null,
        "steps": [],
        "parts": [
            {"id": id, "part": {"whole": id, "number": 0, "of": 2}, "name": "", "revisions": 9},
        ],
        "finerReasons": [[1, "ownersUnknown"], [2, "noCommitThatOld"]],
        "contentElsewhere": 5,
        "caveats": [gap("repositoryNotIndexed", &["acme/old"])],
        "gapDetails": [
            details(Some("waiting"), 4),
            details(Some("ownersUnknown"), 0),
            details(None, 0),
            details(None, 0),
            details(None, 0),
            details(Some("archived"), 0),
        ],
    })
}

#[test]
fn a_summary_of_the_previous_release_is_read() {
    let summary: SourceSummary = serde_json::from_value(released_summary()).unwrap();
    let reasons = Vec::from_iter(summary.skipped.iter().map(|gap| gap.reason));
    let expected = [
        GapReason::RepositoryNotIndexed,
        GapReason::OwnersUnknown,
        GapReason::NoCommitThatOld,
        GapReason::ShardUnavailable,
        GapReason::FileNotIndexed,
    ];
    assert_eq!(reasons, expected);
    assert_eq!(summary.skipped[0].cause, Some(GapCause::Waiting));
    assert_eq!(summary.skipped[0].unlisted, 4);
    assert_eq!(Vec::from_iter(summary.skipped[3].shards()), [3]);
    let files = GapItem::Files { count: 2, cause: "too large".to_owned() };
    let unparsed = GapItem::Unparsed { count: 1, cause: "too deep".to_owned() };
    assert_eq!(summary.skipped[4].items, [files, unparsed]);
    assert_eq!(summary.content_elsewhere, 5);
    assert_eq!(summary.parts[0].selection, PartSelection::Excluded);
}

#[test]
fn a_summary_is_sent_as_the_previous_release_reads_it() {
    let mut expected = released_summary();
    let summary: SourceSummary = serde_json::from_value(expected.clone()).unwrap();
    // 0.6.0 needs these two lists only from the releases before it.
    expected.as_object_mut().unwrap().retain(|key, _| key != "unindexed" && key != "archived");
    expected["skipped"][0]["reason"] = json!("repositoryNotIndexed");
    for (place, name) in [(0, "acme/new"), (1, "acme/shop"), (5, "acme/old")] {
        expected["gapDetails"][place]["subjects"] = json!([{"repository": name}]);
    }
    assert_eq!(json!(summary), expected);
    assert_eq!(serde_json::from_value::<SourceSummary>(expected).unwrap(), summary);
}

#[test]
fn causes_and_subjects_are_recovered_from_the_texts_of_the_previous_release() {
    let mention = GapSubject {
        line: Some(3),
        remark: Some("line 3: `left-pad (1.0)`".to_owned()),
        ..GapSubject::file("acme/shop", "go.sum")
    };
    let change =
        GapSubject { commit: Some("12ab".to_owned()), ..GapSubject::file("acme/shop", "a (1)") };
    let mut summary: SourceSummary = serde_json::from_value(released_summary()).unwrap();
    summary.skipped = vec![
        GapCause::ManifestsUnreadable.gap().with_subjects([mention]),
        GapCause::VendoredChangesOmitted.gap().with_subjects([change]),
        GapCause::SymbolsUnread.gap().with_names(["acme/shop"]),
    ];
    let mut sent = json!(summary);
    for place in 0..summary.skipped.len() {
        sent["gapDetails"][place] = details(None, 0);
    }
    assert_eq!(serde_json::from_value::<SourceSummary>(sent).unwrap(), summary);
}

#[test]
fn a_gap_with_an_unknown_cause_keeps_its_reason_and_message() {
    let mut sent = released_summary();
    sent["gapDetails"][0] = details(Some("later"), 0);
    let summary: SourceSummary = serde_json::from_value(sent).unwrap();
    let expected = Gap::new(GapReason::RepositoryNotIndexed, "some words").with_names(["acme/new"]);
    assert_eq!(summary.skipped[0], expected);
}

#[test]
fn every_cause_has_its_own_message() {
    let messages = BTreeSet::from_iter(GapCause::ALL.iter().map(|cause| cause.gap().message));
    assert_eq!(messages.len(), GapCause::ALL.len());
}
