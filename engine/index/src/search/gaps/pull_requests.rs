//! Finds the pull requests that a search could not cover, and those that it names in vain.

use super::cause::GapCause;
use super::gap::{Gap, GapReason};
use super::unindexed::may_match_in;
use crate::PullRequest;
use crate::search::candidates::pull_requests::PullRequestFilter;
use crate::search::compile::query::{Compiled, CompiledFilter};
use crate::search::running::shared::Running;
use crate::search::snapshots::selection::selected;
use crate::shard::manifest::RepositoryState;

const NOT_OPEN: &str =
    "no open pull request with this number is known in the selected repositories";
const TURNED_OFF: &str = "no selected repository has its pull requests indexed; \
    `aeterna connect URL --pull-requests` indexes them";
/// The item of the gap which says that no selected repository has pull requests.
const ANY: &str = "pr:open";

/// Returns why a repository's list of pull requests may lack some that match.
pub(super) fn causes_of_list(query: &Compiled, state: &RepositoryState) -> Vec<GapCause> {
    let Some(list) = state.pull_requests() else {
        return Vec::from_iter(state.lacks_pull_requests().then_some(GapCause::PullRequestPending));
    };
    let mut causes = Vec::from_iter(list.is_outdated.then_some(GapCause::PullRequestsOutdated));
    // An unlisted pull request has none of the listed numbers.
    let passes = |filter: &PullRequestFilter| list.get(filter.number?).map(|_| false);
    if list.has_unlisted && may_match_in(query, &state.info, &state.texts, &passes) {
        causes.push(if list.open.is_empty() {
            GapCause::PullRequestsWithheld
        } else {
            GapCause::TooManyPullRequests
        });
    }
    causes
}

/// Returns the listed pull requests that may match, and whose latest files the index lacks.
pub(super) fn unindexed<'a>(query: &Compiled, state: &'a RepositoryState) -> Vec<&'a PullRequest> {
    let RepositoryState { info, texts, .. } = state;
    let open = state.pull_requests().into_iter().flat_map(|list| &list.open);
    open.filter(|one| one.left_out.is_some() || state.pull_request_in(&one.branch()).is_none())
        .filter(|one| may_match_in(query, info, texts, &|filter| Some(filter.passes(one))))
        .collect()
}

/// Adds gaps for the values of `pr:` that select nothing. A cluster reports them only if all of its nodes do.
pub(super) fn add_unknown(running: Running, skipped: &mut Vec<Gap>) {
    use GapCause::{PullRequestPending, PullRequestsFailed, PullRequestsWaiting};
    let Running { query, request, snapshots, has_failed_lookups, .. } = running;
    let is_awaited = |gap: &Gap| {
        matches!(gap.cause, Some(PullRequestsWaiting | PullRequestsFailed | PullRequestPending))
    };
    if has_failed_lookups || skipped.iter().any(is_awaited) {
        return;
    }
    let with_lists =
        selected(query, &request.visible, snapshots, |one| one.state.pull_requests().is_some());
    let lists = Vec::from_iter(with_lists.iter().filter_map(|one| one.state.pull_requests()));
    if lists.is_empty() {
        skipped.push(Gap::new(GapReason::RevisionNotIndexed, TURNED_OFF).with_names([ANY]));
    }
    let numbers = query.filters.iter().filter_map(|filter| match filter {
        CompiledFilter::PullRequest(filter) if filter.positive => filter.number,
        _ => None,
    });
    let unknown = numbers.filter(|number| lists.iter().all(|list| list.get(*number).is_none()));
    let not_open = Gap::new(GapReason::RevisionNotIndexed, NOT_OPEN)
        .with_names(unknown.map(|number| format!("pr:{number}")));
    if !not_open.items.is_empty() {
        skipped.push(not_open);
    }
    if request.share <= 1 {
        drop_implied(skipped);
    }
}

/// Removes the list of the repositories without pull requests if another gap says that none has any.
pub(crate) fn drop_implied(skipped: &mut Vec<Gap>) {
    if skipped
        .iter()
        .any(|gap| gap.reason == GapReason::RevisionNotIndexed && gap.names().eq([ANY]))
    {
        skipped.retain(|gap| gap.cause != Some(GapCause::WithoutPullRequests));
    }
}
