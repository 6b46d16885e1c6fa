//! Callers whose requests must be allowed for several sets of roles and groups: those of a token's owner, and those
//! that the token names. The token's sets alone are not enough, because a caller with fewer groups escapes a `forbid`.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::caller::Actor;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Memberships {
    pub roles: BTreeSet<String>,
    pub groups: BTreeSet<String>,
}

impl Memberships {
    /// Returns the roles and groups that `other` lacks.
    #[must_use]
    pub fn without(&self, other: &Self) -> Self {
        Self { roles: &self.roles - &other.roles, groups: &self.groups - &other.groups }
    }
}

impl Actor {
    /// Returns the caller's roles and groups. For a narrowed token, these are the ones that it shares with its owner.
    pub fn memberships(&self) -> Memberships {
        Memberships { roles: self.roles.clone(), groups: self.groups.clone() }
    }

    /// Returns the caller with exactly these roles and groups, and without the restrictions of a narrowed token.
    #[must_use]
    pub fn with_memberships(&self, Memberships { roles, groups }: Memberships) -> Self {
        Self {
            principal: self.principal.clone(),
            tenant: self.tenant.clone(),
            roles,
            groups,
            sign_in: self.sign_in,
            scopes: self.scopes.clone(),
            request_id: self.request_id.clone(),
            restrictions: None,
            address: self.address,
            has_issued_name: self.has_issued_name,
            grant: self.grant.clone(),
        }
    }

    /// Returns a token's caller whose requests must be allowed for each entry of `required`. The owner's comes first.
    pub(crate) fn requiring(&self, mut required: Vec<Memberships>) -> Self {
        required.dedup();
        let shared = required.iter().cloned().reduce(|one, other| Memberships {
            roles: &one.roles & &other.roles,
            groups: &one.groups & &other.groups,
        });
        let restrictions = (required.len() != 1).then_some(required);
        Self { restrictions, ..self.with_memberships(shared.unwrap_or_default()) }
    }

    /// Returns the sets of roles and groups for which a request must be allowed, the owner's first. `None` unless the
    /// caller is a narrowed token. An empty list allows nothing.
    pub fn required_memberships(&self) -> Option<&[Memberships]> {
        self.restrictions.as_deref()
    }

    /// Returns the callers for which a request must be allowed: this one, or one for each of its required memberships.
    pub(crate) fn cases(&self) -> impl Iterator<Item = Cow<'_, Self>> {
        let own = self.restrictions.is_none().then_some(Cow::Borrowed(self));
        let required = self.restrictions.iter().flatten();
        required.map(move |one| Cow::Owned(self.with_memberships(one.clone()))).chain(own)
    }
}
