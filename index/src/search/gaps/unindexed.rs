//! Finds repositories that may have matches but are not in the index.

use std::sync::Arc;

use aeterna_query::tree::Filter;

use crate::document::{ForgeTexts, RepositoryId, RepositoryInfo};
use crate::search::candidates::pull_requests::PullRequestFilter;
use crate::search::compile::query::{Compiled, CompiledFilter, Expr};
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::results::repositories::info_passes;
use crate::search::results::response::{Alert, NotInIndex, SKIPPED_ITEMS, SearchRequest};
use crate::shard::Snapshot;

/// Repositories that are not in the index and may have matches.
pub(crate) struct Missed {
    /// Reasons why the answer is incomplete: repositories that wait to be indexed.
    pub(crate) skipped: Vec<Gap>,
    /// Names of archived repositories, at most one more than an alert lists.
    pub(crate) archived: Vec<String>,
}

/// Finds the unindexed repositories that may match. `is_asked` returns whether the search covers a repository's shard.
pub(crate) fn missed(
    query: &Compiled,
    request: &SearchRequest,
    snapshots: &[Arc<Snapshot>],
    is_asked: impl Fn(RepositoryId) -> bool,
) -> Missed {
    // Damaged repositories are reported separately.
    let is_damaged = |id: &RepositoryId| {
        snapshots.iter().map(|snapshot| &snapshot.manifest).any(|manifest| {
            manifest.lost.contains(id)
                || manifest.repositories.get(id).is_some_and(|state| state.damaged)
        })
    };
    let names = |why: NotInIndex, most: usize| -> Vec<String> {
        let of_kind = request.unindexed.iter().filter(|(_, one)| one.why == why);
        let missed = of_kind.filter(|(id, one)| {
            request.visible.contains(id)
                && is_asked(**id)
                && may_match(query, &query.expr, (&one.info, &one.texts)) != Some(false)
                && !is_damaged(id)
        });
        missed.take(most).map(|(_, one)| one.info.name.clone()).collect()
    };
    let kinds = [
        (NotInIndex::Waiting, "these repositories are not indexed yet"),
        (
            NotInIndex::Failed,
            "these repositories could not be indexed; `aeterna repo show` says why",
        ),
    ];
    let skipped = kinds.into_iter().map(|(why, message)| {
        let subject = if query.pull_requests { "the pull requests of " } else { "" };
        Gap::new(GapReason::RepositoryNotIndexed, [subject, message].concat())
            .with_names(names(why, SKIPPED_ITEMS))
    });
    let archived = names(NotInIndex::Archived, SKIPPED_ITEMS + 1);
    let required = request.require_complete.then(|| Gap::of_archived(&archived)).flatten();
    Missed {
        skipped: skipped.filter(|skipped| !skipped.items.is_empty()).chain(required).collect(),
        archived,
    }
}

pub(crate) const ARCHIVED: &str = "archived";

pub(crate) fn archived_alert(names: &[String]) -> Option<Alert> {
    let (listed, others) = names.split_at(names.len().min(SKIPPED_ITEMS));
    let (first, more) = (listed.first()?, if others.is_empty() { "" } else { " and others" });
    let message = format!(
        "archived repositories are not searched: {}{more}; `aeterna repo restore {first}` restores one",
        listed.join(", ")
    );
    Some(Alert { code: ARCHIVED.to_owned(), message, rewrite: None, position: None })
}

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
