//! `aeterna grep`: ripgrep's flags and output, with an index that says which files to leave out.
//!
//! ripgrep's libraries choose the files, search them and print the matches. Before that, the local server is asked for
//! the files that may match, and the walk skips all others. So a search without a server, or with one that knows nothing
//! yet, only takes longer.
//!
//! [`run`] parses the arguments by the table in `flags`, builds a `matcher`, asks the server (`index`), and searches the
//! files of the `walk`. Where all files are needed, the server's `listing` takes the place of most of the walk. A command
//! with an unknown flag goes to an installed `ripgrep`.
//!
//! The server's first answer trusts its watcher. A second walk searches the files that the `comparison` adds to it.
//!
//! # Example
//!
//! ```
//! let arguments = ["--no-index", "--quiet", "ripgrep's libraries", "src"];
//! assert_eq!(aeterna_node_grep::run(arguments.map(Into::into).into()), 0);
//! ```

// Replaces the printing macros of std, which panic on a closed pipe.
#[macro_use]
extern crate aeterna_node_system;

mod comparison;
mod flags;
mod help;
mod index;
mod listing;
mod literals;
mod matcher;
mod messages;
mod options;
mod output;
mod parse;
mod printer;
mod ripgrep;
mod run;
mod search;
mod server;
mod visits;
mod walk;

pub use help::command;
pub use run::run;
