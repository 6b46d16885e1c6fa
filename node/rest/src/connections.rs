//! `/api/v1/connections`: connects, rescans and disconnects forges.

mod audience;

use aeterna_access::policy::Resource;
use aeterna_forge::{Kind, Visibility};
use aeterna_node_api::connections::{
    Connection, ConnectionChange, ConnectionList, ConnectionPreview, PreviewedRepository, Webhook,
};
use aeterna_node_follow::{ChangedBy, ConnectError, ConnectOutcome, Preview, WIDEN, webhook_path};
use aeterna_node_http::extract::JsonBody;
use aeterna_node_http::problem::Problem;
use aeterna_repo::catalog;
use axum::Json;
use axum::http::StatusCode;
use uuid::Uuid;

use super::call::{Call, NoParameters};
use super::connected::{Connected, pull_requests_error, would_find};
use super::convert;
use super::hidden::hidden_by;

fn may_widen(call: &Call) -> bool {
    call.state.access.allows(&call.caller, WIDEN, &Resource::Cluster)
}

fn requester(call: &Call) -> ChangedBy<'_> {
    ChangedBy::new(&call.caller, may_widen(call))
}

async fn shown(call: &Call, found: catalog::Connection) -> Result<Connection, Problem> {
    let counts = Connected::read(call, &found).await?.counts();
    described(call, found, counts).await
}

async fn described(
    call: &Call,
    mut found: catalog::Connection,
    counts: catalog::ConnectedCounts,
) -> Result<Connection, Problem> {
    if let Some(problem) = call.forges.owner_problem(found.id).await? {
        let errors: Vec<String> = [problem].into_iter().chain(found.last_error).collect();
        found.last_error = Some(errors.join("; "));
        found.last_error_code = Some("forge-owner".to_owned());
    }
    let exclude_paths = call.catalog().exclusions(found.id).await?;
    let branches = call.catalog().connection_branches(found.id).await?;
    let is_configured = call.forges.is_configured(&found);
    let pull_requests = call.catalog().indexes_pull_requests(found.id).await?;
    let error = if pull_requests { pull_requests_error(call, &found).await? } else { None };
    let budget = if may_widen(call) { call.forges.budget(&found).await? } else { None };
    let is_waiting = counts.waiting > 0 && found.by_forge && call.state.access.is_on();
    let waiting = is_waiting.then(|| audience::waiting(&found.kind, &found.url));
    Ok(Connection {
        exclude_paths,
        branches,
        configured: is_configured,
        pull_requests,
        pull_requests_error: error,
        waiting,
        budget,
        ..convert::connections::connection(found, counts)
    })
}

/// Finds the connection of the caller's tenant whose id is in the path.
async fn find(call: &Call) -> Result<catalog::Connection, Problem> {
    let all = call.catalog().connections(Some(&call.caller.tenant)).await?;
    let id = Uuid::parse_str(&call.subject).ok();
    all.into_iter().find(|one| Some(one.id) == id).ok_or_else(|| {
        let detail =
            "there is no connection with this id; `aeterna connect list` shows all connections";
        Problem::new(StatusCode::NOT_FOUND, "connection-not-found", detail)
    })
}

/// Lists the connections to forges. Counts include only repositories that the caller may find.
#[utoipa::path(get, path = "/api/v1/connections", tag = "repositories", operation_id = "list_connections", responses(
    (status = 200, body = ConnectionList),
    (status = 403),
))]
pub(crate) async fn list(call: Call, _: NoParameters) -> Result<Json<ConnectionList>, Problem> {
    let found = call.catalog().connections(Some(&call.caller.tenant)).await;
    let mut connections = Vec::new();
    for connection in found? {
        connections.push(shown(&call, connection).await?);
    }
    Ok(Json(ConnectionList { connections }))
}

/// Connects a forge: adds its repositories that pass the filter and keeps them up to date. For a
/// connected forge, changes the given fields. The connection then acts with the caller's permissions.
/// With access control, a new connection applies the forge's permissions. Declining or lifting them also needs the action
/// `ChangePolicies`.
#[utoipa::path(post, path = "/api/v1/connections", tag = "repositories", operation_id = "connect", request_body = ConnectionChange, responses(
    (status = 201, body = Connection),
    (status = 200, description = "The existing connection was changed", body = Connection),
    (status = 400),
    (status = 403),
    (status = 422, description = "The forge does not answer, or cannot be read with the credential"),
))]
pub(crate) async fn add(
    call: Call,
    _: NoParameters,
    JsonBody(body): JsonBody<ConnectionChange>,
) -> Result<(StatusCode, Json<Connection>), Problem> {
    let ConnectOutcome { connection, is_new } =
        call.forges.connect_with(requester(&call), &body).await.map_err(problem_of)?;
    call.state.access.refresh_readers().await?;
    let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
    let mut connection = shown(&call, connection).await?;
    let notice =
        audience::notice(call.state.access.is_on(), &connection.kind, connection.permissions);
    connection.notice = Some(notice);
    Ok((status, Json(connection)))
}

/// Lists the first repositories that connecting a forge would add, and changes nothing. For a connected forge, missing
/// fields have their stored values.
#[utoipa::path(post, path = "/api/v1/connections/preview", tag = "repositories", operation_id = "preview_connection", request_body = ConnectionChange, responses(
    (status = 200, body = ConnectionPreview),
    (status = 400),
    (status = 403),
    (status = 422, description = "The forge does not answer, or cannot be read with the credential"),
))]
pub(crate) async fn preview(
    call: Call,
    _: NoParameters,
    JsonBody(body): JsonBody<ConnectionChange>,
) -> Result<Json<ConnectionPreview>, Problem> {
    let Preview { address, page, branches, permissions, .. } =
        call.forges.preview_with(&call.caller, &body).await.map_err(problem_of)?;
    // The forge's permissions may hide a private repository from the caller.
    let shows_private = may_widen(&call);
    let found = page.repositories.into_iter().filter(|one| would_find(&call, one));
    let found = found.map(|one| PreviewedRepository {
        public: one.shown_to == Visibility::Everyone,
        name: one.name,
    });
    let kind = address.kind.to_string();
    let notice = audience::notice(call.state.access.is_on(), &kind, permissions);
    Ok(Json(ConnectionPreview {
        url: address.to_string(),
        kind,
        repositories: found.filter(|one| shows_private || one.public).collect(),
        has_more: shows_private && page.next.is_some(),
        shows_private,
        has_permissions: address.kind.reveals_readers(),
        branches,
        permissions,
        notice,
    }))
}

fn problem_of(error: ConnectError) -> Problem {
    let detail = error.to_string();
    match error {
        ConnectError::Request { parameter, .. } => Problem::parameter(parameter, detail),
        ConnectError::Forge { .. } => {
            Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "forge-not-connected", detail)
        }
        ConnectError::Shown(_) => Problem::new(StatusCode::CONFLICT, "forge-decides", detail),
        ConnectError::Widens(_) => Problem::new(StatusCode::FORBIDDEN, "not-permitted", detail),
        ConnectError::Exclusion(error) => error.into(),
        ConnectError::Manager(error) => error.into(),
    }
}

/// Shows a connection.
#[utoipa::path(get, path = "/api/v1/connections/{id}", tag = "repositories", operation_id = "show_connection",
    params(("id" = String, Path, description = "Id of the connection")), responses(
    (status = 200, body = Connection),
    (status = 404),
))]
pub(crate) async fn show(call: Call, _: NoParameters) -> Result<Json<Connection>, Problem> {
    let found = find(&call).await?;
    let secrets = call.forges.webhook_secrets(found.id).await?;
    let path = webhook_path(&found.kind, found.id);
    let secret = if found.kind == Kind::List.as_str() { None } else { secrets.into_iter().next() };
    let webhook = secret.map(|secret| Webhook { path, secret });
    let connected = Connected::read(&call, &found).await?;
    let errors = connected.errors(&call, &found).await?;
    let hidden = hidden_by(&call, found.id).await?;
    let excluded = Connected::excluded(&call, &found).await?;
    let mut connection = described(&call, found, connected.counts()).await?;
    connection.webhook = webhook;
    connection.errors = errors;
    connection.hidden = hidden;
    connection.excluded = excluded;
    Ok(Json(connection))
}

/// Lists the forge's repositories again immediately. The comments of their issues are read again too.
#[utoipa::path(post, path = "/api/v1/connections/{id}/sync", tag = "repositories", operation_id = "sync_connection",
    params(("id" = String, Path, description = "Id of the connection")), responses(
    (status = 202, description = "The forge's repositories will be listed shortly"),
    (status = 404),
))]
pub(crate) async fn sync(call: Call, _: NoParameters) -> Result<StatusCode, Problem> {
    let found = find(&call).await?;
    call.forges.request_scan(found.id, true).await?;
    call.forges.sync_comments_of_connection(found.id).await?;
    Ok(StatusCode::ACCEPTED)
}

/// Removes a connection. Its repositories stay, and no longer follow the forge. A connection with the
/// forge's permissions, or with repositories that the caller may not find, also needs the action `ChangePolicies`.
#[utoipa::path(delete, path = "/api/v1/connections/{id}", tag = "repositories", operation_id = "disconnect",
    params(("id" = String, Path, description = "Id of the connection")), responses(
    (status = 204, description = "The connection was removed"),
    (status = 403),
    (status = 404),
    (status = 409, description = "The connection provides the permissions of repositories that are still on this server"),
))]
pub(crate) async fn remove(call: Call, _: NoParameters) -> Result<StatusCode, Problem> {
    let found = find(&call).await?;
    call.forges.disconnect(requester(&call), &found).await.map_err(problem_of)?;
    Ok(StatusCode::NO_CONTENT)
}
