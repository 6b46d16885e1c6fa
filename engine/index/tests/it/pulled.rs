//! Tests that pulling results gives the same as a whole response, and verifies few candidates beyond the page.

use std::collections::BTreeSet;
use std::time::Duration;

use aeterna_index::ShardSet;
use aeterna_index::search::{SearchEvent, SearchFailure, SearchRequest, SearchRun};
use tempfile::TempDir;
use xxhash_rust::xxh3::xxh3_64;

use crate::support::{PATHS, indexed, path, request};

fn needles(count: usize) -> (TempDir, ShardSet) {
    let files: Vec<_> = (0..count).map(|n| (format!("{n}.txt"), format!("needle {n}\n"))).collect();
    indexed(&files.iter().map(|(path, text)| (&**path, text.as_bytes())).collect::<Vec<_>>())
}

/// Returns the results up to the end of the events.
fn pull(search: &mut SearchRun) -> Vec<String> {
    let mut results = Vec::new();
    for event in search {
        if let SearchEvent::Results(ranked) = event.unwrap() {
            results.extend(ranked.into_iter().flat_map(|one| one.results));
        }
    }
    results.into_iter().map(|path| String::from_utf8(path).unwrap()).collect()
}

#[test]
fn pulled_results_equal_those_of_a_whole_response() {
    let (_folder, set) = needles(80);
    let whole = set.find(&request("needle")).unwrap();
    let mut search = set.run(&request("needle"), &PATHS);
    let Some(Ok(SearchEvent::Pinned { cursor, .. })) = search.next() else { panic!("not pinned") };
    assert_eq!(cursor, whole.pinned);
    assert!(search.repositories().is_empty());
    assert_eq!(pull(&mut search), whole.results.iter().map(path).collect::<Vec<_>>());
    assert_eq!(search.repositories().len(), 1);
    let response = search.response().unwrap();
    assert_eq!((response.counts, response.next), (whole.counts, whole.next));
    assert!(!search.can_resume());
}

#[test]
fn a_resumed_search_returns_every_result_once() {
    let (_folder, set) = needles(80);
    let mut search = set.run(&SearchRequest { first: Some(10), ..request("needle") }, &PATHS);
    let mut batches = vec![pull(&mut search)];
    while search.can_resume() {
        search.resume();
        batches.push(pull(&mut search));
    }
    assert_eq!(batches.iter().map(Vec::len).collect::<Vec<_>>(), [10, 10, 20, 40]);
    assert_eq!(batches.into_iter().flatten().collect::<BTreeSet<_>>().len(), 80);
}

#[test]
fn a_slow_caller_does_not_use_up_the_deadline() {
    let (_folder, set) = needles(10);
    let mut request = request("needle count:all");
    request.limits.deadline = Duration::from_secs(5);
    let mut search = set.run(&request, &PATHS);
    // This is the progress before the first candidate is verified.
    assert!(matches!(search.nth(1), Some(Ok(SearchEvent::Progress(at))) if at.verified == 0));
    std::thread::sleep(request.limits.deadline);
    assert_eq!(pull(&mut search).len(), 10);
    assert!(search.response().unwrap().complete);
}

#[test]
fn an_error_is_the_last_event() {
    let (_folder, set) = needles(1);
    let mut search = set.run(&request("/(/"), &PATHS);
    assert!(matches!(search.next(), Some(Err(SearchFailure::Query { .. }))));
    assert!(search.next().is_none());
    assert!(search.response().is_err());
}

/// Tiny files fill the first window with about 2,000 candidates.
#[test]
fn later_windows_are_small_unless_the_cursor_is_of_an_earlier_release() {
    let (_folder, set) = needles(5_000);
    let page = |cursor| {
        let request =
            SearchRequest { page_size: 2_100, explain: true, cursor, ..request("needle") };
        set.find(&request).unwrap()
    };
    let current = page(None);
    let earlier = page(Some(of_earlier_release(&current.pinned, "needle", set.count())));
    for (first, verified) in [(current, 2_400..2_600), (earlier, 3_900..4_100)] {
        assert!(verified.contains(&first.explain.as_ref().unwrap().verified), "{verified:?}");
        let pages = std::iter::successors(Some(first), |last| Some(page(Some(last.next.clone()?))));
        let paths: Vec<_> = pages.flat_map(|page| page.results).map(|one| one.path).collect();
        assert_eq!((paths.len(), BTreeSet::from_iter(&paths).len()), (5_000, 5_000));
    }
}

#[test]
fn a_position_of_an_earlier_release_has_expired() {
    let (_folder, set) = needles(20);
    let page = |cursor| set.find(&SearchRequest { page_size: 5, cursor, ..request("needle") });
    let next = page(None).unwrap().next.unwrap();
    let earlier = page(Some(of_earlier_release(&next, "needle", set.count())));
    assert!(matches!(earlier, Err(SearchFailure::ExpiredCursor)), "{earlier:?}");
    assert_eq!(page(Some(next)).unwrap().results.len(), 5);
}

/// Returns a cursor as `3f5d5b6` writes it: with another hash at its start, and without the 16 bytes of the ranking's
/// version before its checksum.
fn of_earlier_release(cursor: &str, query: &str, shards: u32) -> String {
    let byte = |at: usize| u8::from_str_radix(&cursor[at * 2..at * 2 + 2], 16).unwrap();
    let mut bytes = xxh3_64(format!("{query}\0false\0{shards}").as_bytes()).to_le_bytes().to_vec();
    bytes.extend((8..cursor.len() / 2 - 16 - 4).map(byte));
    bytes.extend((xxh3_64(&bytes) as u32).to_le_bytes());
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
