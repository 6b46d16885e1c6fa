//! Replaces Sourcegraph's `repo:has.file(…)` with the repositories that have such a file, on the node that was asked.

use std::ops::Range;
use std::sync::Arc;

use aeterna_access::Caller;
use aeterna_index::query::regex::escaped;
use aeterna_index::query::{ErrorCode, in_slashes};
use aeterna_index::search::{ParsedQuery, SearchError, SearchResponse};
use aeterna_node_request::problem::Problem;
use axum::http::StatusCode;

use crate::advice::is_certain;
use crate::answer::Collected;
use crate::execute::of_one_kind;
use crate::parsed::ParsedRequest;
use crate::state::ServerState;

const MAX_PREDICATES: usize = 4;
/// The names of more repositories cannot fit into a query.
const MAX_REPOSITORIES: usize = 1_000;

/// Runs a search for the query without its predicates. Blocks.
pub(crate) fn with_repositories(
    state: &Arc<ServerState>,
    caller: &Caller,
    request: &ParsedRequest,
    search: impl FnOnce(&ParsedRequest) -> Result<SearchResponse, Problem>,
) -> Result<SearchResponse, Problem> {
    let mut parsed = request.parsed();
    for _ in 0..MAX_PREDICATES {
        let Some((position, files)) = predicate(&parsed) else { break };
        let mut text = parsed.text().to_owned();
        let filter = repositories(state, caller, request.with_text(&files))?;
        text.replace_range(position, &filter);
        parsed = ParsedQuery::new(text);
        if refusal(&parsed, ErrorCode::QueryTooLong).is_some() {
            return Err(too_many());
        }
    }
    if parsed.text() == request.query {
        return search(request);
    }
    let mut resolved = request.with_query(parsed);
    resolved.takes_lines = request.takes_lines;
    // Positions and rewrites would refer to the resolved query.
    let mut response = search(&resolved).map_err(without_position)?;
    response.alerts.iter_mut().for_each(|alert| (alert.position, alert.rewrite) = (None, None));
    Ok(response)
}

fn without_position(mut problem: Problem) -> Problem {
    let body = problem.body_mut();
    (body.position, body.rewrite) = (None, None);
    problem
}

/// Returns the position of the query's error, if it has this code.
fn refusal(parsed: &ParsedQuery, wanted: ErrorCode) -> Option<Range<usize>> {
    match parsed.query() {
        Err(SearchError::Query { code, position, .. }) if code == wanted.as_str() => {
            position.map(|(start, end)| start..end)
        }
        _ => None,
    }
}

/// Returns the position of the first predicate, which the parser refuses, and the query for its repositories.
fn predicate(parsed: &ParsedQuery) -> Option<(Range<usize>, String)> {
    let position = refusal(parsed, ErrorCode::NotSupportedHere)?;
    let written = parsed.text().get(position.clone())?;
    let (qualifier, call) = written.split_once(':')?;
    let (name, argument) = call.strip_suffix(')')?.split_once('(')?;
    let conditions = match (&*qualifier.to_ascii_lowercase(), name.split_once('.')?) {
        ("repo" | "r", ("has" | "contains", "file")) => argument.trim().to_owned(),
        ("repo" | "r", ("has" | "contains", scope @ ("path" | "content"))) => {
            format!("{scope}:{}", argument.trim())
        }
        _ => return None,
    };
    let conditions = file_conditions(&conditions).ok().filter(|all| !all.is_empty())?;
    let terms = conditions.iter().map(|(scope, value)| format!(" {scope}:{}", in_slashes(value)));
    Some((position, format!("select:repo{}", terms.collect::<String>())))
}

/// Splits the argument of `has.file(…)` into pairs of `path` or `content` and a regular expression.
///
/// # Errors
/// Returns the rest of the argument if that begins with neither.
pub fn file_conditions(argument: &str) -> Result<Vec<(&str, &str)>, &str> {
    let (mut conditions, mut rest) = (Vec::new(), argument);
    while !rest.is_empty() {
        let condition = rest.split_once(':');
        let (scope, value) =
            condition.filter(|(scope, _)| matches!(*scope, "path" | "content")).ok_or(rest)?;
        let end = [" path:", " content:"].iter().filter_map(|next| value.find(next)).min();
        let (value, after) = value.split_at(end.unwrap_or(value.len()));
        conditions.push((scope, value.trim()));
        rest = after.trim_start();
    }
    Ok(conditions)
}

/// Returns a filter for the repositories that a request finds.
fn repositories(
    state: &Arc<ServerState>,
    caller: &Caller,
    mut request: ParsedRequest,
) -> Result<String, Problem> {
    (request.cursor, request.ignores_default_set) = (None, true);
    (request.chunks, request.facets, request.explain) = (false, false, false);
    (request.page_size, request.limits.documents) = (MAX_REPOSITORIES, MAX_REPOSITORIES);
    let mut found = Collected::default();
    let response = of_one_kind(state, caller, &request, &mut found).map_err(without_position)?;
    let mut names = Vec::from_iter(found.take().iter().map(|one| escaped(&one.repository)));
    if names.len() == MAX_REPOSITORIES {
        return Err(too_many());
    }
    if !is_certain(&response) {
        let detail = "some repositories could not be searched for the files of `repo:has…`; try again, or name them with `repo:`";
        return Err(Problem::unavailable("incomplete", detail));
    }
    names.sort_unstable();
    names.dedup();
    Ok(format!("repo:/^(?:{})$/", names.join("|")))
}

fn too_many() -> Problem {
    let detail = "the names of the repositories that `repo:has…` selects do not fit into a query; narrow the condition";
    Problem::new(StatusCode::BAD_REQUEST, "query-too-long", detail)
}
