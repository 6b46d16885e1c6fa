//! Finds the units of a segment that contain the trigrams of a pattern.

use std::sync::Arc;

use super::response::Visible;
use crate::IndexError;
use crate::bits::Bits;
use crate::document::RepositoryId;
use crate::plan::{GramExpr, Plan};
use crate::segment::View;
use crate::segment::postings::{ListLocation, ListReader};
use crate::segment::tables::{Layout, PATH_BLOCK};
use crate::shard::Snapshot;
use crate::shard::snapshot::Loaded;

/// With this many units left, reading a further list costs more than it saves.
const FEW_UNITS: u32 = 4;

/// If a plan has at least this many sieve rows, the sieve excludes as many units as the lists after the first
/// [`FEW_LISTS`] would.
const MANY_ROWS: usize = 8;
/// Number of lists that are read if a plan has [`MANY_ROWS`] sieve rows.
const FEW_LISTS: usize = 3;

/// Returns the units with texts of visible repositories, or `None` if all are visible.
pub(super) fn visible_units(
    snapshot: &Snapshot,
    loaded: &Loaded,
    view: &View,
    visible: &Visible,
) -> Option<Bits> {
    let is_visible = |id: &RepositoryId| snapshot.infos.contains_key(id) && visible.contains(id);
    loaded.segment.units_of(view, is_visible)
}

/// Sorts the grams of plans by the number of visible units that contain them in the largest segment.
pub(super) fn rarest_first<'a>(
    plans: impl Iterator<Item = &'a mut Plan>,
    snapshots: &[Arc<Snapshot>],
    visible: &Visible,
) -> Result<(), IndexError> {
    let all = snapshots
        .iter()
        .flat_map(|snapshot| snapshot.segments.iter().map(move |loaded| (&**snapshot, loaded)));
    let largest = all.max_by_key(|(_, loaded)| loaded.segment.meta.units);
    let Some((snapshot, largest)) = largest else { return Ok(()) };
    let view = largest.segment.view()?;
    let seen = visible_units(snapshot, largest, &view, visible);
    let lists = largest.segment.content_lists()?;
    let count = |place: ListLocation| {
        let Some(seen) = &seen else { return Ok(place.count()) };
        let mut units = Bits::none(view.units.len());
        lists.read(place, &mut units)?;
        units.and(seen);
        Ok::<_, IndexError>(units.count())
    };
    for plan in plans {
        plan.expr.rarest_first(&|gram| lists.find(gram.number())?.map_or(Ok(0), count))?;
    }
    Ok(())
}

/// Returns the visible units that may have a match, and the number of bytes read from lists.
pub(super) fn units_of(
    loaded: &Loaded,
    view: &View,
    plan: &Plan,
    seen: Option<&Bits>,
) -> Result<(Bits, u64), IndexError> {
    let units = view.units.len();
    let wide = loaded.segment.wide(view, plan.crosses_lines);
    let lists = loaded.segment.content_lists()?;
    let mut always = Bits::none(units);
    (0..view.unlisted.len()).for_each(|at| always.insert(view.unlisted.get(at)));
    let mut reader = UnitReader { lists: &lists, wide, units, bytes: 0, always, seen };
    // The sieves of the history are too narrow to replace lists.
    let has_full_sieves = view.has_sieves() && loaded.segment.meta.layout == Layout::Code;
    let is_sifted = !plan.crosses_lines && plan.rows.len() >= MANY_ROWS && has_full_sieves;
    let expr = match &plan.expr {
        GramExpr::And(grams) if is_sifted && grams.len() > FEW_LISTS => {
            &GramExpr::And(grams[..FEW_LISTS].to_vec())
        }
        expr => expr,
    };
    let mut found = reader.read(expr, |units| view.sift(&plan.rows, units))?;
    if let Some(seen) = seen {
        found.and(seen);
    }
    Ok((found, reader.bytes))
}

/// Returns the blocks of paths that may have a match, and the number of bytes read from lists.
pub(super) fn blocks_of_paths(
    loaded: &Loaded,
    documents: u32,
    plan: &Plan,
) -> Result<(Bits, u64), IndexError> {
    let blocks = documents.div_ceil(PATH_BLOCK);
    let lists = loaded.segment.path_lists()?;
    let always = Bits::none(blocks);
    let mut reader =
        UnitReader { lists: &lists, wide: &[], units: blocks, bytes: 0, always, seen: None };
    let found = reader.read(&plan.expr, |_| Ok(()))?;
    Ok((found, reader.bytes))
}

struct UnitReader<'a> {
    lists: &'a ListReader<'a>,
    /// Ranges of units that contain one text: a gram in any unit of a range counts for all of them.
    wide: &'a [(u32, u32)],
    units: u32,
    bytes: u64,
    /// Units without lists, which always remain candidates.
    always: Bits,
    /// Units with visible texts, or `None` for all. Intermediate results are restricted to these units, so that hidden
    /// texts do not influence which lists are read.
    seen: Option<&'a Bits>,
}

impl UnitReader<'_> {
    /// Returns the units that remain after the lists and `sift`. The sieve does not apply to texts that span several
    /// units.
    fn read(
        &mut self,
        expr: &GramExpr,
        sift: impl Fn(&mut Bits) -> Result<(), IndexError>,
    ) -> Result<Bits, IndexError> {
        let mut units = self.evaluate(expr)?;
        if !units.is_empty() {
            let wide = self.wide.iter().filter(|(first, _)| units.contains(*first));
            let wide: Vec<(u32, u32)> = wide.copied().collect();
            sift(&mut units)?;
            wide.into_iter().for_each(|(first, end)| units.insert_range(first, end));
        }
        if !matches!(expr, GramExpr::Nothing) {
            let always = self.always.clone();
            units.or(&self.spread(always));
        }
        Ok(units)
    }

    fn evaluate(&mut self, expr: &GramExpr) -> Result<Bits, IndexError> {
        match expr {
            GramExpr::All => Ok(Bits::all(self.units)),
            GramExpr::Nothing => Ok(Bits::none(self.units)),
            GramExpr::Gram(gram) => match self.lists.find(gram.number())? {
                Some(place) => self.list(place),
                None => Ok(Bits::none(self.units)),
            },
            GramExpr::Or(children) => {
                let mut units = Bits::none(self.units);
                for child in children {
                    units.or(&self.evaluate(child)?);
                }
                Ok(units)
            }
            GramExpr::And(children) => self.and(children),
        }
    }

    /// Reads the lists of the rarest grams, which come first, until few units are left.
    fn and(&mut self, children: &[GramExpr]) -> Result<Bits, IndexError> {
        let mut left: Option<Bits> = None;
        for child in children {
            match &mut left {
                None => left = Some(self.evaluate(child)?),
                Some(units) if units.count() <= FEW_UNITS => break,
                Some(units) => units.and(&self.evaluate(child)?),
            }
        }
        Ok(left.unwrap_or_else(|| Bits::all(self.units)))
    }

    fn list(&mut self, place: ListLocation) -> Result<Bits, IndexError> {
        let mut units = Bits::none(self.units);
        self.bytes += self.lists.read(place, &mut units)? as u64;
        let mut units = self.spread(units);
        if let Some(seen) = self.seen {
            units.and(seen);
        }
        Ok(units)
    }

    /// Extends a candidate unit to all units of its text. A unit without lists makes its whole text a candidate.
    fn spread(&self, mut units: Bits) -> Bits {
        for (first, end) in self.wide {
            if units.any_in(*first, *end) || self.always.any_in(*first, *end) {
                units.insert_range(*first, *end);
            }
        }
        units
    }
}
