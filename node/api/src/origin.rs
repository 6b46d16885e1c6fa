//! The pull request or the submodule that has a result.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An open pull request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PullRequest {
    /// Number of the pull request in its repository.
    pub number: u64,
    pub title: String,
    /// Login name of the author; empty for a deleted user.
    pub author: String,
    /// URL of its page on the forge.
    pub url: String,
}

impl From<&aeterna_index::PullRequest> for PullRequest {
    fn from(stored: &aeterna_index::PullRequest) -> Self {
        Self {
            number: stored.number,
            title: stored.title.clone(),
            author: stored.author.clone(),
            url: stored.url.clone(),
        }
    }
}

/// The place at which a searched repository includes the repository of a result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ResultSubmodule)]
pub struct Submodule {
    /// Name of the outermost parent repository.
    pub repository: String,
    /// Path of the submodule's folder in that repository. The result's `path` continues it.
    pub path: String,
}
