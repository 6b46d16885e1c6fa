//! Searches submodules at their pinned commits, as if their files were in a folder of the parent.
//!
//! The engine knows no URLs, and a submodule may be on another node. So the caller takes two steps. It lists the
//! gitlinks, and finds their repositories. It then passes them back as [`Mount`]s, to list nested ones and to search.

pub(crate) mod listing;
pub(crate) mod mounted;
pub(crate) mod paths;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

use super::compile::query::CompiledFilter;
use super::{Finding, MatchKind};
use crate::document::{ForgeTexts, RepositoryId, RepositoryInfo, RevisionName};

/// Code of the error with which [`SubmoduleStep::Detect`] ends a search.
pub const SELECTS_SUBMODULES: &str = "selects-submodules";

/// What a search does with submodules.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SubmoduleScope {
    /// The step to take.
    pub step: SubmoduleStep,
    /// The submodules that the step applies to.
    pub mounts: Vec<Mount>,
}

/// A step of a search with submodules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SubmoduleStep {
    /// Searches as usual, but fails before the first result if `path:` selects a submodule.
    Detect,
    /// Finds no files. Lists the gitlinks in the mounts, or without mounts those in the selected repositories.
    List,
    /// Searches the selected repositories and the mounts. The caller reports the other submodules.
    Search,
}

/// A repository that the query selects, and that has submodules.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parent {
    /// Its name and attributes.
    pub info: RepositoryInfo,
    /// Its topics and description.
    pub texts: ForgeTexts,
    /// The name, commit and time of indexing of its main revision.
    head: (RevisionName, String, u64),
}

/// A repository in a folder of a parent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Mount {
    /// The outermost parent, to which filters on repositories and revisions apply.
    pub parent: Parent,
    /// Path from the parent's root, with a final `/`.
    pub folder: String,
    /// The submodule's repository, or all of its parts.
    pub parts: Vec<RepositoryId>,
    /// The pinned commits, each with the parent's revisions that pin it.
    pub pins: BTreeMap<String, Vec<RevisionName>>,
}

/// The gitlinks of a parent or a mount. A repository in parts has one listing for each part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gitlinks {
    /// The outermost parent.
    pub parent: Parent,
    /// The repository that has the gitlinks.
    pub holder: RepositoryId,
    /// The holder's [folder](Mount::folder); empty for the parent.
    pub folder: String,
    /// Each version of `.gitmodules`, with the parent's revisions that have it.
    pub gitmodules: Vec<(String, Vec<RevisionName>)>,
    /// The path and commit of each gitlink, with the parent's revisions that have it.
    pub links: Vec<(String, String, Vec<RevisionName>)>,
    /// Paths of the gitlinks that leave the answer complete if they have no repository.
    pub optional: Vec<String>,
}

/// What a search has learned about submodules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SubmoduleReport {
    /// The result of [`SubmoduleStep::List`].
    pub listed: Vec<Gitlinks>,
    /// Some repositories with content that was not searched: in submodules if the flag is set, and else in Git LFS.
    pub unsearched: Vec<(String, bool)>,
}

/// The place of a result's repository in a parent.
#[derive(Clone, Debug)]
pub struct FoundSubmodule {
    /// Name of the outermost parent.
    pub repository: String,
    /// The submodule's folder, from the parent's root.
    pub path: String,
}

impl SubmoduleReport {
    pub(crate) fn is_empty(&self) -> bool {
        self.listed.is_empty() && self.unsearched.is_empty()
    }
}

impl Mount {
    /// Returns the name of the submodule in messages.
    pub fn name(&self) -> String {
        format!("{}:{}", self.parent.info.name, self.folder.trim_end_matches('/'))
    }
}

impl Parent {
    /// Returns the parent as a result, on a node that lacks its shard.
    pub(crate) fn result(&self, documents: u64) -> Finding {
        let (branch, commit, indexed_at) = self.head.clone();
        Finding {
            commit,
            branches: vec![branch],
            indexed_at: SystemTime::UNIX_EPOCH + Duration::from_millis(indexed_at),
            description: self.texts.description.clone(),
            match_count: documents,
            ..Finding::new(MatchKind::Repository, Arc::new(self.info.clone()))
        }
    }

    /// Returns the revision that is read if none is named.
    pub(crate) fn default_revision(&self) -> &RevisionName {
        self.info.default_branch.as_ref().unwrap_or(&self.head.0)
    }

    fn passes(&self, filter: &CompiledFilter, revision: Option<&str>) -> Option<bool> {
        filter.passes(&self.info, &self.texts, revision)
    }
}
