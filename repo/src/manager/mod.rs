//! Manages the repositories of a node: jobs fetch them into mirrors, index them, and record the result in the catalog.
//!
//! A job is stored in the catalog until it is done, so it resumes after a restart. Long work runs on separate threads,
//! see `blocking`.

mod background;
mod folders;
mod jobs;
mod mirrors;
mod model;
mod reading;
mod reconcile;
mod requests;
mod sources;
mod state;
mod visibility;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::Actor;
use aeterna_access::credential::IdentityStore;
use aeterna_index::search::{UnindexedRepository, Visible};
use aeterna_index::{RepositoryId, ShardSet};
use aeterna_macros::boxed;
use parking_lot::Mutex;

use self::background::{
    commit_index, history, maintenance, moves, polling, progress, sweep, upkeep, usage, watermark,
};
use self::jobs::scheduler;
use self::reading::past;
use self::reconcile::{changes, comparison, content_check, rewind, takeover};
use self::sources::publicity;
use self::state::inner::Inner;
use self::state::query_cache::QueryCache;
use self::state::supervisor::Supervisor;
use crate::catalog::{Catalog, CatalogError};
use crate::config::ManagerConfig;
use crate::repository::State;
use crate::shards::{follow, upload};
use crate::{ManagerError, blocking};
pub use background::commit_index::HistoryTotals;
pub use background::progress::IndexingTotals;
pub use folders::working_folder::{Candidates, GrepCaller, NoCandidates, WorkingFolder};
pub use model::document_source::{
    ACCOUNT_BRANCHES, DocumentSink, DocumentSource, Documents, ISSUE_BRANCHES,
    MAX_LISTED_PULL_REQUESTS, OpenPullRequest, OpenPullRequests, PULL_REQUEST_BRANCHES, Wiki,
};
pub use model::remote_access::{RemoteAccess, RemoteCall, RemoteObserver};
pub use model::types::{
    Added, FileContent, FolderWithParents, Health, IdleDays, NotIndexed, PartPlacer, Pause,
    TreeEntry, TreeKind,
};
pub use model::validation::check_connection_branches;
pub use reading::commits::{ChangedFile, Comparison, Diff};
pub use reading::pushes::{PushReader, PushedFiles};
pub use reading::scip::{CommitFile, CommitFiles};
pub use reading::submodules::ResolvedSubmodule;
pub use requests::exclusions::ExcludedFile;
pub use requests::folders::{PendingWork, UpdateError, project_name};
pub use requests::namesakes::{Relatives, ShardChoice};
pub use requests::operations::{ForgeFacts, NewUrl, Operations};
pub use state::counters::RestoredMirrors;
pub use state::handle::RepoManager;
pub use state::permission_gate::{Arrival, PermissionLoader};
pub use state::rates::StageTotals;
pub use state::supervisor::WatchedTasks;

pub use crate::catalog::ListFilter;
pub use crate::shards::{
    Activated, CopyStatus, SearchedCopy, ShardSource, ShardState, ShardStatus,
};

// For `aeterna cluster import` only.
pub use self::{mirrors::import_mirror, state::attempts::SET_ASIDE};

const HEALTH_CHECK_TIMEOUT: Duration = Duration::from_secs(2);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

#[boxed]
impl RepoManager {
    /// Opens the catalog, the index and the mirrors, reconciles them, and starts due jobs. Requires
    /// a multi-threaded tokio runtime that outlives the manager.
    ///
    /// # Errors
    /// Fails if a folder cannot be created, the catalog is unavailable, or another process uses the index.
    pub async fn open(config: ManagerConfig) -> Result<Arc<Self>, ManagerError> {
        create_folder(&config.base_path)?;
        // SQLite creates its file, but not the folder.
        if let Some(folder) = config.database.sqlite_folder() {
            create_folder(&folder)?;
        }
        // The index lock also protects the mirrors from a second process.
        let opening = config.clone();
        let index = blocking::run("open-index", move || open_index(&opening)).await?;
        let catalog =
            Catalog::open(&config.database, config.database_connections, config.max_events).await?;
        let is_emptied = is_emptied(&catalog, &config).await?;
        if !is_emptied && let Some(cluster) = &config.cluster {
            let number_of = |id| index.number_of(id);
            catalog.join_cluster(cluster.cluster, cluster.shards, number_of).await?;
        }
        let inner = Arc::new(Inner::new(config, catalog, Arc::new(index)));
        inner.index.read_revisions_from(Box::new(past::Mirrors(Arc::downgrade(&inner))));
        content_check::check_before_serving(&inner.config, inner.index.shards()).await?;
        if is_emptied {
            // Reconciling would delete the mirrors and the index to match the empty catalog.
            // Searches go on as if the catalog were unavailable.
            tracing::error!("{}", CatalogError::Emptied);
        } else {
            takeover::reconcile(&inner).await?;
        }
        let supervisor = Supervisor::default();
        let start_thread = |name, run: fn(&Arc<Inner>)| {
            let inner = inner.clone();
            supervisor.start_thread(name, move || run(&inner))
        };
        let mut threads = vec![
            start_thread("maintenance", maintenance::run)?,
            start_thread("upkeep", upkeep::run)?,
            start_thread("history", history::run)?,
            start_thread("commits", commit_index::lanes::read_pushes)?,
            start_thread("first-commits", commit_index::lanes::read_first)?,
            start_thread("older-commits", commit_index::lanes::read_older)?,
            start_thread("commit-merges", commit_index::merge)?,
            start_thread("mirrors", mirrors::run)?,
        ];
        for _ in 0..inner.cluster.as_ref().map_or(0, |_| mirrors::ASSISTANTS) {
            threads.push(start_thread("mirrors", mirrors::assist)?);
        }
        let mut tasks = vec![
            supervisor.start_task("scheduler", scheduler::run(inner.clone())),
            supervisor.start_task("comparison", comparison::run(inner.clone())),
            supervisor.start_task("rewinds", rewind::run(inner.clone())),
            supervisor.start_task("changes", changes::run(inner.clone())),
            supervisor.start_task("freshness", polling::run(inner.clone())),
            supervisor.start_task("publicity", publicity::run(inner.clone())),
            supervisor.start_task("url-checks", moves::run(inner.clone())),
            supervisor.start_task("watermark", watermark::run(inner.clone())),
            supervisor.start_task("progress", progress::run(inner.clone())),
            supervisor.start_task("sweep", sweep::run(inner.clone())),
            supervisor.start_task("usage", usage::run(inner.clone())),
        ];
        if let Some(cluster) = &inner.cluster {
            tasks.push(supervisor.start_task("uploads", upload(inner.clone(), cluster.clone())));
            tasks.push(supervisor.start_task("replicas", follow(inner.clone(), cluster.clone())));
        }
        Ok(Arc::new(Self {
            inner,
            state_counts: QueryCache::default(),
            supervisor,
            tasks: Mutex::new(tasks),
            threads: Mutex::new(threads),
        }))
    }

    pub fn for_caller<'a>(&'a self, caller: &'a Actor) -> Operations<'a> {
        Operations::new(self, caller)
    }

    pub async fn count_by_state(&self) -> Result<Vec<(State, u64)>, ManagerError> {
        let counts = self.state_counts.get(|_| true, self.inner.catalog.count_by_state()).await?;
        Ok(counts.to_vec())
    }

    /// Like [`Self::for_caller`], for work that no principal has requested.
    pub fn for_tenant<'a>(&'a self, tenant: &'a str) -> Operations<'a> {
        Operations { manager: self, tenant, by: None, has_positions: true, record: None }
    }

    pub fn catalog(&self) -> &Catalog {
        &self.inner.catalog
    }

    /// Starts jobs that were written to the catalog directly, which would otherwise wait for the scheduler's next look.
    pub fn wake_scheduler(&self) {
        self.inner.scheduler.notify_one();
    }

    pub fn identities(&self) -> Option<&IdentityStore> {
        self.inner.remotes.access.identities.as_deref()
    }

    /// Returns the rate limits that git shares with the clients of forges.
    pub fn budgets(&self) -> &crate::catalog::forge_budgets::Budgets {
        &self.inner.remotes.budgets
    }

    pub fn index(&self) -> &Arc<ShardSet> {
        &self.inner.index
    }

    pub fn visible(&self, tenant: &str) -> Visible {
        self.inner.visibility.of_tenant(tenant)
    }

    /// Returns the repositories of this node's shards that are not indexed, for
    /// [`SearchRequest::unindexed`](aeterna_index::search::SearchRequest::unindexed). Must be
    /// called after [`RepoManager::visible`].
    pub fn unindexed(&self) -> Arc<BTreeMap<RepositoryId, UnindexedRepository>> {
        self.inner.visibility.unindexed()
    }

    /// Returns a set for the node's other loops, which [`Self::health`] reports like the manager's own.
    pub fn watched_tasks(&self) -> WatchedTasks {
        self.supervisor.tasks()
    }

    pub async fn health(&self) -> Health {
        // Health checks need an answer before the database's own timeouts end.
        let jobs =
            tokio::time::timeout(HEALTH_CHECK_TIMEOUT, self.inner.catalog.count_jobs()).await;
        let jobs = jobs.ok().and_then(Result::ok);
        let running = self.inner.busy_workers();
        Health {
            catalog: jobs.is_some(),
            failed_tasks: self.supervisor.failed(),
            paused: self.inner.pauses.current(),
            running,
            waiting: jobs.map_or(0, |jobs| jobs.saturating_sub(running)),
        }
    }

    /// Cancels all work, which continues at the next start, and closes the catalog.
    pub async fn shutdown(&self) {
        self.inner.stop();
        let tasks = std::mem::take(&mut *self.tasks.lock());
        let threads = std::mem::take(&mut *self.threads.lock());
        let stopped = async {
            for task in tasks {
                if let Err(error) = task.await {
                    tracing::error!(%error, "background task panicked");
                }
            }
            for thread in threads {
                let name = thread.thread().name().unwrap_or_default().to_owned();
                let joined = blocking::run("join", move || Ok(thread.join().is_ok())).await;
                if !matches!(joined, Ok(true)) {
                    tracing::error!(name, "background thread panicked");
                }
            }
        };
        if tokio::time::timeout(SHUTDOWN_TIMEOUT, stopped).await.is_err() {
            tracing::warn!("some work did not stop in time; it continues at the next start");
        }
        self.inner.catalog.close().await;
    }
}

/// Whether the catalog has no cluster although cold storage has shards, as after the loss of its database.
async fn is_emptied(catalog: &Catalog, config: &ManagerConfig) -> Result<bool, ManagerError> {
    let Some(cluster) = &config.cluster else { return Ok(false) };
    // The second query notices a cluster that another node has founded meanwhile.
    Ok(!catalog.has_cluster().await?
        && !cluster.cold.shards().await?.is_empty()
        && !catalog.has_cluster().await?)
}

fn create_folder(path: &Path) -> Result<(), ManagerError> {
    fs::create_dir_all(path).map_err(|source| ManagerError::Io {
        action: "cannot create the folder",
        path: path.to_owned(),
        source,
    })
}

/// Opens the index with all shards. In a cluster it opens none, as the shard map decides which ones
/// the node holds.
fn open_index(config: &ManagerConfig) -> Result<ShardSet, ManagerError> {
    let path = &config.index_path;
    let options = config.index.clone();
    let Some(cluster) = &config.cluster else {
        return Ok(ShardSet::open(path, config.shards, options)?);
    };
    let index = ShardSet::open_none(path, cluster.shards, options)?;
    crate::shards::remove_leftovers(path)?;
    Ok(index)
}
