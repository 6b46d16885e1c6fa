//! Tests the JSON in which nodes exchange summaries, and the decoding of gaps from the API.

use aeterna_index::search::{Gap, GapCause, GapItem, GapReason, PartSelection, SourceSummary};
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
    assert_eq!(json!(summary), expected);
    assert_eq!(serde_json::from_value::<SourceSummary>(expected).unwrap(), summary);
}

#[test]
fn the_message_of_a_gap_in_the_api_tells_its_finer_reason() {
    let too_early =
        "no commit of this branch is that old in the selected repositories; choose a later date";
    let shallow = "the server lacks older commits of these repositories, as in a shallow clone";
    let unchanged = "the last change of some files that may match is unknown";
    let submodule = "the query selects files whose text is not in their repository";
    for (code, message, expected) in [
        ("revisionNotIndexed", too_early, Some(GapReason::NoCommitThatOld)),
        ("indexStale", shallow, Some(GapReason::HistoryCut)),
        ("fileNotIndexed", unchanged, Some(GapReason::LastChangeUnknown)),
        ("fileNotIndexed", submodule, Some(GapReason::TextElsewhere)),
        ("shardTimeout", shallow, Some(GapReason::ShardTimeout)),
        ("other", shallow, None),
    ] {
        assert_eq!(Gap::decode(code, message, &[]).map(|gap| gap.reason), expected, "{message}");
    }
}
