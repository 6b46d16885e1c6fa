//! Arguments of `repo set`.

use clap::{ArgGroup, Args};

use crate::api::repos::ChangeRequest;

#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("change").required(true).multiple(true).args(["name", "branches", "default_branch"]),
    after_help = "Only new branches are indexed. The former name still finds the repository.

Examples:
  aeterna repo set owner/name --branch main --branch 'release/*' --wait
  aeterna repo set owner/name --name owner/other"
)]
pub struct SetArgs {
    /// Name, id or URL.
    pub repository: String,
    /// New name.
    #[arg(long, value_name = "OWNER/NAME")]
    name: Option<String>,
    /// Glob of branches to index (`tags/…` for tags, `!…` to exclude), replacing the previous globs; repeatable.
    #[arg(long = "branch", value_name = "GLOB")]
    branches: Vec<String>,
    /// Index the default branch alone.
    #[arg(long, conflicts_with = "branches")]
    default_branch: bool,
    /// Wait until it is searchable.
    #[arg(long)]
    pub wait: bool,
}

impl SetArgs {
    pub fn request(&self) -> ChangeRequest {
        let has_branches = self.default_branch || !self.branches.is_empty();
        ChangeRequest {
            name: self.name.clone(),
            branches: has_branches.then(|| self.branches.clone()),
        }
    }
}
