//! Finds the documents of a segment that may match, by filters, trigrams and paths.
//!
//! Each part of the query gives two sets: documents that *may* match, and documents that *surely* match. NOT swaps and
//! complements them, since a trigram expression only ever says "may".

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;

use aeterna_query::Field;
use aeterna_query::tree::{Filter, Scope};
use aeterna_syntax::structure::Unparsed;
use parking_lot::Mutex;

use super::deferred::{Deferred, can_defer, is_common};
use super::shortcuts::Shortcuts;
use super::units::{AtomUnits, blocks_of_paths, units_of, units_of_text, visible_units};
use crate::IndexError;
use crate::bits::Bits;
use crate::document::{OmitReason, RepositoryId};
use crate::languages::Language;
use crate::plan::{Plan, RunSet};
use crate::rounds::{self, Pause};
use crate::search::compile::query::{Atom, Compiled, CompiledFilter, Expr};
use crate::search::dependencies::Manifests;
use crate::search::gaps::definitions::languages_of;
use crate::search::gaps::files_left_out::FilesLeftOut;
use crate::search::history::ScannedUnits;
use crate::search::results::response::{SKIPPED_ITEMS, SearchFailure, Visible};
use crate::search::running::pace::{Pace, Stopped};
use crate::search::running::workers::Workers;
use crate::search::submodules::mounted::Mounted;
use crate::segment::View;
use crate::segment::symbols::folded_name;
use crate::segment::tables::{Blob, PATH_BLOCK, section};
use crate::shard::Snapshot;
use crate::shard::snapshot::Loaded;

/// Number of the rarest grams that are looked up among the names of definitions. Further ones exclude few documents.
const NAME_LISTS: usize = 8;

#[derive(Clone)]
struct Sets {
    may: Bits,
    sure: Bits,
}

impl Sets {
    fn exactly(set: Bits) -> Self {
        Self { sure: set.clone(), may: set }
    }
}

pub(crate) struct SegmentCandidates<'a> {
    pub(crate) snapshot: &'a Snapshot,
    pub(crate) loaded: &'a Loaded,
    pub(crate) view: View<'a>,
    /// Set if the documents are searched as files of a submodule.
    pub(crate) mount: Option<&'a Mounted>,
    /// Visible documents that pass the filters.
    pub(crate) left: Bits,
    /// Units with visible texts; `None` if all texts are visible.
    seen: Option<Bits>,
    /// Documents whose path matches, by atom.
    pub(crate) paths: Vec<Bits>,
    /// Documents that pass, by filter.
    pub(crate) filters: Vec<Bits>,
    /// Number of documents that may match but have no content in the index, by reason.
    pub(crate) omitted: Vec<(OmitReason, u64)>,
    /// The first few omitted documents. Only a history search sets this; it names them instead of counting them.
    pub(crate) unsearched: Vec<u32>,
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
    /// Number of documents to verify that lack definitions, by reason, if the query asks for definitions.
    pub(crate) undefined: Vec<(OmitReason, u64)>,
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

    /// Returns the documents whose text may match `plan`, which need not belong to an atom of the query.
    pub(crate) async fn holding(&self, plan: &Plan) -> Result<Bits, IndexError> {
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
            let may_defer = self.may_defer && can_defer(query, number);
            lookups.push(finder.matching(atom, self.seen.as_ref(), may_defer));
        }
        let (mut texts, mut deferred) = (Vec::with_capacity(query.atoms.len()), Vec::new());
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
        read.may.and(&finder.evaluate(&query.expr, filters, &texts, paths).may);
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

/// Reads the lists of several segments in the same rounds. Call it during the search's turn.
pub(crate) fn read_all_lists(
    query: &Compiled,
    segments: Vec<&SegmentCandidates>,
    workers: &Workers,
) -> Result<(), IndexError> {
    let reads = workers.in_rounds(segments, |segment| segment.read_lists(query));
    reads.into_iter().try_for_each(|read| read.map(drop))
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
    let mut filters = Vec::with_capacity(query.filters.len());
    for filter in &query.filters {
        filters.push(match mount.and_then(|mount| mount.passing(loaded, filter)) {
            Some(passing) => passing,
            None => finder.filter(filter)?,
        });
    }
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
    let (pace, mut path_bytes) = (&pace, 0);
    let mut paths = Vec::with_capacity(query.atoms.len());
    for (atom, runs) in query.atoms.iter().zip(runs) {
        let (runs, bytes) = runs?;
        path_bytes += bytes;
        paths.push(match &atom.owner {
            _ if left.is_empty() => Bits::none(finder.documents()),
            Some(owner) => finder.owned_by(owner, &left, pace)?,
            None => finder.paths(atom, runs, &allowed, pace)?,
        });
        if pace.has_run_out() {
            left = Bits::none(finder.documents());
        }
    }
    let languages = match query.asks_for_definitions() {
        true => finder.languages(left.clone(), &query.expr, &paths),
        false => Vec::new(),
    };
    let (mut omitted, mut unsearched) = (Vec::new(), Vec::new());
    let mut manifests = Manifests::default();
    for (reason, documents) in finder.omitted(&left, &filters, &paths) {
        match query.history {
            None if query.dependencies => manifests.add_omitted(&finder, reason, &documents),
            None => omitted.push((reason, u64::from(documents.count()))),
            Some(_) if reason.may_hide_text() => {
                unsearched.extend(documents.iter().take(SKIPPED_ITEMS));
            }
            Some(_) => {}
        }
    }
    if let Some(withheld) = withheld
        && query.searches_text()
    {
        let withheld = finder.left_by_filters(&query.expr, &filters, &withheld).count();
        omitted.extend((withheld > 0).then(|| (OmitReason::Missing, u64::from(withheld))));
    }
    let left_out = finder.files_left_out(&allowed, &left, &filters, &paths, pace)?;
    let seen = if left.is_empty() { None } else { visible_units(snapshot, loaded, &view, visible) };
    view.check()?;
    Ok(SegmentCandidates {
        snapshot,
        loaded,
        view,
        mount,
        left,
        seen,
        paths,
        filters,
        omitted,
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

pub(crate) struct Finder<'a, 'q> {
    pub(crate) query: &'q Compiled,
    pub(crate) snapshot: &'q Snapshot,
    pub(crate) loaded: &'a Loaded,
    pub(crate) view: &'q View<'a>,
    mount: Option<&'q Mounted>,
}

impl Finder<'_, '_> {
    pub(crate) fn documents(&self) -> u32 {
        self.view.documents.len()
    }

    /// Applies the filters that every match must pass.
    fn left_by_filters(&self, expr: &Expr, filters: &[Bits], allowed: &Bits) -> Bits {
        let mut left = allowed.clone();
        let mut narrow = |expr: &Expr| match expr {
            Expr::Filter(number) => left.and(&filters[*number]),
            Expr::Nothing => left = Bits::none(left.len()),
            _ => {}
        };
        match expr {
            Expr::And(children) => children.iter().for_each(narrow),
            other => narrow(other),
        }
        left
    }

    /// Returns the languages of documents, without those whose path cannot match.
    fn languages(&self, mut left: Bits, expr: &Expr, paths: &[Bits]) -> Vec<Language> {
        let atoms = &self.query.atoms;
        if let Expr::And(children) = expr {
            for child in children {
                if let Expr::Atom(number) = child
                    && matches!(atoms[*number].pattern.scope, Scope::Path)
                {
                    left.and(&paths[*number]);
                }
            }
        }
        languages_of(self.view.languages_in(&left).into_iter())
    }

    /// Requests the attributes of all documents that the filters and [`Self::languages`] read.
    fn fetch_attributes(&self) -> Pause {
        use CompiledFilter::{ExcludedLanguage, Other};
        let reads_sets = |filter: &CompiledFilter| {
            matches!(filter, Other(Filter::Language(_) | Filter::Test) | ExcludedLanguage(_))
        };
        let fetch = |number| self.view.fetch_section(number);
        match self.query.filters.iter().any(reads_sets) {
            true => fetch(section::LANGUAGES) | fetch(section::PATH_SETS),
            false if self.query.asks_for_definitions() => fetch(section::LANGUAGES),
            false => Pause(false),
        }
    }

    /// Returns the documents that might match if their content were indexed.
    fn omitted(&self, left: &Bits, filters: &[Bits], paths: &[Bits]) -> Vec<(OmitReason, Bits)> {
        if left.is_empty() || !self.query.searches_text() {
            return Vec::new();
        }
        let omitted = self.loaded.segment.omitted(self.view);
        if omitted.is_empty() {
            return Vec::new();
        }
        let mut open = self.matches_with_any_content(&self.query.expr, false, filters, paths);
        open.and(left);
        let sets = omitted.iter().map(|(reason, documents)| {
            let mut documents = documents.clone();
            documents.and(&open);
            (*reason, documents)
        });
        sets.filter(|(_, documents)| !documents.is_empty()).collect()
    }

    /// Returns the documents that would satisfy the expression, or its negation, with suitable content.
    pub(crate) fn matches_with_any_content(
        &self,
        expr: &Expr,
        negated: bool,
        filters: &[Bits],
        paths: &[Bits],
    ) -> Bits {
        let count = self.documents();
        let signed = |set: &Bits| if negated { set.clone().complement() } else { set.clone() };
        match expr {
            Expr::All => signed(&Bits::all(count)),
            Expr::Nothing => signed(&Bits::none(count)),
            Expr::Filter(number) => signed(&filters[*number]),
            Expr::Atom(number) => {
                let atom = &self.query.atoms[*number];
                match !negated && (atom.in_content || atom.symbol.is_some()) {
                    true => Bits::all(count),
                    false => signed(&paths[*number]),
                }
            }
            Expr::Not(child) => self.matches_with_any_content(child, !negated, filters, paths),
            Expr::And(children) | Expr::Or(children) => {
                let all = matches!(expr, Expr::And(_)) != negated;
                let mut sets = if all { Bits::all(count) } else { Bits::none(count) };
                for child in children {
                    let child = self.matches_with_any_content(child, negated, filters, paths);
                    if all { sets.and(&child) } else { sets.or(&child) }
                }
                sets
            }
        }
    }

    /// Counts the documents in `may` that lack definitions, if the query asks for definitions.
    async fn undefined(&self, may: &Bits) -> Vec<(OmitReason, u64)> {
        let Some(symbols) = &self.loaded.symbols else { return Vec::new() };
        if !self.query.atoms.iter().any(|atom| atom.symbol.is_some()) {
            return Vec::new();
        }
        let blobs: Vec<u32> = symbols.gaps().iter().map(|(blob, _)| *blob).collect();
        self.view.fetch_documents_of(&blobs).await;
        let counts = symbols.gaps().iter().map(|(blob, reason)| {
            let documents = self.view.documents_of(*blob);
            (*reason, documents.filter(|document| may.contains(*document)).count() as u64)
        });
        counts.filter(|(_, count)| *count > 0).collect()
    }

    /// Like [`Self::texts`], but leaves out the documents that lack a definition which the atom asks for.
    async fn matching(
        &self,
        atom: &Atom,
        seen: Option<&Bits>,
        may_defer: bool,
    ) -> Result<(AtomUnits, Option<Bits>, u64), IndexError> {
        // Only a cold segment looks up the names before it knows that any text may match, which saves it rounds.
        let is_early = atom.symbol.is_some() && self.view.may_be_cold();
        let early = async { if is_early { self.defining(atom).await } else { Ok(None) } };
        let (found, early) = rounds::both(self.texts(atom, seen, may_defer), early).await;
        let ((units, mut documents, bytes), early) = (found?, early?);
        if let Some(documents) = documents.as_mut().filter(|documents| !documents.is_empty()) {
            let defining = if is_early { early } else { self.defining(atom).await? };
            defining.iter().for_each(|defining| documents.and(defining));
        }
        Ok((units, documents, bytes))
    }

    /// Returns the units to search for an atom, the documents whose text may match, and the bytes read from lists. The
    /// documents are `None` if the atom is deferred.
    async fn texts(
        &self,
        atom: &Atom,
        seen: Option<&Bits>,
        may_defer: bool,
    ) -> Result<(AtomUnits, Option<Bits>, u64), IndexError> {
        let (units, bytes) = match atom.in_content || atom.symbol.is_some() {
            true => units_of(self.loaded, self.view, atom.into(), seen).await?,
            false => (AtomUnits::none(self.view.units.len()), 0),
        };
        if may_defer && is_common(&units.units) && !self.view.may_be_cold() {
            return Ok((units, None, bytes));
        }
        self.view.fetch_unit_documents(&units.units).await;
        let mut documents = self.view.documents_of_units(&units.units);
        if atom.plan.min_len == 0 {
            documents.or(&self.view.empty_documents());
        }
        if atom.field == Some(Field::Message) {
            let commits = self.view.commits();
            documents.and(&commits.messages);
            documents = commits.widened(&documents);
        }
        Ok((units, Some(documents), bytes))
    }

    /// Returns the blocks with visible documents whose paths the atom may match, and the bytes read from lists. It
    /// also fetches these paths.
    async fn path_runs(
        &self,
        atom: &Atom,
        allowed: &Bits,
        is_searched: bool,
    ) -> Result<(Vec<Range<u32>>, u64), IndexError> {
        let is_of_others = atom.owner.is_some() || atom.field.is_some_and(Field::is_person);
        if !is_searched || !atom.in_path || is_of_others {
            return Ok((Vec::new(), 0));
        }
        // The lists lack the trigrams of a submodule's folder.
        if let Some(mount) = self.mount {
            let runs = vec![self.view.documents_in(mount.id)];
            self.view.fetch_paths(&runs).await;
            return Ok((runs, 0));
        }
        let (blocks, bytes) = blocks_of_paths(self.loaded, self.documents(), &atom.plan).await?;
        let documents =
            |block: u32| block * PATH_BLOCK..allowed.len().min((block + 1) * PATH_BLOCK);
        let runs: Vec<Range<u32>> =
            blocks.iter().map(documents).filter(|run| allowed.any_in(run.start, run.end)).collect();
        self.view.fetch_paths(&runs).await;
        Ok((runs, bytes))
    }

    /// Returns the visible documents whose path the atom matches. The set is exact unless a limit is reached.
    fn paths(
        &self,
        atom: &Atom,
        runs: Vec<Range<u32>>,
        allowed: &Bits,
        pace: &Pace,
    ) -> Result<Bits, IndexError> {
        let mut found = Bits::none(self.documents());
        if atom.field.is_some_and(Field::is_person) {
            return self.snapshot.by_person(self.view, atom, pace);
        }
        if !atom.in_path {
            return Ok(self.query.commits_by_id(atom, self.view).unwrap_or(found));
        }
        for run in runs {
            for document in run.filter(|document| allowed.contains(*document)) {
                let Some(path) = self.query.path_of(self.view, document) else { continue };
                let whole = self.mount.map(|mount| mount.whole_path(path));
                match atom.finds.is_match(whole.as_deref().unwrap_or(path), pace) {
                    Ok(true) => found.insert(document),
                    Ok(false) => {}
                    Err(Stopped) => return Ok(found),
                }
            }
        }
        self.query.add_former_paths(atom, self.view, allowed, &mut found, pace)?;
        Ok(self.query.of_files(self.view, found))
    }

    /// Returns the documents that may have a definition that the atom matches; `None` if all may. A common name occurs
    /// in a thousand times more documents than define it.
    async fn defining(&self, atom: &Atom) -> Result<Option<Bits>, IndexError> {
        let (Some(scope), Some(symbols)) = (&atom.symbol, &self.loaded.symbols) else {
            return Ok(None);
        };
        let blobs = match scope.name.as_ref().and_then(|name| folded_name(name.as_bytes())) {
            Some(name) => Some(symbols.defining(&name).await?),
            None => symbols.may_define(&atom.plan.expr.first_conditions(NAME_LISTS)).await?,
        };
        let Some(mut blobs) = blobs else { return Ok(None) };
        // Documents with missing definitions remain, so that the answer can count them.
        blobs.extend(symbols.gaps().iter().map(|(blob, _)| *blob));
        Ok(Some(self.view.documents_of_blobs(&blobs).await))
    }

    /// `texts` has the documents whose text may match, by atom.
    fn evaluate(&self, expr: &Expr, filters: &[Bits], texts: &[Bits], paths: &[Bits]) -> Sets {
        let count = self.documents();
        let recurse = |child: &Expr| self.evaluate(child, filters, texts, paths);
        match expr {
            Expr::All => Sets::exactly(Bits::all(count)),
            Expr::Nothing => Sets::exactly(Bits::none(count)),
            Expr::Filter(number) => Sets::exactly(filters[*number].clone()),
            Expr::Atom(number) => {
                let mut may = texts[*number].clone();
                may.or(&paths[*number]);
                Sets { may, sure: paths[*number].clone() }
            }
            Expr::And(children) => {
                let mut sets = Sets::exactly(Bits::all(count));
                for child in children.iter().map(recurse) {
                    sets.may.and(&child.may);
                    sets.sure.and(&child.sure);
                }
                sets
            }
            Expr::Or(children) => {
                let mut sets = Sets::exactly(Bits::none(count));
                for child in children.iter().map(recurse) {
                    sets.may.or(&child.may);
                    sets.sure.or(&child.sure);
                }
                sets
            }
            Expr::Not(child) => {
                let child = recurse(child);
                Sets { may: child.sure.complement(), sure: child.may.complement() }
            }
        }
    }
}
