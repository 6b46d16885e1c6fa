//! The index of a shard's commits: a second shard, in a folder of the first.
//!
//! Its live sets have the commits that each revision reaches. It has its own manifest, so its updates do not affect
//! searches of code. All documents of a commit are in one segment.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aeterna_query::past::range_ends;
use roaring::RoaringBitmap;
use serde::{Deserialize, Serialize};

use super::commit_order::depths;
use super::commit_reach::Reach;
use super::commit_views::CommitViews;
use super::folder::Replaced;
use super::forks::{Additions, NewSegments, SHARING_TRIES};
use super::gate::UntilClosed;
use super::live::Live;
use super::manifest::{Manifest, RepositoryState, RevisionState, sync_folder};
use super::past::{Allowance, Refusal, Wanted};
use super::sharing::Sharing;
use super::{Maintenance, Shard, Snapshot, now_ms};
use crate::IndexError;
use crate::allocator::release_memory_of;
use crate::attributes::PathAttributes;
use crate::commit::{CommitKey, NewCommit, file_path};
use crate::document::{
    FileEntry, FileKind, OmitReason, RepositoryId, RepositoryInfo, RevisionName,
};
use crate::options::{NoProgress, ShardOptions};
use crate::segment::Segment;
use crate::segment::build::{BlobLocation, Builder, NewDocument, StoredFacts};
use crate::segment::source::{Groups, Source};
use crate::segment::tables::Layout;
use crate::sort::SharedSort;

/// Segments with this much content are not merged. So the result of a merge always fits into one segment.
pub(super) const MERGE_LIMIT: u64 = 32 << 20;

pub(super) struct CommitIndex {
    pub(super) shard: Shard,
    pub(super) views: CommitViews,
}

impl CommitIndex {
    pub(super) fn open(
        of: &Path,
        number: u32,
        options: &ShardOptions,
        replaced: Option<&Replaced<'_>>,
    ) -> Result<Self, IndexError> {
        let threads = options.threads;
        let nice = options.nice;
        let options = ShardOptions { threads, nice, ..ShardOptions::default() };
        let folder = of.join(Shard::COMMITS_FOLDER);
        let mut shard = Shard::open_folder(&folder, number, options.clone(), None, replaced)?;
        if Self::has_older_format(&shard.snapshot()) {
            tracing::info!(shard = number, "rebuilding an index of commits in an older format");
            fs::remove_dir_all(&folder).map_err(IndexError::io("cannot remove", &folder))?;
            shard = Shard::open_folder(&folder, number, options, None, None)?;
        }
        Ok(Self::from_shard(shard))
    }

    pub(super) fn from_shard(shard: Shard) -> Self {
        Self { shard, views: CommitViews::default() }
    }

    pub(super) fn has_older_format(snapshot: &Snapshot) -> bool {
        snapshot.segments.iter().any(|loaded| loaded.segment.meta.layout != Layout::History)
    }
}

/// Reason why older commits are not indexed, with the time of the newest of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryCut {
    /// The limit on commits was reached.
    Limit(i64),
    /// The mirror lacks a parent of a commit, as in a shallow clone.
    Missing(i64),
}

/// How much of a repository's history is indexed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// Number of indexed commits.
    pub commits: u64,
    /// The limit that applied when the commits were listed.
    pub limit: u64,
    /// Time of the newest commit that is still to be read.
    pub unread: Option<i64>,
    /// Number of commits that are still to be read; 0 if an earlier version listed them.
    #[serde(default)]
    pub unread_commits: u64,
    /// Where the history ends, if older commits exist.
    pub cut: Option<HistoryCut>,
    /// Whether all indexed commits were read by the rules of this version. The others must be read again.
    #[serde(default)]
    pub is_current: bool,
}

/// A commit in the graph of a [`CommitUpdate`].
#[derive(Clone, Debug)]
pub struct CommitNode {
    /// Identifies the commit in the index.
    pub key: CommitKey,
    /// Indexes of its parents in the graph; other parents are left out.
    pub parents: Vec<u32>,
}

/// A change of the indexed history of one repository.
#[derive(Clone, Debug)]
pub struct CommitUpdate {
    /// The repository whose history changes.
    pub repository: RepositoryInfo,
    /// Every revision, with its commit in hex and that commit's index in `graph`, if it is there.
    pub tips: BTreeMap<RevisionName, (String, Option<u32>)>,
    /// The commits that the revisions reach. Those that are neither indexed nor in `commits` count as unread.
    pub graph: Vec<CommitNode>,
    /// Whether each revision keeps its indexed commits in addition to those in `graph`.
    pub keep: bool,
    /// Commits of the graph that are not indexed yet, or that replace those of an earlier version.
    pub commits: Vec<NewCommit>,
    /// Maximum number of commits that applied when the graph was listed.
    pub limit: u64,
    /// Where the graph ends, if older commits exist.
    pub cut: Option<HistoryCut>,
}

/// A change of a file whose lines are not indexed, because they exceed a limit or cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OmittedChange {
    /// Sort key, which [`Shard::omitted_changes`] accepts as `after`.
    pub position: Vec<u8>,
    /// Id of the commit in hex.
    pub commit: String,
    /// Path of the file. An empty path stands for the files that could not be listed.
    pub path: Vec<u8>,
    /// Reason for the omission.
    pub reason: OmitReason,
}

/// A stored commit.
pub(super) struct Place {
    segment: u64,
    documents: Range<u32>,
    pub(super) depth: u8,
    pub(super) is_current: bool,
}

type Bases = BTreeMap<RevisionName, RevisionName>;
pub(super) type Places = HashMap<CommitKey, Place>;

/// The indexed commits of a repository at one moment.
pub struct StoredCommits {
    id: RepositoryId,
    snapshot: Arc<Snapshot>,
    places: Places,
}

impl StoredCommits {
    /// Returns whether any revision has the commit, and it need not be read again.
    pub fn has(&self, key: &CommitKey) -> bool {
        self.places.get(key).is_some_and(|place| place.is_current)
    }

    /// Returns whether this revision has the commit.
    pub fn holds(&self, revision: &str, key: &CommitKey) -> bool {
        let holds = |Place { segment, documents, .. }: &Place| {
            let set = self.snapshot.segment(*segment)?.live.of(self.id)?.get(revision)?;
            Some(set.contains(documents.start))
        };
        self.places.get(key).and_then(holds).unwrap_or(false)
    }
}

impl Shard {
    /// Returns `false` for the inner shard that holds the commits.
    pub(super) fn is_of_code(&self) -> bool {
        self.commits.is_some()
    }

    pub(super) fn commit_shard(&self) -> &Self {
        self.commits.as_ref().map_or(self, |commits| &commits.shard)
    }

    /// Returns the revisions whose history is indexed, with their commits, and the coverage. `None` if no history is
    /// indexed, or a segment of it was damaged.
    pub fn coverage(&self, id: RepositoryId) -> Option<(BTreeMap<RevisionName, String>, Coverage)> {
        let shard = self.commit_shard();
        let coverage = shard.snapshot().manifest.repositories.get(&id)?.coverage?;
        Some((shard.revisions(id)?, coverage))
    }

    /// Lists the indexed commits of a repository.
    ///
    /// # Errors
    /// When the index cannot be read.
    pub fn stored_commits(&self, id: RepositoryId) -> Result<StoredCommits, IndexError> {
        let snapshot = self.commit_shard().snapshot();
        let places = stored_places(&snapshot, id).inspect_err(|error| self.report(error))?;
        Ok(StoredCommits { id, snapshot, places })
    }

    /// Lists the changes of a repository whose lines are not indexed, newest first, starting after a position. Binary
    /// files have no lines, and are not listed.
    ///
    /// # Errors
    /// When the index cannot be read.
    pub fn omitted_changes(
        &self,
        id: RepositoryId,
        after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Vec<OmittedChange>, IndexError> {
        let snapshot = self.commit_view();
        let mut changes = Vec::new();
        for loaded in snapshot.segments.iter().filter(|loaded| loaded.live.of(id).is_some()) {
            let view = loaded.segment.view()?;
            let of_repository = view.documents_in(id);
            let omitted = view.omitted().iter();
            for (reason, documents) in omitted.filter(|(reason, _)| reason.may_hide_text()) {
                for document in documents.iter().filter(|one| of_repository.contains(one)) {
                    let position = view.path(document);
                    if loaded.alive.contains(document)
                        && after.is_none_or(|after| position > after)
                        && let Some(path) = file_path(position)
                        && let Some(commit) = view.commits().of(document)
                    {
                        changes.push(OmittedChange {
                            position: position.to_vec(),
                            commit: commit.id(&view)?.to_string(),
                            path: path.to_vec(),
                            reason: *reason,
                        });
                    }
                }
            }
        }
        changes.order_by(|a, b| a.position.cmp(&b.position));
        changes.truncate(limit);
        Ok(changes)
    }

    /// Applies an update of the history atomically, and returns the new coverage. Updates of one repository must not
    /// run concurrently.
    ///
    /// # Errors
    /// [`IndexError::Closed`], or the error of a failed step. An update that fails changes nothing.
    pub fn apply_commits(&self, update: &CommitUpdate) -> Result<Coverage, IndexError> {
        let coverages = self.apply_commit_batch(
            std::slice::from_ref(update),
            &BTreeMap::new(),
            Sharing::default(),
        )?;
        Ok(coverages.first().copied().unwrap_or_default())
    }

    /// Like [`Shard::apply_commits`], for updates of distinct repositories, which get one segment and one manifest.
    /// `sharing` selects the repositories that may share contents. Returns the coverages in the order of the updates.
    ///
    /// `bases` maps new revisions of a repository to others, whose commits before the update they also get. The graph
    /// can leave these out.
    ///
    /// # Errors
    /// As [`Shard::apply_commits`]. No update is applied then.
    pub fn apply_commit_batch(
        &self,
        updates: &[CommitUpdate],
        bases: &BTreeMap<RepositoryId, BTreeMap<RevisionName, RevisionName>>,
        sharing: Sharing,
    ) -> Result<Vec<Coverage>, IndexError> {
        if updates.is_empty() {
            return Ok(Vec::new());
        }
        let groups = self.groups.get(sharing, &self.snapshot());
        let shard = self.commit_shard();
        let _writing = shard.writing()?;
        if !shard.folder.exists() {
            fs::create_dir(&shard.folder)
                .map_err(IndexError::io("cannot create", &shard.folder))?;
            sync_folder(&self.folder)?;
        }
        let mut tries = 0;
        loop {
            let may_extend = tries < SHARING_TRIES;
            let new = shard.build_commits(updates, &groups, may_extend)?;
            let coverages = shard.commit_commits(updates, bases, &new);
            if let Err(error) = &coverages {
                shard.discard_unnamed(new.paths().map(|(_, path)| path));
                shard.report(error);
            }
            release_memory_of(new.built.iter().map(|built| built.content_bytes).sum());
            if !may_extend || !matches!(coverages, Err(IndexError::Retry)) {
                return coverages;
            }
            tries += 1;
        }
    }

    /// Removes the history of a repository. Unknown repositories are no error.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn remove_commits(&self, id: RepositoryId) -> Result<(), IndexError> {
        let Some(commits) = &self.commits else { return Ok(()) };
        commits.views.forget_tips(id);
        commits.shard.remove_repository(id)
    }

    /// Like [`Shard::maintain`], for the history: removes the commits of removed repositories, and merges segments.
    ///
    /// # Errors
    /// As [`Shard::maintain`].
    pub fn maintain_commits(
        &self,
        sharing: Sharing,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<Maintenance, IndexError> {
        let Some(commits) = &self.commits else { return Ok(Maintenance::Idle) };
        commits.views.expire();
        // Damage was logged when it was found, and `coverage` shows it.
        commits.shard.take_damage();
        let stored = commits.shard.snapshot();
        let code = self.snapshot();
        for id in stored.infos.keys().filter(|id| !code.infos.contains_key(id)) {
            self.remove_commits(*id)?;
        }
        // The groups come from the code index, as only its metadata shows that a repository has become private.
        commits.shard.maintain_groups(&self.groups.get(sharing, &code), &BTreeSet::new(), cancelled)
    }

    /// The number of indexed commits, and the size of their segments.
    pub fn commit_totals(&self) -> (u64, u64) {
        let manifest = &self.commit_shard().snapshot().manifest;
        let covered = manifest.repositories.values().filter_map(|state| state.coverage);
        let bytes = manifest.segments.iter().map(|entry| entry.bytes).sum();
        (covered.map(|coverage| coverage.commits).sum(), bytes)
    }

    fn build_commits(
        &self,
        updates: &[CommitUpdate],
        groups: &Groups,
        may_extend: bool,
    ) -> Result<NewSegments<'_>, IndexError> {
        let mut documents = Vec::new();
        let mut texts = Vec::new();
        for update in updates {
            let stored = stored_places(&self.snapshot(), update.repository.id);
            let depths = depths(update, &stored.inspect_err(|error| self.report(error))?);
            let depth = |commit: &NewCommit| depths.get(&commit.key()).copied().unwrap_or(0);
            let mut all: Vec<_> =
                update.commits.iter().flat_map(|one| one.documents(depth(one))).collect();
            // The changes of one file share lines, so as neighbours they compress well and have few distinct trigrams.
            all.order_by(|a, b| file_path(&a.path).cmp(&file_path(&b.path)));
            for one in all {
                let place = BlobLocation { segment: 0, blob: texts.len() as u32 };
                texts.push(one.text);
                documents.push(NewDocument {
                    repository: update.repository.id,
                    entry: FileEntry {
                        path: one.path,
                        content: one.id,
                        kind: FileKind::File,
                        attributes: PathAttributes::default(),
                    },
                    known: Some(StoredFacts { place, ..one.facts }),
                });
            }
        }
        let builder = Builder {
            folder: &self.folder,
            options: &self.options,
            source: Source::Memory(&texts, groups),
            progress: &UntilClosed { gate: &self.gate, progress: &NoProgress },
            repository: "a history",
            next_id: &self.next_id,
            own_contents: true,
            layout: Layout::History,
            is_hurried: false,
        };
        let repositories = updates.iter().map(|update| update.repository.id).collect();
        let groups = if may_extend { groups } else { &Groups::new() };
        self.write_segments(&builder, Additions { documents, repositories, groups })
    }

    fn commit_commits(
        &self,
        updates: &[CommitUpdate],
        bases: &BTreeMap<RepositoryId, Bases>,
        new: &NewSegments<'_>,
    ) -> Result<Vec<Coverage>, IndexError> {
        let open = |(id, path): (u64, PathBuf)| Ok((id, Segment::open(&path)?));
        let segments = new.paths().map(open).collect::<Result<Vec<_>, IndexError>>()?;
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let mut manifest = snapshot.manifest.clone();
        let mut lives = BTreeMap::new();
        let mut coverages = Vec::new();
        for update in updates {
            let id = update.repository.id;
            let mut places = stored_places(&snapshot, id)?;
            for (number, segment) in &segments {
                add_places(&mut places, *number, segment, id, |_| true)?;
            }
            update_live_sets(&mut lives, &snapshot, update, bases.get(&id), &places);
            coverages.push(record_update(&mut manifest, update, &places, &lives));
        }
        lives.retain(|id, live| snapshot.segment(*id).is_none_or(|loaded| *loaded.live != *live));
        let written = self.add_segments(&mut manifest, new, lives);
        self.commit_or_discard(manifest, written).map(|()| coverages)
    }
}

/// Sets the revisions and the coverage of an update's repository, and returns the coverage.
fn record_update(
    manifest: &mut Manifest,
    update: &CommitUpdate,
    places: &Places,
    lives: &BTreeMap<u64, Live>,
) -> Coverage {
    let id = update.repository.id;
    let before = if update.keep { manifest.repositories.get(&id) } else { None };
    let coverage = coverage_of(update, places, lives, before.and_then(|state| state.coverage));
    let revision = |(name, (commit, _)): (&RevisionName, &(String, _))| {
        (name.clone(), RevisionState { commit: commit.clone(), indexed_at: now_ms() })
    };
    let state = RepositoryState {
        revisions: update.tips.iter().map(revision).collect(),
        damaged: before.is_some_and(|state| state.damaged),
        coverage: Some(coverage),
        ..RepositoryState::new(&update.repository)
    };
    manifest.repositories.insert(id, state);
    manifest.lost.remove(&id);
    coverage
}

/// Returns the documents of the indexed commits that each wanted commit reaches, by segment and name.
pub(super) fn reached_documents<'a>(
    snapshot: &Snapshot,
    wanted: &'a Wanted,
    allowance: &Allowance,
) -> Result<BTreeMap<(u64, &'a str), RoaringBitmap>, Refusal> {
    let places = stored_places(snapshot, wanted.repository.id);
    let places = places.map_err(|error| allowance.failure(&error))?;
    let mut sets: BTreeMap<_, RoaringBitmap> = BTreeMap::new();
    let Some(oldest) = places.keys().map(CommitKey::seconds).min() else { return Ok(sets) };
    let ancestors = |commit: &str| {
        let keys = wanted.source.ancestors(commit, oldest, &|| allowance.is_late());
        keys.map_err(|why| allowance.refusal(|| why))
    };
    for (name, commit) in &wanted.commits {
        let (reached, left_out) = match range_ends(commit) {
            Some([start, end]) => (ancestors(end)?, ancestors(start)?),
            None => (ancestors(commit)?, Vec::new()),
        };
        for Place { segment, documents, .. } in reached.iter().filter_map(|key| places.get(key)) {
            sets.entry((*segment, name.as_str())).or_default().insert_range(documents.clone());
        }
        for Place { segment, documents, .. } in left_out.iter().filter_map(|key| places.get(key)) {
            sets.entry((*segment, name.as_str())).or_default().remove_range(documents.clone());
        }
    }
    Ok(sets)
}

fn stored_places(snapshot: &Snapshot, id: RepositoryId) -> Result<Places, IndexError> {
    let mut places = Places::new();
    for loaded in snapshot.segments.iter().filter(|loaded| loaded.live.of(id).is_some()) {
        let is_alive = |document| loaded.alive.contains(document);
        add_places(&mut places, loaded.entry.id, &loaded.segment, id, is_alive)?;
    }
    Ok(places)
}

fn add_places(
    places: &mut Places,
    number: u64,
    segment: &Segment,
    id: RepositoryId,
    is_alive: impl Fn(u32) -> bool,
) -> Result<(), IndexError> {
    let view = segment.view()?;
    for commit in view.commits().within(view.documents_in(id)) {
        let message = commit.documents.start;
        if let Some(key) = CommitKey::of_path(view.path(message))
            && is_alive(message)
        {
            let depth = commit.depth(&view);
            let is_current = commit.is_current(&view);
            let documents = commit.documents.clone();
            places.insert(key, Place { segment: number, documents, depth, is_current });
        }
    }
    Ok(())
}

/// Applies an update to `lives`, which gets all segments that have or had commits of its repository.
fn update_live_sets(
    lives: &mut BTreeMap<u64, Live>,
    snapshot: &Snapshot,
    update: &CommitUpdate,
    bases: Option<&Bases>,
    places: &Places,
) {
    let id = update.repository.id;
    for loaded in &snapshot.segments {
        let Some(revisions) = loaded.live.of(id) else { continue };
        let live = lives.entry(loaded.entry.id).or_insert_with(|| (*loaded.live).clone());
        for name in revisions.keys().filter(|name| !update.keep || !update.tips.contains_key(*name))
        {
            live.set(id, name, RoaringBitmap::new());
        }
        for (name, base) in bases.into_iter().flatten() {
            live.set(id, name, revisions.get(base).cloned().unwrap_or_default());
        }
    }
    let stored = |node: &CommitNode| {
        places.get(&node.key).map(|place| (place.segment, place.documents.clone()))
    };
    let tips = update.tips.values().filter_map(|(_, tip)| *tip);
    let reach = Reach::new(&update.graph, &Vec::from_iter(update.graph.iter().map(stored)), tips);
    for (name, (_, tip)) in &update.tips {
        for (segment, mut set) in tip.and_then(|tip| reach.of(tip)).cloned().unwrap_or_default() {
            let live: &mut Live = lives.entry(segment).or_default();
            if let Some(kept) = live.of(id).and_then(|revisions| revisions.get(name)) {
                set |= kept;
            }
            live.set(id, name, set);
        }
    }
}

fn coverage_of(
    update: &CommitUpdate,
    places: &Places,
    lives: &BTreeMap<u64, Live>,
    kept: Option<Coverage>,
) -> Coverage {
    let alive = |(segment, live): (&u64, &Live)| {
        let sets = live.of(update.repository.id).into_iter().flat_map(BTreeMap::values);
        (*segment, sets.fold(RoaringBitmap::new(), |all, set| all | set))
    };
    let alive: HashMap<u64, RoaringBitmap> = lives.iter().map(alive).collect();
    let is_alive = |Place { segment, documents, .. }: &&Place| {
        alive.get(segment).is_some_and(|set| set.contains(documents.start))
    };
    let unread = update.graph.iter().map(|node| node.key).filter(|key| !places.contains_key(key));
    let unread_commits = unread.clone().count() as u64;
    let unread = unread.map(|key| i64::from(key.seconds())).max();
    let kept = kept.unwrap_or_default();
    Coverage {
        commits: places.values().filter(is_alive).count() as u64,
        limit: update.limit,
        unread: unread.max(kept.unread),
        unread_commits: unread_commits + kept.unread_commits,
        cut: update.cut.or(kept.cut),
        is_current: places.values().filter(is_alive).all(|place| place.is_current),
    }
}
