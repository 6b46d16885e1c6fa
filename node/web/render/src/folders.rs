//! The filters of the folder facet, which descends one level at a time.

use aeterna_query::{Qualifier, Query};

use super::chosen::{qualified, selections};

/// Writes the filter for the files below a folder.
pub fn filter(folder: &str) -> String {
    let mut filter = format!("{}:^", Qualifier::Path.name());
    for character in folder.chars() {
        match character {
            _ if character.is_alphanumeric() || "/-_".contains(character) => filter.push(character),
            '.' | '+' => filter.extend(['\\', character]),
            // Spaces, quotes and parentheses would end the filter.
            _ => filter.push_str(&format!("\\x{{{:x}}}", u32::from(character))),
        }
    }
    filter
}

/// Adds a folder filter to a query, replacing any filter for a parent folder.
pub fn within(narrowed: &Query, filter: &str) -> Query {
    let folder = |term: &str| {
        let (qualifier, value) = qualified(term)?;
        (qualifier == Qualifier::Path && value.starts_with('^') && value.ends_with('/'))
            .then_some(value)
    };
    let inner = folder(filter).unwrap_or_default();
    let is_above = |terms: &[&str]| match terms {
        [term] => folder(term).is_some_and(|outer| inner.starts_with(&outer)),
        _ => false,
    };
    match selections(narrowed).into_iter().find(|choice| is_above(&choice.terms)) {
        Some(above) => above.replaced(&[filter]),
        None => narrowed.with_filter(filter),
    }
}
