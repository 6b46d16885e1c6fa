//! Makes this node agree with a record of the catalog, in [`Turn::apply`]. That needs no remote and no worker.
//!
//! A record is read and applied during one turn at its shard, so an older record never overwrites a newer one.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use aeterna_index::search::{NotInIndex, UnindexedRepository};
use aeterna_index::{RepositoryId, RepositoryInfo, Shard, ShardSet};
use parking_lot::Mutex;
use tokio::sync::{MutexGuard, Notify};

use super::tables::{Attributes, Entry, Visibility};
use crate::catalog::{Record, millis};
use crate::manager::model::types::revisions_of;
use crate::repository::{Repository, State};
use crate::shards::Shards;
use crate::{ManagerError, blocking};

/// Why a record is applied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    Change,
    /// The index may be in any state, and no job runs.
    Takeover,
    /// A job is about to index the repository, with the attributes of this record.
    Indexing,
    /// A job has changed the index, and is about to record that.
    Indexed,
    /// Like [`Self::Indexed`], from a mirror that lacks commits which were indexed before.
    IndexedOlder,
    JobEnded,
}

/// What only a repository's last job knows of the index.
#[derive(Clone, Default, PartialEq)]
struct JobState {
    writes: Option<Attributes>,
    has_indexed: bool,
    has_lost_commits: bool,
}

pub(crate) struct Reconciler {
    index: Arc<ShardSet>,
    cluster: Option<Arc<Shards>>,
    visibility: Arc<Visibility>,
    /// Indexed by shard.
    turns: Vec<tokio::sync::Mutex<()>>,
    jobs: Mutex<HashMap<RepositoryId, JobState>>,
    /// The earliest `indexed_at` that a record can have after this node's takeover or last job, in milliseconds.
    recorded: Mutex<HashMap<RepositoryId, i64>>,
    /// Owned repositories whose record could not be read, or whose attributes could not be written.
    unfinished: Mutex<HashSet<RepositoryId>>,
    pub(crate) has_unfinished: Notify,
}

/// The right to read and apply the records of some shards.
pub(crate) struct Turn<'a> {
    reconciler: &'a Reconciler,
    _guards: Vec<MutexGuard<'a, ()>>,
}

impl Reconciler {
    pub(crate) fn new(
        index: Arc<ShardSet>,
        cluster: Option<Arc<Shards>>,
        visibility: Arc<Visibility>,
    ) -> Self {
        let turns = (0..index.count()).map(|_| tokio::sync::Mutex::new(())).collect();
        let (jobs, recorded, unfinished, has_unfinished) = Default::default();
        Self { index, cluster, visibility, turns, jobs, recorded, unfinished, has_unfinished }
    }

    /// Waits for the turn at one shard, or at all.
    pub(crate) async fn turn(&self, shard: Option<u32>) -> Turn<'_> {
        let numbers = shard.map_or(0..self.turns.len(), |one| one as usize..one as usize + 1);
        let mut guards = Vec::new();
        for turn in self.turns.get(numbers).unwrap_or_default() {
            guards.push(turn.lock().await);
        }
        Turn { reconciler: self, _guards: guards }
    }

    pub(crate) fn retry_later(&self, id: RepositoryId) {
        self.unfinished.lock().insert(id);
        self.has_unfinished.notify_one();
    }

    pub(crate) fn unfinished(&self) -> Vec<RepositoryId> {
        self.unfinished.lock().iter().copied().collect()
    }

    /// Notes that the catalog has recorded the commits of the index, at `at` or later.
    pub(crate) fn note_recorded(&self, id: RepositoryId, at: i64) {
        self.recorded.lock().insert(id, at);
    }

    /// Returns whether a record lacks a result that this node has seen in the catalog, as after a failover.
    pub(crate) fn lacks_last_job(&self, repository: &Repository) -> bool {
        repository.indexed_at.map(millis) < self.recorded.lock().get(&repository.id).copied()
    }

    /// Shows what the index of a copy has, for lack of a catalog.
    pub(crate) fn trust_index(&self, shard: &Shard) {
        for info in shard.repositories() {
            self.visibility.show(&info.tenant, info.id, None);
        }
    }

    /// Hides a repository that was removed or deleted, or whose shard is closed. Returns whether it was visible.
    fn hide(&self, id: RepositoryId) -> bool {
        self.jobs.lock().remove(&id);
        self.recorded.lock().remove(&id);
        self.unfinished.lock().remove(&id);
        self.visibility.hide(id)
    }

    pub(crate) fn forget_shard(&self, shard: u32) {
        self.visibility.ids(Some(shard)).into_iter().for_each(|id| _ = self.hide(id));
    }

    fn job_state(&self, id: RepositoryId, record: Option<&Record>, occasion: Occasion) -> JobState {
        let mut jobs = self.jobs.lock();
        let before = jobs.remove(&id).unwrap_or_default();
        let now = match occasion {
            Occasion::Change => before,
            Occasion::Takeover => JobState::default(),
            Occasion::Indexing => {
                JobState { writes: record.map(|one| (one.info(), one.texts())), ..before }
            }
            Occasion::Indexed | Occasion::IndexedOlder => JobState {
                writes: None,
                has_indexed: true,
                has_lost_commits: occasion == Occasion::IndexedOlder,
            },
            // The loss is reported until the end of the next job, which may find the remote again.
            Occasion::JobEnded => JobState {
                has_lost_commits: before.has_lost_commits && before.has_indexed,
                ..JobState::default()
            },
        };
        if now != JobState::default() {
            jobs.insert(id, now.clone());
        }
        now
    }

    /// `is_served` says that this node's jobs have written the index since its takeover, so it cannot fall behind.
    fn entry(&self, shard: &Shard, record: &Record, job: &JobState, is_served: bool) -> Entry {
        let repository = &record.repository;
        let id = record.repository.id;
        let attributes = (record.info(), record.texts());
        let why = match repository.state {
            State::Approved | State::Cloning | State::Indexing | State::Ready => {
                Some(NotInIndex::Waiting)
            }
            State::Error => Some(NotInIndex::Failed),
            State::Archived => Some(NotInIndex::Archived),
            State::Requested | State::Pending | State::Rejected => None,
        };
        let was_indexed = repository.indexed_at.is_some() && repository.state != State::Archived;
        // In a cluster, a repository that the index has lost is outdated instead. Searches notice missing parts themselves.
        let is_held =
            job.has_indexed || was_indexed && (self.cluster.is_some() || shard.is_indexed(id));
        let unindexed = why
            .filter(|why| {
                (!is_held || *why == NotInIndex::Archived) && !repository.is_further_part()
            })
            .map(|why| UnindexedRepository { info: record.info(), texts: record.texts(), why });

        let may_be_behind =
            self.cluster.is_some() && (!is_served || self.visibility.is_outdated(id));
        let is_outdated = may_be_behind
            && was_indexed
            && why.is_some()
            && (job.has_lost_commits || !job.has_indexed && is_behind(shard, repository));

        let differs = match shard.snapshot().description(id) {
            Some((info, texts)) => (info, texts) != (&attributes.0, &attributes.1),
            None => was_indexed,
        };
        let will_differ = job.writes.as_ref().is_some_and(|written| *written != attributes);
        Entry {
            unindexed,
            outdated: is_outdated.then(|| repository.name.clone()),
            recorded: (differs || will_differ).then_some(attributes),
        }
    }
}

impl Turn<'_> {
    /// Shows or hides a repository, decides whether it is unindexed or outdated, and gives it the record's attributes.
    /// Returns whether it has just become hidden.
    ///
    /// Permissions follow the record at once. If an owner cannot write the attributes to its index, it tries again later.
    pub(crate) async fn apply(
        &self,
        record: &Record,
        occasion: Occasion,
    ) -> Result<bool, ManagerError> {
        let reconciler = self.reconciler;
        let Repository { id, tenant, .. } = &record.repository;
        if record.removed {
            return Ok(self.hide(*id));
        }
        reconciler.unfinished.lock().remove(id);
        let shard = reconciler.index.shard_of(*id)?;
        let held = reconciler.cluster.as_ref().map(|cluster| cluster.held(shard.number()));
        let (is_serving, is_owner) = match held {
            None => (true, true),
            Some(held) => {
                held.map_or((false, false), |held| (held.is_serving(), !held.is_replica()))
            }
        };
        let is_takeover = occasion == Occasion::Takeover;
        let job = reconciler.job_state(*id, Some(record), occasion);
        // A repository that was hidden has left the index.
        let is_served = is_serving && !is_takeover && reconciler.visibility.is_visible(tenant, *id);
        let show = || {
            let entry = reconciler.entry(&shard, record, &job, is_served);
            reconciler.visibility.show(tenant, *id, Some(entry));
        };
        show();
        if !is_owner {
            return Ok(false);
        }
        let Some((info, texts)) = attributes_to_write(&shard, record) else { return Ok(false) };
        reconciler.retry_later(*id);
        if is_serving || is_takeover {
            let writer = Arc::clone(&shard);
            match blocking::run("describe", move || Ok(writer.describe(info, Some(texts))?)).await {
                Ok(()) => _ = reconciler.unfinished.lock().remove(id),
                Err(error) => {
                    tracing::warn!(repository = %id, %error, "cannot write attributes to the index; will retry")
                }
            }
            show();
        }
        Ok(false)
    }

    /// Like [`Self::apply`], for a repository that is removed or has no record.
    pub(crate) fn hide(&self, id: RepositoryId) -> bool {
        self.reconciler.hide(id)
    }

    /// Like [`Self::apply`], for a record that could not be read.
    pub(crate) fn postpone(&self, id: RepositoryId, occasion: Occasion) {
        self.reconciler.job_state(id, None, occasion);
        self.reconciler.retry_later(id);
    }
}

/// Returns the attributes that the index should have, if it has others.
fn attributes_to_write(shard: &Shard, record: &Record) -> Option<Attributes> {
    let snapshot = shard.snapshot();
    let (held, held_texts) = snapshot.description(record.repository.id)?;
    let mut info = RepositoryInfo { part: held.part, ..record.info() };
    let texts = record.texts();
    // A job records these before it indexes the commits that they describe.
    if record.repository.state != State::Ready {
        (info.default_branch, info.license) = (held.default_branch.clone(), held.license.clone());
    }
    ((&info, &texts) != (held, held_texts)).then_some((info, texts))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Difference {
    Missing,
    Other,
}

pub(crate) fn difference(shard: &Shard, repository: &Repository) -> Option<Difference> {
    let recorded = revisions_of(&repository.revisions);
    match shard.revisions(repository.id) {
        None => repository.indexed_at.is_some().then_some(Difference::Missing),
        Some(indexed) => (indexed != recorded || shard.part(repository.id) != repository.part)
            .then_some(Difference::Other),
    }
}

/// Returns whether the index lacks what the catalog records as indexed, or has other attributes.
///
/// An index that differs may also be ahead, because a job changes and uploads it before it records the result. That
/// job has not ended then, and the index was changed after the catalog's last record.
fn is_behind(shard: &Shard, repository: &Repository) -> bool {
    // A job records the default branch and the licence before it indexes, so these are left out.
    if let Some((info, texts)) = shard.snapshot().description(repository.id) {
        let Repository { name, public, fork, archived, topics, description, .. } = repository;
        if (&info.name, &info.public, &info.fork, &info.archived) != (name, public, fork, archived)
            || (&texts.topics, &texts.description) != (topics, description)
        {
            return true;
        }
    }
    match difference(shard, repository) {
        None => false,
        Some(Difference::Missing) => true,
        Some(Difference::Other) => {
            let indexed = shard.indexed_at(repository.id).and_then(|at| i64::try_from(at).ok());
            repository.state == State::Ready || indexed <= repository.indexed_at.map(millis)
        }
    }
}
