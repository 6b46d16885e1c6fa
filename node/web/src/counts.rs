//! Runs the searches that count results for the facets.

use std::time::Duration;

use aeterna_node_api::search::{Count, SearchAnswer, SearchParameters};
use aeterna_node_request::problem::Problem;
use aeterna_node_search::answer::Collected;
use aeterna_node_search::execute::find;
use aeterna_query::tree::ResultType;
use aeterna_query::{About, Qualifier, Query, TicketKind};

use super::facets::{Facets, List};
use super::frame::render_part;
use super::searches::{request, within_limits};
use super::visitor::Visitor;

/// Time limit for a count. After it, the count is a lower bound.
const DEADLINE: Duration = Duration::from_secs(2);
/// Number of results from which the folder facet is computed, since the engine does not count folders.
const RESULTS_FOR_FOLDERS: u64 = 500;

/// Renders the facets. On failure they are omitted, since the page works without them.
pub async fn facets(visitor: &Visitor, query: &Query) -> String {
    let rendered = async {
        let answer = counted_and_listed(visitor, query, RESULTS_FOR_FOLDERS).await?;
        let narrowed = query.grouped();
        let mut lists = List::all(&narrowed, query.about(), &answer);
        for list in &mut lists {
            let Some(wider) = list.wider_query() else { continue };
            // If this search fails, the facet lists only the selected values.
            if let Ok(wider) = counted(visitor, &wider).await {
                list.widen(&wider);
            }
        }
        let (states, others) = (states(visitor, query).await, others(visitor, query).await);
        render_part(&Facets::new(query, &answer, lists, states, others))
    };
    rendered.await.unwrap_or_else(|problem| {
        tracing::debug!(detail = problem.detail(), "results are shown without counts");
        String::new()
    })
}

async fn counted(visitor: &Visitor, query: &Query) -> Result<SearchAnswer, Problem> {
    counted_and_listed(visitor, query, 1).await
}

/// Counts all results of a query, and lists the first ones without their lines.
async fn counted_and_listed(
    visitor: &Visitor,
    query: &Query,
    listed: u64,
) -> Result<SearchAnswer, Problem> {
    let listed = listed.min(visitor.state.config.max_page_size);
    let parameters = SearchParameters {
        page_size: i64::try_from(listed).ok(),
        chunks: Some(false),
        facets: Some(true),
        ..SearchParameters::default()
    };
    let mut request = request(visitor, query, parameters)?;
    request.limits.documents = usize::try_from(listed).unwrap_or(usize::MAX);
    request.limits.deadline = request.limits.deadline.min(DEADLINE);
    within_limits(visitor, request, |state, caller, request| {
        let mut results = Collected::default();
        let response = find(state, caller, request, &mut results)?;
        let answer = SearchAnswer::from_outcome(response, u64::from(state.manager.index().count()));
        Ok(SearchAnswer { results: results.take(), ..answer })
    })
    .await
}

/// For a code search, counts the matches in other kinds of documents, such as issues. For `type:any`, counts each kind.
pub async fn others(visitor: &Visitor, query: &Query) -> Vec<(About, Query, Count)> {
    if query.about() == About::Any {
        return of_any(visitor, query).await;
    }
    let mut found = Vec::new();
    let any = About::Tickets(TicketKind::Issue);
    let has_any = !visitor.state.access.visible(&visitor.caller, any).is_empty();
    let is_for_files =
        query.options().is_some_and(|options| options.result_type == ResultType::File);
    if !has_any || !is_for_files || query.about() != About::Code || query.history_kind().is_some() {
        return found;
    }
    for kind in TicketKind::ALL {
        let query = query.with_type(kind.as_str());
        // The query may be invalid for this kind of document.
        let Ok(answer) = counted(visitor, &query).await else { continue };
        if answer.stats.document_count.value > 0 {
            found.push((About::Tickets(kind), query, answer.stats.document_count));
        }
    }
    found
}

async fn of_any(visitor: &Visitor, query: &Query) -> Vec<(About, Query, Count)> {
    let (Ok(each), mut found) = (query.of_each_kind(), Vec::new()) else { return Vec::new() };
    for (kind, query) in each {
        let Ok(answer) = counted(visitor, &query).await else { continue };
        if answer.stats.document_count.value > 0 {
            found.push((kind, query, answer.stats.document_count));
        }
    }
    found
}

/// Counts the issues or pull requests that match, by state. `open` includes drafts, `closed` includes merged ones.
async fn states(visitor: &Visitor, query: &Query) -> Vec<(&'static str, Count)> {
    let states: &[&str] = match query.about() {
        About::Tickets(TicketKind::Issue) => &["open", "closed"],
        About::Tickets(TicketKind::PullRequest) => &["open", "draft", "closed", "merged"],
        About::Tickets(_) | About::Code | About::Any => &[],
    };
    let (narrowed, mut found) = (query.grouped(), Vec::new());
    for state in states {
        let Ok(answer) =
            counted(visitor, &narrowed.with_filter(&Qualifier::State.with(state))).await
        else {
            continue;
        };
        if answer.stats.document_count.value > 0 {
            found.push((*state, answer.stats.document_count));
        }
    }
    found
}
