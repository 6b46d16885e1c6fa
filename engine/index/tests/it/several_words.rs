//! Tests that several words find the line or the definition that has all of them.

use aeterna_index::ShardSet;
use aeterna_index::search::SearchRequest;
use tempfile::TempDir;

use crate::support::{indexed, path, request, search, settle};

fn prepared(files: &[(String, String)]) -> (TempDir, ShardSet) {
    let files = Vec::from_iter(files.iter().map(|(path, text)| (path.as_str(), text.as_bytes())));
    let (folder, set) = indexed(&files);
    settle(&set);
    (folder, set)
}

fn ranked(set: &ShardSet, query: &str) -> Vec<String> {
    search(set, &request(query)).unwrap().results.iter().map(path).collect()
}

#[test]
fn a_line_with_all_words_comes_after_their_definition_and_before_scattered_ones() {
    let gap = "\n".repeat(9);
    let files = [
        ("a.go", format!("package a\nfunc SkipVerify() {{}}{gap}var b = true\n")),
        ("b.go", format!("package a\n// SkipVerify {} true\n", "x".repeat(500))),
        ("c.go", "package a\n// SkipVerify is\n// true\n".to_owned()),
        ("d.go", "package a\nfunc f() { c.SkipVerify = true }\n".to_owned()),
        ("e.go", "package a\nfunc f() { Client.timeout = 15; retry(25) }\n".to_owned()),
        ("f.go", format!("package a\ntype Client struct {{{gap}Timeout int\n}}\n")),
        ("g.go", format!("package a\nfunc Timeout() {{}}{gap}func Client() {{}}\n")),
        ("h.go", "package a\nfunc f() { retry(ctx, 5) }\n".to_owned()),
    ];
    let (_folder, set) = prepared(&files.map(|(path, text)| (path.to_owned(), text)));
    assert_eq!(ranked(&set, "SkipVerify true"), ["d.go", "a.go", "c.go", "b.go"]);
    assert_eq!(ranked(&set, "Client timeout"), ["f.go", "e.go", "g.go"]);
    assert_eq!(ranked(&set, "retry 5"), ["h.go", "e.go"]);
}

#[test]
fn a_line_behind_a_thousand_matches_is_ranked_and_returned() {
    let noise = "a = true\n".repeat(1_500);
    let files = [
        ("a.txt".to_owned(), format!("SkipVerify\n\n\n\n\n{noise}")),
        ("b.txt".to_owned(), format!("{noise}SkipVerify = true\n{noise}")),
    ];
    let (_folder, set) = prepared(&files);
    for (query, most) in [("SkipVerify true", 1_000), ("SkipVerify true count:all", 10)] {
        let mut request = request(query);
        request.limits.ranges_per_document = most;
        let result = search(&set, &request).unwrap().results.remove(0);
        assert_eq!((path(&result).as_str(), result.match_count), ("b.txt", 3_002));
        let ranges = Vec::from_iter(result.chunks.iter().flat_map(|chunk| &chunk.ranges));
        assert_eq!(ranges.len(), most);
        assert_eq!(ranges.iter().filter(|range| range.start.line == 1_501).count(), 2, "{query}");
    }
}

#[test]
fn the_first_page_reaches_a_line_behind_large_definitions() {
    let filler = "// Nothing of interest is in this line of the file.\n".repeat(2_500);
    let defining = (0..45).map(|number| {
        let text = format!("package a{number}\nfunc SkipVerify() {{}}\n{filler}var b = true\n");
        (format!("a/{number}.go"), text)
    });
    let mut files = Vec::from_iter(defining);
    files.push(("z.go".to_owned(), "package z\nfunc f() { c.SkipVerify = true }\n".to_owned()));
    let (_folder, set) = prepared(&files);
    let whole = ranked(&set, "SkipVerify true");
    assert_eq!((whole[0].as_str(), whole.len()), ("z.go", files.len()));

    // The first window grows beyond its bytes, and is the same for each page.
    for share in [1, 4] {
        let mut next = SearchRequest { page_size: 7, share, ..request("SkipVerify true") };
        let mut paged = Vec::new();
        loop {
            let page = search(&set, &next).unwrap();
            paged.extend(page.results.iter().map(path));
            next.cursor = page.next;
            if next.cursor.is_none() {
                break;
            }
        }
        let at_once = search(&set, &SearchRequest { page_size: 50, ..next }).unwrap();
        assert_eq!(paged, Vec::from_iter(at_once.results.iter().map(path)));
    }
}
