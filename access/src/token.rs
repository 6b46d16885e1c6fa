//! API tokens. They consist of `aet_`, a public id, and a secret that is shown once and stored as its SHA-256.

mod administrator;
mod lineage;
mod secret;

use std::collections::BTreeSet;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

pub use administrator::{AdministratorToken, AdministratorTokenError};
pub use lineage::{Lineage, MAX_LINEAGE, Origin, Ownership};
pub use secret::{RandomnessError, Secret};
use secret::{SECRET_BYTES, random};

use crate::action::Scope;
use crate::caller::{Actor, SignInMethod};
use crate::memberships::Memberships;
use crate::reader::RepositoryGrant;

/// Prefix of every API token, which scanners for leaked secrets can find.
pub const TOKEN_PREFIX: &str = "aet_";
/// Length of an id: a UUID without hyphens.
const ID_LENGTH: usize = 32;
/// Length of a secret: 256 bits in base64.
const SECRET_LENGTH: usize = 43;
/// Maximum length of a token's description, in characters.
pub const MAX_DESCRIPTION: usize = 200;

/// A token as stored in the catalog, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRecord {
    pub id: Uuid,
    pub tenant: String,
    pub principal: String,
    pub description: String,
    pub roles: BTreeSet<String>,
    pub groups: BTreeSet<String>,
    /// Scopes to which the token is restricted; `None` allows everything that the roles allow.
    pub scopes: Option<BTreeSet<Scope>>,
    /// `None` unless the token finds only some repositories.
    pub grant: Option<RepositoryGrant>,
    /// SHA-256 of the secret. With a grant, it is hashed once more.
    pub hash: [u8; 32],
    pub created_at: OffsetDateTime,
    pub created_by: String,
    /// `None` if the token never expires.
    pub expires_at: Option<OffsetDateTime>,
    /// Time of the last use, to the minute.
    pub last_used_at: Option<OffsetDateTime>,
    pub revoked_at: Option<OffsetDateTime>,
}

#[derive(Clone, Debug)]
pub struct NewToken {
    pub tenant: String,
    pub principal: String,
    pub description: String,
    pub roles: BTreeSet<String>,
    pub groups: BTreeSet<String>,
    /// Scopes to which the token is restricted; `None` allows everything that the roles allow.
    pub scopes: Option<BTreeSet<Scope>>,
    pub created_by: String,
    /// `None` if the token never expires.
    pub expires_at: Option<OffsetDateTime>,
}

/// The text of a token with its secret. It is shown once to its owner, and never stored.
pub type ShownToken = Secret;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NewTokenError {
    #[error("the expiry is not in the future")]
    Expired,
    #[error("the list of scopes is empty; name at least one, or leave the list out")]
    NoScope,
    #[error("the description is longer than {MAX_DESCRIPTION} characters")]
    Description,
    #[error(transparent)]
    Randomness(#[from] RandomnessError),
}

/// Creates a token. Returns the text for its owner and the record to store.
pub fn create(
    new: NewToken,
    now: OffsetDateTime,
) -> Result<(ShownToken, TokenRecord), NewTokenError> {
    if new.expires_at.is_some_and(|end| end <= now) {
        return Err(NewTokenError::Expired);
    }
    if new.scopes.as_ref().is_some_and(BTreeSet::is_empty) {
        return Err(NewTokenError::NoScope);
    }
    if new.description.chars().count() > MAX_DESCRIPTION {
        return Err(NewTokenError::Description);
    }
    // Lists are sorted by id, so ids have to be in the order of creation.
    let id = Uuid::now_v7();
    let secret = random::<SECRET_BYTES>()?;
    let shown = format!("{TOKEN_PREFIX}{}_{}", id.simple(), URL_SAFE_NO_PAD.encode(secret));
    let record = TokenRecord {
        id,
        tenant: new.tenant,
        principal: new.principal,
        description: new.description,
        roles: new.roles,
        groups: new.groups,
        scopes: new.scopes,
        grant: None,
        hash: sha256(&secret),
        created_at: now,
        created_by: new.created_by,
        expires_at: new.expires_at,
        last_used_at: None,
        revoked_at: None,
    };
    Ok((Secret::new(shown), record))
}

/// A token from a request: the id of its record, and the SHA-256 of its secret.
#[derive(Clone, Debug)]
pub struct PresentedToken {
    id: Uuid,
    hash: [u8; 32],
}

/// Reason for which a token is invalid. It is only logged; the response to an invalid token gives no reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error("not an API token")]
    Malformed,
    #[error("the API token's secret is wrong")]
    Secret,
    #[error("the API token was revoked")]
    Revoked,
    #[error("the API token has expired")]
    Expired,
}

impl PresentedToken {
    pub fn parse(text: &str) -> Result<Self, TokenError> {
        Self::read(text).ok_or(TokenError::Malformed)
    }

    fn read(text: &str) -> Option<Self> {
        let (id, secret) = text.strip_prefix(TOKEN_PREFIX)?.split_once('_')?;
        if id.len() != ID_LENGTH || secret.len() != SECRET_LENGTH {
            return None;
        }
        let secret = URL_SAFE_NO_PAD.decode(secret).ok()?;
        Some(Self { id: Uuid::try_parse(id).ok()?, hash: sha256(&secret) })
    }

    pub fn id(&self) -> Uuid {
        self.id
    }
}

/// Nodes of 0.6.0 ignore a token's grant, so its secret must not fit the stored hash there.
fn hash_with_grant(hash: &[u8; 32]) -> [u8; 32] {
    sha256(&[b"grant".as_slice(), hash.as_slice()].concat())
}

impl TokenRecord {
    /// Gives a new token its repositories.
    #[must_use]
    pub fn with_grant(self, grant: RepositoryGrant) -> Self {
        let hash = if self.grant.is_some() { self.hash } else { hash_with_grant(&self.hash) };
        Self { hash, grant: Some(grant), ..self }
    }

    pub fn is_valid(&self, now: OffsetDateTime) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|end| end > now)
    }

    /// Checks a presented token against this record alone. [`Lineage`] adds the token's owner and the tokens that it
    /// was made with.
    pub fn authenticate(
        &self,
        presented: &PresentedToken,
        now: OffsetDateTime,
    ) -> Result<Actor, TokenError> {
        let hash =
            if self.grant.is_some() { hash_with_grant(&presented.hash) } else { presented.hash };
        // The secret is checked first, so that only the token's owner can cause the other errors.
        let same_secret = verify_slices_are_equal(&self.hash, &hash).is_ok();
        if !same_secret || self.id != presented.id {
            return Err(TokenError::Secret);
        }
        if self.revoked_at.is_some() {
            return Err(TokenError::Revoked);
        }
        if self.expires_at.is_some_and(|end| end <= now) {
            return Err(TokenError::Expired);
        }
        Ok(self.actor())
    }

    pub fn memberships(&self) -> Memberships {
        Memberships { roles: self.roles.clone(), groups: self.groups.clone() }
    }

    fn actor(&self) -> Actor {
        let actor = Actor::new(&self.tenant, &self.principal, SignInMethod::Token(self.id));
        Actor { grant: self.grant.clone().map(Box::new), ..actor }
            .with_roles(self.roles.clone())
            .with_groups(self.groups.clone())
            .with_scopes(self.scopes.clone())
    }

    /// Returns the new `last_used_at` after a use, or `None` if the stored time is in the same minute.
    pub fn last_use_to_store(&self, now: OffsetDateTime) -> Option<OffsetDateTime> {
        let minute = now.truncate_to_minute();
        self.last_used_at.is_none_or(|stored| stored < minute).then_some(minute)
    }
}

pub(crate) fn sha256(bytes: &[u8]) -> [u8; 32] {
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, bytes).as_ref());
    hash
}

#[cfg(test)]
mod tests;
