//! The steps of a job that fetches and indexes a repository. The fetch may fail or hang; the mirror is then indexed as it is.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aeterna_index::{Applied, RepositoryId};
use aeterna_repo_model::kind::Kind;
use tokio::sync::Notify;

use super::fetching::{drop_excluded_pins, fetch, restore_mirror, shrink_mirror, verify_mirror};
use super::indexing::{self, Indexer};
use super::parts::IndexTarget;
use super::step::{self, After, Facts, Indexed, Step};
use super::{batches, follow_up, history_archive};
use crate::catalog::{
    Archive, ArchivePhase, FetchedFacts, IndexedFacts, Job, JobKind, REQUEST_WITHOUT_FETCH, Record,
    host_in,
};
use crate::excluded::{has_other_exclusions, owner_of_exclusions};
use crate::git::{Fetched, Mirror};
use crate::manager::background::moves::resolve_before_fetch;
use crate::manager::mirrors::{self, ancestors, discard_archive};
use crate::manager::model::types::revisions_of;
use crate::manager::sources::pull_requests;
use crate::manager::sources::url_checks::{Checked, forget_redirect};
use crate::manager::state::attempts::{Attempt, Work};
use crate::manager::state::batch_queues::FirstUpdate;
use crate::manager::state::inner::Inner;
use crate::manager::state::mirror_queue::Needs;
use crate::manager::state::permission_gate::Arrival;
use crate::manager::visibility::reconciler::Occasion;
use crate::repository::{EventKind, State};
use crate::{ManagerError, blocking};

/// New exclusions wait for a fetch no longer than this. After a quick one, the repository is indexed only once.
const RULES_INTERVAL: Duration = Duration::from_secs(3);

pub(super) struct SyncJob<'a> {
    pub(super) inner: &'a Arc<Inner>,
    pub(super) job: &'a Job,
    pub(super) cancel: &'a Arc<AtomicBool>,
    pub(super) facts: Facts,
    /// As of the start of the job.
    pub(super) record: Record,
    pub(super) wanted: IndexTarget,
}

impl SyncJob<'_> {
    pub(super) async fn run(
        &self,
        attempt: &Attempt<'_>,
        mut archive: Option<Archive>,
    ) -> Result<(), ManagerError> {
        let Self { inner, job, cancel, facts, ref record, .. } = *self;
        let id = job.repository;
        if pull_requests::waits_for_code(inner, job, &record.repository).await? {
            return Ok(());
        }
        inner.set_state(id, State::Cloning, "fetching started").await?;
        let lock = inner.lock_mirror(id, cancel).await?;
        if job.kind == JobKind::Reindex && !facts.kind.is_read_from_disk() {
            verify_mirror(inner, id, cancel).await?;
        }
        let restoring = restore_mirror(inner, record, archive.as_ref(), cancel);
        let unrestored = match attempt.download(restoring).await {
            Err(ManagerError::Cold(error))
                if archive.as_ref().is_none_or(Archive::keeps_text) && !error.is_disk_full() =>
            {
                tracing::warn!(repository = %id, %error, "cannot download a mirror; fetching from the remote");
                record.repository.indexed_at.map(|_| ManagerError::Cold(error))
            }
            restored => restored.map(|()| None)?,
        };
        history_archive::finish_restore(inner, &record.repository, &mut archive, false).await?;
        if let Some(missing) = self.missing().await?
            && step::next(facts, After::Restore(missing)) == Step::IndexStored
        {
            self.index_stored(
                missing,
                "it is fetched next; its stored contents are indexed meanwhile",
            )
            .await?;
            inner.set_state(id, State::Cloning, "fetching started").await?;
        }
        let is_lost =
            record.repository.indexed_at.is_some() && !inner.config.mirror_path(id).exists();
        if let Err(error) = self.drop_pins().await {
            // The fetch replaces a damaged mirror.
            tracing::warn!(repository = %id, %error, "cannot drop the pinned commits of excluded branches");
        }
        let mut has_redirect_ended = false;
        let fetching = async {
            let Some(checked) = resolve_before_fetch(inner, &record.repository, cancel).await?
            else {
                return Ok(None);
            };
            has_redirect_ended = matches!(checked, Checked::RedirectEnded);
            // The check may have narrowed the readers, and reads find a commit as soon as the mirror has it.
            self.wait_for_permissions().await?;
            fetch(inner, record, job.kind, checked, cancel).await.map(Some)
        };
        let fetched = match self.apply_rules_during(attempt.download(fetching)).await {
            Ok(Some(fetched)) => Arc::new(fetched),
            Ok(None) => return Ok(()),
            // Cold storage may still have the mirror of a remote that is gone for good, so the job is retried.
            Err(error) => return self.go_on_without_fetch(error, unrestored).await,
        };
        if is_lost && inner.cluster.is_some() {
            inner.mirrors_restored.lock().cloned_again += 1;
        }
        history_archive::finish_restore(inner, &record.repository, &mut archive, true).await?;
        let upload = begin_upload(inner, id)?;
        crate::failpoint!("job-fetched");
        record_fetch(inner, id, &fetched).await?;
        self.index(job, &fetched, upload, Occasion::Indexed).await?;
        if has_redirect_ended {
            forget_redirect(inner, &record.repository).await?;
        }
        shrink_mirror(inner, record, fetched, cancel).await;
        drop(lock);
        // The mirror of a local repository has the files of its source.
        let compact = facts.kind.receives_pushes() && host_in(&record.repository.url).is_some();
        if inner.cluster.is_some() {
            // The pass marks the mirror as current. A repair uploads it, and then discards the archive.
            let needs = if archive.is_some() { Needs::REPAIR } else { Needs::default() };
            inner.mirrors.request(id, Needs { compact, ..needs });
        } else {
            inner.mirrors.synced(id, compact);
            if archive.is_some() {
                discard_archive(inner, id).await;
            }
        }
        Ok(())
    }

    async fn wait_for_permissions(&self) -> Result<(), ManagerError> {
        let is_first = self.record.repository.indexed_at.is_none();
        let arrival = if is_first { Arrival::First } else { Arrival::Update };
        self.inner.wait_for_permissions(arrival).await
    }

    async fn drop_pins(&self) -> Result<(), ManagerError> {
        let inner = self.inner;
        let repository = &self.record.repository;
        // An older mirror must not replace the one in cold storage.
        if drop_excluded_pins(inner, repository, self.cancel).await?
            && history_archive::has_mirror(inner, repository).await?
        {
            begin_upload(inner, repository.id)?;
        }
        Ok(())
    }

    /// Waits for a fetch, and meanwhile applies new exclusions to the stored contents. A read from a silent remote cannot
    /// be interrupted, and the mirror stays readable.
    async fn apply_rules_during<T>(&self, fetching: impl Future<Output = T>) -> T {
        let ended = Notify::new();
        let fetching = async {
            let fetched = fetching.await;
            ended.notify_one();
            fetched
        };
        let applying = async {
            let mut seen = None;
            while self.facts.kind.receives_pushes()
                && tokio::time::timeout(RULES_INTERVAL, ended.notified()).await.is_err()
            {
                if let Err(error) = self.apply_new_rules(&mut seen).await {
                    let repository = self.job.repository;
                    tracing::warn!(%repository, %error, "cannot apply exclusions during a fetch");
                }
            }
        };
        tokio::join!(fetching, applying).0
    }

    /// `seen` is the last request that was examined. Each change of the rules makes a new one.
    async fn apply_new_rules(&self, seen: &mut Option<i64>) -> Result<(), ManagerError> {
        let inner = self.inner;
        let id = self.job.repository;
        let request = inner.catalog.job(id).await?.map(|job| job.request);
        if std::mem::replace(seen, request) == request || self.missing().await?.is_some() {
            return Ok(());
        }
        let Some(record) = inner.catalog.record(id).await? else { return Ok(()) };
        // After a switch to branches that the mirror lacks, the former ones stay until the fetch ends.
        if self.has_other_rules(&record, 1).await? {
            let message = "its fetch takes long; what was fetched before is indexed meanwhile";
            self.index_stored(Indexed::OtherRules, message).await?;
            inner.set_state(id, State::Cloning, "fetching continues").await?;
        }
        Ok(())
    }

    async fn go_on_without_fetch(
        &self,
        error: ManagerError,
        unrestored: Option<ManagerError>,
    ) -> Result<(), ManagerError> {
        let indexed = match self.missing().await? {
            Some(missing) => missing,
            None if self.has_other_rules(&self.record, 0).await? => Indexed::OtherRules,
            None => Indexed::AsWanted,
        };
        let after = match error {
            ManagerError::NotFound { .. } => After::MissingSource(indexed),
            _ => After::FailedFetch(indexed),
        };
        let step = step::next(self.facts, after);
        if step == Step::Abandon {
            return self.inner.remove_family(self.job.repository).await;
        } else if step == Step::IndexStored {
            let message =
                "its remote cannot be fetched; what was fetched before is indexed meanwhile";
            self.index_stored(indexed, message).await?;
        }
        match unrestored {
            Some(unrestored) if error.is_permanent() => Err(unrestored),
            _ => Err(error),
        }
    }

    /// Returns `None` if the index has the repository.
    async fn missing(&self) -> Result<Option<Indexed>, ManagerError> {
        let inner = self.inner;
        let repository = &self.record.repository;
        // A restore may have overtaken the job that clears the index.
        let is_restoring = self.facts.phase == Some(ArchivePhase::Restoring)
            && inner.visibility.is_unindexed(repository.id);
        if inner.index.shard_of(repository.id)?.revisions(repository.id).is_some() && !is_restoring
        {
            return Ok(None);
        }
        let has_mirror = inner.cluster.is_some()
            && repository.indexed_at.is_some()
            && history_archive::has_mirror(inner, repository).await?;
        Ok(Some(if has_mirror { Indexed::OnlyMirror } else { Indexed::Nothing }))
    }

    /// Returns whether the index has other exclusions than the catalog, or a revision that is no longer wanted while
    /// the mirror has at least `min_wanted` that are.
    async fn has_other_rules(
        &self,
        record: &Record,
        min_wanted: usize,
    ) -> Result<bool, ManagerError> {
        let id = self.job.repository;
        let catalog = &self.inner.catalog;
        let patterns = catalog.effective_exclusions(owner_of_exclusions(record)).await?;
        let shard = self.inner.index.shard_of(id)?;
        if has_other_exclusions(&shard, id, &patterns) {
            return Ok(true);
        }
        let selected = match self.facts.kind {
            Kind::FurtherPart => self.wanted.selected(),
            // The error of the fetch says more than that of a damaged mirror.
            Kind::Git => self
                .stored()
                .await
                .ok()
                .flatten()
                .map(|stored| stored.refs.select(&record.repository.branches)),
            Kind::Issues
            | Kind::Accounts
            | Kind::PullRequests
            | Kind::Folder
            | Kind::WorkingFolders => None,
        };
        let Some(selected) = selected.filter(|all| all.len() >= min_wanted) else {
            return Ok(false);
        };
        let wanted: HashSet<String> = selected.into_iter().map(|revision| revision.name).collect();
        let has_others =
            shard.revisions(id).unwrap_or_default().keys().any(|name| !wanted.contains(name));
        // An older mirror may lack a branch that is still wanted.
        Ok(has_others && history_archive::has_mirror(self.inner, &record.repository).await?)
    }

    async fn stored(&self) -> Result<Option<Fetched>, ManagerError> {
        let home = self.inner.config.mirror_path(self.job.repository);
        blocking::run("open-mirror", move || {
            Ok(Mirror::open(&home)?.map(Fetched::of_mirror).transpose()?)
        })
        .await
    }

    async fn index_stored(&self, indexed: Indexed, message: &str) -> Result<(), ManagerError> {
        let inner = self.inner;
        let repository = &self.record.repository;
        if self.cancel.load(Ordering::Acquire) {
            return Ok(());
        }
        let Some(stored) = self.stored().await? else { return Ok(()) };
        // A mirror of documents exists before the first one is read. Indexing it would make searches look complete.
        let is_empty = stored.refs.refs.is_empty() && stored.refs.head.is_none();
        if is_empty && repository.indexed_at.is_none() {
            return Ok(());
        }
        inner.ownership.event(repository.id, EventKind::Recovered, message).await;
        let kind = if indexed == Indexed::OtherRules { JobKind::Sync } else { JobKind::Reindex };
        let job = Job { kind, request: REQUEST_WITHOUT_FETCH, ..self.job.clone() };
        let result = if history_archive::has_mirror(inner, repository).await? {
            Occasion::Indexed
        } else {
            Occasion::IndexedOlder
        };
        self.index(&job, &Arc::new(stored), None, result).await
    }

    async fn index(
        &self,
        job: &Job,
        fetched: &Arc<Fetched>,
        upload: Option<Instant>,
        result: Occasion,
    ) -> Result<(), ManagerError> {
        let Self { inner, cancel, ref wanted, .. } = *self;
        let id = job.repository;
        self.wait_for_permissions().await?;
        inner.set_state(id, State::Indexing, "indexing started").await?;
        let Some(record) = inner.reconcile(id, Occasion::Indexing).await? else { return Ok(()) };
        let started = Instant::now();
        let outcome = self.apply(&record, fetched, job.kind).await?;
        let shard = inner.index.shard_of(id)?;
        let revisions = shard.revisions(id).unwrap_or_default();
        let document_count = shard.documents(id);
        drop(shard);
        inner.config.indexed.observe(started.elapsed());
        inner.reconcile(id, result).await?;
        crate::failpoint!("job-indexed");
        follow_up::begin(inner, id, &outcome.applied).await?;
        record_notices(inner, id, &outcome.notices).await?;
        inner
            .ownership
            .event(id, EventKind::Indexed, &summary(revisions.len(), outcome.applied))
            .await;
        wanted.check(&revisions)?;
        if let Some(of) = wanted.grows_to(outcome.part) {
            let message = format!("too large for one shard; indexing in {of} parts");
            inner.ownership.event(id, EventKind::Notice, &message).await;
        }
        if let Err(error) = ancestors::record(inner, &record.repository, &revisions, fetched).await
        {
            tracing::warn!(repository = %id, %error, "cannot record the ancestors of a push");
        }
        mirrors::wait_until_stored(inner, id, upload, cancel).await?;
        let parts = inner.parts_of(&record, outcome.part, job.kind, &revisions);
        if record.repository.indexed_at.is_some()
            && revisions != revisions_of(&record.repository.revisions)
        {
            inner.usage.touch(&record.repository.tenant, record.info().whole());
        }
        pull_requests::follow_code(inner, &record.repository).await?;
        let facts = IndexedFacts { revisions, document_count };
        let mut unindexed = Default::default();
        if self.facts.kind.holds_pull_requests() {
            let fetched = Arc::clone(fetched);
            let read =
                move || pull_requests::Stored::read(&fetched.mirror).map_err(ManagerError::from);
            unindexed = crate::blocking::run("pull requests", read).await?.unindexed();
        }
        let catalog = inner.ownership.catalog_of(id)?;
        // Issues are indexed even if their wiki cannot be read, which is their only notice.
        let lacks_wiki = self.facts.kind == Kind::Issues && !fetched.notices.is_empty();
        if job.request != REQUEST_WITHOUT_FETCH && !lacks_wiki {
            inner.failures.note(&inner.catalog, id, false).await?;
        }
        let sent_at = crate::catalog::now();
        catalog.set_indexed(id, &facts, &unindexed, parts.as_ref(), job.request).await?;
        inner.reconciler.note_recorded(id, sent_at);
        if lacks_wiki {
            inner.catalog.keep_failure(id).await?;
            inner.failures.note(&inner.catalog, id, true).await?;
        }
        inner.pushed.notify_one();
        inner.schedule_history_gaps(id);
        Ok(())
    }

    /// Brings the index up to date: in a batch if the repository is new and small and many jobs wait, or else alone.
    async fn apply(
        &self,
        record: &Record,
        fetched: &Arc<Fetched>,
        kind: JobKind,
    ) -> Result<indexing::Outcome, ManagerError> {
        let Self { inner, cancel, .. } = *self;
        let may_defer = inner.backlog.bulk.is_running()
            && !inner.running.attempts.is_suspect(record.repository.id, Work::Job)
            && self.facts.kind.may_be_batched()
            && record.repository.size_bytes <= batches::MAX_MIRROR_BYTES;
        let mut outcome = self.run_indexer(record, fetched, kind, may_defer).await?;
        let Some(update) = outcome.deferred.take() else { return Ok(outcome) };
        let first = FirstUpdate {
            update,
            texts: record.texts(),
            fetched: Arc::clone(fetched),
            cancel: Arc::clone(cancel),
        };
        if let Some(applied) = batches::apply(inner, first).await {
            return Ok(indexing::Outcome { applied, ..outcome });
        }
        crate::failpoint!("job-left-batch");
        self.run_indexer(record, fetched, kind, false).await
    }

    async fn run_indexer(
        &self,
        record: &Record,
        fetched: &Arc<Fetched>,
        kind: JobKind,
        may_defer: bool,
    ) -> Result<indexing::Outcome, ManagerError> {
        let inner = self.inner.clone();
        let cancel = self.cancel.clone();
        let wanted = self.wanted.clone();
        let record = record.clone();
        let fetched = fetched.clone();
        let patterns = inner.catalog.effective_exclusions(owner_of_exclusions(&record)).await?;
        blocking::run("index", move || {
            aeterna_index::yield_to_searches(inner.config.background_nice);
            let indexing = Indexer {
                inner: &inner,
                record: &record,
                wanted: &wanted,
                fetched: &fetched,
                patterns: &patterns,
                whole: kind == JobKind::Reindex,
                may_defer,
                cancel: &cancel,
            };
            let outcome = indexing.run()?;
            if kind == JobKind::Reindex {
                let id = record.repository.id;
                inner.index.shard_of(id)?.retry_symbols(id)?;
            }
            Ok(outcome)
        })
        .await
    }
}

/// In a cluster, requests the upload of a mirror that was just fetched, which then runs beside the indexing. Returns the
/// time of the request.
fn begin_upload(inner: &Inner, id: RepositoryId) -> Result<Option<Instant>, ManagerError> {
    let Some(fence) = inner.ownership.catalog_of(id)?.fence() else { return Ok(None) };
    mirrors::set_fetched(&inner.config.mirror_path(id), fence.epoch)?;
    Ok(Some(inner.mirrors.request_now(id)))
}

async fn record_fetch(
    inner: &Inner,
    id: RepositoryId,
    fetched: &Arc<Fetched>,
) -> Result<(), ManagerError> {
    record_notices(inner, id, &fetched.notices).await?;
    let shared = fetched.clone();
    let facts = blocking::run("inspect", move || {
        Ok(FetchedFacts {
            default_branch: shared.refs.default_branch(),
            size_bytes: shared.mirror.size(),
            license: indexing::license(&shared)?,
        })
    })
    .await?;
    inner.mirrors.note(id, |notes| notes.bytes = facts.size_bytes);
    let message = format!("fetched; the mirror has {} bytes", facts.size_bytes);
    let catalog = inner.ownership.catalog_with_event(id, EventKind::Fetched, &message)?;
    Ok(catalog.set_fetched(id, &facts).await?)
}

/// Records each distinct notice only once, as most notices recur with every sync.
async fn record_notices(
    inner: &Inner,
    id: RepositoryId,
    all: &[String],
) -> Result<(), ManagerError> {
    if all.is_empty() {
        return Ok(());
    }
    let known = inner.catalog.events(id, inner.config.max_events).await?;
    for notice in all.iter().filter(|text| known.iter().all(|event| &event.message != *text)) {
        inner.ownership.event(id, EventKind::Notice, notice).await;
    }
    Ok(())
}

fn summary(revisions: usize, applied: Applied) -> String {
    let Applied { documents_added, documents_removed, contents, bytes, omitted } = applied;
    format!(
        "{revisions} revisions indexed: {documents_added} documents added, {documents_removed} removed; \
         {contents} contents with {bytes} bytes read, {omitted} left out"
    )
}
