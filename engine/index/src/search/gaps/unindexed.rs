//! Evaluates a query for a repository without reading its files, which need not be indexed.

use aeterna_query::tree::Filter;

use crate::document::{ForgeTexts, RepositoryInfo};
use crate::search::candidates::pull_requests::PullRequestFilter;
use crate::search::compile::query::{Compiled, CompiledFilter, Expr};
use crate::search::results::repositories::info_passes;

/// Returns whether all files of a repository match, or none do; `None` if that depends on the files.
pub(crate) fn may_match(
    query: &Compiled,
    expr: &Expr,
    one: (&RepositoryInfo, &ForgeTexts),
) -> Option<bool> {
    may_match_in(query, expr, one, &|_| None)
}

/// Like [`may_match`], for the files of a pull request. `passes` returns whether it passes a filter, if that is known.
pub(super) fn may_match_in(
    query: &Compiled,
    expr: &Expr,
    one: (&RepositoryInfo, &ForgeTexts),
    passes: &dyn Fn(&PullRequestFilter) -> Option<bool>,
) -> Option<bool> {
    let (info, texts) = one;
    decide(expr, &|leaf| match leaf {
        Expr::Filter(number) => match &query.filters[*number] {
            CompiledFilter::Repository(name) => Some(name.is_match(&info.name)),
            CompiledFilter::PullRequest(filter) => passes(filter),
            // Known only after the repository was fetched.
            CompiledFilter::Revision(..)
            | CompiledFilter::Ticket(_)
            | CompiledFilter::ExcludedLanguage(_)
            | CompiledFilter::Other(Filter::License(_)) => None,
            CompiledFilter::Other(filter) => info_passes(filter, info, texts),
        },
        _ => None,
    })
}

/// Evaluates an expression whose atoms and filters may have unknown values.
pub(crate) fn decide(expr: &Expr, leaf: &dyn Fn(&Expr) -> Option<bool>) -> Option<bool> {
    let all = |children: &[Expr], decisive: bool| {
        let mut result = Some(!decisive);
        for child in children {
            match decide(child, leaf) {
                Some(value) if value == decisive => return Some(decisive),
                None => result = None,
                Some(_) => {}
            }
        }
        result
    };
    match expr {
        Expr::All => Some(true),
        Expr::Nothing => Some(false),
        Expr::And(children) => all(children, false),
        Expr::Or(children) => all(children, true),
        Expr::Not(child) => decide(child, leaf).map(|matches| !matches),
        Expr::Atom(_) | Expr::Filter(_) => leaf(expr),
    }
}
