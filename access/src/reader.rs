//! Who a caller is to the forges, and the repositories that a token was given.
//!
//! A name from an identity provider says nothing about the account of that name on a forge. Only the name that an
//! administrator has given to a token is taken for a login.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::caller::Actor;
use crate::names::folded;

/// A caller as it is looked up among a forge's readers.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Reader {
    /// The principal, in lower case.
    pub name: String,
    /// Whether the name stands for the account with that login, on forges where the principal has no link.
    pub is_login: bool,
}

/// The only repositories that a token finds.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RepositoryGrant {
    pub repositories: BTreeSet<Uuid>,
    /// Whose permissions on forges the token uses, so that it loses what they lose. `None` for the administrator token,
    /// which needs none.
    pub giver: Option<Reader>,
}

impl Actor {
    pub fn reader(&self) -> Reader {
        Reader { name: folded(&self.principal), is_login: self.has_issued_name }
    }

    /// Says whether an administrator has chosen the principal, by issuing a token to it.
    #[must_use]
    pub fn with_issued_name(self, has_issued_name: bool) -> Self {
        Self { has_issued_name, ..self }
    }

    pub fn grant(&self) -> Option<&RepositoryGrant> {
        self.grant.as_deref()
    }
}
