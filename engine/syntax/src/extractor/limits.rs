//! The limits for one file, and the errors of a file that exceeds them.

use std::time::Duration;

/// The step counts in `budget.rs` apply at this time limit, and scale in proportion to it.
pub(super) const DEFAULT_TIME: Duration = Duration::from_millis(500);
/// Large enough for generated source files. The step budget bounds the memory of their syntax trees.
const MAX_PARSED_BYTES: usize = 32 << 20;
/// A generated C header of hardware registers has about 200,000 definitions.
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
    /// Maximum number of symbols per file. [`Extractor::was_cut`](super::Extractor::was_cut) reports omitted symbols.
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
        "symbol extraction needs more work than the time limit of {limit:?} allows; raise the limit"
    )]
    TimedOut { limit: Duration },
    #[error(
        "the file has {size} bytes, but symbol extraction is limited to {limit}; raise the size limit"
    )]
    TooLarge { size: usize, limit: usize },
    #[error("the grammar for {language} cannot be used with this tree-sitter")]
    Grammar {
        language: &'static str,
        #[source]
        source: tree_sitter::LanguageError,
    },
}
