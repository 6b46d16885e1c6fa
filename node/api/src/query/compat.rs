//! The released functions on the text of a query, as adapters on [`Query`].
#![allow(deprecated)]

use aeterna_query::{AnyLanguage, PatternType, Qualifier, Query, term, tokens};

use super::Counting;

fn parsed(query: &str) -> Query {
    Query::new(query, &AnyLanguage)
}

/// Returns the slice of `text` that corresponds to `part`, a slice of the query's copy of that text.
fn slice_of<'t>(text: &'t str, query: &Query, part: &str) -> Option<&'t str> {
    let start = part.as_ptr().addr().checked_sub(query.text().as_ptr().addr())?;
    text.get(start..)?.get(..part.len())
}

/// A filter in a query, with the query that remains when the filter is removed.
#[deprecated(note = "use `aeterna_query::Choice`")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filter {
    pub text: String,
    pub without: String,
}

#[deprecated(note = "use `aeterna_query::Query::grouped`")]
pub struct Narrowed {
    query: String,
}

impl Narrowed {
    pub fn new(query: &str) -> Self {
        Self { query: parsed(query).grouped().text().to_owned() }
    }

    /// Returns the filters of the query that are not negated.
    pub fn choices(&self) -> Vec<Choice<'_>> {
        let query = parsed(&self.query);
        // With `patterntype:phrase`, parentheses would be searched as text.
        if query.mode().pattern_type == PatternType::Phrase {
            return Vec::new();
        }
        let all = query.choices().into_iter().enumerate();
        let wanted = all.filter(|(_, choice)| !choice.is_negated()).map(|(index, choice)| {
            let terms = choice.terms.iter().filter_map(|term| slice_of(&self.query, &query, term));
            Choice { query: &self.query, index, terms: terms.collect() }
        });
        wanted.collect()
    }

    pub fn is_of_history(&self) -> bool {
        parsed(&self.query).history_kind().is_some()
    }

    pub fn with(&self, filter: &str) -> String {
        parsed(&self.query).with_filter(filter).text().to_owned()
    }
}

/// Writes a qualifier, and quotes its value if necessary.
#[deprecated(note = "use `aeterna_query::Qualifier::with`")]
pub fn filter(name: &str, value: &str) -> String {
    term(name, value)
}

/// Returns a filter's canonical qualifier name and its unquoted value.
#[deprecated(note = "use `aeterna_query::tokens`")]
pub fn name_and_value(filter: &str) -> Option<(String, String)> {
    use Qualifier::{Language, Organisation, Repository, Revision, Symbol};
    let (name, value) = filter.split_once(':')?;
    let name = match Qualifier::named(name) {
        Some(known @ (Repository | Organisation | Language | Revision | Symbol)) => {
            known.name().to_owned()
        }
        _ => name.to_ascii_lowercase(),
    };
    let Some(quoted) = value.strip_prefix('"') else { return Some((name, value.to_owned())) };
    let quoted = quoted.strip_suffix('"').unwrap_or(quoted);
    Some((name, quoted.replace("\\\"", "\"").replace("\\\\", "\\")))
}

/// Alternative filters that apply to the whole query: `lang:Go`, or `(lang:Go OR lang:C)`.
#[deprecated(note = "use `aeterna_query::Choice`")]
pub struct Choice<'q> {
    query: &'q str,
    /// Position in [`Query::choices`].
    index: usize,
    pub terms: Vec<&'q str>,
}

impl Choice<'_> {
    /// Returns the query with these filters replaced by `terms`, which may be empty.
    pub fn replaced(&self, terms: &[&str]) -> String {
        let query = parsed(self.query);
        let replaced = query.choices().get(self.index).map(|choice| choice.replaced(terms));
        replaced.as_ref().unwrap_or(&query).text().to_owned()
    }

    pub fn without(&self, term: &str) -> String {
        let others: Vec<&str> = self.terms.iter().copied().filter(|one| *one != term).collect();
        self.replaced(&others)
    }
}

/// Returns the removable filters that apply to the whole query.
#[deprecated(note = "use `aeterna_query::Query::choices`")]
pub fn filters(query: &str) -> Vec<Filter> {
    let query = parsed(query);
    let mut filters = Vec::new();
    for choice in query.choices() {
        for term in &choice.terms {
            let without = choice.without(term).text().to_owned();
            filters.push(Filter { text: (*term).to_owned(), without });
        }
    }
    filters
}

/// Returns the query without a setting such as `case:yes`; `None` if the query lacks the setting.
#[deprecated(note = "use `aeterna_query::Query::without`")]
pub fn without(query: &str, setting: &str) -> Option<String> {
    let setting = tokens(setting).into_iter().next()?;
    Some(parsed(query).without(setting.qualifier?, &setting.value)?.text().to_owned())
}

/// Returns the words of a query that are not filters.
#[deprecated(note = "use `aeterna_query::Query::words`")]
pub fn terms(query: &str) -> Vec<&str> {
    let copy = parsed(query);
    copy.words().into_iter().filter_map(|word| slice_of(query, &copy, word)).collect()
}

/// Returns the filters of a query that name repositories or their owners, as a query.
#[deprecated(note = "use `aeterna_query::Query::repository_scope`")]
pub fn scope(query: &str) -> String {
    parsed(query).repository_scope()
}

#[deprecated(note = "use `Counting::for_query`")]
pub fn counting(query: &str) -> Counting {
    Counting::for_query(&parsed(query))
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
}
