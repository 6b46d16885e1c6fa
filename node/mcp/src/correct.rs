//! Replaces a query that has no results with a corrected query, and tells the agent about the correction.

use aeterna_node_api::account_links::NOT_LINKED;
use aeterna_node_api::notes::{CHANGES_OMITTED, Note};
use aeterna_node_api::order::Order;
use aeterna_node_api::pasted::{PASTED_TEXT, PastedKind};
use aeterna_node_api::saved::DEFAULT_SET;
use aeterna_node_api::search::SearchNotice;
use aeterna_node_api::similar::OTHER_SPELLING;
use aeterna_node_api::visitors::NOT_SIGNED_IN;
use aeterna_query::{AlertCode, Query, as_phrase};

use super::answer::Answer;
use super::api::{Api, Failure};
use super::gaps::note_replaced;
use super::query::{refuse_count, tool_query};
use super::results::{Content, Page, probe};

/// Maximum number of suggested queries that one call tries.
const MAX_SUGGESTIONS: usize = 3;
/// Code of the alert about a qualifier that selects nothing.
const MATCHES_NOTHING: &str = "matches-nothing";
/// Code of the alert about repositories whose index may be outdated.
const STALE: &str = "stale";

/// Returns the first page of a query. If that page is empty, returns the first page of the first correction with
/// results. A correction that names another revision is only suggested.
pub(crate) async fn first_page(
    api: &impl Api,
    typed: &Query,
    content: Content,
    answer: &mut Answer,
) -> Result<Page, Failure> {
    refuse_count(typed)?;
    let in_order =
        |text: String| tool_query(text).with_oldest_first(Order::of(typed) == Order::Oldest);
    let mut page = Page::first(api, typed, content).await?;
    // The qualifiers of a malformed query count as text, so the server cannot tell which of them selects nothing.
    if page.is_empty() && page.found.corrected.is_none() && typed.is_literal() {
        let phrase = in_order(as_phrase(typed.text()));
        refuse_count(&phrase)?;
        page = Page::first(api, &phrase, content).await?;
    }
    if !page.is_empty() {
        return Ok(page);
    }
    let mut all = corrections(&page);
    all.retain(|(query, _)| tool_query(query.as_str()).keeps_revisions_of(typed));
    for (query, note) in all.into_iter().take(MAX_SUGGESTIONS) {
        let query = in_order(query);
        refuse_count(&query)?;
        let corrected = Page::first(api, &query, content).await?;
        if !corrected.is_empty() {
            note_replaced(&page.found, answer);
            answer.note(note);
            let hints = page
                .found
                .alerts
                .iter()
                .filter(|alert| [NOT_SIGNED_IN, NOT_LINKED].contains(&alert.code.as_str()));
            hints.for_each(|hint| answer.note(hint.message.clone()));
            let spellings = page.found.alerts.iter().filter(|alert| alert.code == OTHER_SPELLING);
            let others = spellings.filter_map(|alert| alert.rewrite.as_deref());
            for other in others.filter(|other| *other != query.text()) {
                answer.note(format!("or try: {other}"));
            }
            return Ok(corrected);
        }
    }
    Ok(page)
}

/// Returns the queries that the server suggests, the likeliest first, each with the note for its results.
fn corrections(page: &Page) -> Vec<(String, String)> {
    let generic = |query: &str| format!("no match as typed; these are the results of {query}");
    let corrected = page.found.corrected.iter();
    let corrected = corrected.map(|corrected| (corrected.query.clone(), generic(&corrected.query)));
    // `rm NOT rf` has many results, but is rarely what `rm -rf` was meant to find.
    let alerts = page.found.alerts.iter().filter(|alert| !is(alert, AlertCode::LooksLikeOption));
    // Searching outside of the default set is the user's choice, so it is never applied automatically.
    let alerts = alerts.filter(|alert| alert.code != DEFAULT_SET);
    let rewritten = alerts.filter_map(|alert| {
        let query = alert.rewrite.clone()?;
        let note = if alert.code == MATCHES_NOTHING {
            format!("{} These are its results", alert.message)
        } else {
            generic(&query)
        };
        Some((query, note))
    });
    corrected.chain(rewritten).collect()
}

/// Adds a page's alerts to the answer as notes. A suggested query is included only if it has results.
pub(crate) async fn note_alerts(
    api: &impl Api,
    page: &Page,
    answer: &mut Answer,
) -> Result<(), Failure> {
    // If pasted code has results, the agent needs no advice on quoting it.
    let is_empty = page.is_empty() && page.found.related.is_empty();
    let is_needed = |alert: &&SearchNotice| {
        let is_on_syntax = is(alert, AlertCode::LiteralQuery) || alert.code == PASTED_TEXT;
        // The instructions tell agents to look for the note `stale`.
        let is_new = alert.code == STALE || !alert.repeats(&page.found.skipped);
        is_new && PastedKind::of_notice(alert).is_none() && (is_empty || !is_on_syntax)
    };
    for (number, alert) in page.found.alerts.iter().filter(is_needed).enumerate() {
        let mut note = alert.message.clone();
        let rewrite = Note::of_alert(alert).rewrite;
        if number < MAX_SUGGESTIONS
            && let Some(rewrite) = rewrite.as_deref().map(tool_query)
            && refuse_count(&rewrite).is_ok()
            && !probe(api, &rewrite, 1).await?.results.is_empty()
        {
            note.push_str(&format!(" (try: {rewrite})"));
        }
        note_alert(&alert.code, note, answer);
    }
    Ok(())
}

pub(crate) fn note_alert(code: &str, note: String, answer: &mut Answer) {
    match code {
        CHANGES_OMITTED => answer.gap(note),
        STALE => answer.warning(format!("{STALE}: {note}")),
        _ => answer.note(note),
    }
}

fn is(alert: &SearchNotice, code: AlertCode) -> bool {
    alert.code == code.as_str()
}
