//! The things that a gap lists.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::document::OmitReason;

/// A repository, or something in it. It is displayed like `acme/shop#12:src/main.rs (remark)`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GapSubject {
    /// Name of the repository.
    pub repository: String,
    /// Number of a pull request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<u64>,
    /// Abbreviated id of a commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Path of a file or submodule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The line that the remark is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// Details for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remark: Option<String>,
}

impl GapSubject {
    /// Returns a whole repository.
    pub fn repository(name: impl Into<String>) -> Self {
        Self { repository: name.into(), ..Self::default() }
    }

    /// Returns a file or submodule.
    pub fn file(repository: impl Into<String>, path: impl Into<String>) -> Self {
        Self { path: Some(path.into()), ..Self::repository(repository) }
    }

    /// Returns the displayed form without the remark.
    pub fn label(&self) -> String {
        let mut label = self.repository.clone();
        if let Some(number) = self.pull_request {
            label.extend(["#", number.to_string().as_str()]);
        }
        if let Some(commit) = &self.commit {
            label.extend(["@", commit.as_str()]);
        }
        if let Some(path) = &self.path {
            label.extend([":", path.as_str()]);
        }
        label
    }
}

impl fmt::Display for GapSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.remark {
            Some(remark) => write!(f, "{} ({remark})", self.label()),
            None => f.write_str(&self.label()),
        }
    }
}

/// One of the things that a gap lists. It is displayed as the API's `items` list it.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub enum GapItem {
    /// A shard, by its number.
    #[display("shard {_0}")]
    Shard(u32),
    /// Files whose text or definitions the index lacks.
    #[display("{count}: {}", reason.explain())]
    Omitted {
        /// Number of files.
        count: u64,
        /// Why the indexer omitted them.
        reason: OmitReason,
    },
    /// Files that could not be tested for another reason.
    #[display("{count}: {cause}")]
    Files {
        /// Number of files.
        count: u64,
        /// Explanation for people.
        cause: String,
    },
    /// Files that a structural search could not parse.
    #[display("{count} {cause}")]
    Unparsed {
        /// Number of files.
        count: u64,
        /// Explanation for people.
        cause: String,
    },
    /// A repository, pull request, file or changed file.
    Subject(GapSubject),
    /// Anything else, such as a revision or a package.
    Name(String),
}

impl GapItem {
    /// Returns the number of files, if the item counts files.
    pub fn count(&self) -> Option<u64> {
        match self {
            Self::Omitted { count, .. }
            | Self::Files { count, .. }
            | Self::Unparsed { count, .. } => Some(*count),
            Self::Shard(_) | Self::Subject(_) | Self::Name(_) => None,
        }
    }

    /// If both items count files with the same cause, combines their numbers in this one, and returns true.
    pub(super) fn absorb(&mut self, other: &Self, combine: fn(u64, u64) -> u64) -> bool {
        match (self, other) {
            (Self::Omitted { count, reason }, Self::Omitted { count: added, reason: other })
                if *reason == *other =>
            {
                *count = combine(*count, *added);
                true
            }
            (Self::Files { count, cause }, Self::Files { count: added, cause: other })
            | (Self::Unparsed { count, cause }, Self::Unparsed { count: added, cause: other })
                if *cause == *other =>
            {
                *count = combine(*count, *added);
                true
            }
            _ => false,
        }
    }
}
