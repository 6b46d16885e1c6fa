//! Recovers what the manifests of released versions do not record.

use crate::document::{BranchKind, RepositoryInfo};

/// Recognises working folders by the names that the local server gives to their repository and their branches.
pub(super) fn branch_kind(info: &RepositoryInfo) -> BranchKind {
    let default = info.default_branch.as_deref().unwrap_or_default();
    match default.starts_with(RepositoryInfo::ON_DISK) && info.name.starts_with("local/") {
        true => BranchKind::WorkingFolders,
        false => BranchKind::Revisions,
    }
}
