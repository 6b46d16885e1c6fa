//! What a token depends on: its owner, and the tokens that it was made with.
//!
//! A token expires or is revoked with any token that it was made with. A person's tokens also stop working after
//! `access.sign_in_days` without a sign-in.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::TokenRecord;
use crate::caller::Actor;
use crate::memberships::Memberships;

/// Maximum number of tokens in a chain in which each was made with the one before.
pub const MAX_LINEAGE: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The API token with which this one was created.
    pub made_with: Option<Uuid>,
    pub ownership: Ownership,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Ownership {
    /// An administrator issued the token, which has the roles and groups of its record.
    Issued,
    /// The token acts as its creator: the token that it was made with, or else a person of the identity provider.
    Own {
        /// Whether the record's roles were named at creation. Otherwise they do not narrow the token.
        narrows_roles: bool,
        narrows_groups: bool,
        /// Roles and groups that an administrator gave to their own token without having them.
        granted: Memberships,
    },
}

/// A token and all tokens that it descends from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Lineage {
    /// The token, with the earliest expiry and revocation of the chain.
    token: TokenRecord,
    /// The token first, then its ancestors.
    chain: Vec<(TokenRecord, Origin)>,
}

impl Lineage {
    /// Takes a token followed by its ancestors. Returns `None` unless the chain is complete.
    pub fn new(chain: Vec<(TokenRecord, Origin)>) -> Option<Self> {
        let parents = chain.iter().skip(1).map(|(parent, _)| Some(parent.id)).chain([None]);
        if !chain.iter().map(|(_, origin)| origin.made_with).eq(parents) {
            return None;
        }
        let token = TokenRecord {
            expires_at: chain.iter().filter_map(|(token, _)| token.expires_at).min(),
            revoked_at: chain.iter().filter_map(|(token, _)| token.revoked_at).min(),
            ..chain.first()?.0.clone()
        };
        Some(Self { token, chain })
    }

    /// Returns the token, with the earliest expiry and revocation among it and its ancestors.
    pub fn token(&self) -> &TokenRecord {
        &self.token
    }

    /// Returns whether a further token can be made with this one.
    pub fn has_room(&self) -> bool {
        self.chain.len() < MAX_LINEAGE
    }

    /// Returns whether the token acts as a person of the identity provider.
    pub fn is_of_person(&self) -> bool {
        self.chain.iter().all(|(_, origin)| origin.ownership != Ownership::Issued)
    }

    /// Returns the token's caller. If [`Self::is_of_person`], `person` must be that person's last sign-in, or the
    /// result is `None`.
    pub fn actor(&self, person: Option<&Actor>) -> Option<Actor> {
        let is_own = |(_, origin): &&(TokenRecord, Origin)| origin.ownership != Ownership::Issued;
        let own = self.chain.iter().take_while(is_own).count();
        let mut required = vec![match self.chain.get(own) {
            Some((issued, _)) => issued.memberships(),
            None => person?.memberships(),
        }];
        for (token, origin) in self.chain.iter().take(own).rev() {
            let Ownership::Own { narrows_roles, narrows_groups, granted } = &origin.ownership
            else {
                continue;
            };
            for memberships in &mut required {
                memberships.roles.extend(granted.roles.iter().cloned());
                memberships.groups.extend(granted.groups.iter().cloned());
            }
            let creator = required.last()?;
            let roles = if *narrows_roles { &token.roles } else { &creator.roles }.clone();
            let groups = if *narrows_groups { &token.groups } else { &creator.groups }.clone();
            required.push(Memberships { roles, groups });
        }
        Some(self.token.actor().with_issued_name(!self.is_of_person()).requiring(required))
    }
}
