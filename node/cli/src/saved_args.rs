//! Arguments of `aeterna set` and `aeterna saved`.

use clap::{Args, Subcommand};

use crate::server_args::ServerArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  aeterna set save payments 'payments/*' shop/checkout --topic billing --share-group payments
  aeterna search 'set:payments refund'
  aeterna set default payments")]
pub struct SetsArgs {
    #[command(subcommand)]
    pub command: SetsCommand,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Debug, Subcommand)]
pub enum SetsCommand {
    /// Create or replace a set.
    Save {
        /// Name of the set.
        name: String,
        /// Names of repositories, and globs such as `payments/*`.
        #[arg(value_name = "REPOSITORY", required_unless_present_any = ["topic", "query"])]
        repositories: Vec<String>,
        /// Include the repositories with this topic; can be repeated.
        #[arg(long)]
        topic: Vec<String>,
        /// Include the repositories that match this query, such as `org:shop -is:archived`.
        #[arg(long, allow_hyphen_values = true)]
        query: Option<String>,
        #[command(flatten)]
        details: DetailArgs,
    },
    /// Choose the set that your queries search unless they have `set:`, `repo:` or `org:`.
    Default {
        /// Name of the set; `global` for all repositories.
        name: String,
    },
    #[command(flatten)]
    Common(CommonCommand),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  aeterna saved save todos 'TODO lang:rust' --share-everyone
  aeterna search --saved todos")]
pub struct SavedArgs {
    #[command(subcommand)]
    pub command: SavedCommand,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Debug, Subcommand)]
pub enum SavedCommand {
    /// Create or replace a saved search.
    Save {
        /// Name of the search.
        name: String,
        /// The query, as one argument.
        query: String,
        #[command(flatten)]
        details: DetailArgs,
    },
    #[command(flatten)]
    Common(CommonCommand),
}

#[derive(Debug, Subcommand)]
pub enum CommonCommand {
    /// List your own, and those that are shared with you.
    List {
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Show a set or saved search.
    Show {
        /// `NAME` or `@OWNER/NAME`.
        name: String,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Delete a set or saved search of your own.
    Delete {
        /// Name of the set or saved search.
        name: String,
    },
}

#[derive(Debug, Args)]
pub struct DetailArgs {
    /// One-line description.
    #[arg(long, value_name = "TEXT")]
    pub description: Option<String>,
    /// Share it with this person; can be repeated.
    #[arg(long, value_name = "PRINCIPAL")]
    pub share: Vec<String>,
    /// Share it with this group; can be repeated.
    #[arg(long, value_name = "GROUP")]
    pub share_group: Vec<String>,
    /// Share it with everyone in your tenant.
    #[arg(long)]
    pub share_everyone: bool,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}
