//! The command line: dispatches each command, prints its error, and chooses the exit status.

mod access;
mod access_args;
mod alert_args;
mod alerts;
pub mod args;
mod backup;
pub mod client;
mod client_config;
mod cluster;
mod cluster_args;
pub mod completion;
mod connect;
mod connect_args;
mod credential_args;
mod credentials;
mod dev;
mod docs;
mod first_index;
mod git_credentials;
mod grep_args;
mod listing;
mod local_server;
mod login;
mod mcp;
mod navigation;
mod navigation_args;
mod preview;
mod print;
pub mod progress;
mod query_words;
mod recover;
pub mod repo_args;
mod repos;
mod request_args;
mod requests;
mod saved;
mod saved_args;
mod scip;
mod search;
mod search_args;
mod server_args;
mod shards;
mod similar;
mod spool;
mod storage;
pub mod terminal;
mod usage;
mod usage_args;

use std::io::{self, Write};
use std::process::ExitCode;

use clap::{CommandFactory, Parser};

use self::args::{Cli, Command, ConfigCommand, ConfigCommandArgs};
use self::client::ClientError;
use self::cluster_args::ClusterCommand;
use self::terminal::printable;
use crate::api::navigation::Lookup;
use crate::api::problem::ProblemBody;
use crate::config::{self, ConfigError};
use crate::serve::{self, ServeError, ServeOptions};

const NAME: &str = "aeterna";

/// Exit status of a command, following grep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    Success,
    /// Nothing was found, or the answer is no.
    Nothing,
    Error,
}

impl Exit {
    fn found(found: bool) -> Self {
        if found { Self::Success } else { Self::Nothing }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(match exit {
            Exit::Success => 0,
            Exit::Nothing => 1,
            Exit::Error => 2,
        })
    }
}

#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Serve(#[from] ServeError),
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("{}", problem.detail)]
    Search { problem: Box<ProblemBody>, query: String },
    #[error("the audit log was not verified: {0}")]
    Unverified(Box<Self>),
    #[error("cannot write the output: {0}")]
    Output(#[from] io::Error),
    #[error("{0}")]
    Other(String),
}

pub fn main() -> ExitCode {
    let arguments = query_words::separate(std::env::args_os().collect());
    let cli = Cli::parse_from(arguments.unwrap_or_else(|error| error.exit()));
    match run(cli) {
        Ok(exit) => exit.into(),
        // The reader has closed the pipe, as in `aeterna search … | head`.
        Err(CommandError::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => {
            Exit::Success.into()
        }
        Err(error) => {
            let message = error.to_string();
            let lines: Vec<String> =
                message.lines().map(|line| printable(line.as_bytes())).collect();
            eprintln!("aeterna: {}", lines.join("\n"));
            if let CommandError::Search { problem, query } = &error {
                explain_problem(problem, query);
            }
            match error {
                // For `audit verify`, status 2 means that the log was tampered with, so other errors give status 1.
                CommandError::Unverified(_) => Exit::Nothing.into(),
                _ => Exit::Error.into(),
            }
        }
    }
}

fn run(cli: Cli) -> Result<Exit, CommandError> {
    match cli.command {
        Command::Serve(args) => {
            let options = ServeOptions {
                flags: args.config.values(),
                config: args.config.config,
                index: args.index,
                stop_with_stdin: args.stop_with_stdin,
            };
            serve::run(options, first_index::run)?;
            Ok(Exit::Success)
        }
        Command::Healthcheck(args) => block_on(local_server::healthcheck(&args)),
        Command::Stop(args) => block_on(local_server::stop(&args)),
        Command::Search(args) => block_on(search::run(&args)),
        Command::Saved(args) => block_on(saved::searches(&args)),
        Command::Set(args) => block_on(saved::sets(&args)),
        Command::Definitions(args) => block_on(navigation::run(Lookup::Definitions, &args)),
        Command::References(args) => block_on(navigation::run(Lookup::References, &args)),
        Command::Implementations(args) => block_on(navigation::run(Lookup::Implementations, &args)),
        Command::Scip(args) => block_on(scip::run(&args)),
        Command::Alert(args) => block_on(alerts::run(&args)),
        Command::Repo(args) => block_on(repos::run(&args)),
        Command::Request(args) => block_on(requests::run(&args)),
        Command::Cluster(args) => match args.command {
            ClusterCommand::Dev(args) => block_on(dev::run(&args)),
            ClusterCommand::Status(args) => block_on(cluster::status(&args)),
            ClusterCommand::Recover(args) => block_on(recover::run(&args)),
        },
        Command::Shard(args) => block_on(shards::shard(&args)),
        Command::Node(args) => block_on(shards::node(&args)),
        Command::Storage(args) => block_on(storage::run(&args)),
        Command::Backup(args) => block_on(backup::run(&args)),
        Command::Usage(args) => block_on(usage::run(&args)),
        Command::Mcp(args) => block_on(mcp::run(&args)),
        Command::Login(args) => block_on(login::login(&args)),
        Command::Logout(args) => block_on(login::logout(&args)),
        Command::Token(args) => block_on(access::token(&args)),
        Command::Connect(args) => block_on(connect::run(&args)),
        Command::Credential(args) => block_on(git_credentials::run(&args)),
        Command::Policy(args) => block_on(access::policy(&args)),
        Command::Audit(args) => block_on(access::audit(&args)),
        Command::Config(args) => show_config(&args),
        Command::Completions { shell } => completion::print_script(shell),
        Command::Docs { page } => docs::run(page.as_deref()),
        Command::Man { dir } => man(dir.as_deref()),
    }
}

fn block_on(
    command: impl Future<Output = Result<Exit, CommandError>>,
) -> Result<Exit, CommandError> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(command)
}

fn show_config(args: &ConfigCommandArgs) -> Result<Exit, CommandError> {
    let (flags, json) = match &args.command {
        ConfigCommand::Show { config, json } => (config, json),
        ConfigCommand::Reference => {
            io::stdout().write_all(config::reference().as_bytes())?;
            return Ok(Exit::Success);
        }
    };
    let loaded = config::load(flags.config.as_deref(), &flags.values())?;
    for warning in &loaded.warnings {
        eprintln!("warning: {warning}");
    }
    let mut out = io::stdout().lock();
    if *json {
        writeln!(out, "{:#}", config::show_json(&loaded))?;
    } else {
        out.write_all(config::show_text(&loaded).as_bytes())?;
    }
    Ok(Exit::Success)
}

fn man(dir: Option<&std::path::Path>) -> Result<Exit, CommandError> {
    match dir {
        Some(dir) => {
            std::fs::create_dir_all(dir)?;
            clap_mangen::generate_to(Cli::command(), dir)?;
        }
        None => {
            let mut page = Vec::new();
            clap_mangen::Man::new(Cli::command()).render(&mut page)?;
            io::stdout().write_all(&page)?;
        }
    }
    Ok(Exit::Success)
}

/// Returns how to call this program from the same shell: by name if it was found through `PATH`, else by the typed
/// path.
pub fn program() -> String {
    let typed = std::env::args().next().unwrap_or_default();
    if typed.contains(std::path::MAIN_SEPARATOR) { shell_quoted(&typed) } else { NAME.to_owned() }
}

/// Quotes a word for a POSIX shell.
pub fn shell_quoted(word: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-+=:,@%".contains(&byte);
    if !word.is_empty() && word.bytes().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Longer queries are not quoted in error messages.
const SHOWN_QUERY: usize = 120;

/// Prints the position of an error in the query, a suggested rewrite, and what was skipped.
fn explain_problem(problem: &ProblemBody, query: &str) {
    if let Some(span) = problem.position {
        let start = usize::try_from(span.start).unwrap_or(usize::MAX);
        let end = usize::try_from(span.end).unwrap_or(usize::MAX);
        let parts = (query.get(..start), query.get(start..end));
        let shown = query.len() <= SHOWN_QUERY && !query.contains(char::is_control);
        if let ((Some(before), Some(wrong)), true) = (parts, shown) {
            let marks = "^".repeat(wrong.chars().count().max(1));
            eprintln!("  {query}\n  {}{marks}", " ".repeat(before.chars().count()));
        }
    }
    if let Some(rewrite) = &problem.rewrite {
        eprintln!("  try: {}", printable(rewrite.as_bytes()));
    }
    for skipped in &problem.skipped {
        eprintln!("{}", search::skipped_line(skipped));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_for_a_shell() {
        for (word, quoted) in [
            ("target/release/aeterna", "target/release/aeterna"),
            ("fn main", "'fn main'"),
            ("it's", r"'it'\''s'"),
            ("$(rm)", "'$(rm)'"),
            ("", "''"),
        ] {
            assert_eq!(shell_quoted(word), quoted);
        }
    }
}
