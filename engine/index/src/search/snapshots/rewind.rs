//! Returns the repository of a [`FilePosition`] to the commits at which its earlier files were listed. Otherwise a file
//! that a push has moved would be listed twice, or not at all.

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_query::PastRevision;

use super::past::Lookup;
use super::pin::Pinned;
use crate::document::{RepositoryInfo, RevisionName};
use crate::search::compile::query::Compiled;
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::paging::position::{Commits, FilePosition, digest, searched_revisions};
use crate::search::results::response::{SearchFailure, SearchRequest};
use crate::shard::past::{PastRevisions, Refusal, Wanted};
use crate::shard::{Snapshot, shard_number};

/// The same for a hidden repository as for one that does not exist.
const REMOVED: &str = "a repository was removed or hidden from you while its files were listed, \
    so the rest of them is missing";
const COMMIT_GONE: &str = "they changed while their files were listed, and the earlier commit \
    cannot be read; the rest is of the new commit";

/// Replaces the snapshots in which the position's repository has changed. Returns the reasons why it could not. `count`
/// is the total number of shards.
pub(crate) fn rewind(
    past: &PastRevisions,
    query: &Compiled,
    request: &SearchRequest,
    after: &FilePosition,
    pinned: &mut Pinned,
    count: u32,
) -> Result<Vec<Gap>, SearchFailure> {
    let Some(whole) = after.repository() else { return Ok(Vec::new()) };
    let commits = Commits::decode(&after.commits).ok_or(SearchFailure::BadCursor)?;
    let mut lookup = Lookup::new(past, query, request);
    for (shard, snapshot) in pinned.shards.iter().zip(&mut pinned.snapshots) {
        let ids = snapshot.parts.iter().chain([&whole]).filter(|id| request.visible.contains(id));
        let found = ids.filter_map(|id| snapshot.infos.get(id)).find(|info| info.whole() == whole);
        let Some(info) = found.cloned() else {
            if shard.number() == shard_number(whole, count) {
                lookup.gaps.0.push(Gap::new(GapReason::RepositoryNotIndexed, REMOVED));
            }
            continue;
        };
        let is_same =
            |one: &Snapshot| Commits::searched_in(query, one, info.id).digest == commits.digest;
        if is_same(snapshot) {
            continue;
        }
        // An earlier state needs no mirror, but must not bring back a removed repository.
        let fits = |one: &Snapshot| is_same(one) && one.infos.keys().eq(snapshot.infos.keys());
        let rewound = match shard.recent_snapshot(fits) {
            Some(recent) => Ok(recent),
            None => from_history(&lookup, snapshot, &info, &commits),
        };
        match rewound {
            Ok(rewound) => *snapshot = rewound,
            Err(why) => lookup.gaps.refuse(query, &info, why),
        }
    }
    Ok(lookup.gaps.0)
}

fn from_history(
    Lookup { past, query, allowance, .. }: &Lookup,
    snapshot: &Snapshot,
    info: &Arc<RepositoryInfo>,
    commits: &Commits,
) -> Result<Arc<Snapshot>, Refusal> {
    let gone = || Refusal::Unreadable(COMMIT_GONE.to_owned());
    let now = searched_revisions(query, snapshot, info.id);
    let unchanged = now.iter().filter(|(_, one)| Some(one.indexed_at) <= commits.unlisted);
    let unchanged = unchanged.map(|(name, revision)| (*name, &revision.commit));
    let before: BTreeMap<&RevisionName, &String> = unchanged.chain(&commits.listed).collect();
    let source = past.source.get().filter(|source| source.is_enabled()).ok_or_else(gone)?;
    let state = snapshot.manifest.repositories.get(&info.id).ok_or_else(gone)?;
    // Last changes are known only for the indexed commits.
    if query.asks_for_changes()
        || digest(before.iter().map(|(name, commit)| (*name, *commit))) != commits.digest
    {
        return Err(gone());
    }
    let failed = |error| allowance.refusal_for(error);
    let indexed = state.revisions.iter().map(|(name, one)| (name.clone(), one.commit.clone()));
    let source = source.open(info, indexed.collect()).map_err(failed)?;
    let mut moved = commits.listed.clone();
    moved.retain(|name, commit| state.revisions.get(name).is_none_or(|now| now.commit != *commit));
    for commit in moved.values() {
        // The position comes from a client. Only a commit that `rev:` could name may be read.
        let wanted = PastRevision::new(commit.clone());
        let found = source.resolve(&wanted, &|| allowance.is_late()).map_err(failed)?;
        if found.as_ref() != Some(commit) {
            return Err(gone());
        }
    }
    let added: Vec<&RevisionName> =
        now.iter().map(|(name, _)| *name).filter(|name| !before.contains_key(name)).collect();
    let wanted = Wanted { repository: Arc::clone(info), source, commits: moved };
    past.rewind(snapshot, &wanted, &added, allowance, query.asks_for_definitions())
}
