//! Routes that archive, restore, pin and unfollow repositories, and report their usage.

use aeterna_access::Action;
use aeterna_node_api::repos::{Repository, TransitionList};
use aeterna_node_api::usage::Usage;
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::{ForwardingErrors, Problem};
use aeterna_node_search::restricted::finds_everything;
use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use utoipa::IntoParams;

use super::call::{Call, NoParameters};
use super::convert;
use super::hidden::NamedRepository;
use super::repos::{EventParameters, Queued, limit_of, queued, recount_queue_positions};

const DEFAULT_DAYS: i64 = 30;
/// Usage statistics are kept for this many days.
const MAX_DAYS: i64 = 400;
const MAX_REPOSITORIES: u32 = 1000;

pub(crate) async fn shown(
    call: &Call,
    mut repositories: Vec<aeterna_repo::Repository>,
) -> Result<Vec<Repository>, Problem> {
    recount_queue_positions(call, &mut repositories).await?;
    let keepings = call.operations().archive_statuses(&repositories).await?;
    let ids = Vec::from_iter(repositories.iter().map(|repository| repository.id.0));
    let mut exclusions = call.catalog().exclusions_of_all(&ids).await?;
    let shown = repositories.into_iter().map(|repository| {
        let keeping = keepings.get(&repository.id);
        let exclude_paths = exclusions.remove(&repository.id.0).unwrap_or_default();
        let hidden = call.state.access.why_hidden(repository.id);
        let stale = call.state.manager.staleness_of(repository.id);
        let unfollowed = call.state.manager.is_unfollowed(repository.id);
        Repository {
            exclude_paths,
            hidden,
            stale,
            unfollowed,
            ..convert::repos::with_archive_status(repository, keeping)
        }
    });
    Ok(shown.collect())
}

pub(crate) async fn shown_one(
    call: &Call,
    repository: aeterna_repo::Repository,
) -> Result<Json<Repository>, Problem> {
    let shown = shown(call, vec![repository]).await?.pop();
    shown.map(Json).ok_or_else(Problem::internal)
}

/// Archives a repository: it moves to cold storage, and searches leave it out until it is restored.
#[utoipa::path(post, path = "/api/v1/repos/{id}/archive", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 202, description = "The repository is being archived, and stays searchable until that ends", body = Repository),
    (status = 404),
    (status = 409, description = "The repository was never indexed"),
    ForwardingErrors,
))]
pub(crate) async fn archive(call: Call, _: NoParameters) -> Queued {
    call.count_usage("repoArchive");
    let repository = call.repository().await?;
    repository.archive().await?;
    queued(&call, &repository).await
}

/// Restores an archived repository, or cancels its pending archival. It also shows a hidden repository again, which then
/// counts as added by a person.
#[utoipa::path(post, path = "/api/v1/repos/{id}/restore", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 202, description = "The repository is being restored", body = Repository),
    (status = 404),
    (status = 409, description = "The repository is hidden, and another one has its name or URL"),
    ForwardingErrors,
))]
pub(crate) async fn restore(call: Call, _: NoParameters) -> Queued {
    call.count_usage("repoRestore");
    match NamedRepository::find(&call, Action::ArchiveRepository).await? {
        NamedRepository::Visible(repository) => {
            repository.restore().await?;
            queued(&call, &repository).await
        }
        NamedRepository::Hidden(hidden) => {
            let repository = call.operations().restore_hidden(&hidden).await?;
            call.state.access.refresh_readers().await?;
            Ok((StatusCode::ACCEPTED, shown_one(&call, repository).await?))
        }
    }
}

/// Exempts a repository from being archived when it is unused.
#[utoipa::path(put, path = "/api/v1/repos/{id}/pin", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 200, body = Repository),
    (status = 404),
))]
pub(crate) async fn pin(call: Call, _: NoParameters) -> Result<Json<Repository>, Problem> {
    let repository = call.repository().await?;
    repository.pin(true).await?;
    shown_one(&call, repository.into_inner()).await
}

/// Allows a pinned repository to be archived when it is unused.
#[utoipa::path(delete, path = "/api/v1/repos/{id}/pin", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 200, body = Repository),
    (status = 404),
))]
pub(crate) async fn unpin(call: Call, _: NoParameters) -> Result<Json<Repository>, Problem> {
    let repository = call.repository().await?;
    repository.pin(false).await?;
    shown_one(&call, repository.into_inner()).await
}

/// Follows a repository again.
#[utoipa::path(put, path = "/api/v1/repos/{id}/follow", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 200, body = Repository),
    (status = 404),
))]
pub(crate) async fn follow(call: Call, _: NoParameters) -> Result<Json<Repository>, Problem> {
    let repository = call.repository().await?;
    repository.set_followed(true).await?;
    shown_one(&call, repository.into_inner()).await
}

/// Stops following a repository: it stays searchable, is not polled, and never counts as stale.
#[utoipa::path(delete, path = "/api/v1/repos/{id}/follow", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL")), responses(
    (status = 200, body = Repository),
    (status = 404),
))]
pub(crate) async fn unfollow(call: Call, _: NoParameters) -> Result<Json<Repository>, Problem> {
    let repository = call.repository().await?;
    repository.set_followed(false).await?;
    shown_one(&call, repository.into_inner()).await
}

/// Lists the state changes of a repository, newest first, with their principals and reasons.
#[utoipa::path(get, path = "/api/v1/repos/{id}/transitions", tag = "repositories",
    params(("id" = String, Path, description = "Id, name (`owner%2Fname`) or URL"), EventParameters), responses(
    (status = 200, body = TransitionList),
    (status = 404),
))]
pub(crate) async fn transitions(
    call: Call,
    Parameters(parameters): Parameters<EventParameters>,
) -> Result<Json<TransitionList>, Problem> {
    let limit = limit_of(parameters.limit)?;
    let repository = call.repository().await?;
    let all = repository.transitions(limit).await?;
    let transitions = all.into_iter().map(convert::repos::transition).collect();
    Ok(Json(TransitionList { transitions }))
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct UsageParameters {
    /// Number of days, today included, 1 to 400; default 30.
    #[param(minimum = 1, maximum = 400)]
    days: Option<i64>,
    /// Restricts the report to the repository with this id, name or URL.
    repository: Option<String>,
}

/// Shows how often the repositories that the caller may find were searched and read.
#[utoipa::path(get, path = "/api/v1/usage", tag = "repositories", params(UsageParameters), responses(
    (status = 200, body = Usage),
    (status = 400),
    (status = 404),
))]
pub(crate) async fn usage(
    call: Call,
    Parameters(parameters): Parameters<UsageParameters>,
) -> Result<Json<Usage>, Problem> {
    let requested = parameters.days.unwrap_or(DEFAULT_DAYS);
    let days = match u32::try_from(requested) {
        Ok(days) if (1..=MAX_DAYS).contains(&requested) => days,
        _ => {
            return Err(Problem::parameter("days", format!("`days` must be from 1 to {MAX_DAYS}")));
        }
    };
    call.state.access.refresh_readers().await?;
    let known = call.may_find();
    let known = if finds_everything(&call.state, &call.caller) { None } else { Some(&known as _) };
    let only = parameters.repository.as_deref();
    let (by_day, used) = call.operations().usage(only, days, MAX_REPOSITORIES, known).await?;
    Ok(Json(Usage {
        days: by_day.into_iter().map(convert::repos::day_usage).collect(),
        repositories: used.into_iter().map(convert::repos::repository_usage).collect(),
    }))
}
