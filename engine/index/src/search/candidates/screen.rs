//! Rules out small segments before they are prepared for a search.
//!
//! A node has hundreds of segments, and most words are in few of them. A few rows of a segment's sieve show that in a
//! fraction of the time that its view and its sets of documents take.
//!
//! Only segments without candidates are ruled out: [`super::units`] applies every condition that is tested here. So
//! results and cursors are the same without this step, and a search skips it for pages that may be cold.

use aeterna_query::{About, Field, HistoryKind};

use super::units::Lookup;
use crate::IndexError;
use crate::plan::{GramExpr, InLine, RunExpr, Runs};
use crate::search::compile::query::{Atom, Compiled, Expr};
use crate::search::snapshots::selection::selects;
use crate::segment::postings::ListReader;
use crate::segment::{Outline, Segment};
use crate::shard::Snapshot;
use crate::shard::snapshot::Loaded;

/// Returns false for queries whose answers also depend on documents that are not candidates.
pub(super) fn applies_to(query: &Compiled) -> bool {
    query.about == About::Code
        // A word also finds a commit by its id, which is in no list.
        && query.history != Some(HistoryKind::Commit)
        && query.question.is_none()
        && !query.asks_for_changes()
}

/// Returns whether a segment has neither candidates nor files that the answer must report.
pub(super) fn rules_out(query: &Compiled, snapshot: &Snapshot, loaded: &Loaded) -> bool {
    let segment = &*loaded.segment;
    let states = segment.meta.repositories.iter().map(|id| snapshot.manifest.repositories.get(id));
    if !query.filters.is_empty() && !states.flatten().any(|state| selects(query, state)) {
        return true;
    }
    let Some(outline) = segment.outline().filter(|outline| outline.is_small) else { return false };
    let may_report = outline.lacks_text
        || query.dependencies
        || loaded.is_unchecked
        || query.asks_for_definitions() && loaded.has_outdated_symbols();
    !may_report && !segment.file().may_be_cold() && !may_match(query, loaded, outline)
}

/// Returns false if the sieves or the grams of a segment exclude a match. A page that cannot be read excludes nothing.
pub(crate) fn may_match(query: &Compiled, loaded: &Loaded, outline: &Outline) -> bool {
    Screen { query, loaded, segment: &loaded.segment, outline }.passes(&query.expr)
}

struct Screen<'a> {
    query: &'a Compiled,
    loaded: &'a Loaded,
    segment: &'a Segment,
    outline: &'a Outline,
}

impl Screen<'_> {
    fn passes(&self, expr: &Expr) -> bool {
        match expr {
            Expr::And(children) => children.iter().all(|child| self.passes(child)),
            Expr::Or(children) => children.iter().any(|child| self.passes(child)),
            Expr::Atom(number) => self.has_atom(&self.query.atoms[*number]),
            Expr::All | Expr::Nothing | Expr::Not(_) | Expr::Filter(_) => true,
        }
    }

    fn has_atom(&self, atom: &Atom) -> bool {
        if let Some(similar) = atom.similar_names() {
            return self.loaded.symbols.as_ref().is_some_and(|symbols| !symbols.lacks(similar));
        }
        // The former path of a renamed file is in the content of its change.
        let in_former_path = atom.in_path && self.query.history.is_some();
        atom.field.is_some_and(Field::is_person)
            || atom.owner.is_some()
            || (atom.in_content || atom.symbol.is_some() || in_former_path) && self.has_text(atom)
            || atom.in_path && has_grams(&atom.plan.expr, self.segment.path_lists())
    }

    fn has_text(&self, atom: &Atom) -> bool {
        match &atom.runs {
            _ if !self.outline.is_listed || atom.plan.min_len == 0 => true,
            Some(runs) => self.has_runs(runs, &runs.needed),
            None if atom.plan.crosses_lines => {
                has_grams(&atom.plan.expr, self.segment.content_lists())
            }
            None => self.has_line(Lookup::from(atom).in_line()),
        }
    }

    fn has_runs(&self, runs: &Runs, needed: &RunExpr) -> bool {
        match needed {
            RunExpr::Run(number) => self.has_line(runs.runs[*number].in_line()),
            // The search for anchors may stop after the first part.
            RunExpr::And(parts) => parts.first().is_none_or(|part| self.has_runs(runs, part)),
            RunExpr::Or(branches) => branches.iter().any(|branch| self.has_runs(runs, branch)),
        }
    }

    fn has_line(&self, InLine { grams, rows, fragments }: InLine) -> bool {
        let in_unit = if self.outline.is_sieved && !rows.is_always() {
            self.segment.has_rows(self.outline, rows)
        } else {
            has_grams(grams, self.segment.content_lists())
        };
        if self.outline.long_lines.is_none() {
            return in_unit;
        }
        let has_all = |runs: &Runs| self.has_runs(runs, &runs.needed);
        in_unit || fragments.is_some_and(|fragments| fragments.runs().is_none_or(has_all))
    }
}

fn has_grams(grams: &GramExpr, lists: Result<ListReader<'_>, IndexError>) -> bool {
    let Ok(lists) = lists else { return true };
    grams.matches(&|gram| !matches!(lists.find(gram.number()), Ok(None)))
}
