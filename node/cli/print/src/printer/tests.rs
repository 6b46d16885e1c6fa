use aeterna_node_api::search::{Position, Range, ResultType, Symbol};
use serde_json::{Value, json};

use super::*;

fn position(offset: u64, line: u32) -> Position {
    Position { offset, line, column: 1 }
}

fn result(path: &str, content: &str, start: (u64, u32), ranges: &[(u64, u64)]) -> SearchResult {
    SearchResult {
        pull_request: None,
        submodule: None,
        copies: None,
        dependencies: Vec::new(),
        kind: ResultType::Content,
        repository: "o/r".into(),
        repository_id: String::new(),
        commit: String::new(),
        branches: Vec::new(),
        other_revision: None,
        path: path.into(),
        path_base64: None,
        path_ranges: Vec::new(),
        object: None,
        values: None,
        language: None,
        indexed_at: String::new(),
        chunks: vec![Chunk {
            content: content.into(),
            content_base64: None,
            encoding: None,
            start: position(start.0, start.1),
            ranges: ranges
                .iter()
                .map(|(from, to)| Range { start: position(*from, 0), end: position(*to, 0) })
                .collect(),
            symbols: Vec::new(),
            cut: false,
        }],
        ranges_cut: false,
        match_count: ranges.len() as u64,
        symbol: None,
        page: None,
        change: None,
        hunks: Vec::new(),
        description: None,
        other_versions: Vec::new(),
        generated: false,
        score: 0.0,
    }
}

fn printed(form: Form, colors: bool, terminal: bool, results: &[SearchResult]) -> String {
    printed_lines(form, Lines::default(), colors, terminal, results)
}

fn printed_lines(
    form: Form,
    lines: Lines,
    colors: bool,
    terminal: bool,
    results: &[SearchResult],
) -> String {
    let mut printer = Printer::new(Vec::new(), form, lines, colors, terminal);
    for result in results {
        printer.result(result).unwrap();
    }
    String::from_utf8(printer.finish().unwrap()).unwrap()
}

#[test]
fn groups_have_headings_and_context_has_dashes() {
    let first = result("a.rs", "one\ntwo\nthree\n", (10, 5), &[(14, 17)]);
    let second = result("b.rs", "two", (0, 1), &[(0, 3)]);
    let text = printed(Form::Grouped, false, true, &[first, second]);
    assert_eq!(text, "o/r:a.rs\n5-one\n6:two\n7-three\n\no/r:b.rs\n1:two\n");
}

#[test]
fn a_pipe_gets_one_match_a_line() {
    let found = result("a.rs", "x two\r\ntwo\n", (0, 1), &[(2, 5), (7, 10)]);
    assert_eq!(
        printed(Form::Plain, false, false, std::slice::from_ref(&found)),
        "o/r:a.rs:1:x two\no/r:a.rs:2:two\n"
    );
    assert_eq!(printed(Form::Paths, false, false, std::slice::from_ref(&found)), "o/r:a.rs\n");
    assert_eq!(printed(Form::Counts, false, false, &[found]), "o/r:a.rs:2\n");
}

#[test]
fn editors_get_a_line_for_each_match() {
    let mut found = result("a.rs", "x zwei\nä two two\n", (10, 5), &[(20, 23), (24, 27)]);
    let columns = [(6, 3), (6, 7)];
    for (range, (line, column)) in found.chunks[0].ranges.iter_mut().zip(columns) {
        (range.start.line, range.start.column) = (line, column);
    }
    let path = result("b.rs", "", (0, 1), &[]);
    assert_eq!(
        printed(Form::Vimgrep, false, false, &[found, path]),
        "a.rs:6:4:ä two two\na.rs:6:8:ä two two\nb.rs:1:1:b.rs\n"
    );
}

#[test]
fn colours_mark_the_match_alone() {
    let found = result("a.rs", "a two b", (0, 1), &[(2, 5)]);
    let text = printed(Form::Grouped, true, true, &[found]);
    let red = MATCH.render().to_string();
    assert!(text.contains(&format!("a {red}two{} b", MATCH.render_reset())), "{text:?}");
}

#[test]
fn a_match_over_lines_is_marked_on_each_and_an_empty_one_counts() {
    let chunk = &result("a", "ab\ncd\nef\n", (0, 1), &[(1, 7)]).chunks[0];
    let marked: Vec<_> =
        lines(chunk, b"ab\ncd\nef\n").into_iter().map(|line| line.matched).collect();
    assert_eq!(marked, [vec![(1, 2)], vec![(0, 2)], vec![(0, 1)]]);

    let chunk = &result("a", "ab\ncd\n", (0, 1), &[(3, 3)]).chunks[0];
    let marked: Vec<_> = lines(chunk, b"ab\ncd\n").into_iter().map(|line| line.matched).collect();
    assert_eq!(marked, [vec![], vec![(0, 0)]]);
}

#[test]
fn ranges_that_do_not_fit_the_text_do_not_panic() {
    for ranges in [&[(0, 100)][..], &[(50, 60)], &[(0, 2), (1, 3)], &[(2, 1)]] {
        let found = result("a", "ab\r\nc", (0, 1), ranges);
        printed(Form::Grouped, true, true, &[found]);
    }
}

#[test]
fn escape_sequences_reach_a_pipe_and_no_terminal() {
    let hostile = result("\u{1b}[2J\nx", "\u{1b}]0;owned\u{7}", (0, 1), &[(0, 1)]);
    let terminal = printed(Form::Grouped, false, true, std::slice::from_ref(&hostile));
    assert!(!terminal.contains('\u{1b}') && !terminal.contains('\u{7}'), "{terminal:?}");
    assert!(terminal.contains("\\x1b[2J\\x0ax"), "{terminal:?}");
    let plain = printed(Form::Plain, false, false, &[hostile]);
    assert_eq!(plain, "o/r:\u{1b}[2J\\nx:1:\u{1b}]0;owned\u{7}\n");
}

#[test]
fn lines_of_a_file_are_chosen_as_ripgrep_does() {
    let text = "1\ntwo two\n3\n4\ntwo\n6\n";
    let found = [result("a", text, (0, 1), &[(2, 5), (6, 9), (14, 17)])];
    let none = Lines::default();
    for (form, lines, expected) in [
        (
            Form::Plain,
            Lines { around: Some((0, 1)), ..none },
            "o/r:a:2:two two\no/r:a-3-3\no/r:a:5:two\no/r:a-6-6\n",
        ),
        (
            Form::Plain,
            Lines { around: Some((1, 0)), most: Some(1), ..none },
            "o/r:a-1-1\no/r:a:2:two two\n",
        ),
        (
            Form::Plain,
            Lines { only_matching: true, ..none },
            "o/r:a:2:two\no/r:a:2:two\no/r:a:5:two\n",
        ),
        (
            Form::Grouped,
            Lines { only_matching: true, most: Some(1), ..none },
            "o/r:a\n2:two\n2:two\n",
        ),
        (Form::Paths, Lines { null: true, ..none }, "o/r:a\0"),
        (Form::Counts, Lines { null: true, ..none }, "o/r:a\x003\n"),
        (Form::Counts, Lines { most: Some(2), ..none }, "o/r:a:2\n"),
        (
            Form::Plain,
            Lines { null: true, most: Some(1), around: Some((0, 0)), ..none },
            "o/r:a\x002:two two\n",
        ),
    ] {
        assert_eq!(printed_lines(form, lines, false, false, &found), expected, "{lines:?}");
    }
}

#[test]
fn a_file_with_very_many_matches_is_shortened_for_people() {
    let ranges: Vec<(u64, u64)> = (0..50).map(|line| (line * 2, line * 2 + 1)).collect();
    let found = [result("a", &"x\n".repeat(50), (0, 1), &ranges)];
    let short = Lines { is_short: true, ..Lines::default() };
    let text = printed_lines(Form::Grouped, short, false, true, &found);
    assert_eq!(text.lines().count(), 22);
    assert!(text.contains("\n20:x\n+30 matches in this file"), "{text}");
    assert_eq!(printed(Form::Grouped, false, true, &found).lines().count(), 51);

    let [mut defining] = found;
    let range = defining.chunks[0].ranges[44];
    let name = "x".to_owned();
    let kind = "function".to_owned();
    defining.chunks[0].symbols.push(Symbol { name, kind, container: None, range });
    let text = printed_lines(Form::Grouped, short, false, true, &[defining]);
    assert!(text.contains("\n19:x\n45:x\n+30 matches in this file"), "{text}");
}

/// Prints a result with one matching line for each origin.
fn printed_from(form: Form, origins: &[Value]) -> String {
    let mut printer = Printer::new(Vec::new(), form, Lines::default(), false, false);
    for origin in origins {
        let mut found = result("a.rs", "two", (0, 1), &[(0, 3)]);
        found.chunks[0].ranges[0].start.line = 1;
        let mut fields = json!(found);
        fields.as_object_mut().unwrap().extend(origin.as_object().unwrap().clone());
        printer.result(&serde_json::from_value(fields).unwrap()).unwrap();
    }
    String::from_utf8(printer.finish().unwrap()).unwrap()
}

#[test]
fn the_same_file_in_two_pull_requests_is_printed_for_each() {
    let origins = [(7, "Fix\u{1b}[2J\n", "ann"), (8, "Add", "")].map(|(number, title, author)| {
        json!({"pullRequest": {"number": number, "title": title, "author": author, "url": "URL"}})
    });
    let grouped = "o/r#7 \"Fix\\x1b[2J\\x0a\" by ann URL\no/r#7:a.rs\n1:two\n\n\
        o/r#8 \"Add\" URL\no/r#8:a.rs\n1:two\n";
    for (form, expected) in [
        (Form::Grouped, grouped),
        (Form::Plain, "o/r#7:a.rs:1:two\no/r#8:a.rs:1:two\n"),
        (Form::Paths, "o/r#7:a.rs\no/r#8:a.rs\n"),
        (Form::Counts, "o/r#7:a.rs:1\no/r#8:a.rs:1\n"),
    ] {
        assert_eq!(printed_from(form, &origins), expected);
    }
}

#[test]
fn a_file_in_a_submodule_has_its_path_in_the_parent() {
    let origins =
        ["x", "y/z"].map(|path| json!({"submodule": {"repository": "o/p", "path": path}}));
    for (form, expected) in [
        (Form::Grouped, "o/p:x/a.rs\n1:two\n\no/p:y/z/a.rs\n1:two\n"),
        (Form::Plain, "o/p:x/a.rs:1:two\no/p:y/z/a.rs:1:two\n"),
        (Form::Vimgrep, "x/a.rs:1:1:two\ny/z/a.rs:1:1:two\n"),
        (Form::Paths, "o/p:x/a.rs\no/p:y/z/a.rs\n"),
        (Form::Counts, "o/p:x/a.rs:1\no/p:y/z/a.rs:1\n"),
    ] {
        assert_eq!(printed_from(form, &origins), expected);
    }
}
