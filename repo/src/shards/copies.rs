//! Copies of shards that other nodes own. A copy is made from cold storage, searched but never
//! written, and follows the uploads of its owner. A shard that this node should own is a copy too
//! until the catalog answers, as ownership is claimed there first.
//!
//! A copy uses the shard's folder, like an owned shard. Its first content, its updates and the repair of damaged files
//! all come from [`restoring`].

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::Instrument;
use tracing::field::Empty;

use super::backend::{ShardBackend, ShardEvent};
use super::copy_state::{CopyState, Polled};
use super::mistakes::{Mistake, is_made};
use super::restoring::{self, Holder, interruptible, is_interruption};
use super::{ShardHandle, ShardState, Shards, folder};
use crate::cold_storage::{ColdManifest, ColdProgress};
use crate::{ManagerError, blocking, spans};

const DAMAGE_CHECK_INTERVAL: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

pub async fn follow<W: ShardBackend>(backend: Arc<W>, shards: Arc<Shards>) {
    let mut polls = JoinSet::new();
    let mut running = HashSet::new();
    let mut damage_checked_at = Instant::now();
    let (mut seen, mut visit_at) = (shards.changes(), Instant::now());
    while !backend.is_stopping() {
        if damage_checked_at.elapsed() >= DAMAGE_CHECK_INTERVAL {
            damage_checked_at = Instant::now();
            for held in shards.all_held() {
                if !running.contains(&held.shard) && needs_repair(&*backend, &held) {
                    held.change_copy_state(|copy| copy.is_wanted = true);
                }
            }
        }
        let (changes, mut copies) = (shards.changes(), Vec::new());
        if std::mem::replace(&mut seen, changes) != changes || visit_at <= Instant::now() {
            (copies, visit_at) = due(&shards);
        }
        for held in copies {
            if running.len() >= shards.config.follows.max(1) {
                break;
            }
            if running.insert(held.shard) {
                let (backend, shards, shard) = (backend.clone(), shards.clone(), held.shard);
                let span = tracing::info_span!(parent: None, "follow", shard, trace_id = Empty);
                let following = async move {
                    follow_one(&*backend, &shards, &held).await;
                    shard
                };
                polls.spawn(following.instrument(spans::begin_trace(span, "follow")));
            }
        }
        tokio::select! {
            biased;
            // An owner's answer is not counted among the changes.
            () = shards.follow.notified() => visit_at = Instant::now(),
            Some(shard) = polls.join_next(), if !polls.is_empty() => match shard {
                Ok(shard) => drop(running.remove(&shard)),
                Err(error) => {
                    tracing::error!(%error, "following a shard's owner ended without a result");
                    polls.shutdown().await;
                    running.clear();
                }
            },
            () = tokio::time::sleep(CHECK_INTERVAL.min(shards.config.follow_every / 4)) => {}
        }
    }
    shards.stop_restores();
    polls.shutdown().await;
}

/// Returns the copies to poll, the most urgent first, and a time before which none is due without a change.
fn due(shards: &Shards) -> (Vec<Arc<ShardHandle>>, Instant) {
    let (now, mut shortest) = (Instant::now(), DAMAGE_CHECK_INTERVAL);
    let mut due = shards.all_held();
    due.retain(|held| {
        let wait = held.with_copy_state(|copy| copy.due_in(&shards.config)).flatten();
        let Some(wait) = wait.filter(|_| held.is_replica()) else { return false };
        shortest = shortest.min(wait);
        wait.is_zero()
    });
    due.sort_by_cached_key(|held| held.with_copy_state(CopyState::urgency));
    (due, now + shortest)
}

/// Returns whether a whole copy has changed since it was installed. Only setting aside a damaged file does that.
fn is_damaged(backend: &impl ShardBackend, held: &ShardHandle) -> bool {
    let installed = held.with_copy_state(CopyState::generations).flatten();
    installed.is_some_and(|(code, commits)| {
        backend.generation(held.shard) != Some(code)
            || backend.commits_generation(held.shard) != commits
    })
}

fn needs_repair(backend: &impl ShardBackend, held: &ShardHandle) -> bool {
    held.is_replica()
        && is_damaged(backend, held)
        && held.with_copy_state(CopyState::may_repair) == Some(true)
}

/// Returns the upload that the folder of a whole and undamaged copy equals.
pub(super) fn exact_content(
    backend: &impl ShardBackend,
    held: &ShardHandle,
) -> Option<ColdManifest> {
    if !held.has_whole_copy() || is_damaged(backend, held) {
        return None;
    }
    held.with_copy_state(|copy| copy.polled.equals().cloned())?
}

/// Has a copy polled at once. Returns whether the shard then has every upload from before the call, or false after
/// [`CATCH_UP_TIMEOUT`]. Concurrent callers share a poll, which continues if they stop waiting.
pub(crate) async fn catch_up(shards: &Shards, shard: u32) -> bool {
    let asked = Instant::now();
    if let Some(held) = shards.held(shard) {
        held.change_copy_state(|copy| copy.is_wanted = true);
        shards.follow.notify_one();
    }
    loop {
        let followed = shards.followed.notified();
        let Some(held) = shards.held(shard) else { return false };
        // In this order, a copy that becomes an owned shard passes one of the checks.
        let copy = held.with_copy_state(|copy| match copy.is_whole() && copy.follows_uploads() {
            true => copy.is_current_since(asked),
            false => Some(false),
        });
        if held.is_searched() {
            return true;
        }
        if let Some(is_current) = copy.unwrap_or(Some(false)) {
            return is_current;
        }
        held.awaited.notify_one();
        if tokio::time::timeout_at(asked + CATCH_UP_TIMEOUT, followed).await.is_err() {
            return false;
        }
    }
}

/// Makes a copy of a shard, which is searched while it is fetched, and returns how many bytes were fetched. The caller
/// must hold the shard's lock. An owner keeps a folder with changes since the newest upload, as no other node has them.
/// Returns `None` if the catalog has recorded this node's ownership meanwhile.
pub(super) async fn copy(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &Arc<ShardHandle>,
    holder: Holder<'_>,
    progress: ColdProgress,
) -> Result<Option<u64>, ManagerError> {
    if matches!(holder, Holder::StandIn) {
        let turn = async { Ok::<_, ManagerError>(shards.turns.opening().await) };
        held.set_opening(interruptible(shards, held, turn).await?);
    }
    shards.check_claim().await?;
    let asked = Instant::now();
    backend.notice(held, ShardEvent::Asks { due: u64::MAX });
    let (seen, content) = shards.config.cold.newest_above(held.shard, None).await?;
    let handle = held.clone();
    let progress: ColdProgress = Arc::new(move |done, total| {
        handle.set_state(ShardState::Restoring { done, total });
        progress(done, total);
    });
    let may_be_ahead = matches!(holder, Holder::Unclaimed)
        && folder::is_current(backend, shards, held.shard, content.as_ref()).await?;
    let bytes = if may_be_ahead {
        restoring::abandon(backend, held).await?;
        backend.open(held.shard).await?;
        Some(0)
    } else {
        copy_content(backend, shards, held, (content.as_ref(), holder), progress).await?
    };
    if bytes.is_some() {
        backend.show_copy(held).await?;
        backend.notice(held, ShardEvent::IsCurrent);
        let polled = Polled { content, seen, listed_at: asked, may_be_ahead };
        held.set_copy_state(Some(CopyState::new(polled, backend.commits_generation(held.shard))));
    }
    Ok(bytes)
}

/// Like [`fetch`], but fetches nothing if there is no content or the folder has it.
async fn copy_content(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    (content, holder): (Option<&ColdManifest>, Holder<'_>),
    progress: ColdProgress,
) -> Result<Option<u64>, ManagerError> {
    let id = shards.config.cluster;
    if let Some(content) = content {
        let (places, wanted) = (backend.places(held.shard), content.clone());
        if !blocking::run("look-at-copy", move || Ok(places.is_copy(id, &wanted))).await? {
            return fetch(backend, shards, held, (content, holder), progress).await;
        }
    }
    restoring::abandon(backend, held).await?;
    let (places, wanted) = (backend.places(held.shard), content.cloned());
    let exchange = move || match &wanted {
        Some(wanted) => places.write_origin(id, Some(wanted)),
        None => Ok(places.clear()?),
    };
    backend.replace(held.shard, Box::new(exchange)).await?;
    Ok(Some(0))
}

/// Installs `content` durably and opens the shard. Returns what [`copy`] does. If cold storage has lost a file, this
/// fails, and a whole copy stays as it is.
async fn fetch(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &ShardHandle,
    (content, holder): (&ColdManifest, Holder<'_>),
    progress: ColdProgress,
) -> Result<Option<u64>, ManagerError> {
    let restore = restoring::fetch(backend, shards, held, (content, holder), progress).await?;
    let Some(restore) = restore else { return Ok(None) };
    if let Err(error) = restore.check_whole() {
        restoring::abandon(backend, held).await?;
        return Err(error.into());
    }
    let (places, id, content) =
        (backend.places(held.shard), shards.config.cluster, content.clone());
    let fetched = held.has_whole_copy().then(|| restore.manifest().clone());
    let exchange = move || places.exchange(id, &content, fetched.as_ref());
    restoring::install(backend, held, Box::new(exchange)).await?;
    Ok(Some(restore.manifest().bytes()))
}

async fn follow_one(backend: &impl ShardBackend, shards: &Shards, held: &Arc<ShardHandle>) {
    let lock = shards.shard_lock(held.shard);
    // The shard is being taken over or released.
    let Ok(_guard) = lock.try_lock() else { return };
    let is_it = shards.held(held.shard).is_some_and(|now| Arc::ptr_eq(&now, held));
    if !is_it || !held.is_replica() {
        return;
    }
    let begin = |copy: &mut CopyState| {
        copy.is_wanted = false;
        copy.clone()
    };
    let Some(copied) = held.change_copy_state(begin) else { return };
    let began = Instant::now();
    let result = fetch_newer(backend, shards, held, &copied, began).await;
    if let Err(error) = &result {
        if is_interruption(error) || backend.is_stopping() {
            held.change_copy_state(|copy| copy.is_wanted = true);
            return;
        }
        spans::failed(&tracing::Span::current(), error);
        if !copied.failing {
            tracing::warn!(shard = held.shard, %error, "a replica cannot follow its owner");
        }
        if is_made(Mistake::FailedLookCounts) {
            backend.notice(held, ShardEvent::IsCurrent);
        }
    }
    held.change_copy_state(|copy| copy.note_poll(began, result.ok()));
    shards.followed.notify_waiters();
}

async fn fetch_newer(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &Arc<ShardHandle>,
    copy: &CopyState,
    began: Instant,
) -> Result<Polled, ManagerError> {
    let (cold, before) = (&shards.config.cold, &copy.polled);
    interruptible(shards, held, shards.check_claim()).await?;
    // A stand-in is not told of a new owner, whose uploads only a listing finds.
    let after = copy.follows(held.epoch, &shards.config).filter(|_| !held.is_stand_in);
    backend.notice(held, ShardEvent::Asks { due: after.map_or(u64::MAX, |seen| seen.epoch) });
    let followed = match after {
        Some(seen) => Some(interruptible(shards, held, cold.following(held.shard, seen)).await?),
        None => None,
    };
    // The reported upload may be of another epoch, or follow a manifest that is lost.
    let followed = followed.filter(|(seen, _)| seen.or(before.seen) >= copy.reported());
    let ((seen, found), listed_at) = match followed {
        Some(followed) => (followed, before.listed_at),
        None => {
            (interruptible(shards, held, cold.newest_above(held.shard, before.seen)).await?, began)
        }
    };
    let now = Polled {
        content: None,
        seen: seen.or(before.seen),
        listed_at,
        may_be_ahead: before.may_be_ahead,
    };
    let Some(content) = found.or_else(|| before.content.clone()) else {
        backend.notice(held, ShardEvent::IsCurrent);
        return Ok(now);
    };
    // A takeover re-uploads the same content under a new epoch, which needs no update.
    if before.content.as_ref().is_some_and(|known| known.origin == content.origin) {
        if !needs_repair(backend, held) {
            backend.notice(held, ShardEvent::IsCurrent);
            return Ok(Polled { content: Some(content), ..now });
        }
        tracing::warn!(shard = held.shard, "a copy is damaged; fetching the damaged files again");
        held.change_copy_state(CopyState::begin_repair);
    } else {
        interruptible(shards, held, backend.admit_update()).await?;
    }
    fetch(backend, shards, held, (&content, Holder::Replica), Arc::new(|_, _| {})).await?;
    // Content that the owner has uploaded but not yet recorded in the catalog does not count as
    // outdated.
    backend.show_newer(held).await?;
    backend.notice(held, ShardEvent::IsCurrent);
    tracing::debug!(shard = held.shard, at = %content.position, "a copy was brought up to date");
    Ok(Polled { content: Some(content), may_be_ahead: false, ..now })
}
