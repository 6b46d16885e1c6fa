//! Lists the indexed repositories that a request selects. An answer reports gaps only in these.

use std::sync::Arc;

use super::compile::Compiled;
use super::response::Visible;
use super::unindexed::may_match;
use crate::shard::Snapshot;
use crate::shard::manifest::RepositoryState;

/// A repository that the caller may see and that may have results.
#[derive(Clone, Copy)]
pub(super) struct Selected<'a> {
    /// Index of `snapshot` in the search.
    pub(super) place: usize,
    pub(super) snapshot: &'a Snapshot,
    pub(super) state: &'a RepositoryState,
}

/// Returns whether a repository may have results, by its name and its attributes.
pub(super) fn selects(query: &Compiled, state: &RepositoryState) -> bool {
    may_match(query, &query.expr, (&state.info, &state.texts)) != Some(false)
}

/// Returns the selected repositories that pass `keep`, which is tested first.
pub(super) fn selected<'a>(
    query: &Compiled,
    visible: &Visible,
    snapshots: &'a [Arc<Snapshot>],
    keep: impl Fn(&Selected) -> bool,
) -> Vec<Selected<'a>> {
    let all = snapshots.iter().enumerate().flat_map(|(place, snapshot)| {
        snapshot.manifest.repositories.values().map(move |state| Selected {
            place,
            snapshot,
            state,
        })
    });
    let is_selected = |Selected { state, .. }: &Selected| {
        visible.contains(&state.info.id) && selects(query, state)
    };
    all.filter(keep).filter(is_selected).collect()
}
