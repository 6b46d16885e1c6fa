//! Traits through which the application supplies documents that do not come from git.

use std::fmt::Debug;

use aeterna_query::TicketKind;

use crate::ManagerError;
use crate::git::Document;

pub const ISSUE_BRANCHES: [&str; 3] =
    [TicketKind::Issue.branch(), TicketKind::PullRequest.branch(), TicketKind::WikiPage.branch()];

pub const ACCOUNT_BRANCHES: [&str; 2] =
    [TicketKind::User.branch(), TicketKind::Organisation.branch()];

pub const PULL_REQUEST_BRANCHES: [&str; 1] = ["pull/*"];

/// A source lists at most this many open pull requests of a repository, newest first.
pub const MAX_LISTED_PULL_REQUESTS: usize = 2000;

#[derive(Clone, Debug, Default)]
pub struct OpenPullRequests {
    pub open: Vec<OpenPullRequest>,
    /// False if the listing stopped at [`MAX_LISTED_PULL_REQUESTS`], or if the forge withholds the list.
    pub is_complete: bool,
}

#[derive(Clone, Debug, Default)]
pub struct OpenPullRequest {
    pub number: u64,
    pub title: String,
    pub author: String,
    pub url: String,
    /// The newest commit in hex; empty if the forge does not name it.
    pub head: String,
    /// The ref in the base repository, such as `refs/pull/7/head`.
    pub head_ref: String,
    pub base_branch: String,
}

pub trait DocumentSource: Debug + Send + Sync {
    /// Opens the documents at an address. Blocks.
    ///
    /// # Errors
    /// Fails with [`ManagerError::NotFound`] if the address no longer exists.
    fn open(&self, address: &str) -> Result<Box<dyn Documents>, ManagerError>;

    /// Lists the open pull requests for the companion repository with this address. Blocks, and fails like [`Self::open`].
    fn pull_requests(&self, address: &str) -> Result<OpenPullRequests, ManagerError> {
        Err(ManagerError::NotFound { what: address.to_owned() })
    }

    /// A source that is set up after the manager was opened returns false until then. The manager starts no job and no
    /// poll before, so the source must call [`RepoManager::wake_scheduler`](crate::RepoManager::wake_scheduler).
    fn is_ready(&self) -> bool {
        true
    }
}

pub trait Documents {
    /// Reads the changes since `cursor`, the position that an earlier call reached; `None` reads everything. Blocks.
    /// Returns false if more remains to be read: a long read stops early, so that the documents so far get indexed.
    fn read(&self, cursor: Option<&str>, into: &mut dyn DocumentSink)
    -> Result<bool, ManagerError>;

    fn branches(&self) -> &'static [&'static str] {
        &ISSUE_BRANCHES
    }

    /// Whether there are changes since `cursor`. Blocks.
    fn has_changed(&self, cursor: Option<&str>) -> Result<bool, ManagerError>;

    fn wiki(&self) -> Option<Wiki>;
}

pub trait DocumentSink {
    fn is_stopped(&self) -> bool;

    /// Lists branches and paths of all documents, including wiki pages and documents that were just added.
    fn paths(&mut self) -> Result<Vec<(&'static str, String)>, ManagerError>;

    /// Like [`Self::paths`], but with the folder of each document instead of its path.
    fn known(&mut self) -> Result<Vec<(&'static str, String)>, ManagerError> {
        let folder = |(branch, path): (_, String)| {
            path.rsplit_once('/').map(|(folder, _)| (branch, folder.to_owned()))
        };
        Ok(self.paths()?.into_iter().filter_map(folder).collect())
    }

    fn put(&mut self, document: Document);

    /// Records the position of the source after the documents added so far.
    fn reached(&mut self, cursor: String) -> Result<(), ManagerError>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wiki {
    pub url: String,
    /// Common prefix of the URLs of the wiki's pages.
    pub pages: String,
}
