//! Keeps the open pull requests of a code repository in its companion repository, each as a branch.
//!
//! A poll compares the forge's list with the [`Stored`] one. A job drops the closed pull requests, [fetches](update) the
//! changed ones, and copies the rules of the code repository. `docs/decisions/0017` explains the design.

mod stored;
mod update;

use std::path::Path;

use aeterna_index::{PullRequests, RepositoryId, ShardSet};
use aeterna_repo_model::kind::Kind;
use gix::hash::Kind as HashKind;

pub(crate) use self::stored::Stored;
use self::update::Update;
use crate::catalog::{Job, JobKind, host_in, now};
use crate::collection::code_of_pull_requests;
use crate::git::{self, Fetched, GitError, Mirror, MirrorPaths, ScratchMirror, Trees};
use crate::manager::folders::code_owners;
use crate::manager::model::document_source::OpenPullRequests;
use crate::manager::model::types::object_ids;
use crate::manager::state::attempts::POSTPONED;
use crate::manager::state::inner::Inner;
use crate::repository::{Repository, State};
use crate::{ManagerError, StoredUrl, blocking};

/// Only the pull requests with the highest numbers are indexed.
const MAX_INDEXED: usize = 500;
/// A postponed job runs after this time, or when the code is indexed.
const POSTPONED_MILLIS: i64 = 300_000;

fn list(inner: &Inner, url: &str) -> Result<OpenPullRequests, ManagerError> {
    match (&inner.remotes.access.documents, StoredUrl::read(url)) {
        (Some(source), StoredUrl::Documents { address }) => source.pull_requests(address),
        _ => Err(ManagerError::Internal("no source of pull requests".to_owned())),
    }
}

fn max_indexed(inner: &Inner) -> usize {
    MAX_INDEXED.min(inner.config.max_revisions)
}

/// Returns whether a job has anything to do. Makes no git request. Blocks.
pub(crate) fn has_changed(
    inner: &Inner,
    mirror: Option<&Mirror>,
    url: &str,
) -> Result<bool, ManagerError> {
    let listed = list(inner, url)?;
    let Some(before) = mirror.map(Stored::read).transpose()? else { return Ok(true) };
    let mut after = before.clone();
    after.relist(listed, max_indexed(inner));
    let time = now();
    Ok(after != before || after.entries.iter().any(|one| one.due_at.is_some_and(|at| at <= time)))
}

/// Returns the time of the first further attempt that a job has planned for a pull request. Blocks.
pub(crate) fn next_attempt(mirror: &Mirror) -> Result<Option<i64>, ManagerError> {
    Ok(Stored::read(mirror)?.entries.iter().filter_map(|one| one.due_at).min())
}

/// Postpones the first job of a companion while the code is being indexed. Returns whether it did.
pub(crate) async fn waits_for_code(
    Inner { catalog, index, ownership, .. }: &Inner,
    job: &Job,
    repository: &Repository,
) -> Result<bool, ManagerError> {
    let (Some(code), None) = (code_of_pull_requests(&repository.url), repository.indexed_at) else {
        return Ok(false);
    };
    // The source replaces a companion that an import has separated from its code.
    if index.number_of(code) != index.number_of(repository.id)
        || index.shard_of(code)?.is_indexed(code)
        || catalog.record(code).await?.is_none_or(|code| code.repository.state == State::Error)
    {
        return Ok(false);
    }
    let reason = (POSTPONED, "the code is not indexed yet");
    let next = now() + POSTPONED_MILLIS;
    ownership.catalog_of(repository.id)?.job_failed(job, job.attempts, reason, Some(next)).await?;
    Ok(true)
}

/// Requests a sync of a repository's pull requests, because their base branches or rules may have changed.
pub(crate) async fn follow_code(inner: &Inner, code: &Repository) -> Result<(), ManagerError> {
    if host_in(&code.url).is_some()
        && Kind::of(code) == Kind::Git
        && let Some(companion) = inner.catalog.pull_requests_of(&code.tenant, code.id).await?
        && inner.ownership.owns_repository(companion.repository.id)
    {
        inner.request(companion.repository.id, JobKind::Sync).await?;
    }
    Ok(())
}

/// Makes searches report a companion's failed job, until the next one succeeds.
pub(crate) async fn note_failure(index: &ShardSet, id: RepositoryId) -> Result<(), ManagerError> {
    let Ok(shard) = index.shard_of(id) else { return Ok(()) };
    let Some(known) = shard.pull_requests(id) else { return Ok(()) };
    let outdated = PullRequests { is_outdated: true, ..PullRequests::clone(&known) };
    blocking::run("pull-requests", move || Ok(shard.set_pull_requests(id, outdated)?)).await
}

/// The step of a companion's job that brings its mirror up to date.
pub(crate) struct Fetch<'a> {
    pub(crate) inner: &'a Inner,
    pub(crate) repository: &'a Repository,
    pub(crate) code: RepositoryId,
    pub(crate) kind: JobKind,
    pub(crate) is_damaged: bool,
    pub(crate) stop: &'a (dyn Fn() -> bool + Sync),
}

impl Fetch<'_> {
    /// Blocks.
    pub(crate) fn run(&self) -> Result<Fetched, ManagerError> {
        let id = self.repository.id;
        let temporary = self.inner.config.base_path.join(format!("tmp-{id}"));
        let home = self.inner.config.mirror_path(id);
        let scratch = temporary.with_extension("heads");
        let fetched = self.run_in(MirrorPaths { home: &home, temporary: &temporary }, &scratch);
        git::remove_folder(&scratch)?;
        git::remove_folder(&temporary)?;
        fetched
    }

    fn run_in(&self, place: MirrorPaths<'_>, scratch: &Path) -> Result<Fetched, ManagerError> {
        let inner = self.inner;
        let listed = list(inner, &self.repository.url)?;
        let code = inner.block_on(inner.catalog.record(self.code))?;
        let gone = || ManagerError::NotFound { what: self.repository.name.clone() };
        let code = code.filter(|code| !code.removed).ok_or_else(gone)?.repository;
        let borrowed = self.code_mirror(&code);
        let existing = if self.is_damaged { None } else { git::usable(place.home) };
        let hash =
            borrowed.as_ref().ok().or(existing.as_ref()).map_or(HashKind::Sha1, Mirror::hash);
        let existing = existing.filter(|mirror| mirror.hash() == hash);
        let before = existing.as_ref().map(Stored::read).transpose()?;
        let mut stored = before.clone().unwrap_or_default();
        if self.kind == JobKind::Reindex {
            stored.entries.iter_mut().for_each(stored::Entry::renew);
        }
        stored.relist(listed, max_indexed(inner));
        let scratch = ScratchMirror::create(scratch, hash, borrowed.as_ref().ok())?;
        let updated = self.copy_rules(&code, borrowed.as_ref().ok(), &mut stored).and(borrowed);
        let mut update = Update::new(self, &code, &scratch, &mut stored.entries);
        if inner.history_archive(code.id).is_some() && (update.has_work() || before.is_none()) {
            inner.block_on(inner.restore_history(code.id))?;
        }
        match updated.and_then(|_| update.run()) {
            Ok(()) => {}
            Err(error) if before.is_none() || (self.stop)() || error.is_disk_full() => {
                return Err(error);
            }
            // Closed pull requests must disappear even if the others cannot be fetched.
            Err(error) => update.fail_rest(&error),
        }
        Ok(match existing {
            Some(mirror) if before.as_ref() == Some(&stored) => Fetched::of_mirror(mirror)?,
            existing => {
                let git = inner.git(self.stop);
                scratch.finish(&git, place, existing, stored.branches(), &stored.encoded()?)?
            }
        })
    }

    /// Opens the code's mirror. After a takeover, this starts its download and waits briefly.
    fn code_mirror(&self, code: &Repository) -> Result<Mirror, ManagerError> {
        let name = code.name.clone();
        let Some(revisions) = self.inner.index.shard_of(code.id)?.revisions(code.id) else {
            return Err(ManagerError::NotCloned { name, state: code.state });
        };
        if self.inner.history_archive(code.id).is_some() {
            return Err(ManagerError::MirrorPending { name });
        }
        let commits = object_ids(revisions.values());
        Ok(self.inner.open_mirror(code.id, &name, &commits)?.0)
    }

    fn copy_rules(
        &self,
        code: &Repository,
        mirror: Option<&Mirror>,
        stored: &mut Stored,
    ) -> Result<(), ManagerError> {
        let shard = self.inner.index.shard_of(code.id)?;
        if shard.is_indexed(code.id) {
            stored.rules = shard.exclusions(code.id).rules;
        }
        // The shard gets these a moment after it gets a new repository.
        stored.rules.patterns =
            self.inner.block_on(self.inner.catalog.effective_exclusions(code.id))?;
        stored.license.clone_from(&code.license);
        let Some(mirror) = mirror else { return Ok(()) };
        let head = mirror.refs()?.head;
        let objects = mirror.objects(1)?;
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, self.stop);
        match head.map_or(Ok(None), |head| code_owners::file_in(&mut trees, head, &|_| true)) {
            // The code's own job reports unreadable objects.
            Err(GitError::Object { .. }) => {}
            owners => stored.owners = owners?,
        }
        Ok(())
    }
}
