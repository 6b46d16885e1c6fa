//! Background threads that keep mirrors complete, intact, small, and equal to their copies in cold storage.
//!
//! Jobs, reads and takeovers request a `Pass` for a repository in the `MirrorQueue`. A pass finds out what is needed: a
//! replica downloads what the owner has uploaded, a new owner also fetches what cold storage lacks, and an owner uploads
//! what it has fetched.
//!
//! Cold storage holds a mirror as git bundles. A full bundle is followed by one incremental bundle per sync. When the
//! incremental bundles are too many, one replaces them; when they are too large, a new full bundle does.

pub(crate) mod ancestors;
mod archived_history;
mod archived_refs;
mod backup;
mod compaction;
mod download;
mod erasure;
mod import;
mod inventory;
mod leftovers;
mod marks;
mod pass;
pub(crate) mod retirement;
mod space;
mod survey;
mod upload;
mod waiting;

use std::sync::Arc;
use std::time::Duration;

use aeterna_index::RepositoryId;
use gix::hash::ObjectId;
use tracing::field::Empty;

pub(super) use self::backup::{MirrorBackup, copy_metadata_files, files_of, refs_with_objects};
pub use self::import::import_mirror;
pub(super) use self::leftovers::spare_files;
pub(super) use self::marks::{cursor_path, is_damaged, set_fetched};
use self::pass::Pass;
pub(super) use self::pass::verify;
pub(super) use self::retirement::discard_archive;
pub(super) use self::space::reserve_space;
pub(super) use self::waiting::{flush, wait_until_stored};
use crate::git::{self, GitError, Mirror, ObjectDb};
use crate::manager::model::types::object_ids;
use crate::manager::state::inner::Inner;
use crate::manager::state::mirror_queue::{Needs, Outcome};
use crate::repository::Repository;
use crate::shards::{ShardHandle, ShardState};
use crate::{ManagerError, spans};

/// Threads that run passes on a cluster node, so that one large mirror does not hold up the others.
pub(super) const ASSISTANTS: usize = 4;
const MAX_IDLE_WAIT: Duration = Duration::from_secs(60);

/// A node's relation to a repository's shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Owner,
    /// Hands the shard over or releases it, and only finishes uploads.
    Leaving,
    Replica,
    /// Searches a copy while it takes the shard over, or while it downloads the copy's index.
    Successor,
}

fn role(inner: &Inner, id: RepositoryId) -> Option<Role> {
    let Some(cluster) = &inner.cluster else { return Some(Role::Owner) };
    role_for(&*cluster.held(inner.index.number_of(id))?)
}

/// Returns `None` while the shard's passes must stay in the queue.
fn role_for(held: &ShardHandle) -> Option<Role> {
    let is_copy = held.with_copy_state(|_| ()).is_some();
    match held.state() {
        ShardState::Serving if held.is_handing_over() => Some(Role::Leaving),
        ShardState::Serving => Some(Role::Owner),
        ShardState::HandedOver | ShardState::Releasing => (!is_copy).then_some(Role::Leaving),
        ShardState::Replica => match held.with_copy_state(|copy| copy.follows_uploads()) {
            Some(false) => Some(Role::Successor),
            Some(true) | None => Some(Role::Replica),
        },
        ShardState::Restoring { .. } => is_copy.then_some(Role::Successor),
        ShardState::Failed { .. } => None,
    }
}

/// Runs passes on a single server. On a cluster node, this thread surveys the disk instead.
pub(crate) fn run(inner: &Arc<Inner>) {
    let Some(cluster) = &inner.cluster else { return assist(inner) };
    if !inner.has_git() {
        tracing::error!("git not found: mirrors are not copied to cold storage");
    }
    survey::run(inner, cluster);
}

pub(crate) fn assist(inner: &Arc<Inner>) {
    aeterna_index::yield_to_searches(inner.config.background_nice);
    while !inner.stopping() {
        run_next(inner);
    }
}

fn run_next(inner: &Inner) {
    // Passes wait in the queue until their shard is searched, and while the disk is full.
    let ready = |id, is_urgent| {
        let role = role(inner, id).filter(|role| is_urgent || *role != Role::Successor)?;
        if inner.pauses.current().is_some() {
            return None;
        }
        Some(role)
    };
    let Some((mut turn, role)) = inner.mirrors.take(ready, MAX_IDLE_WAIT) else { return };
    let id = turn.id;
    let span = tracing::info_span!(parent: None, "mirror", repository = %id, trace_id = Empty);
    let span = spans::begin_trace(span, "mirror").entered();
    turn.outcome = match (Pass { inner, turn: &turn, role }).run() {
        // The takeover may have requested this pass, and it must be repeated for the owner.
        Ok(Outcome::Done) if role == Role::Successor => Outcome::Deferred,
        Ok(outcome) => outcome,
        Err(ManagerError::Git(GitError::Cancelled)) => Outcome::Deferred,
        Err(error) if error.is_fenced() => Outcome::Done,
        Err(error) => {
            tracing::warn!(repository = %id, %error, "cannot update or upload a mirror; will retry");
            spans::failed(&span, &error);
            match error {
                ManagerError::Git(_) => Outcome::Failed,
                _ => Outcome::Unavailable,
            }
        }
    };
}

impl Inner {
    pub(super) fn has_git(&self) -> bool {
        *self.mirrors.has_git.get_or_init(|| git::is_installed(&self.config.git.git_program))
    }

    /// Returns the commits of a repository's revisions according to the catalog, and to this node's index.
    fn indexed_commits(&self, repository: &Repository) -> Vec<ObjectId> {
        let shard = self.index.shard_of(repository.id).ok();
        let held = shard.and_then(|shard| shard.revisions(repository.id)).unwrap_or_default();
        object_ids(repository.revisions.iter().map(|one| &one.commit).chain(held.values()))
    }

    /// Opens a mirror, unless it is missing or lacks one of these commits.
    fn open_complete(
        &self,
        id: RepositoryId,
        commits: &[ObjectId],
    ) -> Result<Option<(Mirror, ObjectDb)>, GitError> {
        let mirror = match Mirror::open(&self.config.mirror_path(id)) {
            Ok(None) | Err(GitError::Mirror { .. }) => return Ok(None),
            Ok(Some(mirror)) => mirror,
            Err(error) => return Err(error),
        };
        let objects = mirror.objects(self.config.git.delta_cache_bytes)?;
        Ok(commits.iter().all(|commit| objects.has(commit)).then_some((mirror, objects)))
    }
}

/// Returns whether the owner's mirror is intact and has the indexed commits. Blocks.
pub(super) fn is_complete(inner: &Inner, repository: &Repository) -> Result<bool, GitError> {
    let id = repository.id;
    let commits = inner.indexed_commits(repository);
    Ok(!is_damaged(&inner.config.mirror_path(id)) && inner.open_complete(id, &commits)?.is_some())
}

/// Requests an upload that builds on nothing in cold storage.
pub(super) fn request_full_upload(inner: &Inner, id: RepositoryId) -> Result<(), GitError> {
    if inner.cluster.is_some() {
        marks::set_needs_full_bundle(&inner.config.mirror_path(id))?;
        inner.mirrors.request(id, Needs::EXCHANGE);
    }
    Ok(())
}

fn recorded_commits(repository: &Repository) -> Vec<ObjectId> {
    object_ids(repository.revisions.iter().map(|revision| &revision.commit))
}
