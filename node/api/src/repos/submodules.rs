//! The submodules of a revision.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The submodules of a revision, without nested ones.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SubmoduleList {
    /// In the order of `.gitmodules`.
    pub submodules: Vec<SubmoduleEntry>,
    /// Whether the revision has more than the 1,000 that are listed.
    pub truncated: bool,
}

/// A submodule, and its repository on this server.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct SubmoduleEntry {
    /// Path from the parent's root.
    pub path: String,
    /// The path's bytes in base64, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path_base64: Option<String>,
    /// Id of the pinned commit.
    pub commit: String,
    /// Name of the submodule's repository; null if the caller finds none on this server.
    pub repository: Option<String>,
    /// The absolute URL or path with which to add it, without any password.
    pub url: Option<String>,
    /// The branch that `.gitmodules` names, as the repository at `url` calls it.
    pub branch: Option<String>,
    /// Why `url` is null.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
}

/// Commits of a repository that other repositories pin as a submodule.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PinnedCommits {
    /// From 1 to 100 full commit ids, in lower case.
    pub commits: Vec<String>,
}

impl PinnedCommits {
    /// Maximum number of commits in one request.
    pub const MAX: usize = 100;
}
