//! Arguments of `repo set`.

use aeterna_node_api::repos::ChangeRequest;
use clap::{ArgGroup, Args, Subcommand};

use crate::server_args::ServerArgs;
use crate::usage_args::NamedArgs;

#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("change").required(true).multiple(true).args(["name", "branches", "default_branch", "exclude_paths", "all_paths", "public", "private"]),
    after_help = "Only new branches are indexed. The former name still finds the repository.

Examples:
  aeterna repo set owner/name --branch main --branch 'release/*' --wait
  aeterna repo set owner/name --exclude-path vendor/ --exclude-path '*.min.js'
  aeterna repo set owner/name --name owner/other
  aeterna repo set owner/name --public"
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
    /// Leave paths out of the index, by a pattern as in .gitignore, replacing the previous patterns; repeatable.
    #[arg(long = "exclude-path", value_name = "PATTERN")]
    exclude_paths: Vec<String>,
    /// Remove the patterns of --exclude-path.
    #[arg(long, conflicts_with = "exclude_paths")]
    all_paths: bool,
    /// Mark a local path as public, so that visitors find it.
    #[arg(long)]
    public: bool,
    /// Undo --public.
    #[arg(long, conflicts_with = "public")]
    private: bool,
    /// Wait until it is searchable.
    #[arg(long)]
    pub wait: bool,
}

impl SetArgs {
    pub fn request(&self) -> ChangeRequest {
        let has_branches = self.default_branch || !self.branches.is_empty();
        let has_patterns = self.all_paths || !self.exclude_paths.is_empty();
        ChangeRequest {
            exclude_paths: has_patterns.then(|| self.exclude_paths.clone()),
            public: (self.public || self.private).then_some(self.public),
            name: self.name.clone(),
            branches: has_branches.then(|| self.branches.clone()),
        }
    }
}

#[derive(Debug, Args)]
#[command(after_help = "A repository is named by its name (owner/name), its id, or its URL.

Examples:
  aeterna repo add . --wait
  aeterna repo add https://example.com/owner/name --branch main --branch 'release/*'
  aeterna repo set owner/name --branch main --branch 'release/*'
  aeterna repo status --wait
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
        /// Leave paths out of the index, by a pattern as in .gitignore; repeatable.
        #[arg(long = "exclude-path", value_name = "PATTERN")]
        exclude_paths: Vec<String>,
        /// Mark a local path as public, so that visitors find it.
        #[arg(long)]
        public: bool,
        /// Also add its submodules, including nested ones, and wait for all. URL may be the name of an indexed repository.
        #[arg(long)]
        submodules: bool,
        /// Wait until it is searchable.
        #[arg(long)]
        wait: bool,
    },
    /// Change the name, the branches or the excluded paths of a repository, or mark a local one as public.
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
        /// List the repositories that their connection no longer has, and when they are deleted.
        #[arg(long, conflicts_with_all = ["name", "state"])]
        hidden: bool,
    },
    /// Show how far text, definitions and history of all repositories are indexed, and the time that is left.
    Status {
        /// Wait until all of them are searchable. The exit status is 2 if a repository has failed.
        #[arg(long)]
        wait: bool,
    },
    /// Show the disk space of index, history and mirrors, and the largest repositories.
    Disk,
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
    /// Restore an archived or hidden repository, or an archived history.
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
    /// Keep a repository searchable, but stop polling it and warning that it is out of date.
    Unfollow {
        #[command(flatten)]
        repository: NamedArgs,
    },
    /// Poll a repository again after `unfollow`.
    Follow {
        #[command(flatten)]
        repository: NamedArgs,
    },
    /// Remove a repository and erase its data. No connection adds it again, until `repo add` does.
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
            Self::Add { .. } | Self::List { .. } | Self::Status { .. } | Self::Disk => None,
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
            | Self::Follow { repository }
            | Self::Unfollow { repository }
            | Self::Pin { repository }
            | Self::Unpin { repository } => Some(repository.typed()),
        }
    }
}
