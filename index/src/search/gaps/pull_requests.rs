//! Reports the pull requests that a search could not cover.

use super::gap::{Gap, GapItem, GapReason};
use super::unindexed::{may_match, may_match_in};
use crate::search::compile::query::CompiledFilter;
use crate::search::results::response::SKIPPED_ITEMS;
use crate::search::running::shared::Running;
use crate::search::snapshots::selection::{Selected, selected};

const LEFT_OUT: &str = "the latest files of these pull requests are not indexed";
const UNLISTED: &str = "these repositories have too many open pull requests to index all of them";
const PENDING: &str = "these pull requests are still being indexed; ask again in a moment";
const OUTDATED: &str = "the last update of these repositories' pull requests failed; \
    the server's log has the cause";
const NOT_OPEN: &str =
    "no open pull request with this number is known in the selected repositories";
const TURNED_OFF: &str = "no selected repository has its pull requests indexed; \
    `aeterna connect URL --pull-requests` indexes them";

pub(crate) fn reasons(
    Running { query, request, snapshots, has_failed_lookups, .. }: Running,
) -> Vec<Gap> {
    let mut left_out = Gap::new(GapReason::RepositoryNotIndexed, LEFT_OUT);
    let mut unlisted = Gap::new(GapReason::RepositoryNotIndexed, UNLISTED);
    let mut pending = Gap::new(GapReason::IndexStale, PENDING);
    let mut outdated = Gap::new(GapReason::RepositoryNotIndexed, OUTDATED);
    // A cluster reports these two only if all of its nodes do.
    let mut not_open = Gap::new(GapReason::RevisionNotIndexed, NOT_OPEN);
    let mut turned_off = Gap::new(GapReason::RevisionNotIndexed, TURNED_OFF);
    let numbers = Vec::from_iter(query.filters.iter().filter_map(|filter| match filter {
        CompiledFilter::PullRequest(filter) if filter.positive => filter.number,
        _ => None,
    }));
    let mut lists = Vec::new();
    for Selected { state, .. } in selected(query, &request.visible, snapshots, |_| true) {
        let (name, repository) = (&state.info.name, (&state.info, &state.texts));
        if state.lacks_pull_requests() {
            add(&mut pending, name.clone());
        }
        let Some(list) = state.pull_requests() else { continue };
        lists.push(list);
        if list.is_outdated && may_match(query, &query.expr, repository) != Some(false) {
            add(&mut outdated, name.clone());
        }
        for one in list
            .open
            .iter()
            .filter(|one| one.left_out.is_some() || state.pull_request_in(&one.branch()).is_none())
        {
            if may_match_in(query, &query.expr, repository, &|filter| Some(filter.passes(one)))
                != Some(false)
            {
                match &one.left_out {
                    Some(reason) => add(&mut left_out, format!("{name}#{} ({reason})", one.number)),
                    None => add(&mut pending, format!("{name}#{}", one.number)),
                }
            }
        }
        // An unlisted pull request has none of the listed numbers.
        if list.has_unlisted
            && may_match_in(query, &query.expr, repository, &|filter| {
                list.get(filter.number?).map(|_| false)
            }) != Some(false)
        {
            add(&mut unlisted, name.clone());
        }
    }
    let is_awaited = request.unindexed.iter().any(|(id, one)| {
        request.visible.contains(id)
            && may_match(query, &query.expr, (&one.info, &one.texts)) != Some(false)
    });
    if !is_awaited && !has_failed_lookups && pending.items.is_empty() {
        if lists.is_empty() {
            add(&mut turned_off, "pr:open".to_owned());
        }
        for number in numbers {
            if lists.iter().all(|list| list.get(number).is_none()) {
                add(&mut not_open, format!("pr:{number}"));
            }
        }
    }
    let all = [left_out, unlisted, outdated, pending, turned_off, not_open];
    all.into_iter().filter(|gap| !gap.items.is_empty()).collect()
}

fn add(gap: &mut Gap, name: String) {
    let item = GapItem::Name(name);
    if gap.items.len() < SKIPPED_ITEMS && !gap.items.contains(&item) {
        gap.items.push(item);
    }
}
