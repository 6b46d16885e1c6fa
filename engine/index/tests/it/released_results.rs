//! The released types of results, and their encoding between nodes.

#![allow(deprecated)]

use std::ops::ControlFlow;
use std::time::Duration;

use aeterna_index::search::{
    Ending, Finding, Gap, GapItem, GapReason, Gather, Match, NO_COMMIT_THAT_OLD, Output,
    PartSelection, Place, Progress, Ranked, SearchError, SearchEvent, SearchFailure, SearchOutcome,
    SearchRequest, SearchResponse, SkipReason, Skipped, SourceSummary, Step, Summary, values_of,
};
use aeterna_index::{ShardSet, Ticket};
use serde_json::json;

use crate::support::{Memory, index, indexed, info, open, request};

/// An [`Output`] with the current types.
pub trait Receiver: Sync {
    fn write(&self, found: Finding, into: &mut Vec<u8>);

    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()>;

    fn pinned(&self, _cursor: &str, _closed: &[u32]) -> bool {
        false
    }

    fn in_parts(&self, _found: Vec<Ranked>) -> bool {
        false
    }

    fn pause(&self, _so_far: &SearchOutcome) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }

    fn progress(&self, _progress: Progress) {}
}

struct Released<'a>(&'a dyn Receiver);

impl Output for Released<'_> {
    fn write(&self, found: Match, into: &mut Vec<u8>) {
        self.0.write(found.into(), into);
    }

    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        self.0.send(ranked)
    }

    fn pinned(&self, cursor: &str, closed: &[u32]) -> bool {
        self.0.pinned(cursor, closed)
    }

    fn in_parts(&self, found: Vec<Ranked>) -> bool {
        self.0.in_parts(found)
    }

    fn pause(&self, so_far: &SearchResponse) -> ControlFlow<()> {
        self.0.pause(&so_far.clone().into())
    }

    fn progress(&self, progress: Progress) {
        self.0.progress(progress);
    }
}

pub fn search_into(
    set: &ShardSet,
    request: &SearchRequest,
    receiver: &dyn Receiver,
) -> Result<SearchOutcome, SearchFailure> {
    Ok(set.search_into(request, &Released(receiver))?.into())
}

#[test]
fn a_match_has_its_values_in_the_description() {
    let (_folder, set) = indexed(&[("a.txt", b"needle"), ("CODEOWNERS", b"* @ann")]);
    let request = request("needle select:value.owner");
    let found = set.find(&request).unwrap().results.remove(0);
    assert_eq!(found.values.as_ref().unwrap()[0].value, "@ann");
    assert_eq!(found.description, "");
    let released = set.search(&request).unwrap().results.remove(0);
    assert_eq!(values_of(&released), found.values);
    assert_eq!(Finding::from(released).values, found.values);
}

#[test]
fn a_match_has_its_ticket_in_the_path() {
    let folder = tempfile::tempdir().unwrap();
    let (set, source) = (open(folder.path()), Memory::default());
    let ticket = Ticket { number: Some(7), title: "Slow".to_owned(), ..Ticket::default() };
    let stored = format!("{}/{}", Ticket::folder(7), ticket.name());
    index(&set, &source, &info(1, "acme/shop"), &[(stored.as_str(), b"needle")]);
    let mut found = set.find(&request("needle")).unwrap().results.remove(0);
    assert_eq!(found.ticket, None, "a search of code finds files");
    found.decode_ticket();
    assert_eq!(found.path, b"issues/7");
    assert_eq!(Ticket::of_path(&Match::from(found).path), Some(ticket));
}

#[test]
fn released_searches_are_pulled_and_gathered() {
    let (_folder, set) = indexed(&[("a.txt", b"needle")]);
    let write = |found: Match, into: &mut Vec<u8>| into.extend(found.path);
    let mut search = set.start(&request("needle"), &write);
    let mut gather = Gather::new(&[Place::default()], 10);
    for event in &mut search {
        if let SearchEvent::Results(ranked) = event.unwrap() {
            gather.push(0, ranked);
        }
    }
    gather.end(0, Ending::from(search.response().unwrap()));
    let items = vec!["shard 7".to_owned()];
    let gone = Skipped { reason: SkipReason::ShardUnavailable, message: "gone".to_owned(), items };
    gather.miss(gone.clone());
    assert!(matches!(gather.step(), Step::Take(one) if one.results == [b"a.txt"]));
    assert_eq!(gather.finish(Duration::ZERO).response.skipped, [gone]);

    let strict = SearchRequest { require_complete: true, ..request("needle rev:none") };
    let Err(SearchError::Incomplete(skipped)) = set.search(&strict) else { panic!("complete") };
    assert_eq!(skipped[0].reason, SkipReason::RevisionNotIndexed);
    assert_eq!(skipped[0].items, ["none"]);
}

#[test]
fn summaries_are_exchanged_with_released_and_current_nodes() {
    let count = json!({"value": 0, "relation": "equal"});
    let id = "00000000-0000-0000-0000-000000000001";
    let gap = |reason: &str, message: &str, items: &[&str]| json!({"reason": reason, "message": message, "items": items});
    let owners = "the owners of some files are not known: `CODEOWNERS` is too large, or the \
                  repository is indexed in parts";
    let shallow = "the server lacks older commits of these repositories, as in a shallow clone";
    let limited = "these repositories have more commits than are indexed (`history.max_commits`); \
                   add `after:`";
    let uneven =
        "these repositories are indexed in parts, of which some are missing or of another commit";
    let unchanged = "the last change of some files that may match is unknown";
    let submodule = "the query selects files whose text is not in their repository";
    let too_early =
        "no commit of this branch is that old in the selected repositories; choose a later date";
    assert_eq!(NO_COMMIT_THAT_OLD, too_early);
    let elsewhere = "submodules and files in Git LFS are not searched; there are 5, and \
                     `repo not-indexed` lists them";
    let sent = json!({
        "counts": {"matches": count, "lines": count, "documents": count},
        "complete": false,
        "skipped": [
            gap("indexStale", "these repositories are not indexed yet", &["acme/new"]),
            gap("indexStale", owners, &["acme/shop"]),
            gap("indexStale", shallow, &["acme/shop (searched back to 2020-01-01)"]),
            gap("revisionNotIndexed", too_early, &["at.time(1990-01-01)"]),
            gap("shardUnavailable", "gone", &["shard 3", "shard 03"]),
            gap("fileNotIndexed", "left out", &["2: too large", "1 too deep"]),
            gap("indexStale", limited, &["acme/old"]),
            gap("indexStale", uneven, &["acme/large"]),
            gap("fileNotIndexed", unchanged, &["1: older than a shallow clone"]),
            gap("fileNotIndexed", submodule, &["1: a submodule"]),
        ],
        "unindexed": [0],
        "alerts": [
            {"code": "content-elsewhere", "message": elsewhere, "rewrite": null, "position": null},
        ],
        "facets": null,
        "explain": null,
        "steps": [],
        "parts": [
            {"id": id, "part": {"whole": id, "number": 0, "of": 2}, "name": "", "revisions": 9},
        ],
    });
    let summary: SourceSummary = serde_json::from_value(sent.clone()).unwrap();
    let reasons = Vec::from_iter(summary.skipped.iter().map(|gap: &Gap| gap.reason));
    let expected = [
        GapReason::RepositoryNotIndexed,
        GapReason::OwnersUnknown,
        GapReason::HistoryCut,
        GapReason::NoCommitThatOld,
        GapReason::ShardUnavailable,
        GapReason::FileNotIndexed,
        GapReason::HistoryCut,
        GapReason::UnevenParts,
        GapReason::LastChangeUnknown,
        GapReason::TextElsewhere,
    ];
    assert_eq!(reasons, expected);
    assert_eq!(Vec::from_iter(summary.skipped[4].shards()), [3]);
    let files = GapItem::Files { count: 2, cause: "too large".to_owned() };
    let unparsed = GapItem::Unparsed { count: 1, cause: "too deep".to_owned() };
    assert_eq!(summary.skipped[5].items, [files, unparsed]);
    assert_eq!(summary.content_elsewhere, 5);
    assert_eq!(summary.parts[0].selection, PartSelection::Excluded);
    let released: Summary = serde_json::from_value(json!(summary)).unwrap();
    assert_eq!(json!(released), sent);

    let mut reworded = summary;
    for gap in &mut reworded.skipped {
        // The message of one finer reason, which must not decide any reason.
        gap.message = uneven.to_owned();
    }
    reworded.alerts[0].message = "other words".to_owned();
    assert_eq!(serde_json::from_value::<SourceSummary>(json!(reworded)).unwrap(), reworded);
}
