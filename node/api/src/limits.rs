//! Limits of the lists in requests. Fields name them in `deserialize_with`, so a list that is too long is refused
//! while it is read, on every route.
//!
//! Lists that the command line or the catalog can also supply are limited where they are used: branches, excluded
//! paths, policy documents, and the members and shares of sets.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// Maximum number of roles, groups, scopes, topics or nodes in one list.
pub const MAX_NAMES: usize = 5_000;
/// Maximum number of globs in one list. Each is compiled, which takes about 9 KB.
pub(crate) const MAX_GLOBS: usize = 2_000;
/// Maximum size of all globs in one list, and number of their `*` and `?`. A compiled glob grows with both.
pub(crate) const MAX_GLOB_BYTES: usize = 128 << 10;
pub(crate) const MAX_WILDCARDS: usize = 4_000;
/// Maximum number of repository ids in one list.
pub const MAX_IDS: usize = 500_000;

/// A list of at most `MAX` entries.
struct Limited<T, const MAX: usize>(Vec<T>);

impl<'de, T: Deserialize<'de>, const MAX: usize> Deserialize<'de> for Limited<T, MAX> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Self(Vec::new()))
    }
}

impl<'de, T: Deserialize<'de>, const MAX: usize> Visitor<'de> for Limited<T, MAX> {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        while let Some(entry) = list.next_element()? {
            if self.0.len() == MAX {
                return Err(exceeded(MAX, "entries"));
            }
            self.0.push(entry);
        }
        Ok(self)
    }
}

fn exceeded<E: Error>(limit: usize, unit: &str) -> E {
    E::custom(format_args!("shorten the list, which has more than {limit} {unit}"))
}

/// Reads at most [`MAX_NAMES`] names.
pub(crate) fn names<'de, D: Deserializer<'de>, C: FromIterator<String>>(
    deserializer: D,
) -> Result<C, D::Error> {
    Ok(Limited::<String, MAX_NAMES>::deserialize(deserializer)?.0.into_iter().collect())
}

/// Reads null, or at most [`MAX_NAMES`] names.
pub fn optional_set<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<BTreeSet<String>>, D::Error> {
    Ok(optional_names(deserializer)?.map(BTreeSet::from_iter))
}

pub(crate) fn optional_names<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<String>>, D::Error> {
    optional::<D, String, MAX_NAMES>(deserializer)
}

/// Reads null, or at most [`MAX_IDS`] ids.
pub fn optional_ids<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<u64>>, D::Error> {
    optional::<D, u64, MAX_IDS>(deserializer)
}

pub(crate) fn optional_globs<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<String>>, D::Error> {
    let globs = optional::<D, String, MAX_GLOBS>(deserializer)?;
    let bytes = || globs.iter().flatten().flat_map(|glob| glob.bytes());
    if bytes().count() > MAX_GLOB_BYTES {
        return Err(exceeded(MAX_GLOB_BYTES, "bytes"));
    }
    if bytes().filter(|byte| matches!(byte, b'*' | b'?')).count() > MAX_WILDCARDS {
        return Err(exceeded(MAX_WILDCARDS, "wildcards"));
    }
    Ok(globs)
}

fn optional<'de, D: Deserializer<'de>, T: Deserialize<'de>, const MAX: usize>(
    deserializer: D,
) -> Result<Option<Vec<T>>, D::Error> {
    Ok(Option::<Limited<T, MAX>>::deserialize(deserializer)?.map(|list| list.0))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::connections::{ConnectionFilter, FilterChange};

    fn change(filter: Value) -> Result<FilterChange, String> {
        serde_json::from_value(filter).map_err(|error| error.to_string())
    }

    #[test]
    fn a_list_may_reach_its_limit() {
        for (field, limit) in
            [("include", MAX_GLOBS), ("exclude", MAX_GLOBS), ("topics", MAX_NAMES)]
        {
            let read = change(json!({ field: vec!["acme/*-api-*"; limit] })).unwrap();
            assert_eq!(read.include.or(read.exclude).or(read.topics).unwrap().len(), limit);
            let error = change(json!({ field: vec!["a"; limit + 1] })).unwrap_err();
            assert!(error.contains(&format!("more than {limit} entries")), "{error}");
            assert_eq!(change(json!({ field: null })).unwrap(), FilterChange::default());
        }
    }

    #[test]
    fn a_few_globs_cannot_cost_more_than_many() {
        for (glob, unit) in
            [("a".repeat(MAX_GLOB_BYTES), "bytes"), ("?".repeat(MAX_WILDCARDS), "wildcards")]
        {
            change(json!({"include": [glob]})).unwrap();
            let error = change(json!({"include": [glob, "*"]})).unwrap_err();
            assert!(error.contains(unit), "{error}");
        }
    }

    #[test]
    fn a_stored_filter_is_read_whole() {
        let stored = json!({"include": vec!["a"; MAX_GLOBS + 1]});
        let filter: ConnectionFilter = serde_json::from_value(stored).unwrap();
        assert_eq!(filter.include.len(), MAX_GLOBS + 1);
    }
}
