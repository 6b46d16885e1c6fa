//! The limits for one file, and the errors of a file that exceeds them.

use std::time::Duration;

/// Time limit that corresponds to the numbers of steps in `budget.rs`.
pub(super) const DEFAULT_TIME: Duration = Duration::from_millis(500);
/// Size limit for parsing a file, which is larger than generated source files. The limit on work bounds the syntax
/// trees of the largest ones.
const MAX_PARSED_BYTES: usize = 32 << 20;
/// Limit on the definitions of one file. A generated header of registers has about 200,000.
const MAX_SYMBOLS: usize = 500_000;

#[derive(Clone, Debug)]
pub struct Limits {
    /// Limit on the parser's work. It counts steps instead of time, so that a file has the same symbols on a busy
    /// machine. The default of 500 ms allows several times the usual work for the file's size. Twice the time allows
    /// twice the steps, and zero refuses all but the smallest files.
    pub time: Duration,
    /// Largest content in bytes; never more than 4 GiB. C files may be sixteen times as large, since most of their text
    /// is not parsed.
    pub size: usize,
    /// Further symbols are omitted, which [`Extractor::was_cut`](super::Extractor::was_cut) reports.
    pub symbols: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { time: DEFAULT_TIME, size: MAX_PARSED_BYTES, symbols: MAX_SYMBOLS }
    }
}

/// Reason why a file has no symbols. Other files are not affected.
#[derive(Debug, thiserror::Error)]
pub enum SymbolError {
    /// The file takes more work than [`Limits::time`] allows for its size.
    #[error(
        "finding symbols takes more work than a time limit of {limit:?} allows: raise the limit to have them"
    )]
    TimedOut { limit: Duration },
    #[error(
        "{size} bytes are more than the {limit} that are parsed for symbols: raise the size limit to have them"
    )]
    TooLarge { size: usize, limit: usize },
    #[error("the grammar for {language} cannot be used with this tree-sitter")]
    Grammar {
        language: &'static str,
        #[source]
        source: tree_sitter::LanguageError,
    },
}
