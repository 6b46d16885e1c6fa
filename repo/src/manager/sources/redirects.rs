//! Carries the restrictions of policies through a rename that no connection reports. If the URL of a repository
//! redirects, the repository at the target inherits its names as former names.
//!
//! Either may come first. A redirect is stored before its target is looked up, and a repository is stored before its
//! first job looks for redirects, so at least one of the two finds the other.
//!
//! A list may swap two URLs before a poll has seen the redirect. So the job that takes a dropped repository out of the
//! index stays in the catalog until its URL has answered, and the list's new repositories on that host wait for it.
//! Which URLs were dropped is known only after a successful scan of the list, so they first wait for that.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo_model::git::{authority, place};

use super::url_checks::ForgeUrl;
use crate::catalog::resolver::storable_place;
use crate::catalog::{Job, millis, now};
use crate::git::{self, GitError, RemoteUrl};
use crate::manager::model::types::duration_millis;
use crate::manager::state::inner::Inner;
use crate::{ManagerError, Repository, blocking};

/// Short, because the check occupies a job.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);
/// Checks after the usual attempts of a job, each after the longest delay. They last for a day.
const LATE_CHECKS: u32 = 48;
/// Lists drop URLs that are broken for good, and these must not keep new repositories out.
const MAX_HOLD: Duration = Duration::from_secs(15 * 60);
const MIN_HOLD_DELAY: Duration = Duration::from_secs(2);
const MAX_HOLD_DELAY: Duration = Duration::from_secs(60);

/// The result of [`check_dropped`].
pub(crate) enum DroppedCheck {
    Ended,
    /// The job has recorded the time of its next attempt.
    Postponed,
}

/// A redirect to another host does not count, because any host could then hide the repositories of others.
fn is_rename(url: &str, reached: &str) -> bool {
    let is_elsewhere = storable_place(reached).is_some_and(|at| Some(at) != place(url));
    is_elsewhere && authority(url) == authority(reached)
}

/// Returns whether a redirect was recorded. `reached` is the URL at which the repository's remote has just answered.
pub(crate) async fn record(
    inner: &Arc<Inner>,
    id: RepositoryId,
    tenant: &str,
    url: &RemoteUrl,
    reached: &str,
) -> Result<bool, ManagerError> {
    let own = url.to_string();
    if !is_rename(&own, reached) {
        return Ok(false);
    }
    // A forge reports the renames of the repositories that it follows, by their ids.
    if let Some(on) = ForgeUrl::find(inner, tenant, &own).await?
        && inner.catalog.is_followed_on(&on.forge, id).await?
    {
        return Ok(false);
    }
    let Ok(target) = RemoteUrl::parse(reached, &inner.config.git) else { return Ok(false) };
    let target_key = target.key();
    inner.catalog.record_redirect(id, &url.key(), &target_key).await?;
    if let Some(heir) = inner.catalog.find_url(tenant, &target_key).await? {
        inherit_names(inner, heir.repository.id).await?;
    }
    Ok(true)
}

/// Returns whether the repository has changed.
pub(crate) async fn inherit_names(inner: &Inner, heir: RepositoryId) -> Result<bool, ManagerError> {
    let has_changed = inner.catalog.inherit_redirected_names(heir).await?;
    if has_changed {
        inner.changed(&inner.catalog.family(heir).await?).await?;
    }
    Ok(has_changed)
}

/// Returns the time for which a new repository waits, if it may be the new name of one that its list has dropped.
pub(crate) async fn hold_delay(
    inner: &Inner,
    repository: &Repository,
) -> Result<Option<Duration>, ManagerError> {
    let Some(host) = authority(&repository.url) else { return Ok(None) };
    let age = Duration::from_millis(now().abs_diff(millis(repository.created_at)));
    if age >= MAX_HOLD {
        return Ok(None);
    }
    let since = now() - duration_millis(MAX_HOLD);
    let dropped = inner.catalog.unchecked_drops(repository.id, since).await?;
    let is_held = dropped.iter().any(|url| authority(url).as_ref() == Some(&host));
    Ok(is_held.then_some(age.clamp(MIN_HOLD_DELAY, MAX_HOLD_DELAY)))
}

/// Records the redirect of a repository that a list has dropped. Without an answer, `job` is tried again.
pub(crate) async fn check_dropped(
    inner: &Arc<Inner>,
    job: &Job,
    repository: &Repository,
) -> Result<DroppedCheck, ManagerError> {
    let Repository { id, tenant, url, .. } = repository;
    if place(url).is_none() || !inner.catalog.is_dropped_from_list(*id).await? {
        return Ok(DroppedCheck::Ended);
    }
    let Ok(url @ RemoteUrl::Http(_)) = RemoteUrl::parse_stored(url, &inner.config.git) else {
        return Ok(DroppedCheck::Ended);
    };
    match reach(inner, tenant, &url).await {
        Ok(reached) => {
            record(inner, *id, tenant, &url, &reached).await?;
            Ok(DroppedCheck::Ended)
        }
        // The job stays in the catalog, and asks again after a restart.
        Err(error) if inner.stopping() => Err(error),
        // The repository was deleted, for example.
        Err(error) if error.is_permanent() => Ok(DroppedCheck::Ended),
        Err(error) => postpone_check(inner, job, error).await,
    }
}

/// Returns the URL at which a remote answers.
async fn reach(inner: &Arc<Inner>, tenant: &str, url: &RemoteUrl) -> Result<String, ManagerError> {
    let ask = {
        let inner = Arc::clone(inner);
        let tenant = tenant.to_owned();
        let url = url.clone();
        move || {
            let started = Instant::now();
            let stop = || inner.stopping() || started.elapsed() > CHECK_TIMEOUT;
            let temporary = inner.config.temporary_path();
            let caller = inner.remotes.caller(&tenant, &url);
            caller.call(&stop, |remote, context| git::ask_for_head(remote, &temporary, context))
        }
    };
    let answer = tokio::time::timeout(CHECK_TIMEOUT, blocking::run("check-url", ask)).await;
    answer.unwrap_or_else(|_| {
        let location = url.to_string();
        let what = "waiting for the remote";
        Err(GitError::TimedOut { location, what, limit: CHECK_TIMEOUT }.into())
    })
}

/// Unlike the failure of another job, this leaves the repository's state alone.
async fn postpone_check(
    inner: &Inner,
    job: &Job,
    error: ManagerError,
) -> Result<DroppedCheck, ManagerError> {
    const UNCHECKED: &str = "cannot check whether a repository that has left its list was renamed";
    let id = job.repository;
    let retry = &inner.config.retry;
    let attempts = job.attempts + 1;
    if attempts >= retry.attempts.saturating_add(LATE_CHECKS) {
        tracing::warn!(repository = %id, %error, "{UNCHECKED}; if so, restrict its new name");
        return Ok(DroppedCheck::Ended);
    }
    tracing::warn!(repository = %id, %error, "{UNCHECKED}; will retry");
    let backoff = retry.wait(attempts).unwrap_or(retry.longest);
    let wait = backoff.max(error.retry_after().unwrap_or_default());
    let next = now() + duration_millis(wait).min(inner.longest_wait());
    let message = error.to_string();
    let catalog = inner.ownership.catalog_of(id)?;
    catalog.job_failed(job, attempts, (error.code(), &message), Some(next)).await?;
    Ok(DroppedCheck::Postponed)
}

#[cfg(test)]
mod tests {
    use super::is_rename;

    #[test]
    fn only_another_path_on_the_same_host_is_a_rename() {
        let url = "https://git.example/acme/pay";
        assert!(is_rename(url, "https://git.example/hr/payroll.git"));
        assert!(!is_rename(url, "https://git.example/acme/pay.git"));
        assert!(!is_rename(url, "https://other.example/hr/payroll.git"));
    }
}
