//! The copies and the other versions that are folded into a result.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::report::total;
use crate::revision_names::at_revision;
use crate::search::Count;

/// The value of the header `Prefer` that asks for folded copies.
pub const FOLD_COPIES: &str = "copies=fold";
/// Maximum number of copies that a result lists.
pub const LISTED_COPIES: usize = 10;
/// Number of copies that a line of text names.
const NAMED_COPIES: usize = 2;
/// Number of branches with other versions that a line of text names.
const NAMED_VERSIONS: usize = 3;

/// Files with the content of a result, and its versions in vendored code and forks. No page has them as results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Copies {
    /// If this is a lower bound, later pages may have further copies.
    pub count: Count,
    /// The first ten copies.
    pub files: Vec<CopiedFile>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct CopiedFile {
    /// Name of the repository, `owner/name`.
    pub repository: String,
    pub repository_id: String,
    pub path: String,
    /// The first branch or tag that has the file.
    pub revision: String,
    /// The branch, tag or commit that names the file, if the default branch lacks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub other_revision: Option<String>,
    /// 1-based line of the first match.
    pub line: u32,
}

impl CopiedFile {
    /// Returns `owner/name:path`, or `owner/name@revision:path` outside the default branch.
    pub fn name(&self) -> String {
        format!("{}:{}", at_revision(&self.repository, self.other_revision.as_deref()), self.path)
    }
}

impl Copies {
    /// Returns `and 7 copies`.
    pub fn label(&self) -> String {
        let noun = if self.count.value == 1 { "copy" } else { "copies" };
        format!("and {} {noun}", total(self.count))
    }

    /// Returns the label with the first copies. `name` must escape control characters.
    pub fn described(&self, name: &dyn Fn(&CopiedFile) -> String) -> String {
        let mut names = Vec::from_iter(self.files.iter().take(NAMED_COPIES).map(name));
        if self.count.value > names.len() as u64 {
            names.push("…".to_owned());
        }
        format!("{}: {}", self.label(), names.join(", "))
    }
}

/// Returns `other versions: release/3, release/2, release/1 and 4 more`, or `None` if there are no branches.
pub fn describe_versions(branches: &[String]) -> Option<String> {
    if branches.is_empty() {
        return None;
    }
    let (named, others) = branches.split_at(branches.len().min(NAMED_VERSIONS));
    let mut line = format!("other versions: {}", named.join(", "));
    if !others.is_empty() {
        line.push_str(&format!(" and {} more", others.len()));
    }
    Some(line)
}

pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
