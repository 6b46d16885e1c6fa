//! `/api/v1/requests`: requests to add a repository, and their approval.

use aeterna_access::policy::{RequestAttributes, Resource, host_of};
use aeterna_access::{Action, Actor};
use aeterna_node_access::request_resource;
use aeterna_node_api::requests::{CreateRequest, DecisionRequest, RepositoryRequest, RequestList};
use aeterna_node_http::api_types::api_repository;
use aeterna_node_http::extract::{JsonBody, Parameters};
use aeterna_node_http::problem::{ForwardingErrors, Problem};
use aeterna_repo::catalog::{
    CatalogError, Decision, NewRequest, RepositoryRequest as Stored, RequestFilter, RequestState,
};
use aeterna_repo::{ManagerError, NewUrl};
use axum::Json;
use axum::body::Body;
use axum::extract::{Extension, Request};
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use utoipa::IntoParams;
use uuid::Uuid;

use super::approvals;
use super::call::{Call, NoParameters};
use super::convert;
use super::forward::{Forwarding, NewId, forward, new_id};
use super::repos::{invalid_cursor, limit_of, load_readers_of_new, recount_queue_positions};

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct RequestParameters {
    /// Only requests in this state: `pending`, `approved`, `rejected` or `cancelled`.
    state: Option<String>,
    /// Only the caller's own requests.
    mine: Option<bool>,
    /// `nextCursor` of the previous page.
    cursor: Option<String>,
    /// Requests per page, 1 to 1000; default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<i64>,
}

fn resource_of<'a>(request: &'a Stored, host: &'a str) -> Resource<'a> {
    Resource::Request(RequestAttributes {
        id: Some(request.id),
        tenant: &request.tenant,
        url: &request.url,
        host,
        requested_by: &request.requested_by,
    })
}

fn allows(call: &Call, action: Action, request: &Stored) -> bool {
    call.state.access.allows(&call.caller, action, &resource_of(request, &host_of(&request.url)))
}

/// Finds the request whose id is in the path. A request that the caller may not see is reported as missing.
async fn visible(call: &Call) -> Result<Stored, Problem> {
    let id = Uuid::parse_str(&call.subject).map_err(|_| {
        Problem::parameter("id", "expected the id of a request, as `aeterna request list` shows it")
    })?;
    let found = call.catalog().request(&call.caller.tenant, id).await?;
    found
        .filter(|request| allows(call, Action::ViewRequest, request))
        .ok_or_else(|| CatalogError::RequestNotFound { id }.into())
}

fn shown(call: &Call, request: Stored) -> RepositoryRequest {
    // The reason may name repositories that the caller may not see.
    let shows_failure =
        request.failure.is_none() || allows(call, Action::ApproveRepository, &request);
    let mut shown = convert::repos::request(request);
    if !shows_failure {
        let approver = shown.decided_by.as_deref().unwrap_or_default();
        shown.error = Some(format!("the repository cannot be added; {approver} can see why"));
    }
    shown
}

#[expect(
    clippy::disallowed_methods,
    reason = "the repository is left out unless the caller may find it"
)]
async fn answer(call: &Call, request: Stored) -> Result<Json<RepositoryRequest>, Problem> {
    let repository = match request.repository {
        Some(id) => match call.operations().get(id).await {
            // The repository was removed after its approval.
            Err(ManagerError::NotFound { .. }) => None,
            found => Some(found?),
        },
        None => None,
    };
    call.state.access.load_readers_of(repository.as_ref().map(|one| one.id).as_slice()).await?;
    let mut repository = repository.filter(call.may_find());
    recount_queue_positions(call, repository.as_mut_slice()).await?;
    let repository = repository.map(api_repository);
    Ok(Json(RepositoryRequest { repository, ..shown(call, request) }))
}

/// Lists requests, the newest first.
#[utoipa::path(get, path = "/api/v1/requests", tag = "repositories", operation_id = "list_requests", params(RequestParameters), responses(
    (status = 200, body = RequestList),
    (status = 400),
))]
pub(crate) async fn list(
    call: Call,
    Parameters(parameters): Parameters<RequestParameters>,
) -> Result<Json<RequestList>, Problem> {
    let limit = limit_of(parameters.limit)?;
    let wanted = parameters.state.map(|word| word.parse::<RequestState>()).transpose();
    let wanted = wanted.map_err(|error| Problem::parameter("state", error.to_string()))?;
    let after =
        parameters.cursor.as_deref().map(Uuid::parse_str).transpose().map_err(invalid_cursor)?;
    let mut filter = RequestFilter {
        tenant: call.caller.tenant.clone(),
        state: wanted,
        requested_by: (parameters.mine == Some(true)).then(|| call.caller.principal.clone()),
        after,
        limit: limit + 1,
    };
    let limit = limit as usize;
    let mut found = Vec::new();
    while found.len() <= limit {
        let page = call.catalog().requests(&filter).await?;
        let is_last = page.len() <= limit;
        filter.after = page.last().map(|last| last.id);
        let is_visible = |request: &Stored| allows(&call, Action::ViewRequest, request);
        found.extend(page.into_iter().filter(is_visible));
        if is_last {
            break;
        }
    }
    let more = found.len() > limit;
    found.truncate(limit);
    let next_cursor = if more { found.last().map(|last| last.id.to_string()) } else { None };
    let requests = found.into_iter().map(|request| shown(&call, request)).collect();
    Ok(Json(RequestList { requests, next_cursor }))
}

/// Requests a repository. If a request for the same URL is pending, returns that one.
#[utoipa::path(post, path = "/api/v1/requests", tag = "repositories", operation_id = "create_request", request_body = CreateRequest, responses(
    (status = 201, description = "The request is pending", body = RepositoryRequest),
    (status = 200, description = "A request for this URL is already pending", body = RepositoryRequest),
    (status = 400),
    (status = 403),
    (status = 409, description = "Someone else has requested the repository, or the caller has too many pending requests"),
    (status = 422, description = "There is no git repository at this path"),
))]
pub(crate) async fn create(
    call: Call,
    _: NoParameters,
    JsonBody(body): JsonBody<CreateRequest>,
) -> Result<(StatusCode, Json<RepositoryRequest>), Problem> {
    let Call { state, caller, by, .. } = &call;
    if body.reason.trim().is_empty() {
        let detail = "`reason` is empty: say why the repository is needed";
        return Err(Problem::parameter("reason", detail));
    }
    let new = NewUrl { url: body.url, name: body.name, branches: body.branches };
    let url = call.operations().check(&new).await;
    let url = url.map_err(|error| url_problem(&call, error))?;
    let text = url.to_string();
    let host = host_of(&text);
    let resource = Resource::Request(RequestAttributes {
        id: None,
        tenant: &caller.tenant,
        url: &text,
        host: &host,
        requested_by: &caller.principal,
    });
    by.check(&state.access, Action::RequestRepository, &resource, &text.as_str().into()).await?;
    let new = NewRequest {
        tenant: caller.tenant.clone(),
        url,
        name: new.name,
        branches: new.branches,
        reason: body.reason,
        requested_by: caller.principal.clone(),
    };
    let requested = call.catalog().create_request(&new).await?;
    if requested.created {
        return Ok((StatusCode::CREATED, Json(convert::repos::request(requested.request))));
    }
    if !allows(&call, Action::ViewRequest, &requested.request) {
        let detail = format!("someone else has requested {text}, which waits for a decision");
        return Err(Problem::new(StatusCode::CONFLICT, "already-requested", detail));
    }
    Ok((StatusCode::OK, Json(convert::repos::request(requested.request))))
}

/// Replaces errors about a server folder with a generic message for callers who may not add repositories, so that they
/// learn only whether the folder holds a readable repository.
fn url_problem(call: &Call, error: ManagerError) -> Problem {
    let is_of_folder = matches!(error.code(), "not-a-git-repository" | "repository-not-readable");
    if is_of_folder && !call.may(Action::AddRepository) {
        let detail =
            "the server has no git repository at this path; give an https:// or ssh:// URL";
        return Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "not-a-git-repository", detail);
    }
    error.into()
}

/// Shows a request.
#[utoipa::path(get, path = "/api/v1/requests/{id}", tag = "repositories", operation_id = "show_request",
    params(("id" = String, Path, description = "Id of the request")), responses(
    (status = 200, body = RepositoryRequest),
    (status = 404),
))]
pub(crate) async fn show(call: Call, _: NoParameters) -> Result<Json<RepositoryRequest>, Problem> {
    let request = visible(&call).await?;
    answer(&call, request).await
}

async fn decide(
    call: &Call,
    decision: Decision,
    body: Option<JsonBody<DecisionRequest>>,
) -> Result<Stored, Problem> {
    let Call { state, caller, by, .. } = call;
    let request = visible(call).await?;
    let name = request_resource(&request.url, request.id);
    let host = host_of(&request.url);
    let resource = resource_of(&request, &host);
    match decision {
        Decision::Approve => {
            by.check(&state.access, Action::ApproveRepository, &resource, &name.into()).await?;
        }
        Decision::Reject => {
            by.check(&state.access, Action::RejectRepository, &resource, &name.into()).await?;
        }
        // Only the person who made a request may cancel it, regardless of the policies.
        Decision::Cancel => {
            let is_own = request.requested_by == caller.principal;
            let action = Action::RequestRepository;
            let name = format!("{name}: cancel");
            call.record(action, &name.into(), is_own).await?;
            if !is_own {
                let maker = &request.requested_by;
                let detail =
                    format!("only {maker}, who made the request, can cancel it; reject it instead");
                return Err(Problem::new(StatusCode::FORBIDDEN, "not-permitted", detail));
            }
        }
    }
    let comment = body.map(|JsonBody(body)| body.comment).unwrap_or_default();
    let Actor { tenant, principal, .. } = &**caller;
    Ok(call.catalog().decide_request(tenant, request.id, decision, principal, &comment).await?)
}

/// Approves a request, and adds and indexes its repository. A repeated approval only retries a
/// failed addition.
#[utoipa::path(post, path = "/api/v1/requests/{id}/approve", tag = "repositories", operation_id = "approve_request", request_body = Option<DecisionRequest>,
    params(("id" = String, Path, description = "Id of the request")), responses(
    (status = 200, description = "The request is approved; if `added` is false, the repository is added as soon as a node is available", body = RepositoryRequest),
    (status = 403),
    (status = 404),
    (status = 409, description = "Another decision was made, or the request conflicts with an existing repository"),
    (status = 422, description = "The request is approved, but its URL has no readable git repository"),
    ForwardingErrors,
))]
pub(crate) async fn approve(
    call: Call,
    _: NoParameters,
    new: Option<Extension<NewId>>,
    body: Option<JsonBody<DecisionRequest>>,
) -> Result<Response, Problem> {
    let listed_name = admit(&call).await?;
    let mut request = decide(&call, Decision::Approve, body).await?;
    if request.repository.is_none() {
        let id = match new {
            Some(Extension(NewId(id))) => id,
            None => new_id(&call, &request.url, request.name.as_deref()).await?,
        };
        let again = repeated_approval(&request, NewId(id))?;
        let forwarding = match new {
            Some(_) => Ok(Forwarding::Here(again)),
            None => forward(&call, id, again).await,
        };
        match forwarding {
            Ok(Forwarding::Answered(answer)) => return Ok(answer),
            Ok(Forwarding::Here(_)) => {
                call.count_usage("repoAdd");
                call.state.access.refresh_readers().await?;
                let manager = &call.state.manager;
                let may_find = call.may_find();
                let named =
                    Stored { name: request.name.clone().or(listed_name), ..request.clone() };
                match approvals::add(manager, &call.caller, &named, id, may_find).await {
                    Ok(id) => {
                        (request.repository, request.failure) = (Some(id), None);
                        load_readers_of_new(&call, id).await?;
                    }
                    Err(error) if error.is_final() => return Err(not_added(error)),
                    // The approval is stored, and any node can complete it later.
                    Err(error) => {
                        tracing::warn!(%error, "cannot add an approved repository yet; will retry");
                    }
                }
            }
            Err(problem) => {
                let detail = problem.detail();
                tracing::warn!(detail, "cannot add an approved repository yet; will retry");
            }
        }
    }
    Ok(answer(&call, request).await?.into_response())
}

/// Checks the URL before the decision is stored, because any node completes a stored approval. The answer can reveal a hidden
/// repository, so only approvers get it.
async fn admit(call: &Call) -> Result<Option<String>, Problem> {
    let request = visible(call).await?;
    if allows(call, Action::ApproveRepository, &request) {
        Ok(call.forges.admit(&call.caller, &request.url).await?)
    } else {
        Ok(None)
    }
}

/// Builds a copy of the approval for the shard's owner. The request is already approved, so the owner only adds the
/// repository.
fn repeated_approval(request: &Stored, id: NewId) -> Result<Request, Problem> {
    let uri = format!("/api/v1/requests/{}/approve", request.id);
    let mut again = Request::new(Body::empty());
    *again.method_mut() = Method::POST;
    *again.uri_mut() = Uri::try_from(uri).map_err(|_| Problem::internal())?;
    again.extensions_mut().insert(id);
    Ok(again)
}

fn not_added(error: ManagerError) -> Problem {
    let code = error.code();
    let problem = Problem::from(error);
    let detail = format!("the request is approved, but cannot be fulfilled: {}", problem.detail());
    Problem::new(problem.status(), code, detail)
}

/// Rejects a request.
#[utoipa::path(post, path = "/api/v1/requests/{id}/reject", tag = "repositories", operation_id = "reject_request", request_body = Option<DecisionRequest>,
    params(("id" = String, Path, description = "Id of the request")), responses(
    (status = 200, body = RepositoryRequest),
    (status = 403),
    (status = 404),
    (status = 409, description = "Another decision was made"),
))]
pub(crate) async fn reject(
    call: Call,
    _: NoParameters,
    body: Option<JsonBody<DecisionRequest>>,
) -> Result<Json<RepositoryRequest>, Problem> {
    let request = decide(&call, Decision::Reject, body).await?;
    answer(&call, request).await
}

/// Withdraws one of the caller's own requests.
#[utoipa::path(post, path = "/api/v1/requests/{id}/cancel", tag = "repositories", operation_id = "cancel_request", request_body = Option<DecisionRequest>,
    params(("id" = String, Path, description = "Id of the request")), responses(
    (status = 200, body = RepositoryRequest),
    (status = 403, description = "Someone else made the request"),
    (status = 404),
    (status = 409, description = "Another decision was made"),
))]
pub(crate) async fn cancel(
    call: Call,
    _: NoParameters,
    body: Option<JsonBody<DecisionRequest>>,
) -> Result<Json<RepositoryRequest>, Problem> {
    let request = decide(&call, Decision::Cancel, body).await?;
    answer(&call, request).await
}
