//! The commands that talk to a server. `serve` and the commands that work without a server are in `aeterna-node`.
//!
//! - [`Command`] has a variant for each command. The arguments, and thus the help, are in the `*_args` modules.
//! - [`client::Client`] calls the HTTP API with the token from [`credentials`].
//! - [`terminal`] formats tables, and escapes text that comes from a server.
//!
//! [`Command::run`] sends a command's requests, prints the responses, and returns an [`Exit`] or a [`CommandError`].
//! [`finish`] prints the error, and chooses the exit status.
//!
//! # Example
//!
//! ```
//! use aeterna_node_cli::Command;
//! use clap::Parser;
//!
//! #[derive(Parser)]
//! struct Arguments {
//!     #[command(subcommand)]
//!     command: Command,
//! }
//!
//! let arguments = Arguments::try_parse_from(["aeterna", "search", "--count", "fn main"])?;
//! let Command::Search(search) = arguments.command else { panic!("another command") };
//! assert!(search.count);
//! assert_eq!(search.query, ["fn main"]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

// Replaces the printing macros of std, which panic on a closed pipe.
#[macro_use]
extern crate aeterna_node_system;

mod access;
mod access_args;
pub mod account_links;
mod alert_args;
mod alerts;
pub mod client;
pub mod client_config;
pub mod clones;
pub mod cluster;
pub mod cluster_args;
mod command;
mod connect;
pub mod connect_args;
mod counts;
mod credential_args;
pub mod credentials;
pub mod folders;
mod former_names;
mod git_credentials;
pub mod grep_args;
mod listing;
mod local;
mod login;
mod mcp;
mod navigation;
mod navigation_args;
mod navigation_names;
mod outcome;
mod output;
mod preview;
pub mod progress;
mod query;
mod repo_args;
pub mod repos;
mod request_args;
mod requests;
mod saved;
mod saved_args;
mod scip;
mod search;
pub mod search_args;
pub mod server_args;
mod shards;
mod similar;
pub mod terminal;
mod usage;
mod usage_args;

use std::io;
use std::process::ExitCode;

use aeterna_node_api::problem::ProblemBody;
use aeterna_node_cli_print::PrintError;
use aeterna_node_cli_print::text::printable_lines;

use self::client::ClientError;
pub use self::command::Command;
use self::terminal::printable;

pub const NAME: &str = "aeterna";

/// Exit status of a command, following grep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    Success,
    /// Nothing was found, or the answer is no.
    Nothing,
    Error,
}

impl Exit {
    pub(crate) fn found(found: bool) -> Self {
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

impl From<PrintError> for CommandError {
    fn from(error: PrintError) -> Self {
        match error {
            PrintError::Output(error) => Self::Output(error),
            PrintError::Answer(message) => Self::Other(message),
        }
    }
}

impl CommandError {
    pub fn other(error: impl std::fmt::Display) -> Self {
        Self::Other(error.to_string())
    }
}

/// Prints the error of a command, if there is one, and returns the exit status.
pub fn finish(outcome: Result<Exit, CommandError>) -> ExitCode {
    match outcome {
        Ok(exit) => exit.into(),
        // The reader has closed the pipe, as in `aeterna search … | head`.
        Err(CommandError::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => {
            Exit::Success.into()
        }
        Err(error) => {
            eprintln!("aeterna: {}", printable_lines(&error.to_string()).join("\n"));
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

pub fn block_on(
    command: impl Future<Output = Result<Exit, CommandError>>,
) -> Result<Exit, CommandError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let outcome = runtime.block_on(command);
    // A thread may still wait for the local server.
    runtime.shutdown_background();
    outcome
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
