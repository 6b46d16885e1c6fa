//! Finds the units of a segment that contain the trigrams of a pattern.

use std::borrow::Cow;
use std::pin::Pin;
use std::sync::Arc;

use crate::IndexError;
use crate::bits::Bits;
use crate::document::RepositoryId;
use crate::plan::{Cost, Fragments, GramExpr, InLine, Plan, RowExpr, RunExpr, RunSet, Runs};
use crate::rounds;
use crate::search::compile::query::{Atom, Compiled};
use crate::search::results::response::Visible;
use crate::segment::postings::ListReader;
use crate::segment::tables::{Layout, PATH_BLOCK, section};
use crate::segment::{Outline, View};
use crate::shard::Snapshot;
use crate::shard::snapshot::Loaded;
use crate::trigram::Gram;

/// With this many units left, reading a further list of a large segment costs more than it saves.
const FEW_UNITS: u32 = 4;

/// If a plan has at least this many sieve rows, the sieve excludes as many units as the lists after the first
/// [`FEW_LISTS`] would.
const MANY_ROWS: usize = 8;
/// Number of lists that are read if a plan has [`MANY_ROWS`] sieve rows.
const FEW_LISTS: usize = 3;

/// With more anchors than this, it pays to read the lists of the grams between the runs of a pattern.
const MANY_ANCHORS: u32 = 64;

/// With more units than this, it pays to test them for the edges of a pattern, by their [`Cost`].
const MANY_UNITS: [u32; 2] = [256, 1024];

/// Looking up the range of one unit takes as long as testing this many ranges.
const LOOKUP_COST: usize = 8;

/// The units in which to search for an atom.
pub(crate) struct AtomUnits {
    pub(crate) units: Bits,
    /// If the atom has runs, those that the units may contain.
    pub(crate) anchors: RunSet,
}

impl AtomUnits {
    pub(crate) fn none(units: u32) -> Self {
        Self { units: Bits::none(units), anchors: 0 }
    }
}

/// Returns the units with texts of visible repositories, or `None` if all are visible.
pub(crate) fn visible_units(
    snapshot: &Snapshot,
    loaded: &Loaded,
    view: &View,
    visible: &Visible,
) -> Option<Bits> {
    let is_visible = |id: &RepositoryId| snapshot.infos.contains_key(id) && visible.contains(id);
    loaded.segment.units_of(view, is_visible)
}

/// Sorts the grams of a query by the number of visible units that contain them in the largest segment.
pub(crate) fn rarest_first(
    query: &mut Compiled,
    snapshots: &[Arc<Snapshot>],
    visible: &Visible,
) -> Result<(), IndexError> {
    let all = snapshots
        .iter()
        .flat_map(|snapshot| snapshot.segments.iter().map(move |loaded| (&**snapshot, loaded)));
    let Some((snapshot, largest)) = largest_segment(all) else { return Ok(()) };
    let of_atoms = query.atoms.iter().flat_map(|atom| Lookup::from(atom).gram_expressions());
    let of_phrase = query.wording.phrase.iter().map(|(plan, _)| &plan.expr);
    let sort = gram_sorter(snapshot, largest, visible, grams_of(of_atoms.chain(of_phrase)))?;
    for atom in &mut query.atoms {
        sort(&mut atom.plan.expr)?;
        atom.runs.iter_mut().try_for_each(|runs| runs.rarest_first(&sort))?;
    }
    query.wording.phrase.iter_mut().try_for_each(|(plan, _)| sort(&mut plan.expr).map(drop))
}

pub(crate) fn largest_segment<'a>(
    segments: impl Iterator<Item = (&'a Snapshot, &'a Loaded)>,
) -> Option<(&'a Snapshot, &'a Loaded)> {
    segments.max_by_key(|(_, loaded)| loaded.segment.meta.units)
}

/// Returns whether a segment has documents of a repository that the caller may see.
pub(crate) fn is_visible(loaded: &Loaded, visible: &Visible) -> bool {
    loaded.segment.meta.repositories.iter().any(|id| visible.contains(id))
}

/// Requests the tables and directories of each visible segment, which stay in memory after the first search.
pub(crate) fn request_tables(snapshots: &[Arc<Snapshot>], visible: &Visible) {
    let all = snapshots.iter().flat_map(|snapshot| &snapshot.segments);
    let unread = all.filter(|loaded| !loaded.segment.has_content_directory());
    for loaded in unread.filter(|loaded| is_visible(loaded, visible)) {
        loaded.segment.request_tables();
        loaded.segment.request_directories();
    }
}

pub(crate) fn grams_of<'e>(expressions: impl IntoIterator<Item = &'e GramExpr>) -> Vec<u32> {
    let mut grams = Vec::new();
    expressions.into_iter().for_each(|expr| expr.list_grams(&mut grams));
    grams
}

/// Returns a function that applies [`GramExpr::rarest_first`] with the counts of a segment's visible units, for
/// expressions of these `grams`.
pub(crate) fn gram_sorter<'a>(
    snapshot: &Snapshot,
    loaded: &'a Loaded,
    visible: &Visible,
    grams: Vec<u32>,
) -> Result<impl Fn(&mut GramExpr) -> Result<u32, IndexError> + use<'a>, IndexError> {
    let mut counted = None;
    if is_visible(loaded, visible) {
        let view = loaded.segment.paged_view()?;
        let seen = visible_units(snapshot, loaded, &view, visible);
        view.check()?;
        let lists = loaded.segment.content_lists()?;
        match seen {
            Some(_) => rounds::complete(lists.fetch_lists(&grams))?,
            None => rounds::complete(lists.fetch_counts(&grams))?,
        }
        counted = Some((lists, seen));
    }
    let count = move |gram: Gram| {
        let Some((lists, seen)) = &counted else { return Ok(0) };
        let Some(place) = lists.find(gram.number())? else { return Ok(0) };
        let Some(seen) = seen else { return lists.count(place) };
        let mut units = Bits::none(seen.len());
        lists.read(place, &mut units)?;
        units.and(seen);
        Ok(units.count())
    };
    Ok(move |expr: &mut GramExpr| expr.rarest_first(&count))
}

/// Returns the visible units that may have a match of a pattern that is no atom.
pub(crate) async fn units_of_text(
    loaded: &Loaded,
    view: &View<'_>,
    (plan, rows): &(Plan, RowExpr),
    seen: Option<&Bits>,
) -> Result<Bits, IndexError> {
    let lookup = Lookup { plan, rows, runs: None, fragments: None };
    Ok(units_of(loaded, view, lookup, seen).await?.0.units)
}

/// The conditions by which the units of a pattern are selected.
#[derive(Clone, Copy)]
pub(crate) struct Lookup<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) rows: &'a RowExpr,
    pub(crate) runs: Option<&'a Runs>,
    pub(crate) fragments: Option<&'a Fragments>,
}

impl<'a> From<&'a Atom> for Lookup<'a> {
    fn from(atom: &'a Atom) -> Self {
        let runs = atom.runs.as_ref();
        let fragments = atom.fragments.as_ref();
        Self { plan: &atom.plan, rows: &atom.rows, runs, fragments }
    }
}

impl<'a> Lookup<'a> {
    pub(super) fn in_line(self) -> InLine<'a> {
        InLine { grams: &self.plan.expr, rows: self.rows, fragments: self.fragments }
    }

    pub(crate) fn gram_expressions(self) -> impl Iterator<Item = &'a GramExpr> {
        let runs = self.runs.into_iter().flat_map(|runs| &runs.runs);
        runs.map(|run| &run.expr).chain([&self.plan.expr])
    }
}

/// Returns the visible units to search for a pattern, and the number of bytes read from lists.
pub(crate) async fn units_of(
    loaded: &Loaded,
    view: &View<'_>,
    lookup: Lookup<'_>,
    seen: Option<&Bits>,
) -> Result<(AtomUnits, u64), IndexError> {
    let Lookup { plan, runs, .. } = lookup;
    let lists = loaded.segment.content_lists()?;
    let mut reader = UnitReader::of_contents(&lists, view, seen);
    if plan.crosses_lines {
        view.fetch_section(section::WIDE).await;
    }
    let Some(runs) = runs else {
        let units = reader.matching(view, lookup).await?;
        return Ok((AtomUnits { units, anchors: 0 }, reader.bytes));
    };
    let parts = Parts { runs, ranges: view.segment.wide(view, true), few: FEW_UNITS };
    let mut found = reader.anchors(view, parts, &runs.needed, reader.visible()).await?;
    if found.units.count() > MANY_ANCHORS {
        reader.wide = touched(parts.ranges, &found.units).into();
        found.units.and(&reader.read(&plan.expr, None).await?);
    }
    Ok((found, reader.bytes))
}

/// Returns those of an atom's `units` that have its edges of one cost, or `None` if it is not worth reading them.
pub(crate) async fn with_edges(
    view: &View<'_>,
    atom: &Atom,
    units: &Bits,
    cost: Cost,
) -> Result<Option<Bits>, IndexError> {
    if !atom.has_edges(cost) || units.count() <= MANY_UNITS[cost as usize] {
        return Ok(None);
    }
    let lists = view.segment.content_lists()?;
    let mut reader = UnitReader::of_contents(&lists, view, None);
    let mut sifted = units.clone();
    for edge in &atom.edges {
        if edge.cost() != cost {
            continue;
        }
        let mut failing = sifted.clone();
        for (grams, rows) in edge.alternatives() {
            let mut passing = failing.clone();
            reader.narrow(&grams, &mut passing)?;
            view.request_first_rows(&rows)?;
            rounds::Pause(view.outline.is_small && view.may_be_cold()).await;
            view.sift(&rows, &mut passing).await?;
            failing.and_not(&passing);
        }
        sifted.and_not(&failing);
    }
    // The sieve does not apply to units without lists, or to those of a line that spans several.
    sifted.or(&reader.always);
    for (first, end) in touched(view.segment.wide(view, false), units) {
        sifted.insert_range(first, end);
    }
    sifted.and(units);
    Ok(Some(sifted))
}

/// Returns the blocks of paths that may have a match, and the number of bytes read from lists.
pub(crate) async fn blocks_of_paths(
    loaded: &Loaded,
    documents: u32,
    plan: &Plan,
) -> Result<(Bits, u64), IndexError> {
    let blocks = documents.div_ceil(PATH_BLOCK);
    let lists = loaded.segment.path_lists()?;
    let always = Bits::none(blocks);
    let wide = Cow::default();
    let mut reader = UnitReader {
        lists: &lists,
        wide,
        units: blocks,
        bytes: 0,
        always,
        seen: None,
        few: FEW_UNITS,
    };
    let found = reader.read(&plan.expr, None).await?;
    Ok((found, reader.bytes))
}

/// The sieve that follows the lists, and the units to which it is applied.
struct Sifting<'s> {
    view: &'s View<'s>,
    rows: &'s RowExpr,
    within: Option<&'s Bits>,
}

/// The runs or the fragments of a pattern.
#[derive(Clone, Copy)]
struct Parts<'p> {
    runs: &'p Runs,
    /// Ranges of units over which the parts of one match can be spread.
    ranges: &'p [(u32, u32)],
    /// Number of anchors at which no further parts are looked up.
    few: u32,
}

type Anchors<'f> = Pin<Box<dyn Future<Output = Result<AtomUnits, IndexError>> + Send + 'f>>;

struct UnitReader<'a> {
    lists: &'a ListReader<'a>,
    /// Ranges of units that contain one text: a gram in any unit of a range counts for all of them.
    wide: Cow<'a, [(u32, u32)]>,
    units: u32,
    bytes: u64,
    /// Units that an earlier version left without lists, which always remain candidates.
    always: Bits,
    /// Units with visible texts, or `None` for all. Intermediate results are restricted to these units, so that hidden
    /// texts do not influence which lists are read.
    seen: Option<&'a Bits>,
    /// Number of units at which no further lists are read.
    few: u32,
}

impl<'a> UnitReader<'a> {
    /// Creates a reader for patterns within a line.
    fn of_contents(lists: &'a ListReader<'a>, view: &View<'a>, seen: Option<&'a Bits>) -> Self {
        let units = view.units.len();
        let wide = view.cut_without_overlap().into();
        let always = Bits::of(units, view.unlisted.iter());
        let few = if view.outline.is_small { 0 } else { FEW_UNITS };
        Self { lists, wide, units, bytes: 0, always, seen, few }
    }

    fn visible(&self) -> Bits {
        self.seen.cloned().unwrap_or_else(|| Bits::all(self.units))
    }

    /// Returns the units of a pattern without runs. If it crosses lines, these are all units of their texts.
    async fn matching(&mut self, view: &View<'a>, lookup: Lookup<'_>) -> Result<Bits, IndexError> {
        let (Lookup { plan, rows, .. }, visible) = (lookup, self.visible());
        if !plan.crosses_lines {
            return self.in_lines(view, lookup.in_line(), &visible).await;
        }
        self.wide = view.segment.wide(view, true).into();
        let mut units = self.read(&plan.expr, Some(Sifting { view, rows, within: None })).await?;
        units.and(&visible);
        Ok(units)
    }

    /// Returns units of `within`, one of which every match touches.
    async fn in_lines(
        &mut self,
        view: &View<'_>,
        pattern: InLine<'_>,
        within: &Bits,
    ) -> Result<Bits, IndexError> {
        let mut units = self.in_units(view, pattern.grams, pattern.rows, within).await?;
        if let Some((fragments, lines)) = pattern.fragments.zip(view.outline.long_lines.as_ref()) {
            let mut cut = lines.units.clone();
            cut.and(within);
            if !cut.is_empty()
                && let Some(runs) = fragments.runs()
            {
                let parts = Parts { runs, ranges: &lines.ranges, few: 0 };
                cut = self.anchors(view, parts, &runs.needed, cut).await?.units;
            }
            units.or(&cut);
        }
        Ok(units)
    }

    /// Returns the units of `within` that may have these grams and rows.
    async fn in_units(
        &mut self,
        view: &View<'_>,
        expr: &GramExpr,
        rows: &RowExpr,
        within: &Bits,
    ) -> Result<Bits, IndexError> {
        let Outline { is_small, is_sieved, is_listed, .. } = *view.outline;
        let has_many_rows = if is_small {
            is_sieved && rows.least_rows() >= FEW_LISTS
        } else {
            view.has_sieves() && rows.least_rows() >= MANY_ROWS
        };
        // The sieves of the history are too narrow to replace lists.
        let is_sifted = has_many_rows && view.segment.meta.layout == Layout::Code;
        let first = || {
            if is_sifted {
                Cow::Owned(expr.first_conditions(FEW_LISTS))
            } else {
                Cow::Borrowed(expr)
            }
        };
        let mut units = within.clone();
        // In a small segment, a row of the sieve costs less than finding a list.
        if is_small && is_sieved && is_listed && !view.may_be_cold() {
            view.sift(rows, &mut units).await?;
            if units.is_empty() {
                return Ok(units);
            }
            let first = first();
            self.fetch_lists(&first).await?;
            self.narrow(&first, &mut units)?;
        } else {
            units.and(
                &self.read(&first(), Some(Sifting { view, rows, within: Some(within) })).await?,
            );
        }
        // Random data fills its sieve, so only the other lists can rule it out.
        if is_sifted && let Some(dense) = view.outline.dense.as_ref() {
            let mut left = units.clone();
            left.and(dense);
            if !left.is_empty() {
                self.lists.fetch_lists(&grams_of([expr])).await?;
                self.narrow(expr, &mut left)?;
                units.and_not(dense);
                units.or(&left);
            }
        }
        Ok(units)
    }

    /// Returns the units of `within` that may contain the pattern's rarest part, in ranges that also have its other
    /// parts. Every match overlaps one of these units.
    fn anchors<'f>(
        &'f mut self,
        view: &'f View<'f>,
        of: Parts<'f>,
        needed: &'f RunExpr,
        mut within: Bits,
    ) -> Anchors<'f> {
        Box::pin(async move {
            match needed {
                RunExpr::Run(number) => {
                    let units =
                        self.in_lines(view, of.runs.runs[*number].in_line(), &within).await?;
                    Ok(AtomUnits { units, anchors: 1 << number })
                }
                RunExpr::Or(branches) => {
                    let mut all = AtomUnits::none(self.units);
                    for branch in branches {
                        let found = self.anchors(view, of, branch, within.clone()).await?;
                        all.units.or(&found.units);
                        all.anchors |= found.anchors;
                    }
                    Ok(all)
                }
                RunExpr::And(parts) => {
                    let mut rarest: Option<AtomUnits> = None;
                    for part in parts {
                        let found = self.anchors(view, of, part, within.clone()).await?;
                        within.and(&spread(of.ranges, found.units.clone()));
                        rarest.iter_mut().for_each(|rarest| rarest.units.and(&within));
                        let both = rarest.into_iter().chain([found]);
                        rarest = both.min_by_key(|it| it.units.count());
                        if rarest.as_ref().is_some_and(|it| it.units.count() <= of.few) {
                            break;
                        }
                    }
                    Ok(rarest.unwrap_or(AtomUnits { units: within, anchors: RunSet::MAX }))
                }
            }
        })
    }

    /// Returns the units that remain after the lists and the sieve. The sieve does not apply to texts that span several
    /// units.
    async fn read(
        &mut self,
        expr: &GramExpr,
        sifting: Option<Sifting<'_>>,
    ) -> Result<Bits, IndexError> {
        if let Some(sifting) = &sifting {
            sifting.view.request_first_rows(sifting.rows)?;
        }
        self.fetch_lists(expr).await?;
        let mut units = self.evaluate(expr)?;
        if let Some(Sifting { view, rows, within }) = sifting
            && !units.is_empty()
        {
            let mut wide = touched(&self.wide, &units);
            wide.retain(|(first, _)| units.contains(*first));
            within.into_iter().for_each(|within| units.and(within));
            view.sift(rows, &mut units).await?;
            wide.into_iter().for_each(|(first, end)| units.insert_range(first, end));
        }
        if !matches!(expr, GramExpr::Nothing) {
            // A unit without lists makes its whole text a candidate.
            units.or(&spread(&self.wide, self.always.clone()));
        }
        Ok(units)
    }

    /// Fetches the lists of the rarest grams, and all others if those leave more than a few units. A small segment
    /// gets all at once.
    async fn fetch_lists(&mut self, expr: &GramExpr) -> Result<(), IndexError> {
        if !self.lists.may_be_cold() {
            return Ok(());
        }
        let rarest = if self.few > 0 { expr.first_conditions(FEW_LISTS) } else { expr.clone() };
        let first = grams_of([&rarest]);
        let all = grams_of([expr]);
        self.lists.fetch_lists(&first).await?;
        if first.len() < all.len() {
            let counted = self.bytes;
            let left = self.evaluate(&rarest)?.count();
            self.bytes = counted;
            if left > self.few {
                self.lists.fetch_lists(&all).await?;
            }
        }
        Ok(())
    }

    fn evaluate(&mut self, expr: &GramExpr) -> Result<Bits, IndexError> {
        match expr {
            GramExpr::All => Ok(Bits::all(self.units)),
            GramExpr::Nothing => Ok(Bits::none(self.units)),
            GramExpr::Gram(_) => self.or(std::slice::from_ref(expr)),
            GramExpr::Or(children) => self.or(children),
            GramExpr::And(children) => self.and(children),
        }
    }

    /// Removes the units that lack the grams, and reads no further lists once none is left.
    fn narrow(&mut self, expr: &GramExpr, units: &mut Bits) -> Result<(), IndexError> {
        match expr {
            _ if units.is_empty() => {}
            GramExpr::And(all) => all.iter().try_for_each(|one| self.narrow(one, units))?,
            _ => units.and(&self.evaluate(expr)?),
        }
        Ok(())
    }

    /// Reads the lists of the rarest grams, which come first, until few units are left.
    fn and(&mut self, children: &[GramExpr]) -> Result<Bits, IndexError> {
        let mut left: Option<Bits> = None;
        for child in children {
            match &mut left {
                None => left = Some(self.evaluate(child)?),
                Some(units) if units.count() <= self.few => break,
                Some(units) => units.and(&self.evaluate(child)?),
            }
        }
        Ok(left.unwrap_or_else(|| Bits::all(self.units)))
    }

    fn or(&mut self, children: &[GramExpr]) -> Result<Bits, IndexError> {
        let mut units = Bits::none(self.units);
        for child in children {
            let GramExpr::Gram(gram) = child else { continue };
            if let Some(place) = self.lists.find(gram.number())? {
                self.bytes += self.lists.read(place, &mut units)? as u64;
            }
        }
        let mut units = spread(&self.wide, units);
        if let Some(seen) = self.seen {
            units.and(seen);
        }
        for child in children.iter().filter(|child| !matches!(child, GramExpr::Gram(_))) {
            units.or(&self.evaluate(child)?);
        }
        Ok(units)
    }
}

/// Extends each unit to all units of its text.
fn spread(wide: &[(u32, u32)], mut units: Bits) -> Bits {
    touched(wide, &units).into_iter().for_each(|(first, end)| units.insert_range(first, end));
    units
}

/// Returns those of the ascending ranges that contain one of the units.
fn touched(wide: &[(u32, u32)], units: &Bits) -> Vec<(u32, u32)> {
    if wide.len() <= LOOKUP_COST || wide.len() <= units.count() as usize * LOOKUP_COST {
        return wide.iter().copied().filter(|(first, end)| units.any_in(*first, *end)).collect();
    }
    let mut found = Vec::new();
    let mut rest = wide;
    for unit in units.iter() {
        rest = &rest[rest.partition_point(|(_, end)| *end <= unit)..];
        let count = rest.iter().take_while(|(first, _)| *first <= unit).count();
        found.extend(&rest[..count]);
        rest = &rest[count..];
    }
    found
}
