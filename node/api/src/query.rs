//! Adds filters to queries and removes them, for links.

use std::ops::Range;

use aeterna_index::query::tree::{ResultType, Select};
use aeterna_index::query::{AlertCode, AnyLanguage, ParseOptions, Query, parse};
use aeterna_index::search::history_kind;

/// Qualifiers that a click can remove from a query.
const FILTERS: &[&str] = &[
    "repo",
    "r",
    "org",
    "user",
    "set",
    "context",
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

/// A filter in a query, with the query that remains when the filter is removed.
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

    /// Returns the filters of the query that are not negated.
    pub fn choices(&self) -> Vec<Choice<'_>> {
        // With `patterntype:phrase`, parentheses would be searched as text.
        if self.query.to_ascii_lowercase().contains("patterntype:phrase") {
            return Vec::new();
        }
        let is_wanted = |choice: &Choice| choice.terms.iter().all(|term| !term.starts_with('-'));
        choices(&self.query).into_iter().filter(is_wanted).collect()
    }

    pub fn is_of_history(&self) -> bool {
        history_kind(&self.query).is_some()
    }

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

/// Returns a filter's canonical qualifier name and its unquoted value.
pub fn name_and_value(filter: &str) -> Option<(String, String)> {
    let (name, value) = filter.split_once(':')?;
    let name = match name.to_ascii_lowercase().as_str() {
        "r" => "repo".to_owned(),
        "l" | "language" => "lang".to_owned(),
        "b" | "branch" => "rev".to_owned(),
        "symbol" => "sym".to_owned(),
        "user" => "org".to_owned(),
        other => other.to_owned(),
    };
    let Some(quoted) = value.strip_prefix('"') else { return Some((name, value.to_owned())) };
    let quoted = quoted.strip_suffix('"').unwrap_or(quoted);
    Some((name, quoted.replace("\\\"", "\"").replace("\\\\", "\\")))
}

/// Alternative filters that apply to the whole query: `lang:Go`, or `(lang:Go OR lang:C)`.
pub struct Choice<'q> {
    query: &'q str,
    place: Range<usize>,
    pub terms: Vec<&'q str>,
}

impl Choice<'_> {
    /// Returns the query with these filters replaced by `terms`, which may be empty.
    pub fn replaced(&self, terms: &[&str]) -> String {
        let instead = match terms {
            [] | [_] => terms.concat(),
            _ => format!("({})", terms.join(" OR ")),
        };
        let (before, after) = (&self.query[..self.place.start], &self.query[self.place.end..]);
        let parts = [before.trim(), &instead, after.trim()];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
    }

    pub fn without(&self, term: &str) -> String {
        let others: Vec<&str> = self.terms.iter().copied().filter(|one| *one != term).collect();
        self.replaced(&others)
    }
}

fn choices(query: &str) -> Vec<Choice<'_>> {
    let places = words(query);
    let word = |at: usize| places.get(at).map_or("", |place| &query[place.clone()]);
    if (0..places.len()).any(|at| word(at) == "OR") {
        return Vec::new();
    }
    // Removing an operand would leave its operator behind.
    let is_operand = |at: usize| {
        word(at + 1) == "AND"
            || at.checked_sub(1).is_some_and(|at| matches!(word(at), "AND" | "NOT"))
    };
    let free = places.iter().enumerate().filter(|(at, _)| !is_operand(*at));
    free.filter_map(|(at, place)| {
        Some(Choice { query, place: place.clone(), terms: alternatives(word(at))? })
    })
    .collect()
}

/// Returns the filters in a word that is either one filter or a parenthesised `OR` of filters.
fn alternatives(word: &str) -> Option<Vec<&str>> {
    let Some(inner) = word.strip_prefix('(').and_then(|word| word.strip_suffix(')')) else {
        return is_filter(word).then(|| vec![word]);
    };
    let all: Vec<&str> = words(inner).into_iter().map(|place| &inner[place]).collect();
    let terms: Vec<&str> = all.iter().copied().step_by(2).collect();
    let are_joined = all.len() % 2 == 1 && all.iter().skip(1).step_by(2).all(|word| *word == "OR");
    (are_joined && terms.iter().all(|term| is_filter(term))).then_some(terms)
}

fn is_filter(word: &str) -> bool {
    word.trim_start_matches('-').split_once(':').is_some_and(|(name, value)| {
        !value.is_empty() && FILTERS.iter().any(|filter| filter.eq_ignore_ascii_case(name))
    })
}

/// Returns the removable filters that apply to the whole query.
pub fn filters(query: &str) -> Vec<Filter> {
    let mut filters = Vec::new();
    for choice in choices(query) {
        for term in &choice.terms {
            filters.push(Filter { text: (*term).to_owned(), without: choice.without(term) });
        }
    }
    filters
}

/// Returns the query without a setting such as `case:yes`; `None` if the query lacks the setting.
pub fn without(query: &str, setting: &str) -> Option<String> {
    let is_it = |place: &Range<usize>| query[place.clone()].eq_ignore_ascii_case(setting);
    let place = words(query).into_iter().find(is_it)?;
    Some(Choice { query, place, terms: Vec::new() }.replaced(&[]))
}

/// Returns the words of a query that are not filters.
pub fn terms(query: &str) -> Vec<&str> {
    let all = words(query).into_iter().map(|place| &query[place]);
    all.filter(|word| alternatives(word).is_none()).collect()
}

/// Returns the filters of a query that name repositories or their owners, as a query.
pub fn scope(query: &str) -> String {
    let names_repositories = |term: &&str| {
        name_and_value(term.trim_start_matches('-'))
            .is_some_and(|(name, _)| matches!(name.as_str(), "repo" | "org" | "set" | "context"))
    };
    let all = choices(query).into_iter();
    let all = all.filter(|choice| choice.terms.iter().all(names_repositories));
    all.map(|choice| &query[choice.place]).collect::<Vec<_>>().join(" ")
}

/// The unit of a search's total count and of its results. The two differ only for `select:repo`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counting {
    Documents,
    /// `type:repo`: the count and the results are both repositories.
    Repositories,
    /// `select:repo`: the count is of matching documents, and the results are their repositories.
    DocumentsOfRepositories,
}

pub fn counting(query: &str) -> Counting {
    match parsed(query).map(|query| query.options) {
        Some(options) if options.result_type == ResultType::Repository => Counting::Repositories,
        Some(options) if options.select == Some(Select::Repository) => {
            Counting::DocumentsOfRepositories
        }
        _ => Counting::Documents,
    }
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

/// Splits a query into the text before, inside and after a byte range.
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
    fn filters_can_be_removed() {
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
        assert_eq!(of("a NOT lang:go b AND repo:c"), []);
        assert_eq!(
            of("a (l:go OR lang:\"B C\") d"),
            [pair("l:go", "a lang:\"B C\" d"), pair("lang:\"B C\"", "a l:go d")]
        );
    }

    #[test]
    fn filter_values_round_trip() {
        for value in ["C#", "A \"b\" <c@d>", "a\\", "\\\""] {
            let read = name_and_value(&filter("L", value));
            assert_eq!(read, Some(("lang".to_owned(), value.to_owned())));
        }
    }

    #[test]
    fn the_scope_has_only_filters_of_repositories() {
        let query = "x (r:a OR repo:b) lang:go -org:c (repo:d OR lang:c)";
        assert_eq!((&*scope(query), terms(query)), ("(r:a OR repo:b) -org:c", vec!["x"]));
    }

    #[test]
    fn ranges_are_clamped_to_the_query() {
        assert_eq!(parts("foo lang:x y", 9, 10), ["foo lang:", "x", " y"]);
        assert_eq!(parts("äö", 1, 99), ["", "äö", ""]);
    }
}
