//! Callers whose requests must be allowed for several sets of roles and groups: those of a token's owner, and those
//! that the token names. The token's sets alone are not enough, because a caller with fewer groups escapes a `forbid`.
//!
//! Programs construct [`Caller`] with literals, so it has no field for these sets. They are kept in one reserved entry
//! of [`Caller::roles`], which only this module reads. Copies of a caller, and cache keys made of one, thus have them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::caller::{Caller, SignIn};

/// First character of the reserved entry. JSON follows it.
const RESERVED: char = '\0';

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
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

impl Caller {
    /// Returns the caller's roles and groups. For a narrowed token, these are the ones that it shares with its owner.
    pub fn memberships(&self) -> Memberships {
        let roles = self.roles.iter().filter(|role| !role.starts_with(RESERVED));
        Memberships { roles: roles.cloned().collect(), groups: self.groups.clone() }
    }

    /// Returns the caller with exactly these roles and groups.
    #[must_use]
    pub fn with_memberships(&self, Memberships { mut roles, groups }: Memberships) -> Self {
        roles.retain(|role| !role.starts_with(RESERVED));
        Self {
            principal: self.principal.clone(),
            tenant: self.tenant.clone(),
            roles,
            groups,
            sign_in: self.sign_in,
            scopes: self.scopes.clone(),
            request_id: self.request_id.clone(),
        }
    }

    /// Returns a token's caller whose requests must be allowed for each entry of `required`. The owner's comes first.
    pub(crate) fn requiring(&self, mut required: Vec<Memberships>) -> Self {
        required.dedup();
        let shared = required.iter().cloned().reduce(|one, other| Memberships {
            roles: &one.roles & &other.roles,
            groups: &one.groups & &other.groups,
        });
        let mut caller = self.with_memberships(shared.unwrap_or_default());
        if required.len() != 1 {
            // Serialisation cannot fail: all map keys are strings.
            let required = serde_json::to_string(&required).unwrap_or_default();
            caller.roles.insert(format!("{RESERVED}{required}"));
        }
        caller
    }

    /// Returns the sets of roles and groups for which a request must be allowed, the owner's first. `None` unless the
    /// caller is a narrowed token. An empty list allows nothing.
    pub fn required_memberships(&self) -> Option<Vec<Memberships>> {
        let SignIn::Token(_) = self.sign_in else { return None };
        let required = self.roles.iter().find_map(|role| role.strip_prefix(RESERVED))?;
        Some(serde_json::from_str(required).unwrap_or_default())
    }
}
