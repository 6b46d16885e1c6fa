//! The things that gaps and alerts are about.

use aeterna_index::OmitReason;
use aeterna_index::search::{self as engine, GapItem};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The `omission` of files that a structural search could not parse.
const UNPARSED: &str = "unparsed";

/// Something that a gap or an alert is about. It has `repository`, `shard`, `fileCount` or `name`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct GapSubject {
    /// Name of a repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// Number of a pull request of the repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<u64>,
    /// Abbreviated id of a commit of the repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The branch, tag or commit of a file that the default branch lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_revision: Option<String>,
    /// Path of a file or submodule in the repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Line in the file, from 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// Number of a shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<u32>,
    /// Number of files that were left out for the same reason. A few of them follow as further subjects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_count: Option<u64>,
    /// Why these files were left out: `unparsed`, or a reason of a file that is not indexed, such as `too-large`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub omission: Option<String>,
    /// Any other name, such as a revision, a package or a word of the query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Human-readable details.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remark: Option<String>,
}

impl GapSubject {
    pub fn named(name: impl Into<String>) -> Self {
        Self { name: Some(name.into()), ..Self::default() }
    }

    fn files(count: u64, omission: Option<String>, remark: String) -> Self {
        Self { file_count: Some(count), omission, remark: Some(remark), ..Self::default() }
    }

    /// Returns `None` for a kind of subject that a later release has added.
    pub(crate) fn into_item(self) -> Option<GapItem> {
        if let Some(repository) = self.repository {
            let Self { pull_request, commit, path, line, remark, .. } = self;
            let subject =
                engine::GapSubject { repository, pull_request, commit, path, line, remark };
            return Some(GapItem::Subject(subject));
        }
        let Some(count) = self.file_count else {
            return self.shard.map(GapItem::Shard).or(self.name.map(GapItem::Name));
        };
        let cause = self.remark.unwrap_or_default();
        if self.omission.as_deref() == Some(UNPARSED) {
            return Some(GapItem::Unparsed { count, cause });
        }
        Some(match OmitReason::ALL.into_iter().find(|reason| code(*reason) == self.omission) {
            Some(reason) => GapItem::Omitted { count, reason },
            None => GapItem::Files { count, cause },
        })
    }
}

fn code(reason: OmitReason) -> Option<String> {
    Some(serde_json::to_value(reason).ok()?.as_str()?.to_owned())
}

impl From<GapItem> for GapSubject {
    fn from(item: GapItem) -> Self {
        match item {
            GapItem::Shard(number) => Self { shard: Some(number), ..Self::default() },
            GapItem::Omitted { count, reason } => {
                Self::files(count, code(reason), reason.explain().to_owned())
            }
            GapItem::Files { count, cause } => Self::files(count, None, cause),
            GapItem::Unparsed { count, cause } => {
                Self::files(count, Some(UNPARSED.to_owned()), cause)
            }
            GapItem::Subject(subject) => {
                let engine::GapSubject { repository, pull_request, commit, path, line, remark } =
                    subject;
                Self {
                    repository: Some(repository),
                    pull_request,
                    commit,
                    path,
                    line,
                    remark,
                    ..Self::default()
                }
            }
            GapItem::Name(name) => Self::named(name),
        }
    }
}
