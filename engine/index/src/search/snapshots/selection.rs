//! Lists the indexed repositories that a request selects. An answer reports gaps only in these.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::document::RevisionName;
use crate::search::compile::query::Compiled;
use crate::search::gaps::unindexed::may_match;
use crate::search::results::response::Visible;
use crate::shard::Snapshot;
use crate::shard::manifest::RepositoryState;

/// A repository that the caller may see and that may have results.
#[derive(Clone, Copy)]
pub(crate) struct Selected<'a> {
    /// Index of `snapshot` in the search.
    pub(crate) place: usize,
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) state: &'a RepositoryState,
}

impl Selected<'_> {
    /// Returns the commits of the indexed revisions, without those that a search has added.
    pub(crate) fn indexed_commits(&self) -> BTreeMap<RevisionName, String> {
        let id = self.state.info.id;
        let all = self.state.revisions.iter();
        let indexed = all.filter(|(name, _)| !self.snapshot.is_past(id, name));
        indexed.map(|(name, revision)| (name.clone(), revision.commit.clone())).collect()
    }
}

/// Returns whether a repository may have results, by its name and its attributes.
pub(crate) fn selects(query: &Compiled, state: &RepositoryState) -> bool {
    may_match(query, &state.info, &state.texts)
}

/// Returns the selected repositories that pass `keep`, which is tested first.
pub(crate) fn selected<'a>(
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
