//! Tests that the results of a search, and the work for it, do not depend on text that the caller may not see.

use std::collections::HashSet;
use std::sync::Arc;

use aeterna_index::search::{SearchOutcome, SearchRequest, Visible};
use aeterna_index::{NoProgress, RepositoryId, ShardSet};

use crate::support::{Memory, file, info, options, path, replace, repository_id, request, settle};

const QUERIES: [&str; 5] = ["haystack", "/hay.*stack/", "hay needle", "haystack OR needle", "nee"];

/// Creates a merged segment with several repositories, one of which is hidden and has this text.
fn indexed(hidden: &str) -> (tempfile::TempDir, ShardSet) {
    let folder = tempfile::tempdir().unwrap();
    let set = ShardSet::open(folder.path(), 1, options()).unwrap();
    for number in 1..=5 {
        let source = Memory::default();
        let mut files = Vec::new();
        let mut add = |path: String, text: String| {
            files.push(file(path, source.put(text.as_bytes())));
        };
        match number {
            // Test files rank last. There are more of them than a search ranks at once.
            1 => (0..300).for_each(|file| {
                add(format!("tests/{file}.txt"), format!("haystack {file}\n").repeat(300));
            }),
            3 => add("src/a.rs".to_owned(), format!("{hidden}\n").repeat(20)),
            _ => (0..9).for_each(|file| {
                let text = format!("nothing {number} {file}\n").repeat(30);
                add(format!("src/{file}.rs"), text);
            }),
        }
        let update = replace(&info(number, &format!("a/{number}")), "1", files);
        set.shards()[0].apply(&update, &source, &NoProgress).unwrap();
    }
    settle(&set);
    let shard = &set.shards()[0];
    shard.request_quiet_merge(shard.next_quiet_merge().unwrap());
    settle(&set);
    assert_eq!(shard.stats().segments, 1);
    (folder, set)
}

/// Formats a response without its times.
fn describe(answer: &SearchOutcome) -> String {
    let paths: Vec<String> = answer.results.iter().map(path).collect();
    let explain = answer.explain.as_ref().unwrap();
    let looked_at = (explain.candidates, explain.verified);
    format!("{:?} {paths:?} {} {looked_at:?}", answer.counts, answer.next.is_some())
}

#[test]
fn hidden_text_does_not_affect_a_response() {
    let visible: HashSet<RepositoryId> = [1, 2, 4, 5].map(repository_id).into();
    let visible = Visible::Only(Arc::new(visible));
    let answers = |hidden: &str| {
        let (_folder, set) = indexed(hidden);
        let search = |query: &str| {
            let request = SearchRequest {
                visible: visible.clone(),
                explain: true,
                page_size: 1,
                ..request(query)
            };
            describe(&set.find(&request).unwrap())
        };
        QUERIES.map(search)
    };
    let nothing = answers("nothing of any of it is here");
    assert_eq!(answers("the haystack has a needle, hay"), nothing);
    assert_eq!(answers("hay needle nee stack haystack"), nothing);
}
