//! Counts results by folder, for the folder facet, which descends one level at a time.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use aeterna_query::{Qualifier, Query};

use super::chosen::{qualified, selections};

/// Counts paths by the subfolders of their deepest common folder, most frequent first. Each returned folder ends with
/// `/`.
pub fn count<'a>(paths: &[&'a str]) -> Vec<(&'a str, u64)> {
    let Some(first) = paths.first() else { return Vec::new() };
    let ends = first.rmatch_indices('/').map(|(at, _)| at + 1);
    let mut common = ends.filter(|end| paths.iter().all(|path| path.starts_with(&first[..*end])));
    let common = common.next().unwrap_or(0);
    let mut counts = BTreeMap::new();
    for path in paths {
        if let Some(slash) = path[common..].find('/') {
            *counts.entry(&path[..=common + slash]).or_default() += 1;
        }
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts
}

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
