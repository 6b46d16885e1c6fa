//! Commands and flags. Help, completions and man pages are generated from these definitions and the `*_args` modules.

use std::path::PathBuf;

use clap::builder::PossibleValuesParser;
use clap::{ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};

use super::access_args::{AuditArgs, LoginArgs, PolicyArgs, TokenArgs};
use super::alert_args::AlertArgs;
use super::cluster_args::{BackupArgs, ClusterArgs, NodeArgs, ShardArgs};
pub use super::cluster_args::{StorageArgs, StorageCommand};
use super::connect_args::ConnectArgs;
use super::credential_args::CredentialArgs;
use super::navigation_args::{PositionArgs, ScipArgs};
use super::repo_args::SetArgs;
use super::request_args::RequestArgs;
use super::saved_args::{SavedArgs, SetsArgs};
use super::search_args::SearchArgs;
pub use super::server_args::ServerArgs;
use super::usage_args::{NamedArgs, UsageArgs};
use crate::config::FlagValue;
use crate::help::PAGES;

const EXAMPLES: &str = "Examples:
  aeterna serve --index .                      index this repository and serve
  aeterna search 'fn main lang:rust'           search
  aeterna repo add https://example.com/a/b     index another repository
  aeterna repo list                            list repositories and their state

`aeterna docs` prints the documentation; each server has it at /help.";

const SERVER_HERE: &str =
    "Run it on the machine or in the container of the server, with the server's configuration.";

/// Prefix of the long form of some commands: `aeterna code-search repo` is `aeterna repo`.
const PREFIX: &str = "code-search";
const PREFIXED_COMMANDS: [&str; 8] =
    ["search", "repo", "request", "cluster", "shard", "node", "storage", "usage"];

/// Implements the clap traits by hand, so that a command parses to the same [`Command`] with and without [`PREFIX`].
#[derive(Debug)]
pub struct Cli {
    pub command: Command,
}

impl Parser for Cli {}

impl CommandFactory for Cli {
    fn command() -> clap::Command {
        let group =
            |name| clap::Command::new(name).subcommand_required(true).arg_required_else_help(true);
        let is_prefixed = |command: &clap::Command| PREFIXED_COMMANDS.contains(&command.get_name());
        let program = Command::augment_subcommands(group("aeterna"));
        let long_forms = program.get_subcommands().filter(|command| is_prefixed(command));
        let long_forms =
            long_forms.enumerate().map(|(index, command)| command.clone().display_order(index));
        let prefix =
            group(PREFIX).about("Search code and manage what is indexed").subcommands(long_forms);
        program
            .mut_subcommands(|command| {
                match command.get_about().filter(|_| is_prefixed(&command)) {
                    Some(about) => {
                        let about =
                            format!("{about} (short for `{PREFIX} {}`)", command.get_name());
                        command.about(about)
                    }
                    None => command,
                }
            })
            .subcommand(prefix)
            .about("Exact code search over git repositories")
            .version(env!("CARGO_PKG_VERSION"))
            .propagate_version(true)
            .after_help(EXAMPLES)
    }

    fn command_for_update() -> clap::Command {
        Self::command()
    }
}

impl FromArgMatches for Cli {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let matches = matches.subcommand_matches(PREFIX).unwrap_or(matches);
        Ok(Self { command: Command::from_arg_matches(matches)? })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run the server.
    Serve(ServeArgs),
    /// Check whether the server of a data folder is ready. Exit status: 0 ready, 1 not ready.
    #[command(after_help = SERVER_HERE)]
    Healthcheck(ConfigArgs),
    /// Stop the server of a data folder, and wait until it has handed over its work.
    #[command(after_help = SERVER_HERE)]
    Stop(ConfigArgs),
    /// Search the indexed repositories.
    Search(SearchArgs),
    /// Manage saved searches.
    Saved(SavedArgs),
    /// Manage repository sets, which queries name with `set:`.
    Set(SetsArgs),
    /// Find the definitions of the name at a position.
    Definitions(PositionArgs),
    /// Find the references to the name at a position.
    References(PositionArgs),
    /// Find the implementations of the name at a position, in a SCIP index.
    Implementations(PositionArgs),
    /// Upload, list and delete SCIP indexes, which make definitions and references exact.
    Scip(ScipArgs),
    /// Get a message when something new matches a query.
    Alert(AlertArgs),
    /// Manage what is indexed.
    Repo(RepoArgs),
    /// Request repositories and decide on requests.
    Request(RequestArgs),
    /// Run a cluster on this machine, or show a cluster's status.
    Cluster(ClusterArgs),
    /// Show and change shard ownership.
    Shard(ShardArgs),
    /// List, drain and remove cluster nodes.
    Node(NodeArgs),
    /// Verify cold storage.
    Storage(StorageArgs),
    /// Show when backups were made.
    Backup(BackupArgs),
    /// Serve search tools to a coding agent on standard input and output (Model Context Protocol).
    Mcp(McpArgs),
    /// Sign in to a server through its identity provider.
    Login(LoginArgs),
    /// Forget the sign-in to a server.
    Logout(LoginArgs),
    /// Create, list and revoke API tokens.
    Token(TokenArgs),
    /// Show how often repositories are searched and read.
    Usage(UsageArgs),
    /// Add a forge's repositories and keep them up to date.
    Connect(ConnectArgs),
    /// Add, test and rotate credentials for private repositories.
    Credential(CredentialArgs),
    /// Show, check and replace the access policies.
    Policy(PolicyArgs),
    /// Show and verify the audit log.
    Audit(AuditArgs),
    /// Show or describe the configuration.
    Config(ConfigCommandArgs),
    /// Print a page of the documentation, as Markdown, or list all pages.
    #[command(after_help = "Examples:\n  aeterna docs\n  aeterna docs access | less")]
    Docs {
        /// Name of the page.
        #[arg(hide_possible_values = true, value_parser = PossibleValuesParser::new(PAGES.iter().map(|page| page.name)))]
        page: Option<String>,
    },
    /// Print a completion script for a shell.
    #[command(
        after_help = "The script also completes names of repositories and nodes, which it gets from the server.

Examples:
  aeterna completions bash > ~/.local/share/bash-completion/completions/aeterna
  aeterna completions fish > ~/.config/fish/completions/aeterna.fish
  aeterna completions zsh > ~/.zfunc/_aeterna         a folder in fpath"
    )]
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Print the man page, or write those of all commands into a folder.
    #[command(after_help = "Example:\n  aeterna man | man -l -")]
    Man {
        /// Folder to write the pages of all commands into.
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
}

/// Flags that override settings.
#[derive(Debug, Args)]
pub struct ConfigArgs {
    /// Configuration file; default: `aeterna.toml` in the configuration folder, where it exists.
    #[arg(long, value_name = "FILE", env = crate::config::CONFIG_VARIABLE)]
    pub config: Option<PathBuf>,
    /// Address to listen on; port 0 picks a free port.
    #[arg(long, value_name = "ADDR")]
    pub listen: Option<String>,
    /// Data folder.
    #[arg(long, value_name = "DIR")]
    pub data: Option<String>,
    /// Log format: auto, human or json.
    #[arg(long, value_name = "FORMAT")]
    pub log_format: Option<String>,
    /// Set any setting; `aeterna config show` lists them.
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_and_value)]
    pub set: Vec<(String, String)>,
}

impl ConfigArgs {
    pub fn values(&self) -> Vec<FlagValue> {
        let own = [
            ("--listen", "listen", &self.listen),
            ("--data", "data", &self.data),
            ("--log-format", "log.format", &self.log_format),
        ];
        let set = self.set.iter().map(|(key, value)| FlagValue {
            flag: format!("--set {key}"),
            key: key.clone(),
            value: value.clone(),
        });
        own.into_iter()
            .filter_map(|(flag, key, value)| {
                let value = value.clone()?;
                Some(FlagValue { flag: flag.to_owned(), key: key.to_owned(), value })
            })
            .chain(set)
            .collect()
    }
}

pub(super) fn key_and_value(text: &str) -> Result<(String, String), String> {
    text.split_once('=')
        .map(|(key, value)| (key.trim().to_owned(), value.to_owned()))
        .ok_or_else(|| "expected KEY=VALUE, such as search.page_size=100".to_owned())
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  aeterna serve --index .
  aeterna serve --listen 127.0.0.1:0 --data /tmp/aeterna --index https://example.com/owner/name")]
pub struct ServeArgs {
    #[command(flatten)]
    pub config: ConfigArgs,
    /// Repository to index, or to sync if it is already indexed; repeatable.
    #[arg(long, value_name = "URL-or-path")]
    pub index: Vec<String>,
    /// Stop when standard input closes, for example because the parent process has exited.
    #[arg(long)]
    pub stop_with_stdin: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ColorChoice {
    /// On a terminal, unless NO_COLOR is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

#[derive(Debug, Args)]
#[command(after_help = "Coding agents start this command. For Claude Code:

  claude mcp add aeterna -- aeterna mcp --server http://127.0.0.1:8080")]
pub struct McpArgs {
    #[command(flatten)]
    pub server: ServerArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "A repository is named by its name (owner/name), its id, or its URL.

Examples:
  aeterna repo add . --wait
  aeterna repo add https://example.com/owner/name --branch main --branch 'release/*'
  aeterna repo set owner/name --branch main --branch 'release/*'
  aeterna repo list --state error
  aeterna repo not-indexed owner/name")]
pub struct RepoArgs {
    #[command(subcommand)]
    pub command: RepoCommand,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Print the HTTP API's JSON response.
    #[arg(long, global = true)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub enum RepoCommand {
    /// Index a repository.
    Add {
        /// URL (https://, ssh://, file://, user@host:path) or local path.
        url: String,
        /// Repository name. Default: derived from the URL.
        #[arg(long, value_name = "OWNER/NAME")]
        name: Option<String>,
        /// Glob of branches to index (`tags/…` for tags, `!…` to exclude); repeatable.
        /// Default: the default branch, or with exclusions alone all other branches.
        #[arg(long = "branch", value_name = "GLOB")]
        branches: Vec<String>,
        /// Wait until it is searchable.
        #[arg(long)]
        wait: bool,
    },
    /// Change the name or the branches of a repository.
    Set(SetArgs),
    /// List repositories.
    #[command(visible_alias = "ls")]
    List {
        /// Filter by part of the name.
        #[arg(long, value_name = "TEXT")]
        name: Option<String>,
        /// Filter by state.
        #[arg(long)]
        state: Option<String>,
    },
    /// Show a repository: its state, progress, revisions and last error.
    Show {
        /// Name, id or URL.
        repository: String,
    },
    /// Fetch a repository and index what changed.
    Sync {
        /// Name, id or URL.
        repository: String,
        /// Wait until it has finished.
        #[arg(long)]
        wait: bool,
    },
    /// Index a repository from scratch.
    Reindex {
        /// Name, id or URL.
        repository: String,
        /// Wait until it has finished.
        #[arg(long)]
        wait: bool,
    },
    /// Archive a repository: it moves to cold storage and is not searched until it is restored.
    Archive {
        #[command(flatten)]
        repository: NamedArgs,
        /// Wait until it is archived.
        #[arg(long)]
        wait: bool,
    },
    /// Restore an archived repository.
    Restore {
        #[command(flatten)]
        repository: NamedArgs,
        /// Wait until it is searchable.
        #[arg(long)]
        wait: bool,
    },
    /// Keep a repository from being archived when nobody uses it.
    Pin {
        #[command(flatten)]
        repository: NamedArgs,
    },
    /// Let a pinned repository be archived again when nobody uses it.
    Unpin {
        #[command(flatten)]
        repository: NamedArgs,
    },
    /// Remove a repository from the index.
    #[command(visible_alias = "remove")]
    Rm {
        /// Name, id or URL.
        repository: String,
    },
    /// List the files whose content or definitions are not in the index, with the reason.
    NotIndexed {
        /// Name, id or URL.
        repository: String,
        /// Instead of files, list the changes that `type:diff` cannot search, newest first.
        #[arg(long)]
        history: bool,
    },
    /// List a repository's events, newest first.
    Events {
        /// Name, id or URL.
        repository: String,
        /// Maximum number of events.
        #[arg(long, value_name = "EVENTS", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
    },
    /// List the changes of a repository's state, newest first: who asked for each, and why.
    Transitions {
        /// Name, id or URL.
        repository: String,
        /// Maximum number of changes.
        #[arg(long, value_name = "CHANGES", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
    },
}

impl RepoCommand {
    /// Returns the argument that names an existing repository, if the command has one.
    pub fn repository(&self) -> Option<&str> {
        match self {
            Self::Add { .. } | Self::List { .. } => None,
            Self::Set(change) => Some(&change.repository),
            Self::Show { repository }
            | Self::Sync { repository, .. }
            | Self::Reindex { repository, .. }
            | Self::Rm { repository }
            | Self::NotIndexed { repository, .. }
            | Self::Events { repository, .. }
            | Self::Transitions { repository, .. } => Some(repository),
            Self::Archive { repository, .. }
            | Self::Restore { repository, .. }
            | Self::Pin { repository }
            | Self::Unpin { repository } => Some(repository.typed()),
        }
    }
}

#[derive(Debug, Args)]
pub struct ConfigCommandArgs {
    #[command(subcommand)]
    pub command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Print the effective value and source of every setting; secrets are masked.
    #[command(
        after_help = "The output is a valid configuration file.\n\nExample:\n  aeterna config show --set search.page_size=100"
    )]
    Show {
        #[command(flatten)]
        config: Box<ConfigArgs>,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Print a description of every setting, as Markdown.
    Reference,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_definition_is_consistent() {
        Cli::command().debug_assert();
        let program = Cli::command();
        let long_forms = program.find_subcommand(PREFIX).unwrap().get_subcommands();
        assert_eq!(long_forms.map(clap::Command::get_name).collect::<Vec<_>>(), PREFIXED_COMMANDS);
        assert!(Cli::try_parse_from(["aeterna", PREFIX, "serve"]).is_err());
    }

    #[test]
    fn long_and_short_forms_parse_alike() {
        for start in [vec!["aeterna", "code-search"], vec!["aeterna"]] {
            for rest in [
                vec!["search", "-l", "fn", "main"],
                vec!["repo", "add", ".", "--wait", "--json"],
                vec!["repo", "--server", "http://h", "list", "--state", "ready"],
                vec!["repo", "rm", "a/b", "--server", "http://h"],
                vec!["repo", "archive", "--id", "0190a7f0-0000-7000-8000-000000000000"],
                vec!["repo", "restore", "a/b", "--wait"],
                vec!["usage", "--days", "7"],
                vec!["request", "create", "https://h/a/b", "--reason", "needed", "--json"],
                vec!["request", "approve", "--wait", "id", "--comment", "fine"],
            ] {
                let all: Vec<_> = start.iter().chain(&rest).collect();
                assert!(Cli::try_parse_from(&all).is_ok(), "{all:?}");
            }
        }
    }

    #[test]
    fn flags_become_settings() {
        let cli = Cli::try_parse_from([
            "aeterna",
            "serve",
            "--listen",
            "127.0.0.1:0",
            "--set",
            "search.page_size = 7",
        ])
        .unwrap();
        let Command::Serve(serve) = cli.command else { panic!("not serve") };
        let values: Vec<_> =
            serve.config.values().into_iter().map(|v| (v.flag, v.key, v.value)).collect();
        assert_eq!(values[0], ("--listen".into(), "listen".into(), "127.0.0.1:0".into()));
        assert_eq!(values[1].1, "search.page_size");
    }
}
