//! Arguments of `usage`, and the arguments that name a repository.

use clap::Args;

use crate::server_args::ServerArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  aeterna usage
  aeterna usage --days 7 --by day
  aeterna usage --repository owner/name")]
pub struct UsageArgs {
    /// Number of days, today included.
    #[arg(long, value_name = "DAYS", default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=400))]
    pub days: u32,
    /// List repositories or days. Default: repositories, or days with `--repository`.
    #[arg(long, value_name = "WHAT")]
    pub by: Option<UsageBy>,
    /// Show only this repository: its name, id or URL.
    #[arg(long, value_name = "REPOSITORY")]
    pub repository: Option<String>,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Print the HTTP API's JSON response.
    #[arg(long)]
    pub json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum UsageBy {
    /// A line for each repository, the most searched first.
    Repository,
    /// A line for each day, newest first.
    Day,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct NamedArgs {
    /// Name, id or URL.
    repository: Option<String>,
    /// Id of the repository.
    #[arg(long, value_name = "ID")]
    id: Option<String>,
}

impl NamedArgs {
    pub(crate) fn typed(&self) -> &str {
        self.repository.as_deref().or(self.id.as_deref()).unwrap_or_default()
    }
}
