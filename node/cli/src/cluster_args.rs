//! Arguments of `cluster status`, `shard` and `node`.

use clap::{Args, Subcommand};

use crate::server_args::ServerArgs;

#[derive(Debug, Args)]
pub struct ClusterStatusArgs {
    /// Print the HTTP API's JSON response.
    #[arg(long)]
    pub json: bool,
    /// Print the status again whenever it changes, until Ctrl-C.
    #[arg(long)]
    pub watch: bool,
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Debug, Args)]
pub struct ShardArgs {
    #[command(subcommand)]
    pub command: ShardCommand,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Print the HTTP API's JSON response.
    #[arg(long, global = true)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub enum ShardCommand {
    /// List shards with their owners and states.
    #[command(visible_alias = "ls")]
    List,
    /// Show a shard.
    Show {
        /// Shard number.
        shard: u32,
    },
    /// Move a shard to another node; naming its current owner cancels a move.
    Move {
        /// Shard number.
        shard: u32,
        /// Node name.
        to: String,
    },
    /// Pin a shard to a node; without a node, unpin it.
    Pin {
        /// Shard number.
        shard: u32,
        /// Node name.
        to: Option<String>,
    },
    /// Move shards from full nodes to emptier ones.
    Rebalance {
        /// Show the moves without making them.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
pub struct NodeArgs {
    #[command(subcommand)]
    pub command: NodeCommand,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Print the HTTP API's JSON response.
    #[arg(long, global = true)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// List the nodes.
    #[command(visible_alias = "ls")]
    List,
    /// Move all shards off a node.
    Drain {
        /// Node name.
        node: String,
    },
    /// Let a drained node have shards again.
    Undrain {
        /// Node name.
        node: String,
    },
    /// Remove a dead node that owns no shards.
    #[command(visible_alias = "rm")]
    Remove {
        /// Node name.
        node: String,
    },
}
