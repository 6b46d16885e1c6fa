//! Sets of people who read many repositories: teams, groups and organisations.
//!
//! A forge's list of a repository's readers repeats all their members. It is much cheaper to read each set once, and only the
//! direct members of each repository. A set's name is a path that ends in `/`, so that a prefix selects related sets.

use std::collections::BTreeSet;

use async_trait::async_trait;

use super::error::ForgeError;
use super::members::Members;
use super::repository::{ListedRepository, Readers};

/// Has no members, but names the sets of a GitHub organisation.
pub const INDEX: &str = "index/";
/// All members of a GitHub organisation.
pub const ORGANISATION: &str = "members/";
/// The people who read every repository of a GitHub organisation.
pub(crate) const BASE: &str = "base/";
pub(crate) const TEAMS: &str = "team/";
pub(crate) const GROUPS: &str = "group/";

pub fn team_set(slug: &str) -> String {
    format!("{TEAMS}{slug}/")
}

/// Returns the number of requests that a list of GitHub or GitLab takes.
pub fn requests_for(entries: usize) -> i64 {
    i64::try_from(entries / 100 + 1).unwrap_or(1)
}

#[derive(Clone, Debug, Default)]
pub struct Set {
    pub members: Members,
    /// Whether the forge hides from the credential which of the members are disabled.
    pub is_unconfirmed: bool,
    /// For a team, the ids of its repositories.
    pub repositories: Option<BTreeSet<String>>,
    /// Only [`INDEX`] has these.
    pub names: Vec<String>,
    pub requests: i64,
}

/// A team or group, as a webhook names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Team {
    Github { organisation: Option<String>, slug: String },
    Gitlab { id: u64 },
}

/// What the membership of a team affects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reach {
    /// Prefixes of the sets that a new member joins.
    pub sets: Vec<String>,
    /// `None` if the forge does not tell.
    pub repositories: Option<BTreeSet<String>>,
}

#[async_trait]
pub trait Sets: Send + Sync {
    /// Returns `None` if the forge has no such set, or does not show all of it to the credential.
    async fn set(&self, name: &str) -> Result<Option<Set>, ForgeError>;

    /// Returns the readers of a repository besides its teams and its [sets](crate::ListedRepository::sets).
    async fn direct_readers(&self, repository: &ListedRepository) -> Result<Readers, ForgeError>;

    async fn reach(&self, team: &Team) -> Result<Option<Reach>, ForgeError>;
}

/// Treats a list that the credential may not read like a missing one.
pub(crate) fn unless_refused<T>(
    found: Result<Option<T>, ForgeError>,
) -> Result<Option<T>, ForgeError> {
    match found {
        Err(
            ForgeError::SignIn { status: 403, .. }
            | ForgeError::Unexpected { .. }
            | ForgeError::Moved { .. },
        ) => Ok(None),
        found => found,
    }
}
