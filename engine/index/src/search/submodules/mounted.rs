//! Finds the documents of mounts. They are searched apart from the same documents in their own repository.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use super::{FoundSubmodule, Mount};
use crate::bits::Bits;
use crate::document::{RepositoryId, RevisionName};
use crate::search::compile::query::{Compiled, CompiledFilter};
use crate::search::gaps::cause::GapCause;
use crate::search::gaps::gap::Gap;
use crate::search::gaps::item::GapSubject;
use crate::search::results::response::SearchRequest;
use crate::search::snapshots::past::Lookup;
use crate::search::snapshots::pin::{Pinned, ShardPlaces};
use crate::shard::Snapshot;
use crate::shard::manifest::RepositoryState;
use crate::shard::past::PastRevisions;
use crate::shard::snapshot::Loaded;

/// A mount, or one part of it, in a shard of this search.
pub(crate) struct Mounted {
    pub(crate) mount: Mount,
    pub(crate) id: RepositoryId,
    /// Index of the shard in the search.
    pub(crate) place: usize,
    /// The shard's snapshot, with the pinned commits as further revisions.
    pub(crate) snapshot: Arc<Snapshot>,
    /// The revision at each pinned commit, with the parent's revisions that pin it.
    pub(crate) revisions: Vec<(RevisionName, Vec<RevisionName>)>,
    /// Follows the path in a result's key, so that a file has another key in each mount.
    pub(crate) key: Vec<u8>,
}

/// Returns the mounts in the shards of a search, and the reasons why some are missing.
pub(crate) fn open(
    mounts: &[Mount],
    past: &PastRevisions,
    query: &Compiled,
    request: &SearchRequest,
    pinned: &Pinned,
    places: &ShardPlaces,
) -> (Vec<Mounted>, Vec<Gap>) {
    let mut lookup = Lookup::new(past, query, request);
    let mut here = Vec::new();
    let mut lacking: BTreeMap<usize, BTreeMap<RepositoryId, BTreeSet<&str>>> = BTreeMap::new();
    for mount in mounts {
        for id in &mount.parts {
            let Some(place) = places.of(*id) else { continue };
            let state = pinned.snapshots[place].manifest.repositories.get(id);
            let Some(state) = state.filter(|one| !one.damaged && request.visible.contains(id))
            else {
                gap_of(GapCause::SubmoduleNotInIndex, mount).append_to(&mut lookup.gaps.0);
                continue;
            };
            for commit in mount.pins.keys().filter(|one| revision_at(state, one).is_none()) {
                lacking.entry(place).or_default().entry(*id).or_default().insert(commit);
            }
            here.push((mount, *id, place));
        }
    }
    let mut snapshots = pinned.snapshots.clone();
    let mut refused = Vec::new();
    for (place, commits) in &lacking {
        snapshots[*place] = lookup.with_commits(pinned, *place, commits, &mut refused);
    }
    let mut all = Vec::new();
    for (mount, id, place) in here {
        let snapshot = Arc::clone(&snapshots[place]);
        let mut revisions = Vec::new();
        let state = snapshot.manifest.repositories.get(&id);
        for (commit, pinning) in &mount.pins {
            let name = state.and_then(|state| revision_at(state, commit));
            revisions.extend(name.map(|name| (name.clone(), pinning.clone())));
        }
        if revisions.len() < mount.pins.len() && !refused.contains(&id) {
            gap_of(GapCause::SubmodulePinMissing, mount).append_to(&mut lookup.gaps.0);
        }
        let key = format!("\0{}", mount.name()).into_bytes();
        all.push(Mounted { mount: mount.clone(), id, place, snapshot, revisions, key });
    }
    (all, lookup.gaps.0)
}

fn gap_of(cause: GapCause, mount: &Mount) -> Gap {
    let submodule = GapSubject::file(&mount.parent.info.name, mount.folder.trim_end_matches('/'));
    cause.gap().with_subjects([submodule])
}

fn revision_at<'a>(state: &'a RepositoryState, commit: &str) -> Option<&'a RevisionName> {
    state.revisions.iter().find(|(_, one)| one.commit == commit).map(|(name, _)| name)
}

/// Hashes the documents of the mounts and their segments, on which the order of results depends.
pub(crate) fn hash(all: &[Mounted]) -> u64 {
    let mut hash = Xxh3::new();
    for one in all {
        hash.update(&one.key);
        hash.update(format!("{:?}", one.revisions).as_bytes());
        for Loaded { entry, .. } in one.segments() {
            hash.update([entry.id, entry.bytes].map(u64::to_le_bytes).as_flattened());
        }
    }
    hash.digest()
}

impl Mounted {
    pub(crate) fn has_revision(&self, name: &str) -> bool {
        self.revisions.iter().any(|(own, _)| own == name)
    }

    pub(crate) fn segments(&self) -> impl Iterator<Item = &Loaded> {
        self.snapshot.segments.iter().filter(|loaded| {
            loaded
                .live
                .of(self.id)
                .is_some_and(|all| all.keys().any(|name| self.has_revision(name)))
        })
    }

    /// Returns the documents that the kept revisions of the parent include.
    pub(crate) fn documents(&self, loaded: &Loaded, keep: &dyn Fn(&str) -> bool) -> Bits {
        let mut set = Bits::none(loaded.segment.meta.documents);
        for (name, pinning) in &self.revisions {
            if let Some(live) = loaded.live.of(self.id).and_then(|all| all.get(name))
                && pinning.iter().any(|revision| keep(revision))
            {
                set.insert_all(live);
            }
        }
        set
    }

    /// Applies a filter on repositories or revisions to the parent. Returns `None` for a filter on files.
    pub(crate) fn passing(&self, loaded: &Loaded, filter: &CompiledFilter) -> Option<Bits> {
        let passes = |revision: &str| self.mount.parent.passes(filter, Some(revision));
        passes("").map(|_| self.documents(loaded, &|revision| passes(revision) == Some(true)))
    }

    /// Returns whether a revision of the parent that passes a filter pins one of the submodule.
    pub(crate) fn is_pinned_by(&self, filter: &CompiledFilter, revision: &str) -> bool {
        let own = self.revisions.iter().filter(|(name, _)| name == revision);
        let mut pinning = own.flat_map(|(_, pinning)| pinning);
        pinning.any(|name| self.mount.parent.passes(filter, Some(name)) == Some(true))
    }

    /// Returns a file's path from the parent's root.
    pub(crate) fn whole_path(&self, path: &[u8]) -> Vec<u8> {
        [self.mount.folder.as_bytes(), path].concat()
    }

    /// Converts ranges of a whole path to those of the path in the submodule.
    pub(crate) fn own_ranges(&self, ranges: &[(u32, u32)]) -> Vec<(u32, u32)> {
        let before = self.mount.folder.len() as u32;
        let inside = ranges.iter().filter(|(_, end)| *end > before);
        inside.map(|(start, end)| (start.saturating_sub(before), end - before)).collect()
    }

    pub(crate) fn found(&self) -> Box<FoundSubmodule> {
        let path = self.mount.folder.trim_end_matches('/').to_owned();
        Box::new(FoundSubmodule { repository: self.mount.parent.info.name.clone(), path })
    }
}
