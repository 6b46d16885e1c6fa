//! Checks that multi-part repositories were searched at one commit.
//!
//! Each part is updated to a new commit separately. The results for such a repository are consistent only if all its
//! parts were searched at the same commit, and the answer reports when they were not.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3;

use crate::document::{Part, RepositoryId};
use crate::search::compile::query::Compiled;
use crate::search::results::response::{SkipReason, Skipped};
use crate::search::snapshots::selection::selects;
use crate::shard::manifest::RepositoryState;

/// A part of a repository, with the revisions that were searched.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchedPart {
    /// Id of the part, not of the whole repository.
    pub id: RepositoryId,
    /// Number of the part, and the whole that it belongs to.
    pub part: Part,
    /// Name of the repository; empty if the query excludes it. Such parts are still listed, because a node of an
    /// earlier release would report them as missing.
    pub name: String,
    /// Hash of the names and commits of all revisions.
    pub revisions: u64,
}

impl SearchedPart {
    /// Describes a repository in the index, or returns `None` if it is not a part.
    pub(crate) fn of(state: &RepositoryState, query: &Compiled) -> Option<Self> {
        let part = state.info.part?;
        let mut hash = Xxh3::new();
        for (name, revision) in &state.revisions {
            for text in [name, &revision.commit] {
                hash.update(&(text.len() as u64).to_le_bytes());
                hash.update(text.as_bytes());
            }
        }
        let name = if selects(query, state) { state.info.name.clone() } else { String::new() };
        Some(Self { id: state.info.id, part, name, revisions: hash.digest() })
    }
}

/// Reports the selected repositories of which parts are missing or were searched at different commits.
pub(crate) fn uneven(parts: &[SearchedPart]) -> Option<Skipped> {
    let mut wholes: BTreeMap<RepositoryId, Vec<&SearchedPart>> = BTreeMap::new();
    for part in parts {
        wholes.entry(part.part.whole).or_default().push(part);
    }
    let is_uneven = |parts: &Vec<&SearchedPart>| {
        let first = parts[0];
        let mut numbers: Vec<u32> = parts.iter().map(|part| part.part.number).collect();
        numbers.sort_unstable();
        !numbers.into_iter().eq(0..first.part.of)
            || parts
                .iter()
                .any(|part| (part.part.of, part.revisions) != (first.part.of, first.revisions))
    };
    let uneven = wholes.values().filter(|parts| is_uneven(parts));
    let named = uneven.filter_map(|parts| parts.iter().find(|part| !part.name.is_empty()));
    let mut items: Vec<String> = named.map(|part| part.name.clone()).collect();
    items.sort_unstable();
    items.dedup();
    (!items.is_empty()).then(|| Skipped {
        reason: SkipReason::IndexStale,
        message: "these repositories are indexed in parts, of which some are missing or of another commit"
            .to_owned(),
        items,
    })
}
