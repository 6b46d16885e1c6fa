//! Polls remotes for changes. Recently changed remotes are polled more often.
//!
//! The schedule is in memory. It is filled when the node gets a shard, and reset for a repository by each of its jobs.
//! One statement reads all repositories that are due, and a poll without changes writes nothing. Repositories whose
//! forge reports changes are not polled, or only checked at long intervals.

mod schedule;

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use tokio::task::JoinSet;

use self::schedule::Schedule;
use crate::catalog::{Catalog, Fence, JobKind, PollTarget, host_in, now};
use crate::collection::is_of_pull_requests;
use crate::git::{self, FetchContext, RemoteUrl};
use crate::manager::sources::{documents, pull_requests, redirects};
use crate::manager::state::git_remotes::UNREACHABLE_CODES;
use crate::manager::state::git_remotes::{ACCESS_DENIED_CODES, KnownForges};
use crate::manager::state::inner::Inner;
use crate::manager::state::stamps::RefsStamp;
use crate::{ManagerError, StoredUrl, blocking};

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Finds the repositories that became ready without a job on this node, as through a restore of the database.
const LIST_INTERVAL: Duration = Duration::from_secs(3600);
const BATCH_SIZE: usize = 500;
const MAX_CONCURRENT_POLLS: usize = 8;

impl Inner {
    /// Returns the argument for [`Self::note_unchanged`]. Call it before the remote is read. Blocks.
    pub(crate) fn stamp_of(&self, url: &RemoteUrl) -> Option<RefsStamp> {
        match (url, self.config.sync_interval) {
            (RemoteUrl::Local(path), Some(_)) => RefsStamp::of_source(path),
            _ => None,
        }
    }

    /// Records that the mirror has the refs of its source. Blocks.
    pub(crate) fn note_unchanged(
        &self,
        id: RepositoryId,
        source: Option<RefsStamp>,
        branches: &[String],
    ) {
        if let Some(stamp) =
            source.and_then(|one| one.with_mirror(&self.config.mirror_path(id), branches))
        {
            self.polls.unchanged.lock().insert(id, stamp);
        }
    }

    /// Blocks.
    fn is_unchanged(&self, target: &PollTarget) -> bool {
        let known = self.polls.unchanged.lock().get(&target.id).copied();
        let stamp = || {
            let url = RemoteUrl::parse_stored(&target.url, &self.config.git).ok()?;
            self.stamp_of(&url)?.with_mirror(&self.refs_path(target.id), &target.branches)
        };
        !target.has_failed && known.is_some() && known == stamp()
    }
}

struct Poller {
    inner: Arc<Inner>,
    schedule: Schedule,
    /// The shards whose repositories are in the schedule. `None` stands for all, outside of a cluster.
    listed: Vec<Option<Fence>>,
    listed_at: Instant,
}

pub(crate) async fn run(inner: Arc<Inner>) {
    let Some(shortest) = inner.config.sync_interval else { return };
    let schedule = Schedule::new(shortest, inner.remotes.access.quiet_interval.unwrap_or(shortest));
    let mut poller = Poller {
        inner: Arc::clone(&inner),
        schedule,
        listed: Vec::new(),
        listed_at: Instant::now(),
    };
    while !inner.stopping() {
        if inner.has_started()
            && let Err(error) = poller.run_round().await
        {
            tracing::warn!(%error, "cannot list the remotes to poll; will retry");
        }
        inner.shutdown.sleep(shortest.min(CHECK_INTERVAL)).await;
    }
}

impl Poller {
    async fn run_round(&mut self) -> Result<(), ManagerError> {
        let ended = std::mem::take(&mut *self.inner.polls.ended.lock());
        for (id, at) in ended {
            self.schedule.plan_next(id, Duration::ZERO, at);
            self.inner.polls.checks.set_settled(id, false);
        }
        self.list_new_shards().await?;
        let began = Instant::now();
        let mut silent = HashSet::new();
        loop {
            let due = self.schedule.due(began, BATCH_SIZE);
            if due.is_empty() || self.inner.stopping() {
                return Ok(());
            }
            let mut targets = self.plan_again(due).await?;
            let checks = &self.inner.polls.checks;
            targets.retain(|target| {
                let may_retry =
                    is_of_pull_requests(&target.tenant) && !checks.is_settled(target.id);
                target.needs_polls && (checks.is_due(target.id, target.check_interval) || may_retry)
            });
            let targets = without_unchanged(&self.inner, targets).await?;
            let without_error: Vec<RepositoryId> =
                targets.iter().filter(|one| one.error_code.is_none()).map(|one| one.id).collect();
            poll_all(&self.inner, targets, &mut silent).await;
            // After a short outage, a quiet repository must be asked again before it becomes stale.
            for id in without_error {
                if self.inner.failures.may_recover(id) {
                    self.schedule.plan_next(id, Duration::ZERO, Instant::now());
                }
            }
        }
    }

    async fn list_new_shards(&mut self) -> Result<(), ManagerError> {
        if self.listed_at.elapsed() >= LIST_INTERVAL {
            (self.listed, self.listed_at) = (Vec::new(), Instant::now());
        }
        let served: Vec<_> = self.inner.ownership.catalogs().iter().map(Catalog::fence).collect();
        let new = served.iter().filter(|fence| !self.listed.contains(fence));
        let new: Option<Vec<u32>> = new.map(|fence| fence.map(|fence| fence.shard)).collect();
        let targets = self.inner.catalog.poll_targets_in(new.as_deref()).await?;
        targets.iter().for_each(|target| self.note_place(target));
        let at = Instant::now();
        let wall_millis = now().unsigned_abs();
        for target in targets {
            self.schedule.add(target.id, target.quiet_for, at, wall_millis);
        }
        self.listed = served;
        Ok(())
    }

    fn note_place(&mut self, target: &PollTarget) {
        if host_in(&target.url).is_none() {
            self.schedule.set_local(target.id);
        }
    }

    /// Reads the repositories that are due, and plans their next polls. Forgets those that are removed or archived,
    /// whose job is running, or whose shard has moved.
    async fn plan_again(
        &mut self,
        due: Vec<RepositoryId>,
    ) -> Result<Vec<PollTarget>, ManagerError> {
        let is_listed = |id: &RepositoryId| {
            let shard = self.inner.index.number_of(*id);
            self.listed.iter().any(|fence| fence.is_none_or(|fence| fence.shard == shard))
        };
        let own: Vec<_> = due.iter().copied().filter(is_listed).collect();
        let targets = self.inner.catalog.poll_targets(&own).await?;
        let mut gone = HashSet::<RepositoryId>::from_iter(due);
        let now = Instant::now();
        for target in &targets {
            gone.remove(&target.id);
            self.note_place(target);
            self.schedule.plan_next(target.id, target.quiet_for, now);
        }
        for id in gone {
            self.schedule.remove(id);
            if !self.inner.running.status(id).0 {
                self.inner.polls.unchanged.lock().remove(&id);
                self.inner.polls.checks.forget(id);
            }
        }
        Ok(targets)
    }
}

async fn without_unchanged(
    inner: &Arc<Inner>,
    mut targets: Vec<PollTarget>,
) -> Result<Vec<PollTarget>, ManagerError> {
    let inner = Arc::clone(inner);
    blocking::run("compare-stamps", move || {
        aeterna_index::yield_to_searches(inner.config.background_nice);
        targets.retain(|target| !inner.is_unchanged(target));
        Ok(targets)
    })
    .await
}

/// `silent` has the hosts that did not answer in this round. Their other repositories are skipped, so that a round
/// waits for each of them only once.
async fn poll_all(inner: &Arc<Inner>, targets: Vec<PollTarget>, silent: &mut HashSet<String>) {
    let mut asking = JoinSet::new();
    let forges = Arc::<KnownForges>::default();
    for target in targets {
        if asking.len() >= MAX_CONCURRENT_POLLS {
            silent.extend(asking.join_next().await.and_then(Result::ok).flatten());
        }
        if inner.stopping() {
            break;
        }
        let id = target.id;
        let host = host_in(&target.url).map(str::to_owned);
        if !inner.ownership.owns_repository(id) || inner.running.attempts.is_set_aside(id) {
            continue;
        }
        if host.as_ref().is_some_and(|host| silent.contains(host)) {
            if inner.polls.checks.is_due(id, target.check_interval)
                && let Err(error) = inner.failures.note(&inner.catalog, id, true).await
            {
                tracing::warn!(%error, "cannot record that a host does not answer");
                break;
            }
            continue;
        }
        let inner = Arc::clone(inner);
        let forges = Arc::clone(&forges);
        asking.spawn(async move {
            match poll(&inner, target, forges).await {
                Ok(true) => None,
                Ok(false) => host,
                Err(error) => {
                    tracing::warn!(repository = %id, %error, "cannot poll for new commits; will retry");
                    None
                }
            }
        });
    }
    while let Some(ended) = asking.join_next().await {
        silent.extend(ended.ok().flatten());
    }
}

/// Requests a sync if the remote has changes. Returns whether the remote answers.
async fn poll(
    inner: &Arc<Inner>,
    target: PollTarget,
    forges: Arc<KnownForges>,
) -> Result<bool, ManagerError> {
    let id = target.id;
    let failed = target.error_code.clone();
    let is_due = inner.polls.checks.is_due(id, target.check_interval);
    let asked = if is_due {
        call_remote(inner, target, forges).await
    } else {
        has_due_pull_request(inner, id).await
    };
    if asked.as_ref().is_err_and(|error| error.retry_after().is_some()) {
        return Ok(true);
    }
    if is_due {
        inner.polls.checks.plan_next(id);
        // After a failed job or a change, only a job brings the repository up to date.
        let is_current = matches!(asked, Ok(false)) && failed.is_none();
        if asked.as_ref().is_err_and(ManagerError::is_permanent) {
            inner.failures.note_refusal(&inner.catalog, id).await?;
        } else if is_current || asked.is_err() && !inner.stopping() {
            inner.failures.note(&inner.catalog, id, !is_current).await?;
        }
    }
    let is_one_of =
        |code: &str| UNREACHABLE_CODES.contains(&code) || ACCESS_DENIED_CODES.contains(&code);
    let answers = match asked.as_ref().err().map(ManagerError::code) {
        // This may be the repository's own lasting fault, which must not cost the others on its host their polls.
        Some("fetch-failed") => failed.is_some(),
        code => !code.is_some_and(|code| UNREACHABLE_CODES.contains(&code)),
    };
    let has_push = is_due && matches!(asked, Ok(true));
    let is_wanted = match (asked, failed) {
        // The remote answers again, so retry a sync that failed because it was unreachable or denied access.
        (Ok(has_changed), Some(code)) => has_changed || is_one_of(&code),
        (Ok(has_changed), None) => has_changed,
        (Err(_), Some(_)) => false,
        // An outage or an expired credential must not restore all archived histories.
        (Err(ManagerError::Cold(error)), None) if !error.is_lost() => return Err(error.into()),
        (Err(error), None) if inner.history_archive(id).is_some() && !is_of_archive(&error) => {
            if answers && !inner.stopping() {
                note_refusal(inner, id, &error).await?;
            }
            false
        }
        // Request a sync anyway: it will fail too, and record the error for users.
        (Err(_), None) => !inner.stopping(),
    };
    // The repository may have been removed or archived, or got a job, since its batch was read.
    if is_wanted && inner.catalog.poll_targets(&[id]).await?.iter().any(|now| now.needs_polls) {
        inner.request(id, JobKind::Sync).await?;
        if has_push {
            inner.catalog.note_push(id).await?;
        }
    }
    Ok(answers)
}

/// Returns whether a poll has failed on the archived refs, which a sync mends, rather than on the remote.
fn is_of_archive(error: &ManagerError) -> bool {
    matches!(error, ManagerError::Cold(_) | ManagerError::Git(git::GitError::Mirror { .. }))
}

/// Records the error of a poll that starts no job, unless it is the repository's last event.
async fn note_refusal(
    inner: &Inner,
    id: RepositoryId,
    error: &ManagerError,
) -> Result<(), ManagerError> {
    let start = format!("a poll has failed ({}), and the history stays archived", error.code());
    let last = inner.catalog.events(id, 1).await?;
    if !last.iter().any(|event| event.message.starts_with(&start)) {
        inner.ownership.event(id, crate::EventKind::Failed, &format!("{start}: {error}")).await;
    }
    Ok(())
}

/// Returns whether a companion has a pull request to try again. The forge is not asked.
async fn has_due_pull_request(inner: &Arc<Inner>, id: RepositoryId) -> Result<bool, ManagerError> {
    let inner = Arc::clone(inner);
    blocking::run("pull-requests", move || {
        let Some(mirror) = inner.open_refs(id, &|| inner.stopping())? else {
            return Ok(false);
        };
        let next = pull_requests::next_attempt(&mirror)?;
        inner.polls.checks.set_settled(id, next.is_none());
        Ok(next.is_some_and(|at| at <= now()))
    })
    .await
}

async fn call_remote(
    inner: &Arc<Inner>,
    target: PollTarget,
    forges: Arc<KnownForges>,
) -> Result<bool, ManagerError> {
    let inner = Arc::clone(inner);
    blocking::run("ask-remote", move || {
        aeterna_index::yield_to_searches(inner.config.background_nice);
        let PollTarget { id, tenant, url, branches, has_failed, has_redirect, .. } = target;
        if StoredUrl::read(&url).is_of_folders() {
            return inner.folders.has_changed(id, &url);
        }
        let mirror = inner.open_refs(id, &|| inner.stopping())?;
        if is_of_pull_requests(&tenant) {
            return Ok(pull_requests::has_changed(&inner, mirror.as_ref(), &url)? || has_failed);
        }
        if let StoredUrl::Documents { address } = StoredUrl::read(&url) {
            return documents::has_changed(&inner, mirror.as_ref(), &tenant, address);
        }
        let url = RemoteUrl::parse_stored(&url, &inner.config.git)?;
        let temporary = inner.config.temporary_path();
        let stop = || inner.stopping();
        let stamp = inner.stamp_of(&url);
        let mut caller = inner.remotes.caller(&tenant, &url);
        caller.forges = forges;
        let reached = OnceLock::<String>::new();
        let asked = caller.call(&stop, |remote, context| {
            let location = context.location.clone();
            let context = &FetchContext { reached: Some(&reached), location, ..*context };
            match mirror {
                Some(mirror) => {
                    // A job may replace the mirror's refs at any time, so its stamp is taken first too.
                    let stamp = stamp.and_then(|stamp| stamp.with_mirror(mirror.path(), &branches));
                    let asked = git::has_changed(remote, &mirror, &branches, context);
                    inner.note_poll(&tenant, remote, context, asked.as_ref().err());
                    let has_changed = asked?;
                    if let (Some(stamp), false) = (stamp, has_changed) {
                        inner.polls.unchanged.lock().insert(id, stamp);
                    }
                    Ok(has_changed)
                }
                None if has_failed => git::check(remote, &temporary, context).map(|()| false),
                // A missing mirror is still being restored from cold storage.
                None => Ok(false),
            }
        });
        if let Some(reached) = reached.get() {
            let is_redirected =
                inner.block_on(redirects::record(&inner, id, &tenant, &url, reached))?;
            if has_redirect && !is_redirected {
                inner.block_on(inner.catalog.end_redirect(id))?;
            }
        }
        asked
    })
    .await
}
