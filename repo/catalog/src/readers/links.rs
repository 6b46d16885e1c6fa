//! Turns the accounts that a forge lists as readers into people, by their [links](crate::account_links).

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Weak};

use aeterna_access::names::folded;
use parking_lot::Mutex;

use super::tables::{Forge, Names};

/// The ids of accounts, by login name.
pub(super) type AccountIds = Arc<HashMap<String, String>>;

/// Tenant, forge, principal and the account's id.
pub(super) type LinkRow = (String, String, String, Option<String>);

/// The links on one forge.
#[derive(Default)]
struct Linked {
    principals: HashSet<String>,
    by_account: HashMap<String, Vec<String>>,
    /// Results by the addresses of their inputs, so that repositories with the same readers share one set. Entries last
    /// until the next change of a link, or the next full reload.
    resolved: Mutex<HashMap<(usize, usize), Resolved>>,
}

struct Resolved {
    /// Keeps the inputs allocated, so that no other value gets the addresses in the key.
    _inputs: (Weak<HashSet<String>>, Weak<HashMap<String, String>>),
    people: Weak<HashSet<String>>,
}

#[derive(Default)]
pub(super) struct Links(HashMap<String, HashMap<String, Linked>>);

impl Links {
    pub(super) fn new(rows: Vec<LinkRow>) -> Self {
        let mut all = Self::default();
        for (tenant, forge, principal, account) in rows {
            let linked = all.0.entry(tenant).or_default().entry(forge).or_default();
            if let Some(account) = account {
                linked.by_account.entry(account).or_default().push(principal.clone());
            }
            linked.principals.insert(principal);
        }
        all
    }

    fn on_forge(&self, tenant: &str, forge: &str) -> Option<&Linked> {
        self.0.get(tenant)?.get(forge)
    }

    /// Returns the people who are linked to these accounts, and those without a link who have their names.
    pub(super) fn people(&self, forge: &Forge, logins: &Names, ids: Option<&AccountIds>) -> Names {
        let Some(linked) = self.on_forge(&forge.tenant, &forge.name) else {
            return Arc::clone(logins);
        };
        let key = (Arc::as_ptr(logins).addr(), ids.map_or(0, |ids| Arc::as_ptr(ids).addr()));
        let mut resolved = linked.resolved.lock();
        if let Some(people) = resolved.get(&key).and_then(|known| known.people.upgrade()) {
            return people;
        }
        let by_name = logins.iter().filter(|login| !linked.principals.contains(*login));
        let by_link = logins.iter().filter_map(|login| linked.by_account.get(ids?.get(login)?));
        let people: Names = Arc::new(by_name.chain(by_link.flatten()).cloned().collect());
        let inputs = (Arc::downgrade(logins), ids.map(Arc::downgrade).unwrap_or_default());
        resolved.insert(key, Resolved { _inputs: inputs, people: Arc::downgrade(&people) });
        people
    }
}

/// The forges whose permissions apply, and who has a link on each. It says nothing about repositories.
#[derive(Clone, Default)]
pub struct ForgeLinks {
    pub(super) links: Arc<Links>,
    /// Tenant, name and kind of each forge.
    pub(super) forges: Arc<BTreeSet<(String, String, String)>>,
}

impl std::fmt::Debug for ForgeLinks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ForgeLinks").field("forges", &self.forges).finish_non_exhaustive()
    }
}

impl ForgeLinks {
    pub fn has_forges(&self, tenant: &str) -> bool {
        self.forges.iter().any(|(of, ..)| of == tenant)
    }

    /// Returns the name and the kind of each forge on which a person has no link.
    pub fn unlinked(&self, tenant: &str, principal: &str) -> Vec<(&str, &str)> {
        let has_link = |forge: &str| {
            let linked = self.links.on_forge(tenant, forge);
            linked.is_some_and(|linked| linked.principals.contains(&folded(principal)))
        };
        let unlinked = self.forges.iter().filter(|(of, forge, _)| of == tenant && !has_link(forge));
        unlinked.map(|(_, forge, kind)| (forge.as_str(), kind.as_str())).collect()
    }
}
