//! Arguments of `definitions`, `references`, `implementations` and `scip`.

use std::path::PathBuf;

use aeterna_node_api::navigation::PositionParameters;
use clap::{Args, Subcommand};

use super::server_args::ServerArgs;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  aeterna references Cart.total --repo owner/name
  aeterna definitions owner/name:src/cart.rs:4:15
  aeterna references owner/name@release:src/cart.rs:4:total")]
pub struct PositionArgs {
    /// A name such as `total` or `Cart.total`, or the position `owner/name:path:line:column`. The column may be replaced
    /// by a name that occurs in that line. `owner/name@revision` selects a branch, tag or commit.
    #[arg(value_parser = position, value_name = "NAME|POSITION")]
    pub position: PositionParameters,
    /// The repository that defines the name. Default: any.
    #[arg(long, value_name = "REPOSITORY")]
    pub repo: Option<String>,
    /// Branch, tag or commit. Default: the default branch.
    #[arg(long, value_name = "REVISION")]
    pub rev: Option<String>,
    /// Maximum number of files with results. Default: 100 on a terminal, and all in a pipe.
    #[arg(long, value_name = "NUMBER")]
    pub files: Option<u32>,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Print the HTTP API's JSON response.
    #[arg(long)]
    pub json: bool,
}

/// For a name without a position, only `name` is set.
fn position(typed: &str) -> Result<PositionParameters, &'static str> {
    let start = match typed.rsplit_once('(') {
        Some((before_arguments, _)) if typed.ends_with(')') => before_arguments,
        _ => typed,
    };
    if !typed.is_empty() && !start.replace("::", "").contains([':', '/', ' ']) {
        let name = Some(typed.to_owned());
        return Ok(PositionParameters { name, ..PositionParameters::default() });
    }
    let parse = || {
        let (line, last) = typed.rsplit_once(':')?;
        let column = last.parse().ok();
        let name = column.is_none().then(|| last.to_owned());
        Some(PositionParameters { column, name, ..PositionParameters::of_line(line)? })
    };
    parse()
        .ok_or("give a name such as Cart.total, or a position such as owner/name:src/main.rs:12:5")
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  aeterna scip upload index.scip --repo owner/name --commit \"$(git rev-parse HEAD)\"
  aeterna scip list --repo owner/name")]
pub struct ScipArgs {
    #[command(subcommand)]
    pub command: ScipCommand,
}

#[derive(Debug, Subcommand)]
pub enum ScipCommand {
    /// Upload the index of a commit.
    Upload {
        /// The file that the indexer wrote.
        file: PathBuf,
        /// The commit that the indexer has read, or a branch or tag at that commit.
        #[arg(long, value_name = "COMMIT")]
        commit: String,
        /// The folder in which the indexer ran, from the repository's root. Default: the root.
        #[arg(long, value_name = "FOLDER")]
        root: Option<String>,
        #[command(flatten)]
        of: RepositoryArgs,
        /// Print the HTTP API's JSON response.
        #[arg(long)]
        json: bool,
    },
    /// List the indexes of a repository.
    List {
        #[command(flatten)]
        of: RepositoryArgs,
        /// Print the HTTP API's JSON response.
        #[arg(long)]
        json: bool,
    },
    /// Delete an index.
    Delete {
        /// Id of the index.
        id: String,
        #[command(flatten)]
        of: RepositoryArgs,
    },
}

#[derive(Debug, Args)]
pub struct RepositoryArgs {
    /// Name, id or URL of the repository.
    #[arg(long, value_name = "REPOSITORY")]
    pub repo: String,
    #[command(flatten)]
    pub server: ServerArgs,
}
