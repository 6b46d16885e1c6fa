//! The fields that name the pull request, the submodule or the dependencies of a result.
//!
//! The server writes them at the start of a result's JSON, so that reading other results needs no second pass.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::copies::Copies;
use crate::dependencies::Dependency;
use crate::search::SearchResult;

/// The start of a result that has no [`Origin`].
const USUAL_START: &[u8] = b"{\"type\":";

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

impl Submodule {
    pub fn new(repository: impl Into<String>, path: impl Into<String>) -> Self {
        Self { repository: repository.into(), path: path.into() }
    }
}

/// The pull request or the submodule that has a result, and the packages that it lists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = ResultOrigin)]
pub struct Origin {
    /// The pull request that changes the file, for `pr:`. `commit` is then its head, and `branches` is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<PullRequest>,
    /// Set if the file was found as a part of another repository. `commit` is then the pinned commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submodule: Option<Submodule>,
    /// The files that are folded into this result, with `Prefer: copies=fold`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<Copies>,
    /// The matching packages by line, for `type:dependency`. A line has several if branches lock different versions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<Dependency>,
}

impl Origin {
    /// Returns whether a result in the JSON of an answer has one of these fields.
    pub fn occurs_in(answer: &[u8]) -> bool {
        std::str::from_utf8(answer).is_ok_and(|text| {
            text.contains("\"pullRequest\":")
                || text.contains("\"submodule\":")
                || text.contains("\"copies\":")
                || text.contains("\"dependencies\":")
        })
    }

    /// Reads these fields from the JSON of a result, as the server has written it.
    pub fn from_json(result: &[u8]) -> serde_json::Result<Self> {
        if result.starts_with(USUAL_START) {
            Ok(Self::default())
        } else {
            serde_json::from_slice(result)
        }
    }
}

/// A result with all of its fields. [`SearchResult`] cannot get new ones.
#[derive(Clone, Debug, Serialize, Deserialize, derive_more::Deref, derive_more::DerefMut)]
pub struct FoundResult {
    #[serde(flatten)]
    pub origin: Origin,
    #[serde(flatten)]
    #[deref]
    #[deref_mut]
    pub result: SearchResult,
}

impl FoundResult {
    /// Describes the matching dependencies of a line, if it has any.
    pub fn dependencies_in(&self, line: u64) -> Option<String> {
        self.dependencies_beside(line, b"")
    }

    /// Like [`Self::dependencies_in`], but does not repeat the `text` of the line.
    pub fn dependencies_beside(&self, line: u64, text: &[u8]) -> Option<String> {
        let all = &self.origin.dependencies;
        let rest = all.iter().skip(all.partition_point(|one| u64::from(one.line) < line));
        let mut found = Vec::from_iter(
            rest.take_while(|one| u64::from(one.line) == line).filter_map(|one| one.beside(text)),
        );
        found.dedup();
        (!found.is_empty()).then(|| found.join("; "))
    }

    /// Reads a result as the server has written it. This is faster than deserialising the type.
    pub fn from_json(result: &[u8]) -> serde_json::Result<Self> {
        Ok(Self { origin: Origin::from_json(result)?, result: serde_json::from_slice(result)? })
    }
}

impl From<SearchResult> for FoundResult {
    fn from(result: SearchResult) -> Self {
        Self { origin: Origin::default(), result }
    }
}
