//! `/api/v1/account-links`.

use std::collections::BTreeSet;

use aeterna_access::Action;
use aeterna_access::names::same;
use aeterna_node_access::is_valid_login;
use aeterna_node_api::account_links::{AccountLink, AccountLinkList, AccountLinkRequest};
use aeterna_node_http::extract::{JsonBody, Parameters};
use aeterna_node_http::objects;
use aeterna_node_http::problem::Problem;
use aeterna_repo::catalog::{self, Connection, LinkSource, forge_name};
use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::{Call, NoParameters};
use super::convert;
use super::repos::limit_of;
use super::tokens::check_access_control;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListParameters {
    /// List the links of the whole tenant, which needs the action `ManageTokens`. Default: only the caller's.
    all: Option<bool>,
    /// Tenant; default: the caller's. Any other tenant needs the administrator token.
    tenant: Option<String>,
    /// `nextCursor` of the previous page.
    cursor: Option<String>,
    /// People per page, 1 to 1000; default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<i64>,
}

/// Returns the tenant that a request names, if the caller may act in it.
async fn tenant_for<'a>(call: &'a Call, named: Option<&'a str>) -> Result<&'a str, Problem> {
    let tenant = named.unwrap_or(&call.caller.tenant);
    if call.may_act_in(tenant) {
        return Ok(tenant);
    }
    call.refuse(Action::ManageTokens, &objects::account_links(tenant, "everyone")).await
}

/// Returns the connections whose forges' permissions apply.
async fn connections(call: &Call, tenant: &str) -> Result<Vec<Connection>, Problem> {
    let all = call.catalog().connections(None).await?;
    Ok(all.into_iter().filter(|one| one.uses_accounts() && one.tenant == tenant).collect())
}

/// Returns the forge that a request names, by default the only one. A URL may go on with an owner.
fn choose<'a>(forges: &'a BTreeSet<String>, named: Option<&str>) -> Option<&'a String> {
    let Some(named) = named else {
        return if forges.len() == 1 { forges.first() } else { None };
    };
    let place = format!("{}/", forge_name(named));
    forges.iter().rfind(|forge| place.starts_with(&format!("{forge}/")))
}

fn no_such_forge(forges: &BTreeSet<String>) -> Problem {
    let names: Vec<&str> = forges.iter().map(String::as_str).collect();
    let detail = if names.is_empty() {
        "no connected forge decides who finds its repositories; connect one first".to_owned()
    } else {
        format!("`forge` must be one of: {}", names.join(", "))
    };
    Problem::parameter("forge", detail)
}

/// Lists links to accounts on forges, by person.
#[utoipa::path(get, path = "/api/v1/account-links", tag = "access", operation_id = "list_account_links", params(ListParameters), responses(
    (status = 200, body = AccountLinkList),
    (status = 400),
    (status = 403, description = "The caller may not list these links"),
))]
pub(crate) async fn list(
    call: Call,
    Parameters(wanted): Parameters<ListParameters>,
) -> Result<Json<AccountLinkList>, Problem> {
    let tenant = tenant_for(&call, wanted.tenant.as_deref()).await?;
    let catalog = call.catalog();
    let limit = limit_of(wanted.limit)?;
    let links = if wanted.all == Some(true) {
        call.check(Action::ManageTokens, &objects::account_links(tenant, "everyone")).await?;
        let after = wanted.cursor.as_deref().unwrap_or_default();
        catalog.tenant_account_links(tenant, after, limit + 1).await?
    } else {
        catalog.account_links(tenant, &call.caller.principal).await?
    };
    let mut people = links.chunk_by(|one, next| one.principal == next.principal);
    let page = people.by_ref().take(limit as usize).flatten();
    let page: Vec<AccountLink> = page.cloned().map(convert::access::account_link).collect();
    let next_cursor = people.next().and(page.last()).map(|last| last.principal.clone());
    let forges: BTreeSet<String> =
        connections(&call, tenant).await?.iter().map(Connection::forge_name).collect();
    Ok(Json(AccountLinkList { links: page, forges: forges.into_iter().collect(), next_cursor }))
}

/// Links a person to the account that has a login name now. This replaces the person's link on that forge.
#[utoipa::path(post, path = "/api/v1/account-links", tag = "access", operation_id = "link_account", request_body = AccountLinkRequest, responses(
    (status = 200, body = AccountLink),
    (status = 400, description = "The forge is not connected with its permissions, or has no such account"),
    (status = 403, description = "The caller lacks the action `ManageTokens`"),
    (status = 422, description = "The forge cannot be asked"),
))]
pub(crate) async fn add(
    call: Call,
    _: NoParameters,
    JsonBody(request): JsonBody<AccountLinkRequest>,
) -> Result<Json<AccountLink>, Problem> {
    check_access_control(&call.state)?;
    let tenant = tenant_for(&call, request.tenant.as_deref()).await?;
    let AccountLinkRequest { principal, login, .. } = &request;
    for (name, value) in [("principal", principal), ("login", login)] {
        if !is_valid_login(value) {
            let detail = format!("`{name}` must have 1 to 255 bytes, and no control characters");
            return Err(Problem::parameter(name, detail));
        }
    }
    let all = connections(&call, tenant).await?;
    let names: BTreeSet<String> = all.iter().map(Connection::forge_name).collect();
    let forge = choose(&names, request.forge.as_deref()).ok_or_else(|| no_such_forge(&names))?;
    // A connection whose polls succeed has a working credential.
    let connection =
        all.iter().filter(|one| one.forge_name() == *forge).min_by_key(|one| one.attempts);
    let connection = connection.ok_or_else(Problem::internal)?;
    let id = call.forges.account_id(connection, login).await.map_err(|reason| {
        let detail = format!("cannot ask {forge} for the account `{login}`: {reason}");
        Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "forge-not-connected", detail)
    })?;
    let id = id.ok_or_else(|| {
        let detail = format!("{forge} shows no account `{login}`; give its current login name");
        Problem::parameter("login", detail)
    })?;
    let link = catalog::AccountLink::new(&call.caller, forge, login, LinkSource::Administrator);
    let link = link.with_account_id(id).for_person(tenant, principal);
    call.catalog().link_account(&call.caller, &link).await?;
    call.state.access.refresh_readers().await?;
    Ok(Json(convert::access::account_link(link)))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct RemoveParameters {
    /// Name of the person; default: the caller. Any other person needs the action `ManageTokens`.
    principal: Option<String>,
    /// Name or URL of the forge; default: the only one on which the person has a link.
    forge: Option<String>,
    /// Tenant of the person; default: the caller's. Any other tenant needs the administrator token.
    tenant: Option<String>,
}

/// Returns whether a caller may change a person's links as an administrator or as that person; `None` if neither.
fn capacity(call: &Call, principal: &str) -> Option<LinkSource> {
    if call.is_administrator() {
        return Some(LinkSource::Administrator);
    }
    let is_own = same(principal, &call.caller.principal);
    (is_own && call.state.access.may_link_own_account(&call.caller)).then_some(LinkSource::Person)
}

/// Removes a link.
#[utoipa::path(delete, path = "/api/v1/account-links", tag = "access", operation_id = "unlink_account", params(RemoveParameters), responses(
    (status = 204, description = "The link was removed"),
    (status = 400),
    (status = 403, description = "Without the action `ManageTokens`, people remove only links that they have made"),
    (status = 404, description = "The person has no such link"),
))]
pub(crate) async fn remove(
    call: Call,
    Parameters(wanted): Parameters<RemoveParameters>,
) -> Result<StatusCode, Problem> {
    check_access_control(&call.state)?;
    let tenant = tenant_for(&call, wanted.tenant.as_deref()).await?;
    let principal = wanted.principal.as_deref().unwrap_or(&call.caller.principal);
    if let Some(capacity) = capacity(&call, principal) {
        let catalog = call.catalog();
        let links = catalog.account_links(tenant, principal).await?;
        let forges: BTreeSet<String> = links.iter().map(|one| one.forge.clone()).collect();
        let forge = choose(&forges, wanted.forge.as_deref());
        let Some(link) = links.iter().find(|one| Some(&one.forge) == forge) else {
            if wanted.forge.is_none() && !links.is_empty() {
                return Err(no_such_forge(&forges));
            }
            let detail = "there is no such link; `aeterna account list` shows the links";
            return Err(Problem::new(StatusCode::NOT_FOUND, "link-not-found", detail));
        };
        if catalog.unlink_account(&call.caller, capacity, link).await? {
            call.state.access.refresh_readers().await?;
            return Ok(StatusCode::NO_CONTENT);
        }
    }
    call.refuse(Action::ManageTokens, &objects::account_links(tenant, principal)).await
}
