//! Checks the permissions of an alert's owner. Alerts are evaluated outside of any request, so the
//! owner is identified by the sign-in that the alert has stored.
//!
//! While the catalog is unavailable, searches use cached permissions. The checks in this module
//! fail instead.

use aeterna_access::audit::Digest;
use aeterna_access::{Actor, SignInMethod};
use aeterna_index::RepositoryId;
use aeterna_repo::Repository;
use aeterna_repo::catalog::CatalogError;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

use super::alert_destinations::Destinations;
use super::callers::{Credential, Ended};
use super::credentials::Freshness;
use super::{Access, Control};

const TOKEN_ENDED: &str = "the token that created the alert was revoked or has expired; \
    set its destinations again, and resume it";
const ADMINISTRATOR_REPLACED: &str = "the administrator token that created the alert was replaced; \
    set its destinations again, and resume it";
const SIGN_IN_EXPIRED: &str = "the alert's owner has not signed in within `access.sign_in_days`, \
    or their provider no longer confirms the sign-in";
const SIGNED_OUT: &str = "an administrator signed the alert's owner out";
const SIGN_IN_UNKNOWN: &str = "the server no longer accepts the sign-in that created the alert";
const CLAIM_UNKNOWN: &str = "the roles or groups of the alert's owner are unknown; sign in with a browser or `aeterna login`";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    Granted,
    Denied,
    /// The owner's sign-in is invalid, so the alert must be paused. The text gives the reason.
    OwnerGone(&'static str),
}

#[derive(Debug, thiserror::Error)]
pub enum PermissionsUnavailable {
    #[error("cannot read the permissions: {0}")]
    Catalog(#[from] CatalogError),
    #[error("the permissions from the repository's forge have expired or changed")]
    Outdated,
    #[error("the owner's identity provider cannot be asked now")]
    Provider,
}

/// A sign-in that is used outside of its request. It holds no secret.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct StoredSignIn {
    pub(super) caller: Actor,
    /// Fingerprint of the administrator token, if the caller signed in with that token.
    administrator: Option<Digest>,
    #[serde(with = "time::serde::timestamp")]
    created_at: OffsetDateTime,
}

impl StoredSignIn {
    pub(super) fn credential(&self) -> Credential<'_> {
        let Self { caller, administrator, created_at } = self;
        Credential::Stored { caller, administrator: *administrator, since: Some(*created_at) }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct AlertCredential {
    /// The sign-in that last changed or resumed the alert.
    #[serde(flatten)]
    pub(super) sign_in: StoredSignIn,
    /// `None` if that sign-in has set all destinations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) destinations: Option<Destinations>,
}

impl AlertCredential {
    pub(super) fn to_text(&self) -> String {
        // Serialisation cannot fail: all map keys are strings.
        serde_json::to_string(self).unwrap_or_default()
    }
}

impl Access {
    /// Serialises the caller's sign-in, to be stored with a new alert.
    pub fn alert_credential(&self, caller: &Actor) -> String {
        AlertCredential { sign_in: self.stored_sign_in(caller), destinations: None }.to_text()
    }

    pub(super) fn stored_sign_in(&self, caller: &Actor) -> StoredSignIn {
        let administrator = if caller.sign_in == SignInMethod::AdministratorToken {
            self.control.as_ref().and_then(Control::administrator)
        } else {
            None
        };
        StoredSignIn {
            caller: caller.with_memberships(caller.memberships()).in_request(""),
            administrator,
            created_at: OffsetDateTime::now_utc(),
        }
    }

    /// Returns an alert's owner with their current roles and groups. The inner error is the reason
    /// why the alert must be paused.
    ///
    /// This asks no provider, so that its outage delays no evaluation. [`Self::destination_owner`] does, before an event leaves
    /// the server.
    pub async fn alert_actor(
        &self,
        credential: &str,
    ) -> Result<Result<Actor, &'static str>, PermissionsUnavailable> {
        let Ok(sign_in) = serde_json::from_str::<StoredSignIn>(credential) else {
            return Ok(Err(SIGN_IN_UNKNOWN));
        };
        let Some(control) = &self.control else { return Ok(Ok(sign_in.caller)) };
        let catalog = self.manager.catalog();
        let credential = sign_in.credential();
        let recorded = control.recorded_caller(catalog, credential, Freshness::Current).await?;
        Ok(recorded.map(|recorded| recorded.caller).map_err(|ended| match ended {
            Ended::Token => TOKEN_ENDED,
            Ended::AdministratorReplaced => ADMINISTRATOR_REPLACED,
            Ended::Inactive | Ended::Unchecked | Ended::NoAnswer => SIGN_IN_EXPIRED,
            Ended::SignedOut => SIGNED_OUT,
            Ended::Method | Ended::ReservedName => SIGN_IN_UNKNOWN,
            Ended::UnknownClaim | Ended::JoinedGroups => CLAIM_UNKNOWN,
        }))
    }

    /// Decides whether the owner of an alert may see a repository, by the current permissions. The
    /// repository need not be on this node.
    pub async fn alert_may_see(
        &self,
        credential: &str,
        repository: RepositoryId,
    ) -> Result<Permission, PermissionsUnavailable> {
        let owner = match self.alert_actor(credential).await? {
            Ok(owner) => owner,
            Err(reason) => return Ok(Permission::OwnerGone(reason)),
        };
        Ok(match self.with_current_permissions(repository).await? {
            Some(repository) if self.owner_finds(&owner, &repository)? => Permission::Granted,
            _ => Permission::Denied,
        })
    }

    /// Decides whether a caller may see a repository, by the current permissions. The repository
    /// need not be on this node.
    pub async fn may_see(
        &self,
        caller: &Actor,
        repository: RepositoryId,
    ) -> Result<bool, PermissionsUnavailable> {
        let repository = self.with_current_permissions(repository).await?;
        Ok(repository.is_some_and(|repository| self.may_find(caller, &repository)))
    }

    /// Reloads changed policies and forge permissions, and reads a repository from the catalog.
    /// Returns `None` if the repository was removed.
    pub async fn with_current_permissions(
        &self,
        id: RepositoryId,
    ) -> Result<Option<Repository>, PermissionsUnavailable> {
        let catalog = self.manager.catalog();
        let record = catalog.record(id).await?.filter(|record| !record.removed);
        if let Some(control) = &self.control {
            control.load_current(catalog).await?;
        }
        Ok(record.map(|record| record.repository))
    }

    /// Decides whether an owner may find a repository that [`Self::with_current_permissions`] has
    /// returned. Fails while the repository is hidden until its forge confirms the owner's access.
    pub fn owner_finds(
        &self,
        owner: &Actor,
        repository: &Repository,
    ) -> Result<bool, PermissionsUnavailable> {
        if self.may_find(owner, repository) {
            return Ok(true);
        }
        if self.is_withheld(owner, repository.id) {
            Err(PermissionsUnavailable::Outdated)
        } else {
            Ok(false)
        }
    }
}
