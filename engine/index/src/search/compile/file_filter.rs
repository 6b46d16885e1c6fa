//! Tests a query on a file that is in no segment, to tell whether the file is worth indexing.

use aeterna_query::ValueOf;
use aeterna_query::past::is_dated;
use aeterna_query::tree::{Filter, ResultType};
use aeterna_syntax::languages::{Language, is_vendored, name_allows};

use super::query::{Atom, Compiled, CompiledFilter, Expr};
use crate::document::FileEntry;
use crate::search::gaps::unindexed::decided_by;
use crate::search::results::response::SearchRequest;
use crate::search::running::budget::Budget;
use crate::search::running::pace::Pace;
use crate::search::verify::matches::Matches;
use crate::segment::has_binary_name;
use crate::shard::past::{Facts, FileFilter};

/// The part of a query that a single file can decide.
#[derive(Debug, PartialEq)]
enum Condition {
    Unknown,
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Not(Box<Condition>),
    Atom(usize),
    Language(Language),
    Vendored,
}

impl Condition {
    fn new(query: &Compiled, expr: &Expr) -> Self {
        let joined = |children: &[Expr], join: fn(Vec<Self>) -> Self| {
            let mut all = Vec::from_iter(children.iter().map(|one| Self::new(query, one)));
            all.dedup();
            if all == [Self::Unknown] { Self::Unknown } else { join(all) }
        };
        match expr {
            Expr::And(children) => joined(children, Self::All),
            Expr::Or(children) => joined(children, Self::Any),
            Expr::Not(child) => Self::Not(Box::new(Self::new(query, child))),
            Expr::Atom(number) if is_of_text(&query.atoms[*number]) => Self::Atom(*number),
            Expr::Filter(number) => match &query.filters[*number] {
                CompiledFilter::Other(Filter::Language(name)) => {
                    Language::from_name(name).map_or(Self::Unknown, Self::Language)
                }
                CompiledFilter::Other(Filter::Vendored) => Self::Vendored,
                _ => Self::Unknown,
            },
            Expr::All | Expr::Nothing | Expr::Atom(_) => Self::Unknown,
        }
    }
}

/// The literals of a structural pattern are atoms of their own.
fn is_of_text(atom: &Atom) -> bool {
    let is_shape = atom.refinement.as_ref().is_some_and(|one| one.shape.is_some());
    (atom.in_content || atom.in_path) && atom.field.is_none() && !is_shape
}

/// Returns whether a file that does not match by its own path and text can still change the answer.
fn needs_all_files(query: &Compiled, request: &SearchRequest) -> bool {
    // A submodule may be pinned at the same commit, and its files then have other paths.
    let has_mounts = request.submodules.as_ref().is_some_and(|scope| !scope.mounts.is_empty());
    has_mounts
        || query.dependencies
        || query.question.is_some()
        || matches!(query.options.result_type, ResultType::Repository)
}

pub(crate) struct QueryFilter<'a> {
    atoms: &'a [Atom],
    condition: Condition,
    budget: Budget,
    key: String,
}

impl<'a> QueryFilter<'a> {
    /// Returns a filter if the query counts by revision or names a date, as it then reads many commits. Any other search
    /// indexes all files of its commit, as further searches there are likely.
    pub(crate) fn new(query: &'a Compiled, request: &SearchRequest) -> Option<Self> {
        let has_date = query
            .filters
            .iter()
            .any(|filter| matches!(filter, CompiledFilter::Revision(_, name) if is_dated(name)));
        let reads_many_commits = has_date || query.counted == Some(ValueOf::Revision);
        if !reads_many_commits || needs_all_files(query, request) {
            return None;
        }
        let condition = Condition::new(query, &query.expr);
        let atoms = query.atoms.iter().map(|atom| {
            let scope = (atom.in_content, atom.in_path, atom.is_narrowed());
            (&atom.pattern.matcher, atom.pattern.case, scope)
        });
        let key = format!("{condition:?} {:?}", Vec::from_iter(atoms));
        let budget = Budget::start(&request.limits, query.options.timeout, request.cancel.clone());
        Some(Self { atoms: &query.atoms, condition, budget, key })
    }

    /// Returns `None` if the facts do not decide the condition.
    fn holds(&self, condition: &Condition, file: &FileEntry, facts: Facts<'_>) -> Option<bool> {
        let holds = |child: &Condition| self.holds(child, file, facts);
        match (condition, facts) {
            (Condition::All(children), _) => decided_by(false, children, holds),
            (Condition::Any(children), _) => decided_by(true, children, holds),
            (Condition::Not(child), _) => holds(child).map(|holds| !holds),
            (Condition::Atom(number), _) => self.matches(&self.atoms[*number], file, facts),
            (Condition::Vendored, _) => {
                Some(file.attributes.vendored.unwrap_or_else(|| is_vendored(&file.path)))
            }
            (Condition::Language(wanted), Facts::Language(detected)) => {
                let known = file.attributes.language.or(detected);
                let is_possible = known.is_some_and(|one| wanted.includes(one))
                    || name_allows(&file.path, *wanted)
                        .unwrap_or_else(|| !has_binary_name(&file.path));
                (!is_possible).then_some(false)
            }
            (Condition::Language(_) | Condition::Unknown, _) => None,
        }
    }

    fn matches(&self, atom: &Atom, file: &FileEntry, facts: Facts<'_>) -> Option<bool> {
        let pace = Pace::alone(&self.budget);
        if atom.in_path && atom.finds.is_match(&file.path, &pace).ok()? {
            return (!atom.is_narrowed()).then_some(true);
        }
        let is_absent = match facts {
            _ if !atom.in_content => true,
            Facts::Text(text) => {
                Matches::new(atom, text, &pace).next().is_none() && !pace.has_run_out()
            }
            Facts::None | Facts::Language(_) => false,
        };
        is_absent.then_some(false)
    }
}

impl FileFilter for QueryFilter<'_> {
    fn key(&self) -> &str {
        &self.key
    }

    fn may_match(&self, file: &FileEntry, facts: Facts<'_>) -> bool {
        self.holds(&self.condition, file, facts) != Some(false)
    }
}
