//! `/api/v1/repos/{id}/submodules`.

use std::sync::Arc;

use aeterna_access::Action;
use aeterna_access::policy::Resource;
use aeterna_node_api::repos::{SubmoduleEntry, SubmoduleList};
use aeterna_node_api::text_of;
use aeterna_node_request::access::Authorized;
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::{ForwardingErrors, Problem};
use aeterna_node_request::submodules::resolve;
use aeterna_node_search::state::ServerState;
use axum::Json;
use axum::extract::{Path, State};
use serde::Deserialize;
use utoipa::IntoParams;

const MAX_LISTED: usize = 1_000;
const NOT_PERMITTED: &str =
    "you may not add repositories; request it with `aeterna request create`";

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SubmoduleParameters {
    /// Branch, tag or commit, such as `main` or `v1.2~3`; the default branch when missing.
    rev: Option<String>,
}

/// Lists the submodules of a revision, with their repositories on this server.
#[utoipa::path(get, path = "/api/v1/repos/{id}/submodules", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL"), SubmoduleParameters), responses(
    (status = 200, body = SubmoduleList),
    (status = 400),
    (status = 404),
    (status = 422, description = "`.gitmodules` is too large"),
    ForwardingErrors,
))]
pub async fn submodules(
    State(state): State<Arc<ServerState>>,
    by: Authorized,
    Path(id): Path<String>,
    Parameters(parameters): Parameters<SubmoduleParameters>,
) -> Result<Json<SubmoduleList>, Problem> {
    let parent = by.repository(&state, &id).await?;
    let pinned = parent.submodules(parameters.rev.as_deref(), MAX_LISTED + 1).await?;
    let truncated = pinned.len() > MAX_LISTED;
    let (declared, commits): (Vec<_>, Vec<_>) = pinned.into_iter().take(MAX_LISTED).unzip();
    let resolved = resolve(&state, &by.caller, parent.id, &declared).await?;
    // The sources of a local parent show which paths exist on the server.
    let tenant = Resource::Tenant(&by.caller.tenant);
    let shows_sources = !parent.url.starts_with('/')
        || !by.caller.is_visitor()
            && state.access.allows(&by.caller, Action::AddRepository, &tenant);
    let mut submodules = Vec::new();
    for ((declared, commit), resolved) in declared.into_iter().zip(commits).zip(resolved) {
        let (path, path_base64) = text_of(declared.path);
        let source = if shows_sources { resolved.source } else { Err(NOT_PERMITTED) };
        let remote = if shows_sources && resolved.is_checked_out { "origin/" } else { "" };
        submodules.push(SubmoduleEntry {
            path,
            path_base64,
            commit,
            repository: resolved.repositories.into_iter().next().map(|one| one.name),
            branch: declared.branch.map(|branch| format!("{remote}{branch}")),
            refusal: source.as_ref().err().map(|reason| (*reason).to_owned()),
            url: source.ok(),
        });
    }
    Ok(Json(SubmoduleList { submodules, truncated }))
}
