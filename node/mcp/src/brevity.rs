//! Shortens the first answer to a broad search. An agent seldom reads on in such an answer: it opens one of the first
//! files, or narrows the query. Cursors lead to everything that is left out.

use aeterna_node_api::worth::several_words;
use aeterna_syntax::languages::{is_documentation, is_example, is_test, is_vendored};

use super::query::lists_files;
use super::results::Results;

/// Up to this many matching lines are always shown.
const ALWAYS_SHOWN: u64 = 20;
/// Up to this many matching lines fit into an answer of the default size.
pub(crate) const FEW_LINES: u64 = 100;
/// A preview starts no further file after this many bytes.
const PREVIEW_BYTES: usize = 1_000;
/// Numbers of matching lines that are shown of a file in a preview, and of a secondary file.
const PREVIEW_MATCHES: usize = 3;
const SECONDARY_MATCHES: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Brevity {
    Full,
    /// Only the best files are shown, and all but the first are shortened.
    Preview,
    /// A preview for separate words, most of whose lines have only one of them.
    Keywords,
}

impl Brevity {
    pub(crate) fn of(results: &Results) -> Self {
        match results.lines {
            _ if !lists_files(&results.query) => Self::Full,
            Some(..=ALWAYS_SHOWN) => Self::Full,
            _ if !several_words(&results.query).is_empty() => Self::Keywords,
            _ if results.few == Some(1) => Self::Full,
            // A rename needs every line, also those of tests.
            Some(..=FEW_LINES) => Self::Full,
            _ => Self::Preview,
        }
    }

    /// Returns the number of matching lines to show of a file, or `None` for the usual number.
    pub(crate) fn cap(self, is_first: bool, is_secondary: bool) -> Option<usize> {
        match self {
            Self::Full => None,
            _ if is_secondary => Some(SECONDARY_MATCHES),
            Self::Preview if is_first => None,
            Self::Keywords if is_first => Some(2 * PREVIEW_MATCHES),
            Self::Preview | Self::Keywords => Some(PREVIEW_MATCHES),
        }
    }

    pub(crate) fn ends_at(self, bytes: usize) -> bool {
        matches!(self, Self::Preview | Self::Keywords) && bytes > PREVIEW_BYTES
    }
}

/// Whether a file is a project's own code. Other files are secondary if they rank below such a file.
pub(crate) fn is_primary(path: &str) -> bool {
    let path = path.as_bytes();
    !(is_test(path) || is_documentation(path) || is_example(path) || is_vendored(path))
}
