//! Finds the documents of a segment that may match, by filters, trigrams and paths.
//!
//! Each part of the query gives two sets: documents that *may* match, and documents that *surely* match. NOT swaps and
//! complements them, since a trigram expression only ever says "may".

use std::collections::BTreeSet;
use std::sync::OnceLock;

use aeterna_syntax::structure::Unparsed;
use parking_lot::Mutex;

use super::compile::{Atom, Compiled, Expr};
use super::definitions::languages_of;
use super::files_left_out::FilesLeftOut;
use super::history::ScannedUnits;
use super::pace::{Pace, Stopped};
use super::response::{SKIPPED_ITEMS, SearchError, Visible};
use super::units::{AtomUnits, blocks_of_paths, units_of, units_of_text, visible_units};
use crate::IndexError;
use crate::bits::Bits;
use crate::document::{OmitReason, RepositoryId};
use crate::languages::Language;
use crate::plan::{Plan, RunSet};
use crate::query::Field;
use crate::query::tree::Scope;
use crate::segment::View;
use crate::segment::symbols::folded_name;
use crate::segment::tables::{Blob, PATH_BLOCK};
use crate::shard::Snapshot;
use crate::shard::snapshot::Loaded;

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
    pub(super) left_out: FilesLeftOut,
    pub(super) scanned: ScannedUnits,
    /// The verified documents whose structure is not known.
    pub(super) unparsed: Mutex<BTreeSet<(Unparsed, u32)>>,
    /// Languages of the documents that pass the filters, if the query asks for definitions.
    pub(crate) languages: Vec<Language>,
    /// Bytes read from the lists of paths.
    path_bytes: u64,
    /// Set by `read_lists`.
    read: OnceLock<Read>,
}

/// The documents and units that remain after a segment's trigram lists were read.
pub(crate) struct Read {
    /// Documents to verify.
    pub(crate) may: Bits,
    /// Units to search, by atom.
    units: Vec<AtomUnits>,
    /// Number of documents to verify that lack definitions, by reason, if the query asks for definitions.
    pub(crate) undefined: Vec<(OmitReason, u64)>,
    bytes: u64,
}

impl SegmentCandidates<'_> {
    pub(crate) fn blob_of(&self, document: u32) -> Blob {
        self.view.blobs.get(self.view.documents.get(document).blob)
    }

    /// Returns the documents whose text may match `plan`, which need not belong to an atom of the query.
    pub(crate) fn holding(&self, plan: &Plan) -> Result<Bits, IndexError> {
        let units = units_of_text(self.loaded, &self.view, plan, self.seen.as_ref())?;
        let documents = self.loaded.segment.unit_documents(&self.view);
        let mut set = Bits::none(self.view.documents.len());
        for unit in units.iter() {
            documents.of(unit).iter().for_each(|document| set.insert(*document));
        }
        Ok(set)
    }

    pub(crate) fn read(&self) -> Option<&Read> {
        self.read.get()
    }

    /// Reads the trigram lists on the first call; later calls return the cached result.
    pub(crate) fn read_lists(&self, query: &Compiled) -> Result<&Read, IndexError> {
        if let Some(read) = self.read.get() {
            return Ok(read);
        }
        let Self { snapshot, loaded, view, left, paths, filters, .. } = self;
        let mut finder = Finder { query, snapshot, loaded, view: view.clone(), posting_bytes: 0 };
        let is_empty = left.is_empty();
        let mut units = Vec::with_capacity(query.atoms.len());
        for atom in &query.atoms {
            units.push(match is_empty {
                true => AtomUnits::none(view.units.len()),
                false => finder.units(atom, self.seen.as_ref())?,
            });
        }
        let mut may = left.clone();
        if !is_empty {
            let defining = query.atoms.iter().map(|atom| finder.defining(atom));
            let defining = defining.collect::<Result<Vec<_>, _>>()?;
            may.and(&finder.evaluate(&query.expr, filters, (&units, &defining), paths).may);
        }
        let undefined = finder.undefined(&may);
        let bytes = finder.posting_bytes;
        Ok(self.read.get_or_init(|| Read { may, units, undefined, bytes }))
    }

    pub(crate) fn is_searched(&self) -> bool {
        !self.left.is_empty() && self.read().is_some()
    }

    pub(crate) fn has_candidates(&self) -> bool {
        self.read().is_some_and(|read| !read.may.is_empty())
    }

    /// Returns whether a unit may have a match of an atom. A match that spans units needs only one such unit, unless a
    /// line of its content is cut.
    pub(crate) fn may_hold(&self, atom: usize, unit: u32) -> bool {
        self.read().is_some_and(|read| read.units[atom].units.contains(unit))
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

/// Applies the filters and paths to a segment, and leaves the lists of its contents unread. When a limit is reached, no
/// document is left.
pub(crate) fn candidates<'a>(
    query: &Compiled,
    snapshot: &'a Snapshot,
    loaded: &'a Loaded,
    visible: &Visible,
    pace: &Pace,
) -> Result<SegmentCandidates<'a>, SearchError> {
    let view = loaded.segment.view()?;
    let mut finder = Finder { query, snapshot, loaded, view, posting_bytes: 0 };
    let mut allowed = finder.visible(visible);
    let is_visible = |id: &RepositoryId| visible.contains(id);
    let withheld = snapshot.withhold(loaded, &finder.view, is_visible, &mut allowed);
    let mut filters = Vec::with_capacity(query.filters.len());
    for filter in &query.filters {
        filters.push(finder.filter(filter)?);
    }
    // If the filters leave no document, the paths need not be read.
    let mut left = finder.left_by_filters(&query.expr, &filters, &allowed);
    if let Some(kind) = query.history {
        left.and(finder.view.commits().of_kind(kind));
    }
    let mut paths = Vec::with_capacity(query.atoms.len());
    for atom in &query.atoms {
        paths.push(match &atom.owner {
            _ if left.is_empty() => Bits::none(finder.documents()),
            Some(owner) => finder.owned_by(owner, &left, pace)?,
            None => finder.paths(atom, &allowed, pace)?,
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
    for (reason, documents) in finder.omitted(&left, &filters, &paths) {
        match query.history {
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
    let left_out = finder.files_left_out((&allowed, &left), &filters, &paths, pace)?;
    let Finder { view, posting_bytes: path_bytes, .. } = finder;
    let seen = if left.is_empty() { None } else { visible_units(snapshot, loaded, &view, visible) };
    let read = OnceLock::new();
    Ok(SegmentCandidates {
        snapshot,
        loaded,
        view,
        left,
        seen,
        paths,
        filters,
        omitted,
        unsearched,
        left_out,
        scanned: ScannedUnits::default(),
        unparsed: Mutex::default(),
        languages,
        path_bytes,
        read,
    })
}

pub(super) struct Finder<'a, 'q> {
    pub(super) query: &'q Compiled,
    pub(super) snapshot: &'q Snapshot,
    pub(super) loaded: &'a Loaded,
    pub(super) view: View<'a>,
    posting_bytes: u64,
}

impl Finder<'_, '_> {
    pub(super) fn documents(&self) -> u32 {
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
        let language = |document| {
            let number = self.view.documents.get(document).language;
            self.loaded.segment.languages.get(usize::from(number)).copied().flatten()
        };
        languages_of(left.iter().map(language))
    }

    /// Returns the documents that might match if their content were indexed.
    fn omitted(&self, left: &Bits, filters: &[Bits], paths: &[Bits]) -> Vec<(OmitReason, Bits)> {
        if left.is_empty() || !self.query.searches_text() {
            return Vec::new();
        }
        let omitted = self.loaded.segment.omitted(&self.view);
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
    pub(super) fn matches_with_any_content(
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
    fn undefined(&self, may: &Bits) -> Vec<(OmitReason, u64)> {
        let Some(symbols) = &self.loaded.symbols else { return Vec::new() };
        if !self.query.atoms.iter().any(|atom| atom.symbol.is_some()) {
            return Vec::new();
        }
        let counts = symbols.gaps().iter().map(|(blob, reason)| {
            let documents = self.view.documents_of(*blob);
            (*reason, documents.filter(|document| may.contains(*document)).count() as u64)
        });
        counts.filter(|(_, count)| *count > 0).collect()
    }

    fn units(&mut self, atom: &Atom, seen: Option<&Bits>) -> Result<AtomUnits, IndexError> {
        let count = self.view.units.len();
        if !atom.in_content && atom.symbol.is_none() {
            return Ok(AtomUnits::none(count));
        }
        let (units, bytes) = units_of(self.loaded, &self.view, atom.into(), seen)?;
        self.posting_bytes += bytes;
        Ok(units)
    }

    /// Returns the visible documents whose path the atom matches. The set is exact unless a limit is reached.
    fn paths(&mut self, atom: &Atom, allowed: &Bits, pace: &Pace) -> Result<Bits, IndexError> {
        let mut found = Bits::none(self.documents());
        if atom.field.is_some_and(Field::is_person) {
            return Ok(self.snapshot.by_person(&self.view, atom, pace));
        }
        if !atom.in_path {
            return Ok(self.query.commits_by_id(atom, &self.view).unwrap_or(found));
        }
        let (candidates, bytes) = blocks_of_paths(self.loaded, self.documents(), &atom.plan)?;
        self.posting_bytes += bytes;
        for block in candidates.iter() {
            let first = block * PATH_BLOCK;
            for document in first..self.documents().min(first + PATH_BLOCK) {
                if !allowed.contains(document) {
                    continue;
                }
                let Some(path) = self.query.path_of(&self.view, document) else { continue };
                match atom.finds.is_match(path, pace) {
                    Ok(true) => found.insert(document),
                    Ok(false) => {}
                    Err(Stopped) => return Ok(found),
                }
            }
        }
        self.query.add_former_paths((atom, &self.view), allowed, &mut found, pace)?;
        Ok(self.query.of_files(&self.view, found))
    }

    /// Returns the documents of units, and the empty ones if an empty text matches.
    fn documents_of_units(&self, units: &Bits, empty_text_matches: bool) -> Bits {
        let mut set = Bits::none(self.documents());
        let documents = self.loaded.segment.unit_documents(&self.view);
        for unit in units.iter() {
            documents.of(unit).iter().for_each(|document| set.insert(*document));
        }
        if empty_text_matches {
            for number in 0..self.view.blobs.len() {
                let blob = self.view.blobs.get(number);
                if blob.pieces == 0 && blob.omitted == 0 {
                    self.view.documents_of(number).for_each(|document| set.insert(document));
                }
            }
        }
        set
    }

    /// Returns the documents that may define an atom's name, if it has one and the names are indexed. A common name
    /// occurs in a thousand times more documents than define it.
    fn defining(&self, atom: &Atom) -> Result<Option<Bits>, IndexError> {
        let name =
            atom.symbol.as_ref().and_then(|scope| folded_name(scope.name.as_ref()?.as_bytes()));
        let (Some(name), Some(symbols)) = (name, &self.loaded.symbols) else { return Ok(None) };
        // Documents with missing definitions remain, so that the answer can count them.
        let incomplete = symbols.gaps().iter().map(|(blob, _)| *blob);
        let mut set = Bits::none(self.documents());
        for blob in symbols.defining(&name)?.into_iter().chain(incomplete) {
            self.view.documents_of(blob).for_each(|document| set.insert(document));
        }
        Ok(Some(set))
    }

    fn evaluate(
        &self,
        expr: &Expr,
        filters: &[Bits],
        (units, defining): (&[AtomUnits], &[Option<Bits>]),
        paths: &[Bits],
    ) -> Sets {
        let count = self.documents();
        let recurse = |child: &Expr| self.evaluate(child, filters, (units, defining), paths);
        match expr {
            Expr::All => Sets::exactly(Bits::all(count)),
            Expr::Nothing => Sets::exactly(Bits::none(count)),
            Expr::Filter(number) => Sets::exactly(filters[*number].clone()),
            Expr::Atom(number) => {
                let atom = &self.query.atoms[*number];
                let mut may =
                    self.documents_of_units(&units[*number].units, atom.plan.min_len == 0);
                if atom.field == Some(Field::Message) {
                    let commits = self.view.commits();
                    may.and(&commits.messages);
                    may = commits.widened(&may);
                }
                if let Some(defining) = &defining[*number] {
                    may.and(defining);
                }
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
