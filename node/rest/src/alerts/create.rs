//! Creates and changes alerts: checks the request, generates the secrets and encrypts them.

use std::collections::BTreeSet;

use aeterna_access::Scope;
use aeterna_access::token::Secret;
use aeterna_node_alerts::delivery::channels::{self, ChannelSecrets, EMAIL, SLACK, TEAMS, WEBHOOK};
use aeterna_node_alerts::evaluation::{check_paths, check_query};
use aeterna_node_api::alerts::{AlertChange, AlertRequest, CreatedAlert, SavedAlert};
use aeterna_node_api::summary::one_line;
use aeterna_node_http::access::check_scope;
use aeterna_node_http::extract::JsonBody;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::state::ServerState;
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::alerts::{self as stored, AlertLimits, AlertRefusal, Channel};
use axum::Json;
use axum::http::StatusCode;
use time::OffsetDateTime;
use uuid::Uuid;

use super::events::permissions_unavailable;
use super::{
    audit, check_may_change, check_not_held, described, feed, not_found, own, own_channels,
};
use crate::call::{Call, NoParameters};
use crate::convert;

const MAX_NAME_CHARS: usize = 100;

/// Creates an alert. Only this response contains its signing secret and the URL of its feed.
#[utoipa::path(post, path = "/api/v1/alerts", tag = "alerts", operation_id = "create_alert", request_body = AlertRequest, responses(
    (status = 201, body = CreatedAlert),
    (status = 400, description = "The name, the query or a destination is refused"),
    (status = 403, description = "An administrator paused the caller's alert with this query"),
    (status = 409, description = "The name is taken, or a limit is reached"),
))]
pub(super) async fn create(
    call: Call,
    _: NoParameters,
    JsonBody(request): JsonBody<AlertRequest>,
) -> Result<(StatusCode, Json<CreatedAlert>), Problem> {
    check_may_change(&call)?;
    check_scope(&call.caller, Scope::Search)?;
    let name = checked_name(&request.name)?;
    let query = request.query.trim();
    check_query(&call.state, &call.caller, query).await?;
    check_paths(&call.state, &call.caller, query).await?;
    check_replaces_no_held(&call, query).await?;
    let feed_token = request.feed.then(Secret::random).transpose().map_err(no_randomness)?;
    let now = OffsetDateTime::now_utc();
    let new = stored::Alert {
        id: Uuid::now_v7(),
        tenant: call.caller.tenant.clone(),
        owner: call.caller.principal.clone(),
        credential: call.state.access.alert_credential(&call.caller),
        name,
        query: query.to_owned(),
        paused: false,
        problem: None,
        feed_hash: feed_token.as_ref().map(feed::hash_of),
        created_at: now,
        since: now,
        last_event_at: None,
    };
    let (channels, signing_secret) = channels_of(&call.state, new.id, &request).await?;
    let alert = convert::alerts::saved_alert(new.clone(), &channels, &call.caller.principal);
    audit(&call, "add", &alert).await?;
    let limits = limits(&call.state);
    let added = call.catalog().add_alert(&new, &channels, limits).await;
    added?.map_err(|refusal| refused(refusal, limits))?;
    let feed_url = feed_token.map(|token| feed_url(&call.state, new.id, &token));
    Ok((StatusCode::CREATED, Json(CreatedAlert { alert, signing_secret, feed_url })))
}

/// Changes an alert, which then runs under the caller's current sign-in. Its events stay; a replaced channel's
/// deliveries are removed. Destinations that are not set again keep their sign-in.
#[utoipa::path(patch, path = "/api/v1/alerts/{id}", tag = "alerts", operation_id = "change_alert", request_body = AlertChange,
    params(("id" = String, Path, description = "Id or name of the alert")), responses(
    (status = 200, body = CreatedAlert),
    (status = 400, description = "The name, the query or a destination is refused"),
    (status = 403, description = "An administrator paused the alert"),
    (status = 404, description = "The caller has no such alert"),
    (status = 409, description = "The name is taken"),
))]
pub(super) async fn change(
    call: Call,
    _: NoParameters,
    JsonBody(change): JsonBody<AlertChange>,
) -> Result<Json<CreatedAlert>, Problem> {
    check_may_change(&call)?;
    let mut former = own_channels(&call).await?;
    let mut to = own(&call).await?;
    let before = described(&call, to.clone()).await?;
    check_not_held(&call, "set", &before).await?;
    to.name = change.name.as_deref().map_or(Ok(to.name), checked_name)?;
    if let Some(query) = change.query.as_deref().map(str::trim) {
        check_query(&call.state, &call.caller, query).await?;
        if query != to.query {
            check_paths(&call.state, &call.caller, query).await?;
        }
        check_replaces_no_held(&call, query).await?;
        query.clone_into(&mut to.query);
    }
    let kept_feed = kept_feed(&call.state, &to, change.feed).await?;
    let has_new_feed = change.feed == Some(true) && kept_feed.is_none();
    let feed_token = has_new_feed.then(Secret::random).transpose().map_err(no_randomness)?;
    let new_feed = feed_token.as_ref().map(feed::hash_of);
    to.feed_hash = new_feed.clone().or_else(|| kept_feed.clone());
    let names_email = change.email.is_some();
    let (replaced, wanted) = destinations_of(change, &before);
    let (channels, signing_secret) = channels_of(&call.state, to.id, &wanted).await?;
    former.retain(|one| one.alert == to.id && !replaced.contains(&&*one.kind));
    // An address that is given again keeps its channel and deliveries, but gets the caller's sign-in.
    let (confirmed, kept): (Vec<_>, Vec<_>) =
        former.iter().partition(|one| names_email && one.kind == EMAIL);
    let id_of = |channel: &Channel| channel.id.to_string();
    let kept = kept.into_iter().map(id_of).chain(kept_feed).collect();
    let set = channels.iter().chain(confirmed).map(id_of).chain(new_feed).collect();
    to.credential =
        call.state.access.changed_alert_credential(&call.caller, &to.credential, kept, set);
    let mut after = convert::alerts::saved_alert(to.clone(), &channels, &call.caller.principal);
    after
        .channels
        .extend(before.channels.into_iter().filter(|one| !replaced.contains(&&*one.kind)));
    audit(&call, "set", &after).await?;
    let catalog = call.catalog();
    let even_if_held = call.is_administrator();
    let changed = catalog.change_alert(&to, even_if_held, &replaced, &channels).await;
    changed?.map_err(|refusal| refused(refusal, limits(&call.state)))?;
    let stored = catalog.alert(to.id).await?.ok_or_else(not_found)?;
    let alert = described(&call, stored).await?;
    check_not_held(&call, "set", &alert).await?;
    let feed_url = feed_token.map(|token| feed_url(&call.state, to.id, &token));
    Ok(Json(CreatedAlert { alert, signing_secret, feed_url }))
}

/// Returns the hash of an alert's feed, unless a change removes the feed, or asks for one while it no longer works.
async fn kept_feed(
    state: &ServerState,
    alert: &stored::Alert,
    wanted: Option<bool>,
) -> Result<Option<String>, Problem> {
    let Some(hash) = &alert.feed_hash else { return Ok(None) };
    let is_kept = match wanted {
        Some(true) => {
            let maker = state.access.destination_owner(&alert.credential, hash).await;
            maker.map_err(permissions_unavailable)?.is_ok()
        }
        Some(false) => false,
        None => true,
    };
    Ok(is_kept.then(|| hash.clone()))
}

/// Returns the kinds of the channels that a change removes or replaces, and a request for the new ones.
fn destinations_of(change: AlertChange, before: &SavedAlert) -> (Vec<&'static str>, AlertRequest) {
    let is_same = |address: &String| {
        before.channels.iter().any(|one| one.kind == EMAIL && one.target == address.trim())
    };
    let email = change.email.filter(|address| !is_same(address));
    let given = [
        email.as_ref().map(|_| EMAIL),
        change.webhook_url.as_ref().map(|_| WEBHOOK),
        change.slack_url.as_ref().map(|_| SLACK),
        change.teams_url.as_ref().map(|_| TEAMS),
    ];
    let filled = |url: Option<Secret>| url.filter(|url| !url.expose().trim().is_empty());
    let wanted = AlertRequest {
        email: email.filter(|address| !address.trim().is_empty()),
        webhook_url: filled(change.webhook_url),
        slack_url: filled(change.slack_url),
        teams_url: filled(change.teams_url),
        ..AlertRequest::default()
    };
    (given.into_iter().flatten().collect(), wanted)
}

fn limits(state: &ServerState) -> AlertLimits {
    AlertLimits {
        per_owner: state.config.alerts_max_per_person,
        per_tenant: state.config.alerts_max_per_tenant,
    }
}

fn feed_url(state: &ServerState, alert: Uuid, token: &Secret) -> Secret {
    Secret::new(format!("{}/feeds/{alert}?token={}", state.url, token.expose()))
}

/// Refuses the query of one of the caller's held alerts, whatever the order and case of its words.
async fn check_replaces_no_held(call: &Call, query: &str) -> Result<(), Problem> {
    let words = |query: &str| -> BTreeSet<String> {
        query.split_whitespace().map(str::to_lowercase).collect()
    };
    let own = call.catalog().alerts(&call.caller.tenant, Some(&call.caller.principal)).await?;
    for alert in own {
        if alert.paused && words(&alert.query) == words(query) {
            let alert = described(call, alert).await?;
            check_not_held(call, "add", &alert).await?;
        }
    }
    Ok(())
}

fn no_randomness(error: impl std::fmt::Display) -> Problem {
    tracing::error!(%error, "cannot generate the secret of an alert");
    Problem::internal()
}

fn checked_name(name: &str) -> Result<String, Problem> {
    let name = name.trim();
    let reason = if !name.contains(char::is_alphanumeric) {
        "needs a letter or a digit".to_owned()
    } else if name.chars().count() > MAX_NAME_CHARS {
        format!("has more than {MAX_NAME_CHARS} characters")
    } else if one_line(name) != name {
        "has a control character".to_owned()
    } else if Uuid::parse_str(name).is_ok() {
        "looks like an id".to_owned()
    } else {
        return Ok(name.to_owned());
    };
    Err(Problem::parameter("name", format!("the name {reason}; choose another one")))
}

/// Returns the channels of a request, and the new signing secret of its webhook.
async fn channels_of(
    state: &ServerState,
    alert: Uuid,
    request: &AlertRequest,
) -> Result<(Vec<Channel>, Option<Secret>), Problem> {
    let signing_secret = request.webhook_url.as_ref().map(|_| channels::new_signing_secret());
    let signing_secret = signing_secret.transpose().map_err(no_randomness)?;
    let channel = |kind: &str, target: String| Channel {
        id: Uuid::now_v7(),
        alert,
        kind: kind.to_owned(),
        target,
        sealed: None,
    };
    let invalid =
        |field: &str, reason: String| Problem::parameter(field, format!("`{field}`: {reason}"));
    let mut all = Vec::new();
    if let Some(address) = &request.email {
        let address = channels::allowed_address(&state.config, address);
        all.push(channel(EMAIL, address.map_err(|reason| invalid("email", reason))?.to_string()));
    }
    for (kind, field, url, signing_secret) in [
        (WEBHOOK, "webhookUrl", &request.webhook_url, signing_secret.as_ref()),
        (SLACK, "slackUrl", &request.slack_url, None),
        (TEAMS, "teamsUrl", &request.teams_url, None),
    ] {
        let Some(url) = url else { continue };
        let allowed = channels::allowed_url(&state.config, url);
        let url = allowed.map_err(|reason| invalid(field, reason))?.url;
        let mut channel = channel(kind, url.origin().ascii_serialization());
        let secrets =
            ChannelSecrets { url: Secret::new(url), signing_secret: signing_secret.cloned() };
        let store = state.manager.identities().ok_or_else(Problem::internal)?;
        channel.sealed = Some(secrets.seal(store, channel.id).await.map_err(ManagerError::from)?);
        all.push(channel);
    }
    Ok((all, signing_secret))
}

fn refused(refusal: AlertRefusal, limits: AlertLimits) -> Problem {
    let too_many = |whose: &str, most: u64, setting: &str| {
        let detail =
            format!("{whose} reached the limit of {most} alerts (`{setting}`); remove one first");
        Problem::new(StatusCode::CONFLICT, "too-many-alerts", detail)
    };
    match refusal {
        AlertRefusal::NameTaken => {
            let detail = "you already have an alert with this name; choose another one";
            Problem::new(StatusCode::CONFLICT, "name-taken", detail)
        }
        AlertRefusal::OwnerLimit => too_many("you have", limits.per_owner, "alerts.max_per_person"),
        AlertRefusal::TenantLimit => {
            too_many("your tenant has", limits.per_tenant, "alerts.max_per_tenant")
        }
    }
}
