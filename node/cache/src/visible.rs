//! Computes which repositories a caller may find, by the policies and the forges' permissions.
//!
//! The result is kept for each caller. Each input that describes single repositories has a [`ChangeLog`], and only the
//! logged repositories are decided again. A push logs nothing. All are decided again if the policies, the open shards or
//! a visitor's [`Ceiling`] change, or if a log no longer reaches back to the caller's last request.
//!
//! Triggers log the changes in the database, including those that earlier releases make.

mod restrictions;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use aeterna_access::policy::{PerActor, PolicyEvaluator, RepositoryAttributes};
use aeterna_access::{Action, Actor};
use aeterna_index::search::UnindexedRepository;
use aeterna_index::{
    ChangeLog, ForgeTexts, LogPosition, RepositoryId, RepositoryInfo, Shard, Snapshot,
};
use aeterna_node_api::json;
use aeterna_repo::catalog::Permissions;
use aeterna_repo::collection::{belongs_to_code, tenant_of};
use aeterna_repo::{RepoManager, Repository};
use parking_lot::Mutex;
use uuid::Uuid;

pub use self::restrictions::{Ceiling, effective_reader, forges_allow, forges_withhold};
use crate::key::{Digester, Key, Kind};
use crate::sets::RepositorySets;

type Ids = Arc<HashSet<RepositoryId>>;
type Unindexed = Arc<BTreeMap<RepositoryId, UnindexedRepository>>;
type Recorded = Arc<BTreeMap<RepositoryId, (RepositoryInfo, ForgeTexts)>>;
type Description<'a> = (&'a RepositoryInfo, &'a ForgeTexts);

/// The cache through which nodes share visible sets.
pub trait SharedSets: Send + Sync {
    fn digests(&self) -> &RepositorySets;

    /// Returns whether other nodes read this cache.
    fn is_shared(&self) -> bool;

    /// Returns the ids under a key. If there are none, stores and returns those of `find`.
    fn read_or_find(&self, key: Key, find: &dyn Fn() -> Vec<u128>) -> Vec<u128>;
}

/// Visible repositories by caller. Memory keeps them for recent callers, and Redis, if configured,
/// for all callers.
pub struct VisibleSets {
    last: PerActor<(), Arc<Mutex<Option<VisibleSet>>>>,
    cache: Arc<dyn SharedSets>,
}

/// A caller's repositories, and the changes that they reflect.
struct VisibleSet {
    ids: Ids,
    /// Fingerprint of the policies.
    policies: String,
    ceiling: Ceiling,
    readers: LogPosition,
    repositories: LogPosition,
    shards: Vec<LogPosition>,
}

/// Everything besides the caller and the repositories' attributes that the result depends on.
pub struct Inputs {
    policies: Arc<PolicyEvaluator>,
    ceiling: Ceiling,
    readers: Option<Arc<Permissions>>,
    reader_changes: ChangeLog,
    of_tenant: Ids,
    /// The catalog's attributes, where the index is behind it.
    recorded: Recorded,
    /// Changes of `of_tenant`, of `recorded` and of the unindexed repositories.
    repository_changes: ChangeLog,
    shards: Vec<(Arc<Shard>, ChangeLog)>,
    is_of_withheld: bool,
}

impl Inputs {
    pub fn now(
        manager: &RepoManager,
        collection: &str,
        policies: Arc<PolicyEvaluator>,
        ceiling: Ceiling,
        readers: Option<Arc<Permissions>>,
        reader_changes: ChangeLog,
    ) -> Self {
        let (of_tenant, repository_changes) = manager.visible_with_changes(collection);
        let recorded = manager.recorded_attributes();
        let shards = with_changes(manager.index().shards());
        Self {
            policies,
            ceiling,
            readers,
            reader_changes,
            of_tenant,
            recorded,
            repository_changes,
            shards,
            is_of_withheld: false,
        }
    }

    /// Asks for the repositories that the caller would find, if the forges did not [withhold](forges_withhold) them. These
    /// need their own [`VisibleSets`].
    #[must_use]
    pub fn of_withheld(self) -> Self {
        Self { is_of_withheld: true, ..self }
    }

    /// Returns the repositories that have changed since a set was computed, and those whose readers have. `None` if any
    /// may have.
    fn changes_since(
        &self,
        set: &VisibleSet,
    ) -> Option<(HashSet<RepositoryId>, HashSet<RepositoryId>)> {
        if set.policies != self.policies.fingerprint()
            || set.ceiling != self.ceiling
            || set.shards.len() != self.shards.len()
        {
            return None;
        }
        let mut changed: HashSet<_> = self.repository_changes.since(set.repositories)?.collect();
        for ((_, changes), position) in self.shards.iter().zip(&set.shards) {
            if changes.end() != *position {
                changed.extend(changes.since(*position)?);
            }
        }
        Some((changed, self.reader_changes.since(set.readers)?.collect()))
    }

    fn set_of(&self, ids: Ids) -> VisibleSet {
        VisibleSet {
            ids,
            policies: self.policies.fingerprint().to_owned(),
            ceiling: self.ceiling.clone(),
            readers: self.reader_changes.end(),
            repositories: self.repository_changes.end(),
            shards: self.shards.iter().map(|(_, changes)| changes.end()).collect(),
        }
    }
}

fn with_changes(shards: Vec<Arc<Shard>>) -> Vec<(Arc<Shard>, ChangeLog)> {
    let with_changes = |shard: Arc<Shard>| {
        let changes = shard.description_changes();
        (shard, changes)
    };
    shards.into_iter().map(with_changes).collect()
}

/// The attributes of this node's repositories. They are read after the logs, and thus have all logged changes.
struct Descriptions {
    unindexed: Unindexed,
    /// These replace the attributes in `snapshots`.
    recorded: Recorded,
    snapshots: Vec<(u32, Arc<Snapshot>)>,
}

impl Descriptions {
    /// A repository that is indexed after `unindexed` was read appears in both.
    fn now(unindexed: Unindexed, inputs: &Inputs) -> Self {
        let snapshots = inputs.shards.iter().map(|(shard, _)| (shard.number(), shard.snapshot()));
        Self { unindexed, recorded: Arc::clone(&inputs.recorded), snapshots: snapshots.collect() }
    }

    fn all(&self) -> impl Iterator<Item = Description<'_>> {
        let indexed = self.snapshots.iter().flat_map(|(_, snapshot)| snapshot.described());
        let indexed = indexed.filter(|(info, _)| !self.recorded.contains_key(&info.id));
        let indexed = indexed.chain(self.recorded.values().map(|one| (&one.0, &one.1)));
        self.unindexed.values().map(|one| (&one.info, &one.texts)).chain(indexed)
    }

    fn of(&self, id: RepositoryId) -> impl Iterator<Item = Description<'_>> {
        let in_index = || self.snapshots.iter().find_map(|(_, one)| one.description(id));
        let indexed = self.recorded.get(&id).map(|one| (&one.0, &one.1)).or_else(in_index);
        self.unindexed.get(&id).map(|one| (&one.info, &one.texts)).into_iter().chain(indexed)
    }

    fn parts(&self) -> impl Iterator<Item = &RepositoryInfo> {
        let recorded = self.recorded.values().map(|(info, _)| info);
        self.snapshots.iter().flat_map(|(_, snapshot)| snapshot.parts()).chain(recorded)
    }
}

impl VisibleSets {
    pub fn new(cache: Arc<dyn SharedSets>) -> Self {
        Self { last: PerActor::default(), cache }
    }

    /// `known_as` is the cache key: the caller with the collection as its tenant, so that each collection has a separate
    /// entry.
    pub fn of(
        &self,
        caller: &Actor,
        known_as: &Actor,
        inputs: &dyn Fn() -> Inputs,
        unindexed: &dyn Fn() -> Unindexed,
    ) -> Ids {
        let last = self.last.get(known_as, (), |_, ()| Arc::default());
        // The inputs are read under the lock, so they are never older than the set.
        let mut last = last.lock();
        let inputs = inputs();
        let changes = last.take().and_then(|set| Some((inputs.changes_since(&set)?, set.ids)));
        let ids = match changes {
            Some(((changed, by_forge), ids)) if changed.is_empty() && by_forge.is_empty() => ids,
            Some(((mut changed, by_forge), ids)) => {
                let described = Descriptions::now(unindexed(), &inputs);
                let parts = described.parts().filter(|part| by_forge.contains(&part.whole()));
                changed.extend(parts.map(|part| part.id));
                changed.extend(by_forge);
                let candidates = changed.iter().flat_map(|id| described.of(*id));
                let found = find(candidates, &inputs, caller);
                self.update(ids, &changed, &found, &inputs.of_tenant)
            }
            None => {
                let described = Descriptions::now(unindexed(), &inputs);
                self.compute(caller, known_as, &inputs, &described)
            }
        };
        *last = Some(inputs.set_of(Arc::clone(&ids)));
        ids
    }

    /// Makes a set contain, of the `changed` repositories, exactly those that were `found`.
    fn update(
        &self,
        mut ids: Ids,
        changed: &HashSet<RepositoryId>,
        found: &HashSet<RepositoryId>,
        of_tenant: &Ids,
    ) -> Ids {
        let differs = |id: &RepositoryId| ids.contains(id) != found.contains(id);
        let differing: Vec<RepositoryId> = changed.iter().copied().filter(differs).collect();
        if differing.is_empty() {
            return ids;
        }
        let added = differing.iter().filter(|id| found.contains(id)).count();
        let is_all = ids.len() + added - (differing.len() - added) == of_tenant.len();
        self.cache.digests().change_ids(&mut ids, &differing, |ids| {
            if is_all {
                *ids = Arc::clone(of_tenant);
                return;
            }
            // This copies the set only if a running search or another caller has it.
            let ids = Arc::make_mut(ids);
            for id in &differing {
                _ = if found.contains(id) { ids.insert(*id) } else { ids.remove(id) };
            }
        });
        ids
    }

    fn compute(
        &self,
        caller: &Actor,
        known_as: &Actor,
        inputs: &Inputs,
        described: &Descriptions,
    ) -> Ids {
        let find = || find(described.all(), inputs, caller);
        let visible = match self.key(known_as, inputs, described) {
            Some(key) => {
                let numbers = || Vec::from_iter(find().iter().map(|id| id.0.as_u128()));
                let numbers = self.cache.read_or_find(key, &numbers).into_iter();
                let ids = numbers.map(|number| RepositoryId(Uuid::from_u128(number)));
                // Redis is not trusted: drop repositories of other tenants.
                ids.filter(|id| inputs.of_tenant.contains(id)).collect()
            }
            None => find(),
        };
        if visible.len() == inputs.of_tenant.len() {
            // Callers who may find the whole tenant share one set.
            Arc::clone(&inputs.of_tenant)
        } else {
            Arc::new(visible)
        }
    }

    /// Returns the key in Redis, which covers all inputs of [`find`]. `None` for visitors and if
    /// forges restrict access, as these permissions have no digest.
    fn key(&self, known_as: &Actor, inputs: &Inputs, described: &Descriptions) -> Option<Key> {
        if !self.cache.is_shared() || inputs.readers.is_some() || inputs.ceiling.is_limited() {
            return None;
        }
        // The key covers neither attributes that the index lacks, nor the kind of set.
        if !described.recorded.is_empty() || inputs.is_of_withheld {
            return None;
        }
        let states = described.snapshots.iter().map(|(shard, snapshot)| (shard, snapshot.state()));
        let digest = Digester::of_release()
            .with(json(&known_as.clone().in_request("")))
            .with(inputs.policies.fingerprint())
            .with(self.cache.digests().of_ids(&inputs.of_tenant)?)
            .with(self.cache.digests().of_unindexed(&described.unindexed)?)
            .with(format!("{:?}", states.collect::<Vec<_>>()))
            .finish();
        Some(Key { kind: Kind::VisibleSet, digest })
    }
}

/// Returns the candidates that a caller may find. The decision for one does not depend on the others.
fn find<'a>(
    candidates: impl Iterator<Item = Description<'a>>,
    Inputs { policies, ceiling, readers, of_tenant, is_of_withheld, .. }: &Inputs,
    caller: &Actor,
) -> HashSet<RepositoryId> {
    let readers = readers.as_deref();
    // Policies answer with the id of the governing repository, so its parts are decided in separate rounds.
    let mut rounds: Vec<HashMap<RepositoryId, Description<'a>>> = Vec::new();
    for (info, texts) in candidates.filter(|(info, _)| of_tenant.contains(&info.id)) {
        #[cfg(test)]
        tests::count_decision();
        let Some(about) = governing_repository(info, readers) else { continue };
        let is_companion = belongs_to_code(&info.tenant);
        let passes_forges = if *is_of_withheld {
            forges_withhold(readers, caller, if is_companion { info.id } else { about })
        } else {
            // On some forges, people may read a repository's code and not its issues.
            forges_allow(readers, caller, about)
                && (!is_companion || forges_allow(readers, caller, info.id))
        };
        if !ceiling.allows(about) || !passes_forges {
            continue;
        }
        match rounds.iter_mut().find(|round| !round.contains_key(&about)) {
            Some(round) => _ = round.insert(about, (info, texts)),
            None => rounds.push([(about, (info, texts))].into()),
        }
    }
    let mut visible = HashSet::new();
    for round in rounds {
        let attributes =
            round.iter().map(|(about, (info, texts))| attributes(*about, readers, info, texts));
        let found = policies.visible(caller, Action::SearchRepository, attributes);
        for error in &found.errors {
            tracing::warn!(%error, principal = caller.principal, "a policy hides repositories");
        }
        let found = found.ids.into_iter().filter_map(|id| round.get(&RepositoryId(id)));
        visible.extend(found.map(|(info, _)| info.id));
    }
    visible
}

/// Returns the repository whose permissions apply: for a part, the whole repository; for issues and pull requests,
/// the repository that they belong to. `None` if that repository is not known yet.
fn governing_repository(
    info: &RepositoryInfo,
    readers: Option<&Permissions>,
) -> Option<RepositoryId> {
    if belongs_to_code(&info.tenant) {
        readers?.issues.get(&info.id).copied()
    } else {
        Some(info.whole())
    }
}

/// Returns the attributes of a catalog entry that policies can refer to. A part has the id of the whole repository.
pub fn attributes_of(repository: &Repository) -> RepositoryAttributes<'_> {
    RepositoryAttributes {
        id: repository.part.map_or(repository.id, |part| part.whole).0,
        tenant: &repository.tenant,
        name: &repository.name,
        former_names: &repository.former_names,
        public: repository.public,
        fork: repository.fork,
        archived: repository.archived,
        topics: &repository.topics,
        description: &repository.description,
        default_branch: repository.default_branch.as_deref().unwrap_or_default(),
    }
}

fn attributes<'a>(
    id: RepositoryId,
    readers: Option<&'a Permissions>,
    info: &'a RepositoryInfo,
    texts: &'a ForgeTexts,
) -> RepositoryAttributes<'a> {
    let default_branch = if belongs_to_code(&info.tenant) {
        // Issues and pull requests have their own branches; policies refer to those of the code.
        readers.and_then(|readers| readers.default_branches.get(&id))
    } else {
        info.default_branch.as_ref()
    };
    RepositoryAttributes {
        id: id.0,
        tenant: tenant_of(&info.tenant),
        name: &info.name,
        former_names: &texts.former_names,
        public: info.public,
        fork: info.fork,
        archived: info.archived,
        topics: &texts.topics,
        description: &texts.description,
        default_branch: default_branch.map_or("", String::as_str),
    }
}

#[cfg(test)]
mod tests;
