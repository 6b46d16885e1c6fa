//! Evaluates a query for a repository without reading its files, which need not be indexed.

use aeterna_query::tree::Filter;

use crate::document::{ForgeTexts, RepositoryInfo};
use crate::search::candidates::pull_requests::PullRequestFilter;
use crate::search::compile::query::{Compiled, CompiledFilter, Expr};

/// Returns false if no file of a repository can match.
pub(crate) fn may_match(query: &Compiled, info: &RepositoryInfo, texts: &ForgeTexts) -> bool {
    may_match_in(query, info, texts, &|_| None)
}

/// Like [`may_match`], for the files of a pull request. `passes` returns whether it passes a filter, if that is known.
pub(super) fn may_match_in(
    query: &Compiled,
    info: &RepositoryInfo,
    texts: &ForgeTexts,
    passes: &dyn Fn(&PullRequestFilter) -> Option<bool>,
) -> bool {
    let leaf = |expr: &Expr| match expr {
        Expr::Filter(number) => match &query.filters[*number] {
            CompiledFilter::PullRequest(filter) => passes(filter),
            // Known only after the repository was fetched.
            CompiledFilter::Other(Filter::License(_)) => None,
            filter => filter.passes(info, texts, None),
        },
        _ => None,
    };
    decide(&query.expr, &leaf) != Some(false)
}

/// Evaluates an expression whose atoms and filters may have unknown values.
pub(crate) fn decide(expr: &Expr, leaf: &dyn Fn(&Expr) -> Option<bool>) -> Option<bool> {
    match expr {
        Expr::All => Some(true),
        Expr::Nothing => Some(false),
        Expr::And(children) => decided_by(false, children, |child| decide(child, leaf)),
        Expr::Or(children) => decided_by(true, children, |child| decide(child, leaf)),
        Expr::Not(child) => decide(child, leaf).map(|matches| !matches),
        Expr::Atom(_) | Expr::Filter(_) => leaf(expr),
    }
}

/// Combines values that may be unknown. One that is `decisive` settles the result: false for AND, and true for OR.
pub(crate) fn decided_by<T>(
    decisive: bool,
    children: &[T],
    value_of: impl Fn(&T) -> Option<bool>,
) -> Option<bool> {
    let mut result = Some(!decisive);
    for child in children {
        match value_of(child) {
            Some(value) if value == decisive => return Some(decisive),
            None => result = None,
            Some(_) => {}
        }
    }
    result
}
