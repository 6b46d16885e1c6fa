//! Records which paths were left out of a repository's index.
//!
//! The shard does not interpret the rules. It stores them with the documents, so that any owner of the shard notices
//! when they change, and applies the same rules to old commits.

use serde::{Deserialize, Serialize};

use super::Shard;
use crate::IndexError;
use crate::document::RepositoryId;

/// Rules that leave paths out of the index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ExclusionRules {
    /// Patterns as in `.gitignore`.
    pub patterns: Vec<String>,
    /// The content of `.sourcegraph/ignore`.
    pub ignore_file: String,
}

/// The rules of a repository, and the work that their last change has left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Exclusions {
    /// The rules with which the documents were indexed.
    pub rules: ExclusionRules,
    /// Whether some revisions were listed with other rules.
    pub files_pending: bool,
    /// Whether some commits were read with other rules.
    pub commits_pending: bool,
}

impl Exclusions {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Shard {
    /// Returns the exclusions of a repository; none for an unknown repository.
    pub fn exclusions(&self, id: RepositoryId) -> Exclusions {
        let snapshot = self.snapshot();
        let state = snapshot.manifest.repositories.get(&id);
        state.map(|state| state.exclusions.clone()).unwrap_or_default()
    }

    /// Changes the exclusions of a repository atomically. Does nothing for an unknown repository.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn change_exclusions(
        &self,
        id: RepositoryId,
        change: impl FnOnce(&mut Exclusions),
    ) -> Result<(), IndexError> {
        self.change_state(id, |state| change(&mut state.exclusions))
    }
}
