//! Inspects and changes the query of a command.
//!
//! The server may be of another release, so only it rejects a query: one that is invalid here is sent as typed.

use aeterna_index::search::Intent;
use aeterna_node_control::Needs;
use aeterna_query::tree::{Count, ResultType, Select};
use aeterna_query::{About, AnyLanguage, Qualifier, Query};

/// Accepts every language, since the server may know more of them.
pub(crate) fn typed_query(text: impl Into<String>) -> Query {
    Query::new(text, &AnyLanguage)
}

/// Combines a saved query with more terms; results must match both.
pub(crate) fn narrowed(saved: Query, more: &Query) -> Query {
    if more.text().is_empty() {
        return saved;
    }
    saved.restricted_to(more.restricted_to("").text().trim())
}

pub(crate) fn count(query: &Query) -> Option<Count> {
    query.options()?.count
}

/// Limits the search to the smaller of `--limit` and the query's `count:`. Returns the limit and a query with that
/// count, because the server prefers `count:` to the page size.
pub(crate) fn limited(query: Query, limit: Option<u64>) -> (Query, Option<u64>) {
    match (count(&query), limit) {
        (Some(Count::Limit(count)), Some(limit)) if count as u64 <= limit => {
            (query, Some(count as u64))
        }
        (Some(_), Some(most)) => (query.with_option(Qualifier::Count, &most.to_string()), limit),
        _ => (query, limit),
    }
}

/// Returns whether the query asks for all results, so that every page must be fetched.
pub(crate) fn wants_all(query: &Query, limit: Option<u64>) -> bool {
    limit.is_none() && count(query) == Some(Count::All)
}

/// Returns what must be indexed for complete results of a query, and of the corrections that the server may run in
/// its place.
pub(crate) fn index_needs(query: &Query) -> Needs {
    let mut all = Vec::from_iter(query.interpretations().queries.into_iter().map(typed_query));
    all.push(query.clone());
    Needs { symbols: all.iter().any(needs_symbols), history: all.iter().any(needs_history) }
}

fn needs_symbols(query: &Query) -> bool {
    let lists_symbols = query.options().is_some_and(|options| {
        options.result_type == ResultType::Symbol
            || matches!(options.select, Some(Select::Symbol(_)))
    });
    lists_symbols || query.has(Qualifier::Symbol) || Intent::from(query) == Intent::Question
}

fn needs_history(query: &Query) -> bool {
    let of_changes = [Qualifier::Author, Qualifier::Updated, Qualifier::Before, Qualifier::After];
    query.history_kind().is_some()
        || query.about() == About::Any
        || of_changes.into_iter().any(|qualifier| query.has(qualifier))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_qualifiers_decide_what_must_be_indexed() {
        for (text, symbols, history) in [
            ("needle", false, false),
            ("symbols \"sym:a author:b\" /type:any/", false, false),
            ("SYMBOL:a", true, false),
            ("a -sym:b", true, false),
            ("a type:symbol", true, false),
            ("a select:symbol.function", true, false),
            ("a( sym:b", true, false),
            ("patterntype:question what expires", true, false),
            ("a -author:b", false, true),
            ("a before:2020-01-01", false, true),
            ("a after:2020-01-01", false, true),
            ("a type:commit", false, true),
            ("a type:any", false, true),
        ] {
            let needs = index_needs(&typed_query(text));
            assert_eq!((needs.symbols, needs.history), (symbols, history), "{text}");
        }
    }

    #[test]
    fn the_smaller_of_limit_and_count_applies() {
        for (text, sent, limit) in [
            ("a", "a", 5),
            ("a count:3", "a count:3", 3),
            ("count:all a \"count:9\"", "count:5 a \"count:9\"", 5),
            ("a count:soon", "a count:soon", 5),
        ] {
            let (query, found) = limited(typed_query(text), Some(5));
            assert_eq!((query.text(), found), (sent, Some(limit)));
        }
    }
}
