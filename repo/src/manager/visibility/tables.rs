//! Tracks which repositories are visible to searches, and which are unindexed or outdated.
//!
//! Every search needs this state, so it is kept in memory. A search must read the visible repositories first, then the
//! unindexed repositories, and then the index. In this order, each visible repository is either listed as unindexed or
//! already in the index.
//!
//! `visible` is always locked before `unindexed`, `recorded` or `outdated`; those are never locked together.
//! `changes` is locked last, and written before the lock of the change is released.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use aeterna_index::search::{NotInIndex, UnindexedRepository, Visible};
use aeterna_index::{ChangeLog, ForgeTexts, RepositoryId, RepositoryInfo, ShardSet};
use parking_lot::{Mutex, RwLock};

/// Once this many repositories are listed as unindexed, archived ones are not added, so responses name only some of
/// them. Repositories that await indexing are always added, because a response must report them as missing.
const MAX_UNINDEXED: usize = 50_000;

type Unindexed = Arc<BTreeMap<RepositoryId, UnindexedRepository>>;
pub(crate) type Recorded = Arc<BTreeMap<RepositoryId, Attributes>>;
pub(crate) type Attributes = (RepositoryInfo, ForgeTexts);
type ByTenant = HashMap<String, Arc<HashSet<RepositoryId>>>;

/// What the tables say about a visible repository.
#[derive(Default)]
pub(super) struct Entry {
    pub(super) unindexed: Option<UnindexedRepository>,
    pub(super) outdated: Option<String>,
    pub(super) recorded: Option<Attributes>,
}

pub(crate) struct Visibility {
    index: Arc<ShardSet>,
    visible: RwLock<ByTenant>,
    unindexed: Mutex<Unindexed>,
    /// Names of repositories whose index is behind the catalog: in a copy that lacks an upload, or because the shard's
    /// previous owner died before its last upload.
    outdated: Mutex<HashMap<RepositoryId, String>>,
    /// See [`crate::RepoManager::recorded_attributes`].
    recorded: Mutex<Recorded>,
    /// Repositories whose entry in `visible`, `recorded` or `unindexed` has changed.
    changes: Mutex<ChangeLog>,
}

impl Visibility {
    pub(crate) fn new(index: Arc<ShardSet>) -> Self {
        let (visible, unindexed, outdated, recorded, changes) = Default::default();
        Self { index, visible, unindexed, outdated, recorded, changes }
    }

    pub(crate) fn recorded(&self) -> Recorded {
        self.recorded.lock().clone()
    }

    pub(crate) fn with_changes(&self, tenant: &str) -> (Arc<HashSet<RepositoryId>>, ChangeLog) {
        let visible = self.visible.read();
        (visible.get(tenant).cloned().unwrap_or_default(), self.changes.lock().clone())
    }

    fn log(&self, id: RepositoryId) {
        self.changes.lock().push(id);
    }

    pub(crate) fn of_tenant(&self, tenant: &str) -> Visible {
        let visible = self.visible.read();
        Visible::Only(visible.get(tenant).cloned().unwrap_or_default())
    }

    /// Returns the visible repositories of a shard, or of all shards.
    pub(crate) fn ids(&self, shard: Option<u32>) -> HashSet<RepositoryId> {
        let is_wanted =
            |id: &RepositoryId| shard.is_none_or(|one| self.index.number_of(*id) == one);
        self.visible.read().values().flat_map(|ids| ids.iter().copied()).filter(is_wanted).collect()
    }

    /// Shows a repository, unless its shard was closed meanwhile. `None` keeps its entry.
    pub(super) fn show(&self, tenant: &str, id: RepositoryId, entry: Option<Entry>) {
        let mut visible = self.visible.write();
        if self.index.shard_of(id).is_err() {
            return;
        }
        if let Some(entry) = entry {
            self.set_entry(id, entry);
        }
        // Running searches share the set, so `make_mut` copies it. Avoid that if nothing changes.
        if !visible.get(tenant).is_some_and(|ids| ids.contains(&id)) {
            Arc::make_mut(visible.entry(tenant.to_owned()).or_default()).insert(id);
            self.log(id);
        }
    }

    /// Returns whether the repository was visible.
    pub(super) fn hide(&self, id: RepositoryId) -> bool {
        let mut visible = self.visible.write();
        let Some(ids) = visible.values_mut().find(|ids| ids.contains(&id)) else { return false };
        Arc::make_mut(ids).remove(&id);
        self.log(id);
        self.set_entry(id, Entry::default());
        true
    }

    fn set_entry(&self, id: RepositoryId, entry: Entry) {
        let has_room = |one: &UnindexedRepository| {
            one.why != NotInIndex::Archived || self.has_room_for_archived() || self.is_unindexed(id)
        };
        self.replace(&self.recorded, id, entry.recorded);
        match entry.outdated {
            Some(name) => self.outdated.lock().insert(id, name),
            None => self.outdated.lock().remove(&id),
        };
        self.replace(&self.unindexed, id, entry.unindexed.filter(has_room));
    }

    fn replace<T: Clone + PartialEq>(
        &self,
        table: &Mutex<Arc<BTreeMap<RepositoryId, T>>>,
        id: RepositoryId,
        to: Option<T>,
    ) {
        let mut table = table.lock();
        if table.get(&id) != to.as_ref() {
            match to {
                Some(to) => Arc::make_mut(&mut table).insert(id, to),
                None => Arc::make_mut(&mut table).remove(&id),
            };
            self.log(id);
        }
    }

    pub(crate) fn has_room_for_archived(&self) -> bool {
        self.unindexed.lock().len() < MAX_UNINDEXED
    }

    pub(crate) fn unindexed(&self) -> Unindexed {
        self.unindexed.lock().clone()
    }

    pub(crate) fn is_unindexed(&self, id: RepositoryId) -> bool {
        self.unindexed.lock().contains_key(&id)
    }

    pub(super) fn is_visible(&self, tenant: &str, id: RepositoryId) -> bool {
        self.visible.read().get(tenant).is_some_and(|ids| ids.contains(&id))
    }

    pub(crate) fn is_outdated(&self, id: RepositoryId) -> bool {
        self.outdated.lock().contains_key(&id)
    }

    /// Returns the names and ids of the outdated repositories in these shards, sorted by name.
    pub(crate) fn outdated(
        &self,
        shards: &[u32],
        visible: &Visible,
    ) -> Vec<(String, RepositoryId)> {
        let outdated = self.outdated.lock();
        let is_requested =
            |id: &RepositoryId| shards.contains(&self.index.number_of(*id)) && visible.contains(id);
        let requested = outdated.iter().filter(|(id, _)| is_requested(id));
        let mut requested: Vec<_> = requested.map(|(id, name)| (name.clone(), *id)).collect();
        requested.sort_unstable();
        requested
    }
}
