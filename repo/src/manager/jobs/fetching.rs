//! Steps of a job that bring a mirror up to date: verifying it, restoring it, and fetching into it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use aeterna_index::RepositoryId;
use aeterna_repo_model::kind::Kind;
use gix::hash::ObjectId;

use crate::catalog::{Archive, JobKind, Record};
use crate::collection::code_of_pull_requests;
use crate::git::{self, FetchContext, Fetched, Mirror, MirrorPaths, RemoteUrl};
use crate::manager::mirrors::{self, MirrorBackup};
use crate::manager::model::types::object_ids;
use crate::manager::sources::url_checks::Checked;
use crate::manager::sources::{documents, pull_requests, redirects};
use crate::manager::state::inner::Inner;
use crate::manager::state::mirror_queue::Needs;
use crate::{ManagerError, Repository, StoredUrl, blocking, spans};

pub(super) async fn verify_mirror(
    inner: &Arc<Inner>,
    id: RepositoryId,
    cancel: &Arc<AtomicBool>,
) -> Result<(), ManagerError> {
    let inner = inner.clone();
    let cancel = cancel.clone();
    blocking::run("verify-mirror", move || {
        aeterna_index::yield_to_searches(inner.config.background_nice);
        mirrors::verify(&inner, id, &|| cancel.load(Ordering::Acquire))
    })
    .await
}

/// Removes the files that a local source has dropped, and packs the objects of small pushes. This follows indexing,
/// which needs the old commits. Requests a pass for the table of commits where no other may follow.
pub(super) async fn shrink_mirror(
    inner: &Arc<Inner>,
    record: &Record,
    fetched: Arc<Fetched>,
    cancel: &Arc<AtomicBool>,
) {
    let kind = Kind::of(&record.repository);
    let inner = inner.clone();
    let cancel = cancel.clone();
    let id = record.repository.id;
    let shrink = move || {
        fetched.prune()?;
        if kind.receives_pushes() && inner.has_git() {
            aeterna_index::yield_to_searches(inner.config.background_nice);
            inner.git(&|| cancel.load(Ordering::Acquire)).pack_pushes(&fetched)?;
        }
        if kind == Kind::Git && inner.cluster.is_none() && fetched.mirror.is_commit_table_due()? {
            inner.mirrors.request(id, Needs::default());
        }
        Ok(())
    };
    match blocking::run("prune", shrink).await {
        Ok(()) | Err(ManagerError::Git(git::GitError::Cancelled)) => {}
        Err(error) => tracing::warn!(repository = %id, %error, "cannot repack a mirror"),
    }
}

pub(super) async fn restore_mirror(
    inner: &Arc<Inner>,
    record: &Record,
    archive: Option<&Archive>,
    cancel: &Arc<AtomicBool>,
) -> Result<(), ManagerError> {
    let is_lost = record.repository.indexed_at.is_some()
        && !inner.config.mirror_path(record.repository.id).exists();
    if inner.cluster.is_none()
        && !is_lost
        && archive.is_none()
        && inner.history_archive(record.repository.id).is_none()
    {
        return Ok(());
    }
    let Ok(cold) = inner.archives() else { return Ok(()) };
    let inner = inner.clone();
    let cancel = cancel.clone();
    let repository = record.repository.clone();
    blocking::run("restore-mirror", move || {
        aeterna_index::yield_to_searches(inner.config.background_nice);
        let id = repository.id;
        let stop = || cancel.load(Ordering::Acquire);
        let mirrors = MirrorBackup { inner: &inner, cold: &cold, id, stop: &stop };
        mirrors.restore(&repository)
    })
    .await
}

/// Returns whether the mirror has lost a carrier of pinned commits, because the repository's branches now exclude it.
pub(super) async fn drop_excluded_pins(
    inner: &Arc<Inner>,
    repository: &Repository,
    cancel: &Arc<AtomicBool>,
) -> Result<bool, ManagerError> {
    if !repository.branches.iter().any(|glob| glob.starts_with('!')) {
        return Ok(false);
    }
    let inner = inner.clone();
    let repository = repository.clone();
    let cancel = cancel.clone();
    blocking::run("drop-pins", move || {
        let Some(mirror) = Mirror::open(&inner.config.mirror_path(repository.id))? else {
            return Ok(false);
        };
        let stop = || cancel.load(Ordering::Acquire);
        let context = inner.remotes.context(repository.url, &stop);
        Ok(git::drop_excluded_pins(&mirror, &repository.branches, &context)?)
    })
    .await
}

pub(super) async fn fetch(
    inner: &Arc<Inner>,
    record: &Record,
    kind: JobKind,
    checked: Checked<git::GitError>,
    cancel: &Arc<AtomicBool>,
) -> Result<Fetched, ManagerError> {
    let id = record.repository.id;
    let url = record.repository.url.clone();
    let inner = inner.clone();
    let cancel = cancel.clone();
    let is_damaged = mirrors::is_damaged(&inner.config.mirror_path(id));
    if let Some(code) = code_of_pull_requests(&url) {
        let repository = record.repository.clone();
        return blocking::run("pull-requests", move || {
            aeterna_index::yield_to_searches(inner.config.background_nice);
            let inner = &*inner;
            let repository = &repository;
            let stop = &|| cancel.load(Ordering::Acquire);
            pull_requests::Fetch { inner, repository, code, kind, is_damaged, stop }.run()
        })
        .await;
    }
    if let StoredUrl::Documents { address } = StoredUrl::read(&url) {
        let address = address.to_owned();
        let record = record.clone();
        let reading = Arc::clone(&inner);
        let (fetched, is_all) = blocking::run("read-documents", move || {
            aeterna_index::yield_to_searches(reading.config.background_nice);
            if is_damaged {
                git::remove_folder(&reading.config.mirror_path(id))?;
            }
            documents::fetch(&reading, &record, &address, &cancel)
        })
        .await?;
        if !is_all {
            inner.request(id, JobKind::Sync).await?;
        }
        return Ok(fetched);
    }
    if Kind::of(&record.repository).is_read_from_disk() {
        return blocking::run("read-folders", move || {
            aeterna_index::yield_to_searches(inner.config.background_nice);
            let stop = || cancel.load(Ordering::Acquire);
            let report = |progress| inner.report(id, progress);
            let root = StoredUrl::read(&url).folder().unwrap_or(&url).to_owned();
            let context = FetchContext { report: &report, ..inner.remotes.context(root, &stop) };
            inner.folders.fetch(id, &url, is_damaged || kind == JobKind::Reindex, &context)
        })
        .await;
    }
    // The first attempt of a reindex reuses an intact mirror; retries fetch everything again.
    let from_scratch = is_damaged || kind == JobKind::Reindex && record.repository.attempts > 0;
    fetch_git(inner, record, from_scratch, checked, cancel).await
}

async fn fetch_git(
    inner: Arc<Inner>,
    record: &Record,
    from_scratch: bool,
    checked: Checked<git::GitError>,
    cancel: Arc<AtomicBool>,
) -> Result<Fetched, ManagerError> {
    let repository = record.repository.clone();
    let id = repository.id;
    let globs = repository.branches.clone();
    let pinned = object_ids(&inner.catalog.pinned_commits(record.info().whole()).await?);
    let fetch = move || {
        aeterna_index::yield_to_searches(inner.config.background_nice);
        // Parsing may block, because it checks local paths on disk.
        let url = RemoteUrl::parse_stored(&repository.url, &inner.config.git)?;
        let home = inner.config.mirror_path(id);
        let temporary = inner.config.base_path.join(format!("tmp-{id}"));
        let stop = || cancel.load(Ordering::Acquire);
        let report = |progress| inner.report(id, progress);
        let reached = OnceLock::<String>::new();
        let context = FetchContext {
            report: &report,
            reached: Some(&reached),
            ..inner.remotes.context(url.to_string(), &stop)
        };
        let place = MirrorPaths { home: &home, temporary: &temporary };
        let caller = inner.remotes.caller(&repository.tenant, &url);
        let login = caller.login()?;
        let remote = inner.remotes.access.remote(&url, login.as_ref());
        let own = &inner.remotes.access.own_files;
        let receive = || match checked {
            Checked::Failed(error) => Err(error),
            Checked::Recorded | Checked::Redirected | Checked::RedirectEnded => {
                let wanted = git::WantedRefs { globs: &globs, pinned: &pinned };
                git::fetch(own, &remote, place, wanted, from_scratch, &context)
            }
        };
        let stamp = inner.stamp_of(&url);
        let observed = || inner.remotes.access.observer.of("fetch", receive);
        let fetched = caller.within_limit(login.as_ref(), observed);
        match fetched {
            Ok(_) => inner.note_unchanged(id, stamp, &globs),
            Err(_) => git::remove_folder(&temporary)?,
        }
        inner.note_fetch(&repository, &remote, &context, fetched.as_ref().err())?;
        if let (RemoteUrl::Local(path), Ok(_)) = (&url, &fetched) {
            inner.block_on(inner.catalog.set_origin(id, git::cloned_from(path).as_ref()))?;
        }
        if let Some(reached) = reached.get()
            && !repository.is_further_part()
        {
            inner.block_on(redirects::record(&inner, id, &repository.tenant, &url, reached))?;
        }
        let fetched = fetched?;
        // Otherwise each sync would look for these commits in all branches and tags.
        let kept = fetched.refs.pinned_commits();
        let dropped =
            Vec::from_iter(pinned.iter().filter(|id| !kept.contains(id)).map(ObjectId::to_string));
        if !dropped.is_empty() && !repository.is_further_part() {
            let catalog = inner.ownership.catalog_of(id)?;
            inner.block_on(catalog.set_commits_pinned(id, &dropped, false))?;
        }
        Ok(fetched)
    };
    let record_failure = |error: &ManagerError| spans::failed(&tracing::Span::current(), error);
    blocking::run("fetch", move || fetch().inspect_err(record_failure)).await
}
