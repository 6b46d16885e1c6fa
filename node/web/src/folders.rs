//! Counts results by folder, for the folder facet, which descends one level at a time.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use aeterna_node_api::query::Narrowed;

const FILTER: &str = "path:^";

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
    let mut filter = FILTER.to_owned();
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
pub fn within(narrowed: &Narrowed, filter: &str) -> String {
    let is_above = |terms: &[&str]| match terms {
        [term] => term.starts_with(FILTER) && term.ends_with('/') && filter.starts_with(term),
        _ => false,
    };
    match narrowed.choices().into_iter().find(|choice| is_above(&choice.terms)) {
        Some(above) => above.replaced(&[filter]),
        None => narrowed.with(filter),
    }
}
