//! Syntax highlighting: by a tree-sitter grammar where there is one, and otherwise by a rule-based lexer.
//!
//! The lexer exists because a grammar for each format would add C code to every clean build, and the TextMate grammars
//! of `syntect` need a backtracking regular expression engine, whose running time has no bound. Both alternatives also
//! need a file from its beginning, which a search result does not have.

mod lexer;
mod style;
mod tree;

use std::sync::atomic::AtomicUsize;

pub use style::{Style, Styles};

use lexer::Extent;
pub(crate) use lexer::{MAX_COLOURED, has_colours};

/// Returns the colours of a whole file. `language` is linguist's name. When `stop` becomes non-zero, parsing ends and
/// the lexer takes over. The result is empty if the language has no rules or the text is too large.
pub fn colours(language: &str, text: &[u8], stop: &AtomicUsize) -> Styles {
    tree::colours(language, text, stop).unwrap_or_else(|| lexical_colours(language, text))
}

/// Returns the colours of a whole file by the lexer, without the code in its strings.
pub(crate) fn region_colours(language: &str, text: &[u8]) -> Styles {
    lexer::colours(language, text, Extent::Regions)
}

pub(crate) fn lexical_colours(language: &str, text: &[u8]) -> Styles {
    lexer::colours(language, text, Extent::File)
}

/// Returns the colours of some lines of a file, in time proportional to their length.
pub fn snippet_colours(language: &str, text: &[u8]) -> Styles {
    lexer::colours(language, text, Extent::Snippet)
}

/// Returns linguist's names of the languages that have colours.
pub fn languages() -> impl Iterator<Item = &'static str> {
    lexer::languages()
}
