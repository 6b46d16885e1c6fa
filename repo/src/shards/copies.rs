//! Copies of shards that other nodes own. A copy is made from cold storage, searched but never
//! written, and follows the uploads of its owner. A shard that this node should own is a copy too
//! until the catalog answers, as ownership is claimed there first.
//!
//! A copy uses the shard's folder, like an owned shard. An update is assembled beside it: unchanged
//! files are hard links, and only the others are fetched. Then the folders are exchanged and the
//! shard is reopened, while running searches continue with the old files.

use std::collections::HashSet;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::Instrument;
use tracing::field::Empty;

use super::backend::{ShardBackend, ShardEvent};
use super::copy_state::{CopyState, Polled};
use super::folder::{self, PreparedFolder, ShardPaths, is_manifest};
use super::mistakes::{Mistake, is_made};
use super::{ShardHandle, ShardSource, ShardState, Shards};
use super::restoring;
use crate::cold_storage::{ColdError, ColdFile, ColdManifest, ColdProgress, empty_folder};
use crate::{ManagerError, blocking, spans};

const CHECK_INTERVAL: Duration = Duration::from_millis(250);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

pub async fn follow<W: ShardBackend>(backend: Arc<W>, shards: Arc<Shards>) {
    let mut polls = JoinSet::new();
    let mut running = HashSet::new();
    while !backend.is_stopping() {
        for held in due(&shards) {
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
            () = shards.follow.notified() => {}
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

/// Returns the copies to poll, the most urgent first.
fn due(shards: &Shards) -> Vec<Arc<ShardHandle>> {
    let mut due = shards.all_held();
    due.retain(|held| {
        held.is_replica() && held.with_copy_state(|copy| copy.is_due(&shards.config)) == Some(true)
    });
    due.sort_by_cached_key(|held| held.with_copy_state(CopyState::urgency));
    due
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
        let copy = held.with_copy_state(|copy| match copy.is_whole() {
            true => copy.is_current_since(asked),
            false => Some(false),
        });
        if held.is_searched() {
            return true;
        }
        if let Some(is_current) = copy.unwrap_or(Some(false)) {
            return is_current;
        }
        if tokio::time::timeout_at(asked + CATCH_UP_TIMEOUT, followed).await.is_err() {
            return false;
        }
    }
}

/// Makes a copy of a shard, and returns how many bytes were fetched. The caller must hold the
/// shard's lock. If this node `is_owner`, a folder with changes since the newest upload is kept, as
/// no other node has them, and the shard is searched while it is fetched. Returns `None` if the catalog
/// has recorded this node's ownership meanwhile.
pub(crate) async fn copy(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &Arc<ShardHandle>,
    is_owner: bool,
    progress: ColdProgress,
) -> Result<Option<u64>, ManagerError> {
    shards.check_claim().await?;
    let asked = Instant::now();
    backend.notice(held, ShardEvent::Asks { due: u64::MAX });
    let (seen, content) = shards.config.cold.newest_above(held.shard, None).await?;
    let handle = held.clone();
    let progress: ColdProgress = Arc::new(move |done, total| {
        handle.set_state(ShardState::Restoring { done, total });
        progress(done, total);
    });
    let may_be_ahead =
        is_owner && folder::is_current(backend, shards, held.shard, content.as_ref()).await?;
    let polled = Polled { content, seen, listed_at: asked, may_be_ahead };
    let restore = match is_owner && !may_be_ahead {
        true => restoring::begin(backend, shards, held, polled.clone(), false).await?,
        false => None,
    };
    let bytes = if let Some(restore) = restore {
        if !restoring::as_copy(backend, shards, held, &restore, progress).await? {
            return Ok(None);
        }
        restore.manifest().bytes()
    } else if may_be_ahead {
        restoring::abandon(backend, held).await?;
        backend.open(held.shard).await?;
        0
    } else {
        restoring::abandon(backend, held).await?;
        copy_content(backend, shards, held, polled.content.as_ref(), progress).await?
    };
    backend.show_copy(held).await?;
    backend.notice(held, ShardEvent::IsCurrent);
    held.set_copy_state(Some(CopyState::new(polled)));
    Ok(Some(bytes))
}

/// Installs `content` in a closed shard's folder and opens the shard. Returns the number of fetched bytes.
async fn copy_content(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &Arc<ShardHandle>,
    content: Option<&ColdManifest>,
    progress: ColdProgress,
) -> Result<u64, ManagerError> {
    let (places, id) = (backend.places(held.shard), shards.config.cluster);
    let Some(content) = content else {
        backend.replace(held.shard, Box::new(move || Ok(places.clear()?))).await?;
        return Ok(0);
    };
    let wanted = content.clone();
    let is_here = blocking::run("look-at-copy", move || Ok(places.is_copy(id, &wanted))).await?;
    if is_here {
        let (places, wanted) = (backend.places(held.shard), content.clone());
        let exchange = move || places.write_origin(id, Some(&wanted));
        backend.replace(held.shard, Box::new(exchange)).await?;
        return Ok(0);
    }
    let prepared = install(backend, shards, held, (None, content), progress).await?;
    match prepared.lost.into_iter().next() {
        Some(key) => Err(ColdError::Missing { key }.into()),
        None => Ok(prepared.bytes),
    }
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
    let result = tokio::select! {
        biased;
        () = held.stop.notified() => return,
        result = fetch_newer(backend, shards, held, &copied, began) => result,
    };
    if let Err(error) = &result {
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
    let after = copy.follows(held.epoch, &shards.config);
    backend.notice(held, ShardEvent::Asks { due: after.map_or(u64::MAX, |seen| seen.epoch) });
    let followed = match after {
        Some(seen) => Some(cold.following(held.shard, seen).await?),
        None => None,
    };
    // The reported upload may be of another epoch, or follow a manifest that is lost.
    let followed = followed.filter(|(seen, _)| seen.or(before.seen) >= copy.reported());
    let ((seen, found), listed_at) = match followed {
        Some(followed) => (followed, before.listed_at),
        None => (cold.newest_above(held.shard, before.seen).await?, began),
    };
    let now = Polled {
        content: None,
        seen: seen.or(before.seen),
        listed_at,
        may_be_ahead: before.may_be_ahead,
    };
    let Some(content) = found else {
        backend.notice(held, ShardEvent::IsCurrent);
        return Ok(Polled { content: before.content.clone(), ..now });
    };
    // A takeover re-uploads the same content under a new epoch, which needs no update.
    if before.content.as_ref().is_some_and(|known| known.origin == content.origin) {
        backend.notice(held, ShardEvent::IsCurrent);
        return Ok(Polled { content: Some(content), ..now });
    }
    let quiet = Arc::new(|_, _| {});
    let prepared = install(backend, shards, held, (before.equals(), &content), quiet).await?;
    if let Some(key) = prepared.lost.into_iter().next() {
        return Err(ColdError::Missing { key }.into());
    }
    // Content that the owner has uploaded but not yet recorded in the catalog does not count as
    // outdated.
    backend.show_newer(held).await?;
    backend.notice(held, ShardEvent::IsCurrent);
    tracing::debug!(shard = held.shard, at = %content.position, "a copy was brought up to date");
    Ok(Polled { content: Some(content), may_be_ahead: false, ..now })
}

/// Updates an open copy to `content` while this node takes over the shard. The copy stays open. The caller must hold
/// the shard's lock.
pub(crate) async fn promote(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &Arc<ShardHandle>,
    content: Option<ColdManifest>,
    progress: ColdProgress,
) -> Result<PreparedFolder, ManagerError> {
    let copied = held.copy_state().map(|copy| copy.polled);
    if copied.as_ref().is_some_and(|copied| copied.may_be_ahead)
        && folder::is_current(backend, shards, held.shard, content.as_ref()).await?
    {
        return Ok(PreparedFolder::local(content));
    }
    let known = copied.and_then(|copied| copied.equals().cloned());
    match content {
        Some(content)
            if known.as_ref().is_none_or(|known| known.origin != content.origin)
                && !is_made(Mistake::PromotedAsItIs) =>
        {
            install(backend, shards, held, (known.as_ref(), &content), progress).await
        }
        content => Ok(PreparedFolder::local(content.or(known))),
    }
}

/// Replaces the content of a shard's folder and opens the shard. `known` is the folder's current content. If cold
/// storage has lost files, a copy stays unchanged, while the shard's owner continues without them: see
/// [`PreparedFolder::lost`].
async fn install(
    backend: &impl ShardBackend,
    shards: &Shards,
    held: &Arc<ShardHandle>,
    (known, content): (Option<&ColdManifest>, &ColdManifest),
    progress: ColdProgress,
) -> Result<PreparedFolder, ManagerError> {
    let places = backend.places(held.shard);
    let (old, new) = (known.cloned(), content.clone());
    let (places, missing) = blocking::run("link-copy", move || {
        empty_folder(&places.restoring)?;
        let mut here = HashSet::new();
        for (name, file) in new.files() {
            if link(&places, name, file, old.as_ref())? {
                here.insert(name.clone());
            }
        }
        let missing = new.only(|name| !here.contains(name));
        Ok((places, missing))
    })
    .await?;
    let lost = shards.config.cold.restore_available(&missing, &places.restoring, progress).await?;
    let is_whole = lost.is_empty();
    let may_lack = !held.is_replica() && !lost.iter().any(|key| is_manifest(content, key));
    let mut here = known.cloned();
    if is_whole || held.copy_state().is_some() && may_lack {
        here = Some(content.clone());
        let (cluster_id, content) = (shards.config.cluster, content.clone());
        let exchange = move || places.exchange(cluster_id, &content);
        backend.replace(held.shard, Box::new(exchange)).await?;
    }
    let bytes = missing.bytes();
    let source = ShardSource::ColdStorage;
    Ok(PreparedFolder { source, bytes, content: here, is_durable: true, lost })
}

/// Hard-links a local file into the new content if it is identical. Returns whether the file was linked.
fn link(
    places: &ShardPaths,
    name: &str,
    file: &ColdFile,
    known: Option<&ColdManifest>,
) -> Result<bool, ManagerError> {
    let from = places.folder.join(name);
    let is_same = match known.map(|known| known.files.as_ref().and_then(|files| files.get(name))) {
        Some(None) => false,
        Some(Some(_)) if is_made(Mistake::NamesTrusted) => true,
        Some(Some(before)) => {
            before.sha256 == file.sha256
                && fs::metadata(&from).is_ok_and(|metadata| metadata.len() == file.bytes)
        }
        // The folder has no known manifest, so compare the file's checksum.
        None => file.is_at(&from),
    };
    if !is_same {
        return Ok(false);
    }
    let to = places.restoring.join(name);
    if let Some(folder) = to.parent().filter(|folder| *folder != places.restoring) {
        fs::create_dir_all(folder).map_err(ColdError::io("cannot create", folder))?;
    }
    fs::hard_link(&from, &to).map_err(ColdError::io("cannot link", from))?;
    Ok(true)
}
