//! Replaces the sets in a query with their filters, on the node that was asked.
//!
//! Other nodes, caches and cursors get only the resolved text, so a changed set is a different query
//! to them. That text can name repositories that the caller may not find, and must never be shown.

use std::ops::Range;
use std::sync::Arc;

use aeterna_access::Caller;
use aeterna_index::query::{
    AlertCode, GLOBAL_SET, ParseOptions, Query, named_sets, parse, restricted_to, simplify,
    with_groups,
};
use aeterna_index::search::{Alert, Linguist, ParsedQuery, SearchResponse};
use aeterna_node_api::saved::DEFAULT_SET;
use aeterna_node_api::search::Span;
use aeterna_node_request::problem::Problem;
use aeterna_node_service::sets::definition::filter_of;
use aeterna_repo::catalog::saved::{SavedItem, SavedKind};
use axum::http::StatusCode;

use super::defaults::DefaultSet;
use super::items::{candidates, choose};
use crate::parsed::ParsedRequest;
use crate::state::ServerState;

/// The start of a query that asks for all repositories, as the alert about a default set suggests it.
const GLOBAL_PREFIX: &str = "set:global ";
/// A filter that every repository satisfies, and that can be negated.
const EVERY_REPOSITORY: &str = "(fork:yes)";

fn options() -> ParseOptions<'static> {
    ParseOptions::new(&Linguist)
}

/// Returns a query with the same meaning for the caller, without sets. The default set does not
/// apply.
pub async fn resolve(state: &ServerState, caller: &Caller, query: &str) -> Result<String, Problem> {
    let resolved = without_sets(state, caller, &ParsedQuery::new(query)).await?;
    Ok(resolved.text().to_owned())
}

async fn without_sets(
    state: &ServerState,
    caller: &Caller,
    parsed: &ParsedQuery,
) -> Result<ParsedQuery, Problem> {
    let (query, written) = (parsed.text(), parsed.named_sets());
    if written.is_empty() {
        return Ok(parsed.clone());
    }
    parsed.query()?;
    let is_global = |name: &str| name.eq_ignore_ascii_case(GLOBAL_SET);
    let plain = query.strip_prefix(GLOBAL_PREFIX).filter(|rest| {
        written.len() == 1 && !matches!(rest.split_whitespace().next(), Some("AND" | "OR"))
    });
    if let Some(plain) = plain {
        return Ok(ParsedQuery::new(plain));
    }
    let names: Vec<&str> =
        written.iter().map(|(name, _)| &**name).filter(|name| !is_global(name)).collect();
    let stored = candidates(state.manager.catalog(), SavedKind::Set, &names).await?;
    let mut filters = Vec::new();
    for (name, position) in &written {
        filters.push(match is_global(name) {
            true => EVERY_REPOSITORY.to_owned(),
            false => {
                let chosen = choose(SavedKind::Set, caller, name, &stored);
                stored_filter(chosen.map_err(|problem| in_query(&problem, position))?)?
            }
        });
    }
    let mut text = with_groups(query, &options());
    for ((_, position), filter) in named_sets(&text, &options()).into_iter().zip(filters).rev() {
        text.replace_range(position, &filter);
    }
    checked(text)
}

/// Converts the error of a set lookup to a query error at the set's position.
fn in_query(problem: &Problem, position: &Range<usize>) -> Problem {
    let detail = format!("{}; quote the term to search for it as text", problem.detail());
    let mut problem = Problem::new(StatusCode::BAD_REQUEST, &problem.body().code, detail);
    let span = Span { start: position.start as u64, end: position.end as u64 };
    problem.body_mut().position = Some(span);
    problem
}

fn stored_filter(item: &SavedItem) -> Result<String, Problem> {
    let definition = serde_json::from_str(&item.definition).map_err(|error| {
        tracing::error!(%error, set = item.name, "cannot read the definition of a set");
        Problem::internal()
    })?;
    Ok(filter_of(&definition))
}

/// Validates a resolved query before the search does, because the search's errors would quote the resolved text.
fn checked(text: String) -> Result<ParsedQuery, Problem> {
    let parsed = ParsedQuery::new(text);
    let is_structured =
        |query: &Query| !query.alerts.iter().any(|alert| alert.code == AlertCode::LiteralQuery);
    if parsed.query().is_ok_and(is_structured) && parsed.named_sets().is_empty() {
        return Ok(parsed);
    }
    let detail = "the query is too long or too complex together with its sets; use fewer or \
                  smaller sets, or `set:global` in place of your default set";
    Err(Problem::new(StatusCode::BAD_REQUEST, "sets-too-large", detail))
}

/// Applies a filter to all alternatives of a query.
///
/// An `OR` beside an option has no effect, as in `x OR count:5`. It is removed first, because
/// [`restricted_to`] moves options to the end, which would leave the `OR` without an operand.
fn restrict(query: &str, filter: &str) -> String {
    const OR: &str = " OR ";
    let tree = |text: &str| parse(text, &options()).ok().map(|query| simplify(query.root));
    let mut text = query.to_owned();
    for (at, _) in query.rmatch_indices(OR) {
        let (before, after) = (&text[..at], &text[at + OR.len()..]);
        let words = [before.split_whitespace().next_back(), after.split_whitespace().next()];
        let may_be_option = words.into_iter().flatten().any(|word| word.contains(':'));
        // Parse trees contain the positions of terms, so the comparison replaces ` OR ` with as many spaces.
        if may_be_option && tree(&format!("{before}    {after}")) == tree(&text) {
            text = format!("{before} {after}");
        }
    }
    restricted_to(&text, filter, &options())
}

/// Returns the caller's default set, unless the request ignores it or its query chooses its own repositories.
fn default_for(
    state: &ServerState,
    caller: &Caller,
    request: &ParsedRequest,
) -> Option<Arc<DefaultSet>> {
    let parsed = request.parsed();
    if request.ignores_default_set || !parsed.named_sets().is_empty() {
        return None;
    }
    let default = state.default_sets.of(state.manager.catalog(), caller)?;
    (!parsed.names_repositories() && !parsed.about().is_of_accounts()).then_some(default)
}

/// Returns the alert that names the default set, if one applies to the query. Blocks.
pub fn default_alert(
    state: &ServerState,
    caller: &Caller,
    request: &ParsedRequest,
) -> Option<Alert> {
    let default = default_for(state, caller, request)?;
    let name = &default.full_name;
    Some(match choose(SavedKind::Set, caller, name, &default.items) {
        Ok(_) => Alert {
            code: DEFAULT_SET.to_owned(),
            message: format!(
                "only your default set `{name}` was searched; `set:global` searches all repositories"
            ),
            rewrite: Some(restrict(&request.query, GLOBAL_PREFIX.trim_end())),
            position: None,
        },
        Err(_) => Alert {
            code: "default-set-missing".to_owned(),
            message: format!(
                "all repositories were searched, because your default set `{name}` was deleted or \
                 is no longer shared with you; choose another default"
            ),
            rewrite: None,
            position: None,
        },
    })
}

/// Returns the query with its sets resolved, or in the caller's default set; `None` if no set applies. Blocks.
pub fn searched_query(
    state: &ServerState,
    caller: &Caller,
    request: &ParsedRequest,
) -> Result<Option<ParsedQuery>, Problem> {
    let typed = request.parsed();
    let default = default_for(state, caller, request);
    let default = default.as_ref().and_then(|default| {
        choose(SavedKind::Set, caller, &default.full_name, &default.items).ok()
    });
    if default.is_none() && typed.named_sets().is_empty() {
        return Ok(None);
    }
    typed.query()?;
    Ok(Some(match default {
        Some(set) => checked(restrict(typed.text(), &stored_filter(set)?))?,
        None => state.default_sets.runtime.block_on(without_sets(state, caller, &typed))?,
    }))
}

/// Runs a search for the [`searched_query`]. Blocks.
pub fn with_sets(
    state: &ServerState,
    caller: &Caller,
    request: &ParsedRequest,
    search: impl FnOnce(&ParsedRequest) -> Result<SearchResponse, Problem>,
) -> Result<SearchResponse, Problem> {
    let Some(query) = searched_query(state, caller, request)? else { return search(request) };
    let typed = request.parsed();
    let original = typed.query()?;
    if !typed.text().starts_with(GLOBAL_PREFIX) {
        state.metrics.usage(&caller.tenant, "set_search");
    }
    let mut resolved = request.with_query(query);
    resolved.takes_lines = request.takes_lines;
    match search(&resolved) {
        Ok(mut response) => {
            as_typed(&mut response, original.clone());
            Ok(response)
        }
        Err(mut problem) => {
            let body = problem.body_mut();
            (body.position, body.rewrite) = (None, None);
            Err(problem)
        }
    }
}

/// Rewrites the parts of a response that quote the resolved query, so that they refer to the typed query.
fn as_typed(response: &mut SearchResponse, original: Query) {
    let Query { root, alerts, unknown_attributes, .. } = original;
    let is_reported = |message: &str| response.alerts.iter().any(|one| one.message == message);
    let unknown = unknown_attributes.into_iter().map(|(_, alert)| alert);
    let unknown = unknown.filter(|alert| is_reported(&alert.message));
    let own: Vec<Alert> = alerts.into_iter().chain(unknown).map(Alert::from).collect();
    response.alerts.retain(|alert| alert.position.is_none());
    response.alerts.iter_mut().for_each(|alert| alert.rewrite = None);
    response.alerts.splice(0..0, own);
    if let Some(explain) = &mut response.explain {
        explain.tree = simplify(root).to_string();
    }
}

#[cfg(test)]
mod tests {
    use super::{checked, restrict};

    #[test]
    fn a_default_set_applies_to_a_query_with_an_option_as_an_alternative() {
        for (query, expected) in [
            ("x OR count:5", "repo:a x count:5"),
            ("count:5 OR x", "repo:a count:5 x"),
            ("x OR count:5 OR y", "repo:a (x OR y) count:5"),
            ("x OR lang:go", "repo:a (x OR lang:go)"),
            (r#""x OR count:5""#, r#"repo:a "x OR count:5""#),
        ] {
            let restricted = checked(restrict(query, "repo:a")).ok();
            assert_eq!(restricted.as_ref().map(|parsed| parsed.text()), Some(expected));
        }
    }
}
