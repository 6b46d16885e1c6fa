//! A node's copy of the rows that readers depend on.
//!
//! Rows affect each other only through their links: ids of repositories, families of places, and identities. So a change
//! affects only the rows that can be reached over links from the old and the new row.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo_model::collection::{account, code_of_pull_requests};
use aeterna_repo_model::git::place;
use uuid::Uuid;

use super::derive::{Related, derive};
use super::links::{ForgeLinks, Links};
use super::lists::ListPool;
use super::rows::{ChangeRow, ConnectedRow, ConnectionRow, Position, RepositoryRow, Rows};
use super::sets::{Granted, OwnLists, Sets};
use super::unlisted::Unlisted;
use super::update::ReadersUpdate;
use crate::forges::clone_urls::other_places;
use crate::forges::connections::reveals_readers;
use crate::people::account_links::forge_below;
use crate::permissions::restrictions::places::{family, folder_of};
use crate::permissions::restrictions::{Restriction, forge_at, place_and_identity, prefix_of};

/// After this time, the next change reads all rows. That finds changes that were made without triggers, as by logical
/// replication.
const RELOAD_INTERVAL: Duration = Duration::from_secs(3600);

/// What the readers of all of a connection's repositories depend on.
#[derive(PartialEq, Eq)]
pub(super) struct Forge {
    pub(super) tenant: String,
    pub(super) kind: String,
    /// The forge's name in links of accounts.
    pub(super) name: String,
    /// Whether people sign in here with their logins there.
    pub(super) has_same_names: bool,
    pub(super) authority: String,
    pub(super) prefix: Option<String>,
    pub(super) restricts: bool,
    /// Lists that were read before this time have expired.
    valid_from: i64,
    /// The time of the last expiry that is stored as a doubt.
    pub(super) expired_at: Option<i64>,
}

pub(super) struct Poll {
    pub(super) unlisted_since: i64,
    has_failed: bool,
}

/// A repository as a connection reports it.
pub(super) struct Connected {
    pub(super) name: String,
    pub(super) place_and_identity: Option<(String, String)>,
    pub(super) other_places: Vec<String>,
    pub(super) public: bool,
    pub(super) wanted: bool,
    /// `None` if the forge does not restrict it.
    pub(super) lists: Option<OwnLists>,
    pub(super) granted: Granted,
    pub(super) repository: Option<RepositoryId>,
    pub(super) issues: Option<RepositoryId>,
    pub(super) participants: Vec<RepositoryId>,
}

impl Connected {
    pub(super) fn families(&self) -> impl Iterator<Item = String> {
        let own = self.place_and_identity.iter().map(|(place, _)| place);
        own.chain(&self.other_places).map(|place| family(place))
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum RowKey {
    Repository(Uuid),
    /// Connection, and id on the forge.
    Connected(Uuid, String),
    /// Tenant and place.
    Restriction(String, String),
}

impl RowKey {
    fn from_change(change: ChangeRow) -> Option<Self> {
        let ChangeRow { repository_id, connection_id, forge_id, tenant, place } = change;
        let repository = repository_id.map(Self::Repository);
        let connected = connection_id.zip(forge_id).map(|(of, id)| Self::Connected(of, id));
        let restriction = tenant.zip(place).map(|(of, place)| Self::Restriction(of, place));
        repository.or(connected).or(restriction)
    }
}

/// The hash of a link. A collision only makes more rows related.
type Link = u64;

/// What a batch of rows has touched.
#[derive(Default)]
struct Touched {
    links: Vec<Link>,
    /// The repositories that the old rows named.
    ids: HashSet<RepositoryId>,
    /// Repositories that were added from this time on may have become listed or unlisted.
    added_since: Option<i64>,
    /// The folders in which a connection has got its first repository, or lost its last.
    folders: HashSet<(Uuid, String)>,
}

impl Touched {
    fn add_since(&mut self, time: i64) {
        self.added_since = Some(self.added_since.map_or(time, |known| known.min(time)));
    }
}

/// The state of [`Catalog::follow_readers`](crate::Catalog::follow_readers).
#[derive(Default, derive_more::Debug)]
#[debug("ReaderTables {{ position: {position:?}, .. }}")]
pub struct ReaderTables {
    /// See [`Self::new`].
    same_names: BTreeSet<String>,
    position: Option<Position>,
    loaded_at: Option<Instant>,
    pub(super) forges: BTreeMap<Uuid, Forge>,
    pub(super) polls: HashMap<Uuid, Poll>,
    repositories: HashMap<Uuid, RepositoryRow>,
    by_creation: BTreeSet<(i64, Uuid)>,
    pub(super) connected: HashMap<(Uuid, String), Connected>,
    restrictions: HashMap<(String, String), Restriction>,
    /// For each connection and folder, the number of clone URLs in it.
    pub(super) folders: HashMap<(Uuid, String), usize>,
    linked: HashMap<Link, Vec<Arc<RowKey>>>,
    hasher: RandomState,
    /// By connection, as are their stamps.
    pub(super) sets: HashMap<Uuid, Sets>,
    pub(super) set_stamps: HashMap<Uuid, Uuid>,
    pub(super) account_links: Arc<Links>,
    pub(super) link_stamp: Option<Uuid>,
    unlisted: Vec<(RepositoryId, Unlisted)>,
    /// Whether the database lacks restrictions that the readers already obey.
    pub(super) has_legacy_restrictions: bool,
}

impl ReaderTables {
    /// `same_names` are the [forges](crate::forge_name) whose logins people sign in with here. On others, they need links.
    pub fn new(same_names: BTreeSet<String>) -> Self {
        Self { same_names, ..Self::default() }
    }

    /// Forgets all rows.
    pub fn clear(&mut self) {
        *self = Self::new(std::mem::take(&mut self.same_names));
    }

    pub fn forge_links(&self) -> ForgeLinks {
        let restricting =
            self.forges.values().filter(|forge| forge.restricts && reveals_readers(&forge.kind));
        let forges =
            restricting.map(|one| (one.tenant.clone(), one.name.clone(), one.kind.clone()));
        ForgeLinks {
            links: Arc::clone(&self.account_links),
            forges: Arc::new(forges.collect()),
            same_names: Arc::new(self.same_names.clone()),
        }
    }

    /// Returns the repositories that are hidden until the next poll of their forge.
    pub fn unlisted(&self) -> HashSet<RepositoryId> {
        self.awaited_polls().map(|(id, _)| id).collect()
    }

    /// Returns the repositories that are hidden because their forge does not list them, each with a reason.
    pub fn hidden(&self) -> HashMap<RepositoryId, Unlisted> {
        self.unlisted.iter().copied().collect()
    }

    fn awaited_polls(&self) -> impl Iterator<Item = (RepositoryId, Uuid)> {
        self.unlisted.iter().filter_map(|(id, reason)| match reason {
            Unlisted::AwaitsPoll(connection) => Some((*id, *connection)),
            Unlisted::NeedsCredential | Unlisted::Ambiguous => None,
        })
    }

    pub(super) fn position(&self) -> Option<Position> {
        let is_recent = self.loaded_at.is_some_and(|at| at.elapsed() < RELOAD_INTERVAL);
        if is_recent { self.position } else { None }
    }

    /// Returns the connections that unlisted repositories wait for. After a failure, the next attempt keeps its time.
    pub(super) fn due_polls(&self) -> BTreeSet<Uuid> {
        let awaited = self.awaited_polls().map(|(_, connection)| connection);
        awaited.filter(|id| self.polls.get(id).is_some_and(|poll| !poll.has_failed)).collect()
    }

    pub(super) fn expired(&self) -> Vec<Uuid> {
        self.forges.iter().filter(|(_, forge)| forge.valid_from > 0).map(|(id, _)| *id).collect()
    }

    /// An expiry depends on the times of all readings, and nodes are not told of one that finds no change.
    pub(super) fn has_other_expiry(&self, rows: &[ConnectionRow]) -> bool {
        rows.iter().any(|row| {
            let known = self.forges.get(&row.id).map(|forge| (forge.valid_from, forge.expired_at));
            known.unwrap_or_default() != (row.valid_from, row.expired_at)
        })
    }

    pub(super) fn is_by_forge(&self) -> bool {
        !self.restrictions.is_empty() || self.forges.values().any(|forge| forge.restricts)
    }

    /// Stores rows, and returns their effect.
    pub(super) fn take(&mut self, mut rows: Rows) -> ReadersUpdate {
        let changes = rows.changes.take();
        let is_reload = changes.is_none();
        if is_reload {
            self.clear();
            self.loaded_at = Some(Instant::now());
        }
        (self.position, self.link_stamp) = (rows.position, rows.link_stamp);
        let has_other_links = rows.links.is_some();
        if let Some(links) = rows.links.take() {
            self.account_links = Arc::new(Links::new(links));
        }
        let was_by_forge = self.is_by_forge();
        let mut touched = Touched::default();
        let has_other_forges = self.set_connections(&rows.connections, &mut touched);
        for key in changes.into_iter().flatten().filter_map(RowKey::from_change) {
            self.remove(key, &mut touched);
        }
        self.replace_sets(&mut rows, &mut touched);
        self.insert(rows, &mut touched);

        let is_all =
            is_reload || has_other_forges || has_other_links || was_by_forge != self.is_by_forge();
        if is_all {
            touched.links = self.linked.keys().copied().collect();
        } else if let Some(time) = touched.added_since {
            let added = self.by_creation.range((time, Uuid::nil())..);
            touched.links.extend(added.map(|(_, id)| self.hasher.hash_one(id)));
        }
        touched.links.extend(self.links_in(&touched.folders));
        let related = self.related(touched.links);
        let mut ids = touched.ids;
        ids.extend(related.ids());
        let derived = derive(self, &related);
        self.unlisted.retain(|(id, _)| !ids.contains(id));
        self.unlisted.extend(derived.unlisted);
        self.has_legacy_restrictions |= derived.has_legacy_restrictions;
        ReadersUpdate { ids: (!is_all).then_some(ids), readers: derived.readers }
    }

    /// Returns whether a change may affect any repository.
    fn set_connections(&mut self, rows: &[ConnectionRow], touched: &mut Touched) -> bool {
        let mut forges = BTreeMap::new();
        let mut polls = HashMap::new();
        for row in rows {
            self.has_legacy_restrictions |= row.by_forge != row.restricts;
            let restricts = row.by_forge || row.restricts;
            let name = forge_below(&row.url, &row.server_path);
            let forge = Forge {
                tenant: row.tenant.clone(),
                kind: row.kind.clone(),
                has_same_names: self.same_names.contains(&name),
                name,
                authority: forge_at(&row.url),
                prefix: prefix_of(&row.url),
                restricts,
                valid_from: row.valid_from,
                expired_at: row.expired_at,
            };
            forges.insert(row.id, forge);
            if !restricts {
                continue;
            }
            let unlisted_since = row.unlisted_since;
            if let Some(before) = self.polls.get(&row.id)
                && before.unlisted_since != unlisted_since
            {
                touched.add_since(before.unlisted_since.min(unlisted_since));
            }
            polls.insert(row.id, Poll { unlisted_since, has_failed: row.attempts != 0 });
        }
        let differs = self.forges != forges;
        (self.forges, self.polls) = (forges, polls);
        differs
    }

    /// Touches only the repositories whose readers differ under the new sets and doubts.
    fn replace_sets(&mut self, rows: &mut Rows, touched: &mut Touched) {
        self.set_stamps = std::mem::take(&mut rows.set_stamps);
        self.sets.retain(|connection, _| self.set_stamps.contains_key(connection));
        if rows.sets.is_empty() {
            return;
        }
        let mut changed = Vec::new();
        for ((connection, forge_id), one) in &mut self.connected {
            let Some((sets, lists)) = rows.sets.get(connection).zip(one.lists.as_ref()) else {
                continue;
            };
            let valid_from = self.forges.get(connection).map_or(0, |forge| forge.valid_from);
            let granted = sets.granted(forge_id, lists, valid_from);
            if granted != one.granted {
                one.granted = granted;
                changed.push(RowKey::Connected(*connection, forge_id.clone()));
            }
        }
        touched.links.extend(changed.iter().flat_map(|key| self.links_of(key)));
        self.sets.extend(rows.sets.drain());
    }

    fn insert(&mut self, rows: Rows, touched: &mut Touched) {
        for row in rows.repositories {
            let id = row.id;
            self.by_creation.insert((row.created_at, id));
            self.repositories.insert(id, row);
            self.link(RowKey::Repository(id), touched);
        }
        let mut participants: HashMap<(Uuid, String), Vec<RepositoryId>> = HashMap::new();
        for (connection, forge_id, login) in rows.participants {
            let account = account(connection, &login);
            participants.entry((connection, forge_id)).or_default().push(account);
        }
        for row in rows.connected {
            let key = (row.connection_id, row.forge_id.clone());
            let one = self.parse(row, &rows.pool, participants.remove(&key).unwrap_or_default());
            self.count_folders(key.0, &one, true, touched);
            self.connected.insert(key.clone(), one);
            self.link(RowKey::Connected(key.0, key.1), touched);
        }
        for (tenant, place, identity, forge) in rows.restrictions {
            let restriction = Restriction { identity, forge };
            self.restrictions.insert((tenant.clone(), place.clone()), restriction);
            self.link(RowKey::Restriction(tenant, place), touched);
        }
    }

    fn remove(&mut self, key: RowKey, touched: &mut Touched) {
        for link in self.links_of(&key) {
            touched.links.push(link);
            let Some(rows) = self.linked.get_mut(&link) else { continue };
            rows.retain(|row| **row != key);
            if rows.is_empty() {
                self.linked.remove(&link);
            }
        }
        match key {
            RowKey::Repository(id) => {
                if let Some(row) = self.repositories.remove(&id) {
                    self.by_creation.remove(&(row.created_at, id));
                    touched.ids.insert(RepositoryId(id));
                }
            }
            RowKey::Connected(connection, forge_id) => {
                if let Some(one) = self.connected.remove(&(connection, forge_id)) {
                    self.count_folders(connection, &one, false, touched);
                    touched.ids.extend(one.repository.into_iter().chain(one.issues));
                }
            }
            RowKey::Restriction(tenant, place) => _ = self.restrictions.remove(&(tenant, place)),
        }
    }

    fn parse(
        &self,
        row: ConnectedRow,
        pool: &ListPool,
        mut participants: Vec<RepositoryId>,
    ) -> Connected {
        participants.sort_unstable();
        let lists = OwnLists::new(&row, pool);
        let none = Sets::default();
        let sets = self.sets.get(&row.connection_id).unwrap_or(&none);
        let valid_from = self.forges.get(&row.connection_id).map_or(0, |forge| forge.valid_from);
        let granted = lists.as_ref().map(|own| sets.granted(&row.forge_id, own, valid_from));
        Connected {
            place_and_identity: place_and_identity(&row.url, &row.name, &row.forge_id),
            other_places: other_places(&row.url, row.other_urls.as_deref()),
            name: row.name,
            public: row.public,
            wanted: row.wanted,
            granted: granted.unwrap_or_default(),
            lists,
            repository: row.repository_id.map(RepositoryId),
            issues: row.issues_id.map(RepositoryId),
            participants,
        }
    }

    /// The forge's clone URLs show in which folders it serves repositories, also under another host name.
    fn count_folders(&mut self, of: Uuid, one: &Connected, is_added: bool, touched: &mut Touched) {
        let own = one.place_and_identity.iter().map(|(place, _)| place);
        for place in own.filter(|place| folder_of(place).contains('/')).chain(&one.other_places) {
            let key = (of, folder_of(place).to_owned());
            let before = self.folders.remove(&key).unwrap_or(0);
            let count = if is_added { before + 1 } else { before.saturating_sub(1) };
            // A changed row is removed and inserted, which cancels out.
            if (before == 0 || count == 0) && !touched.folders.remove(&key) {
                touched.folders.insert(key.clone());
            }
            if count > 0 {
                self.folders.insert(key, count);
            }
        }
    }

    /// Returns a link of each repository whose URL is in one of these folders, or redirects there.
    fn links_in(&self, folders: &HashSet<(Uuid, String)>) -> Vec<Link> {
        let restricted = folders.iter().filter(|(of, _)| self.polls.contains_key(of));
        let folders: HashSet<&str> = restricted.map(|(_, folder)| folder.as_str()).collect();
        if folders.is_empty() {
            return Vec::new();
        }
        let inside = self.repositories.values().filter(|row| {
            place(&row.url)
                .into_iter()
                .chain(row.target())
                .any(|at| folders.contains(folder_of(&at)))
        });
        inside.map(|row| self.hasher.hash_one(row.id)).collect()
    }

    fn link(&mut self, key: RowKey, touched: &mut Touched) {
        let key = Arc::new(key);
        for link in self.links_of(&key) {
            self.linked.entry(link).or_default().push(Arc::clone(&key));
            touched.links.push(link);
        }
    }

    fn links_of(&self, key: &RowKey) -> Vec<Link> {
        let mut ids = Vec::<Uuid>::new();
        let mut texts = Vec::<String>::new();
        match key {
            RowKey::Repository(id) => {
                if let Some(row) = self.repositories.get(id) {
                    ids.extend([row.id].into_iter().chain(row.part_of));
                    ids.extend(code_of_pull_requests(&row.url).map(|code| code.0));
                    texts.extend(place(&row.url).map(|place| family(&place)));
                    texts.extend(row.target().map(|place| family(&place)));
                }
            }
            RowKey::Connected(connection, forge_id) => {
                if let Some(one) = self.connected.get(&(*connection, forge_id.clone())) {
                    ids.extend(one.repository.into_iter().chain(one.issues).map(|id| id.0));
                    texts.extend(one.families());
                    texts.extend(one.place_and_identity.iter().map(|(_, id)| id.clone()));
                }
            }
            RowKey::Restriction(tenant, place) => {
                if let Some(one) = self.restrictions.get(&(tenant.clone(), place.clone())) {
                    texts.extend([family(place), one.identity.clone()]);
                }
            }
        }
        let ids = ids.iter().map(|id| self.hasher.hash_one(id));
        ids.chain(texts.iter().map(|text| self.hasher.hash_one(text))).collect()
    }

    /// Returns all rows that can be reached from these links.
    fn related(&self, mut links: Vec<Link>) -> Related<'_> {
        let mut followed = HashSet::new();
        let mut keys = BTreeSet::<&RowKey>::new();
        while let Some(link) = links.pop() {
            let Some(rows) = self.linked.get(&link) else { continue };
            if !followed.insert(link) {
                continue;
            }
            for key in rows {
                if keys.insert(key.as_ref()) {
                    links.extend(self.links_of(key));
                }
            }
        }
        let mut related = Related::default();
        for key in keys {
            match key {
                RowKey::Repository(id) => {
                    let row = self.repositories.get(id);
                    related.repositories.extend(row.map(|row| (RepositoryId(*id), row)));
                }
                RowKey::Connected(connection, forge_id) => {
                    let one = self.connected.get(&(*connection, forge_id.clone()));
                    let both = self.forges.get(connection).zip(one);
                    related.connected.extend(both.map(|(forge, one)| (*connection, forge, one)));
                }
                RowKey::Restriction(tenant, place) => {
                    if let Some(one) = self.restrictions.get(&(tenant.clone(), place.clone())) {
                        let of_tenant = related.restrictions.entry(tenant.clone()).or_default();
                        of_tenant.insert(place.clone(), one.clone());
                    }
                }
            }
        }
        related
    }
}
