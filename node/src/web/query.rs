//! Adds filters to queries and removes them, for links.

use std::ops::Range;

use aeterna_index::query::{AlertCode, ParseOptions, Query, parse};

use crate::http::search::AnyLanguage;

/// Qualifiers that a click can remove from a query.
const FILTERS: &[&str] = &[
    "repo",
    "r",
    "org",
    "user",
    "lang",
    "language",
    "l",
    "path",
    "file",
    "f",
    "rev",
    "branch",
    "b",
    "author",
    "updated",
    "before",
    "after",
    "type",
    "select",
    "is",
    "archived",
    "fork",
    "license",
    "topic",
    "case",
    "patterntype",
];

/// A filter of a query, and the query without it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter {
    pub text: String,
    pub without: String,
}

fn parsed(query: &str) -> Option<Query> {
    parse(query, &ParseOptions::new(&AnyLanguage)).ok()
}

fn rewrite(query: &Query, code: AlertCode) -> Option<String> {
    query.alerts.iter().find(|alert| alert.code == code).and_then(|alert| alert.rewrite.clone())
}

/// A query to which filters can be added.
pub struct Narrowed {
    query: String,
    /// Whether the query is an `OR`, so that an appended filter would restrict only one side.
    is_or: bool,
}

impl Narrowed {
    pub fn new(query: &str) -> Self {
        let literal = parsed(query).and_then(|query| rewrite(&query, AlertCode::LiteralQuery));
        let query = literal.unwrap_or_else(|| query.trim().to_owned());
        let tried = parsed(&format!("{query} repo:a"));
        let is_or = tried.is_some_and(|tried| rewrite(&tried, AlertCode::UngroupedOr).is_some());
        Self { query, is_or }
    }

    /// Returns the query with one more filter.
    pub fn with(&self, filter: &str) -> String {
        let simple = format!("{} {filter}", self.query);
        let grouped = || parsed(&simple).and_then(|query| rewrite(&query, AlertCode::UngroupedOr));
        let grouped = if self.is_or { grouped() } else { None };
        grouped.unwrap_or(simple).trim().to_owned()
    }
}

/// Writes a qualifier, and quotes its value if necessary.
pub fn filter(name: &str, value: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "+#._-/".contains(c);
    if value.chars().all(is_plain) && !value.starts_with('/') {
        return format!("{name}:{value}");
    }
    format!("{name}:\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Returns the removable filters that apply to the whole query.
pub fn filters(query: &str) -> Vec<Filter> {
    let words = words(query);
    if words.iter().any(|word| &query[word.clone()] == "OR") {
        return Vec::new();
    }
    let is_filter = |word: &Range<usize>| {
        let word = query[word.clone()].trim_start_matches('-');
        word.split_once(':').is_some_and(|(name, value)| {
            !value.is_empty() && FILTERS.iter().any(|filter| filter.eq_ignore_ascii_case(name))
        })
    };
    let without = |word: &Range<usize>| {
        let (before, after) = (query[..word.start].trim_end(), query[word.end..].trim_start());
        let space = if before.is_empty() || after.is_empty() { "" } else { " " };
        format!("{before}{space}{after}").trim().to_owned()
    };
    let filters = words.iter().filter(|word| is_filter(word));
    filters
        .map(|word| Filter { text: query[word.clone()].to_owned(), without: without(word) })
        .collect()
}

/// Splits a query at spaces outside of quotes and parentheses.
fn words(query: &str) -> Vec<Range<usize>> {
    let (mut words, mut start) = (Vec::new(), None);
    let (mut is_quoted, mut is_escaped, mut depth) = (false, false, 0_usize);
    for (at, character) in query.char_indices() {
        if character.is_whitespace() && !is_quoted && depth == 0 {
            words.extend(start.take().map(|start| start..at));
            continue;
        }
        start.get_or_insert(at);
        match character {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '"' => is_quoted = !is_quoted,
            '(' if !is_quoted => depth += 1,
            ')' if !is_quoted => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    words.extend(start.map(|start| start..query.len()));
    words
}

/// Splits a query into the texts before, in and after a byte range.
pub fn parts(query: &str, start: u64, end: u64) -> [&str; 3] {
    let place = |at: u64| {
        let at = usize::try_from(at).unwrap_or(usize::MAX).min(query.len());
        query.floor_char_boundary(at)
    };
    let (start, end) = (place(start), place(end.max(start)));
    [&query[..start], &query[start..end], &query[end..]]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_restricts_the_whole_query() {
        for (query, expected) in [
            ("foo bar", "foo bar lang:C++"),
            ("", "lang:C++"),
            ("foo OR bar", "lang:C++ (foo OR bar)"),
            ("repo:a/b (x OR y)", "repo:a/b (x OR y) lang:C++"),
            ("printf(\"x\");", "\"printf(\\\"x\\\");\" lang:C++"),
        ] {
            assert_eq!(Narrowed::new(query).with("lang:C++"), expected, "{query}");
        }
    }

    #[test]
    fn values_have_quotes_where_they_need_them() {
        assert_eq!(filter("lang", "C#"), "lang:C#");
        assert_eq!(filter("lang", "Jupyter Notebook"), "lang:\"Jupyter Notebook\"");
        assert_eq!(filter("author", "A \"b\" <c@d>"), "author:\"A \\\"b\\\" <c@d>\"");
    }

    #[test]
    fn filters_can_be_taken_out() {
        let of = |query| {
            let filters = filters(query).into_iter();
            filters.map(|filter| (filter.text, filter.without)).collect::<Vec<_>>()
        };
        let pair = |text: &str, without: &str| (text.to_owned(), without.to_owned());
        assert_eq!(of("foo lang:go bar"), [pair("lang:go", "foo bar")]);
        assert_eq!(
            of("-file:x \"lang:go a\" author:\"A B\""),
            [
                pair("-file:x", "\"lang:go a\" author:\"A B\""),
                pair("author:\"A B\"", "-file:x \"lang:go a\""),
            ]
        );
        assert_eq!(of("a OR b lang:go"), []);
        assert_eq!(of("(a lang:go) std::x foo:bar lang:"), []);
    }

    #[test]
    fn a_place_is_within_the_query() {
        assert_eq!(parts("foo lang:x y", 9, 10), ["foo lang:", "x", " y"]);
        assert_eq!(parts("äö", 1, 99), ["", "äö", ""]);
    }
}
