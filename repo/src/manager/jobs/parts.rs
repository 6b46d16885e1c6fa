//! Splits repositories that are too large for one shard into parts.
//!
//! The first part is in the repository's own shard. Its job determines the number of parts, and records the indexed
//! commits together with jobs for the other parts, called *further parts*. Each further part is a repository in another
//! shard, with its own mirror and jobs, and indexes its share of the files at the same commits.

use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::sync::Arc;

use aeterna_index::{Part, RepositoryId};
use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::ManagerError;
use crate::catalog::{Catalog, JobKind, PartLayout, Record};
use crate::config::ManagerConfig;
use crate::git::{GitError, Mirror, ObjectDb, SelectedRevision, Trees};
use crate::manager::model::types::{PartPlacer, revisions_of};
use crate::manager::state::handle::RepoManager;
use crate::manager::state::inner::Inner;
use crate::repository::{Repository, Revision, State};

const MAX_PARTS: u32 = 64;
/// Assumed maximum compression ratio of a mirror. Contents are not measured if the mirror's size times this ratio fits
/// into one part.
const MAX_COMPRESSION_RATIO: u64 = 64;
/// File in a mirror that caches the last measurement, because walking all trees again takes longer than indexing a
/// typical change.
const MEASUREMENT_FILE: &str = "measured";

#[derive(Clone, Debug)]
pub(crate) enum IndexTarget {
    /// The whole repository or its first part, at the current commits of its branches.
    Whole { parts: u32 },
    /// A further part, at the commits that the first part has indexed.
    Further { part: Part, revisions: Vec<Revision> },
}

impl IndexTarget {
    /// Returns `None` for a part whose repository was removed.
    pub(crate) async fn of(
        catalog: &Catalog,
        record: &Record,
    ) -> Result<Option<Self>, ManagerError> {
        let Some(part) = record.repository.part else { return Ok(Some(Self::Whole { parts: 1 })) };
        if part.number == 0 {
            return Ok(Some(Self::Whole { parts: part.of }));
        }
        let whole = catalog.record(part.whole).await?.filter(|whole| !whole.removed);
        Ok(whole.map(|whole| Self::Further { part, revisions: whole.repository.revisions }))
    }

    /// Returns the revisions that a further part must index; `None` for the first part, which selects them from its
    /// mirror.
    pub(crate) fn selected(&self) -> Option<Vec<SelectedRevision>> {
        let Self::Further { revisions, .. } = self else { return None };
        let selected = revisions.iter().filter_map(|revision| {
            let target = ObjectId::from_hex(revision.commit.as_bytes()).ok()?;
            Some(SelectedRevision { name: revision.name.clone(), target })
        });
        Some(selected.collect())
    }

    /// Returns the part to index; `None` if there is only one. `needed` is the number of parts that
    /// the files need. The number of parts never decreases.
    pub(crate) fn part(&self, id: RepositoryId, needed: u32) -> Option<Part> {
        match self {
            Self::Whole { parts } => {
                let of = needed.max(*parts);
                (of > 1).then_some(Part { whole: id, number: 0, of })
            }
            Self::Further { part, .. } => Some(*part),
        }
    }

    pub(crate) fn grows_to(&self, part: Option<Part>) -> Option<u32> {
        match (self, part) {
            (Self::Whole { parts }, Some(part)) if part.of > *parts => Some(part.of),
            _ => None,
        }
    }

    /// Fails if a further part did not index one of its revisions because its mirror lacks the commit.
    pub(crate) fn check(&self, indexed: &BTreeMap<String, String>) -> Result<(), ManagerError> {
        let Self::Further { part, revisions } = self else { return Ok(()) };
        if revisions_of(revisions) == *indexed {
            Ok(())
        } else {
            Err(ManagerError::PartBehind { part: part.number + 1, of: part.of })
        }
    }
}

/// Upper bound for the total size of the distinct contents of some commits.
#[derive(Serialize, Deserialize)]
struct Measurement {
    commits: BTreeMap<String, String>,
    bytes: u64,
}

pub(crate) fn count_needed(
    config: &ManagerConfig,
    mirror: &Mirror,
    objects: &ObjectDb,
    selected: &[SelectedRevision],
    parts: u32,
    stop: &dyn Fn() -> bool,
) -> Result<u32, GitError> {
    let Some(cluster) = &config.cluster else { return Ok(1) };
    let limit = cluster.part_bytes.max(1);
    if mirror.size().saturating_mul(MAX_COMPRESSION_RATIO) <= limit {
        return Ok(1);
    }
    let most = MAX_PARTS.min(cluster.shards);
    let parts_of =
        |bytes: u64| u32::try_from(bytes.div_ceil(limit)).unwrap_or(u32::MAX).clamp(1, most);
    let mut reader = objects.reader();
    let mut tree_reader = objects.reader();
    let mut trees = Trees::new(&mut tree_reader, config.git.max_files, stop);
    let largest = config.index.max_file_bytes;
    let mut size = |id: &ObjectId| reader.header(id).map_or(0, |(_, size)| size.min(largest));
    let path = mirror.path().join(MEASUREMENT_FILE);
    let known = fs::read(&path).ok().and_then(|text| serde_json::from_slice(&text).ok());
    let grown = known.and_then(|known| add_growth(&known, &mut trees, selected, &mut size));
    let bytes = match grown.filter(|bytes| parts_of(*bytes) <= parts) {
        Some(bytes) => bytes,
        None => contents(&mut trees, selected)?.iter().map(size).sum(),
    };
    let commit = |revision: &SelectedRevision| (revision.name.clone(), revision.target.to_string());
    let measured = Measurement { commits: selected.iter().map(commit).collect(), bytes };
    // A failed write only makes the next job measure everything again.
    let _ = serde_json::to_vec(&measured).map(|text| fs::write(path, text));
    Ok(parts_of(bytes))
}

/// Adds the size of new contents to the last measurement. Returns `None` if everything has to be
/// measured again.
fn add_growth(
    known: &Measurement,
    trees: &mut Trees<'_, '_>,
    selected: &[SelectedRevision],
    size: &mut impl FnMut(&ObjectId) -> u64,
) -> Option<u64> {
    let mut bytes = known.bytes;
    // The contents of any measured commit are counted, so a new revision can be compared with any of them.
    let mut neighbour = known.commits.values().next_back();
    for revision in selected {
        neighbour = known.commits.get(&revision.name).or(neighbour);
        let before = ObjectId::from_hex(neighbour?.as_bytes()).ok()?;
        if before != revision.target {
            let before = trees.peel(before).ok()??;
            let now = trees.peel(revision.target).ok()??;
            let added = trees.diff(&before, &now).ok()??.added;
            let ids =
                added.iter().filter_map(|file| ObjectId::try_from(file.content.as_bytes()).ok());
            bytes += ids.map(|id| size(&id)).sum::<u64>();
        }
    }
    Some(bytes)
}

/// Returns the distinct contents of some revisions. Indexing reports unreadable objects, so they
/// are skipped here.
fn contents(
    trees: &mut Trees<'_, '_>,
    selected: &[SelectedRevision],
) -> Result<HashSet<ObjectId>, GitError> {
    let readable = |result: Result<_, GitError>| match result {
        Err(GitError::Object { .. }) => Ok(None),
        result => result.map(Some),
    };
    let mut folders = HashSet::new();
    let mut contents = HashSet::new();
    let mut left = Vec::new();
    for revision in selected {
        if let Some(Some(commit)) = readable(trees.peel(revision.target))? {
            left.extend(readable(trees.tree_of(&commit).map(Some))?.flatten());
        }
        while let Some(folder) = left.pop() {
            if !folders.insert(folder) {
                continue;
            }
            let children = match trees.children(&folder) {
                Err(GitError::Object { .. }) => continue,
                children => children?,
            };
            for (_, kind, id) in children {
                match kind {
                    EntryKind::Tree => left.push(id),
                    EntryKind::Blob | EntryKind::BlobExecutable => drop(contents.insert(id)),
                    EntryKind::Link | EntryKind::Commit => {}
                }
            }
        }
    }
    Ok(contents)
}

impl Inner {
    /// Returns the parts to record for a repository, with ids for missing ones.
    pub(crate) fn parts_of(
        &self,
        record: &Record,
        part: Option<Part>,
        kind: JobKind,
        indexed: &BTreeMap<String, String>,
    ) -> Option<PartLayout> {
        let part = part.filter(|part| part.number == 0)?;
        let own = self.index.number_of(record.repository.id);
        let known: BTreeMap<u32, &Repository> =
            record.others.iter().filter_map(|other| Some((other.part?.number, other))).collect();
        let is_done = |other: &&Repository| {
            kind == JobKind::Sync
                && other.part.is_some_and(|its| its.of == part.of)
                && other.state == State::Ready
                && revisions_of(&other.revisions) == *indexed
        };
        let done = record.others.iter().filter(is_done).map(|other| other.id).collect();
        let missing: Vec<u32> = (1..part.of).filter(|number| !known.contains_key(number)).collect();
        let taken: HashSet<u32> =
            record.others.iter().map(|other| self.index.number_of(other.id)).chain([own]).collect();
        let shards = self.shards_for_parts(own, &taken, missing.len());
        let ids = || std::iter::repeat_with(|| RepositoryId(Uuid::now_v7()));
        let new = missing.into_iter().zip(shards).filter_map(|(number, shard)| {
            let id = ids().find(|id| self.index.number_of(*id) == shard)?;
            Some((number, id, shard))
        });
        Some(PartLayout { of: part.of, new: new.collect(), done, kind })
    }

    /// Chooses shards that hold no part of the repository yet, preferring shards on other nodes.
    fn shards_for_parts(&self, own: u32, taken: &HashSet<u32>, count: usize) -> Vec<u32> {
        let Some(cluster) = &self.cluster else { return Vec::new() };
        let all = cluster.config.shards;
        let apart = self.place_parts.get().map(|place| place(own, count + taken.len()));
        let anywhere = (1..all).map(|step| (own + step) % all);
        let mut seen = taken.clone();
        let shards = apart.into_iter().flatten().chain(anywhere);
        shards.filter(|shard| *shard < all && seen.insert(*shard)).take(count).collect()
    }
}

impl RepoManager {
    /// Sets the function that chooses shards for further parts. By default, the shards after the
    /// repository's own are used. Only the first call has an effect.
    pub fn place_parts_with(&self, place: Arc<PartPlacer>) {
        let _ = self.inner.place_parts.set(place);
    }
}
