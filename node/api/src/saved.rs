//! Repository sets and saved searches.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Alert code: only the caller's default set was searched.
pub const DEFAULT_SET: &str = "default-set";

/// The people who may use a set or saved search besides its owner. They cannot change it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Sharing {
    /// Everyone in the owner's tenant.
    pub everyone: bool,
    /// Names of principals.
    pub people: BTreeSet<String>,
    pub groups: BTreeSet<String>,
}

/// The members of a set: all repositories that match one of these fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SetDefinition {
    /// Whole names, and globs such as `payments/*`.
    pub repositories: BTreeSet<String>,
    pub topics: BTreeSet<String>,
    /// A query of `repo:`, `org:`, `topic:`, `is:`, `fork:` and `archived:`; may be empty.
    pub query: String,
}

/// The fields that sets and saved searches have in common.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct SavedSummary {
    pub name: String,
    pub owner: String,
    /// How the caller can refer to the item: `name` if that is enough, else `@owner/name`.
    pub reference: String,
    pub description: String,
    /// Present only for the item's owner, and for others who may change the item.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_with: Option<Sharing>,
    pub updated_at: String,
}

impl SavedSummary {
    pub fn full_name(&self) -> String {
        format!("@{}/{}", self.owner, self.name)
    }

    /// Describes who may use the item, for lists.
    pub fn audience(&self) -> String {
        match &self.shared_with {
            None => "you".to_owned(),
            Some(sharing) if sharing.everyone => "everyone".to_owned(),
            Some(sharing) if *sharing == Sharing::default() => "nobody".to_owned(),
            Some(Sharing { people, groups, .. }) => {
                let groups = groups.iter().map(|group| format!("group {group}"));
                people.iter().cloned().chain(groups).collect::<Vec<_>>().join(", ")
            }
        }
    }
}

/// A named set of repositories.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct RepositorySet {
    #[serde(flatten)]
    pub summary: SavedSummary,
    /// Present only for the set's owner, and for others who may change the set. The query `type:repo set:NAME` lists
    /// the members that the caller may find.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub definition: Option<SetDefinition>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct RepositorySets {
    /// The caller's own sets and those shared with the caller, by name.
    pub sets: Vec<RepositorySet>,
    /// The caller's default set, as `@owner/name`.
    pub default_set: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SetRequest {
    pub definition: SetDefinition,
    #[serde(default)]
    pub description: String,
    /// Default: nobody.
    #[serde(default)]
    pub shared_with: Sharing,
}

/// The set that a person's queries search unless they have `set:`, `repo:` or `org:`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DefaultSet {
    /// `name` or `@owner/name`; `global` for all repositories.
    pub name: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct SavedSearch {
    #[serde(flatten)]
    pub summary: SavedSummary,
    pub query: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SavedSearches {
    /// The caller's own searches and those shared with the caller, by name.
    pub searches: Vec<SavedSearch>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SavedSearchRequest {
    pub query: String,
    #[serde(default)]
    pub description: String,
    /// Default: nobody.
    #[serde(default)]
    pub shared_with: Sharing,
}
