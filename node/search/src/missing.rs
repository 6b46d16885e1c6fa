//! Finds the repositories in shards that a search lacks. Without any, the answer is complete; otherwise it names them.
//!
//! The asked node does not hold these shards, so the repositories come from the catalog. A list of a few seconds ago is
//! enough for names. To show that nothing is missing, it must have every change of these shards. If the catalog does not
//! answer in time, the gap stays, and goes without names.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::Actor;
use aeterna_index::RepositoryId;
use aeterna_index::search::{Gap, GapCause, PreparedQuery};
use aeterna_node_access::Access;
use aeterna_node_api::search::{Count, LISTED_ITEMS, MissingRepositories, Relation, Skipped};
use aeterna_node_http::problem::Problem;
use aeterna_query::{About, Query};
use aeterna_repo::catalog::{Catalog, CatalogError, Record, without_waiting};
use aeterna_repo::collection::{ACCOUNTS, collection};
use aeterna_repo::{ListFilter, RepoManager, State};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::timeout;
use uuid::Uuid;

use crate::gather::scope::{referenced_ids, searched_tenant};
use crate::request::Request;
use crate::run::Search;

/// Time for which searches share one list of a tenant's repositories.
const MAX_AGE: Duration = Duration::from_secs(5);
/// Time for which searches wait for the catalog. For a list, it counts from the first search that needs it.
const WAIT: Duration = Duration::from_millis(400);
/// A tenant with this many repositories gets no list.
const MAX_REPOSITORIES: u32 = 100_000;
/// More missing repositories are not counted, because the policies are evaluated for each.
const MAX_COUNTED: usize = 1_000;

/// The state of the catalog at one moment.
struct Version {
    rewinds: u64,
    /// The number of changes of each shard. Those of a shard that never had an owner are not counted.
    changes: BTreeMap<u32, i64>,
}

impl Version {
    async fn read(catalog: &Catalog) -> Result<Self, CatalogError> {
        let counters = catalog.changes().await?.into_iter();
        let changes = counters.map(|(shard, one)| (shard, one.changes + one.deletions)).collect();
        Ok(Self { rewinds: catalog.rewinds(), changes })
    }

    fn counts(&self, shards: &HashSet<u32>) -> bool {
        shards.iter().all(|shard| self.changes.contains_key(shard))
    }

    /// Returns whether this state has every change that the shards have in `other`.
    fn includes(&self, other: &Self, shards: &HashSet<u32>) -> bool {
        self.rewinds == other.rewinds
            && other.counts(shards)
            && shards.iter().all(|shard| self.changes.get(shard) >= other.changes.get(shard))
    }
}

/// The repositories of a tenant, sorted by name.
struct List {
    began: Instant,
    /// Read before the records, which therefore have all of its changes.
    version: Version,
    records: Vec<Record>,
}

/// When the reading of a list began, and its result. The channel closes without a result if it fails.
type Reading = (Instant, watch::Receiver<Option<Arc<List>>>);

/// Recent lists of repositories, by tenant.
#[derive(Clone)]
pub(crate) struct RepositoryLists {
    runtime: Handle,
    lists: Arc<Mutex<HashMap<String, Reading>>>,
}

impl RepositoryLists {
    pub(crate) fn new(runtime: Handle) -> Self {
        Self { runtime, lists: Arc::default() }
    }

    /// Returns whether the catalog confirms that a search loses nothing without these shards. Blocks.
    pub(crate) fn lacks_nothing(
        &self,
        manager: &Arc<RepoManager>,
        access: &Access,
        caller: &Actor,
        request: &Request,
        shards: &HashSet<u32>,
    ) -> bool {
        let query = request.query();
        if referenced_ids(request).any(|id| shards.contains(&manager.index().number_of(id))) {
            return false;
        }
        if query.about().is_of_accounts() {
            // Permissions and filters apply to each account, not to the row of its forge.
            let tenant = collection(&caller.tenant, ACCOUNTS);
            return self.has_none(manager, &tenant, shards, &|_| true);
        }
        let Ok(prepared) = PreparedQuery::compile(&query) else { return false };
        let is_wanted = |record: &Record| {
            is_selected(record, &prepared)
                && (access.may_find(caller, &record.repository)
                    || access.is_withheld(caller, record.repository.id))
        };
        let tenant = searched_tenant(caller, &query);
        // Only the holder of the code can report that its issues or pull requests are not indexed.
        self.has_none(manager, &tenant, shards, &is_wanted)
            && (tenant == caller.tenant
                || self.has_none(manager, &caller.tenant, shards, &is_wanted))
    }

    /// Returns whether the catalog confirms in time that a repository is a fork. Blocks.
    pub(crate) fn is_fork(&self, manager: &RepoManager, id: &str) -> bool {
        let Ok(id) = Uuid::parse_str(id) else { return false };
        let record = without_waiting(manager.catalog().record(RepositoryId(id)));
        let record = self.runtime.block_on(async { timeout(WAIT, record).await });
        matches!(record, Ok(Ok(Some(record))) if record.repository.fork)
    }

    /// Returns whether the shards certainly have no wanted repository of a tenant now. Blocks.
    fn has_none(
        &self,
        manager: &Arc<RepoManager>,
        tenant: &str,
        shards: &HashSet<u32>,
        is_wanted: &dyn Fn(&Record) -> bool,
    ) -> bool {
        let is_missing = |record: &Record| is_in(record, manager, shards) && is_wanted(record);
        let list_without_any =
            || self.for_tenant(manager, tenant).filter(|list| !list.records.iter().any(is_missing));
        let Some(list) = list_without_any() else { return false };
        let now = without_waiting(Version::read(manager.catalog()));
        let Ok(Ok(now)) = self.runtime.block_on(async { timeout(WAIT, now).await }) else {
            return false;
        };
        if list.version.includes(&now, shards) {
            return true;
        }
        now.counts(shards) && {
            self.forget(tenant, list.began);
            list_without_any().is_some_and(|list| list.version.includes(&now, shards))
        }
    }

    /// Blocks.
    fn for_tenant(&self, manager: &Arc<RepoManager>, tenant: &str) -> Option<Arc<List>> {
        let (began, mut list) = {
            let mut lists = self.lists.lock();
            lists.entry(tenant.to_owned()).or_insert_with(|| self.read(manager, tenant)).clone()
        };
        self.runtime.block_on(async {
            let read =
                timeout(WAIT.saturating_sub(began.elapsed()), list.wait_for(Option::is_some));
            read.await.ok()?.ok()?.clone()
        })
    }

    /// Starts a task that reads a list, and removes it after [`MAX_AGE`].
    fn read(&self, manager: &Arc<RepoManager>, tenant: &str) -> Reading {
        let (sender, list) = watch::channel(None);
        let manager = Arc::clone(manager);
        let lists = self.clone();
        let began = Instant::now();
        let tenant = tenant.to_owned();
        let limit = MAX_REPOSITORIES;
        let filter =
            ListFilter { tenant, name: None, state: None, stage: None, after: None, limit };
        self.runtime.spawn(async move {
            let read = async {
                let version = Version::read(manager.catalog()).await?;
                let records = manager.catalog().list(&filter).await?;
                Ok::<_, CatalogError>(List { began, version, records })
            };
            match timeout(MAX_AGE, read).await {
                Ok(Ok(list)) if list.records.len() < limit as usize => {
                    sender.send_replace(Some(Arc::new(list)));
                }
                Ok(Ok(_)) => tracing::debug!("too many repositories to name the missing ones"),
                Ok(Err(error)) => tracing::warn!(%error, "cannot name the missing repositories"),
                Err(_) => {
                    tracing::warn!("the catalog is too slow to name the missing repositories")
                }
            }
            drop((sender, manager));
            tokio::time::sleep(MAX_AGE.saturating_sub(began.elapsed())).await;
            lists.forget(&filter.tenant, began);
        });
        (began, list)
    }

    /// Removes a list, unless another has replaced it.
    fn forget(&self, tenant: &str, began: Instant) {
        let mut lists = self.lists.lock();
        if lists.get(tenant).is_some_and(|(known, _)| *known == began) {
            lists.remove(tenant);
        }
    }
}

impl Search<'_> {
    /// Names the stale repositories that a query selects, without reading their contents. Blocks.
    pub fn stale_among(&self, query: Query) -> Result<Option<Gap>, Problem> {
        if self.state.manager.stale().is_empty() {
            return Ok(None);
        }
        let (_, outcome) = self.collect(&self.probe(query, 1).with_chunks(false).with_bytes(0))?;
        Ok(outcome.skipped.into_iter().find(|one| one.cause == Some(GapCause::Stale)))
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
        let Some(list) = state.repository_lists.for_tenant(&state.manager, &tenant) else {
            return;
        };
        for one in skipped {
            let shards: HashSet<u32> = one.shards().collect();
            if shards.is_empty() {
                continue;
            }
            let is_missing = |record: &&Record| {
                is_in(record, &state.manager, &shards)
                    && is_selected(record, &query)
                    && state.access.may_find(caller, &record.repository)
            };
            let missing = Vec::from_iter(list.records.iter().filter(is_missing).take(MAX_COUNTED));
            let relation = if missing.len() < MAX_COUNTED { Relation::Eq } else { Relation::Gte };
            let names =
                missing.iter().take(LISTED_ITEMS).map(|record| record.repository.name.clone());
            let count = Count { value: missing.len() as u64, relation };
            one.repositories = Some(MissingRepositories { names: names.collect(), count });
        }
    }
}

/// Returns whether one of the shards has a part of a repository.
fn is_in(record: &Record, manager: &RepoManager, shards: &HashSet<u32>) -> bool {
    let mut parts = std::iter::once(&record.repository).chain(&record.others);
    parts.any(|part| shards.contains(&manager.index().number_of(part.id)))
}

/// Returns whether the holder of a repository would search it for a caller who may find it, or report that it is not indexed.
fn is_selected(record: &Record, query: &PreparedQuery) -> bool {
    let is_admitted = match record.repository.state {
        State::Approved
        | State::Cloning
        | State::Indexing
        | State::Ready
        | State::Error
        | State::Archived => true,
        State::Requested | State::Pending | State::Rejected => false,
    };
    is_admitted && query.covers(&record.info(), &record.texts())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_current_only_with_every_change_of_the_missing_shards() {
        let version = |rewinds: u64, changes: &[(u32, i64)]| Version {
            rewinds,
            changes: changes.iter().copied().collect(),
        };
        let list = version(0, &[(0, 5), (1, 0), (2, 7)]);
        for (now, shards, is_current) in [
            (version(0, &[(0, 5), (1, 0), (2, 8)]), [0, 1], true),
            (version(0, &[(0, 5), (1, 0), (2, 8)]), [0, 2], false),
            (version(0, &[(0, 4), (1, 0)]), [0, 1], true),
            (version(1, &[(0, 5), (1, 0)]), [0, 1], false),
            (version(0, &[(0, 5), (3, 0)]), [0, 3], false),
            (version(0, &[(0, 5)]), [0, 3], false),
            (version(0, &[]), [0, 1], false),
        ] {
            let found = list.includes(&now, &HashSet::from(shards));
            assert_eq!(found, is_current, "{shards:?} at {:?}", now.changes);
        }
    }
}
