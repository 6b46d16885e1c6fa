//! Names the repositories in shards that a search lacks.
//!
//! The asked node does not hold these shards, so the names come from the catalog. They only add to a warning: if the
//! catalog does not answer in time, the warning goes without them.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::search::{Gap, GapCause, PreparedQuery};
use aeterna_node_api::search::{Count, LISTED_ITEMS, MissingRepositories, Relation, Skipped};
use aeterna_node_request::problem::Problem;
use aeterna_query::{About, Query};
use aeterna_repo::catalog::Record;
use aeterna_repo::{ListFilter, RepoManager, State};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::gather::scope::searched_tenant;
use crate::run::Search;

/// Time for which searches share one list of a tenant's repositories.
const MAX_AGE: Duration = Duration::from_secs(5);
/// Time for which searches wait for a list, counted from the first one that needs it.
const WAIT: Duration = Duration::from_millis(400);
/// A tenant with this many repositories gets no names.
const MAX_REPOSITORIES: u32 = 100_000;
/// More missing repositories are not counted, because the policies are evaluated for each.
const MAX_COUNTED: usize = 1_000;

/// When the reading began, and its result. The channel closes without a result if it fails.
type List = (Instant, watch::Receiver<Option<Arc<[Record]>>>);

/// Recent lists of repositories, by tenant.
pub(crate) struct RepositoryLists {
    runtime: Handle,
    lists: Arc<Mutex<HashMap<String, List>>>,
}

impl RepositoryLists {
    pub(crate) fn new(runtime: Handle) -> Self {
        Self { runtime, lists: Arc::default() }
    }

    /// Returns the repositories of a tenant, sorted by name. Blocks.
    fn for_tenant(&self, manager: &Arc<RepoManager>, tenant: &str) -> Option<Arc<[Record]>> {
        let (since, mut list) = {
            let mut lists = self.lists.lock();
            lists.entry(tenant.to_owned()).or_insert_with(|| self.read(manager, tenant)).clone()
        };
        self.runtime.block_on(async {
            let read =
                timeout(WAIT.saturating_sub(since.elapsed()), list.wait_for(Option::is_some));
            read.await.ok()?.ok()?.clone()
        })
    }

    /// Starts a task that reads a list, and removes it after [`MAX_AGE`].
    fn read(&self, manager: &Arc<RepoManager>, tenant: &str) -> List {
        let (sender, list) = watch::channel(None);
        let (manager, lists, since) =
            (Arc::clone(manager), Arc::clone(&self.lists), Instant::now());
        let (tenant, limit) = (tenant.to_owned(), MAX_REPOSITORIES);
        let filter = ListFilter { tenant, name: None, state: None, after: None, limit };
        self.runtime.spawn(async move {
            match timeout(MAX_AGE, manager.catalog().list(&filter)).await {
                Ok(Ok(all)) if all.len() < limit as usize => {
                    sender.send_replace(Some(Arc::from(all)));
                }
                Ok(Ok(_)) => tracing::debug!("too many repositories to name the missing ones"),
                Ok(Err(error)) => tracing::warn!(%error, "cannot name the missing repositories"),
                Err(_) => {
                    tracing::warn!("the catalog is too slow to name the missing repositories")
                }
            }
            drop((sender, manager));
            tokio::time::sleep(MAX_AGE.saturating_sub(since.elapsed())).await;
            lists.lock().remove(&filter.tenant);
        });
        (since, list)
    }
}

impl Search<'_> {
    /// Names the stale repositories that a query selects, without reading their contents. Blocks.
    #[doc(hidden)]
    pub fn stale_among(&self, query: Query) -> Result<Option<Gap>, Problem> {
        if self.state.manager.stale().is_empty() {
            return Ok(None);
        }
        let (_, outcome) = self.collect(&self.probe(query, 1).with_chunks(false).with_bytes(0))?;
        Ok(outcome.caveats.into_iter().find(|one| one.cause == Some(GapCause::Stale)))
    }

    /// Adds to each entry about shards the repositories in them that the caller may find and the query selects. Blocks.
    pub(crate) fn name_repositories(&self, skipped: &mut [Skipped]) {
        let Self { state, caller, request, .. } = *self;
        let has_shards = skipped.iter().any(|one| one.shards().next().is_some());
        if !has_shards || request.query().about() != About::Code {
            return;
        }
        let query = match self.query_in_sets() {
            Ok(resolved) => resolved.unwrap_or_else(|| request.query()),
            Err(problem) => {
                tracing::debug!(detail = problem.detail(), "cannot name the missing repositories");
                return;
            }
        };
        let tenant = searched_tenant(caller, &query);
        let Ok(query) = PreparedQuery::compile(&query) else { return };
        let Some(all) = state.repository_lists.for_tenant(&state.manager, &tenant) else {
            return;
        };
        for one in skipped {
            let shards: HashSet<u32> = one.shards().collect();
            if shards.is_empty() {
                continue;
            }
            let is_missing = |record: &&Record| {
                let mut parts = std::iter::once(&record.repository).chain(&record.others);
                parts.any(|part| shards.contains(&state.manager.index().number_of(part.id)))
                    && is_searched(record.repository.state)
                    && query.covers(&record.info(), &record.texts())
                    && state.access.may_find(caller, &record.repository)
            };
            let missing: Vec<&Record> = all.iter().filter(is_missing).take(MAX_COUNTED).collect();
            let relation = if missing.len() < MAX_COUNTED { Relation::Eq } else { Relation::Gte };
            let names =
                missing.iter().take(LISTED_ITEMS).map(|record| record.repository.name.clone());
            let count = Count { value: missing.len() as u64, relation };
            one.repositories = Some(MissingRepositories { names: names.collect(), count });
        }
    }
}

fn is_searched(state: State) -> bool {
    match state {
        State::Approved | State::Cloning | State::Indexing | State::Ready | State::Error => true,
        State::Requested | State::Pending | State::Rejected | State::Archived => false,
    }
}
