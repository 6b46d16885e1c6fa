//! Records the open pull requests of a repository whose revisions hold the files that they change.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Shard;
use super::manifest::RepositoryState;
use crate::IndexError;
use crate::document::{RepositoryId, RevisionName};

const BRANCH_PREFIX: &str = "pull/";

/// An open pull request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullRequest {
    /// Number on the forge.
    pub number: u64,
    /// Title on the forge.
    pub title: String,
    /// The author's login.
    pub author: String,
    /// Address of its page on the forge.
    pub url: String,
    /// The latest commit on the forge.
    pub head: String,
    /// The commit with only the changed files of `head`. The [branch](Self::branch) is searched while it is at this commit.
    pub tip: String,
    /// The reason why its latest files are not indexed. `head` and `tip` may still name earlier ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_out: Option<String>,
}

impl PullRequest {
    /// Returns the name of the revision that has its files.
    pub fn branch(&self) -> RevisionName {
        format!("{BRANCH_PREFIX}{}", self.number)
    }
}

/// The open pull requests of one repository.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PullRequests {
    /// Sorted by number.
    pub open: Vec<PullRequest>,
    /// Whether the forge has more than these.
    pub has_unlisted: bool,
    /// Whether a later attempt to update this list has failed.
    #[serde(default)]
    pub is_outdated: bool,
}

impl PullRequests {
    /// Returns the pull request with this number.
    pub fn get(&self, number: u64) -> Option<&PullRequest> {
        self.open.get(self.open.binary_search_by_key(&number, |one| one.number).ok()?)
    }

    /// Reverses [`PullRequest::branch`].
    pub fn of_branch(&self, name: &str) -> Option<&PullRequest> {
        self.get(name.strip_prefix(BRANCH_PREFIX)?.parse().ok()?)
    }
}

impl RepositoryState {
    pub(crate) fn pull_requests(&self) -> Option<&PullRequests> {
        self.pull_requests.as_deref()
    }

    /// Returns the pull request whose current files a revision holds.
    pub(crate) fn pull_request_in(&self, revision: &str) -> Option<&PullRequest> {
        let found = self.pull_requests()?.of_branch(revision)?;
        (self.revisions.get(revision)?.commit == found.tip).then_some(found)
    }

    /// Whether it has the files of pull requests without their list. An owner of an earlier release drops the list.
    pub(crate) fn lacks_pull_requests(&self) -> bool {
        self.pull_requests.is_none()
            && self.revisions.keys().any(|name| name.starts_with(BRANCH_PREFIX))
    }
}

impl Shard {
    /// Returns the pull requests that were set for a repository.
    pub fn pull_requests(&self, id: RepositoryId) -> Option<Arc<PullRequests>> {
        self.snapshot().manifest.repositories.get(&id)?.pull_requests.clone()
    }

    /// Sets the pull requests that `pr:` selects in a repository. Does nothing for an unknown repository.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn set_pull_requests(
        &self,
        id: RepositoryId,
        list: PullRequests,
    ) -> Result<(), IndexError> {
        if self.pull_requests(id).as_deref() == Some(&list) {
            return Ok(());
        }
        self.change_state(id, |state| state.pull_requests = Some(Arc::new(list)))
    }
}
