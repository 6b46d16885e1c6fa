//! Acts on the repositories that a query names: they count as used, their archived histories are restored, and a
//! complete answer needs them to exist.

use std::time::Duration;

use aeterna_access::Actor;
use aeterna_index::search::{Gap, GapCause, GapReason, SearchFailure, new_query};
use aeterna_node_request::problem::Problem;
use aeterna_query::tree::{Filter, Node};
use aeterna_query::{About, NameMatch, Qualifier, Query};
use tokio::runtime::Handle;
use tokio::time::timeout;

use crate::run::{Next, Outcome, Search};
use crate::sink::Sink;
use crate::state::ServerState;

const CATALOG_TIMEOUT: Duration = Duration::from_secs(2);
const UNKNOWN: &str = "no repository that you may search has this name; `type:repo` lists them";

/// Follows the first page of a caller's search. Blocks.
pub(crate) fn check_repositories(
    search: Search<'_>,
    sink: &mut dyn Sink,
    next: Next<'_>,
) -> Outcome {
    let Search { state, caller, request, .. } = search;
    let outcome = next.run(request, sink);
    // The engine has refused all other caveats. `type:any` has dropped this one by now.
    if let Ok(found) = &outcome
        && request.require_complete
        && found.counts.documents.value == 0
        && found.caveats.iter().any(|one| one.cause == Some(GapCause::WithoutIssues))
    {
        return Err(SearchFailure::Incomplete(found.caveats.clone()).into());
    }
    let (query, mut filters) = (request.query(), Vec::new());
    if request.is_first_page()
        && request.purpose().is_counted()
        && query.about() == About::Code
        && let Ok(tree) = query.tree()
    {
        collect_names(&tree.root, &mut filters);
    }
    if filters.is_empty() {
        return outcome;
    }
    for filter in &filters {
        if let Filter::Repository(name) = filter {
            state.manager.count_named(&caller.tenant, name);
        }
    }
    let archived: Vec<String> = match &outcome {
        Ok(outcome) => {
            let gaps =
                outcome.skipped.iter().filter(|gap| gap.cause == Some(GapCause::HistoryArchived));
            gaps.flat_map(Gap::names).map(str::to_owned).collect()
        }
        Err(problem) => {
            let gaps = problem
                .body()
                .skipped
                .iter()
                .filter(|gap| gap.cause() == Some(GapCause::HistoryArchived));
            gaps.flat_map(|gap| gap.items.iter().cloned()).collect()
        }
    };
    restore_histories(state, caller, &archived);
    let outcome = outcome?;
    if request.require_complete && outcome.counts.documents.value == 0 {
        filters.into_iter().try_for_each(|filter| check_exists(search, filter))?;
    }
    Ok(outcome)
}

/// Requests the restore of histories. After a failure, the next search does so again. Blocks.
pub(crate) fn restore_histories(state: &ServerState, caller: &Actor, names: &[String]) {
    if names.is_empty() {
        return;
    }
    let requests = state.manager.restore_histories(&caller.tenant, names);
    match Handle::current().block_on(async { timeout(CATALOG_TIMEOUT, requests).await }) {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!(%error, "cannot request the restore of histories"),
        Err(_) => tracing::warn!("the catalog is slow; some histories stay archived"),
    }
}

/// Collects each `repo:` and `org:` that is not negated.
fn collect_names<'q>(node: &'q Node, found: &mut Vec<&'q Filter>) {
    match node {
        Node::And(all) | Node::Or(all) => all.iter().for_each(|one| collect_names(one, found)),
        Node::Filter(filter @ (Filter::Repository(_) | Filter::Organisation(_))) => {
            found.push(filter)
        }
        _ => {}
    }
}

/// Fails if a filter selects no repository, as nothing was searched for it.
fn check_exists(search: Search<'_>, filter: &Filter) -> Result<(), Problem> {
    let name = match filter {
        Filter::Organisation(name)
        | Filter::Repository(
            NameMatch::Exact(name)
            | NameMatch::Substring(name)
            | NameMatch::Glob(name)
            | NameMatch::Regex(name),
        ) => name,
        _ => return Ok(()),
    };
    let Some(listing) = listing(filter) else { return Ok(()) };
    let request = search.request.probe(listing, 1).everywhere().with_chunks(false);
    let (found, mut outcome) = search.collect(&request)?;
    if !found.is_empty() || !outcome.archived.is_empty() {
        return Ok(());
    }
    if outcome.skipped.is_empty() {
        outcome.skipped.push(Gap::new(GapReason::RepositoryNotIndexed, UNKNOWN).with_names([name]));
    }
    Err(SearchFailure::Incomplete(outcome.skipped).into())
}

fn listing(filter: &Filter) -> Option<Query> {
    let mut tree = new_query(Qualifier::Type.with("repo")).tree().ok()?.clone();
    tree.root = Node::Filter(filter.clone());
    Some(new_query(tree.print()?))
}
