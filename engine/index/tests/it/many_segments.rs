//! Tests that the first page for a common word has the best results of all segments, although only few are read.

use std::collections::BTreeSet;

use aeterna_index::search::{SearchOutcome, SearchRequest};
use aeterna_index::{ShardOptions, ShardSet};
use tempfile::TempDir;

use crate::support::{Memory, all, index, info, options, path, request, search, settle};

const REPOSITORIES: usize = 24;
const FILES: usize = 24;

/// Creates one segment per repository. Every file has 18 KB and the word `common`. One file in the second-to-last
/// repository defines that word.
fn many_segments() -> (TempDir, ShardSet) {
    let folder = tempfile::tempdir().unwrap();
    let options = ShardOptions { merge_factor: 1000, ..options() };
    let set = ShardSet::open(folder.path(), 1, options).unwrap();
    let source = Memory::default();
    for repository in 0..REPOSITORIES {
        let text = |file: usize| {
            let rare = if file == 3 { "// rarely\n" } else { "" };
            let definition =
                if (repository, file) == (REPOSITORIES - 2, 6) { "fn common() {}\n" } else { "" };
            let filler = format!("// some text of {repository} and {file}\n").repeat(700);
            format!("{definition}{rare}// common\n{filler}").into_bytes()
        };
        let folder = |file: usize| if file.is_multiple_of(3) { "src" } else { "tests" };
        let files: Vec<(String, Vec<u8>)> = (0..FILES)
            .map(|file| (format!("{}/{repository}_{file}.rs", folder(file)), text(file)))
            .collect();
        let files: Vec<(&str, &[u8])> =
            files.iter().map(|(path, text)| (&**path, &**text)).collect();
        index(&set, &source, &info(repository as u128 + 1, &format!("a/r{repository}")), &files);
    }
    assert_eq!(settle(&set), (REPOSITORIES, 0));
    (folder, set)
}

fn segments(response: &SearchOutcome) -> usize {
    response.explain.as_ref().unwrap().segments
}

#[test]
fn the_best_come_first_and_none_is_missing() {
    let (_folder, set) = many_segments();
    for query in ["common", "content:common", "common lang:rust", "common some"] {
        let mut request = SearchRequest { explain: true, page_size: 50, ..request(query) };
        let first = search(&set, &request).unwrap();
        assert_eq!(path(&first.results[0]), format!("src/{}_6.rs", REPOSITORIES - 2), "{query}");
        assert!(first.results.iter().all(|result| path(result).starts_with("src/")), "{query}");
        let few = segments(&first);
        assert!(
            query == "common some" || few < REPOSITORIES / 2,
            "{query}: {few} segments were read"
        );

        let mut found: Vec<String> = first.results.iter().map(path).collect();
        request.cursor = first.next;
        while request.cursor.is_some() {
            let page = search(&set, &request).unwrap();
            found.extend(page.results.iter().map(path));
            request.cursor = page.next;
        }
        let different: BTreeSet<String> = found.iter().cloned().collect();
        assert_eq!((found.len(), different.len()), (REPOSITORIES * FILES, REPOSITORIES * FILES));
        assert_eq!(all(&set, query).results.len(), found.len(), "{query}");
    }

    // A rare word is searched in every segment.
    let request = SearchRequest { explain: true, ..request("rarely") };
    let response = search(&set, &request).unwrap();
    assert_eq!(response.results.len(), REPOSITORIES);
    assert_eq!(segments(&response), REPOSITORIES);
    assert!(response.next.is_none() && response.complete);
}
