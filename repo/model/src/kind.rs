//! The kinds of rows that the catalog stores as repositories.
//!
//! Each question about a kind is a `match` without a wildcard, so a new kind does not compile until all are answered.

use aeterna_index::RepositoryInfo;

use crate::StoredUrl;
use crate::collection::{is_of_documents, is_of_issues, is_of_pull_requests};
use crate::repository::Repository;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A git repository, or its first part.
    Git,
    /// Another part of a git repository. The parts of other kinds have the kind of their first part.
    FurtherPart,
    /// The issues and the wiki of a git repository.
    Issues,
    /// The people and organisations of a forge.
    Accounts,
    /// The files that the open pull requests of a git repository change.
    PullRequests,
    /// A folder that is no git repository.
    Folder,
    /// The working trees and clones of a project.
    WorkingFolders,
}

impl Kind {
    pub fn of(repository: &Repository) -> Self {
        Self::read(&repository.tenant, &repository.url, repository.is_further_part())
    }

    /// The index stores no URL, so folders count as [`Self::Git`] here.
    pub fn in_index(info: &RepositoryInfo) -> Self {
        Self::read(&info.tenant, "", info.whole() != info.id)
    }

    pub fn read(tenant: &str, url: &str, is_further_part: bool) -> Self {
        if is_of_issues(tenant) {
            return Self::Issues;
        } else if is_of_pull_requests(tenant) {
            return Self::PullRequests;
        }
        match StoredUrl::read(url) {
            StoredUrl::Documents { .. } => Self::Accounts,
            StoredUrl::Git(_) if is_of_documents(tenant) => Self::Accounts,
            StoredUrl::Git(_) if is_further_part => Self::FurtherPart,
            StoredUrl::Git(_) => Self::Git,
            StoredUrl::Folder { .. } => Self::Folder,
            StoredUrl::WorkingFolders { .. } => Self::WorkingFolders,
        }
    }

    /// Whether it belongs to a git repository, has its attributes, and is removed with it.
    pub fn is_dependent(self) -> bool {
        match self {
            Self::FurtherPart | Self::Issues | Self::PullRequests => true,
            Self::Git | Self::Accounts | Self::Folder | Self::WorkingFolders => false,
        }
    }

    /// Whether it is removed when the repository that it belongs to is archived.
    pub fn ends_with_archiving(self) -> bool {
        match self {
            Self::FurtherPart | Self::PullRequests => true,
            Self::Git | Self::Issues | Self::Accounts | Self::Folder | Self::WorkingFolders => {
                false
            }
        }
    }

    /// Whether it is read from a forge's API, and is removed when no connection supplies it.
    pub fn needs_connection(self) -> bool {
        match self {
            Self::Issues | Self::Accounts | Self::PullRequests => true,
            Self::Git | Self::FurtherPart | Self::Folder | Self::WorkingFolders => false,
        }
    }

    /// Whether its mirror is a snapshot of files on disk, which is written anew instead of being verified or archived.
    pub fn is_read_from_disk(self) -> bool {
        match self {
            Self::Folder | Self::WorkingFolders => true,
            Self::Git | Self::FurtherPart | Self::Issues | Self::Accounts | Self::PullRequests => {
                false
            }
        }
    }

    /// Whether its mirror receives pushes, which leave small packs and may be forced.
    pub fn receives_pushes(self) -> bool {
        match self {
            Self::Git | Self::FurtherPart | Self::PullRequests => true,
            Self::Issues | Self::Accounts | Self::Folder | Self::WorkingFolders => false,
        }
    }

    /// Whether its commits are indexed. The first part of a repository holds the whole history.
    pub fn has_history(self) -> bool {
        match self {
            Self::Git | Self::PullRequests | Self::Folder | Self::WorkingFolders => true,
            Self::FurtherPart | Self::Issues | Self::Accounts => false,
        }
    }

    /// Whether each revision is one commit with the changes of a pull request.
    pub fn holds_pull_requests(self) -> bool {
        match self {
            Self::PullRequests => true,
            Self::Git
            | Self::FurtherPart
            | Self::Issues
            | Self::Accounts
            | Self::Folder
            | Self::WorkingFolders => false,
        }
    }

    /// Whether its first update may share a segment with those of other repositories.
    pub fn may_be_batched(self) -> bool {
        match self {
            Self::Git | Self::FurtherPart | Self::Issues | Self::Accounts => true,
            Self::PullRequests | Self::Folder | Self::WorkingFolders => false,
        }
    }
}
