//! Separates pasted text from the filters that were typed around it. Logs are full of words such as `user:ann`, which
//! are qualifiers only by accident.

use std::ops::Range;

use super::parse::{parse_once, words};
use super::qualifiers::Qualifier;
use super::query::Query;
use super::question::split;

/// Qualifiers that are filters even in the middle of a log's line.
const ALWAYS_FILTERS: [&str; 6] = ["repo", "org", "set", "context", "lang", "language"];

enum Role {
    Text,
    Filter,
    InvalidFilter,
}

impl Query {
    /// Returns the text with its line breaks, and a query of the filters alone. In the middle of text that `is_log`,
    /// only repositories and languages are filters. Returns `None` if such a filter is mistyped.
    pub fn text_and_filters(&self, is_log: bool) -> Option<(String, Self)> {
        let input = self.text();
        let mut places = Vec::new();
        for run in runs_of_qualifiers(input) {
            let (before, after) = (&input[..run.start], &input[run.end..]);
            if before.matches('"').count() % 2 == 1 && after.contains('"') {
                continue;
            }
            let is_typed = !is_log || before.trim().is_empty() || after.trim().is_empty();
            if matches!(self.role_of(&input[run.clone()], is_typed), Role::Filter) {
                places.push(run);
                continue;
            }
            for (start, word) in words(&input[run.clone()]) {
                match self.role_of(word, is_typed) {
                    Role::Filter => places.push(run.start + start..run.start + start + word.len()),
                    Role::InvalidFilter if is_typed => return None,
                    Role::InvalidFilter | Role::Text => {}
                }
            }
        }
        let (mut text, mut filters, mut at) = (String::new(), Vec::new(), 0);
        for place in places {
            text.push_str(input[at..place.start].trim_end_matches(' '));
            at = place.end;
            filters.push(&input[place]);
        }
        text.push_str(&input[at..]);
        Some((text.trim().to_owned(), self.for_text(&filters.join(" "))))
    }

    fn role_of(&self, terms: &str, is_typed: bool) -> Role {
        let first = terms.trim_start_matches("NOT ").trim_start_matches(['(', '-']);
        let name = first.split_once(':').map_or("", |(name, _)| name);
        let is_always = ALWAYS_FILTERS.iter().any(|known| known.eq_ignore_ascii_case(name));
        // `C:\src` and `File:x` are not typed.
        let is_qualifier = name.starts_with(char::is_lowercase) && Qualifier::named(name).is_some();
        if !(is_always || is_typed && is_qualifier) {
            return Role::Text;
        }
        match parse_once(terms, &self.parse_options()) {
            Ok(tree) if !tree.is_literal() => Role::Filter,
            _ if is_always => Role::InvalidFilter,
            _ => Role::Text,
        }
    }
}

/// Returns the places of the qualifiers that a question would have. Neighbours and their operators share a place.
fn runs_of_qualifiers(input: &str) -> Vec<Range<usize>> {
    let others = split(input).words.into_iter().map(|word| {
        let start = word.as_ptr().addr() - input.as_ptr().addr();
        (start, start + word.len())
    });
    let (mut runs, mut at) = (Vec::new(), 0);
    for (start, end) in others.chain([(input.len(), input.len())]) {
        let between = input[at..start].trim_start();
        if !between.is_empty() {
            let first = start - between.len();
            runs.push(first..first + between.trim_end().len());
        }
        at = end;
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::RustAndGo;

    #[test]
    fn only_typed_qualifiers_are_filters() {
        let of = |input: &str, is_log| {
            let found = Query::new(input, &RustAndGo).text_and_filters(is_log);
            found.map(|(text, filters)| format!("{text}|{filters}")).unwrap_or_default()
        };
        for (input, is_log, expected) in [
            ("repo:a no\n  space -path:b", true, "no\n  space|repo:a -path:b"),
            ("(lang:go OR lang:rust) no space", true, "no space|(lang:go OR lang:rust)"),
            ("no lang:go space", true, "no space|lang:go"),
            ("denied user:ann again", true, "denied user:ann again|"),
            ("denied user:ann again", false, "denied again|user:ann"),
            ("bad type:mismatch lang:go", true, "bad type:mismatch|lang:go"),
            ("msg=\"no repo:a here\"", true, "msg=\"no repo:a here\"|"),
            (r"at Run() in C:\a.cs", true, r"at Run() in C:\a.cs|"),
            ("no space lang:goo", true, ""),
        ] {
            assert_eq!(of(input, is_log), expected, "{input}");
        }
    }
}
