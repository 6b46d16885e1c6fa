//! Computes which repositories a caller may find, by the policies and the forges' permissions, and
//! caches the result until one of its inputs changes.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::policy::{PerCaller, PolicyEvaluator, RepositoryAttributes};
use aeterna_access::{Action, Caller};
use aeterna_index::search::{UnindexedRepository, Visible};
use aeterna_index::{ForgeTexts, RepositoryId, RepositoryInfo, Snapshot};
use aeterna_node_api::json;
use aeterna_repo::catalog::Readers;
use aeterna_repo::collection::{is_of_issues, tenant_of};
use aeterna_repo::{RepoManager, Repository};
use uuid::Uuid;

use super::readers::forges_allow;
use crate::cache::{Cache, Digester, Key, Kind, Lookup};

/// How long to wait for another thread that computes the same set.
const WAIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Visible repositories by caller. Memory caches them for recent callers, and Redis, if configured,
/// for all callers.
pub struct VisibleSets {
    last: PerCaller<CacheInputs, Arc<HashSet<RepositoryId>>>,
    cache: Arc<Cache>,
}

/// Everything besides the caller that the result depends on.
struct CacheInputs {
    policies: Arc<PolicyEvaluator>,
    readers: Option<Arc<Readers>>,
    of_tenant: Arc<HashSet<RepositoryId>>,
    /// Generations of the shards, which contain the repositories' attributes.
    generations: Vec<(u32, u64)>,
}

impl PartialEq for CacheInputs {
    fn eq(&self, other: &Self) -> bool {
        let readers = |basis: &Self| basis.readers.as_ref().map(Arc::as_ptr);
        Arc::ptr_eq(&self.policies, &other.policies)
            && readers(self) == readers(other)
            // Comparing addresses is enough: this cache holds a reference, so a changed set is
            // always a new allocation.
            && Arc::ptr_eq(&self.of_tenant, &other.of_tenant)
            && self.generations == other.generations
    }
}

struct LocalRepositories {
    unindexed: Arc<BTreeMap<RepositoryId, UnindexedRepository>>,
    snapshots: Vec<(u32, Arc<Snapshot>)>,
}

impl LocalRepositories {
    fn now(manager: &RepoManager) -> Self {
        // The order matters: a repository that is indexed between the two reads then appears in at
        // least one of them.
        let unindexed = manager.unindexed();
        let shards = manager.index().shards();
        let snapshots = shards.iter().map(|shard| (shard.number(), shard.snapshot())).collect();
        Self { unindexed, snapshots }
    }
}

impl VisibleSets {
    pub fn new(cache: Arc<Cache>) -> Self {
        Self { last: PerCaller::default(), cache }
    }

    pub fn of(
        &self,
        manager: &RepoManager,
        (policies, readers): (Arc<PolicyEvaluator>, Option<Arc<Readers>>),
        // `known_as` is the cache key: the caller with the collection as its tenant, so that each
        // collection has a separate entry.
        (caller, known_as): (&Caller, &Caller),
        of_tenant: Visible,
    ) -> Visible {
        let Visible::Only(of_tenant) = of_tenant else { return Visible::Only(Arc::default()) };
        let basis = CacheInputs { policies, readers, of_tenant, generations: generations(manager) };
        Visible::Only(self.last.get(known_as, basis, |known_as, basis| {
            let known = LocalRepositories::now(manager);
            let visible = match self.key(known_as, basis, &known) {
                Some(key) => {
                    let mut visible = self.read_or_find(key, || find(&known, basis, caller));
                    // Redis is not trusted: drop repositories of other tenants.
                    visible.retain(|id| basis.of_tenant.contains(id));
                    visible
                }
                None => find(&known, basis, caller),
            };
            match visible.len() == basis.of_tenant.len() {
                // Callers who may find the whole tenant share one set.
                true => Arc::clone(&basis.of_tenant),
                false => Arc::new(visible),
            }
        }))
    }

    fn read_or_find(
        &self,
        key: Key,
        find: impl FnOnce() -> HashSet<RepositoryId>,
    ) -> HashSet<RepositoryId> {
        match self.cache.look_up::<Vec<u128>>(key, Instant::now() + WAIT_TIMEOUT, &|| true) {
            Lookup::Found(ids) => {
                ids.into_iter().map(|id| RepositoryId(Uuid::from_u128(id))).collect()
            }
            Lookup::Missing(computation) => {
                let found = find();
                let ids: Vec<u128> = found.iter().map(|id| id.0.as_u128()).collect();
                computation.share(&ids, true);
                found
            }
        }
    }

    /// Returns the key in Redis, which covers all inputs of [`find`]. `None` if forges restrict
    /// access, as their permissions have no digest.
    fn key(
        &self,
        known_as: &Caller,
        basis: &CacheInputs,
        known: &LocalRepositories,
    ) -> Option<Key> {
        if !self.cache.is_shared() || basis.readers.is_some() {
            return None;
        }
        let states = known.snapshots.iter().map(|(shard, snapshot)| (shard, snapshot.state()));
        let digest = Digester::of_release()
            .with(json(known_as))
            .with(basis.policies.fingerprint())
            .with(self.cache.sets.of_ids(&basis.of_tenant)?)
            .with(self.cache.sets.of_unindexed(&known.unindexed)?)
            .with(format!("{:?}", states.collect::<Vec<_>>()))
            .finish();
        Some(Key { kind: Kind::VisibleSet, digest })
    }
}

fn generations(manager: &RepoManager) -> Vec<(u32, u64)> {
    let shards = manager.index().shards();
    shards.iter().map(|shard| (shard.number(), shard.generation())).collect()
}

fn find(
    LocalRepositories { unindexed, snapshots }: &LocalRepositories,
    CacheInputs { policies, readers, of_tenant, .. }: &CacheInputs,
    caller: &Caller,
) -> HashSet<RepositoryId> {
    let indexed = snapshots.iter().flat_map(|(_, snapshot)| snapshot.described());
    let all = unindexed.values().map(|one| (&one.info, &one.texts)).chain(indexed);
    let of_tenant = all.filter(|(info, _)| of_tenant.contains(&info.id));
    let shown: Vec<(RepositoryId, &RepositoryInfo, &ForgeTexts)> = of_tenant
        .filter_map(|(info, texts)| {
            Some((governing_repository(info, readers.as_deref())?, info, texts))
        })
        .filter(|(about, ..)| forges_allow(readers.as_deref(), caller, *about))
        // On some forges, people may read a repository's code and not its issues.
        .filter(|(_, info, _)| {
            !is_of_issues(&info.tenant) || forges_allow(readers.as_deref(), caller, info.id)
        })
        .collect();
    let attributes = shown
        .iter()
        .map(|(about, info, texts)| attributes((*about, readers.as_deref()), info, texts));
    let found = policies.visible(caller, Action::SearchRepository, attributes);
    for error in &found.errors {
        tracing::warn!(%error, principal = caller.principal, "a policy hides repositories");
    }
    let found: HashSet<Uuid> = found.ids.into_iter().collect();
    let shown = shown.iter().filter(|(about, ..)| found.contains(&about.0));
    shown.map(|(_, info, _)| info.id).collect()
}

/// Returns the repository whose permissions apply: for a part, the whole repository; for issues,
/// the repository that they belong to. `None` if that repository is not known yet.
fn governing_repository(info: &RepositoryInfo, readers: Option<&Readers>) -> Option<RepositoryId> {
    match is_of_issues(&info.tenant) {
        true => readers?.issues.get(&info.id).copied(),
        false => Some(info.whole()),
    }
}

/// Returns the attributes of a catalog entry that policies can refer to.
pub fn attributes_of(repository: &Repository) -> RepositoryAttributes<'_> {
    RepositoryAttributes {
        id: repository.id.0,
        tenant: &repository.tenant,
        name: &repository.name,
        public: repository.public,
        fork: repository.fork,
        archived: repository.archived,
        topics: &repository.topics,
        description: &repository.description,
        default_branch: repository.default_branch.as_deref().unwrap_or_default(),
    }
}

fn attributes<'a>(
    (id, readers): (RepositoryId, Option<&'a Readers>),
    info: &'a RepositoryInfo,
    texts: &'a ForgeTexts,
) -> RepositoryAttributes<'a> {
    let default_branch = match is_of_issues(&info.tenant) {
        // A collection of issues has its own branches; policies refer to those of the code.
        true => readers.and_then(|readers| readers.default_branches.get(&id)),
        false => info.default_branch.as_ref(),
    };
    RepositoryAttributes {
        id: id.0,
        tenant: tenant_of(&info.tenant),
        name: &info.name,
        public: info.public,
        fork: info.fork,
        archived: info.archived,
        topics: &texts.topics,
        description: &texts.description,
        default_branch: default_branch.map_or("", String::as_str),
    }
}
