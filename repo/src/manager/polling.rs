//! Polls remotes for changes. Recently changed remotes are polled more often.
//!
//! A poll without changes writes nothing to the catalog. Repositories whose forge reports changes are not polled.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use uuid::Uuid;

use super::blocking;
use super::document_source::SCHEME;
use super::inner::Inner;
use super::remotes::ACCESS_DENIED_CODES;
use super::{documents, folders};
use crate::ManagerError;
use crate::catalog::{JobKind, QuietRepository, host_in, now};
use crate::git::{self, Mirror, RemoteUrl};
use crate::repository::{Repository, State};

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const MAX_CONCURRENT_POLLS: usize = 8;
/// The polling interval is the time since the last change, divided by this number.
const QUIET_TIME_DIVISOR: u32 = 10;
/// Codes of errors that an unreachable remote causes.
const UNREACHABLE_CODES: [&str; 3] = ["host-unreachable", "timed-out", "fetch-failed"];

pub(crate) async fn run(inner: Arc<Inner>) {
    let Some(shortest) = inner.config.sync_interval else { return };
    let longest = inner.remotes.quiet_interval.unwrap_or(shortest).max(shortest);
    let mut asked = HashMap::new();
    while !inner.stopping() {
        if inner.has_started()
            && let Err(error) = poll_due(&inner, (shortest, longest), &mut asked).await
        {
            tracing::warn!(%error, "cannot list the remotes to poll; will retry");
        }
        inner.shutdown.sleep(shortest.min(CHECK_INTERVAL)).await;
    }
}

async fn poll_due(
    inner: &Arc<Inner>,
    (shortest, longest): (Duration, Duration),
    asked: &mut HashMap<RepositoryId, Instant>,
) -> Result<(), ManagerError> {
    let before = now().saturating_sub(i64::try_from(shortest.as_millis()).unwrap_or(i64::MAX));
    let (mut known, mut due) = (HashMap::new(), Vec::new());
    let shards: Option<Vec<u32>> =
        inner.catalogs().iter().map(|catalog| Some(catalog.fence()?.shard)).collect();
    for quiet in inner.catalog.quiet_repositories_in(shards.as_deref(), before).await? {
        // Polling a local folder costs almost nothing.
        let longest = host_in(&quiet.url).map_or(shortest, |_| longest);
        let interval = (quiet.since / QUIET_TIME_DIVISOR).clamp(shortest, longest);
        let last = asked.remove(&quiet.id).or_else(|| staggered_last_poll(quiet.id, interval));
        known.extend(last.map(|last| (quiet.id, last)));
        if last.is_none_or(|last| last.elapsed() >= interval) {
            due.push(quiet);
        }
    }
    *asked = known;
    let (mut asking, mut silent) = (JoinSet::new(), HashSet::new());
    for QuietRepository { id, url, .. } in due {
        if asking.len() >= MAX_CONCURRENT_POLLS {
            silent.extend(asking.join_next().await.and_then(Result::ok).flatten());
        }
        if inner.stopping() {
            break;
        }
        asked.insert(id, Instant::now());
        let host = host_in(&url).map(str::to_owned);
        // Defer the other repositories of an unresponsive host, so that each round waits for that host only once.
        if host.as_ref().is_some_and(|host| silent.contains(host)) {
            continue;
        }
        let inner = Arc::clone(inner);
        asking.spawn(async move {
            match poll(&inner, id).await {
                Ok(answers) => host.filter(|_| !answers),
                Err(error) => {
                    tracing::warn!(repository = %id, %error, "cannot poll for new commits; will retry");
                    None
                }
            }
        });
    }
    while asking.join_next().await.is_some() {}
    Ok(())
}

/// Requests a sync if the remote has changes. Returns whether the remote answers.
async fn poll(inner: &Arc<Inner>, id: RepositoryId) -> Result<bool, ManagerError> {
    if inner.running.attempts.is_set_aside(id) {
        return Ok(true);
    }
    let record = inner.catalog.record(id).await?;
    let Some(record) = record.filter(|record| !record.removed) else { return Ok(true) };
    let repository = record.repository;
    let failed = repository.last_error_code.clone().filter(|_| repository.state == State::Error);
    let asked = call_remote(inner, repository).await;
    let is_one_of =
        |code: &str| UNREACHABLE_CODES.contains(&code) || ACCESS_DENIED_CODES.contains(&code);
    let answers = !matches!(&asked, Err(error) if UNREACHABLE_CODES.contains(&error.code()));
    let is_wanted = match (asked, failed) {
        // The remote answers again, so retry a sync that failed because it was unreachable or denied access.
        (Ok(has_changed), Some(code)) => has_changed || is_one_of(&code),
        (Ok(has_changed), None) => has_changed,
        (Err(_), Some(_)) => false,
        // Request a sync anyway: it will fail too, and record the error for users.
        (Err(_), None) => !inner.stopping(),
    };
    if is_wanted {
        inner.request(id, JobKind::Sync).await?;
    }
    Ok(answers)
}

/// Returns a fictitious time of the last poll before startup. It differs between repositories, so that they are not all
/// polled at once. `None` if the clock cannot represent the time.
fn staggered_last_poll(id: RepositoryId, interval: Duration) -> Option<Instant> {
    let share = id.0.as_bytes().last().map_or(0, |byte| u32::from(*byte));
    Instant::now().checked_sub(interval * share / 256)
}

async fn call_remote(inner: &Arc<Inner>, repository: Repository) -> Result<bool, ManagerError> {
    let (inner, runtime) = (Arc::clone(inner), Handle::current());
    blocking::run("ask-remote", move || {
        aeterna_index::yield_to_searches(inner.config.background_nice);
        let Repository { id, tenant, url, branches, state, .. } = repository;
        if folders::is_of_folders(&url) {
            return folders::has_changed(&inner, id, &url);
        }
        let mirror = Mirror::open(&inner.mirror_path(id))?;
        if let Some(address) = url.strip_prefix(SCHEME) {
            return documents::has_changed(&inner, &runtime, mirror.as_ref(), (&tenant, address));
        }
        let url = RemoteUrl::parse_stored(&url, &inner.config.git)?;
        let temporary = inner.config.base_path.join(format!("tmp-{}", Uuid::new_v4()));
        let stop = || inner.stopping();
        inner.call_remote(&runtime, (&tenant, &url), &stop, |remote, context| match mirror {
            Some(mirror) => git::has_changed(remote, &mirror, &branches, context),
            None if state == State::Error => {
                git::check(remote, &temporary, context).map(|()| false)
            }
            // A missing mirror is still being restored from cold storage.
            None => Ok(false),
        })
    })
    .await
}
