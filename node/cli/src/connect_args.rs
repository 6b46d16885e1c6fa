//! Arguments of `connect`.

use clap::{Args, Subcommand};

use crate::server_args::ServerArgs;

#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    arg_required_else_help = true,
    after_help = "A forge that needs a login uses the credential of its host: `aeterna credential add git.example.com`.

Connecting a URL again changes the options that are named; all others keep their values. To reset one:
  --include '' --exclude '' --exclude-path '' --topic '' --branch '' --max-size 0
  --no-forks=false --no-archived=false --issues=false --pull-requests=false
  --permissions policies      the policies alone then decide who finds private repositories

Examples:
  aeterna connect https://git.example.com/acme           an organisation, group or user
  aeterna connect https://git.example.com --no-forks     everything that the credential may see
  aeterna connect github.com/acme --include 'api-*' --wait
  aeterna connect github.com/acme --branch 'release/*'   also these branches of each repository
  aeterna connect list"
)]
pub struct ConnectArgs {
    #[command(subcommand)]
    pub command: Option<ConnectCommand>,
    #[command(flatten)]
    pub add: AddForgeArgs,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Print the HTTP API's JSON response.
    #[arg(long, global = true)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub struct AddForgeArgs {
    /// URL of a forge, or of an organisation, group or user on it.
    pub url: Option<String>,
    /// Kind of forge: github, gitlab, gitea (also Forgejo), bitbucket, bitbucket-dc (Data Center), azure (Azure DevOps),
    /// gerrit, or list for a text with a URL in each line. Default: detected.
    #[arg(long)]
    pub kind: Option<String>,
    /// Only repositories whose name matches this glob; repeatable.
    #[arg(long, value_name = "GLOB")]
    pub include: Vec<String>,
    /// Skip repositories whose name matches this glob; repeatable.
    #[arg(long, value_name = "GLOB")]
    pub exclude: Vec<String>,
    /// Glob of branches to index besides the default branch (`tags/…` for tags, `!…` to exclude); repeatable. A
    /// repository with globs of its own keeps them.
    #[arg(long = "branch", value_name = "GLOB")]
    pub branches: Vec<String>,
    /// Leave paths out of the index of each repository, by a pattern as in .gitignore; repeatable.
    #[arg(long = "exclude-path", value_name = "PATTERN")]
    pub exclude_paths: Vec<String>,
    /// Also index the files that open pull requests change: `pr:open` searches them.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub pull_requests: Option<bool>,
    /// Only repositories with this topic; repeatable.
    #[arg(long = "topic", value_name = "TOPIC")]
    pub topics: Vec<String>,
    /// Skip forks.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub no_forks: Option<bool>,
    /// Skip archived repositories.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub no_archived: Option<bool>,
    /// Also issues, pull requests, wikis, users and organisations: `type:issue`, `type:pr`, `type:wiki`, `type:user` and
    /// `type:org` search them.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub issues: Option<bool>,
    /// Skip repositories larger than this many MiB; 0 for any size.
    #[arg(long, value_name = "MIB")]
    pub max_size: Option<u64>,
    /// Who finds its private repositories: only people who may read them on the forge, or everyone whom the policies
    /// allow. Default for a new connection: forge. Choosing policies needs an administrator.
    #[arg(long, value_parser = ["policies", "forge"])]
    pub permissions: Option<String>,
    /// Wait until all repositories are added.
    #[arg(long)]
    pub wait: bool,
}

#[derive(Debug, Subcommand)]
pub enum ConnectCommand {
    /// List connections.
    #[command(visible_alias = "ls")]
    List,
    /// Show a connection.
    Show {
        /// URL or id.
        #[arg(value_name = "URL")]
        which: String,
    },
    /// Query a forge for its repositories now.
    Sync {
        /// URL or id.
        #[arg(value_name = "URL")]
        which: String,
        /// Wait until all repositories are added.
        #[arg(long)]
        wait: bool,
    },
    /// Remove a connection. Its repositories stay searchable.
    #[command(name = "rm", visible_alias = "remove")]
    Remove {
        /// URL or id.
        #[arg(value_name = "URL")]
        which: String,
    },
}
