//! The filters of a query that a visitor can remove or replace with a click.

use aeterna_query::{Choice, PatternType, Qualifier, Query, tokens};

/// A filter as it is written, with the query that remains when it is removed.
pub struct Removable<'q> {
    pub text: &'q str,
    pub without: Query,
}

/// Returns the filters that apply to the whole query.
pub fn removable(query: &Query) -> Vec<Removable<'_>> {
    let mut all = Vec::new();
    for choice in query.choices() {
        let removable = |&text| Removable { text, without: choice.without(text) };
        all.extend(choice.terms.iter().map(removable));
    }
    all
}

/// Returns the filters to which a facet can add alternatives.
pub(crate) fn selections(query: &Query) -> Vec<Choice<'_>> {
    // In a phrase, parentheses would be searched as text.
    if query.mode().pattern_type == PatternType::Phrase {
        return Vec::new();
    }
    query.choices().into_iter().filter(|choice| !choice.is_negated()).collect()
}

/// Returns the qualifier and the unquoted value of a filter that is not negated.
pub fn qualified(filter: &str) -> Option<(Qualifier, String)> {
    let first = tokens(filter).into_iter().next()?;
    Some((first.qualifier?, first.value))
}
