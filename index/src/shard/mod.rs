//! A shard: segments under one manifest.
//!
//! A file is written and synced before a manifest names it, the manifest is replaced atomically, and files that no
//! manifest names are removed when the shard is opened. So a crash at any point leaves the shard in the state of its
//! last commit, and no file stays behind.

mod apply;
mod commit_views;
mod commits;
mod contents;
mod count;
mod damage;
mod export;
mod gate;
mod history;
mod live;
mod maintain;
pub(crate) mod manifest;
mod merge;
mod own_contents;
pub(crate) mod past;
mod scratch;
mod set;
mod sharing;
pub(crate) mod snapshot;

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::{Mutex, RwLock};
use roaring::RoaringBitmap;
use uuid::Uuid;

use self::apply::Changes;
pub(crate) use self::commit_views::Gap;
use self::commits::CommitIndex;
pub use self::commits::{
    CommitNode, CommitUpdate, Coverage, HistoryCut, OmittedChange, StoredCommits,
};
pub use self::contents::{OmittedContent, OmittedFile, ShardStats};
pub use self::damage::Damage;
pub use self::export::{Exported, ExportedFile};
use self::gate::{Gate, UntilClosed, Writing};
pub use self::history::{Changed, History, HistoryGaps, HistoryUpdate, LastChange};
use self::live::Live;
pub use self::maintain::Maintenance;
pub use self::manifest::MANIFEST as MANIFEST_FILE;
use self::manifest::{Manifest, RepositoryState, RevisionState, SegmentEntry, sync_folder};
pub use self::past::{CommitSource, RevisionSource};
pub use self::scratch::Scratch;
pub use self::set::ShardSet;
pub(crate) use self::set::shard_number;
pub use self::sharing::Sharing;
pub use self::snapshot::Snapshot;
use crate::IndexError;
use crate::document::{
    ContentSource, ForgeTexts, RepositoryId, RepositoryInfo, RepositoryUpdate, RevisionChange,
};
use crate::options::{ProgressSink, ShardOptions, release_memory_of};
use crate::segment::build::{Builder, Built, NewDocument};
use crate::segment::file::discard;
use crate::segment::source::Source;
use crate::segment::tables::Layout;

/// How many times an update is prepared if merges interfere with it.
const APPLY_TRIES: u32 = 5;
/// Number of past states that are kept for cursors.
const PAST_SNAPSHOTS: usize = 8;
const PAST_AGE: Duration = Duration::from_secs(120);

/// Counts of an applied update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// Documents that were added.
    pub documents_added: u64,
    /// Documents that a revision no longer holds.
    pub documents_removed: u64,
    /// Contents that were read and stored.
    pub contents: u64,
    /// Total size of these contents.
    pub bytes: u64,
    /// Number of these contents that were omitted.
    pub omitted: u64,
}

/// A part of the index in a separate folder.
pub struct Shard {
    number: u32,
    folder: PathBuf,
    options: ShardOptions,
    next_id: AtomicU64,
    current: RwLock<Arc<Snapshot>>,
    past: Mutex<VecDeque<(Instant, Arc<Snapshot>)>>,
    /// Held while a manifest is prepared and written.
    commit: Mutex<()>,
    /// Held while symbols are extracted or segments are merged.
    maintenance: Mutex<()>,
    /// Repositories that are being updated.
    busy: Mutex<HashSet<RepositoryId>>,
    /// Passed by everything that writes in the folder.
    gate: Gate,
    damage: Mutex<Vec<Damage>>,
    /// `None` for the shard that is the index of another's commits.
    commits: Option<Box<CommitIndex>>,
}

fn now_ms() -> u64 {
    SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .map_or(0, |since| since.as_millis() as u64)
}

impl Shard {
    /// Opens the shard in a folder, which is created if it does not exist. Only one process may use a folder: the
    /// caller holds a lock, as [`ShardSet`] does. `number` identifies the shard.
    ///
    /// # Errors
    /// When the folder cannot be read or written.
    pub fn open(folder: &Path, number: u32, options: ShardOptions) -> Result<Self, IndexError> {
        fs::create_dir_all(folder).map_err(IndexError::io("cannot create", folder))?;
        let commits = CommitIndex::open(folder, number, &options)?;
        Self::open_folder(folder, number, options, Some(Box::new(commits)))
    }

    fn open_folder(
        folder: &Path,
        number: u32,
        options: ShardOptions,
        commits: Option<Box<CommitIndex>>,
    ) -> Result<Self, IndexError> {
        let (manifest, lost) = match Manifest::read(folder) {
            Ok(manifest) => (manifest, None),
            Err(error @ IndexError::Damaged { .. }) => {
                let (manifest, damage) = damage::without_manifest(folder, &error)?;
                (manifest, Some(damage))
            }
            Err(error) => return Err(error),
        };
        if folder.exists() {
            remove_unnamed(folder, &manifest)?;
        }
        let next_id = manifest.next_id;
        let (snapshot, broken) = Snapshot::open(folder, manifest, None)?;
        let shard = Self {
            number,
            folder: folder.to_owned(),
            options,
            next_id: AtomicU64::new(next_id),
            current: RwLock::new(Arc::new(snapshot)),
            past: Mutex::default(),
            commit: Mutex::default(),
            maintenance: Mutex::default(),
            busy: Mutex::default(),
            gate: Gate::default(),
            damage: Mutex::new(lost.into_iter().collect()),
            commits,
        };
        if !broken.is_empty() {
            shard.set_aside(&broken)?;
        }
        Ok(shard)
    }

    /// The shard's number in the index.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Number of the latest commit; 0 before the first.
    pub fn generation(&self) -> u64 {
        self.snapshot().generation()
    }

    /// Cancels running writes and waits until they have ended. Afterwards only reads work; everything else fails with
    /// [`IndexError::Closed`].
    pub(crate) fn close(&self) {
        self.gate.close();
        self.commit_shard().gate.close();
    }

    /// Must be held while writing in the folder.
    fn writing(&self) -> Result<Writing<'_>, IndexError> {
        self.gate.enter().ok_or_else(|| self.closed())
    }

    fn closed(&self) -> IndexError {
        IndexError::Closed { shard: self.number }
    }

    /// Replaces `Cancelled` by `Closed` if closing the shard was the reason.
    fn ended<T>(&self, result: Result<T, IndexError>) -> Result<T, IndexError> {
        match result {
            Err(IndexError::Cancelled) if self.gate.is_closed() => Err(self.closed()),
            result => result,
        }
    }

    /// The current state.
    pub fn snapshot(&self) -> Arc<Snapshot> {
        Arc::clone(&self.current.read())
    }

    /// Returns the snapshot with this [`Snapshot::state`], if it is current or still kept for cursors.
    pub(crate) fn snapshot_in(&self, state: u64) -> Option<Arc<Snapshot>> {
        let current = self.snapshot();
        if current.state() == state {
            return Some(current);
        }
        self.past
            .lock()
            .iter()
            .find(|(since, snapshot)| snapshot.state() == state && since.elapsed() < PAST_AGE)
            .map(|(_, snapshot)| Arc::clone(snapshot))
    }

    /// Applies an update atomically. When this returns, the update is durable and its text is searchable.
    /// [`Shard::maintain`] adds the symbols later.
    ///
    /// # Errors
    /// [`IndexError::StaleBase`] when the update starts from another commit than the indexed one;
    /// [`IndexError::Cancelled`]; [`IndexError::Closed`]; or the error of a failed step. An update that fails changes
    /// nothing.
    pub fn apply(
        &self,
        update: &RepositoryUpdate,
        source: &dyn ContentSource,
        progress: &dyn ProgressSink,
    ) -> Result<Applied, IndexError> {
        self.apply_described(update, None, source, progress)
    }

    /// Like [`Shard::apply`], with new topics and a new description; `None` keeps the current ones.
    ///
    /// # Errors
    /// As [`Shard::apply`].
    pub fn apply_described(
        &self,
        update: &RepositoryUpdate,
        texts: Option<&ForgeTexts>,
        source: &dyn ContentSource,
        progress: &dyn ProgressSink,
    ) -> Result<Applied, IndexError> {
        let _writing = self.writing()?;
        let _turn = self.turn(update.repository.id)?;
        let progress = UntilClosed { gate: &self.gate, progress };
        let mut tries = 0;
        loop {
            let built = self.ended(self.build_missing(update, source, &progress))?;
            let applied = self.commit_update(update, texts, &built);
            if applied.is_err() {
                self.discard_unnamed(built.iter().map(|(built, _)| built.path.clone()));
            }
            release_memory_of(built.iter().map(|(built, _)| built.content_bytes).sum());
            tries += 1;
            if !matches!(applied, Err(IndexError::Retry)) || tries == APPLY_TRIES {
                return applied;
            }
        }
    }

    /// Waits for other updates of the repository: each must start from the result of the previous one.
    fn turn(&self, id: RepositoryId) -> Result<Turn<'_>, IndexError> {
        while !self.gate.is_closed() {
            if self.busy.lock().insert(id) {
                return Ok(Turn { shard: self, id });
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        Err(self.closed())
    }

    /// Builds segments of the files that no segment has. Other commits do not wait for this.
    fn build_missing(
        &self,
        update: &RepositoryUpdate,
        source: &dyn ContentSource,
        progress: &dyn ProgressSink,
    ) -> Result<Vec<BuiltFor>, IndexError> {
        let snapshot = self.snapshot();
        check_bases(&snapshot.manifest, update)?;
        let limit = self.options.content_limit();
        let changes = Changes::plan(&snapshot, update.repository.id, &update.revisions, limit)?;
        let mut revisions = Vec::with_capacity(changes.missing.len());
        let mut documents = Vec::with_capacity(changes.missing.len());
        for (entry, wanted_by) in changes.missing {
            documents.push(NewDocument { repository: update.repository.id, entry, known: None });
            revisions.push(wanted_by);
        }
        fail::fail_point!("apply-before-build");
        let builder = Builder {
            folder: &self.folder,
            options: &self.options,
            source: Source::Repository(source),
            progress,
            repository: &update.repository.name,
            next_id: &self.next_id,
            own_contents: true,
            layout: Layout::Code,
        };
        let built = builder.build(&documents)?;
        fail::fail_point!("apply-after-build");
        Ok(built
            .into_iter()
            .map(|built| {
                let wanted =
                    built.order.iter().map(|number| revisions[*number as usize].clone()).collect();
                (built, wanted)
            })
            .collect())
    }

    fn commit_update(
        &self,
        update: &RepositoryUpdate,
        texts: Option<&ForgeTexts>,
        built: &[BuiltFor],
    ) -> Result<Applied, IndexError> {
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        check_bases(&snapshot.manifest, update)?;
        let id = update.repository.id;
        let limit = self.options.content_limit();
        let changes = Changes::plan(&snapshot, id, &update.revisions, limit)?;
        let built_count: usize = built.iter().map(|(_, wanted)| wanted.len()).sum();
        if built_count < changes.missing.len() {
            // A merge has dropped deleted documents that this update would have restored. The next try builds them.
            return Err(IndexError::Retry);
        }
        let mut applied = Applied { documents_removed: changes.removed, ..Applied::default() };
        let mut manifest = snapshot.manifest.clone();
        update_revisions(&mut manifest, update, texts);
        let written = self
            .write_live(&mut manifest, changes.live)
            .and_then(|()| self.add_built(&mut manifest, id, built, &mut applied));
        self.commit_or_discard(manifest, written)?;
        Ok(applied)
    }

    fn add_built(
        &self,
        manifest: &mut Manifest,
        id: RepositoryId,
        built: &[BuiltFor],
        applied: &mut Applied,
    ) -> Result<(), IndexError> {
        for (built, wanted) in built {
            let mut sets: HashMap<&str, RoaringBitmap> = HashMap::new();
            for (document, revisions) in wanted.iter().enumerate() {
                for name in revisions {
                    sets.entry(name).or_default().insert(document as u32);
                }
            }
            let mut live = Live::default();
            sets.into_iter().for_each(|(name, set)| live.set(id, name, set));
            manifest.segments.push(self.entry_of(built, &live)?);
            applied.documents_added += wanted.len() as u64;
            applied.contents += built.contents;
            applied.bytes += built.content_bytes;
            applied.omitted += built.omitted;
        }
        Ok(())
    }

    /// Writes the live set of a built segment and returns the segment's entry for the manifest.
    fn entry_of(&self, built: &Built, live: &Live) -> Result<SegmentEntry, IndexError> {
        let entry = SegmentEntry::of(built, self.next_id.fetch_add(1, Ordering::Relaxed));
        live.write(&self.folder.join(entry.live_file()))?;
        Ok(entry)
    }

    fn write_live(
        &self,
        manifest: &mut Manifest,
        changed: BTreeMap<u64, Live>,
    ) -> Result<(), IndexError> {
        for (segment, live) in changed {
            if live.iter().next().is_none() {
                manifest.segments.retain(|entry| entry.id != segment);
                continue;
            }
            let Some(entry) = manifest.segments.iter_mut().find(|entry| entry.id == segment) else {
                continue;
            };
            entry.live = self.next_id.fetch_add(1, Ordering::Relaxed);
            live.write(&self.folder.join(entry.live_file()))?;
        }
        Ok(())
    }

    /// Commits a manifest if its files were written. On failure, removes the files that were made for it. The caller
    /// holds the commit lock.
    fn commit_or_discard(
        &self,
        manifest: Manifest,
        written: Result<(), IndexError>,
    ) -> Result<(), IndexError> {
        let files: Vec<String> = manifest.files().collect();
        let committed = written.and_then(|()| self.commit_manifest(manifest));
        if committed.is_err() {
            self.discard_unnamed(files.iter().map(|name| self.folder.join(name)));
        }
        committed
    }

    /// Removes those of the files that the current manifest does not name.
    fn discard_unnamed(&self, files: impl Iterator<Item = PathBuf>) {
        let named = self.snapshot().manifest.names();
        let is_named = |path: &PathBuf| {
            path.file_name().is_some_and(|name| named.contains(&*name.to_string_lossy()))
        };
        files.filter(|path| !is_named(path)).for_each(|path| discard(&path));
    }

    /// Commits a manifest and removes files that it no longer names. The caller holds the commit lock.
    fn commit_manifest(&self, mut manifest: Manifest) -> Result<(), IndexError> {
        if self.gate.is_closed() {
            return Err(self.closed());
        }
        manifest.generation += 1;
        manifest.stamp = Uuid::new_v4().as_u64_pair().0;
        manifest.next_id = self.next_id.load(Ordering::Relaxed);
        let before = self.snapshot();
        // Opened before the commit, so that an unreadable state is never committed.
        let (snapshot, broken) = Snapshot::open(&self.folder, manifest, Some(&before))?;
        if let Some(broken) = broken.into_iter().next() {
            return Err(broken.error);
        }
        fail::fail_point!("commit-before-manifest");
        snapshot.manifest.write(&self.folder)?;
        fail::fail_point!("commit-after-manifest");
        let snapshot = Arc::new(snapshot);
        *self.current.write() = Arc::clone(&snapshot);
        self.keep_past(Arc::clone(&before));
        // Until the folder is synced, a crash can bring back the old manifest, which needs its files.
        sync_folder(&self.folder)?;
        self.discard_unnamed(before.manifest.files().map(|name| self.folder.join(name)));
        Ok(())
    }

    fn keep_past(&self, snapshot: Arc<Snapshot>) {
        let mut past = self.past.lock();
        past.push_back((Instant::now(), snapshot));
        while past.len() > PAST_SNAPSHOTS
            || past.front().is_some_and(|(since, _)| since.elapsed() > PAST_AGE)
        {
            past.pop_front();
        }
    }

    /// Takes over the past states of the shard that this one replaces, so that its cursors stay valid.
    fn remember(&self, before: &Self) {
        let earlier = before.past.lock().clone();
        let mut past = self.past.lock();
        *past = earlier;
        drop(past);
        self.keep_past(before.snapshot());
    }

    /// Removes a repository from the index. Unknown repositories are no error.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn remove_repository(&self, id: RepositoryId) -> Result<(), IndexError> {
        let _writing = self.writing()?;
        let _turn = self.turn(id)?;
        self.remove_commits(id)?;
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let mut manifest = snapshot.manifest.clone();
        let is_lost = manifest.lost.remove(&id);
        if manifest.repositories.remove(&id).is_none() && !is_lost {
            return Ok(());
        }
        let mut changed = BTreeMap::new();
        for loaded in &snapshot.segments {
            let mut live = (*loaded.live).clone();
            if live.remove(id) {
                changed.insert(loaded.entry.id, live);
            }
        }
        let written = self.write_live(&mut manifest, changed);
        self.commit_or_discard(manifest, written)
    }

    /// Updates the facts about a repository. Unknown repositories are no error.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn set_repository(&self, info: RepositoryInfo) -> Result<(), IndexError> {
        self.describe(info, None)
    }

    /// Like [`Shard::set_repository`], with new topics and a new description; `None` keeps the current ones.
    ///
    /// # Errors
    /// As [`Shard::set_repository`].
    pub fn describe(
        &self,
        info: RepositoryInfo,
        texts: Option<ForgeTexts>,
    ) -> Result<(), IndexError> {
        let _writing = self.writing()?;
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let is_new = |state: &RepositoryState| {
            state.info != info || texts.as_ref().is_some_and(|texts| state.texts != *texts)
        };
        if !snapshot.manifest.repositories.get(&info.id).is_some_and(is_new) {
            return Ok(());
        }
        let mut manifest = snapshot.manifest.clone();
        if let Some(state) = manifest.repositories.get_mut(&info.id) {
            state.info = info;
            state.texts = texts.unwrap_or_else(|| std::mem::take(&mut state.texts));
        }
        self.commit_manifest(manifest)
    }
}

/// A built segment with the revisions that hold each of its documents.
type BuiltFor = (Built, Vec<Vec<String>>);

/// Exclusive right to update a repository, which ends on drop.
struct Turn<'a> {
    shard: &'a Shard,
    id: RepositoryId,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.shard.busy.lock().remove(&self.id);
    }
}

fn check_bases(manifest: &Manifest, update: &RepositoryUpdate) -> Result<(), IndexError> {
    let state = manifest.repositories.get(&update.repository.id);
    for change in &update.revisions {
        let RevisionChange::Update { name, from, .. } = change else { continue };
        let held = state
            .filter(|state| !state.damaged)
            .and_then(|state| state.revisions.get(name))
            .map(|revision| revision.commit.clone());
        if held.as_ref() != Some(from) {
            return Err(IndexError::StaleBase {
                repository: update.repository.name.clone(),
                revision: name.clone(),
                from: from.clone(),
                held,
            });
        }
    }
    Ok(())
}

fn update_revisions(
    manifest: &mut Manifest,
    update: &RepositoryUpdate,
    texts: Option<&ForgeTexts>,
) {
    let state =
        manifest.repositories.entry(update.repository.id).or_insert_with(|| RepositoryState {
            info: update.repository.clone(),
            texts: ForgeTexts::default(),
            revisions: BTreeMap::new(),
            damaged: false,
            own_contents: true,
            history: None,
            coverage: None,
        });
    state.info = update.repository.clone();
    state.texts = texts.unwrap_or(&state.texts).clone();
    manifest.lost.remove(&update.repository.id);
    let mut replaced = HashSet::new();
    for change in &update.revisions {
        match change {
            RevisionChange::Replace { name, commit, .. }
            | RevisionChange::Update { name, commit, .. } => {
                let revision = RevisionState { commit: commit.clone(), indexed_at: now_ms() };
                state.revisions.insert(name.clone(), revision);
                if matches!(change, RevisionChange::Replace { .. }) {
                    replaced.insert(name.as_str());
                }
            }
            RevisionChange::Remove { name } => {
                state.revisions.remove(name);
            }
        }
    }
    if state.revisions.keys().all(|name| replaced.contains(name.as_str())) {
        state.damaged = false;
    }
}

/// Removes files that the manifest does not name, which a crash can leave.
fn remove_unnamed(folder: &Path, manifest: &Manifest) -> Result<(), IndexError> {
    let named = manifest.names();
    let entries = fs::read_dir(folder).map_err(IndexError::io("cannot list", folder))?;
    for entry in entries {
        let entry = entry.map_err(IndexError::io("cannot list", folder))?;
        let name = entry.file_name();
        let is_file = entry.file_type().is_ok_and(|kind| kind.is_file());
        if is_file && !named.contains(&*name.to_string_lossy()) {
            fs::remove_file(entry.path()).map_err(IndexError::io("cannot remove", entry.path()))?;
        }
    }
    Ok(())
}
