//! Tests the meaning of queries, and the examples in `docs/query-language.md`.

use std::path::{Path, PathBuf};

use aeterna_query::parse;

use crate::support::{Section, meaning, options};
use crate::{rows_habits, rows_language};

fn sections() -> impl Iterator<Item = &'static Section> {
    let language = rows_language::SECTIONS.iter();
    language.chain(rows_habits::SECTIONS)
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

fn page() -> PathBuf {
    Path::new(&std::env::var("CARGO_MANIFEST_DIR").unwrap()).join("../../docs/query-language.md")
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
