//! Runs one job and records its result.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_repo_model::kind::Kind;

use super::parts::IndexTarget;
use super::step::{self, After, Facts, Step};
use super::sync::SyncJob;
use super::{archiving, history_archive};
use crate::catalog::forge_budgets::LIMITED;
use crate::catalog::{ArchivePhase, Job, JobKind, now};
use crate::manager::mirrors::retirement;
use crate::manager::model::types::duration_millis;
use crate::manager::sources::pull_requests;
use crate::manager::sources::redirects::{self, DroppedCheck};
use crate::manager::state::attempts::{self, Attempt, POSTPONED, Refusal, SET_ASIDE, Work};
use crate::manager::state::git_remotes::UNREACHABLE_CODES;
use crate::manager::state::inner::Inner;
use crate::manager::visibility::reconciler::Occasion;
use crate::repository::{EventKind, State};
use crate::{ManagerError, Repository, blocking, git, spans};

const NEARLY_FULL: &str = "disk-nearly-full";
/// A host that keeps asking for short pauses must not get each job every second.
const MIN_LIMITED_DELAY: Duration = Duration::from_secs(15);
/// Delay after a failure that could not be recorded. The job is then still due.
const UNRECORDED_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Runs a job that was registered in [`Inner::running`].
pub(crate) async fn run(inner: Arc<Inner>, job: Job, cancel: Arc<AtomicBool>) {
    let id = job.repository;
    let request = inner.folders.begin_job(id);
    let result = run_steps(&inner, &job, &cancel).await;
    if inner.folders.groups.lock().contains_key(&id) {
        let shared = Arc::clone(&inner);
        let error = result.as_ref().err().map(ToString::to_string);
        let end = move || {
            shared.folders.end_job(&shared.index, id, request, error);
            Ok(())
        };
        if let Err(error) = blocking::run("end-job", end).await {
            tracing::error!(repository = %id, %error, "cannot record the indexed state of folders");
        }
    }
    let recorded = match result {
        Ok(()) => inner.publish(id).await,
        Err(error) => record_failure(&inner, &job, &cancel, error).await,
    };
    let recorded = match recorded {
        // The job now belongs to the shard's new owner.
        Err(error) if error.is_fenced() => {
            inner.fenced(inner.index.number_of(id), &error);
            Ok(())
        }
        recorded => recorded,
    };
    if let Err(error) = recorded {
        tracing::error!(repository = %id, %error, "cannot record the end of a job");
        tokio::time::sleep(UNRECORDED_RETRY_DELAY).await;
    }
    if let Err(error) = inner.reconcile(id, Occasion::JobEnded).await {
        tracing::debug!(repository = %id, %error, "cannot apply the result of a job yet");
    }
    inner.end_job(id);
    if let Err(error) = inner.publish(id).await {
        tracing::warn!(repository = %id, %error, "cannot notify watchers");
    }
}

async fn run_steps(
    inner: &Arc<Inner>,
    job: &Job,
    cancel: &Arc<AtomicBool>,
) -> Result<(), ManagerError> {
    let id = job.repository;
    // The response to the transaction that requested the job may have been lost.
    let Some(mut record) = inner.reconcile(id, Occasion::Change).await? else { return Ok(()) };
    let kind = Kind::of(&record.repository);
    if kind.is_dependent() && !record.removed {
        let repaired = inner.ownership.catalog_of(id)?.repair_families(Some(id)).await?;
        if !repaired.is_empty() {
            inner.changed(&repaired).await?;
            record = inner.catalog.record(id).await?.unwrap_or(record);
        }
    }
    let is_new = kind == Kind::Git && !record.removed && record.repository.indexed_at.is_none();
    if is_new && let Some(delay) = redirects::hold_delay(inner, &record.repository).await? {
        return wait_for_dropped(inner, job, delay).await;
    }
    // A hidden repository returns in this state, and got no names while it was hidden.
    let may_have_returned =
        kind == Kind::Git && !record.removed && record.repository.state == State::Approved;
    if (is_new || may_have_returned) && redirects::inherit_names(inner, id).await? {
        record = inner.catalog.record(id).await?.unwrap_or(record);
    }
    let archive = inner.catalog.archive(id).await?;
    let facts = Facts {
        job: job.kind,
        kind,
        is_erased: record.is_erased(),
        is_hidden: record.is_kept,
        phase: archive.as_ref().map(|archive| archive.phase),
        archives_history: inner.catalog.archives_history(job).await?,
    };
    let step = step::next(facts, After::Start);
    // These three read no content, so they also run for a repository that is set aside.
    if step == Step::Remove {
        return remove(inner, id).await;
    } else if step == Step::Unindex {
        return unindex(inner, job, &record.repository).await;
    } else if step == Step::Clear {
        return archiving::clear(inner, job).await;
    } else if let Some(refusal) = attempts::refusal(inner, id).await? {
        return record_refusal(inner, job, facts.phase, refusal).await;
    }
    let is_cancelled = || cancel.load(Ordering::Acquire);
    let attempt = Attempt::begin(inner, Work::Job, Some(id), &is_cancelled).await;
    let result = match step {
        Step::Archive => archiving::archive(inner, job, archive.as_ref(), cancel).await,
        Step::ArchiveHistory => {
            history_archive::archive(inner, job, archive.as_ref(), cancel).await
        }
        // The commits are read before the fetch, so that it includes every commit that the first part has indexed.
        _ => match IndexTarget::of(&inner.catalog, &record).await {
            Ok(Some(wanted)) => {
                SyncJob { inner, job, cancel, facts, record, wanted }.run(&attempt, archive).await
            }
            Ok(None) => inner.remove_family(id).await,
            Err(error) => Err(error),
        },
    };
    attempt.end(|_| result.is_ok() || !is_cancelled()).await;
    result
}

async fn remove(inner: &Arc<Inner>, id: RepositoryId) -> Result<(), ManagerError> {
    let shared = inner.clone();
    blocking::run("remove", move || {
        crate::failpoint!("remove-index");
        shared.index.shard_of(id)?.remove_repository(id)?;
        crate::failpoint!("remove-mirror");
        shared.mirrors.forget(id);
        git::remove_folder(&shared.config.mirror_path(id))?;
        git::remove_folder(&shared.archived_refs_path(id))?;
        git::remove_folder(&shared.config.base_path.join(format!("tmp-{id}")))?;
        Ok(())
    })
    .await?;
    retirement::retire_all(inner, id).await?;
    crate::failpoint!("remove-row");
    inner.ownership.catalog_of(id)?.delete(id).await?;
    inner.backlog.maintenance.remove(id);
    inner.running.attempts.forget(|other| other == id);
    inner.folders.forget(|other| *other == id);
    inner.backlog.maintenance.wake();
    Ok(())
}

/// A copy of the shard that cannot reach the catalog shows all that its index has.
async fn unindex(
    inner: &Arc<Inner>,
    job: &Job,
    repository: &Repository,
) -> Result<(), ManagerError> {
    let shared = inner.clone();
    let id = job.repository;
    blocking::run("unindex", move || {
        shared.index.shard_of(id)?.remove_repository(id)?;
        Ok(())
    })
    .await?;
    inner.backlog.maintenance.remove(id);
    inner.backlog.maintenance.wake();
    match redirects::check_dropped(inner, job, repository).await? {
        DroppedCheck::Ended => Ok(inner.ownership.catalog_of(id)?.set_unindexed(job).await?),
        DroppedCheck::Postponed => Ok(()),
    }
}

/// Postpones the first job of a repository that may have former names. That costs no attempt.
async fn wait_for_dropped(inner: &Inner, job: &Job, delay: Duration) -> Result<(), ManagerError> {
    let message = "postponed until the URLs that its list has dropped are checked for a rename";
    let next = now() + duration_millis(delay);
    let catalog = inner.ownership.catalog_of(job.repository)?;
    Ok(catalog.job_failed(job, job.attempts, (POSTPONED, message), Some(next)).await?)
}

async fn record_failure(
    inner: &Arc<Inner>,
    job: &Job,
    cancel: &AtomicBool,
    error: ManagerError,
) -> Result<(), ManagerError> {
    let id = job.repository;
    if error.is_fenced() {
        return Err(error);
    }
    let is_cancelled_for_space = inner.running.is_cancelled_for_space(id) && !inner.stopping();
    let low_space = if is_cancelled_for_space { inner.pauses.low_space() } else { None };
    if low_space.is_none() && cancel.load(Ordering::Acquire) || !inner.ownership.owns_repository(id)
    {
        // The job was cancelled on purpose and stays in the catalog. It runs after a restart, moves to the shard's next
        // owner, or has become a removal.
        return Ok(());
    }
    if let Some(wait) = error.retry_after() {
        return wait_for_limit(inner, job, &error.to_string(), wait).await;
    }
    let archive = inner.catalog.archive(id).await?.map(|archive| archive.phase);
    let waits_for_room = low_space.is_some() || error.is_disk_full();
    let can_sync = job.kind != JobKind::Remove && archive.is_none() && !waits_for_room;
    let (code, message) = match low_space {
        Some(pause) => (NEARLY_FULL, pause.reason),
        None => (error.code(), error.to_string()),
    };
    tracing::warn!(repository = %id, code, %error, "a job failed");
    spans::failed(&tracing::Span::current(), &error);
    let (attempts, next) = if waits_for_room {
        if code != NEARLY_FULL {
            inner.pauses.begin_disk_full(message.clone());
        }
        let until = now() + duration_millis(inner.config.disk_full_pause);
        (job.attempts, Some(until))
    } else {
        let attempts = job.attempts + 1;
        let wait = if error.is_permanent() { None } else { inner.config.retry.wait(attempts) };
        // Removals, including the cleanup after archiving, are retried until they succeed.
        let has_to_end = job.kind == JobKind::Remove || archive == Some(ArchivePhase::Archived);
        let wait = wait.or(has_to_end.then_some(inner.config.retry.longest));
        (attempts, wait.map(|wait| now() + duration_millis(wait)))
    };
    let failure = JobFailure { code, message: &message, attempts, next };
    record_error(inner, job, archive, failure).await?;
    let kind = if waits_for_room { EventKind::Paused } else { EventKind::Failed };
    let hint = if can_sync { "; `repo sync` tries now" } else { "" };
    let again = next.map(|next| format!(" (next attempt at {}{hint})", rfc3339(next)));
    inner.ownership.event(id, kind, &format!("{message}{}", again.unwrap_or_default())).await;
    inner.publish(id).await
}

/// Postpones a job until a rate limit ends. That is no fault of the repository, so it costs no attempt.
async fn wait_for_limit(
    inner: &Inner,
    job: &Job,
    message: &str,
    wait: Duration,
) -> Result<(), ManagerError> {
    let wait = wait.max(MIN_LIMITED_DELAY);
    let id = job.repository;
    let next = now() + duration_millis(wait).min(inner.longest_wait());
    let catalog = inner.ownership.catalog_of(id)?;
    catalog.job_failed(job, job.attempts, (LIMITED, message), Some(next)).await?;
    let record = inner.catalog.record(id).await?;
    if record
        .is_some_and(|one| matches!(Kind::of(&one.repository), Kind::Issues | Kind::PullRequests))
        && catalog.postpone_first_readings(id, next).await? > 0
    {
        inner.backlog.has_postponed_jobs.store(true, Ordering::Release);
    }
    let message = format!("{message} (next attempt at {})", rfc3339(next));
    inner.ownership.event(id, EventKind::Paused, &message).await;
    inner.failures.note(&inner.catalog, id, true).await?;
    pull_requests::note_failure(&inner.index, id).await
}

async fn record_refusal(
    inner: &Inner,
    job: &Job,
    phase: Option<ArchivePhase>,
    refusal: Refusal,
) -> Result<(), ManagerError> {
    let id = job.repository;
    match refusal {
        Refusal::SetAside(message) => {
            tracing::error!(repository = %id, "{message}");
            let failure = JobFailure {
                code: SET_ASIDE,
                message: &message,
                attempts: job.attempts + 1,
                next: None,
            };
            record_error(inner, job, phase, failure).await?;
            inner.ownership.event(id, EventKind::Failed, &message).await;
        }
        // The state stays, because most kills are not the repository's fault.
        Refusal::Postponed(message, delay) => {
            tracing::warn!(repository = %id, "{message}");
            let catalog = inner.ownership.catalog_of(id)?;
            let next = now() + duration_millis(delay) + 1;
            catalog.job_failed(job, job.attempts, (POSTPONED, &message), Some(next)).await?;
            let again = format!("next attempt at {}; `repo sync` tries now", rfc3339(next));
            inner.ownership.event(id, EventKind::Paused, &format!("{message} ({again})")).await;
        }
    }
    Ok(())
}

#[derive(Clone, Copy)]
struct JobFailure<'a> {
    code: &'a str,
    message: &'a str,
    attempts: u32,
    /// The time of the next attempt, if there is one.
    next: Option<i64>,
}

/// Stores the error of a job with the time of its next attempt, and changes the repository's state.
async fn record_error(
    inner: &Inner,
    job: &Job,
    archive: Option<ArchivePhase>,
    failure: JobFailure<'_>,
) -> Result<(), ManagerError> {
    let JobFailure { code, message, attempts, next } = failure;
    let id = job.repository;
    let catalog = inner.ownership.catalog_of(id)?;
    catalog.job_failed(job, attempts, (code, message), next).await?;
    match (job.kind, archive) {
        (JobKind::Remove, _) | (_, Some(ArchivePhase::Archived)) => {}
        // The repository stays searchable until it is in cold storage.
        (_, Some(ArchivePhase::Archiving)) if next.is_some() => {}
        (_, Some(ArchivePhase::Archiving)) => {
            // Pin the repository, or it would soon be archived again for being idle.
            catalog.pin(id, true).await?;
            catalog.request_restore(id, None, &format!("it cannot be archived: {message}")).await?;
        }
        _ => {
            if next.is_none() && !UNREACHABLE_CODES.contains(&code) {
                inner.failures.note_refusal(&inner.catalog, id).await?;
            } else {
                inner.failures.note(&inner.catalog, id, true).await?;
            }
            catalog.move_to(id, State::Error, message).await?;
            inner.reconcile(id, Occasion::Change).await?;
            pull_requests::note_failure(&inner.index, id).await?;
        }
    }
    Ok(())
}

fn rfc3339(at: i64) -> String {
    let at = crate::catalog::time_of(at);
    at.format(&time::format_description::well_known::Rfc3339).unwrap_or_default()
}
