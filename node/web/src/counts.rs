//! Runs the searches that count results for the facets.

use std::time::Duration;

use aeterna_index::TicketKind;
use aeterna_index::query::About;
use aeterna_index::search::{about, history_kind, of_each_kind};
use aeterna_node_api::query::Narrowed;
use aeterna_node_api::search::{Count, SearchAnswer, SearchParameters};
use aeterna_node_request::problem::Problem;
use aeterna_node_search::answer::Collected;
use aeterna_node_search::execute::{request_of, search};

use super::facets::{Facets, List};
use super::frame::render_part;
use super::searches::within_limits;
use super::visitor::Visitor;

/// Time limit for a count. After it, the count is a lower bound.
const DEADLINE: Duration = Duration::from_secs(2);
/// Number of results from which the folder facet is computed, since the engine does not count folders.
const RESULTS_FOR_FOLDERS: u64 = 500;

/// Renders the facets. On failure they are omitted, since the page works without them.
pub async fn facets(visitor: &Visitor, query: &str) -> String {
    let rendered = async {
        let answer = counted_and_listed(visitor, query, RESULTS_FOR_FOLDERS).await?;
        let narrowed = Narrowed::new(query);
        let mut lists = List::all(&narrowed, about(query), &answer);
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

async fn counted(visitor: &Visitor, query: &str) -> Result<SearchAnswer, Problem> {
    counted_and_listed(visitor, query, 1).await
}

/// Counts all results of a query, and lists the first ones without their lines.
async fn counted_and_listed(
    visitor: &Visitor,
    query: &str,
    listed: u64,
) -> Result<SearchAnswer, Problem> {
    let listed = listed.min(visitor.state.config.max_page_size);
    let parameters = SearchParameters {
        q: query.to_owned(),
        page_size: i64::try_from(listed).ok(),
        chunks: Some(false),
        facets: Some(true),
        ..SearchParameters::default()
    };
    let mut request = request_of(&visitor.state, &visitor.caller, parameters)?;
    request.limits.documents = usize::try_from(listed).unwrap_or(usize::MAX);
    request.limits.deadline = request.limits.deadline.min(DEADLINE);
    within_limits(visitor, request, |state, caller, request| {
        let mut results = Collected::default();
        let response = search(state, caller, request, &mut results)?;
        let answer = SearchAnswer::new(response, u64::from(state.manager.index().count()));
        Ok(SearchAnswer { results: results.take(), ..answer })
    })
    .await
}

/// For a code search, counts the matches in other kinds of documents, such as issues. For `type:any`, counts each kind.
pub async fn others(visitor: &Visitor, query: &str) -> Vec<(About, String, Count)> {
    if about(query) == About::Any {
        return of_any(visitor, query).await;
    }
    let mut found = Vec::new();
    let any = About::Tickets(TicketKind::Issue);
    let has_any = !visitor.state.access.visible(&visitor.caller, any).is_empty();
    if !has_any || about(query) != About::Code || history_kind(query).is_some() {
        return found;
    }
    for kind in TicketKind::ALL {
        let query = format!("type:{} {query}", kind.as_str());
        // The query may be invalid for this kind of document.
        let Ok(answer) = counted(visitor, &query).await else { continue };
        if answer.stats.document_count.value > 0 {
            found.push((About::Tickets(kind), query, answer.stats.document_count));
        }
    }
    found
}

async fn of_any(visitor: &Visitor, query: &str) -> Vec<(About, String, Count)> {
    let (Ok(each), mut found) = (of_each_kind(query), Vec::new()) else { return Vec::new() };
    for (kind, query) in each.queries {
        let Ok(answer) = counted(visitor, &query).await else { continue };
        if answer.stats.document_count.value > 0 {
            found.push((kind, query, answer.stats.document_count));
        }
    }
    found
}

/// Counts the issues or pull requests that match, by state. `open` includes drafts, `closed` includes merged ones.
async fn states(visitor: &Visitor, query: &str) -> Vec<(&'static str, Count)> {
    let states: &[&str] = match about(query) {
        About::Tickets(TicketKind::Issue) => &["open", "closed"],
        About::Tickets(TicketKind::PullRequest) => &["open", "draft", "closed", "merged"],
        About::Tickets(_) | About::Code | About::Any => &[],
    };
    let (narrowed, mut found) = (Narrowed::new(query), Vec::new());
    for state in states {
        let Ok(answer) = counted(visitor, &narrowed.with(&format!("state:{state}"))).await else {
            continue;
        };
        if answer.stats.document_count.value > 0 {
            found.push((*state, answer.stats.document_count));
        }
    }
    found
}
