//! Finds the documents of a segment that may match, by filters, trigrams and paths.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use aeterna_syntax::languages::Language;
use aeterna_syntax::structure::Unparsed;
use parking_lot::Mutex;

use super::deferred::{Deferred, can_defer};
use super::finder::Finder;
use super::shortcuts::Shortcuts;
use super::units::{AtomUnits, units_of_text, visible_units};
use crate::IndexError;
use crate::bits::Bits;
use crate::document::{ContentId, OmitReason, RepositoryId};
use crate::plan::{Cost, Plan, RowExpr, RunSet};
use crate::rounds;
use crate::search::compile::query::Compiled;
use crate::search::dependencies::Manifests;
use crate::search::gaps::files_left_out::FilesLeftOut;
use crate::search::history::{OmittedKind, ScannedUnits};
use crate::search::results::response::{SearchFailure, Visible};
use crate::search::running::pace::Pace;
use crate::search::running::workers::Workers;
use crate::search::submodules::mounted::Mounted;
use crate::segment::View;
use crate::segment::tables::{Blob, Piece};
use crate::shard::Snapshot;
use crate::shard::snapshot::Loaded;

pub(crate) struct SegmentCandidates<'a> {
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) loaded: &'a Loaded,
    pub(crate) view: View<'a>,
    /// Set if the documents are searched as files of a submodule.
    pub(crate) mount: Option<&'a Mounted>,
    /// Visible documents that pass the filters.
    pub(crate) left: Bits,
    /// Those of them that the main revision of their repository lacks, if there are any and versions are folded.
    pub(super) off_main: Option<Bits>,
    /// Units with visible texts; `None` if all texts are visible.
    seen: Option<Bits>,
    /// Documents whose path matches, by atom.
    pub(crate) paths: Vec<Bits>,
    /// Documents that pass, by filter.
    pub(crate) filters: Vec<Bits>,
    /// The documents that may match but whose text is not in the index.
    pub(crate) omitted: Vec<(OmitReason, u32)>,
    /// Number of documents whose content may be another repository's. They are never named.
    pub(crate) withheld: u32,
    /// Replaces `omitted` in a search of the history, whose answer names the documents.
    pub(crate) unsearched: Vec<(OmittedKind, Bits)>,
    pub(crate) left_out: FilesLeftOut,
    pub(crate) scanned: ScannedUnits,
    /// The verified documents whose structure is not known.
    pub(crate) unparsed: Mutex<BTreeSet<(Unparsed, u32)>>,
    pub(crate) manifests: Mutex<Manifests>,
    /// Languages of the documents that pass the filters, if the query asks for definitions.
    pub(crate) languages: Vec<Language>,
    /// Bytes read from the lists of paths.
    path_bytes: u64,
    /// Whether the search reads candidates only in the order of their priors, and may [defer](super::deferred) atoms.
    pub(super) may_defer: bool,
    /// Set by `read_lists`.
    read: OnceLock<Read>,
}

/// The documents and units that remain after a segment's trigram lists were read.
pub(crate) struct Read {
    /// Documents to verify, and further ones if atoms are `deferred`.
    pub(crate) may: Bits,
    /// Units to search, by atom.
    pub(super) units: Vec<AtomUnits>,
    /// By atom; empty if there are no candidates.
    shortcuts: Vec<Shortcuts>,
    pub(super) deferred: Option<Deferred>,
    /// The documents to verify that lack definitions, if the query asks for definitions.
    pub(crate) undefined: Vec<(OmitReason, u32)>,
    bytes: u64,
}

impl SegmentCandidates<'_> {
    /// Returns the bytes that follow the path in the keys of the results.
    pub(crate) fn mount_key(&self) -> &[u8] {
        self.mount.map_or(&[], |mount| &mount.key)
    }

    pub(crate) fn blob_of(&self, document: u32) -> Blob {
        self.view.blobs.get(self.view.documents.get(document).blob)
    }

    /// Returns the pieces of a content, each with its offset.
    pub(crate) fn pieces_of(&self, blob: Blob) -> impl Iterator<Item = (u32, Piece)> {
        let mut end = 0;
        blob.piece_range().map(move |number| {
            let piece = self.view.pieces.get(number);
            end += piece.length;
            (end - piece.length, piece)
        })
    }

    pub(crate) fn repository_of(&self, document: u32) -> RepositoryId {
        self.view.repository_of(document)
    }

    pub(crate) fn language_of(&self, document: u32) -> Option<Language> {
        self.loaded.segment.language(self.view.documents.get(document).language)
    }

    /// Returns the content id and the attributes, which distinguish the files that several revisions have at one path.
    pub(crate) fn version_of(&self, document: u32) -> (Option<ContentId>, u8) {
        let document = self.view.documents.get(document);
        (self.view.content_id(document.blob).ok(), document.attributes)
    }

    /// Returns the documents whose text may match `plan`, which need not belong to an atom of the query.
    pub(crate) async fn holding(&self, plan: &(Plan, RowExpr)) -> Result<Bits, IndexError> {
        let units = units_of_text(self.loaded, &self.view, plan, self.seen.as_ref()).await?;
        self.view.fetch_unit_documents(&units).await;
        Ok(self.view.documents_of_units(&units))
    }

    /// Returns the documents that define a folded name.
    pub(crate) async fn defining(&self, name: &str) -> Result<Bits, IndexError> {
        let blobs = match &self.loaded.symbols {
            Some(symbols) => symbols.defining(name).await?,
            None => Vec::new(),
        };
        Ok(self.view.documents_of_blobs(&blobs).await)
    }

    pub(crate) fn read(&self) -> Option<&Read> {
        self.read.get()
    }

    /// Reads the trigram lists on the first call; later calls return the cached result.
    pub(crate) async fn read_lists(&self, query: &Compiled) -> Result<&Read, IndexError> {
        if let Some(read) = self.read.get() {
            return Ok(read);
        }
        let Self { snapshot, loaded, view, left, paths, filters, .. } = self;
        let finder = Finder { query, snapshot, loaded, view, mount: self.mount };
        let mut read = Read {
            may: left.clone(),
            units: Vec::new(),
            shortcuts: Vec::new(),
            deferred: None,
            undefined: Vec::new(),
            bytes: 0,
        };
        if left.is_empty() {
            read.units.resize_with(query.atoms.len(), || AtomUnits::none(view.units.len()));
            return Ok(self.read.get_or_init(|| read));
        }
        let mut lookups = Vec::with_capacity(query.atoms.len());
        for (number, atom) in query.atoms.iter().enumerate() {
            let may_defer = self.may_defer && !query.dependencies && can_defer(query, number);
            lookups.push(finder.matching(atom, self.seen.as_ref(), may_defer));
        }
        let mut texts = Vec::with_capacity(query.atoms.len());
        let mut deferred = Vec::new();
        for found in rounds::all(lookups).await {
            let (units, documents, bytes) = found?;
            let documents = documents.unwrap_or_else(|| {
                deferred.push(texts.len());
                Bits::all(left.len())
            });
            read.units.push(units);
            read.bytes += bytes;
            texts.push(documents);
        }
        read.deferred = Deferred::new(deferred);
        read.may.and(&finder.evaluate(&query.expr, false, filters, paths, &|at| texts[at].clone()));
        if query.dependencies {
            let scripts = self.scripts_among(query, &read.may).await?;
            read.may = finder.manifests_among(&read.may).await;
            read.may.or(&scripts);
        }
        if !read.may.is_empty() {
            let mut lookups = Vec::with_capacity(query.atoms.len());
            for (number, atom) in query.atoms.iter().enumerate() {
                lookups.push(finder.shortcuts(atom, &read.units[number].units, &texts[number]));
            }
            let found = rounds::all(lookups).await;
            read.shortcuts = found.into_iter().collect::<Result<_, _>>()?;
        }
        read.undefined = finder.undefined(&read.may).await;
        finder.view.check()?;
        Ok(self.read.get_or_init(|| read))
    }

    /// Lets [`Self::may_hold`] rule out more units. Cold segments are left out, since their lists and rows would be
    /// fetched one after another.
    pub(crate) async fn read_costly_edges(&self, query: &Compiled) -> Result<(), IndexError> {
        let Some(read) = self.read() else { return Ok(()) };
        if self.view.may_be_cold() {
            return Ok(());
        }
        for ((atom, found), shortcuts) in query.atoms.iter().zip(&read.units).zip(&read.shortcuts) {
            shortcuts.read_edges(&self.view, atom, &found.units, Cost::High).await?;
        }
        Ok(())
    }

    pub(crate) fn is_searched(&self) -> bool {
        !self.left.is_empty() && self.read().is_some()
    }

    pub(crate) fn has_candidates(&self) -> bool {
        self.read().is_some_and(|read| !read.may.is_empty())
    }

    /// Returns whether a unit may have a match of an atom. A match that spans units needs only one such unit.
    pub(crate) fn may_hold(&self, atom: usize, unit: u32) -> bool {
        self.read().is_some_and(|read| read.units[atom].units.contains(unit))
            && self.shortcuts(atom).is_none_or(|shortcuts| shortcuts.may_hold(unit))
    }

    /// Returns whether a blob may define a name that an atom matches.
    pub(crate) fn may_define(&self, atom: usize, blob: u32) -> bool {
        self.shortcuts(atom).is_none_or(|shortcuts| shortcuts.may_define(blob))
    }

    fn shortcuts(&self, atom: usize) -> Option<&Shortcuts> {
        self.read()?.shortcuts.get(atom)
    }

    /// Returns the runs by which the units of an atom were selected.
    pub(crate) fn anchors(&self, atom: usize) -> RunSet {
        self.read().map_or(0, |read| read.units[atom].anchors)
    }

    /// Returns the number of units to search for an atom; 0 until the lists are read.
    pub(crate) fn unit_count(&self, atom: usize) -> u32 {
        self.read().map_or(0, |read| read.units[atom].units.count())
    }

    pub(crate) fn posting_bytes(&self) -> u64 {
        self.path_bytes + self.read().map_or(0, |read| read.bytes)
    }
}

/// The segments of a search, whose lists are read as far as it needs them. Use it during the search's turn.
#[derive(Clone, Copy)]
pub(crate) struct Lists<'a> {
    pub(crate) query: &'a Compiled,
    pub(crate) segments: &'a [SegmentCandidates<'a>],
    pub(crate) workers: &'a Workers<'a>,
}

impl Lists<'_> {
    /// Reads the lists of several segments in the same rounds.
    pub(super) fn read(self, segments: Vec<&SegmentCandidates>) -> Result<(), IndexError> {
        let reads = self.workers.in_rounds(segments, |segment| segment.read_lists(self.query));
        reads.into_iter().try_for_each(|read| read.map(drop))
    }
}

/// Returns the documents that pass each filter of the query.
fn apply_filters(finder: &Finder<'_, '_>) -> Result<Vec<Bits>, SearchFailure> {
    let mut filters = Vec::with_capacity(finder.query.filters.len());
    for filter in &finder.query.filters {
        filters.push(match finder.mount.and_then(|mount| mount.passing(finder.loaded, filter)) {
            Some(passing) => passing,
            None => finder.filter(filter)?,
        });
    }
    Ok(filters)
}

/// Applies the filters and paths to a segment, and leaves the lists of its contents unread. When a limit is reached, no
/// document is left.
pub(crate) async fn candidates<'a>(
    query: &Compiled,
    snapshot: &'a Snapshot,
    loaded: &'a Loaded,
    mount: Option<&'a Mounted>,
    visible: &Visible,
    pace: Pace<'_>,
) -> Result<SegmentCandidates<'a>, SearchFailure> {
    let view = loaded.segment.paged_view()?;
    let finder = Finder { query, snapshot, loaded, view: &view, mount };
    finder.fetch_attributes().await;
    let mut allowed = match mount {
        Some(mount) => mount.documents(loaded, &|_| true),
        None => finder.visible(visible),
    };
    let is_visible = |id: &RepositoryId| visible.contains(id);
    let withheld = snapshot.withhold(loaded, &view, is_visible, &mut allowed);
    let filters = apply_filters(&finder)?;
    // If the filters leave no document, the paths need not be read.
    let mut left = finder.left_by_filters(&query.expr, &filters, &allowed);
    if let Some(kind) = query.history {
        left.and(finder.view.commits().of_kind(kind));
    }
    let mut lookups = Vec::with_capacity(query.atoms.len());
    for atom in &query.atoms {
        lookups.push(finder.path_runs(atom, &allowed, !left.is_empty()));
    }
    let runs = rounds::all(lookups).await;
    let pace = &pace;
    let mut path_bytes = 0;
    let mut paths = Vec::with_capacity(query.atoms.len());
    for (atom, runs) in query.atoms.iter().zip(runs) {
        let (runs, bytes) = runs?;
        path_bytes += bytes;
        paths.push(match &atom.owner {
            _ if left.is_empty() => Bits::none(finder.documents()),
            Some(owner) => finder.owned_by(owner, &left, pace)?,
            None => finder.paths(atom, runs, &allowed, pace)?,
        });
        // The search of a dictionary does not check the clock.
        if pace.has_run_out() || atom.similar_names().is_some() && !pace.go_on() {
            left = Bits::none(finder.documents());
        }
    }
    let languages = if query.asks_for_definitions() {
        finder.languages(left.clone(), &query.expr, &paths)
    } else {
        Vec::new()
    };
    let mut omitted = Vec::new();
    let mut unsearched = Vec::new();
    let mut manifests = Manifests::default();
    for (reason, documents) in finder.omitted(&left, &filters, &paths) {
        match query.history {
            None if query.dependencies => manifests.add_omitted(&finder, reason, &documents),
            _ if !reason.may_hide_text() => {}
            None => omitted.extend(documents.iter().map(|document| (reason, document))),
            Some(_) => unsearched.extend(OmittedKind::split(&view, documents)?),
        }
    }
    let withheld = match withheld {
        Some(all) if query.searches_text() => {
            finder.left_by_filters(&query.expr, &filters, &all).count()
        }
        _ => 0,
    };
    let left_out = finder.files_left_out(&allowed, &left, &filters, &paths, pace)?;
    let seen = if left.is_empty() { None } else { visible_units(snapshot, loaded, &view, visible) };
    view.check()?;
    Ok(SegmentCandidates {
        snapshot,
        loaded,
        view,
        mount,
        left,
        off_main: None,
        seen,
        paths,
        filters,
        omitted,
        withheld,
        unsearched,
        left_out,
        scanned: ScannedUnits::default(),
        unparsed: Mutex::default(),
        manifests: Mutex::new(manifests),
        languages,
        path_bytes,
        may_defer: false,
        read: OnceLock::new(),
    })
}
