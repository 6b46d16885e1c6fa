//! Arguments of `request`.

use clap::{Args, Subcommand};

use crate::server_args::ServerArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  aeterna request create https://example.com/owner/name --reason 'payments calls it'
  aeterna request list --state pending
  aeterna request approve 0190a7f0-0000-7000-8000-000000000000 --wait")]
pub struct RequestArgs {
    #[command(subcommand)]
    pub command: RequestCommand,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Print the HTTP API's JSON response.
    #[arg(long, global = true)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub enum RequestCommand {
    /// Request a repository.
    Create {
        /// URL (https://, ssh://, file://, user@host:path) or local path.
        url: String,
        /// Why it is needed.
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Repository name. Default: derived from the URL.
        #[arg(long, value_name = "OWNER/NAME")]
        name: Option<String>,
        /// Glob of branches to index, as in `aeterna repo add`; repeatable.
        #[arg(long = "branch", value_name = "GLOB")]
        branches: Vec<String>,
    },
    /// List requests, newest first.
    #[command(visible_alias = "ls")]
    List {
        /// Filter by state: pending, approved, rejected or cancelled.
        #[arg(long)]
        state: Option<String>,
        /// List only your own.
        #[arg(long)]
        mine: bool,
    },
    /// Show a request: its state, the decision and the repository.
    Show {
        /// Id of the request.
        id: String,
    },
    /// Approve a request and index the repository.
    Approve {
        #[command(flatten)]
        decision: DecisionArgs,
        /// Wait until the repository is searchable.
        #[arg(long)]
        wait: bool,
    },
    /// Reject a request.
    Reject(DecisionArgs),
    /// Withdraw a request of your own.
    Cancel(DecisionArgs),
}

#[derive(Debug, Args)]
pub struct DecisionArgs {
    /// Id of the request.
    pub id: String,
    /// Reason for the decision.
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    pub comment: String,
}
