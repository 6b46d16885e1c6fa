//! `/api/v1/repos`: adds, lists, changes, syncs and removes repositories.

use aeterna_access::audit::Object;
use aeterna_access::policy::Resource;
use aeterna_access::{Action, without_secrets};
use aeterna_index::RepositoryId;
use aeterna_node_api::encode_cursor;
use aeterna_node_api::repos::{
    AddRequest, ChangeRequest, EXCLUDED_HEADER, EventList, NotIndexedList, Repository,
    RepositoryList,
};
use aeterna_node_api::visitors::HIDDEN_FROM_VISITORS;
use aeterna_node_http::access::{absence_hint, object_of};
use aeterna_node_http::checked::CheckedRepository;
use aeterna_node_http::extract::{JsonBody, Parameters};
use aeterna_node_http::problem::{ForwardingErrors, Problem};
use aeterna_node_http::state::ServerState;
use aeterna_node_http::visible::visible_repositories;
use aeterna_node_search::request::within;
use aeterna_node_search::restricted::finds_everything;
use aeterna_query::About;
use aeterna_repo::catalog::naming::RepositoryChanges;
use aeterna_repo::{DEFAULT_TENANT, EventKind, ListFilter, ManagerError, NewUrl, Stage, StoredUrl};
use axum::Json;
use axum::extract::Extension;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use utoipa::IntoParams;

use super::archives::{shown, shown_one};
use super::call::{Call, NoParameters};
use super::convert;
use super::forward::{NewId, new_id};
use super::hidden::NamedRepository;
use super::parts::not_indexed_further;

const DEFAULT_LIMIT: i64 = 100;
const MAX_LIMIT: u64 = 1000;

/// The response to a change that a job completes later.
pub(crate) type Queued = Result<(StatusCode, Json<Repository>), Problem>;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListParameters {
    /// Only repositories whose name contains this text, in any case.
    name: Option<String>,
    /// Only repositories in this state.
    state: Option<String>,
    /// `nextCursor` of the previous page.
    cursor: Option<String>,
    /// Repositories per page, 1 to 1000; default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<i64>,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct NotIndexedParameters {
    /// If true, lists the changes whose lines are missing from `type:diff` searches, newest first, rather than files.
    history: Option<bool>,
    /// `nextCursor` of the previous page.
    cursor: Option<String>,
    /// Entries per page, 1 to 1000; default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<i64>,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct EventParameters {
    /// Number of events, 1 to 1000; default 100.
    #[param(minimum = 1, maximum = 1000)]
    pub limit: Option<i64>,
}

pub(crate) fn limit_of(limit: Option<i64>) -> Result<u32, Problem> {
    Ok(within("limit", limit.unwrap_or(DEFAULT_LIMIT), 1, MAX_LIMIT)? as u32)
}

pub(crate) fn invalid_cursor<E>(_: E) -> Problem {
    Problem::parameter("cursor", "invalid cursor for this list; start without a cursor")
}

fn decode_cursor(cursor: &str) -> Result<Vec<u8>, Problem> {
    URL_SAFE_NO_PAD.decode(cursor).map_err(invalid_cursor)
}

/// Lists repositories by name.
#[utoipa::path(get, path = "/api/v1/repos", tag = "repositories", params(ListParameters), responses(
    (status = 200, body = RepositoryList),
    (status = 400),
))]
pub(crate) async fn list(
    call: Call,
    Parameters(parameters): Parameters<ListParameters>,
) -> Result<Json<RepositoryList>, Problem> {
    let limit = limit_of(parameters.limit)?;
    let stage = parameters.state.map(|word| word.parse::<Stage>()).transpose();
    let stage = stage.map_err(|error| Problem::parameter("state", error.to_string()))?;
    if stage == Some(Stage::Removing) {
        // The list omits repositories that are being removed.
        return Ok(Json(RepositoryList::default()));
    }
    let after = parameters.cursor.as_deref().map(decode_cursor).transpose()?;
    let after = after.map(String::from_utf8).transpose().map_err(invalid_cursor)?;
    let filter = ListFilter {
        tenant: call.caller.tenant.clone(),
        name: parameters.name,
        state: None,
        stage,
        after,
        limit: limit + 1,
    };
    let mut found = visible_repositories(&call.state, &call.caller, filter).await?;
    let more = found.len() > limit as usize;
    found.truncate(limit as usize);
    let next_cursor =
        if more { found.last().map(|last| encode_cursor(last.name.as_bytes())) } else { None };
    let note = if found.is_empty() {
        absence_hint(&call.state.access, &call.caller)
    } else {
        let unlinked = call.state.access.unlinked_notices(&call.caller, false);
        (!unlinked.is_empty()).then(|| unlinked.join("; "))
    };
    let repositories = shown(&call, found).await?;
    Ok(Json(RepositoryList { repositories, next_cursor, note }))
}

/// Recomputes queue positions, counting only the repositories that the caller may find.
pub(crate) async fn recount_queue_positions(
    call: &Call,
    repositories: &mut [aeterna_repo::Repository],
) -> Result<(), Problem> {
    let is_behind = |one: &aeterna_repo::Repository| one.queue_position > Some(0);
    if repositories.iter().any(is_behind) && !finds_everything(&call.state, &call.caller) {
        let visible = call.state.access.visible(&call.caller, About::Code);
        call.operations().set_queue_positions(repositories, |id| visible.contains(id)).await?;
    }
    Ok(())
}

/// Loads the readers of a repository that was just added, so that they find it as soon as the response arrives.
pub(crate) async fn load_readers_of_new(call: &Call, id: RepositoryId) -> Result<(), Problem> {
    if call.state.access.is_on() {
        call.forges.wait_until_listed(id).await?;
        call.state.access.refresh_readers().await?;
        call.state.access.load_readers_of(&[id]).await?;
    }
    Ok(())
}

/// Adds a repository and starts to index it. For a known URL, returns the existing repository if
/// the caller may find it.
#[utoipa::path(post, path = "/api/v1/repos", tag = "repositories", request_body = AddRequest, responses(
    (status = 202, description = "The repository is being indexed", body = Repository),
    (status = 400),
    (status = 409, description = "The name is taken, the URL belongs to a repository that the caller may not find, or the repository exists with another name or other branches"),
    (status = 422, description = "The URL has no readable git repository"),
    ForwardingErrors,
))]
pub(crate) async fn add(
    call: Call,
    _: NoParameters,
    new: Option<Extension<NewId>>,
    JsonBody(request): JsonBody<AddRequest>,
) -> Queued {
    call.count_usage("repoAdd");
    let name = request.name.clone();
    let listed_name = call.forges.admit(&call.caller, &request.url).await?;
    let add =
        NewUrl { url: request.url, name: request.name.or(listed_name), branches: request.branches };
    let id = match new {
        Some(Extension(NewId(id))) => id,
        None => new_id(&call, &add.url, add.name.as_deref()).await?,
    };
    let repositories = call.operations();
    // Another node may just have added the same URL.
    call.state.access.refresh_readers().await?;
    let added =
        repositories.add_excluding(id, add, &request.exclude_paths, call.may_find()).await?;
    if added.created {
        load_readers_of_new(&call, added.repository.id).await?;
        warn_of_visitors(&call.state, &added.repository).await?;
    }
    if !added.created && name.is_some_and(|name| name != added.repository.name) {
        let aeterna_repo::Repository { url, name, .. } = added.repository;
        return Err(ManagerError::OtherName { url, name }.into());
    }
    Ok((StatusCode::ACCEPTED, shown_one(&call, added.repository).await?))
}

fn is_local(repository: &aeterna_repo::Repository) -> bool {
    repository.url.starts_with('/') || StoredUrl::read(&repository.url).folder().is_some()
}

async fn warn_of_visitors(
    state: &ServerState,
    added: &aeterna_repo::Repository,
) -> Result<(), ManagerError> {
    if is_local(added) && added.tenant == DEFAULT_TENANT && state.access.has_visitors() {
        state
            .manager
            .catalog()
            .add_event(added.id, EventKind::Notice, HIDDEN_FROM_VISITORS)
            .await?;
    }
    Ok(())
}

/// Shows a repository.
#[utoipa::path(get, path = "/api/v1/repos/{id}", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 200, body = Repository),
    (status = 404),
    ForwardingErrors,
))]
pub(crate) async fn show(call: Call, _: NoParameters) -> Result<Json<Repository>, Problem> {
    let repository = call.repository().await?;
    shown_one(&call, repository.into_inner()).await
}

/// Changes the name, the branches or the excluded paths of a repository, or marks a local one as public. Only new branches are indexed. The former name remains an alias
/// until another repository takes it.
#[utoipa::path(patch, path = "/api/v1/repos/{id}", tag = "repositories", request_body = ChangeRequest,
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 202, description = "The repository was changed, and new branches are being indexed", body = Repository),
    (status = 400),
    (status = 404),
    (status = 409, description = "Another repository has the name, or a connected forge determines the name"),
    ForwardingErrors,
))]
pub(crate) async fn change(
    call: Call,
    _: NoParameters,
    JsonBody(request): JsonBody<ChangeRequest>,
) -> Queued {
    call.count_usage("repoSet");
    let repository = call.repository().await?;
    // A change has the same result as removing and adding the repository, so it needs both
    // permissions.
    call.check(Action::AddRepository, &object_of(&repository)).await?;
    let public = request.public.filter(|public| *public != repository.public);
    if let Some(is_public) = public {
        check_marking(&call, &repository, is_public).await?;
    }
    let to = RepositoryChanges { name: request.name, branches: request.branches };
    aeterna_repo::check_exclusions(request.exclude_paths.as_deref().unwrap_or_default())?;
    if let Some(object) = changed_object(&repository, &to) {
        call.record(Action::AddRepository, &object, true).await?;
    }
    if let Some(patterns) = &request.exclude_paths
        && *patterns != call.catalog().exclusions(repository.id.0).await?
    {
        let to = if patterns.is_empty() { "none".to_owned() } else { patterns.join(" ") };
        let name = format!("{}: excluded paths to {to}", repository.name);
        let object = Object { name, ..object_of(&repository) };
        call.record(Action::AddRepository, &object, true).await?;
    }
    repository.update_repository(to).await?;
    if let Some(patterns) = &request.exclude_paths {
        repository.set_exclusions(patterns).await?;
    }
    if let Some(is_public) = public {
        repository.set_public(is_public).await?;
        call.state.access.refresh_readers().await?;
    }
    queued(&call, &repository).await
}

/// Checks that the caller may mark a repository as public or private, and records the decision in the audit log.
async fn check_marking(
    call: &Call,
    repository: &aeterna_repo::Repository,
    is_public: bool,
) -> Result<(), Problem> {
    if !is_local(repository) {
        let detail = "only a local path can be marked as public or private; change this repository at its remote";
        return Err(Problem::parameter("public", detail));
    }
    let name = format!("{}: public to {is_public}", repository.name);
    let object = Object { name, ..object_of(repository) };
    if !is_public {
        return call.record(Action::AddRepository, &object, true).await;
    }
    if !call.state.access.allows(&call.caller, Action::ChangePolicies, &Resource::Cluster) {
        return call.refuse(Action::ChangePolicies, &object).await;
    }
    call.record(Action::ChangePolicies, &object, true).await
}

/// Describes a change for the audit log. Returns `None` if nothing changes.
fn changed_object(repository: &aeterna_repo::Repository, to: &RepositoryChanges) -> Option<Object> {
    let list = |globs: &[String]| {
        if globs.is_empty() { "the default".to_owned() } else { globs.join(" ") }
    };
    let name = to.name.as_ref().filter(|name| **name != repository.name);
    let branches = to.branches.as_ref().filter(|branches| **branches != repository.branches);
    let changes = [
        name.map(|name| format!("name to {}", without_secrets(name))),
        branches
            .map(|new| format!("branches from {} to {}", list(&repository.branches), list(new))),
    ];
    let changes = changes.into_iter().flatten().reduce(|all, next| format!("{all}, {next}"))?;
    Some(Object { name: format!("{}: {changes}", repository.name), ..object_of(repository) })
}

/// Removes a repository, also a hidden one. Searches after the response no longer find it, and no connection adds it
/// again until its URL is added.
#[utoipa::path(delete, path = "/api/v1/repos/{id}", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 204, description = "The repository was removed",
        headers(("Aeterna-Excluded" = String, description = "Its URL, if it came from a connection"))),
    (status = 404),
    ForwardingErrors,
))]
pub(crate) async fn remove(
    call: Call,
    _: NoParameters,
) -> Result<(StatusCode, HeaderMap), Problem> {
    call.count_usage("repoRemove");
    let excluded = match NamedRepository::find(&call, Action::RemoveRepository).await? {
        NamedRepository::Visible(repository) => {
            let is_connected = !call.catalog().linked_entries(repository.id).await?.is_empty();
            repository.remove().await?;
            is_connected.then(|| repository.url.clone())
        }
        NamedRepository::Hidden(hidden) => {
            call.operations().remove_hidden(&hidden).await?;
            Some(hidden.repository.url)
        }
    };
    let mut headers = HeaderMap::new();
    if let Some(url) = excluded.and_then(|url| HeaderValue::try_from(url).ok()) {
        headers.insert(EXCLUDED_HEADER, url);
    }
    Ok((StatusCode::NO_CONTENT, headers))
}

/// Fetches a repository and indexes what changed. The comments of its issues are read again too.
#[utoipa::path(post, path = "/api/v1/repos/{id}/sync", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 202, body = Repository),
    (status = 404),
    ForwardingErrors,
))]
pub(crate) async fn sync(call: Call, _: NoParameters) -> Queued {
    call.count_usage("repoSync");
    let repository = call.repository().await?;
    repository.sync().await?;
    call.forges.sync_comments(repository.id).await?;
    queued(&call, &repository).await
}

/// Indexes a repository from scratch.
#[utoipa::path(post, path = "/api/v1/repos/{id}/reindex", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 202, body = Repository),
    (status = 404),
    ForwardingErrors,
))]
pub(crate) async fn reindex(call: Call, _: NoParameters) -> Queued {
    call.count_usage("repoReindex");
    let repository = call.repository().await?;
    repository.reindex().await?;
    queued(&call, &repository).await
}

/// Returns the repository with the job that was just queued.
pub(crate) async fn queued(call: &Call, repository: &CheckedRepository) -> Queued {
    let repository = repository.get().await?;
    Ok((StatusCode::ACCEPTED, shown_one(call, repository).await?))
}

/// Lists the files whose content is not in the index, with the reason, by path.
#[utoipa::path(get, path = "/api/v1/repos/{id}/not-indexed", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL"), NotIndexedParameters), responses(
    (status = 200, body = NotIndexedList),
    (status = 404),
    ForwardingErrors,
))]
pub(crate) async fn not_indexed(
    call: Call,
    Parameters(parameters): Parameters<NotIndexedParameters>,
) -> Result<Json<NotIndexedList>, Problem> {
    let limit = limit_of(parameters.limit)? as usize;
    let after = parameters.cursor.as_deref().map(decode_cursor).transpose()?;
    let repository = call.repository().await?;
    if parameters.history == Some(true) {
        let changes = repository.changes_not_indexed(after, limit + 1).await?;
        return Ok(Json(convert::not_indexed::changes(changes, limit)));
    }
    let cursor = parameters.cursor.as_deref();
    let mut further =
        not_indexed_further(&call, &repository, after.as_deref(), cursor, limit).await?;
    let excluded = repository.excluded_files(after.clone(), limit + 1).await?;
    further.push(convert::not_indexed::excluded_files(excluded, limit));
    let files = repository.not_indexed(after, limit + 1).await?;
    Ok(Json(convert::not_indexed::files(files, limit).united(further, limit)))
}

/// Lists the events of a repository, newest first.
#[utoipa::path(get, path = "/api/v1/repos/{id}/events", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL"), EventParameters), responses(
    (status = 200, body = EventList),
    (status = 404),
))]
pub(crate) async fn events(
    call: Call,
    Parameters(parameters): Parameters<EventParameters>,
) -> Result<Json<EventList>, Problem> {
    let limit = limit_of(parameters.limit)?;
    let repository = call.repository().await?;
    let events = repository.events(limit).await?;
    Ok(Json(EventList { events: events.into_iter().map(convert::repos::event).collect() }))
}
