//! Adds revisions that are not indexed to a copy of a snapshot.
//!
//! Such a revision shares its unchanged files with the indexed ones. The others go into temporary segments, which are
//! cached for the repository and reused for its other commits. Their files are unlinked as soon as they are mapped, so
//! they are never uploaded and do not outlive the process. In the history, such a revision holds the indexed commits
//! that it reaches.

mod source;
mod versions;

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use roaring::RoaringBitmap;
use uuid::Uuid;

pub use self::source::{CommitSource, RevisionSource, SourceError};
pub(crate) use self::versions::{Facts, FileFilter};
use self::versions::{Filtering, Sets, Verdicts, Version};
use super::apply::Locator;
use super::commits::reached_documents;
use super::manifest::{RevisionState, SegmentEntry};
use super::snapshot::{Loaded, Snapshot};
use super::{now_ms, shard_number};
use crate::IndexError;
use crate::document::{FileEntry, RepositoryId, RepositoryInfo, RevisionName};
use crate::options::{ProgressSink, ShardOptions};
use crate::search::Cancel;
use crate::segment::Segment;
use crate::segment::build::{Builder, NewDocument};
use crate::segment::file::discard;
use crate::segment::read_symbols::{KnownSymbols, SymbolReader};
use crate::segment::source::Source;
use crate::segment::symbols::SymbolFile;
use crate::segment::tables::Layout;
use crate::sort::SharedSort;

/// Maximum content of the temporary segments of one search.
pub(crate) const MAX_SEARCH_BYTES: u64 = 1 << 30;
/// Maximum number of repositories in which one search looks for commits. Each may need a memory map for its segment.
pub(crate) const MAX_SEARCH_REPOSITORIES: usize = 10_000;
// The cache holds all that one search adds. Otherwise its cursor would expire at once, and a search that ran out of time
// could not be continued.
const MAX_CACHED_BYTES: u64 = 2 * MAX_SEARCH_BYTES;
const MAX_CACHED_SEGMENTS: usize = MAX_SEARCH_REPOSITORIES + 2_000;
const MAX_CACHED_SNAPSHOTS: usize = 2_048;
/// Maximum sum of the repositories in the cached snapshots, each of which copies its shard's manifest.
const MAX_CACHED_REPOSITORIES: usize = 1 << 19;
const MAX_CACHED_VERDICTS: usize = 1 << 20;
const MAX_CACHED_FILTERS: usize = MAX_SEARCH_REPOSITORIES;
/// Time after which an unused segment or snapshot is dropped. Cursors expire with their snapshots.
const MAX_IDLE: Duration = Duration::from_secs(600);
/// Files per segment. A search that runs out of time leaves its finished segments to the next one.
const SEGMENT_FILES: usize = 1_024;
/// Number of the first temporary segment. It is higher than the number of any segment of a shard.
const FIRST_ID: u64 = 1 << 62;
const BUILD_LOCKS: usize = 16;

/// The commits of one repository that a search asks for.
pub(crate) struct Wanted {
    pub(crate) repository: Arc<RepositoryInfo>,
    pub(crate) source: Box<dyn CommitSource>,
    /// Commits by their names in the query. A range has two, as `START..END`.
    pub(crate) commits: BTreeMap<RevisionName, String>,
}

/// The data that a search needs of a past revision.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Needs {
    Files,
    /// The files with their symbols.
    Definitions,
    Ancestors,
}

#[derive(Clone, Copy)]
pub(crate) struct Requirements<'a> {
    pub(crate) needs: Needs,
    /// The revisions may lack the files that this rules out.
    pub(crate) filter: Option<&'a dyn FileFilter>,
}

/// Reason why the commits of a repository were not added.
pub(crate) enum Refusal {
    Late,
    TooLarge,
    Archived,
    Unreadable(String),
}

/// Limits of one search for reading commits.
pub(crate) struct Allowance {
    until: Instant,
    cancel: Cancel,
    /// Content bytes of the finished segments that the search uses.
    used: AtomicU64,
    /// Content bytes of the segment that is being built.
    building: AtomicU64,
}

impl Allowance {
    pub(crate) fn new(until: Instant, cancel: Cancel) -> Self {
        Self { until, cancel, used: AtomicU64::new(0), building: AtomicU64::new(0) }
    }

    pub(crate) fn is_late(&self) -> bool {
        self.cancel.is_cancelled() || Instant::now() >= self.until
    }

    pub(crate) fn time_left(&self) -> Duration {
        self.until.saturating_duration_since(Instant::now())
    }

    fn is_exceeded(&self) -> bool {
        self.used.load(Ordering::Relaxed) + self.building.load(Ordering::Relaxed) > MAX_SEARCH_BYTES
    }

    /// Returns the reason for a failure: a limit if one was reached, or else the given error.
    pub(crate) fn refusal(&self, otherwise: impl FnOnce() -> String) -> Refusal {
        match (self.is_exceeded(), self.is_late()) {
            (true, _) => Refusal::TooLarge,
            (false, true) => Refusal::Late,
            (false, false) => Refusal::Unreadable(otherwise()),
        }
    }

    pub(crate) fn refusal_for(&self, error: SourceError) -> Refusal {
        match error {
            SourceError::Archived => Refusal::Archived,
            SourceError::Unreadable(why) => self.refusal(|| why),
        }
    }

    pub(super) fn failure(&self, error: &IndexError) -> Refusal {
        self.refusal(|| {
            tracing::error!(%error, "cannot index a commit for a search");
            "its files cannot be indexed; the server's log has the cause".to_owned()
        })
    }
}

impl ProgressSink for Allowance {
    fn progress(&self, _: u64, _: u64, bytes_done: u64) {
        self.building.store(bytes_done, Ordering::Relaxed);
    }

    fn cancelled(&self) -> bool {
        self.is_late() || self.is_exceeded()
    }
}

struct Temporary {
    repository: RepositoryId,
    entry: SegmentEntry,
    segment: Arc<Segment>,
    symbols: OnceLock<Arc<SymbolFile>>,
}

/// Cache key of a snapshot with past revisions.
#[derive(PartialEq)]
struct Key {
    shard: u32,
    base: u64,
    needs: Needs,
    filter: Option<String>,
    commits: Vec<(RepositoryId, BTreeMap<RevisionName, String>)>,
}

/// Each entry has the time of its last use. The lists are sorted by this time, oldest first.
#[derive(Default)]
struct Cache {
    segments: VecDeque<(Instant, Arc<Temporary>)>,
    snapshots: VecDeque<(Instant, Key, Arc<Snapshot>)>,
    /// With the key of their filter. A search that runs out of time leaves them to the next one.
    verdicts: VecDeque<(Instant, RepositoryId, String, Verdicts)>,
}

impl Cache {
    fn evict(&mut self) {
        let sizes = self.segments.iter().map(|(_, one)| one.entry.content_bytes);
        let mut bytes: u64 = sizes.sum();
        while let Some((used, oldest)) = self.segments.front()
            && (bytes > MAX_CACHED_BYTES
                || self.segments.len() > MAX_CACHED_SEGMENTS
                || used.elapsed() > MAX_IDLE)
        {
            bytes -= oldest.entry.content_bytes;
            self.snapshots.retain(|(.., snapshot)| snapshot.segment(oldest.entry.id).is_none());
            self.segments.pop_front();
        }
        let sizes = self.snapshots.iter().map(|(.., one)| one.manifest.repositories.len());
        let mut repositories: usize = sizes.sum();
        while let Some((used, _, oldest)) = self.snapshots.front()
            && (repositories > MAX_CACHED_REPOSITORIES
                || self.snapshots.len() > MAX_CACHED_SNAPSHOTS
                || used.elapsed() > MAX_IDLE)
        {
            repositories -= oldest.manifest.repositories.len();
            self.snapshots.pop_front();
        }
        let mut verdicts: usize = self.verdicts.iter().map(|(.., some)| some.len()).sum();
        while let Some((used, .., oldest)) = self.verdicts.front()
            && (verdicts > MAX_CACHED_VERDICTS
                || self.verdicts.len() > MAX_CACHED_FILTERS
                || used.elapsed() > MAX_IDLE)
        {
            verdicts -= oldest.len();
            self.verdicts.pop_front();
        }
    }

    fn take_verdicts(&mut self, repository: RepositoryId, filter: &str) -> Verdicts {
        let at =
            self.verdicts.iter().position(|(_, id, key, _)| *id == repository && key == filter);
        at.and_then(|at| self.verdicts.remove(at)).map(|(.., some)| some).unwrap_or_default()
    }

    /// Adds a snapshot, and marks its temporary segments as used.
    fn keep(&mut self, key: Key, snapshot: Arc<Snapshot>) {
        let now = Instant::now();
        for (used, one) in &mut self.segments {
            if snapshot.segment(one.entry.id).is_some() {
                *used = now;
            }
        }
        self.segments.make_contiguous().order_by_key(|(used, _)| *used);
        self.snapshots.push_back((now, key, snapshot));
        self.evict();
    }

    fn reuse(&mut self, wanted: &Key) -> Option<Arc<Snapshot>> {
        let at = self.snapshots.iter().position(|(_, key, _)| key == wanted)?;
        let (_, key, snapshot) = self.snapshots.remove(at)?;
        self.keep(key, Arc::clone(&snapshot));
        Some(snapshot)
    }
}

/// The temporary segments of a node, and the snapshots that use them.
pub(crate) struct PastRevisions {
    pub(crate) source: OnceLock<Box<dyn RevisionSource>>,
    folder: PathBuf,
    options: ShardOptions,
    next_id: AtomicU64,
    cache: Mutex<Cache>,
    /// A search holds a repository's lock while it builds segments. Concurrent searches wait, and reuse these segments.
    building: [Mutex<()>; BUILD_LOCKS],
}

impl PastRevisions {
    /// Removes the files that a crash has left in the folder.
    pub(super) fn new(folder: PathBuf, options: &ShardOptions) -> Result<Self, IndexError> {
        if let Err(error) = fs::remove_dir_all(&folder)
            && error.kind() != ErrorKind::NotFound
        {
            return Err(IndexError::io("cannot remove", folder)(error));
        }
        Ok(Self {
            source: OnceLock::new(),
            folder,
            // Normal priority, because a search waits for these threads.
            options: ShardOptions { nice: 0, ..options.clone() },
            next_id: AtomicU64::new(FIRST_ID),
            cache: Mutex::default(),
            building: Default::default(),
        })
    }

    /// Drops the segments and snapshots that have been idle for [`MAX_IDLE`].
    pub(crate) fn evict(&self) {
        self.cache.lock().evict();
    }

    /// Returns the snapshot of a cursor. This does not renew the snapshot's time in the cache. Otherwise a client could
    /// keep paging to keep a commit searchable after a force push.
    pub(crate) fn snapshot_in(&self, shard: u32, state: u64) -> Option<Arc<Snapshot>> {
        let cache = self.cache.lock();
        let mut all = cache.snapshots.iter();
        let found = all.find(|(_, key, snapshot)| key.shard == shard && snapshot.state() == state);
        found.map(|(.., snapshot)| Arc::clone(snapshot))
    }

    /// Returns a copy of `base` with the wanted commits as revisions. Calls `refuse` for each repository whose commits
    /// cannot be added.
    pub(crate) fn extend(
        &self,
        shard: u32,
        base: &Snapshot,
        wanted: &[Wanted],
        allowance: &Allowance,
        requirements: Requirements<'_>,
        refuse: &mut dyn FnMut(&RepositoryInfo, Refusal),
    ) -> Arc<Snapshot> {
        let Requirements { needs, filter } = requirements;
        let commits = wanted.iter().map(|one| (one.repository.id, one.commits.clone())).collect();
        let filter_key = filter.map(|filter| filter.key().to_owned());
        let mut key = Key { shard, base: base.state(), needs, filter: filter_key, commits };
        if let Some(known) = self.cache.lock().reuse(&key) {
            return known;
        }
        let mut snapshot = base.clone();
        snapshot.manifest.stamp = Uuid::new_v4().as_u64_pair().0;
        for one in wanted {
            let used_before = allowance.used.load(Ordering::Relaxed);
            let added = match needs {
                Needs::Files => self.add_files(&mut snapshot, one, allowance, filter, false),
                Needs::Definitions => self.add_files(&mut snapshot, one, allowance, filter, true),
                Needs::Ancestors => add_ancestors(&mut snapshot, one, allowance),
            };
            match added {
                Ok(()) => add_names(&mut snapshot, one),
                Err(refusal) => {
                    // The search does not use this repository's segments, so the next repositories get their bytes.
                    allowance.used.store(used_before, Ordering::Relaxed);
                    allowance.building.store(0, Ordering::Relaxed);
                    key.commits.retain(|(id, _)| *id != one.repository.id);
                    refuse(&one.repository, refusal);
                }
            }
            snapshot.segments.retain(|one| one.entry.id < FIRST_ID || !one.alive.is_empty());
        }
        let snapshot = Arc::new(snapshot);
        self.cache.lock().keep(key, Arc::clone(&snapshot));
        snapshot
    }

    /// Returns a copy of `base` in which indexed revisions of one repository are at the wanted commits, and those that
    /// were `added` since then do not exist.
    pub(crate) fn rewind(
        &self,
        base: &Snapshot,
        wanted: &Wanted,
        added: &[&RevisionName],
        allowance: &Allowance,
        with_symbols: bool,
    ) -> Result<Arc<Snapshot>, Refusal> {
        let id = wanted.repository.id;
        let mut snapshot = base.clone();
        snapshot.manifest.stamp = Uuid::new_v4().as_u64_pair().0;
        self.add_files(&mut snapshot, wanted, allowance, None, with_symbols)?;
        add_names(&mut snapshot, wanted);
        // The revisions keep their names in results.
        snapshot.past.remove(&id);
        if let Some(state) = snapshot.manifest.repositories.get_mut(&id) {
            state.revisions.retain(|name, _| !added.contains(&name));
        }
        for loaded in snapshot.segments.iter_mut().filter(|one| one.live.of(id).is_some()) {
            let live = Arc::make_mut(&mut loaded.live);
            added.iter().for_each(|name| live.set(id, name, RoaringBitmap::new()));
            loaded.alive = Arc::new(live.union(loaded.segment.meta.documents));
        }
        snapshot.segments.retain(|one| one.entry.id < FIRST_ID || !one.alive.is_empty());
        Ok(Arc::new(snapshot))
    }

    /// Adds the files of one repository. After a failure, the snapshot may have new segments, but they have no live
    /// documents.
    fn add_files(
        &self,
        snapshot: &mut Snapshot,
        wanted: &Wanted,
        allowance: &Allowance,
        filter: Option<&dyn FileFilter>,
        with_symbols: bool,
    ) -> Result<(), Refusal> {
        let id = wanted.repository.id;
        let failed = |error: IndexError| allowance.failure(&error);
        let mut versions = versions::list(wanted, allowance)?;
        let lock = &self.building[shard_number(id, BUILD_LOCKS as u32) as usize];
        let _building = lock.try_lock_until(allowance.until).ok_or(Refusal::Late)?;
        let cache = self.cache.lock();
        let of_repository = cache.segments.iter().filter(|(_, one)| one.repository == id);
        let mut temporary: Vec<_> = of_repository.map(|(_, one)| Arc::clone(one)).collect();
        drop(cache);
        let unused = |one: &Arc<Temporary>| Loaded::unused(&one.entry, &one.segment);
        // A snapshot that was rewound has some of them already.
        let lacking = temporary.iter().filter(|one| snapshot.segment(one.entry.id).is_none());
        let lacking: Vec<Loaded> = lacking.map(unused).collect();
        snapshot.segments.extend(lacking);

        let mut filtering = filter.map(|filter| {
            let verdicts = self.cache.lock().take_verdicts(id, filter.key());
            Filtering { filter, wanted, allowance, options: &self.options, verdicts }
        });
        let locator = Locator::new(snapshot, id, self.options.content_limit());
        let live =
            locator.and_then(|all| versions::take_indexed(&mut versions, &all, filtering.as_mut()));
        if let Some(Filtering { filter, verdicts, .. }) = filtering {
            self.cache.lock().verdicts.push_back((
                Instant::now(),
                id,
                filter.key().to_owned(),
                verdicts,
            ));
        }
        let mut live = live.map_err(failed)?;
        temporary.retain(|one| live.contains_key(&one.entry.id));
        let reused = temporary.iter().map(|one| one.entry.content_bytes).sum();
        allowance.used.fetch_add(reused, Ordering::Relaxed);
        for files in versions.chunks(SEGMENT_FILES) {
            for (one, its_live) in self.build(wanted, files, allowance).map_err(failed)? {
                snapshot.segments.push(unused(&one));
                live.insert(one.entry.id, its_live);
                temporary.push(one);
            }
        }
        // Only searches for definitions get the cached symbols. Otherwise the ranking would depend on earlier searches.
        let mut symbols = BTreeMap::new();
        if with_symbols {
            for one in &temporary {
                symbols.insert(one.entry.id, self.symbols(one, allowance).map_err(failed)?);
            }
        }

        for loaded in &mut snapshot.segments {
            let mut sets = live.remove(&loaded.entry.id).unwrap_or_default();
            let is_replaced =
                |name: &String| loaded.live.of(id).is_some_and(|all| all.contains_key(name));
            if !sets.is_empty() || wanted.commits.keys().any(is_replaced) {
                sets.resize(wanted.commits.len(), RoaringBitmap::new());
                let live = Arc::make_mut(&mut loaded.live);
                wanted.commits.keys().zip(sets).for_each(|(name, set)| live.set(id, name, set));
                loaded.alive = Arc::new(live.union(loaded.segment.meta.documents));
            }
            if let Some(symbols) = symbols.remove(&loaded.entry.id) {
                loaded.symbols = Some(symbols);
            }
        }
        Ok(())
    }

    /// Builds and caches segments for files.
    fn build(
        &self,
        wanted: &Wanted,
        files: &[Version],
        allowance: &Allowance,
    ) -> Result<Vec<(Arc<Temporary>, Sets)>, IndexError> {
        let folder = &self.folder;
        let repository = wanted.repository.id;
        if allowance.cancelled() {
            return Err(IndexError::Cancelled);
        }
        fs::create_dir_all(folder).map_err(IndexError::io("cannot create", folder))?;
        let document =
            |entry: &FileEntry| NewDocument { repository, entry: entry.clone(), known: None };
        let documents: Vec<_> = files.iter().map(|one| document(&one.file)).collect();
        let contents = wanted.source.contents();
        let builder = Builder {
            folder,
            options: &self.options,
            source: Source::Repositories(&[(repository, &*contents)]),
            progress: allowance,
            repository: &wanted.repository.name,
            next_id: &self.next_id,
            own_contents: true,
            layout: Layout::Temporary,
            is_hurried: false,
        };
        let built = builder.build(&documents)?;
        let opened: Result<Vec<_>, _> = built.iter().map(|one| Segment::open(&one.path)).collect();
        built.iter().for_each(|one| discard(&one.path));
        allowance.building.store(0, Ordering::Relaxed);
        let mut cache = self.cache.lock();
        let mut all = Vec::new();
        for (built, segment) in built.iter().zip(opened?) {
            allowance.used.fetch_add(built.content_bytes, Ordering::Relaxed);
            let mut live = Sets::new();
            for (number, file) in (0..).zip(&built.order) {
                files[*file as usize].add_to(&mut live, number);
            }
            let entry = SegmentEntry::of(built, built.id);
            let segment = Arc::new(segment);
            let one = Arc::new(Temporary { repository, entry, segment, symbols: OnceLock::new() });
            cache.segments.push_back((Instant::now(), Arc::clone(&one)));
            all.push((one, live));
        }
        cache.evict();
        Ok(all)
    }

    fn symbols(
        &self,
        of: &Temporary,
        allowance: &Allowance,
    ) -> Result<Arc<SymbolFile>, IndexError> {
        if let Some(known) = of.symbols.get() {
            return Ok(Arc::clone(known));
        }
        let path = self.folder.join(format!("{}.symbols", of.entry.id));
        let reader = SymbolReader {
            view: of.segment.view()?,
            known: &KnownSymbols::new(),
            options: &self.options,
            cancelled: &|| allowance.is_late(),
        };
        reader.write(&path)?;
        let opened = SymbolFile::open(&path);
        discard(&path);
        let symbols = Arc::new(opened?);
        Ok(Arc::clone(of.symbols.get_or_init(|| symbols)))
    }
}

fn add_ancestors(
    snapshot: &mut Snapshot,
    wanted: &Wanted,
    allowance: &Allowance,
) -> Result<(), Refusal> {
    for ((segment, name), set) in reached_documents(snapshot, wanted, allowance)? {
        if let Some(loaded) = snapshot.segments.iter_mut().find(|one| one.entry.id == segment) {
            Arc::make_mut(&mut loaded.live).set(wanted.repository.id, name, set);
        }
    }
    Ok(())
}

fn add_names(snapshot: &mut Snapshot, wanted: &Wanted) {
    let id = wanted.repository.id;
    if let Some(state) = snapshot.manifest.repositories.get_mut(&id) {
        for (name, commit) in &wanted.commits {
            let revision = RevisionState { commit: commit.clone(), indexed_at: now_ms() };
            state.revisions.insert(name.clone(), revision);
        }
    }
    snapshot.past.insert(id, wanted.commits.keys().cloned().collect());
}
