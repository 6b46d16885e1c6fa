//! Errors and warnings about policy documents.

use std::fmt;

use cedar_policy::ffi::DetailedError;

use super::documents::{MAX_BYTES, MAX_DOCUMENTS, MAX_POLICIES};

/// Reason for which a set of policy documents is rejected. The current set stays in force.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PolicyError {
    /// A document is not valid Cedar, or does not match the schema.
    #[error("{first}{}", more(.others))]
    Invalid {
        first: Finding,
        /// Number of further errors in the same document.
        others: usize,
    },
    #[error("{0} policy documents were given; at most {MAX_DOCUMENTS} are accepted, so merge some")]
    TooManyDocuments(usize),
    #[error("the policy documents have {0} bytes with their ids; at most {MAX_BYTES} are accepted")]
    TooLarge(usize),
    #[error(
        "the documents have {0} policies; at most {MAX_POLICIES} are accepted, so merge policies for several \
         roles, groups or actions"
    )]
    TooManyPolicies(usize),
    /// Cedar rejected input that this program generated.
    #[error("the policies cannot be evaluated, because of an internal error: {0}")]
    Internal(String),
}

impl PolicyError {
    pub(super) fn internal(error: impl fmt::Display) -> Self {
        Self::Internal(error.to_string())
    }
}

fn more(others: &usize) -> String {
    match others {
        0 => String::new(),
        1 => " (and 1 more error)".to_owned(),
        _ => format!(" (and {others} more errors)"),
    }
}

/// An error or a warning at a position in a policy document.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
#[display("{document}:{line}:{column}: {message}")]
pub struct Finding {
    pub document: String,
    /// Line, from 1.
    pub line: usize,
    /// Column in characters, from 1.
    pub column: usize,
    pub message: String,
}

impl Finding {
    pub(super) fn new(document: &str, text: &str, report: DetailedError) -> Self {
        let label = report.source_locations.first();
        let mut message = without_policy(&report.message).to_owned();
        for detail in
            [label.and_then(|label| label.label.clone()), report.help].into_iter().flatten()
        {
            message.push_str("; ");
            message.push_str(&detail);
        }
        Self::at(document, text, label.map_or(0, |label| label.loc.start), message)
    }

    pub(super) fn at(document: &str, text: &str, byte: usize, message: String) -> Self {
        let (line, column) = position(text, byte);
        Self { document: document.to_owned(), line, column, message }
    }
}

/// Removes Cedar's generated policy id from a message, as findings give the position instead.
fn without_policy(message: &str) -> &str {
    let rest = message.strip_prefix("for policy `").and_then(|rest| rest.split_once("`, "));
    rest.map_or(message, |(_, rest)| rest)
}

/// Returns the line and column of a byte offset, both from 1.
pub(super) fn position(text: &str, byte: usize) -> (usize, usize) {
    let before = text.get(..byte).unwrap_or(text);
    let line = before.rsplit('\n').next().unwrap_or_default();
    (before.matches('\n').count() + 1, line.chars().count() + 1)
}
