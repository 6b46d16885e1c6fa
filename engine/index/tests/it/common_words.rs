//! Tests that a word in most units has the same pages whether or not all of its documents are listed first.

use aeterna_index::ShardSet;
use aeterna_index::search::{Progress, SearchEvent, SearchRequest};

use crate::support::{PATHS, indexed, path, request};

/// Number of files that fill a unit each.
const LARGE_FILES: usize = 1_400;
/// Number of files without the word that precede the others. It exceeds the limit on lookups.
const SMALL_FILES: usize = 5_000;
/// A search that has seen a page fault lists all documents, so it takes another attempt to see one that does not.
const ATTEMPTS: usize = 100;

fn files() -> Vec<(String, String)> {
    let filler = "the same line over and over\n".repeat(550);
    let large = (0..LARGE_FILES).map(|number| {
        let folder = ["src", "src", "src", "tests", "vendor"][number % 5];
        let name = if number % 300 == 0 { "needle" } else { "plain" };
        let words = if number % 12 == 0 { "" } else { ["needle", "needles thread"][number % 2] };
        let copies = if number % 400 == 1 { 3 } else { 1 };
        let text = format!("{}{words} {number}\n", filler.repeat(copies));
        (format!("{folder}/{name}{number}.txt"), text)
    });
    let small = (0..SMALL_FILES).map(|number| (format!("a/{number}.txt"), format!("{number}\n")));
    large.chain(small).collect()
}

fn all_pages(set: &ShardSet, query: &str, explain: bool) -> Vec<String> {
    let mut request = SearchRequest { page_size: 500, chunks: false, explain, ..request(query) };
    let mut listed = Vec::new();
    loop {
        let page = set.find(&request).unwrap();
        listed.extend(page.results.iter().map(path));
        listed.push(format!("{:?}", page.counts));
        request.cursor = page.next;
        if request.cursor.is_none() {
            return listed;
        }
    }
}

fn last_progress(set: &ShardSet, request: &SearchRequest) -> Progress {
    let reports = set.run(request, &PATHS).filter_map(|event| match event.unwrap() {
        SearchEvent::Progress(progress) => Some(progress),
        _ => None,
    });
    reports.last().unwrap()
}

#[test]
fn a_first_page_lists_few_candidates_and_all_pages_keep_their_order() {
    let files = files();
    let files: Vec<_> = files.iter().map(|(path, text)| (&**path, text.as_bytes())).collect();
    let (_folder, set) = indexed(&files);
    // An explanation lists all candidates.
    for query in ["needle", "needle -file:^a/", "content:needle thread -file:^a/"] {
        let pages = all_pages(&set, query, false);
        assert!(pages.len() > 500, "{query}: {}", pages.len());
        assert!(pages == all_pages(&set, query, true), "{query}");
    }
    let plain = request("needle -file:^a/");
    let all = last_progress(&set, &SearchRequest { explain: true, ..plain.clone() });
    assert!(all.candidates > 1_200, "{all:?}");
    assert!((0..ATTEMPTS).any(|_| last_progress(&set, &plain).candidates < 600));
}
