//! `/api/v1/me`, `/api/v1/tokens` and `/api/v1/sign-out`.

use std::collections::BTreeSet;

use aeterna_access::caller::VISITOR;
use aeterna_access::reader::RepositoryGrant;
use aeterna_access::token::{self, MAX_LINEAGE, NewToken, NewTokenError, Origin, Ownership};
use aeterna_access::{Action, Actor, Memberships, Scope, SignInMethod, without_secrets};
use aeterna_node_api::access::{
    CreatedToken, Me, SignOutCounts, SignOutRequest, Token, TokenList, TokenRequest,
};
use aeterna_node_http::checked::CheckedRepository;
use aeterna_node_http::extract::{JsonBody, Parameters};
use aeterna_node_http::objects;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::state::ServerState;
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::TokenFilter;
use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use time::{Duration, OffsetDateTime};
use utoipa::IntoParams;
use uuid::Uuid;

use super::call::{Call, NoParameters};
use super::repos::limit_of;
use super::token_ends;

const MAX_DAYS: u32 = 36_500;
/// Maximum number of repositories that a token is given. They are part of each call between nodes.
const MAX_REPOSITORIES: usize = 200;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct TokenParameters {
    /// List the tokens of the whole tenant, which needs the action `ManageTokens`. Default: only
    /// the caller's.
    all: Option<bool>,
    /// Id of a token. List the tokens that end if it is revoked, the oldest first: itself, and the valid tokens that
    /// descend from it. The caller must be allowed to revoke it.
    ends_with: Option<String>,
    /// `nextCursor` of the previous page.
    cursor: Option<String>,
    /// Tokens per page, 1 to 1000; default 100.
    #[param(minimum = 1, maximum = 1000)]
    limit: Option<i64>,
}

/// Shows who the caller is.
#[utoipa::path(get, path = "/api/v1/me", tag = "access", responses(
    (status = 200, body = Me),
    (status = 401, description = "The caller is not signed in"),
))]
pub(crate) async fn me(call: Call, _: NoParameters) -> Json<Me> {
    Json(Me::from(&*call.caller))
}

/// Lists tokens, the newest first.
#[utoipa::path(get, path = "/api/v1/tokens", tag = "access", operation_id = "list_tokens", params(TokenParameters), responses(
    (status = 200, body = TokenList),
    (status = 400),
    (status = 403, description = "The caller may not list these tokens"),
))]
pub(crate) async fn list(
    call: Call,
    Parameters(parameters): Parameters<TokenParameters>,
) -> Result<Json<TokenList>, Problem> {
    let caller = &call.caller;
    let all = parameters.all == Some(true);
    if all {
        call.check(Action::ManageTokens, &"tokens of everyone".into()).await?;
    }
    let limit = limit_of(parameters.limit)?;
    let after = parameters.cursor.as_deref().map(id_of).transpose()?;
    let filter = TokenFilter {
        tenant: caller.tenant.clone(),
        principal: (!all).then(|| caller.principal.clone()),
        after,
        limit: limit + 1,
    };
    let mut found = match parameters.ends_with.as_deref().map(id_of).transpose()? {
        Some(id) if may_revoke(&call, id).await? => {
            call.catalog().token_with_descendants(id, &filter).await?
        }
        Some(_) => Vec::new(),
        None => call.catalog().tokens(&filter).await?,
    };
    let more = found.len() > limit as usize;
    found.truncate(limit as usize);
    let next_cursor = if more { found.last().map(|last| last.id.to_string()) } else { None };
    let mut tokens = Vec::with_capacity(found.len());
    for stored in found {
        let (record, suspended) = call.state.access.effective_token(stored).await?;
        tokens.push(Token { suspended, ..record.into() });
    }
    Ok(Json(TokenList { tokens, next_cursor }))
}

async fn may_revoke(call: &Call, id: Uuid) -> Result<bool, Problem> {
    let Some(token) = call.catalog().token(id).await? else { return Ok(false) };
    let is_own = token.principal == call.caller.principal;
    Ok(token.tenant == call.caller.tenant && (is_own || call.is_administrator()))
}

fn id_of(text: &str) -> Result<Uuid, Problem> {
    Uuid::parse_str(text).map_err(|_| {
        Problem::parameter("id", "expected the id of a token, as `aeterna token list` shows it")
    })
}

/// Creates a token. Only this response contains its secret.
#[utoipa::path(post, path = "/api/v1/tokens", tag = "access", operation_id = "create_token", request_body = TokenRequest, responses(
    (status = 201, body = CreatedToken),
    (status = 400),
    (status = 403, description = "The token would have permissions that the caller may not grant"),
))]
pub(crate) async fn create(
    call: Call,
    _: NoParameters,
    JsonBody(mut request): JsonBody<TokenRequest>,
) -> Result<(StatusCode, Json<CreatedToken>), Problem> {
    check_access_control(&call.state)?;
    let caller = &call.caller;
    let now = OffsetDateTime::now_utc();
    let narrows_roles = request.roles.is_some();
    let narrows_groups = request.groups.is_some();
    let repositories = request.repositories.take();
    let mut new = new_token(caller, request, now)?;
    if new.principal == VISITOR {
        let detail =
            format!("`{VISITOR}` stands for callers who have not signed in; choose another name");
        return Err(Problem::parameter("principal", detail));
    }
    if !call.may_act_in(&new.tenant) || exceeds_caller(caller, &new) && !call.is_administrator() {
        let object = objects::token(None, &new.tenant, &new.principal, &new.roles);
        let object = objects::with_groups(object, &new.groups);
        return call.refuse(Action::ManageTokens, &object).await;
    }
    for role in new.roles.difference(&caller.memberships().roles) {
        call.state.access.check_role(role).map_err(|detail| Problem::parameter("roles", detail))?;
    }
    let grant = match repositories {
        Some(names) => Some(grant_of(&call, &new.tenant, &names).await?),
        None => caller.grant().cloned(),
    };
    for group in new.groups.difference(&caller.groups) {
        call.state
            .access
            .check_group(group)
            .map_err(|detail| Problem::parameter("groups", detail))?;
    }
    let origin = origin_of(caller, &new, narrows_roles, narrows_groups);
    let requested_end = new.expires_at;
    if let Some(parent) = origin.made_with {
        let latest = expiry_of_parent(&call, parent).await?;
        new.expires_at = new.expires_at.into_iter().chain(latest).min();
    }
    let (secret, mut record) = token::create(new, now).map_err(|error| match error {
        NewTokenError::Randomness(_) => {
            tracing::error!(%error, "cannot create a token");
            Problem::internal()
        }
        _ => Problem::new(StatusCode::BAD_REQUEST, "invalid-token", error.to_string()),
    })?;
    let mut object = objects::stored_token(&record);
    if let Some(grant) = grant {
        let ids = Vec::from_iter(grant.repositories.iter().map(Uuid::to_string));
        object.name = format!("{}, for the repositories {}", object.name, ids.join(" "));
        record = record.with_grant(grant);
    }
    let object = objects::with_groups(object, &record.groups);
    call.record(Action::ManageOwnTokens, &object, true).await?;
    call.catalog().insert_token(&record, Some(&origin)).await?;
    let secret = secret.expose().to_owned();
    let notice = shortening(requested_end, record.expires_at);
    Ok((StatusCode::CREATED, Json(CreatedToken { secret, token: record.into(), notice })))
}

/// Returns the notice for a token that expires earlier than requested.
fn shortening(requested: Option<OffsetDateTime>, given: Option<OffsetDateTime>) -> Option<String> {
    if given == requested {
        return None;
    }
    Some(format!(
        "the token expires on {}, earlier than requested, because it cannot outlive the token with which you signed in",
        given?.date()
    ))
}

/// Resolves the repositories for a new token of a tenant. A hidden one gets the same error as one that does not exist.
async fn grant_of(
    call: &Call,
    tenant: &str,
    names: &BTreeSet<String>,
) -> Result<RepositoryGrant, Problem> {
    if !(1..=MAX_REPOSITORIES).contains(&names.len()) {
        let detail = format!(
            "name 1 to {MAX_REPOSITORIES} repositories; for more, link the token to an account with `aeterna account link`"
        );
        return Err(Problem::parameter("repositories", detail));
    }
    let caller = Actor::clone(&call.caller).with_tenant(tenant);
    call.state.access.refresh_readers().await?;
    let mut repositories = BTreeSet::new();
    for name in names {
        let repository = match CheckedRepository::if_readable(&call.state, &caller, name).await {
            Ok(Some(repository)) => repository,
            Ok(None) | Err(ManagerError::NotFound { .. }) => {
                let name = without_secrets(name);
                let detail = format!(
                    "you may read no repository `{name:.200}`, so you cannot give it; `aeterna repo list` shows yours"
                );
                return Err(Problem::parameter("repositories", detail));
            }
            Err(error) => return Err(error.into()),
        };
        repositories.insert(repository.id.0);
    }
    let giver = match caller.grant() {
        Some(grant) => grant.giver.clone(),
        None if caller.sign_in == SignInMethod::AdministratorToken => None,
        None => Some(caller.reader()),
    };
    Ok(RepositoryGrant { repositories, giver })
}

pub(super) fn check_access_control(state: &ServerState) -> Result<(), Problem> {
    if state.access.is_on() {
        return Ok(());
    }
    let detail = "this server has no access control, and needs no tokens or linked accounts";
    Err(Problem::new(StatusCode::CONFLICT, "no-access-control", detail))
}

/// The flags say whether the request named the token's roles and its groups.
fn origin_of(caller: &Actor, new: &NewToken, narrows_roles: bool, narrows_groups: bool) -> Origin {
    let made_with = match caller.sign_in {
        SignInMethod::Token(id) => Some(id),
        _ => None,
    };
    if new.principal != caller.principal || caller.sign_in == SignInMethod::AdministratorToken {
        return Origin { made_with, ownership: Ownership::Issued };
    }
    let named = Memberships { roles: new.roles.clone(), groups: new.groups.clone() };
    let granted = named.without(&caller.memberships());
    Origin { made_with, ownership: Ownership::Own { narrows_roles, narrows_groups, granted } }
}

/// Returns the expiry of the token with which another is being created.
async fn expiry_of_parent(call: &Call, id: Uuid) -> Result<Option<OffsetDateTime>, Problem> {
    let lineage = call.catalog().token_lineage(id).await?;
    match lineage {
        Some(lineage) if lineage.has_room() => Ok(lineage.token().expires_at),
        _ => {
            let detail = format!(
                "at most {MAX_LINEAGE} tokens can be made one with the other; create this one with an earlier token, \
                 or after `aeterna login`"
            );
            Err(Problem::new(StatusCode::BAD_REQUEST, "invalid-token", detail))
        }
    }
}

pub(crate) fn expiry_after(
    now: OffsetDateTime,
    days: Option<u32>,
) -> Result<Option<OffsetDateTime>, Problem> {
    if days.is_some_and(|days| !(1..=MAX_DAYS).contains(&days)) {
        let detail = format!("`expiresInDays` must be from 1 to {MAX_DAYS}");
        return Err(Problem::parameter("expiresInDays", detail));
    }
    Ok(days.map(|days| now + Duration::days(days.into())))
}

fn new_token(
    caller: &Actor,
    request: TokenRequest,
    now: OffsetDateTime,
) -> Result<NewToken, Problem> {
    let scopes = request.scopes.map(|names| names.iter().map(|name| scope(name)).collect());
    let expires_at = expiry_after(now, request.expires_in_days)?;
    Ok(NewToken {
        tenant: request.tenant.unwrap_or_else(|| caller.tenant.clone()),
        principal: request.principal.unwrap_or_else(|| caller.principal.clone()),
        description: request.description,
        roles: request.roles.unwrap_or_else(|| caller.memberships().roles),
        groups: request.groups.unwrap_or_else(|| caller.groups.clone()),
        // A restricted token must not create one with more permissions.
        scopes: scopes.transpose()?.or_else(|| caller.scopes.clone()),
        created_by: caller.principal.clone(),
        expires_at,
    })
}

fn scope(name: &str) -> Result<Scope, Problem> {
    Scope::ALL.into_iter().find(|scope| scope.as_str() == name).ok_or_else(|| {
        let all = Scope::ALL.map(Scope::as_str).join(", ");
        Problem::parameter("scopes", format!("unknown scope; expected one of: {all}"))
    })
}

/// Returns whether a new token would belong to another principal, or have roles, groups or scopes that its
/// creator lacks.
fn exceeds_caller(caller: &Actor, new: &NewToken) -> bool {
    let exceeds = |scopes: &BTreeSet<Scope>| match &new.scopes {
        Some(new) => !new.is_subset(scopes),
        None => true,
    };
    new.principal != caller.principal
        || !new.roles.is_subset(&caller.memberships().roles)
        || !new.groups.is_subset(&caller.groups)
        || caller.scopes.as_ref().is_some_and(exceeds)
}

/// Revokes a token and those made with it: the next request with any of them is refused.
#[utoipa::path(delete, path = "/api/v1/tokens/{id}", tag = "access", operation_id = "revoke_token",
    params(("id" = String, Path, description = "Id of the token")), responses(
    (status = 204, description = "The token was revoked"),
    (status = 404, description = "The caller has no such token"),
))]
pub(crate) async fn revoke(call: Call, _: NoParameters) -> Result<StatusCode, Problem> {
    let caller = &call.caller;
    let id = id_of(&call.subject)?;
    let not_found = || {
        let detail = "you have no token with this id; `aeterna token list` shows your tokens";
        Problem::new(StatusCode::NOT_FOUND, "token-not-found", detail)
    };
    let record = call.catalog().token(id).await?;
    let record = record.filter(|record| record.tenant == caller.tenant).ok_or_else(not_found)?;
    let object = objects::stored_token(&record);
    if record.principal != caller.principal && !call.is_administrator() {
        call.record(Action::ManageTokens, &object, false).await?;
        return Err(not_found());
    }
    call.record(Action::ManageOwnTokens, &object, true).await?;
    token_ends::record_descendants(&call, &record).await?;
    call.state.access.revoke_token(&caller.tenant, id).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Ends all sessions, tokens and alerts of a principal, on every node.
#[utoipa::path(post, path = "/api/v1/sign-out", tag = "access", operation_id = "sign_out_principal", request_body = SignOutRequest, responses(
    (status = 200, body = SignOutCounts),
    (status = 400),
    (status = 403, description = "The caller may not manage this tenant's tokens"),
))]
pub(crate) async fn sign_out(
    call: Call,
    _: NoParameters,
    JsonBody(request): JsonBody<SignOutRequest>,
) -> Result<Json<SignOutCounts>, Problem> {
    check_access_control(&call.state)?;
    let caller = &call.caller;
    let tenant = request.tenant.as_deref().unwrap_or(&caller.tenant);
    let principal = &*request.principal;
    let object = objects::sign_out(tenant, principal);
    if !call.may_act_in(tenant) {
        return call.refuse(Action::ManageTokens, &object).await;
    }
    call.record(Action::ManageTokens, &object, true).await?;
    if request.principal.is_empty() {
        return Err(Problem::parameter("principal", "`principal` is empty; name a person"));
    }
    token_ends::record_all(&call, tenant, principal).await?;
    let ended = call.state.access.sign_out(tenant, principal, caller).await?;
    call.state.access.unlink_own_accounts(caller, tenant, principal).await?;
    Ok(Json(SignOutCounts { sessions: ended.sessions, tokens: ended.tokens, alerts: ended.alerts }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exceeds(caller: &Actor, change: impl FnOnce(&mut TokenRequest)) -> bool {
        let mut request = TokenRequest::default();
        change(&mut request);
        exceeds_caller(caller, &new_token(caller, request, OffsetDateTime::now_utc()).unwrap())
    }

    #[test]
    fn a_token_gives_no_more_than_its_creator_has() {
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let all = Actor::local().with_roles(names(&["developer"]));
        assert!(!exceeds(&all, |_| {}));
        assert!(!exceeds(&all, |request| request.scopes = Some(names(&["search"]))));
        assert!(exceeds(&all, |request| request.roles = Some(names(&["lead"]))));
        assert!(exceeds(&all, |request| request.groups = Some(names(&["payments"]))));
        assert!(exceeds(&all, |request| request.principal = Some("ann".to_owned())));
        let restricted = all.with_scopes(Some([Scope::Search].into()));
        assert!(!exceeds(&restricted, |_| {}));
        assert!(exceeds(&restricted, |request| request.scopes = Some(names(&["cluster"]))));
    }
}
