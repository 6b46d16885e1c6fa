//! Tests the compatibility table: the meaning of queries, and that the published table is the same.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use aeterna_index::query::parse;

use crate::query_support::{Section, meaning, options};
use crate::{query_rows_habits, query_rows_language};

fn sections() -> impl Iterator<Item = &'static Section> {
    let language = query_rows_language::SECTIONS.iter();
    language.chain(query_rows_habits::SECTIONS)
}

#[test]
fn queries_mean_what_the_table_says() {
    let wrong: Vec<String> = sections()
        .flat_map(|(_, rows)| rows.iter())
        .filter(|(query, expected)| meaning(query) != *expected)
        .map(|(query, expected)| format!("{query}\n  is  {}\n  not {expected}", meaning(query)))
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The tables start at this heading. The text before it is written by hand.
const TABLES: &str = "\n### Terms\n";

fn page() -> PathBuf {
    Path::new(&std::env::var("CARGO_MANIFEST_DIR").unwrap()).join("../docs/query-compatibility.md")
}

/// `UPDATE_DOCS=1` rewrites the published tables.
#[test]
fn the_published_tables_are_these() {
    let published = std::fs::read_to_string(page()).unwrap();
    let (before, tables) = published.split_at(published.find(TABLES).unwrap());
    let expected = expected_tables();
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(page(), format!("{before}{expected}")).unwrap();
        return;
    }
    assert!(
        tables == expected,
        "docs/query-compatibility.md differs from the rows of the test; run \
         `UPDATE_DOCS=1 cargo test -p aeterna-index --test index published` and review the change"
    );
}

#[test]
fn examples_of_the_reference_are_queries_without_alerts() {
    let published = std::fs::read_to_string(page()).unwrap();
    let rows = published.lines().filter(|line| line.starts_with("| `") && line.contains(":`"));
    let rows = rows.filter(|line| line.split(" | ").count() == 4);
    let mut examples = 0;
    for row in rows {
        let example =
            row.rsplit(" | ").next().unwrap().trim_end_matches('|').trim().trim_matches('`');
        let query = parse(&example.replace("\\|", "|"), &options());
        assert!(query.as_ref().is_ok_and(|query| query.alerts.is_empty()), "{example}: {query:?}");
        examples += 1;
    }
    assert!(examples > 20, "{examples}");
}

fn expected_tables() -> String {
    let mut text = String::new();
    for (title, rows) in sections() {
        write!(text, "\n### {title}\n\n| query | means |\n|---|---|\n").unwrap();
        for (query, expected) in *rows {
            writeln!(text, "| {} | {} |", cell(query), cell(expected)).unwrap();
        }
    }
    text
}

fn cell(text: &str) -> String {
    if text.trim().is_empty() {
        return "(nothing)".to_owned();
    }
    format!("`{}`", text.replace('|', "\\|"))
}
