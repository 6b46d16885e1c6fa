//! `/api/v1/policies`: shows, replaces and tests the access policies.

use std::collections::BTreeMap;
use std::sync::Arc;

use aeterna_access::action::ResourceKind;
use aeterna_access::caller::VISITOR;
use aeterna_access::policy::{
    self, DEFAULT_DOCUMENT, DEFAULT_POLICIES, Decision, Holder, Permission, PolicyEvaluator,
    Reason, RequestAttributes, Resource, host_of,
};
use aeterna_access::{Action, Actor};
use aeterna_node_access::{PolicyChange, PolicyChangeError, Preview};
use aeterna_node_api::access::{
    CheckRequest, Checked, DecisionChange, PermissionChange, Policies, PolicyChanged,
    PolicyPreview, PolicyRequest, PolicyVersion, PolicyVersionList,
};
use aeterna_node_api::time_of;
use aeterna_node_http::extract::{JsonBody, Parameters};
use aeterna_node_http::problem::{Problem, invalid_policies};
use aeterna_node_http::state::ServerState;
use aeterna_node_http::tried::TriedRepository;
use aeterna_node_search::saved::{missing_set_error, policy_warnings, repository_warnings};
use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::{Call, NoParameters};
use super::convert;

const MAX_VERSIONS: u32 = 100;
const MAX_PREVIEW_DECISIONS: usize = 1_000;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct VersionParameter {
    /// The version; 0 for the built-in policies. The newest when missing.
    version: Option<u64>,
}

fn builtin() -> Policies {
    let version = PolicyVersion { version: 0, created_at: None, created_by: None, comment: None };
    let documents = [(DEFAULT_DOCUMENT.to_owned(), DEFAULT_POLICIES.to_owned())].into();
    Policies { version, documents }
}

/// Shows policies.
#[utoipa::path(get, path = "/api/v1/policies", tag = "access", operation_id = "show_policies", params(VersionParameter), responses(
    (status = 200, body = Policies),
    (status = 404, description = "There is no such version"),
))]
pub(crate) async fn show(
    call: Call,
    Parameters(parameters): Parameters<VersionParameter>,
) -> Result<Json<Policies>, Problem> {
    if parameters.version == Some(0) {
        return Ok(Json(builtin()));
    }
    if let (None, Some(documents)) = (parameters.version, call.state.access.policy_files()) {
        return Ok(Json(Policies { documents, ..builtin() }));
    }
    let stored = call.catalog().policies(parameters.version).await;
    match (stored?, parameters.version) {
        (Some(set), _) => Ok(Json(convert::access::policies(set))),
        (None, None) => Ok(Json(builtin())),
        (None, Some(version)) => {
            let detail = format!("there is no version {version} of the policies");
            Err(Problem::new(StatusCode::NOT_FOUND, "no-such-version", detail))
        }
    }
}

/// Lists the last hundred versions of the policies, the newest first.
#[utoipa::path(get, path = "/api/v1/policies/versions", tag = "access", operation_id = "list_policy_versions", responses(
    (status = 200, body = PolicyVersionList),
))]
pub(crate) async fn versions(
    call: Call,
    _: NoParameters,
) -> Result<Json<PolicyVersionList>, Problem> {
    let versions = call.catalog().policy_versions(None, MAX_VERSIONS).await?;
    let versions = versions.into_iter().map(convert::access::policy_version).collect();
    Ok(Json(PolicyVersionList { versions }))
}

/// Replaces all policies if the new ones are valid. Every node applies them within a second.
#[utoipa::path(put, path = "/api/v1/policies", tag = "access", operation_id = "replace_policies", request_body = PolicyRequest, responses(
    (status = 200, body = PolicyChanged),
    (status = 400, description = "The policies are invalid; the previous ones stay in force"),
    (status = 409, description = "Another version is the newest, or the policies come from files"),
))]
pub(crate) async fn replace(
    call: Call,
    _: NoParameters,
    JsonBody(request): JsonBody<PolicyRequest>,
) -> Result<Json<PolicyChanged>, Problem> {
    let Call { state, caller, .. } = &call;
    let new = state.access.with_sets(evaluator(&request.documents)?).await?;
    state.access.check_values(&new).map_err(invalid_policies)?;
    if let Some(error) = missing_set_error(state, caller, &new).await? {
        return Err(invalid_policies(error));
    }
    let mut warnings = policy_warnings(state, caller, &new).await?;
    if let Some(in_force) = state.access.policies_in_force() {
        warnings.extend(repository_warnings(state, caller, &new, in_force.mentions()).await?);
    }
    // This is no error, because a script may hand the policies over to another role.
    warnings.extend(state.access.lockout(caller, &new).map(|reason| {
        format!(
            "these policies lock you out: {reason} Once they are in force, `aeterna policy rollback` needs a caller \
             who has that permission, or the administrator token (`access.administrator_token_file`)."
        )
    }));
    if request.dry_run {
        let version = state.access.policy_version().unwrap_or(0);
        let of_visitors = visitor_changes(state, &new);
        let mut preview = if state.access.is_on() {
            Some(shown_preview(state.access.preview(caller, new).await?))
        } else {
            None
        };
        if let Some(preview) = &mut preview {
            preview.permissions.extend(of_visitors);
        }
        return Ok(Json(PolicyChanged { version, warnings, preview }));
    }
    let change = PolicyChange {
        expected: request.replaces,
        documents: request.documents,
        comment: request.comment,
    };
    let version = state.access.change_policies(&caller.principal, change).await?;
    Ok(Json(PolicyChanged { version, warnings, preview: None }))
}

fn shown_preview(preview: Preview) -> PolicyPreview {
    let decisions = preview.decisions.into_iter().take(MAX_PREVIEW_DECISIONS).map(|one| {
        let event = one.event;
        DecisionChange {
            tenant: event.tenant,
            principal: event.principal,
            action: event.action,
            resource: event.resource,
            times: one.times,
            last_at: time_of(event.at),
            allowed: one.allowed,
        }
    });
    PolicyPreview {
        permissions: preview.permissions.into_iter().map(permission_change).collect(),
        decisions: decisions.collect(),
        compared: preview.compared,
        skipped: preview.skipped,
    }
}

fn permission_change(change: policy::PermissionChange) -> PermissionChange {
    let (kind, name) = match change.holder {
        Holder::Role(name) => ("role", name),
        Holder::Group(name) => ("group", name),
    };
    PermissionChange {
        kind: kind.to_owned(),
        name,
        action: change.action.name().to_owned(),
        before: word(change.before).to_owned(),
        after: word(change.after).to_owned(),
        example: change.example,
    }
}

fn visitor_changes(state: &ServerState, new: &PolicyEvaluator) -> Vec<PermissionChange> {
    let changes = match state.access.policies_in_force() {
        Some(in_force) if state.access.has_visitors() => in_force.visitor_changes(new),
        _ => Vec::new(),
    };
    let shown = changes.into_iter().map(|change| PermissionChange {
        kind: "user".to_owned(),
        name: VISITOR.to_owned(),
        action: change.action.name().to_owned(),
        before: word(change.before).to_owned(),
        after: word(change.after).to_owned(),
        example: change.example,
    });
    shown.collect()
}

fn word(permission: Permission) -> &'static str {
    match permission {
        Permission::None => "none",
        Permission::Own => "own",
        Permission::Some => "some",
        Permission::All => "all",
    }
}

fn evaluator(documents: &BTreeMap<String, String>) -> Result<PolicyEvaluator, Problem> {
    PolicyEvaluator::new(documents).map_err(invalid_policies)
}

/// Decisions reveal the members of a set, which may be private. So only callers who could put a set
/// into the policies may test one that is not there yet.
fn may_resolve_sets(call: &Call, policies: &PolicyEvaluator) -> bool {
    let is_in_force =
        |now: Arc<PolicyEvaluator>| policies.sets().iter().all(|name| now.sets().contains(name));
    call.state.access.policies_in_force().is_some_and(is_in_force)
        || call.state.access.allows(&call.caller, Action::ChangePolicies, &Resource::Cluster)
}

/// Evaluates a decision under the current or the given policies, and explains it. Changes nothing.
///
/// A name under which you find no repository is decided as that of a new one.
#[utoipa::path(post, path = "/api/v1/policies/check", tag = "access", operation_id = "check_policies", request_body = CheckRequest, responses(
    (status = 200, body = Checked),
    (status = 400),
    (status = 404, description = "You find no repository with this id or URL; with the administrator token, also for a name"),
))]
pub(crate) async fn check(
    call: Call,
    _: NoParameters,
    JsonBody(request): JsonBody<CheckRequest>,
) -> Result<Json<Checked>, Problem> {
    let action: Action =
        request.action.parse().map_err(|error| Problem::parameter("action", format!("{error}")))?;
    let caller = if request.principal != VISITOR {
        call.state
            .access
            .caller_named(&call.caller.tenant, &request.principal)
            .with_roles(request.roles)
            .with_groups(request.groups)
    } else if request.roles.is_empty() && request.groups.is_empty() {
        Actor::visitor(None).with_tenant(&call.caller.tenant)
    } else {
        return Err(Problem::parameter("principal", "visitors have no roles and no groups"));
    };
    let others = match request.documents.as_ref().map(evaluator).transpose()? {
        Some(others) if may_resolve_sets(&call, &others) => {
            Some(call.state.access.with_sets(others).await?)
        }
        others => others,
    };
    let decide = |resource: &Resource<'_>| match &others {
        Some(others) => Some(others.decide(&caller, action, resource)),
        None => call.state.access.decide(&caller, action, resource),
    };
    let named = || {
        let missing = "`resource` is missing: name the repository, or the URL of the request";
        request.resource.as_deref().ok_or_else(|| Problem::parameter("resource", missing))
    };
    let mut assumed = false;
    let decision = match action.resource() {
        ResourceKind::Repository => {
            let tried = TriedRepository::resolve(&call.state, &call.by, named()?).await?;
            assumed = tried.is_assumed();
            match &others {
                Some(others) => Some(others.decide(&caller, action, &tried.resource(&caller))),
                None => tried.decide(&call.state.access, &caller, action),
            }
        }
        ResourceKind::Request => {
            let url = named()?;
            let host = &host_of(url);
            let tenant = &*caller.tenant;
            let requested_by = &*caller.principal;
            let request = RequestAttributes { id: None, tenant, url, host, requested_by };
            decide(&Resource::Request(request))
        }
        ResourceKind::Tenant => decide(&Resource::Tenant(&caller.tenant)),
        ResourceKind::Cluster => decide(&Resource::Cluster),
    };
    let Some(decision) = decision else {
        return Err(PolicyChangeError::Off.into());
    };
    let mut explanation = explain(&call.state, &caller, &decision);
    if assumed {
        let kind = if caller.is_visitor() { "public" } else { "private" };
        explanation = format!(
            "{explanation} You find no such repository, so its name was tried as that of a new {kind} one, without \
             topics, a description or a forge's permissions. The administrator token can check any repository."
        );
    }
    Ok(Json(Checked {
        allowed: decision.allowed,
        policies: decision.policies,
        explanation,
        assumed,
    }))
}

/// Names the rules for visitors that come before the policies.
fn explain(state: &ServerState, caller: &Actor, decision: &Decision) -> String {
    let reason = match decision.reason {
        _ if !caller.is_visitor() => return decision.explain(),
        Reason::OutOfScope(_) => "visitors can only search and read",
        Reason::Hidden if !state.access.has_visitors() => "`access.visitors` is off",
        Reason::Hidden => {
            "visitors only find repositories of the default tenant that were seen to be public within \
             `forges.permissions_seconds`, and that no connected forge calls private; a local path must be marked with \
             `aeterna repo set --public`, and follows its origin"
        }
        _ => return decision.explain(),
    };
    format!("{} is denied: {reason}.", decision.action.name())
}
