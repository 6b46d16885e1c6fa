//! Reads the answer of a search and prints its results.
//!
//! A pipe can get millions of lines, so it is a hot crate, unlike the commands in `aeterna_node_cli`.
//! A [`listing::Listing`] takes the results from each [`spool::SpooledAnswer`], and passes them to a
//! [`printer::Printer`] until its limit is reached.

// Replaces the printing macros of std, which panic on a closed pipe.
#[macro_use]
extern crate aeterna_node_system;

pub mod listing;
pub mod paths;
pub mod printer;
pub mod spool;
pub mod text;

#[derive(Debug, thiserror::Error)]
pub enum PrintError {
    #[error(transparent)]
    Output(#[from] std::io::Error),
    /// The answer cannot be read, or cannot be printed in the chosen form.
    #[error("{0}")]
    Answer(String),
}
