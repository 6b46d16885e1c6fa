//! A shard's state at one commit. A search reads it unaffected by later changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use xxhash_rust::xxh3::xxh3_64;

use super::changes::{Changes, look_up};
use super::commit_views::Gap;
use super::folder::Folder;
use super::history::{Changed, Histories, History};
use super::live::Live;
use super::manifest::{Manifest, SegmentEntry};
use super::own_contents;
use super::search_memo::SearchMemo;
use crate::IndexError;
use crate::bits::Bits;
use crate::document::{ForgeTexts, RepositoryId, RepositoryInfo, RevisionName};
use crate::mailmap::Mailmaps;
use crate::segment::symbols::SymbolFile;
use crate::segment::{Segment, View, once};

/// A segment with its live set and, once extracted, its symbols.
#[derive(Clone)]
pub(crate) struct Loaded {
    pub(crate) entry: SegmentEntry,
    pub(crate) segment: Arc<Segment>,
    pub(crate) live: Arc<Live>,
    /// Documents that a revision holds.
    pub(crate) alive: Arc<Bits>,
    pub(crate) symbols: Option<Arc<SymbolFile>>,
    /// Whether live documents may have contents of other repositories.
    pub(crate) is_unchecked: bool,
    /// Last changes of the documents in this snapshot, set by the first search that needs all of them.
    changes: Arc<OnceLock<Changes>>,
}

/// A consistent state of a shard.
#[derive(Clone)]
pub struct Snapshot {
    pub(crate) manifest: Manifest,
    pub(crate) segments: Vec<Loaded>,
    pub(crate) infos: BTreeMap<RepositoryId, Arc<RepositoryInfo>>,
    /// Repositories that are parts of larger ones. Every search checks them, and there are few.
    pub(crate) parts: Vec<RepositoryId>,
    /// Repositories whose default branch is a folder on disk.
    pub(crate) folders: BTreeSet<RepositoryId>,
    pub(crate) histories: Histories,
    /// For a search of the history, the repositories whose history is incomplete.
    pub(crate) gaps: Vec<(RepositoryId, Gap)>,
    /// Revisions that were added for a search, and are not indexed.
    pub(super) past: BTreeMap<RepositoryId, Vec<RevisionName>>,
    pub(super) mailmaps: OnceLock<Mailmaps>,
    /// For a search of the history, the snapshot of the code, whose `.mailmap` and `CODEOWNERS` apply.
    pub(super) code: Option<Arc<Snapshot>>,
    pub(super) memo: SearchMemo,
}

pub(crate) struct Broken {
    pub(crate) entry: SegmentEntry,
    pub(crate) error: IndexError,
}

impl Snapshot {
    /// Opens the files that the manifest names, reusing those that are open in `before`. Damaged segments are omitted
    /// and returned separately.
    pub(crate) fn open(
        folder: Folder<'_>,
        manifest: Manifest,
        before: Option<&Self>,
    ) -> Result<(Self, Vec<Broken>), IndexError> {
        let mut segments = Vec::with_capacity(manifest.segments.len());
        let mut broken = Vec::new();
        let opened = folder.map(&manifest.segments, |entry| Loaded::open(folder, entry, before));
        for (entry, opened) in manifest.segments.iter().zip(opened) {
            match opened {
                Ok(loaded) => segments.push(loaded),
                Err(error) if is_damage(&error) => {
                    broken.push(Broken { entry: entry.clone(), error });
                }
                Err(error) => return Err(error),
            }
        }
        for loaded in &mut segments {
            loaded.is_unchecked = own_contents::is_unchecked(&manifest, loaded);
        }
        let histories = histories(folder, &manifest, before)?;
        if let Some(before) = before {
            for loaded in &mut segments {
                loaded.take_changes(before, &histories);
            }
        }
        let infos: BTreeMap<RepositoryId, Arc<RepositoryInfo>> = manifest
            .repositories
            .iter()
            .map(|(id, state)| {
                let known = before.and_then(|before| before.infos.get(id));
                let info = match known {
                    Some(known) if **known == state.info => Arc::clone(known),
                    _ => Arc::new(state.info.clone()),
                };
                (*id, info)
            })
            .collect();
        let is_part = |(_, info): &(&RepositoryId, &Arc<RepositoryInfo>)| info.part.is_some();
        let parts = infos.iter().filter(is_part).map(|(id, _)| *id).collect();
        let folders = manifest.repositories.values().filter(|state| state.has_working_folders());
        let folders = folders.map(|state| state.info.id).collect();
        let (gaps, past, mailmaps, code, memo) = Default::default();
        Ok((
            Self {
                manifest,
                segments,
                infos,
                parts,
                folders,
                histories,
                gaps,
                past,
                mailmaps,
                code,
                memo,
            },
            broken,
        ))
    }

    /// Number of the commit.
    pub fn generation(&self) -> u64 {
        self.manifest.generation
    }

    /// The indexed repositories.
    pub fn repositories(&self) -> impl Iterator<Item = &RepositoryInfo> {
        self.infos.values().map(Arc::as_ref)
    }

    /// The indexed repositories with their topics and descriptions.
    pub fn described(&self) -> impl Iterator<Item = (&RepositoryInfo, &ForgeTexts)> {
        self.manifest.repositories.values().map(|state| (&state.info, &state.texts))
    }

    /// A number that distinguishes this state from all others of the shard, on any node.
    /// [`states_of`](crate::search::states_of) returns it for a cursor.
    pub fn state(&self) -> u64 {
        let numbers = [self.manifest.generation, self.manifest.stamp].map(u64::to_le_bytes);
        xxh3_64(numbers.as_flattened())
    }

    /// Whether some indexed commits are not covered by a readable history.
    pub(crate) fn history_pending(&self, id: RepositoryId) -> bool {
        let Some(state) = self.manifest.repositories.get(&id) else { return false };
        let is_read = self.histories.get(&id).is_some_and(|history| !history.is_misread());
        state.history_pending() || !state.revisions.is_empty() && !is_read
    }

    pub(crate) fn changes<'a>(
        &self,
        loaded: &'a Loaded,
        view: &View,
    ) -> Result<&'a Changes, IndexError> {
        once(&loaded.changes, || Changes::new(view, &self.histories))
    }

    /// Returns the last change of one document, without looking up those of all others.
    pub(crate) fn change_of(
        &self,
        loaded: &Loaded,
        view: &View,
        document: u32,
    ) -> Result<Option<Changed>, IndexError> {
        if let Some(changes) = loaded.changes.get() {
            return Ok(changes.get(document));
        }
        let id = view.repository_of(document);
        self.histories.get(&id).map_or(Ok(None), |history| look_up(history, view, document))
    }

    /// Returns the `.mailmap` of each repository's default branch. Names are stored as commits have them, and mapped
    /// during a search, so a changed file applies as soon as it is indexed.
    pub(crate) fn mailmaps(&self) -> Result<&Mailmaps, IndexError> {
        self.read_mailmaps(|error| tracing::error!(%error, "cannot read a .mailmap"))
    }

    /// Like [`Self::mailmaps`]. A damaged segment must not fail the searches of other segments, so it is only reported.
    pub(super) fn read_mailmaps(
        &self,
        report: impl Fn(&IndexError),
    ) -> Result<&Mailmaps, IndexError> {
        if let Some(known) = self.mailmaps.get() {
            return Ok(known);
        }
        if let Some(code) = &self.code {
            return code.mailmaps();
        }
        let mut all = Mailmaps::default();
        let segments = || self.segments.iter().filter(|loaded| !loaded.is_unchecked);
        for loaded in segments() {
            loaded.segment.request_tables();
        }
        for loaded in segments() {
            let files = match loaded.segment.mailmaps() {
                Ok(files) => files,
                Err(error) if is_damage(&error) => {
                    report(&error);
                    continue;
                }
                Err(error) => return Err(error),
            };
            for (id, document, mailmap) in files {
                let live = self.main_revision(*id).and_then(|name| loaded.live.of(*id)?.get(name));
                if live.is_some_and(|live| live.contains(*document)) {
                    all.0.insert(*id, Arc::clone(mailmap));
                }
            }
        }
        Ok(self.mailmaps.get_or_init(|| all))
    }

    /// Returns the default branch, or the first indexed revision if that branch is not indexed. Pull requests have none, so
    /// their `CODEOWNERS` and `.mailmap` never apply.
    pub(crate) fn main_revision(&self, id: RepositoryId) -> Option<&RevisionName> {
        let state =
            self.manifest.repositories.get(&id).filter(|state| state.pull_requests.is_none())?;
        let default = state.info.default_branch.as_ref();
        let default = default.filter(|name| state.revisions.contains_key(*name));
        default.or_else(|| state.revisions.keys().find(|name| !self.is_past(id, name)))
    }

    /// Returns whether a segment has only files of pull requests. Such segments are merged only with each other, so that
    /// other searches skip them, and erasing a closed pull request rewrites no code.
    pub(crate) fn is_of_pull_requests(&self, loaded: &Loaded) -> bool {
        let ids = loaded.segment.meta.repositories.iter();
        let mut states = ids.filter_map(|id| self.manifest.repositories.get(id)).peekable();
        states.peek().is_some() && states.all(|state| state.pull_requests.is_some())
    }

    pub(crate) fn is_past(&self, id: RepositoryId, revision: &str) -> bool {
        self.past.get(&id).is_some_and(|names| names.iter().any(|name| name == revision))
    }

    pub(crate) fn segment(&self, id: u64) -> Option<&Loaded> {
        self.segments.iter().find(|loaded| loaded.entry.id == id)
    }
}

/// Opens the histories that a manifest names. A damaged one is omitted, and rebuilt later.
fn histories(
    folder: Folder<'_>,
    manifest: &Manifest,
    before: Option<&Snapshot>,
) -> Result<Histories, IndexError> {
    let mut histories = BTreeMap::new();
    let mut unread = Vec::new();
    for (id, state) in &manifest.repositories {
        let Some(entry) = &state.history else { continue };
        match before.and_then(|before| before.histories.get(id)) {
            Some(known) if known.is(entry) && entry.files().all(|name| folder.keeps(&name)) => {
                histories.insert(*id, Arc::clone(known));
            }
            _ => unread.push((*id, entry)),
        }
    }
    let read = folder.map(&unread, |(_, entry)| History::open(folder, entry));
    for ((id, _), history) in unread.iter().zip(read) {
        match history {
            Ok(history) => {
                histories.insert(*id, Arc::new(history));
            }
            Err(error) if error.is_unfetched() => return Err(error),
            Err(error) => {
                tracing::error!(repository = %id, %error, "reading the last changes again");
            }
        }
    }
    Ok(histories)
}

/// Whether the file must be quarantined instead of tried again.
pub(crate) fn is_damage(error: &IndexError) -> bool {
    match error {
        IndexError::Damaged { .. } => true,
        IndexError::Io { source, .. } => source.kind() == std::io::ErrorKind::NotFound,
        _ => false,
    }
}

impl Loaded {
    /// Returns a segment without live documents.
    pub(super) fn unused(entry: &SegmentEntry, segment: &Arc<Segment>) -> Self {
        Self {
            entry: entry.clone(),
            segment: Arc::clone(segment),
            live: Arc::default(),
            alive: Arc::new(Bits::none(segment.meta.documents)),
            symbols: None,
            is_unchecked: false,
            changes: Arc::default(),
        }
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.entry.bytes + self.symbols.as_ref().map_or(0, |symbols| symbols.file().length())
    }

    /// Whether symbols must be extracted for the first time or again.
    pub(crate) fn symbols_due(&self) -> bool {
        self.symbols.is_none() || self.has_outdated_symbols() || self.entry.retry_symbols
    }

    pub(crate) fn has_outdated_symbols(&self) -> bool {
        self.symbols.as_ref().is_some_and(|file| file.is_outdated())
    }

    pub(crate) fn lasting_symbols(&self) -> Option<&Arc<SymbolFile>> {
        self.symbols.as_ref().filter(|file| !file.is_outdated())
    }

    /// Reuses the documents' last changes of the previous snapshot.
    fn take_changes(&mut self, before: &Snapshot, histories: &Histories) {
        let is_kept = |known: &&Self| Arc::ptr_eq(&known.segment, &self.segment);
        let Some(known) = before.segment(self.entry.id).filter(is_kept) else { return };
        let repositories = &self.segment.meta.repositories;
        let is_same = |id| match (before.histories.get(id), histories.get(id)) {
            (Some(before), Some(now)) => Arc::ptr_eq(before, now),
            (before, now) => before.is_none() && now.is_none(),
        };
        if repositories.iter().all(is_same) {
            self.changes = Arc::clone(&known.changes);
        } else if let Some(changes) = known.changes.get()
            && let Ok(view) = self.segment.paged_view()
        {
            let changes = changes.updated(&view, &before.histories, histories);
            self.changes = Arc::new(changes.map_or_else(OnceLock::new, OnceLock::from));
        }
    }

    fn open(
        folder: Folder<'_>,
        entry: &SegmentEntry,
        before: Option<&Snapshot>,
    ) -> Result<Self, IndexError> {
        let known = match before.and_then(|before| before.segment(entry.id)) {
            Some(known) if folder.keeps(&entry.segment_file()) => Some(known),
            _ => None,
        };
        let segment = match known {
            Some(known) => Arc::clone(&known.segment),
            None => Arc::new(Segment::from_file(folder.open(&entry.segment_file())?)?),
        };
        let (live, alive) = match known {
            Some(known) if known.entry.live == entry.live && folder.keeps(&entry.live_file()) => {
                (Arc::clone(&known.live), Arc::clone(&known.alive))
            }
            _ => {
                let live = Live::from_file(&folder.open(&entry.live_file())?)?;
                let alive = live.union(segment.meta.documents);
                (Arc::new(live), Arc::new(alive))
            }
        };
        let symbols = match (known, entry.symbols_file()) {
            (Some(known), Some(name))
                if known.entry.symbols == entry.symbols && folder.keeps(&name) =>
            {
                known.symbols.clone()
            }
            (_, Some(name)) => Some(Arc::new(SymbolFile::from_file(
                folder.open(&name)?.read_with(segment.file()),
            )?)),
            (_, None) => None,
        };
        let changes = Arc::default();
        let is_unchecked = false;
        Ok(Self { entry: entry.clone(), segment, live, alive, symbols, is_unchecked, changes })
    }
}
